"""The workflow of CI leaves no part out."""
import json
import re
from pathlib import Path

from testlib import ROOT, expect_equal, test


@test
def every_build_of_ci_has_a_job() -> None:
    rows = [[column.strip() for column in line.split("|")] for line in Path(ROOT, "tests/parts").read_text().splitlines()]
    builds = {row[5] for row in rows if len(row) > 5 and row[1] in ("quick", "ci")}
    (jobs,) = re.findall(r"== 'push' && '(\[.*?\])'", Path(ROOT, ".github/workflows/test.yml").read_text())
    expect_equal(set(json.loads(jobs)), builds, "the matrix of .github/workflows/test.yml")
