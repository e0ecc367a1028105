"""A coroutine object that can have methods of its own."""
from __future__ import annotations

from abc import abstractmethod
from collections.abc import Coroutine, Generator
from typing import Any, TypeVar

_R = TypeVar("_R")


class _WrappedCoroutine(Coroutine[Any, Any, _R]):
    @property
    @abstractmethod
    def _coroutine(self) -> Coroutine[Any, Any, _R]:
        ...

    def __await__(self) -> Generator[Any, None, _R]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()
