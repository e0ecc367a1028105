"""setuptools' build backend, plus liborlop, orlopctl and orloputl. It never produces a package that cannot be imported.

The wheel gets the libraries from the first of these that applies:
1. ORLOP_LIBRARY is set: that file and the server library next to it are copied, and those two programs if they are nearby.
2. The repository and the build dependencies are present: Meson builds them.
3. A system-wide liborlop has every function of this package: the wheel contains no library.
"""
from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from pathlib import Path
from typing import Any

from setuptools import build_meta  # type: ignore[import-untyped]

HERE = Path(__file__).resolve().parent
BUILDER = HERE.parent / "install/build"  # run by bash, because pip may have cloned it to a noexec file system
CLIENT, SERVER = "liborlop.so.0", "liborlop-server.so.0"
TOOLS = "orlopctl", "orloputl"

build_sdist = build_meta.build_sdist
get_requires_for_build_sdist = build_meta.get_requires_for_build_sdist
get_requires_for_build_editable = build_meta.get_requires_for_build_editable


def _environment_without(*names: str) -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name not in names}


def _import_error(project: Path, *unset: str) -> str:
    """Why the package in this directory cannot be imported without these variables; empty if it can."""
    if "_PYTHON_HOST_PLATFORM" in os.environ and os.environ.get("ORLOP_LIBRARY"):  # a cross build, whose library cannot be loaded
        return ""
    done = subprocess.run([sys.executable, "-B", "-c", "import sys; sys.path.insert(0, '.'); import orlop"], cwd=project,
                          env=_environment_without(*unset), capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stderr.strip().rpartition("\n")[2] or f"exit status {done.returncode}"


def _build_obstacle() -> str:
    """Why liborlop cannot be built here; empty if it can."""
    if sys.platform != "linux":
        return "orlop runs only on Linux."
    if not BUILDER.exists():
        return ("Cannot build liborlop: this copy of the package has no C source. Install a wheel, or install from the "
                "repository, or install the Debian package liborlop0 first.")
    done = subprocess.run(["bash", BUILDER, "--check"], capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else done.stderr.strip()


def _must_build() -> bool:
    """Stops the installation if there is no way to get a library."""
    if os.environ.get("ORLOP_LIBRARY"):
        if error := _import_error(HERE):
            sys.exit(f"ORLOP_LIBRARY is set, but does not name a usable liborlop. Correct or unset it.\n{error}")
        return False
    obstacle = _build_obstacle()
    if obstacle and _import_error(HERE, "LD_LIBRARY_PATH"):
        sys.exit(obstacle)
    return not obstacle


def _find_tools(directory: Path) -> dict[str, Path]:
    """Beside the libraries, or where client/install/build or Meson puts them. A build's plain orlopctl needs its liborlop.so."""
    places = directory, directory.parent / "bin", directory.parent
    candidates = {name: [place / file for place in places for file in (f"{name}-standalone", name)] for name in TOOLS}
    return {name: path for name, paths in candidates.items() if (path := next(filter(Path.is_file, paths), None))}


def _find_libraries(scratch: Path) -> dict[str, Path]:
    if _must_build():
        # pip's PYTHONPATH would hide Meson's own modules from it.
        environment = {**_environment_without("PYTHONPATH"), "WITH_ORLOPCTL": "1"}
        if subprocess.run(["bash", BUILDER, scratch], env=environment, check=False).returncode != 0:
            sys.exit("The build of liborlop failed, see above.")
        return {CLIENT: scratch / "lib" / CLIENT, SERVER: scratch / "lib" / SERVER, **{name: scratch / "bin" / name for name in TOOLS}}
    if given := os.environ.get("ORLOP_LIBRARY"):
        libraries = {CLIENT: Path(given), SERVER: Path(given).parent / SERVER}
        if missing := [str(path) for path in libraries.values() if not path.exists()]:
            sys.exit(f"ORLOP_LIBRARY must be the absolute path of {CLIENT}, with {SERVER} next to it. Missing: {' '.join(missing)}")
        return libraries | _find_tools(Path(given).parent)
    return {}


def _stage(project: Path, libraries: dict[str, Path]) -> None:
    """Copies the project, so that no library is left in the source tree, where it would hide a newer one."""
    shutil.copytree(HERE, project, ignore=shutil.ignore_patterns(".*", "build", "dist", "*venv", "*.egg-info", "__pycache__"))
    if (HERE / "../../LICENSE").exists():
        shutil.copy(HERE / "../../LICENSE", project)
    for name, path in libraries.items():
        shutil.copy(path, project / name if name in TOOLS else project / "orlop" / name)
    if libraries:
        tools = ", ".join(name for name in TOOLS if name in libraries)
        programs = f"[options.data_files]\nbin = {tools}\n" if tools else ""  # `scripts` takes only text files
        (project / "setup.cfg").write_text(f"[bdist_wheel]\nplat_name = {sysconfig.get_platform()}\n{programs}")


def get_requires_for_build_wheel(config_settings: Any = None) -> Any:
    _must_build()
    return []


def build_wheel(wheel_directory: str, config_settings: Any = None, metadata_directory: str | None = None) -> Any:
    wheel_directory = os.path.abspath(wheel_directory)
    with tempfile.TemporaryDirectory() as scratch:
        project = Path(scratch, "project")
        _stage(project, _find_libraries(Path(scratch, "liborlop")))
        if error := _import_error(project, "ORLOP_LIBRARY", "LD_LIBRARY_PATH"):
            sys.exit(f"The package was built, but cannot be imported.\n{error}")
        os.chdir(project)
        try:
            return build_meta.build_wheel(wheel_directory, config_settings)
        finally:
            os.chdir(HERE)


def build_editable(wheel_directory: str, config_settings: Any = None, metadata_directory: str | None = None) -> Any:
    if error := _import_error(HERE):
        sys.exit(f"An editable installation contains no library: it needs an installed liborlop, or ORLOP_LIBRARY.\n{error}")
    return build_meta.build_editable(wheel_directory, config_settings)
