"""Runs the commands that a program printed for an operator."""
import os
from pathlib import Path

from .programs import BUILD, attempt
from .runner import folder


def paste(commands: str) -> tuple[int, list[str]]:
    """Runs them as a shell would. Returns the exit status, and the calls of systemctl."""
    stubs = Path(folder())
    (stubs / "systemctl").write_text(f'#!/bin/sh\necho "$1" >>{stubs}/calls\n')
    (stubs / "systemctl").chmod(0o700)
    (stubs / "calls").touch()
    done = attempt("bash", stdin=commands, cwd=folder(), env={"PATH": f"{stubs}:{BUILD}:{os.environ['PATH']}"})
    return done.returncode, (stubs / "calls").read_text().split()
