"""Compiles the product against the headers of the next Debian, so that a changed library is noticed before its users do.
Also runs the unit test of the HTTP reader against that release's llhttp, which the current one lacks.

The headers come from Debian's packages, are unpacked into a folder of their own and kept; nothing is installed.
"""
import concurrent.futures
import hashlib
import os
import shlex
import subprocess
import tempfile
from pathlib import Path

from testlib import CACHE, FULL, expect, test
from unchanged import Unchanged, compile_commands

NEXT = "trixie"
PACKAGES = ["librocksdb-dev", "liblz4-dev", "libnghttp2-dev", "libuv1-dev", "libprotobuf-c-dev", "libssl-dev", "libyaml-dev", "libjson-c-dev", "zlib1g-dev",
            "libllhttp-dev", "libcurl4-openssl-dev", "libxxhash-dev", "libedit-dev"]
DEFINES = ["-DHAVE_LLHTTP"]  # what meson defines there and not here
KEYS = "/usr/share/keyrings/debian-archive-keyring.gpg"
SOURCE = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ["BUILD"])


def mirror() -> str:
    """The one this machine gets its own packages from."""
    said = subprocess.run(["apt-get", "indextargets", "--format", "$(REPO_URI) $(CODENAME)", "Created-By: Packages"], check=True,
                          capture_output=True, text=True).stdout
    for line in said.splitlines():
        uri, _, name = line.partition(" ")
        if "-" not in name and "security" not in uri:
            return uri
    raise OSError("apt knows no archive; run apt-get update once")


def apt(folder: Path, *words: str) -> None:
    """apt-get with lists and files of its own below `folder`."""
    for name in "state/lists/partial", "cache/archives/partial", "files":
        (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / "sources.list").write_text(f"deb [signed-by={KEYS}] {mirror()} {NEXT} main\n")
    (folder / "status").touch()
    options = {"Dir::State": "state", "Dir::Cache": "cache", "Dir::Etc::sourcelist": "sources.list", "Dir::State::status": "status",
               "Dir::Etc::sourceparts": "none"}
    done = subprocess.run(["apt-get", "-q", "-o", "APT::Sandbox::User=root", *(f"-o{name}={folder / value}" for name, value in options.items()), *words],
                          cwd=folder / "files", capture_output=True, text=True)
    if done.returncode != 0:
        raise OSError(f"apt-get {words[0]}: {done.stderr[-300:]}")


def headers() -> Path:
    done = CACHE / f"headers-{NEXT}-{hashlib.sha256(' '.join(PACKAGES).encode()).hexdigest()[:16]}"
    if not done.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        part = Path(tempfile.mkdtemp(dir=CACHE, prefix="part-"))
        apt(part, "update")
        apt(part, "download", *PACKAGES)
        for package in (part / "files").glob("*.deb"):
            subprocess.run(["dpkg-deb", "-x", str(package), str(part / "root")], check=True)
        (part / "root").rename(done)  # whole or not at all
        subprocess.run(["rm", "-rf", str(part)], check=True)
    return done


def compile_against(command: dict[str, str], root: Path, known: Unchanged) -> str:
    """What the compiler says against it; "": nothing."""
    if known.is_good(command):
        return ""
    words = shlex.split(command["command"])
    words = words[next(i for i, word in enumerate(words) if word in ("cc", "gcc", "clang") or word.endswith(("/cc", "/gcc"))):]
    include = root / "usr/include"
    places = [f"-isystem{place}" for place in (include, *include.glob("*-linux-gnu"))]
    drop = {"-MD", "-c"}
    kept = [word for i, word in enumerate(words) if word not in drop and not {"-MQ", "-MF", "-o"} & {word, words[i - 1]}]
    done = subprocess.run([kept[0], *places, *DEFINES, *kept[1:], "-fsyntax-only", "-Werror"], cwd=command["directory"],
                          capture_output=True, text=True)
    if done.returncode == 0:
        known.remember(command)
        return ""
    return done.stderr or f"{command['file']}: the compiler ended with {done.returncode}"


def test_llhttp(root: Path) -> str:
    """What the compiler or the test reports; "": it passed."""
    sources = ["tests/unit/server/net/codec/http_reader_test.c", "tests/unit/support/leak_check.c", "server/net/codec/http_reader.c",
               "server/net/codec/http_head.c"]
    libraries = [str((BUILD / "base/libbase.a").resolve()), str(next(root.glob("usr/lib/*/libllhttp.a")))]
    with tempfile.TemporaryDirectory() as folder:
        program = f"{folder}/http_reader_test"
        build = ["cc", "-g", "-fsanitize=address,undefined", "-fno-sanitize-recover=all", "-D_GNU_SOURCE", *DEFINES, "-I.",
                 f"-isystem{root}/usr/include", *sources, *libraries, "-lcriterion", "-o", program]
        for words in build, [program, "--jobs", "1"]:
            done = subprocess.run(words, cwd=SOURCE, capture_output=True, text=True, errors="replace")
            if done.returncode != 0:
                return done.stderr or f"{words[0]} exited with {done.returncode}"
    return ""


def the_source_compiles_against_the_next_debian():
    root = headers()
    commands = [c for c in compile_commands(BUILD)
                if c["file"].startswith("../") and not c["file"].startswith(("../tests/", "../bench/")) and c["file"].endswith(".c")]
    expect(commands, "the build lists no files")
    version = subprocess.run(["cc", "--version"], check=True, capture_output=True, text=True).stdout
    known = Unchanged(str(BUILD), "headers", version + root.name)
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        faults = [fault for fault in pool.map(lambda c: compile_against(c, root, known), commands) if fault]
    expect(not faults, "".join(faults))


def the_http_reader_works_with_llhttp_of_the_next_debian():
    fault = test_llhttp(headers())
    expect(not fault, fault)


if FULL:
    test(the_source_compiles_against_the_next_debian)
    test(the_http_reader_works_with_llhttp_of_the_next_debian)
