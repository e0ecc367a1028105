"""What a continuous backup's target holds."""
import json
from collections.abc import Mapping
from typing import Any

from .programs import ORLOPUTL, run
from .wait import until


def backup_ranges(target: str, env: Mapping[str, str] | None = None) -> list[dict[str, Any]]:
    """The rows of `orloputl backup list`."""
    return [json.loads(line) for line in run(ORLOPUTL, "backup", "list", f"--target={target}", "-w", "json", env=env).splitlines()]


def wait_backed_up(target: str, revision: int, env: Mapping[str, str] | None = None) -> None:
    """With a base backup, which the range of a restored cluster may lack at first."""
    until(lambda: any(r["toRevision"] >= revision and r["copies"] for r in backup_ranges(target, env)),
          f"revision {revision} in the backup")
