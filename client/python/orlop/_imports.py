"""Standard modules that are imported at their first use. Many programs need none, and they would double the time of the import."""
import functools
import importlib
from types import ModuleType
from typing import TYPE_CHECKING, Any

from ._errors import Code, Error

__all__ = ["asyncio", "futures", "json", "logging", "queue", "socket", "traceback"]


@functools.cache
def _module(name: str) -> ModuleType:
    """The first use may be in a request, which reports a lack of file descriptors as an Error."""
    try:
        return importlib.import_module(name)
    except OSError as error:
        raise Error(Code.RESOURCE_EXHAUSTED, f"not sent: cannot import {name}: {error.strerror}") from error


def _deferred(name: str) -> Any:
    class Deferred:
        def __getattribute__(self, attribute: str) -> Any:
            return getattr(_module(name), attribute)

    return Deferred()


if TYPE_CHECKING:
    import asyncio
    import json
    import logging
    import queue
    import socket
    import traceback
    from concurrent import futures
else:
    asyncio, futures, json, logging, queue, socket, traceback = map(
        _deferred, ["asyncio", "concurrent.futures", "json", "logging", "queue", "socket", "traceback"])
