"""The files of a release of the last commit, and the workflow that publishes them.

With DIST=DIRECTORY, it tests the files that ./dev release has written there, instead of building its own."""
import json
import os
import re
import sys
import tarfile
import zipfile
from pathlib import Path

from testlib import LONG, ROOT, Member, add_test, conda_programs, expect, expect_equal, fixture, folder, run, skip, test
from testlib.hardening import expect_hardened

NATIVE = run("dpkg", "--print-architecture").strip()
DIST = os.environ.get("DIST")
REPOSITORY = os.environ.get("IMAGE_REPOSITORY", "localhost/orlop/etcd" if DIST else "registry.example/orlop/etcd")
CPUS = {"amd64": "x86_64", "arm64": "aarch64", "armhf": "arm"}
TOOLS = ("actionlint=1.7.12", "kubernetes-helm=4.2.0", "syft=1.44.0")
SECONDS = 4 * 3600
USE_THE_WHEEL = """
import orlop
with orlop.Server("data") as server, server.client() as etcd:
    etcd.put("k", "v")
    assert etcd.count("") == 1
"""


def tool(name):
    return conda_programs(*TOOLS) / name


def build(umask, **env):
    clone = folder()
    run("sh", "-ec", f'umask {umask}; git clone --quiet "$0" .; ./dev release {NATIVE}', ROOT, cwd=clone, seconds=SECONDS,
        env={"IMAGE_REPOSITORY": REPOSITORY, **env})
    return Path(clone, "dist")


@fixture
def dist():
    return Path(ROOT, DIST) if DIST else build("022")


def artifact(pattern):
    (file,) = dist().glob(pattern)
    return file


def architectures():
    return [name for name in CPUS if list(dist().glob(f"*-linux-{name}.tar.gz"))]


def programs(architecture):
    run("tar", "-xzf", artifact(f"*-linux-{architecture}.tar.gz"), "--strip-components=1", cwd=(here := folder()))
    return here


@test
def the_workflow_passes_actionlint():
    run(tool("actionlint"), cwd=ROOT)


@test
def every_file_has_a_checksum():
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=dist()).split()[::2]
    expect_equal(sorted([*checked, "SHA256SUMS:"]), sorted(f"{file.name}:" for file in dist().iterdir()), "the files")
    expect_equal(len(list(dist().glob("*.deb"))), 4 * len(architectures()) + 1, "the number of Debian packages")


@test
def every_tarball_serves_grpc_and_http_after_a_restart():
    for architecture in {NATIVE, *architectures()}:
        here, emulator = programs(architecture), [] if architecture == NATIVE else [f"qemu-{CPUS[architecture]}"]
        member = Member(program=f"{here}/orlop").start(wrap=emulator)
        run(*emulator, f"{here}/orlopctl", f"--endpoints={member.url}", "--dial-timeout=120s", "--command-timeout=120s", "put", "k", "v")
        member.stop()
        expect_equal(member.start(wrap=emulator).contents(), {"k": "v"}, f"the keys on {architecture}")


@test
def every_program_and_library_is_hardened_and_has_debug_symbols():
    for architecture in architectures():
        here, symbols = programs(architecture), folder()
        run("tar", "-xzf", artifact(f"*-debug-{architecture}.tar.gz"), cwd=symbols)
        for package in dist().glob(f"*_{architecture}.deb"):
            run("dpkg-deb", "--extract", package, f"{here}/deb")
        for wheel in dist().glob(f"*_{CPUS[architecture]}.whl"):
            run(sys.executable, "-m", "zipfile", "--extract", wheel, f"{here}/wheel")
        for file in Path(here).rglob("*"):
            if file.is_file() and file.read_bytes().startswith(b"\x7fELF"):
                build_id = re.search(r"Build ID: (\w+)", run("readelf", "--notes", file))[1]
                expect_hardened(file, f"{symbols}/.build-id/{build_id[:2]}/{build_id[2:]}.debug")


def the_programs_pass(part, *names):
    """The image has the same programs as the tarball."""
    here = programs(NATIVE)
    run(*Path(ROOT).glob(f"tests/*/{part}/run"), *names, env={"BUILD": here, "ORLOP": f"{here}/orlop"}, seconds=SECONDS)


