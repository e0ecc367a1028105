"""`./dev bench page`, on a copy of the page and without the measurements."""
import contextlib
import importlib
import sys
from pathlib import Path

from testlib import ROOT, expect_equal, folder, test


@test
def an_interrupted_benchmark_page_resumes_and_replaces_every_table():
    sys.path.insert(0, f"{ROOT}/bench")
    writer = importlib.import_module("page")
    page, measured = Path(folder(), "page.md"), []
    page.write_text(writer.PAGE.read_text().replace("Measured with orlop ", "Measured with orlop 0."))
    writer.PAGE = page

    def measure(words):
        measured.append(" ".join(words))
        return [f"| {measured[-1]} |"]

    def measure_two(words):
        if len(measured) == 2:
            raise InterruptedError
        return measure(words)

    with contextlib.suppress(InterruptedError):
        writer.page(measure_two)
    expect_equal(page.read_text().count(writer.measured_on()), 2, "the new captions after an interrupted run")
    writer.page(measure)
    text = page.read_text().split("## The load of 100,000 nodes")[0]
    expect_equal([line.strip("| ") for line in text.splitlines() if line.startswith("|")], measured, "the tables")
    expect_equal((text.count(writer.measured_on()), text.count("<sub>")), (len(measured),) * 2, "the new captions, and all")
