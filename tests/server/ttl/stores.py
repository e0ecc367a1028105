"""The kinds of member, behind one interface. All processes of a store share the clocks of one machine."""
import json
import shutil
import subprocess
import sys
from pathlib import Path

from testlib import BUILD, ORLOPCTL, ORLOPUTL, Cluster, Failed, at_end, expect, folder, free_ports, run, until, wait_backed_up
from testlib.host import Host
from testlib.programs import environment
from testlib.runner import log_file

PACKAGE = {"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{Path(BUILD).parent}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}


class Program:
    """One process of program.py."""

    def __init__(self, env, **arguments):
        with open(log_file("program"), "a") as log:
            self.process = subprocess.Popen([sys.executable, Path(__file__).with_name("program.py"), json.dumps(arguments)], text=True,
                                            env=environment(PACKAGE | env), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        at_end(self.kill)

    def attempt(self, expression):
        print(expression, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def call(self, expression):
        done = self.attempt(expression)
        if "error" in done:
            raise Failed(f"{expression}: {done['error']}")
        return done["result"]

    def stop(self):
        self.process.communicate()
        expect(self.process.returncode == 0, "the program to end well")

    def kill(self):
        self.process.kill()
        self.process.wait()


class Store:
    is_lone = False  # its program is its only client
    dates_at_stop = False
    restores_by_present = False  # also from a snapshot

    def __init__(self, clock):
        self.env, self.work = clock.env, Path(folder())
        self.target = f"file://{folder()}"
        self.programs, self.restores = [], 0

    @property
    def program(self):
        return self.programs[-1]

    def await_service(self):
        until(lambda: "result" in self.program.attempt("store.put('ready', '')"), "the store to take a write")

    def ctl(self, *words):
        return run(ORLOPCTL, f"--endpoints={self.endpoint()}", "--command-timeout=120s", *words, env=self.env)

    def backup_flags(self):
        return [f"--backup-target={self.target}"]

    def await_backup(self):
        wait_backed_up(self.target, self.program.call("store.put('ready', '')"))

    def change_leader(self):
        self.stop()
        self.start()

    def restore(self, *source):
        """It is stopped. `source` is the command of orloputl."""
        self.restores += 1
        for directory, flags in self.identities():
            shutil.rmtree(directory)
            run(ORLOPUTL, *source, f"--data-dir={directory}", f"--initial-cluster-token=restore-{self.restores}", *flags, env=self.env)

    def restore_snapshot(self, file):
        self.stop()
        self.restore("snapshot", "restore", file, "--bump-revision=1000000", "--mark-compacted")
        self.forget_backup()
        self.start()

    def forget_backup(self):
        """A restored snapshot does not descend from it."""
        self.target = f"file://{folder()}"

    def restore_backup(self, revision):
        """None: the newest point."""
        self.await_backup()
        self.stop()
        self.restore("backup", "restore", f"--target={self.target}", *([f"--revision={revision}"] if revision else []))
        self.start()


class Alone(Store):
    is_lone = dates_at_stop = True
    names = ("default",)

    def options(self, name):
        return {"data_dir": str(self.work / name), "backup_target": self.target}

    def launch(self, name):
        self.programs.append(Program(self.env, server=self.options(name)))

    def start(self):
        for name in self.names:
            self.launch(name)
        self.await_service()

    def stop(self, kills=False):
        for program in reversed(self.programs):
            program.kill() if kills else program.stop()
        self.programs = []

    def endpoint(self):
        return self.work / self.names[0]

    def identities(self):
        return [(self.work / "default", [])]


class Shared(Alone):
    """The oldest of two processes owns the store."""

    def options(self, name):
        return super().options(name) | {"shared": True}

    def start(self):
        for _ in range(2):
            super().start()

    def change_leader(self):
        self.programs.pop(0).kill()
        self.await_service()
        super().start()


class Peers(Alone):
    is_lone = dates_at_stop = False
    names = ("a", "b", "c")

    def __init__(self, clock):
        super().__init__(clock)
        self.peers = {name: f"http://127.0.0.1:{port}" for name, port in zip(self.names, free_ports(3), strict=True)}

    def options(self, name):
        return super().options(name) | {"name": name, "peers": self.peers}

    def await_service(self):
        for program in self.programs:
            program.call("server.wait()")
        super().await_service()

    def change_leader(self):
        """A deploy."""
        for name in self.names:
            self.programs.pop(0).stop()
            self.launch(name)
            self.await_service()

    def identities(self):
        members = ",".join(f"{name}={url}" for name, url in self.peers.items())
        return [(self.work / name, [f"--name={name}", f"--initial-advertise-peer-urls={url}", f"--initial-cluster={members}"])
                for name, url in self.peers.items()]


class Plain(Store):
    def __init__(self, clock):
        super().__init__(clock)
        self.cluster = Cluster()
        for member in self.cluster:
            member.env = self.env

    def start(self):
        for server in [member.launch(*self.backup_flags()) for member in self.cluster]:
            server.wait_ready()
        self.programs = [Program({}, client={"endpoints": self.endpoint()})]
        self.await_service()

    def stop(self, kills=False):
        self.program.stop()
        if kills:
            for member in self.cluster:
                member.kill()
        self.cluster.stop()

    def change_leader(self):
        leader = self.cluster.leader()
        leader.kill()
        self.await_service()
        leader.start(*self.backup_flags())

    def endpoint(self):
        return self.cluster.endpoints()

    def identities(self):
        return [(member.data_dir, [flag for flag in member.identity_flags() if not flag.startswith("--data-dir")])
                for member in self.cluster]


class Managed(Store):
    """One server of `orlopctl init`."""
    restores_by_present = True

    def __init__(self, clock):
        super().__init__(clock)
        self.host = Host("a")
        self.host.env = self.env
        self.host.set_up("init", "--k3s", f"--backup-target={self.target}")

    def start(self):
        if not self.host.runs():
            self.host.start()
        given = self.host.k3s_settings()
        files = {f"{name}_file": given[f"datastore-{name}file"] for name in ("ca", "cert", "key")}
        self.programs = [Program(self.env, client={"endpoints": f"https://{self.host.address}:2379", **files})]
        self.await_service()

    def stop(self, kills=False):
        self.program.stop()
        self.host.kill() if kills else self.host.stop()

    def ctl(self, *words):
        return self.host.ctl(*words)

    def await_backup(self):
        revision = self.program.call("store.put('ready', '')")
        until(lambda: self.host.attempt("get", "ready", f"--rev={revision}", f"--backup-target={self.target}").returncode == 0,
              "the backup")

    def restore_running(self, source):
        self.restores += 1
        self.program.stop()
        self.host.ctl("restore", "--whole-cluster", source, "--yes")
        self.start()

    def restore_snapshot(self, file):
        self.restore_running(file)

    def restore_backup(self, revision):
        self.await_backup()
        if revision:
            self.restore_running(f"--rev={revision}")
            return
        self.restores += 1
        self.host.ctl("recovery-file")
        self.stop()
        self.host.lose_data()
        self.host.set_up("init", f"--recover={self.host.root}/etc/orlop/recovery.txt")
        self.start()


KINDS = {"alone": Alone, "shared": Shared, "peers": Peers, "init": Managed, "plain": Plain}
