"""Reads the Markdown pages of the manual.

The markup that the tests rely on:

- Commands are in fenced `sh` blocks. A block runs under `bash -e -o pipefail`, and must succeed.
- A first line `# On m1, m2` runs the block on each of these hosts in turn. Otherwise it runs on m1 in a cluster from `init`
  (managed_hosts.py), and elsewhere on the host `admin` (hosts.py).
- A `text` block directly after an `sh` block lists lines that the output must contain. In a cluster from `init`, they
  are copied from a real run, and output.py masks the values that vary. Elsewhere, `...` matches any text.
- A block after a line that ends in "as `FILE`:" is saved under that name.
- A line `# Not tested: REASON` in an `sh` block exempts it, and tells the reader so. If another part of the tests runs
  such commands, `<!-- not run: see PART -->` on the line before the block exempts it. Every other `sh` block must be in a
  section that a test claims with @procedure.
- Commands inside the sentences of a numbered step run only where a test asks for them, as disasters.py does.
"""
import re
import textwrap
from dataclasses import dataclass, field
from pathlib import Path

from testlib import ROOT

FENCE = re.compile(r"^( *)```(\w*)\n(.*?)^\1```$", re.M | re.S)
HEADING = re.compile(r"^#+ (.*)$", re.M)


@dataclass
class Block:
    page: str
    line: int
    section: str  # the nearest heading above it
    step: int  # the number of the list item that holds it, or 0
    language: str
    text: str
    exemption: str
    file: str
    expected: list[str] = field(default_factory=list)

    @property
    def place(self) -> str:
        return f"{self.page}:{self.line}"

    @property
    def hosts(self) -> list[str]:
        named = re.match(r"# On (.*)", self.text)
        return named[1].split(", ") if named else []

    @property
    def must_run(self) -> bool:
        return self.language == "sh" and not self.exemption


def all_pages() -> list[str]:
    """Paths relative to the repository."""
    return ["README.md", "SECURITY.md", "CONTRIBUTING.md", *sorted(str(p.relative_to(ROOT)) for p in Path(ROOT, "docs").rglob("*.md"))]


def prose(page: str) -> str:
    """The page with its fenced blocks blanked out. Offsets are preserved."""
    return FENCE.sub(lambda fence: re.sub(r"[^\n]", " ", fence[0]), Path(ROOT, page).read_text())


def blocks(page: str) -> list[Block]:
    text, outside = Path(ROOT, page).read_text(), prose(page)
    found: list[Block] = []
    end = 0
    for fence in FENCE.finditer(text):
        between, end = text[end:fence.start()].strip(), fence.end()
        content = textwrap.dedent(fence[3])
        if fence[2] == "text" and not between and found and found[-1].language == "sh":
            found[-1].expected = content.splitlines()
            continue
        heading = list(HEADING.finditer(outside, 0, fence.start()))[-1]
        steps = re.findall(r"^(\d+)\. ", outside[heading.end():fence.start()], re.M)
        exemption = re.search(r"<!-- not run: (.+) -->$", between) or re.search(r"^# Not tested: (.+)", content, re.M)
        file = re.search(r" as `([\w.]+)`:$", between)
        found.append(Block(page, text.count("\n", 0, fence.start()) + 1, heading[1], int(steps[-1]) if steps and fence[1] else 0,
                           fence[2], content, exemption[1] if exemption else "", file[1] if file else ""))
    return found


def inline_commands(page: str, section: str, step: int) -> list[str]:
    """The commands in the sentences of a numbered step."""
    text = re.split(rf"^#+ {re.escape(section)}$", prose(page), flags=re.M)[1]
    sentences = re.findall(rf"^{step}\. (.*)", text, re.M)[0]
    return re.findall(r"`((?:orlopctl|orloputl|systemctl|cp|mv) [^`]+)`", sentences)


def count_words(text: str) -> int:
    """Headings and tables count. Link targets, HTML, list numbers and punctuation do not."""
    visible = re.sub(r"\]\([^)\s]+\)|<!--.*?-->|</?a\b[^>]*>|^ *\d+\. ", "", text, flags=re.M)
    return sum(any(map(str.isalnum, word)) for word in visible.split())


def anchor_of(title: str) -> str:
    """By GitHub's rules."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def anchors(page: str) -> set[str]:
    text = prose(page)
    return {*map(anchor_of, HEADING.findall(text)), *re.findall(r'<a id="([\w-]+)">', text)}
