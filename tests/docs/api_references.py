"""Each language's API reference is generated without a warning."""
from pathlib import Path

from testlib import ROOT, add_test, expect, folder, run


def generate(language):
    directory = Path(folder())
    first_page = run(f"{ROOT}/client/reference", directory, language, seconds=600).strip()
    expect(Path(first_page).is_file(), f"{first_page} is missing")


for name in "c", "cpp", "go", "python", "rust":
    add_test(f"reference_{name}", lambda name=name: generate(name))
