"""The manual, as the downloads and installations have it."""
import re
from pathlib import Path

from testlib import ROOT, expect, expect_equal, run

LINK = re.compile(rb"\[([^]]*)\]\(([^)# ]+)[^)]*\)")
SOURCE_PATH = re.compile(rb" \(`[^`]+` in the source\)")


def _without_links(page: Path) -> bytes:
    return SOURCE_PATH.sub(b"", LINK.sub(rb"\1", page.read_bytes())) if page.suffix == ".md" else page.read_bytes()


def expect_manual(directory: Path) -> None:
    """It has every page for users, with the same text, and links to no file that only the source has."""
    pages = [page for page in run("git", "ls-files", "README.md", "SECURITY.md", "docs", cwd=ROOT).split()
             if page.endswith((".md", ".svg", ".png")) and not page.startswith(("docs/internals/", "docs/etcd/"))]
    expect("docs/troubleshooting/nospace.md" in pages, f"the search finds only {pages}")
    expect_equal([page for page in pages
                  if not (directory / page).is_file() or _without_links(directory / page) != _without_links(Path(ROOT, page))], [],
                 f"pages that {directory} lacks")
    targets = [Path(page).parent / target.decode() for page in pages if page.endswith(".md")
               for _, target in LINK.findall((directory / page).read_bytes())]
    expect_equal([path for path in targets if (ROOT / path).exists() and not (directory / path).exists()], [], "broken links")
    expect(not (directory / "docs/internals").exists(), f"{directory} has the pages for contributors")
