"""Each language's API reference is generated without a warning, and has the documentation from the source."""
from pathlib import Path

from testlib import ROOT, add_test, expect, folder, run


def generate(language):
    directory = Path(folder())
    first_page = run(f"{ROOT}/client/reference", directory, language, seconds=600).strip()
    expect(Path(first_page).is_file(), f"{first_page} is missing")
    pages = [page for page in directory.rglob("*") if page.suffix in (".3", ".html", ".txt") and "src" not in page.parts]
    expect(any("Remove its cause" in text or "Remove the cause" in text for text in map(Path.read_text, pages)), "disarm is not documented")


for name in "c", "cpp", "go", "python", "rust":
    add_test(f"reference_{name}", lambda name=name: generate(name))
