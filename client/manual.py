#!/usr/bin/env python3
"""manual.py ORLOP.H TOUR.C: liborlop(3), made of the header and of a program that is compiled and run. A function that the program does
not show is an error."""
import re
import sys
import textwrap
from pathlib import Path

header, tour = (Path(name).read_text() for name in sys.argv[1:])
lines = tour.splitlines()


def escape(text: str) -> str:
    return re.sub(r"^([.'])", r"\\&\1", text.replace("\\", "\\e").replace("-", "\\-"), flags=re.M)


def code(text: str) -> str:
    return f".PP\n.in +4n\n.EX\n{escape(text)}\n.EE\n.in"


def prose(comment: str) -> str:
    """A comment: paragraphs, and code where it is indented."""
    text = re.sub(r"^ ?\* ?", "", comment.strip()[2:-2], flags=re.M).strip("\n ")
    return "\n".join(code(textwrap.dedent(p)) if p.startswith("    ") else ".PP\n" + escape(p.strip()) for p in text.split("\n\n"))


def example(function: str) -> str:
    """The statement that calls it, or makes it a callback."""
    call = re.compile(rf"\b{function}[(;]")
    at = next((i for i, line in enumerate(lines) if call.search(line) and not line.startswith(" *")), None)
    if at is None:
        sys.exit(f"{sys.argv[2]} does not show {function}()")
    first = last = at
    while not re.search(r"(^|[;{}/])$", lines[first - 1]):
        first -= 1
    while not re.search(r";( /\*.*\*/)?$", lines[last]):
        last += 1
    return textwrap.dedent("\n".join(lines[first:last + 1]))


def chapter(title: str, body: str) -> str:
    out = [f".SH {title.upper()}"]
    for block in re.split(r"\n\n(?! )", body.strip()):
        comment = re.match(r"/\*.*?\*/\n", block, re.S)
        declarations = block[comment.end():] if comment else block
        if comment:
            out.append(prose(comment[0]))
        out.append(code(re.sub(r"^ORLOP_API |^ {10}(?= {20})", "", declarations, flags=re.M)))
        functions = re.findall(r"^ORLOP_API [^;(]*?(\w+)\(", re.sub(r"/\*.*?\*/", "", declarations, flags=re.S), re.M)
        shown = dict.fromkeys(example(f) for f in functions)
        if shown:
            out += [".PP", "For example:", code("\n".join(shown))]
    return "\n".join(out)


essay, rest = re.match(r"(/\*.*?\*/)\n(.*)", header, re.S).groups()  # type: ignore[union-attr]
rest = rest[rest.index("#define ORLOP_API"):rest.rindex("#ifdef __cplusplus")].split("\n", 1)[1]
chapters = re.split(r"^/\* --- (.*?) -+ \*/$", "/* --- names " + "- */\n" + rest, flags=re.M)
print('.TH LIBORLOP 3 "" orlop "C library"\n.nr HY 0\n.ad l\n.SH NAME\nliborlop \\- client library and embedded server for etcd v3 clusters')
print(".SH SYNOPSIS\n.nf\n#include <orlop.h>\ncc ... $(pkg\\-config \\-\\-cflags \\-\\-libs orlop)\n.fi\n.SH DESCRIPTION")
print(prose(essay))
for title, body in zip(chapters[1::2], chapters[2::2]):
    print(chapter(title, body))
