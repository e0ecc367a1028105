"""The method `lost`, which is also right without its parentheses."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, Optional, TypeVar

_R = TypeVar("_R")


class _BoundLost(Generic[_R]):
    """A plain bound method is always true, so `while not lock.lost:` would never run."""

    def __init__(self, method: Callable[[Any, Optional[float]], _R], owner: Any) -> None:
        self._method, self._owner, self.__doc__ = method, owner, method.__doc__

    def __call__(self, timeout: Optional[float] = 0) -> _R:
        return self._method(self._owner, timeout)

    def __bool__(self) -> bool:
        return bool(self._owner._is_lost())


class _Lost(Generic[_R]):
    """Decorates `lost` in a class that has `_is_lost()`, which does not wait."""

    def __init__(self, method: Callable[[Any, Optional[float]], _R]) -> None:
        self._method, self.__doc__ = method, method.__doc__

    def __get__(self, owner: Any, kind: Any = None) -> _BoundLost[_R]:
        return self._method if owner is None else _BoundLost(self._method, owner)  # type: ignore[return-value]
