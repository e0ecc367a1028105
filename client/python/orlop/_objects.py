"""Pairs and events, which client/python.c builds from a reply."""
from __future__ import annotations

import ctypes as c
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar

from ._c import Bytes, bind
from ._types import Event, Pair

_T = TypeVar("_T")
Decoder = Callable[[Any, int, int], list[_T]]  # of a reply, the first item's index, and the maximum number of items

# An event is three containers, and by default the garbage collector runs when 700 more exist than after its last run.
# A loop over batches of this size therefore never starts it. Between batches, signal handlers and other threads run.
BATCH_ITEMS = 200

_TP_NEW_SLOT = 65  # Py_tp_new
_OBJECTS = Pair, Event, None, "pair", "previous"
_FUNCTIONS = ("PyBytes_FromStringAndSize", "PyLong_FromLongLong", "PyTuple_New", "PyTuple_GetItem", "PyTuple_SetItem", "PyList_New",
              "PyList_Append", "PyObject_SetAttr", "PyObject_GC_UnTrack", "Py_IncRef", "Py_DecRef")


def _interpreter() -> c.c_void_p:
    """A `struct python`. The result keeps its memory alive."""
    get_slot = c.PYFUNCTYPE(c.c_void_p, c.py_object, c.c_int)(("PyType_GetSlot", c.pythonapi))
    tuple_new = get_slot(tuple, _TP_NEW_SLOT)
    fields = [*map(id, _OBJECTS), tuple_new, *(c.cast(c.pythonapi[name], c.c_void_p) for name in _FUNCTIONS)]
    return c.cast((c.c_void_p * len(fields))(*fields), c.c_void_p)


def _builder(name: str, *arguments: Any) -> Any:
    function = bind(name, c.py_object, [c.c_void_p, c.c_void_p, *arguments], keeps_gil=True)
    function.objects = _OBJECTS  # a daemon thread may outlive this module's variables
    return partial(function, _interpreter())


decode_pairs: Decoder[Pair] = _builder("orlop_python_pairs", c.c_size_t, c.c_size_t)
decode_events: Decoder[Event] = _builder("orlop_python_events", c.c_size_t, c.c_size_t)
find_pair: Callable[[Any, Any], Pair | None] = _builder("orlop_python_find", Bytes)


def decode_all(decode: Decoder[_T], reply: Any) -> list[_T]:
    items = batch = decode(reply, 0, BATCH_ITEMS)
    while len(batch) == BATCH_ITEMS:
        batch = decode(reply, len(items), BATCH_ITEMS)
        items += batch
    return items
