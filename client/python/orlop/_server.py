"""The embedded server."""
from __future__ import annotations

import ctypes as c
import os
import warnings
from collections.abc import Iterable
from typing import Optional

from ._arguments import Path, _c_string
from ._c import Handle, deferred, lib, structs
from ._client import Client
from ._streams import _pinned
from ._types import Code, Error


class Server:
    """A member inside the program; `flags` are etcd's. Closing it also closes its clients.

    Without `data_dir`, the data is deleted by close(), so a server that is never closed leaves its directory behind.
    An empty `data_dir` counts as None, with a warning.
    """

    def __init__(self, data_dir: Optional[Path] = None, flags: Iterable[str] = ("--log-level=error",)) -> None:
        if isinstance(flags, (str, bytes)):
            raise TypeError("flags must be a list of strings, not one string")
        if data_dir in ("", b""):  # programs for release 0.2.0 may rely on this meaning None
            warnings.warn("data_dir is empty: without --data-dir, the data is deleted when the server stops; pass a path, or None",
                          RuntimeWarning, stacklevel=2)
            data_dir = None
        given = [_c_string("flags", os.fsencode(f)) for f in flags]
        options = structs["orlop_server_options"](data_dir=None if data_dir is None else _c_string("data_dir", os.fsencode(data_dir)))
        options.struct_size = c.sizeof(options)
        listed = (c.c_char_p * (len(given) + 1))(*given, None)
        options.flags = c.cast(listed, c.c_void_p)
        why = c.create_string_buffer(512)
        self._server = Handle(deferred(lib.orlop_server_start, c.byref(options), c.cast(why, c.c_void_p), len(why)), lib.orlop_server_stop)
        if self._server.is_null():
            raise Error(Code["FAILED_PRECONDITION"], why.value.decode(errors="replace"))
        _pinned[self._server] = None

    def client(self) -> Client:
        client = Client.__new__(Client)
        client._client = Handle(deferred(lib.orlop_server_client, self._server), lib.orlop_client_free)
        return client

    def endpoint(self) -> str:
        """A URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on 127.0.0.1."""
        why = c.create_string_buffer(512)
        url: Optional[bytes] = lib.orlop_server_endpoint(self._server, c.cast(why, c.c_void_p), len(why))
        if url is None:
            raise Error(Code.FAILED_PRECONDITION, why.value.decode(errors="replace"))
        return url.decode()

    def close(self) -> None:
        lib.orlop_server_shutdown(self._server)
        _pinned.pop(self._server, None)

    def __enter__(self) -> Server:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
