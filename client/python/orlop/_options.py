"""Checks the connection options."""
from __future__ import annotations

import os
import warnings
from collections.abc import Sequence
from typing import Optional, Union

from ._arguments import Path, _c_string

Endpoints = Union[str, Sequence[str]]


def _texts(**options: Optional[str]) -> dict[str, bytes]:
    """The options that are set, as C strings."""
    for name, text in options.items():
        if not (text is None or isinstance(text, str)):
            raise TypeError(f"{name} must be a str, not {type(text).__name__}")
    return {name: _c_string(name, text.encode()) for name, text in options.items() if text is not None}


def _paths(**options: Optional[Path]) -> dict[str, bytes]:
    return {name: _c_string(name, os.fsencode(path)) for name, path in options.items() if path is not None}


def _endpoint_list(endpoints: Optional[Endpoints]) -> Optional[str]:
    if endpoints is None or isinstance(endpoints, str):
        return endpoints
    if isinstance(endpoints, (bytes, bytearray)) or not isinstance(endpoints, Sequence) or not all(isinstance(e, str) for e in endpoints):
        raise TypeError(f"endpoints must be a str or a list of str, not {endpoints!r}")
    return ",".join(endpoints)


def _check_tls(endpoints: Optional[str], given: dict[str, bytes]) -> None:
    """Reports TLS options that an endpoint would not use. `given` has the options that are set."""
    options = [name for name in ("ca_file", "cert_file", "key_file", "server_name") if given.get(name)]
    has_certificate = "ca_file" in given or "cert_file" in given
    for url in filter(None, map(str.strip, ("http://127.0.0.1:2379" if endpoints is None else endpoints).split(","))):
        implied_http = "://" not in url and not has_certificate
        if "server_name" in options and (implied_http or endpoints is None):
            raise ValueError(f"server_name is set, but {url} would not use TLS: pass an endpoint that begins with https://")
        if options and (implied_http or url.startswith(("http://", "unix://"))):
            warnings.warn(f"{url} does not use TLS, although {options[0]} is set: begin it with https:// or unixs://",
                          RuntimeWarning, stacklevel=3)
