"""ctypes bindings for liborlop. The declarations are parsed from its header, so that none is written twice.

The parser uses no regular expressions, which would take a third of the import's time.
"""
import ctypes as c
import operator
import os
import struct
import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from itertools import compress, repeat, starmap, takewhile
from types import SimpleNamespace
from typing import Any, NoReturn

from ._loader import ADVICE, open_library

_NUMBERS = {"size_t": c.c_size_t, "int64_t": c.c_int64, "uint64_t": c.c_uint64, "bool": c.c_bool, "int": c.c_int}

structs: dict[str, Any] = {}
constants: dict[str, int] = {}


def _type(words: list[str]) -> Any:
    """A pointer to a struct of a known form can be followed; every other one is opaque."""
    name = next((w for w in words if w not in ("const", "struct", "enum", "*")), "void")
    stars = words.count("*")
    if stars == 0:
        return None if name == "void" else structs.get(name) or _NUMBERS.get(name, c.c_int)
    if stars == 1 and (name in structs or name == "size_t"):
        return c.POINTER(structs.get(name, c.c_size_t))
    if stars == 2 and name == "char" and "const" in words:
        return c.POINTER(c.c_char_p)
    return c.c_char_p if stars == 1 and name == "char" and "const" in words else c.c_void_p


@cache
def _name_and_type(declaration: str) -> tuple[str, Any]:
    *words, name = declaration.replace("*", " * ").split()
    return name, _type(words)


def _plain_header() -> str:
    """Without comments, and with `RESULT * NAME` for each function pointer `RESULT (*NAME)(ARGUMENTS)`."""
    with open(os.path.join(os.path.dirname(__file__), "orlop.h")) as file:
        code = " ".join(part.partition("*/")[2] for part in ("*/" + file.read()).split("/*"))
    first, *pointers = code.split("(*")
    return "*".join([first, *(name + rest for name, _, rest in (pointer.split(")", 2) for pointer in pointers))])


def _definitions(header: str, keyword: str) -> Iterator[tuple[str, str]]:
    """The name and the body of each struct or enum."""
    for text in header.split(f"\n{keyword} ")[1:]:
        name, _, rest = text.partition(" {")
        if name.isidentifier():
            yield name, rest.partition("};")[0]


def _fields(body: str) -> Iterator[tuple[str, Any]]:
    for line in filter(str.strip, body.split(";")):
        first, *others = line.split(",")
        yield _name_and_type(first)
        shared = first.replace("*", " ").rsplit(maxsplit=1)[0]
        yield from (_name_and_type(f"{shared} {other}") for other in others)


def bind(name: str, result: Any, arguments: list[Any], keeps_gil: bool) -> Any:
    """A function of the library. One that never waits keeps the GIL, because handing it to another thread costs more than the call."""
    function = getattr(_keeping_gil if keeps_gil else lib, name, None)
    if function is None:
        raise ImportError(f"{lib._name} is older than this package: it lacks {name}(). {ADVICE}")
    function.restype, function.argtypes = result, arguments
    return function


def _declare() -> None:
    header = _plain_header()
    for name, body in _definitions(header, "struct"):
        # A c_char_p takes a bytes object without a cast, which would cost more than a get. Only take() reads the field.
        fields = [("data", c.c_char_p), ("len", c.c_size_t)] if name == "orlop_bytes" else list(_fields(body))
        structs[name] = type(name, (c.Structure,), {"_fields_": fields})
    for _, body in _definitions(header, "enum"):
        value = -1
        for item in filter(str.strip, body.split(",")):
            name, _, given = item.partition("=")
            constants[name.strip()] = value = int(given) if given else value + 1
    for text in header.split("\nORLOP_API ")[1:]:
        head, _, arguments = text.partition(");")[0].partition("(")
        name, result = _name_and_type(head)
        types = [_name_and_type(argument)[1] for argument in arguments.split(",") if argument != "void"]
        builds_request = "struct orlop_request" in head
        reads_reply = arguments.startswith(("struct orlop_reply", "const struct orlop_reply"))
        setattr(lib, name, bind(name, result, types, keeps_gil=builds_request or reads_reply))


lib = open_library()
_keeping_gil = c.PyDLL(lib._name, handle=lib._handle)
_declare()
Bytes = structs["orlop_bytes"]
Kv = structs["orlop_kv"]
_BYTES = struct.Struct("PN")


def deferred(function: Callable[..., int], *arguments: object) -> Iterator[int]:
    """Calls a function of the library when it is iterated, and yields the pointer unless that is null.

    Python runs signal handlers between bytecodes. A built-in such as deque.extend() makes the call and stores its result without
    any, so KeyboardInterrupt cannot drop the pointer.
    """
    return filter(None, starmap(function, [arguments]))


_POINTER = ("_as_parameter_",)
_NOT_EXITING = map(operator.not_, iter(sys.is_finalizing, None))


class _Finalized:
    # Only built-ins run in the finalizer: in Python code, it would swallow a KeyboardInterrupt.
    _finalize: Callable[[], object] = tuple
    __del__ = property(operator.attrgetter("_finalize"))

    def __reduce__(self) -> NoReturn:
        raise TypeError("a handle of liborlop cannot be copied or pickled")


class Handle(_Finalized):
    """Owns a pointer of the library, and is passed to functions in its place.

    A call holds a reference to its arguments, so the pointer is never freed under a thread that uses it.
    The library allows handles to be freed in any order.
    """

    def __init__(self, pointer: Iterable[int], free: Callable[[int], None]) -> None:
        """`pointer` yields one pointer or none: see deferred()."""
        self._as_parameter_ = SimpleNamespace()
        slot = vars(self._as_parameter_)
        taken = map(slot.pop, compress(_POINTER, _NOT_EXITING), [None])  # removed, because another finalizer may still reach this object
        self._finalize = partial(list, map(free, filter(None, taken)))
        slot.update(zip(_POINTER, pointer))  # noqa: B905 (the pointer may be missing)

    def is_null(self) -> bool:
        return not vars(self._as_parameter_)


class Pointers(_Finalized):
    """Owns the pointers that are in its queue."""

    def __init__(self, free: Callable[[int], object]) -> None:
        # Not a list: without the GIL, other threads can see too great a length while one is extended.
        self.pointers: deque[int] = deque()
        taken = map(deque.pop, takewhile(bool, repeat(self.pointers)))
        self._finalize = partial(list, map(free, compress(taken, _NOT_EXITING)))


# Open sessions, locks and servers, each with the client that it needs. Dropping the last reference to one must not release its locks
# or stop it: only close() does.
_pinned: dict[Handle, Handle | None] = {}


def open_stream(request: int, each: object = None) -> Handle:
    return Handle(map(lib.orlop_retain, deferred(lib.orlop_open, request, each, None)), lib.orlop_close)


def borrow(data: bytes) -> Any:
    """For the duration of a call: the library copies."""
    return Bytes(data, len(data))


def take(b: Any) -> bytes:
    address, length = _BYTES.unpack(b)
    return c.string_at(address, length) if length else b""
