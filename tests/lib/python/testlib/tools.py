"""Development tools that are installed into the cache on first use."""
import fcntl
import shutil
import sys
from pathlib import Path

from .programs import run
from .releases import CACHE

PYTHON_TOOLS = {"ruff": "0.17.9", "mypy": "2.5.0", "pytest": "9.2.0", "setuptools": "84.2.1", "uvicorn": "0.59.1",
                "gunicorn": "27.0.1", "gevent": "26.9.0", "packaging": "26.4", "celery": "5.7.0"}
INSTALL_SECONDS = 1200


def installed(name: str, packages: tuple[str, ...], *commands: tuple[object, ...]) -> Path:
    """A directory in the cache, in which these commands have run once."""
    place = CACHE / "-".join((name, *packages)).replace("/", "-")
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{place}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # tests run in parallel
        if not (place / "complete").exists():
            shutil.rmtree(place, ignore_errors=True)  # an interrupted installation cannot be resumed
            place.mkdir()
            for command in commands:
                run(*command, cwd=place, seconds=INSTALL_SECONDS)
            (place / "complete").touch()
    return place


def conda_programs(*packages: str) -> Path:
    """The directory with the programs of these packages of conda-forge."""
    create = ("micromamba", "create", "--yes", "--prefix=./env", "--override-channels", "--channel=conda-forge", *packages)
    return installed("conda", packages, create) / "env/bin"


def python_tool(name: str, *beside: str) -> Path:
    """`beside` names other tools that it must be able to import."""
    packages = tuple(f"{each}=={PYTHON_TOOLS[each]}" for each in (name, *beside))
    return installed("python", packages, (sys.executable, "-m", "venv", "."), ("bin/pip", "install", *packages)) / "bin" / name
