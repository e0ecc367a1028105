"""`./dev bench page`, on a copy of the page and without the measurements."""
import contextlib
import importlib
import shutil
import sys
from pathlib import Path

from testlib import ROOT, expect, expect_equal, folder, test


@test
def an_interrupted_benchmark_page_resumes_and_replaces_every_table():
    sys.path.insert(0, f"{ROOT}/bench")
    writer = importlib.import_module("page")
    writer.BUILD = folder()
    page = writer.PAGE = Path(shutil.copy(writer.PAGE, writer.BUILD))
    before, measured = page.read_text(), []

    def measure(words):
        measured.append(" ".join(words))
        return [f"| {measured[-1]} |"]

    def measure_two(words):
        if len(measured) == 2:
            raise InterruptedError
        return measure(words)

    with contextlib.suppress(InterruptedError):
        writer.page(measure_two)
    expect(page.read_text() == before, "an interrupted run has changed the page")
    writer.page(measure)
    text = page.read_text().split("## The load of 100,000 nodes")[0]
    expect_equal([line.strip("| ") for line in text.splitlines() if line.startswith("|")], measured, "the tables")
    expect(writer.measured_on() in text, "the page lacks the versions")
