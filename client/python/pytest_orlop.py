"""pytest fixtures that give each test its own embedded server.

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

    with orlop.Server(flags=["--log-level=error", *orlop_flags]) as server:
        yield server


@pytest.fixture
def orlop_client(orlop_server: orlop.Server) -> Iterator[orlop.Client]:
    """An in-process client of orlop_server."""
    with orlop_server.client() as client:
        yield client
