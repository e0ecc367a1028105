"""The functions that liborlop has for this package alone. client/python_private.h describes them."""
from __future__ import annotations

import ctypes as c
from collections.abc import Callable
from functools import partial
from typing import Any, Generic, TypeVar

from ._arguments import _bytes, _flag, _int64, _lease, _range, _ttl
from ._c import Bytes, Handle, bind
from ._errors import _check
from ._pairs import Event, Pair

_T = TypeVar("_T")
Decoder = Callable[[Any, int, int], list[_T]]  # of a reply, the first item's index, and the maximum number of items
Request = tuple[Any, ...]  # its kind and its arguments, as client/python_requests.c lists them

GET, PUT, DELETE, REPLACE, ADD, TXN, COMPARE = range(7)


class How(int, Generic[_T]):
    """What to read of a reply, as client/python_calls.c numbers it."""


VALUE: How[bytes | None] = How(0)
PAIR: How[Pair | None] = How(1)
PAIRS: How[list[Pair]] = How(2)
REVISION: How[int] = How(3)
COUNT: How[int] = How(4)
SUCCEEDED: How[bool] = How(5)
SUM: How[int] = How(6)
RANGE: How[tuple[int, list[Pair], int, bool]] = How(7)

# An event is three containers, and by default the garbage collector runs when 700 more exist than after its last run.
# A loop over batches of this size therefore never starts it. Between batches, signal handlers and other threads run.
BATCH_ITEMS = 200

_TP_NEW_SLOT = 65  # Py_tp_new
_OBJECTS = Pair, Event, None, "pair", "previous"
_FUNCTIONS = ("PyBytes_FromStringAndSize", "PyLong_FromLongLong", "PyTuple_New", "PyTuple_GetItem", "PyTuple_SetItem", "PyList_New",
              "PyList_Append", "PyObject_SetAttr", "PyObject_GC_UnTrack", "Py_IncRef", "Py_DecRef")
_CALL_OBJECTS = (True, False, NotImplemented, bytes, str, int, TypeError, RecursionError, "_as_parameter_", "_as_request",
                 _bytes, _int64, _flag, _lease, _ttl, _range, _check, lambda: None)
_CALL_FUNCTIONS = ("PyObject_Type", "PyObject_GetAttr", "PyObject_CallFunction", "PyBytes_AsStringAndSize", "PyUnicode_AsUTF8String",
                   "PyLong_AsLongLongAndOverflow", "PyLong_AsVoidPtr", "PyLong_FromVoidPtr", "PyTuple_Size", "PySequence_Tuple",
                   "Py_BuildValue", "PyErr_Occurred", "PyErr_SetString", "PyErr_CheckSignals", "PyEval_SaveThread",
                   "PyEval_RestoreThread", "PyCFunction_NewEx")


class _Table(int):
    """The address of a `struct python_calls`. It keeps that alive, because a daemon thread may outlive this module's variables."""
    contents: object


def _addresses(functions: tuple[str, ...]) -> list[int | None]:
    return [c.cast(c.pythonapi[name], c.c_void_p).value for name in functions]


def _new_table() -> _Table:
    get_slot = c.PYFUNCTYPE(c.c_void_p, c.py_object, c.c_int)(("PyType_GetSlot", c.pythonapi))
    fields = [*map(id, _OBJECTS), get_slot(tuple, _TP_NEW_SLOT), *_addresses(_FUNCTIONS),
              *map(id, _CALL_OBJECTS), *_addresses(_CALL_FUNCTIONS)]
    memory = (c.c_void_p * len(fields))(*fields)
    table = _Table(c.addressof(memory))
    table.contents = memory, _OBJECTS, _CALL_OBJECTS
    return table


def _function(name: str, *arguments: Any) -> Any:
    return partial(bind(name, c.py_object, [c.c_void_p, *arguments], keeps_gil=True), _TABLE)


_TABLE = _new_table()
decode_pairs: Decoder[Pair] = _function("orlop_python_pairs", c.c_void_p, c.c_size_t, c.c_size_t)
decode_events: Decoder[Event] = _function("orlop_python_events", c.c_void_p, c.c_size_t, c.c_size_t)
find_pair: Callable[[Any, Any], Pair | None] = _function("orlop_python_find", c.c_void_p, Bytes)

call: Callable[[Handle, Request, int], Any]
read_cached: Callable[[Handle, Request, int], Any]
build: Callable[[Handle, Request], int]
read: Callable[[Any, int], Any]
call, read_cached, build, read = _function("orlop_python_calls", c.py_object)(_TABLE)[:4]


def decode_all(decode: Decoder[_T], reply: Any) -> list[_T]:
    items = batch = decode(reply, 0, BATCH_ITEMS)
    while len(batch) == BATCH_ITEMS:
        batch = decode(reply, len(items), BATCH_ITEMS)
        items += batch
    return items
