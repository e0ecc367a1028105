"""ctypes bindings for liborlop. The declarations are parsed from its header, so that none is written twice."""
import ctypes as c
import operator
import os
import re
import struct
import sys
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import compress, repeat, starmap, takewhile
from types import SimpleNamespace
from typing import Any, NoReturn

from ._loader import ADVICE, open_library

_NUMBERS = {"size_t": c.c_size_t, "int64_t": c.c_int64, "uint64_t": c.c_uint64, "bool": c.c_bool, "int": c.c_int}

structs: dict[str, Any] = {}
constants: dict[str, int] = {}


def _type(text: str, by_value: bool = False) -> Any:
    """Of a declaration without its name. A pointer to a struct of a known form can be followed; every other one is opaque."""
    words = text.replace("*", " * ").split()
    name = next((w for w in words if w not in ("const", "struct", "enum", "*")), "void")
    stars = words.count("*")
    if stars == 0:
        return None if name == "void" else structs.get(name) or _NUMBERS.get(name, c.c_int)
    if stars == 1 and (name in structs or name == "size_t"):
        return c.POINTER(structs.get(name, c.c_size_t))
    if stars == 2 and name == "char" and "const" in words:
        return c.POINTER(c.c_char_p)
    return c.c_char_p if stars == 1 and name == "char" and "const" in words else c.c_void_p


def _fields(body: str) -> list[tuple[str, Any]]:
    found = []
    for line in body.split(";"):
        function = re.search(r"\(\*(\w+)\)", line)
        if function:
            found.append((function[1], c.c_void_p))
        elif line.strip():
            first, *others = line.split(",")
            kind, name = re.fullmatch(r"\s*(.*?)(\w+)\s*", first, re.S).groups()  # type: ignore[union-attr]
            found.append((name, _type(kind)))
            found += [(re.findall(r"\w+", o)[-1], _type(kind.replace("*", " ") + "*" * o.count("*"))) for o in others]
    return found


def bind(name: str, result: Any, arguments: list[Any], keeps_gil: bool) -> Any:
    """A function of the library. One that never waits keeps the GIL, because handing it to another thread costs more than the call."""
    function = getattr(_keeping_gil if keeps_gil else lib, name, None)
    if function is None:
        raise ImportError(f"{lib._name} is older than this package: it lacks {name}(). {ADVICE}")
    function.restype, function.argtypes = result, arguments
    return function


def _declare() -> None:
    with open(os.path.join(os.path.dirname(__file__), "orlop.h")) as file:
        header = re.sub(r"/\*.*?\*/", " ", file.read(), flags=re.S)
    for name, body in re.findall(r"^struct (\w+) \{(.*?)^\};", header, re.S | re.M):
        # A c_char_p takes a bytes object without a cast, which would cost more than a get. Only take() reads the field.
        fields = [("data", c.c_char_p), ("len", c.c_size_t)] if name == "orlop_bytes" else _fields(body)
        structs[name] = type(name, (c.Structure,), {"_fields_": fields})
    for body in re.findall(r"^enum \w+ \{(.*?)\};", header, re.S | re.M):
        value = -1
        for name, given in re.findall(r"(\w+)(?:\s*=\s*(\d+))?", body):
            value = int(given) if given else value + 1
            constants[name] = value
    for result, name, arguments in re.findall(r"^ORLOP_API ([^;]*?)(\w+)\(((?:[^()]|\([^()]*\))*)\);", header, re.S | re.M):
        types = [c.c_void_p if "(*" in a else _type(re.sub(r"\w+\s*$", "", a.strip()))
                 for a in re.split(r",(?![^(]*\))", arguments) if a != "void"]
        builds_request, reads_reply = "orlop_request" in result, re.match(r"(const )?struct orlop_reply", arguments) is not None
        setattr(lib, name, bind(name, _type(result), types, keeps_gil=builds_request or reads_reply))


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
    """Owns the pointers that are in its list."""

    def __init__(self, free: Callable[[int], object]) -> None:
        self.pointers: list[int] = []
        taken = map(list.pop, takewhile(bool, repeat(self.pointers)))
        self._finalize = partial(list, map(free, compress(taken, _NOT_EXITING)))


def open_stream(request: int, each: object = None) -> Handle:
    return Handle(map(lib.orlop_retain, deferred(lib.orlop_open, request, each, None)), lib.orlop_close)


def borrow(data: bytes) -> Any:
    """For the duration of a call: the library copies."""
    return Bytes(data, len(data))


def take(b: Any) -> bytes:
    address, length = _BYTES.unpack(b)
    return c.string_at(address, length) if length else b""
