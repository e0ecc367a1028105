"""The method `lost`, which is also right without its parentheses, and is never silently wrong without its await."""
from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any, Generic, TypeVar, cast

from ._coroutine import _WrappedCoroutine

_R = TypeVar("_R")


class _MustAwait(_WrappedCoroutine[bool]):
    """A plain coroutine is always true, so `while not lock.lost():` would never run."""

    def __init__(self, coroutine: Coroutine[Any, Any, bool]) -> None:
        self._wrapped = coroutine

    @property
    def _coroutine(self) -> Coroutine[Any, Any, bool]:
        return self._wrapped

    def __bool__(self) -> bool:
        self.close()
        raise TypeError("lost() was not awaited: write `await x.lost()`, or `x.lost` without parentheses")


class _BoundLost(Generic[_R]):
    """A plain bound method is always true, so `while not lock.lost:` would never run."""

    def __init__(self, method: Callable[[Any, float | None], _R], owner: Any) -> None:
        self._method, self._owner, self.__doc__ = method, owner, method.__doc__

    def __call__(self, timeout: float | None = 0) -> _R:
        result = self._method(self._owner, timeout)
        return cast(_R, _MustAwait(result)) if isinstance(result, Coroutine) else result

    def __bool__(self) -> bool:
        return bool(self._owner._is_lost())

    def __repr__(self) -> str:
        return repr(bool(self))

    def __eq__(self, other: object) -> bool:
        return self._owner is other._owner if isinstance(other, _BoundLost) else bool(self) == other

    def __hash__(self) -> int:
        return id(self._owner)


class _Lost(Generic[_R]):
    """Decorates `lost` in a class that has `_is_lost()`, which does not wait."""

    def __init__(self, method: Callable[[Any, float | None], _R]) -> None:
        self._method, self.__doc__ = method, method.__doc__

    def __get__(self, owner: Any, kind: Any = None) -> _BoundLost[_R]:
        return self._method if owner is None else _BoundLost(self._method, owner)  # type: ignore[return-value]