for words in (("conformance",), ("etcdctl",), ("crash",),
              ("compat", "a_data_directory_opens", "the_wal_of_a_killed_member_opens", "a_snapshot_is_restored",
               "a_continuous_backup_is_restored", "an_encrypted_backup_is_restored")):
    add_test(f"the_programs_pass_{words[0]}", lambda words=words: the_programs_pass(*words))


@test
def the_wheel_runs_a_server():
    run(sys.executable, "-m", "zipfile", "--extract", artifact(f"*_{CPUS[NATIVE]}.whl"), here := folder())
    run(sys.executable, "-c", USE_THE_WHEEL, cwd=here)


@test
def the_libraries_under_the_lgpl_are_declared_and_come_with_their_source():
    wheel = zipfile.ZipFile(artifact(f"*_{CPUS[NATIVE]}.whl"))
    (metadata,) = (wheel.read(name).decode() for name in wheel.namelist() if name.endswith("/METADATA"))
    expect(re.search(r"^License: Apache-2.0 AND .*LGPL-2.1-or-later", metadata, re.M), metadata[:500])
    table = Path(programs(NATIVE), "THIRD-PARTY-LICENSES").read_text().partition("\n========")[0]  # the licences' texts follow
    listed = re.findall(r"^(\S+) +(\S+) +LGPL-", table, re.M)
    with tarfile.open(artifact("*-lgpl-sources.tar")) as sources:
        packed = [(name, sources.extractfile(f"{name}/debian/changelog").readline().decode().split()[1].strip("()")) for name, _ in listed]
    expect(listed and packed == listed, f"the programs contain {listed}, and the sources are {packed}")


@test
def the_chart_names_the_published_image():
    image = artifact(f"*-{NATIVE}.oci.tar")
    expect(image.stat().st_size <= 25e6, f"the image has {image.stat().st_size} bytes")
    tag = json.loads(run("tar", "-xOf", image, "manifest.json"))[0]["RepoTags"][0].split(":")[1]
    used = re.findall(r' image: "?([^"\s]+)', run(tool("helm"), "template", artifact("*.tgz")))
    expect_equal(set(used), {f"{REPOSITORY}:{tag}"}, "the images")


@test
def the_chart_comes_with_its_restore_command():
    run("tar", "-xzf", artifact("*.tgz"), cwd=(here := folder()))
    expect("restore NAME" in run("bash", "orlop/restore", "--help", cwd=here), "it does not explain itself")
    run("diff", "-r", f"{ROOT}/deploy/helm/orlop-restore", f"{here}/orlop/orlop-restore")


@test
def a_scanner_finds_the_libraries_of_debian_13():
    read = json.loads(run(tool("syft"), "convert", artifact("*.cdx.json"), "-o", "syft-json", env={"SYFT_CHECK_FOR_APP_UPDATE": "false"}))
    expect_equal((read["distro"]["id"], read["distro"]["versionID"]), ("debian", "13"), "the distribution")
    names = {package["name"] for package in read["artifacts"] if package["type"] == "deb"}
    expect({"curl", "glibc", "nghttp2", "openssl", "rocksdb"} <= names, f"the libraries: {names}")
    expect("llhttp" in {package["name"] for package in read["artifacts"]} and "node-undici" not in names, "llhttp has another name")
    expect("http-parser" not in names, "http-parser is no longer maintained")


@test
def a_second_build_gives_the_same_bytes():
    """It compiles orlop again. With --long it also installs another root, and compiles the bundled libraries again."""
    if DIST:
        skip("DIST names a finished build")
    cache = {"ORLOP_CACHE": folder()} if LONG else {}
    builds = dist(), build("077", CCACHE_RECACHE="1", TZ="Asia/Tokyo", CFLAGS="-O0", **cache)
    first, second = (set((each / "SHA256SUMS").read_text().splitlines()) for each in builds)
    expect_equal(sorted({line.split()[1] for line in first ^ second}), [], "the files that differ")
