"""Runs layers.py and names.py, which are also programs of their own."""
import sys
from pathlib import Path

from testlib import add_test, run

for name in "layers", "names":
    add_test(name, lambda name=name: run(sys.executable, Path(__file__).with_name(f"{name}.py")))
