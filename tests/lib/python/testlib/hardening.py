"""Reads the run-time protections from an ELF file."""
import re
from pathlib import Path

from .programs import run
from .runner import expect_equal


def expect_hardened(file: str | Path, symbols: str | Path | None = None) -> None:
    """`symbols` is the debug file of a stripped static program."""
    headers = run("readelf", "--wide", "--file-header", "--program-headers", "--dynamic", "--notes", file)
    names = run("readelf", "--wide", "--syms", symbols or file)
    fixed = bool(re.search(r"Machine: +ARM\n", headers)) and "DYNAMIC" not in headers  # armhf has no static PIE
    found = {
        "position independence": fixed or re.search(r"Type: +DYN", headers),
        "immediate binding": fixed or "BIND_NOW" in headers,
        "read-only relocations": "GNU_RELRO" in headers,
        "a stack that is not executable": re.search(r"GNU_STACK.* RW ", headers),
        "a build ID": "Build ID" in headers,
        "the stack protector": "__stack_chk_fail" in names,
        "fortified calls": re.search(r"__v?snprintf_chk", names),
    }
    expect_equal([name for name, present in found.items() if not present], [], f"what {file} lacks")
