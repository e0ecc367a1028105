"""Measures the tables of docs/reference/benchmarks.md that are not yet from this release.

A comment above each table has its command, and a caption below it names the programs and the machine.
Each table is written as soon as it is measured, so the page itself says where an interrupted run resumes.
"""
import re
from collections.abc import Callable
from pathlib import Path

from costs.released import LAST_RELEASE
from lib.report import measured_on, version
from lib.servers import ROOT, say

PAGE = Path(ROOT, "docs/reference/benchmarks.md")
TABLE = re.compile(r"^<!-- \./dev bench (.+) -->\n(?:\|.*\n)*(?:\n<sub>(.*)</sub>\n)?", re.M)


def publish(command: str, lines: list[str]) -> None:
    """The last release is measured to show regressions, and is not published."""
    rows = "".join(f"{line}\n" for line in lines if LAST_RELEASE not in line)
    rounds = " The figures are from one round." if re.search(r"--rounds 1\b", command) else ""
    new = f"<!-- ./dev bench {command} -->\n{rows}\n<sub>{measured_on()}{rounds}</sub>\n"
    PAGE.write_text(TABLE.sub(lambda old: new if old[1] == command else old[0], PAGE.read_text()))


def page(measure: Callable[[list[str]], list[str]]) -> list[str]:
    for command, caption in TABLE.findall(PAGE.read_text()):
        if caption.startswith(f"Measured with orlop {version('orlop')} "):
            say(f"{command}: already measured; to repeat it, delete the table's caption")
        else:
            publish(command, measure(command.split()))
    return [f"Wrote {PAGE}. Check the text around the tables, and update the README's comparison."]
