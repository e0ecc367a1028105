"""Standard modules that are imported at their first use. Many programs need none, and they would double the time of the import."""
import functools
import importlib
from typing import TYPE_CHECKING, Any

__all__ = ["asyncio", "futures", "logging", "queue", "socket", "traceback"]


def _deferred(name: str) -> Any:
    module = functools.cache(functools.partial(importlib.import_module, name))

    class Deferred:
        def __getattribute__(self, attribute: str) -> Any:
            return getattr(module(), attribute)

    return Deferred()


if TYPE_CHECKING:
    import asyncio
    import logging
    import queue
    import socket
    import traceback
    from concurrent import futures
else:
    asyncio, futures, logging, queue, socket, traceback = map(
        _deferred, ["asyncio", "concurrent.futures", "logging", "queue", "socket", "traceback"])
