"""The plan that the page on migrating from k3s shows."""
from managed_hosts import ManagedSite
from output import differences
from pages import blocks
from testlib import expect, test
from testlib.host import K3S, bootstrap_key
from testlib.kine import write_sqlite

TOKEN = "K10abc::server:password"


@test
def the_plan_of_a_migration_from_k3s_is_current():
    """A plan needs only k3s's files and a running unit, so this k3s just sleeps."""
    site = ManagedSite()
    host = site.machine("m1")
    host.sh(f"mkdir -p /usr/local/bin /{K3S}/db /{K3S}/cred; echo {TOKEN} > /{K3S}/token; touch /{K3S}/cred/passwd")
    write_sqlite(host.root / K3S / "db/state.db", {bootstrap_key(TOKEN): b"keys"})
    host.write("/usr/local/bin/k3s", '#!/bin/sh\n[ "$1" = server ] && while sleep 60; do :; done\n')
    host.write("/etc/systemd/system/k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s server\n")
    host.sh("chmod +x /usr/local/bin/k3s; systemctl daemon-reload; systemctl start k3s")
    block, = (block for block in blocks("docs/migrate/from-k3s.md") if "--dry-run" in block.text)
    output = site.shell(f"/opt/orlop/{block.text}", place=block.place)
    found = differences(block.expected, output)
    expect(block.expected and not found, f"{block.place} differs from the output: {found}: {output}")
