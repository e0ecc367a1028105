"""The settings that all servers of k3s need in common belong to the user."""
import re

from k3s_files import CONFIG, UNIT, bootstrap_key, has_run, host_with, unit, with_sqlite
from testlib import BUILD, RELEASES, expect, expect_equal, released, test, until
from testlib.host import DROP_IN, Host, cluster, token_in

COMMON = f"{CONFIG}.d/orlop-common.yaml"
AGENT_TOKEN = "etc/rancher/k3s/orlop-agent-token"


def modes(host, *paths):
    return [(host.root / path).stat().st_mode & 0o777 for path in paths]


def expect_private_token(host, token):
    expect_equal(modes(host, DROP_IN, COMMON, AGENT_TOKEN), [0o644, 0o644, 0o600], "the modes")
    expect_equal((host.root / AGENT_TOKEN).read_text(), token, "the agents' token")
    expect(token not in (host.root / COMMON).read_text(), "all users can read the token")


def copies(host):
    """Runs the hook that precedes a start of k3s."""
    host.ctl("k3s-prepare")
    path = host.root / COMMON
    return dict(re.findall(r'^([\w+-]+): "?(.*?)"?$', path.read_text(), re.M)) if path.exists() else {}


def start_k3s(host):
    copied = copies(host)
    has_run(host).ctl("put", bootstrap_key(host.k3s_token()), "keys")
    host.ctl("k3s-prepare", "--started")
    return copied


def differing(host):
    return re.findall(r"(\w+): k3s has started with other values.*: (.*)", host.attempt("doctor", "--command-timeout=5s").stdout)


@test
def a_new_server_gets_the_settings_that_it_lacks():
    first = with_sqlite(host_with({
        CONFIG: "secrets-encryption: yes\nagent-token-file: /etc/agents\ndisable: [traefik, servicelb]\nnode-name: a\n",
        UNIT: unit("--cluster-cidr=fd08::/56", "--cluster-cidr=10.8.0.0/16"), "etc/agents": "#0123\n"}))
    token = token_in(first.set_up("init", "--k3s").start().said)
    wanted = {"secrets-encryption": "true", "agent-token-file": f"/{AGENT_TOKEN}", "disable": "servicelb,traefik",
              "cluster-cidr": "fd08::/56,10.8.0.0/16"}
    new = Host("b").set_up("join", token).start()
    expect("agent-token" in new.said and "#0123" not in new.said and not (new.root / COMMON).exists(), new.said)
    new.write(UNIT + ".env", "K3S_CLUSTER_CIDR=10.9.0.0/16\n")  # k3s has no such variable
    expect_equal(copies(new), wanted, "the copies")
    expect_private_token(new, "#0123")
    expect_equal(has_run(new).attempt("k3s-prepare").stderr, "", "the warnings after a failed start")
    for path, text, name in ((UNIT, unit("--cluster-cidr=fd08::/56,10.8.0.0/16"), "cluster-cidr"), (CONFIG, "disable: []\n", "disable"),
                             (UNIT + ".env", "K3S_AGENT_TOKEN=own\n", "agent-token-file"),
                             (CONFIG, "agent-token-file: /etc/own\n", "agent-token-file"),
                             (CONFIG, "secrets-encryption: false\n", "secrets-encryption")):
        new.write(path, text)
        expect_equal(set(wanted) - set(copies(new)), {name}, f"what is not copied beside {text!r}")
        (new.root / path).unlink()
    expect_equal(start_k3s(new), wanted, "the copies at the first successful start")
    (new.root / COMMON).unlink()
    expect_equal(copies(new), {}, "the copies after the user has deleted them")
    for name, value in ("secrets-encryption", "false"), ("cluster-cidr", "10.9.0.0/16"), ("agent-token", "other"):
        other = host_with({CONFIG: f"{name}: {value}\n"}, "c")
        other.refuses(name, "join", token, *other.identity())
        expect(re.search(f"differ here:.* {name}", has_run(other).set_up("join", token, "--dry-run").said), other.said)


@test
def settings_count_once_k3s_has_started_with_them():
    a, b = cluster(2)
    a.write(CONFIG, "cluster-cidr: 10.8.0.0/\n")
    copies(a)
    has_run(a).write(CONFIG, "secrets-encryption: true\n")
    expect_equal(start_k3s(a), {}, "the copies after a failed start")
    expect_equal(start_k3s(b), {"secrets-encryption": "true"}, "the copies of the second server")
    b.write(CONFIG, "disable: [traefik, coredns]\n")
    expect("disable" in b.attempt("k3s-prepare").stderr, "a change on one server gave no warning")
    start_k3s(b)
    until(lambda: differing(a) == [("b", "disable")], "doctor to name the server")
    a.write(UNIT, unit("--disable=coredns,traefik"))
    expect_equal((start_k3s(a), differing(a)), ({}, []), "the copies and the differences after the same change on both")


@test
def the_variables_of_flannel_are_compared_and_not_copied() -> None:
    a, b = cluster(2)
    a.write(f"{UNIT}.env", "K3S_FLANNEL_MTU=1400\n")
    start_k3s(a)
    expect_equal(start_k3s(b), {}, "the copies")
    until(lambda: differing(a) == [("b", "K3S_FLANNEL_MTU")], "doctor to name the variable")
    b.write(f"{UNIT}.env", "K3S_FLANNEL_MTU=1400\n")
    start_k3s(b)
    expect_equal(differing(b), [], "the differences with equal values")


