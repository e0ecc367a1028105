"""Finds and opens liborlop."""
import ctypes
import os

ADVICE = ("Install the package liborlop0, or build orlop and run `meson install` and `ldconfig`, "
          "or set ORLOP_LIBRARY to the path of liborlop.so.0")


def open_library() -> ctypes.CDLL:
    try:
        return ctypes.CDLL(os.environ.get("ORLOP_LIBRARY") or "liborlop.so.0")
    except OSError as error:
        raise ImportError(f"cannot load liborlop: {error}. {ADVICE}") from None
