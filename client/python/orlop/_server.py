"""The embedded server."""
from __future__ import annotations

import ctypes as c
import os
import sys
import threading
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from ._arguments import Path, _c_string, _flag, _limit_ms, _slices, _uint64
from ._async_client import AsyncClient
from ._c import Handle, _pinned, deferred, lib, structs
from ._client import Client
from ._errors import Code, Error, _error
from ._forks import _PerProcess
from ._greenlets import _blocking
from ._imports import logging
from ._options import _paths, _texts
from ._reports import _OwnThread, _Reports
from ._types import Problem, ProblemLevel

_C = TypeVar("_C", Client, AsyncClient)
_AFTER_OTHER_FINALIZERS = -1000


class _Temporary:
    """The default of `data_dir`. It is not None, which an unset setting would also give."""

    def __repr__(self) -> str:
        return "<temporary>"


_TEMPORARY: Any = _Temporary()


def _peer_list(peers: Mapping[str, str] | str | None) -> str | None:
    return ",".join(f"{name}={url}" for name, url in peers.items()) if isinstance(peers, Mapping) else peers


class Server(_PerProcess):
    """An embedded server: a member that runs on its own threads inside the program."""
    _at_exit: Any = None
    _reports: _Reports | None = None

    def __init__(self, data_dir: Path = _TEMPORARY, flags: Iterable[str] = (), *, name: str | None = None,
                 peers: Mapping[str, str] | str | None = None, ca_file: Path | None = None, cert_file: Path | None = None,
                 key_file: Path | None = None, backup_target: str | None = None, memory_budget: int = 0,
                 shared: bool = False, log: logging.Logger | None = None, failed: Callable[[Error], object] | None = None) -> None:
        """Starts the server. It does not wait for other members or for a backup: see wait().

        :param data_dir: is created if it is missing. Without it, close() deletes the data, so a server that is never closed leaves
            a temporary directory behind. An empty `data_dir` or None is an error, and so is leaving it out with `peers`.
        :param flags: any server flags, which override the other options. The default log level is `error`, or `info` with `log`.
        :param name: of this member.
        :param peers: the name and peer URL of every member, including this one: `{"a": "http://10.0.0.1:2380", ...}`. The members
            form the cluster and rejoin it by themselves (`--auto-join`). For a host name, the member listens on 0.0.0.0.
        :param ca_file: with `cert_file` and `key_file`, mutual TLS between the members, and on https client URLs.
        :param backup_target: of the continuous backup: `file:///DIR` or `s3://BUCKET/PREFIX`.
        :param memory_budget: in bytes.
        :param shared: several processes, such as the workers of a web server, may open `data_dir` at once, all with the same options.
            One runs the member, and the clients of all reach it through a socket in the directory. When that process exits or is
            killed, another takes over: calls wait, and watches, leases and locks continue. Only if the member itself is
            killed does a write in flight raise Unavailable, and it may have been applied. A forked child opens the store again when it
            first uses this object or a client, and may end with os._exit().
        :param log: gets the server's log instead of standard error. A record's attribute `orlop` is a dict of the line's
            fields. If the logger blocks, lines are lost.
        :param failed: is called once, on a new thread, when the member stops by itself: after a disk error, or its removal from the
            cluster. Its argument is the error, with the reason "SERVER_FAILED". It may close the server. sys.exit() there ends
            the program, without unwinding the other threads. First, the pools of concurrent.futures get 3 seconds to finish, and
            the atexit functions get 10.
        """
        if data_dir is None:
            raise TypeError("data_dir is None: name a directory, or leave the argument out for a temporary store")
        directory = None if data_dir is _TEMPORARY else data_dir
        if log is not None and not callable(getattr(log, "log", None)):
            raise TypeError(f"log must be a logging.Logger, not {type(log).__name__}")
        if failed is not None and not callable(failed):
            raise TypeError(f"failed must be a function, not {type(failed).__name__}")
        if isinstance(flags, (str, bytes)):
            raise TypeError("flags must be a list of strings, not one string")
        given = [_c_string("flags", os.fsencode(flag)) for flag in ("--log-level=error" if log is None else "--log-level=info", *flags)]
        options = structs["orlop_server_options"](
            flags=(c.c_char_p * (len(given) + 1))(*given, None), memory_budget=_uint64("memory_budget", memory_budget),
            shared=_flag("shared", shared), **_texts(name=name, peers=_peer_list(peers), backup_target=backup_target),
            **_paths(data_dir=directory, ca_file=ca_file, cert_file=cert_file, key_file=key_file))
        options.struct_size = c.sizeof(options)
        self._options, self._pid = options, os.getpid()
        self._report_to = log, failed
        self._start()
        if shared and directory is not None:  # a child may change its working directory
            options.data_dir = os.fsencode(os.path.realpath(directory))
        elif shared:
            self._working_directory = os.getcwd()

    def _start(self) -> None:
        if self._report_to != (None, None):
            self._reports = _Reports(*self._report_to)
            self._reports.attach(self._options)
        why = c.create_string_buffer(1024)
        handle = Handle(deferred(lib.orlop_server_start, c.byref(self._options), c.cast(why, c.c_void_p), len(why)), lib.orlop_server_stop)
        if handle.is_null():
            if self._reports:
                self._reports.close()
            raise _error(Code.FAILED_PRECONDITION, why.value.decode(errors="replace"))
        self._handle = handle
        _pinned[handle] = None
        if self._options.shared and (util := sys.modules.get("multiprocessing.util")) and sys.modules["multiprocessing"].parent_process():
            self._at_exit = util.Finalize(None, self._hand_over, exitpriority=_AFTER_OTHER_FINALIZERS)

    def _hand_over(self) -> None:
        """A worker of multiprocessing ends with os._exit(), and its member's process would still run when join() returns."""
        if sum(not isinstance(thread, _OwnThread) for thread in threading.enumerate()) == 1:  # other threads outlive the finalizers
            self._close()

    def _reopen(self) -> None:
        """It must not create an empty store in the place of the parent's."""
        if not self._options.shared:
            return
        if (path := self._options.data_dir) is None and os.getcwd() != self._working_directory:
            raise Error(Code.FAILED_PRECONDITION, "cannot find the parent's store from another working directory: pass it as data_dir")
        if path is not None:
            try:
                os.stat(path)
            except OSError as error:
                raise Error(Code.FAILED_PRECONDITION, f"cannot open the parent's store {os.fsdecode(path)}: {error.strerror}") from None
        self._start()

    @property
    def _server(self) -> Handle:
        return self._own_handle()

    def wait(self, timeout: float | None = None) -> None:
        """Waits until the member has joined its cluster and begun to serve. It does not notice a later loss of quorum. With a `timeout`
        of 0, it only checks.

        Timeout says what the member waits for, and the member goes on trying. Unavailable means that it has failed or was closed,
        which any thread may do to cancel the start. In a coroutine, use `await asyncio.to_thread(server.wait, timeout)`.
        """
        why = c.create_string_buffer(1024)
        for wait in _slices(None if timeout is None else max(timeout, 0)):
            code = _blocking(lib.orlop_server_wait, self._server, wait, c.cast(why, c.c_void_p), len(why))
            if code != Code.DEADLINE_EXCEEDED:
                break
        if code != Code.OK:
            raise _error(code, why.value.decode(errors="replace"))

    def problems(self) -> list[Problem]:
        """What `orlopctl doctor` would find on this member, the worst first. It makes no request.

        A problem is listed, and logged as an error, once it has lasted ten seconds. If the server has failed, or has not served for
        that long, the first has the code "not_running".
        """
        count = c.c_size_t()
        found = lib.orlop_server_problems(self._server, c.byref(count))
        try:
            return [Problem(p.code.decode(), p.text.decode(errors="replace"), p.advice.decode(errors="replace"),
                            ProblemLevel(lib.orlop_problem_level(c.byref(p)))) for p in found[:count.value]]
        finally:
            lib.orlop_problems_free(found)

    def _client(self, kind: type[_C], timeout: float | None) -> _C:
        client = kind.__new__(kind)
        client._open(lib.orlop_server_client_with, self, call_timeout_ms=0 if timeout is None else _limit_ms(timeout))
        return client

    def client(self, *, timeout: float | None = None) -> Client:
        """A client with root access, which uses no socket unless the store is shared. `timeout` is that of each request."""
        return self._client(Client, timeout)

    def async_client(self, *, timeout: float | None = None) -> AsyncClient:
        """Like client(), for asyncio."""
        return self._client(AsyncClient, timeout)

    def endpoint(self) -> str:
        """A URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on 127.0.0.1.

        A shared store returns its Unix socket instead.
        """
        why = c.create_string_buffer(512)
        url: bytes | None = lib.orlop_server_endpoint(self._server, c.cast(why, c.c_void_p), len(why))
        if url is None:
            raise Error(Code.FAILED_PRECONDITION, why.value.decode(errors="replace"))
        return url.decode()

    def close(self) -> None:
        """Stops the server and closes its clients. Acknowledged writes are durable even without this call.

        The first call raises an Error with Code.DATA_LOSS if the backup may lack the last writes. The store is closed all the same.
        A store with peers leaves the backup to them, and a shared store to its last process. A `with` block that ends with an
        exception keeps that one.
        """
        is_first = not self._closed
        if (error := self._close()) is not None and is_first:
            raise error

    def _close(self) -> Error | None:
        self._closed = True
        why = c.create_string_buffer(2048)
        code = lib.orlop_server_close(self._server, c.cast(why, c.c_void_p), len(why))
        _pinned.pop(self._server, None)
        if self._reports:
            self._reports.close()
        if self._at_exit:
            self._at_exit.cancel()
        return None if code == Code.OK else _error(code, why.value.decode(errors="replace"))

    def __enter__(self) -> Server:
        return self

    def __exit__(self, pending: object = None, *_: object) -> None:
        if pending is None:
            self.close()
        else:
            self._close()
