"""Finds and opens liborlop: the file named by ORLOP_LIBRARY, else the copy in this package, else the system's."""
import ctypes
import os
import sys
from pathlib import Path

ADVICE = ("Install the package liborlop0, or reinstall this package with pip, "
          "or set ORLOP_LIBRARY to the path of liborlop.so.0")


def open_library() -> ctypes.CDLL:
    if sys.implementation.name != "cpython":
        raise ImportError(f"orlop builds its results with CPython's C API, which {sys.implementation.name} lacks: run it with CPython")
    bundled = Path(__file__).resolve().with_name("liborlop.so.0")
    try:
        return ctypes.CDLL(os.environ.get("ORLOP_LIBRARY") or (str(bundled) if bundled.exists() else bundled.name))
    except OSError as error:
        raise ImportError(f"cannot load liborlop: {error}. {ADVICE}") from None
