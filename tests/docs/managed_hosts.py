"""Servers with real systemd, on which the commands for a cluster from `orlopctl init` run as printed. That needs root.

The server mN is at 10.0.0.N, and boots when a block first names it. A block runs in root's home directory, on a terminal that
answers yes to every question. That directory has orlop's tarball, and the bucket `bucket` exists.
There is no k3s: tests/hosts/site has the API servers.

To update a page's output, set TRANSCRIPTS to a directory. It gets a file with the output of each block.
"""
import json
import os
import re
import shlex
import tarfile
from pathlib import Path

from hosts import Reader
from output import differences, on_screen
from pages import Block
from testlib import PATIENCE, Failed, expect, skip, until
from testlib.images import add_program, copy_disk, orlop_image
from testlib.lan import Network
from testlib.systemd_host import SystemdHost

TOOLS = ("curl", "jq")
PROFILE = "cd /root; export HOME=/root PATH=/usr/local/bin:$PATH NO_COLOR=1 ORLOPCTL_DIAL_TIMEOUT=15s ORLOPCTL_COMMAND_TIMEOUT=15s"
RUNS_UNTIL_INTERRUPTED = "Ctrl-C ends"
# doctor's findings about the machine that runs the tests, which may be overloaded or nearly full.
MACHINE_FINDINGS = {"disk_slow", "disk_low", "inodes_low", "member_slow", "recent_delays", "storage_behind"}


class TerminalMachine(SystemdHost):
    def add_tarball(self, version: str, programs: str) -> None:
        """It holds only a link to the directory of the programs, which saves compressing them."""
        link = tarfile.TarInfo(f"orlop-{version}-linux-amd64")
        link.type, link.linkname = tarfile.SYMTYPE, programs
        with tarfile.open(self.root / f"root/{link.name}.tar.gz", "w:gz") as archive:
            archive.addfile(link)

    def converse(self, script: str) -> tuple[int | None, str]:
        """The exit status, or None after a timeout, and all that the terminal showed."""
        terminal, answered = self.terminal(f"{PROFILE}; exec bash -e -o pipefail -c {shlex.quote(script)}"), 0

        def has_ended() -> bool:
            nonlocal answered
            if terminal.text().count("[y/N]") > answered:
                answered += 1
                terminal.type("y\n")
            return terminal.process.poll() is not None or RUNS_UNTIL_INTERRUPTED in terminal.text()
        try:
            until(has_ended, "the commands to end", 3 * PATIENCE, poll_seconds=0.1)
        except Failed:
            return None, terminal.text()
        return terminal.process.poll() or 0, terminal.text()


class ManagedSite(Reader):
    default_host = "m1"

    def __init__(self) -> None:
        if os.environ.get("DOCS_ROOT") != "yes":
            skip("needs root, and is not for the gate, which has no chroot")
        super().__init__()
        self.network, self.image = Network(), orlop_image()
        self.network.start_s3()
        for tool in TOOLS:
            add_program(self.image, f"/usr/bin/{tool}", f"usr/bin/{tool}")
        self.machines: dict[str, TerminalMachine] = {}
        self.placeholders = {"KEY": "key", "SECRET": "secret"}  # and TOKEN, the last one that a command printed

    def machine(self, name: str) -> TerminalMachine:
        if name not in self.machines:
            self.machines[name] = TerminalMachine(self.network, name, int(name[1:]), copy_disk(self.image))
            self.machines[name].add_tarball("1.2.3", "/opt/orlop")
        return self.machines[name]

    def destroy(self, *names: str) -> None:
        """The next server of such a name is a new one."""
        for name in names:
            self.machines.pop(name).power_off()

    def _faults_of_health(self, block: Block) -> list[str]:
        findings = map(json.loads, self.shell("orlopctl doctor -w json 2>/dev/null | cat || true").splitlines())
        problems = [str(f) for f in findings if f["level"] != "note" and f["code"] not in MACHINE_FINDINGS]
        return problems or differences(block.expected, self._outputs(block)[-1])

    def _await_health(self, block: Block) -> None:
        """As the tutorials say, a new cluster needs a moment for its first proofs and its first backup."""
        faults: list[str] = []

        def is_healthy() -> bool:
            faults[:] = self._faults_of_health(block)
            return not faults
        try:
            until(is_healthy, "a healthy cluster", poll_seconds=2)
        except Failed as failure:
            raise Failed(f"{block.place}: {failure}: {faults}") from None

    def _run(self, block: Block) -> str:
        """A page shows the output of the block's last host."""
        if block.text == "orlopctl doctor\n" and block.expected:
            self._await_health(block)
            return ""
        outputs = self._outputs(block)
        found = differences(block.expected, outputs[-1])
        expect(not found, f"{block.place} differs from the output: {found}: {outputs[-1][-2500:]}")
        return "".join(outputs)

    def shell(self, commands: str, host_name: str = "m1", place: str = "") -> str:
        script = re.sub(r"\b[A-Z]+\b", lambda word: self.placeholders.get(word[0], word[0]), commands)
        script = re.sub(r"^orlopctl doctor$", r"\g<0> || [ $? = 1 ]", script, flags=re.M)  # a loaded machine has slow disks
        status, output = self.machine(host_name).converse(script)
        if place and "TRANSCRIPTS" in os.environ:
            Path(os.environ["TRANSCRIPTS"], place.replace("/", "_")).write_text(on_screen(output))
        outcome = "is still running" if status is None else f"exited with {status}"
        expect(status == 0, f"{place or commands} on {host_name} {outcome}: {output[-1500:]}")
        for token in re.findall(r"echo (orlop1\S+) \| \S*orlopctl join", output):
            self.placeholders["TOKEN"] = token
        return output
