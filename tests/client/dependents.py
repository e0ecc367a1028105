"""The Go module and the Rust crate, where other people's builds put them."""
import json
import os
import shutil
from pathlib import Path

from testlib import ROOT, expect_equal, folder, run, skip, test

GO_PROGRAM = """package main

import (
	"log"

	orlop "%s"
)

func main() {
	store, err := orlop.Start()
	if err != nil {
		log.Fatal(err)
	}
	store.Close()
}
"""


@test
def go_links_a_library_that_was_built_inside_its_module():
    """There, and below TMPDIR, Go refuses every input of the linker that is not an archive or a shared object."""
    project = Path(folder())
    module = Path(ROOT, "client/go/go.mod").read_text()
    path, source = module.split()[1], json.dumps(f"{ROOT}/client/go")
    (project / "go.mod").write_text(f"{module.replace(path, 'hello')}\nrequire {path} v0.0.0\nreplace {path} => {source}\n")
    (project / "main.go").write_text(GO_PROGRAM % path)
    run(f"{ROOT}/client/install/build", project / ".deps", seconds=3000)
    # Go's build cache ignores what pkg-config prints, but not the linker flags.
    run(os.environ.get("GO", "go"), "build", cwd=project, seconds=600,
        env={"CGO_ENABLED": "1", "PKG_CONFIG_PATH": f"{project}/.deps/pkgconfig", "CGO_LDFLAGS": "-O1"})
    run(project / "hello", env={"LD_LIBRARY_PATH": "", "TMPDIR": folder()})


@test
def docs_rs_documents_the_crate_without_the_library():
    if not shutil.which("cargo"):
        skip("cargo is not installed")
    crate = shutil.copytree(f"{ROOT}/client/rust", Path(folder(), "crate"), ignore=shutil.ignore_patterns("target"))
    output = run("cargo", "doc", "--offline", "--no-deps", "--message-format=json", cwd=crate, seconds=600,
                 env={"DOCS_RS": "1", "CARGO_TARGET_DIR": f"{crate}/target"})
    scripts = [message for message in map(json.loads, output.splitlines()) if message["reason"] == "build-script-executed"]
    expect_equal([script["linked_paths"] for script in scripts], [[]], "where the build script has found a library")
