"""Each setting of k3s that concerns the datastore is carried over, named in the plan, or refused."""
import re
import shutil
import tempfile

from k3s_files import CONFIG, UNIT, host_with, member_settings, plan, unit, with_etcd, with_sqlite
from testlib import at_end, expect, expect_equal, folder, metric, test
from testlib.host import Host, new_address, token_in


def notes(host, *flags):
    """Without the one about the quota rules, which every new cluster has."""
    return "\n".join(re.findall(r"^Note: (?!The quota rules).*", plan(host, *flags), re.M))


@test
def the_plan_names_what_ends_with_embedded_etcd():
    host = with_etcd(Host("a"))
    for text in "k3s etcd-snapshot", "keeps one week", "kubectl delete node", "--expose-metrics":
        expect(text in notes(host), f"{text} is not in: {notes(host)}")
    for config, text in (("etcd-s3: true\netcd-s3-secret-key: hidden\n", "NO backup will leave the servers"),
                         ("etcd-arg: [log-level=debug]\n", "etcd-arg log-level is not carried over"),
                         ("etcd-of-the-future: hidden\n", "etcd-of-the-future has no effect"),
                         ("cluster-init: true\n", "cluster-init has no effect"),
                         ("node-ip: 192.0.2.7\n", "k3s uses the address 192.0.2.7"),
                         ("etcd-expose-metrics: true\n", "Anyone who reaches")):
        expect(text not in notes(host), f"{text} is named without its setting")
        host.write(CONFIG, config)
        expect(text in notes(host) and "hidden" not in plan(host), f"{config}: {plan(host)}")
    expect("Anyone" not in notes(host, "--expose-metrics=false"), "the flag does not override k3s's setting")
    host.write(CONFIG, "etcd-s3: true\n")
    expect("goes to file://" in notes(host, f"--backup-target=file://{folder()}"), "the new target is not named")


@test
def the_plan_names_only_what_concerns_the_datastore():
    expect_equal(notes(host_with({CONFIG: "node-label: [a=b]\netcd-s3: false\n"})), "", "the notes of a fresh host")
    expect_equal(notes(with_sqlite(Host("a"))), "", "the notes of a host with SQLite")


@test
def the_tuning_and_the_metrics_of_etcd_are_carried_over():
    host = with_etcd(host_with({CONFIG: "etcd-expose-metrics: true\netcd-arg:\n- quota-backend-bytes=8000000000\n",
                                f"{CONFIG}.d/more.yaml": "etcd-arg+: max-txn-ops=500\n",
                                UNIT: unit("--etcd-arg", "--heartbeat-interval=250")}))
    host.set_up("init", "--k3s").start()
    expect_equal(metric(f"http://{host.address}:2381", "etcd_server_quota_backend_bytes"), 8e9, "the quota")
    joined = Host("b").set_up("join", token_in(host.said))
    wanted = {"ETCD_ELECTION_TIMEOUT": "5000", "ETCD_HEARTBEAT_INTERVAL": "250", "ETCD_MAX_TXN_OPS": "500",
              "ETCD_QUOTA_BACKEND_BYTES": "8000000000", "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL": "5s"}
    for each in host, joined:
        expect_equal({name: member_settings(each).get(name) for name in wanted}, wanted, f"the settings of {each.name}")
    expect("http:" not in member_settings(joined)["ETCD_LISTEN_METRICS_URLS"], "a port was opened that etcd did not have open")


@test
def the_default_timeouts_of_k3s_are_not_carried_over():
    settings = member_settings(with_etcd(host_with({})).set_up("init", "--k3s"))
    expect_equal({"ETCD_ELECTION_TIMEOUT", "ETCD_HEARTBEAT_INTERVAL"} & set(settings), set(), "the timeouts in member.env")


@test
def the_member_takes_the_address_of_k3s():
    address = new_address()
    for files in ({UNIT: unit("--node-ip", address, "--node-external-ip=192.0.2.1")}, {UNIT: unit("-i", address, "-i", "fd00::1")},
                  {CONFIG: f"node-ip: {address},fd00::1\n"}, {CONFIG: f"node-ip:\n  - {address}\nflannel-iface: eth0\n"}):
        said = host_with(files).ctl("init", "--k3s", "--dry-run", "--name=a")
        expect(f"at {address}:" in said, f"{files}: {said}")
    host_with({CONFIG: "node-ip: 192.0.2.7\n"}).refuses("192.0.2.7 is not an address of this host", "init", "--k3s", "--dry-run")


@test
def the_plan_names_a_change_of_disk():
    host, disk = Host("a"), tempfile.mkdtemp(dir="/dev/shm")
    at_end(shutil.rmtree, disk)
    (host.root / "var/lib").mkdir(parents=True)
    (host.root / "var/lib/rancher").symlink_to(disk)
    expect("another disk" in notes(with_sqlite(host)), plan(host))


@test
def a_repeated_command_adds_progress_notifications_and_keeps_a_choice():
    host, name = Host("a").set_up("init"), "ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL"
    path = host.files / "member.env"
    for line, wanted in ("", "5s"), (f"{name}=1m", "1m"):
        path.write_text(re.sub(f"{name}=.*", line, path.read_text()))
        expect_equal(member_settings(host.set_up("init"))[name], wanted, "the interval")
