"""One version number stands for one program."""
import re
from pathlib import Path

from old_programs import symbols
from testlib import BUILD, RELEASES, ROOT, VERSIONS, expect, expect_equal, released, run, test

# tests/docs checks the charts and the image tag.
PLACES = {"base/version.h": r'ORLOP_VERSION +"(.*)"', "debian/changelog": r"\Aorlop \((.*)\)", "README.md": r"is at version ([\d.]+),",
          "client/python/orlop/__init__.py": r'^__version__ = "(.*)"', "client/rust/Cargo.toml": r'^version = "(.*)"',
          "docs/embed/go.md": r"-require=\S+@v(\S+)", "bench/interfaces/rust/Cargo.lock": r'^name = "orlop"\nversion = "(.*)"'}


def found_in(name: str, pattern: str) -> list[str]:
    return re.findall(pattern, Path(ROOT, name).read_text(), re.M)


def numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, version.split(".")))


(VERSION,) = found_in("meson.build", r"^    version: '(.*)',$")


@test
def the_version_is_not_that_of_another_released_commit() -> None:
    """A commit cannot name itself in the table, so only its tag shows that it is a release."""
    advice = "raise the version in meson.build, and list the release in docs/reference/compatibility.md"
    expect(numbers(VERSION) > max(map(numbers, VERSIONS)), f"{VERSION} is not newer than every release: {advice}")
    tags = set(run("git", "tag", "--list", "v[0-9]*", "--merged=HEAD", "--no-contains=HEAD", cwd=ROOT).split())
    expect_equal(tags - {f"v{version}" for version in VERSIONS}, set(), f"{advice}; the earlier tags that the table lacks")


@test
def every_package_has_the_same_version() -> None:
    for name, pattern in PLACES.items():
        expect_equal(found_in(name, pattern), [VERSION], f"the version in {name}")
    expect_equal(found_in("debian/changelog", r"^orlop \((.*)\)")[:0:-1], list(VERSIONS), "the releases in debian/changelog")


@test
def the_symbols_file_dates_each_function_to_its_first_release() -> None:
    """dpkg derives a program's dependency on liborlop0 from it. Earlier releases count as the last one."""
    built = {version: released(commit) for version, commit in VERSIONS.items() if commit == RELEASES[-1]}
    first: dict[str, str] = {}
    for version, build in (built | {VERSION: BUILD}).items():
        first = {name.replace("@@", "@"): version for name in symbols(build) if "@@" in name} | first
    listed = dict(re.findall(r"^ (orlop_\S+) (\S+)$", Path(ROOT, "debian/liborlop0.symbols").read_text().split("\nliborlop.so.0")[1], re.M))
    listed |= {name: next(iter(built)) for name, version in listed.items() if version in VERSIONS.keys() - built.keys()}
    expect_equal(dict(first.items() - listed.items()), {}, "the functions with another version in debian/liborlop0.symbols")
