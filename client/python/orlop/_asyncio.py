"""asyncio, imported at its first use, because it takes a third of the time to import this package."""
import functools
import importlib
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import asyncio as asyncio
else:
    _module = functools.cache(functools.partial(importlib.import_module, "asyncio"))

    class _Deferred:
        def __getattribute__(self, name: str) -> Any:
            return getattr(_module(), name)

    asyncio = _Deferred()
