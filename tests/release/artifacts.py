"""The files of a release of the last commit, and the workflow that publishes them."""
import json
import re
import sys
from pathlib import Path

from testlib import LONG, ROOT, Member, expect, expect_equal, fixture, folder, installed, run, test

NATIVE = run("dpkg", "--print-architecture").strip()
REPOSITORY = "registry.example/orlop/etcd"
TOOLS = ("actionlint=1.7.12", "kubernetes-helm=4.2.0", "syft=1.44.0")
SECONDS = 4 * 3600
USE_THE_WHEEL = """
import orlop
with orlop.Server("data") as server, server.client() as etcd:
    etcd.put("k", "v")
    assert etcd.count("") == 1
"""


def tool(name):
    create = ("micromamba", "create", "--yes", "--prefix=./env", "--override-channels", "--channel=conda-forge", *TOOLS)
    return installed("release-tools", TOOLS, create) / "env/bin" / name


def build(umask, **env):
    clone = folder()
    run("sh", "-ec", f'umask {umask}; git clone --quiet "$0" .; ./dev release {NATIVE}', ROOT, cwd=clone, seconds=SECONDS,
        env={"IMAGE_REPOSITORY": REPOSITORY, **env})
    return Path(clone, "dist")


@fixture
def dist():
    return build("022")


def artifact(pattern):
    (file,) = dist().glob(pattern)
    return file


@test
def the_workflow_passes_actionlint():
    run(tool("actionlint"), cwd=ROOT)


@test
def every_file_has_a_checksum():
    checked = run("sha256sum", "--check", "SHA256SUMS", cwd=dist()).split()[::2]
    expect_equal(sorted([*checked, "SHA256SUMS:"]), sorted(f"{file.name}:" for file in dist().iterdir()), "the files")
    expect_equal(len(list(dist().glob("*.deb"))), 5, "the number of Debian packages")


@test
def the_tarball_serves_grpc_and_http():
    run("tar", "-xzf", artifact("*.tar.gz"), "--strip-components=1", cwd=(here := folder()))
    member = Member(program=f"{here}/orlop").start()
    run(f"{here}/orlopctl", f"--endpoints={member.url}", "put", "k", "v")
    found = json.loads(run("curl", "--fail", f"{member.url}/v3/kv/range", "--data", '{"key": "aw=="}'))
    expect_equal(found["kvs"][0]["value"], "dg==", "the value")


@test
def the_wheel_runs_a_server():
    run(sys.executable, "-m", "zipfile", "--extract", artifact("*.whl"), here := folder())
    run(sys.executable, "-c", USE_THE_WHEEL, cwd=here)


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
    expect("http-parser" not in names, "http-parser is no longer maintained")


@test
def a_second_build_gives_the_same_bytes():
    """It compiles orlop again. With --long it also installs another root, and compiles the bundled libraries again."""
    cache = {"ORLOP_CACHE": folder()} if LONG else {}
    builds = dist(), build("077", CCACHE_RECACHE="1", TZ="Asia/Tokyo", CFLAGS="-O0", **cache)
    first, second = (set((each / "SHA256SUMS").read_text().splitlines()) for each in builds)
    expect_equal(sorted({line.split()[1] for line in first ^ second}), [], "the files that differ")
