"""Reads the findings of `orlopctl doctor`, and the commands in their advice."""
import json
import re
import shlex
from typing import Any

from .runner import expect
from .wait import until

Finding = dict[str, str]


def findings(source: Any, code: str, *flags: str) -> list[Finding]:
    """`source` is a Member or a Host."""
    lines = source.attempt("doctor", "-w", "jsonl", "--command-timeout=5s", *flags).stdout.splitlines()
    return [finding for finding in map(json.loads, lines) if finding["code"] == code]


def await_finding(source: Any, code: str, *flags: str) -> Finding:
    return until(lambda: findings(source, code, *flags), f"the finding {code}", poll_seconds=0.5)[0]


def advised(finding: Finding, start: str, **placeholders: str) -> list[str]:
    """The words of the first printed command that begins with `start`, with values for the words in capitals."""
    commands = [command for command in re.findall(r"`(.*?)`", finding["do"]) if command.startswith(start)]
    expect(commands, f"the advice has no `{start}`: {finding}")
    return [re.sub(r"(?<![^=])[A-Z][A-Z-]+$", lambda name: placeholders[name[0]], word) for word in shlex.split(commands[0])]
