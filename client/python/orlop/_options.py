"""Checks the connection options."""
from __future__ import annotations

import os
from collections.abc import Sequence

from ._arguments import Path, _c_string

Endpoints = str | Sequence[str]


def _texts(**options: str | None) -> dict[str, bytes]:
    """The options that are set, as C strings."""
    for name, text in options.items():
        if not (text is None or isinstance(text, str)):
            raise TypeError(f"{name} must be a str, not {type(text).__name__}")
    return {name: _c_string(name, text.encode()) for name, text in options.items() if text is not None}


def _paths(**options: Path | None) -> dict[str, bytes]:
    return {name: _c_string(name, os.fsencode(path)) for name, path in options.items() if path is not None}


def _endpoint_list(endpoints: Endpoints | None) -> str | None:
    if endpoints is None or isinstance(endpoints, str):
        return endpoints
    if isinstance(endpoints, (bytes, bytearray)) or not isinstance(endpoints, Sequence) or not all(isinstance(e, str) for e in endpoints):
        raise TypeError(f"endpoints must be a str or a list of str, not {endpoints!r}")
    return ",".join(endpoints)
