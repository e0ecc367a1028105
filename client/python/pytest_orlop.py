"""pytest fixtures with an embedded server.

pytest loads this module in every run, so it lives outside the package: liborlop is loaded only when a test uses a fixture.
"""
from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    import orlop


@pytest.fixture
def orlop_flags() -> list[str]:
    """Additional flags for orlop_server. Override this fixture to set them."""
    return []


@pytest.fixture
def orlop_server(orlop_flags: list[str]) -> Iterator[orlop.Server]:
    """An empty embedded server. Its data is deleted after the test."""
    import orlop

    with orlop.Server(flags=orlop_flags) as server:
        yield server


@pytest.fixture
def orlop_client(orlop_server: orlop.Server) -> Iterator[orlop.Client]:
    """An in-process client of orlop_server."""
    with orlop_server.client() as client:
        yield client


@pytest.fixture
def orlop_async_client(orlop_server: orlop.Server) -> Iterator[orlop.AsyncClient]:
    """An in-process asyncio client of orlop_server. It works with pytest-asyncio, AnyIO and asyncio.run()."""
    client = orlop_server.async_client()
    yield client
    client.close()


@pytest.fixture(scope="session")
def orlop_session_flags() -> list[str]:
    """Additional flags for orlop_session_server. Override this fixture in conftest.py, with the same scope, to set them."""
    return []


@pytest.fixture(scope="session")
def orlop_session_server(orlop_session_flags: list[str]) -> Iterator[orlop.Server]:
    """An embedded server that all tests share. Its data is deleted after the last test."""
    import orlop

    with orlop.Server(flags=orlop_session_flags) as server:
        yield server
