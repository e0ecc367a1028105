"""k3s's agent reads the same drop-ins as a server, and exits on their flags."""
from k3s_files import CONFIG, UNIT, has_run, host_with, unit
from testlib import expect, expect_equal, test
from testlib.host import DROP_IN, Host, cluster

AGENT = "[Service]\nExecStart=/usr/local/bin/k3s \\\n    agent \\\n\n"
AGENT_UNITS = [f"etc/systemd/system/{name}.service" for name in ("k3s-agent", "k3s-node", "k3s")]


def files_for_k3s(host: Host) -> list[str]:
    return [path.name for pattern in ("etc/rancher/k3s/*/*.yaml", f"{UNIT}.d/*") for path in host.root.glob(pattern)]


def about_k3s(host: Host) -> list[str]:
    return [text for text in host.findings() if "k3s" in text]


@test
def an_agent_gets_rid_of_the_settings_for_a_server() -> None:
    host, = cluster(1)
    for path in AGENT_UNITS:
        host.write(path, AGENT)
        host.write(f"{CONFIG}.d/orlop-common.yaml", "secrets-encryption: true\n")
        found = about_k3s(host)
        expect(len(found) == 1 and DROP_IN in found[0], f"{path}: {found}")
        expect(DROP_IN in host.attempt("k3s-prepare").stderr, "the hook does not name the drop-in")
        host.refuses(DROP_IN, "join", "--yes")
        host.ctl("join", "--yes", "--k3s=false")
        host.ctl("join", "--yes")
        expect_equal((files_for_k3s(host), about_k3s(host)), ([], []), f"what is left beside {path}")
        (host.root / path).unlink()
        host.ctl("join", "--yes", "--k3s")
    host.write(AGENT_UNITS[0], AGENT)
    host.stop()
    host.ctl("leave", "--force", "--yes")
    expect_equal(files_for_k3s(host), [], "what `leave` has left")


@test
def a_server_keeps_its_drop_in() -> None:
    host, = cluster(1)
    for path, text in (UNIT, unit()), (UNIT, "[Service]\nExecStart=/bin/start-k3s\n"), ("etc/systemd/system/k3s-server.service", unit()):
        host.write(AGENT_UNITS[0], AGENT)
        host.write(path, text)
        expect(path in host.ctl("join", "--yes", "--k3s=false") and (host.root / DROP_IN).exists(), f"the server in {text!r} was missed")
        (host.root / path).unlink()
    (host.root / AGENT_UNITS[0]).unlink()
    expect("stays" in has_run(host).ctl("join", "--yes", "--k3s=false"), "a server that runs without a unit was missed")
    new = host_with({AGENT_UNITS[0]: AGENT}, "b")
    new.refuses("repeat this command with --k3s=false", "join", host.token(), *new.identity())