@test
def a_setting_that_the_cluster_lacks_has_the_default_of_k3s() -> None:
    token = token_in(with_sqlite(host_with({CONFIG: "service-cidr: 10.9.0.0/16\n"})).set_up("init", "--k3s").start().said)
    for name, value in ("secrets-encryption", "true"), ("cluster-cidr", "10.8.0.0/16"), ("cluster-dns", "10.43.0.10"):
        other = host_with({CONFIG: f"{name}: {value}\n"}, "b")
        other.refuses(name, "join", token, *other.identity())
    equal = host_with({UNIT: unit("--cluster-cidr=10.42.0.0/16", "--cluster-dns=10.9.0.10", "--flannel-backend=vxlan")}, "b")
    expect("differ" not in equal.set_up("join", token, "--dry-run").said, equal.said)


@test
def an_addition_to_a_list_keeps_the_copied_items() -> None:
    host = with_sqlite(Host("a")).set_up("init", "--k3s").start()
    host.write(COMMON, 'disable: "coredns,traefik"\n')
    for path, text, wanted in ((f"{CONFIG}.d/50-mine.yaml", "disable+: [metrics-server]\n", {"disable+": "coredns,traefik"}),
                               (UNIT, unit("--disable=coredns"), {"disable+": "traefik"}), (CONFIG, "disable: []\n", {})):
        host.write(path, text)
        expect_equal([copies(host), copies(host)], [wanted] * 2, f"the copies beside {text!r}")


@test
def an_edited_file_of_an_older_release_loses_only_what_is_set_elsewhere():
    host = with_sqlite(Host("a")).set_up("init", "--k3s").start()
    kept = '# mine\ndisable+: "servicelb"\nnode-label:\n  - a=b'
    host.write(COMMON, f'cluster-cidr:\r\n- 10.8.0.0/16\r\n\r\n- fd08::/56\r\n"cluster-domain": old\n{kept}')
    host.write(CONFIG, "cluster-domain: new\ndisable: traefik\n")
    host.write(UNIT, unit("--cluster-cidr", "10.8.0.0/16"))
    copies(host)
    expect_equal((host.root / COMMON).read_text(), kept, "the file")
    host.write(CONFIG, "disable: [traefik, servicelb]\n")
    expect_equal(copies(host), {}, "the copies")


@test
def the_drop_ins_of_0_8_0_become_readable_without_their_secrets():
    host = with_sqlite(Host("a")).set_up("init", "--k3s").start()
    host.write(COMMON, 'agent-token: "#0123"\ncluster-cidr: "fd08::/56"\n')
    for path in DROP_IN, COMMON:
        (host.root / path).chmod(0o600)
    host.ctl("k3s-prepare")
    expect_private_token(host, "#0123")
    expect_equal(copies(host), {"agent-token-file": f"/{AGENT_TOKEN}", "cluster-cidr": "fd08::/56"}, "the copies")
    for line in "vpn-auth: secret", "# agent-token: secret":
        host.write(COMMON, line)
        (host.root / COMMON).chmod(0o600)
        expect("stays private" in host.ctl("k3s-prepare") and modes(host, COMMON) == [0o600], f"all users can read {line!r}")


@test
def the_users_token_wins_until_the_data_needs_one():
    a, b = cluster(2)
    a.write(UNIT + ".env", "K3S_TOKEN=password\n")
    b.write(CONFIG, "token: other\n")
    start_k3s(a)
    expect("ignores the token" in b.attempt("k3s-prepare").stderr, "the start does not report the overridden token")
    expect_equal([host.k3s_token().split(":")[-1] for host in (a, b)], ["password"] * 2, "the tokens")
    expect("ignores the token" in " ".join(has_run(b).findings()), "doctor does not report the overridden token")


def about_recovery_file(host: Host) -> list[str]:
    return [text for text in host.findings() if "stale" in text or "recovery file" in text]


@test
def only_what_a_recovery_needs_makes_the_recovery_file_stale() -> None:
    host, = cluster(1)
    note, stale = (f"the recovery file {verdict} older than the last change of k3s's "
                   for verdict in ("still works, but is", "is stale: it is"))
    for flags, wanted in ((["--cluster-cidr=10.42.0.0/16", "--flannel-backend=vxlan"], []),
                          (["--disable=traefik", "--disable-helm-controller"], [f"{note}disable, k3s's disable-helm-controller"]),
                          (["--disable=traefik", "--secrets-encryption"], [f"{stale}secrets-encryption"]),
                          (["--service-cidr=10.9.0.0/16", "--cluster-dns=10.9.0.10"], [f"{stale}service-cidr"]),
                          (["--agent-token=secret"], [f"{stale}agent-token"])):
        host.write(UNIT, unit(*flags))
        start_k3s(host)
        expect_equal(about_recovery_file(host), wanted, f"the findings after {flags}")
    host.write(UNIT, unit("--agent-token=secret", "--disable=traefik"))
    host.ctl("recovery-file")
    start_k3s(host)
    (host.root / "etc/orlop/recovery.txt").unlink()
    expect_equal(about_recovery_file(host), [f"{note}disable"], "the findings without the file")
    host.ctl("recovery-file")
    expect_equal(about_recovery_file(host), [], "the findings after the advice")


@test
def the_recovery_file_of_the_last_release_is_compared_too() -> None:
    host = Host("a", build=released(RELEASES[-1])).set_up("init", "--k3s")
    host.build = BUILD
    host.start().write(UNIT, unit("--disable=traefik"))
    start_k3s(host)
    expect_equal(["still works" in text for text in about_recovery_file(host)], [True], "the findings")
    host.ctl("settings", "set", "--new-backup-key")
    expect_equal(["stale" in text and "the backup keys" in text for text in about_recovery_file(host)], [True], "the findings")
