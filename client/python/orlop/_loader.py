"""Finds and opens liborlop: the file named by ORLOP_LIBRARY, else the copy in this package, else the system's."""
import ctypes
import os
import sys

_NAME = "liborlop.so.0"
ADVICE = ("Install the package liborlop0, or reinstall this package with pip, "
          "or set ORLOP_LIBRARY to the path of liborlop.so.0")


def open_library() -> ctypes.CDLL:
    if sys.implementation.name != "cpython":
        raise ImportError(f"orlop builds its results with CPython's C API, which {sys.implementation.name} lacks: run it with CPython")
    bundled = os.path.join(os.path.dirname(os.path.realpath(__file__)), _NAME)
    try:
        return ctypes.CDLL(os.environ.get("ORLOP_LIBRARY") or (bundled if os.path.exists(bundled) else _NAME))
    except OSError as error:
        raise ImportError(f"cannot load liborlop: {error}. {ADVICE}") from None
