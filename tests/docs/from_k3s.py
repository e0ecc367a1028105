"""The migration from k3s, with the real kine in k3s's place."""
from hosts import Site, procedure
from testlib import expect_equal
from testlib.kine import Kine

PAGE = "docs/migrate/from-k3s.md"


@procedure((PAGE,))
def migrate_from_k3s(site: Site) -> None:
    host = site.admin
    (server_dir := host.dir / "var/lib/rancher/k3s/server").mkdir(parents=True)
    (host.dir / "etc/default/orlop").touch()
    site.shell("systemctl start orlop")  # leaves a store that was never written
    kine = Kine(directory=str(server_dir))
    host.services["k3s"] = kine.server
    kine.put("/bootstrap/0123456789ab", b"bundle")
    site.follow(PAGE, "Migrate by hand")
    expect_equal(site.shell("orlopctl get /bootstrap/0123456789ab --print-value-only").strip(), "bundle", "the bootstrap key")
