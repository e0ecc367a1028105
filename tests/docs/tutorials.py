"""The pages that run in a clone of the repository: README, installation and embedding."""
import json
import os
import re
import shutil

from hosts import Site, procedure
from pages import blocks
from testlib import BUILD, ETCDCTL, ROOT, Server, expect, run
from testlib.clock import Clock

INSTALL = "docs/start/install.md"
UNINSTALLED_PACKAGE = {"LD_LIBRARY_PATH": f"{BUILD}/client", "PYTHONPATH": f"{ROOT}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}
LOCAL_CLUSTER = "docs/internals/local-cluster.md"


def install(site: Site) -> None:
    """Follows the installation page. The files go under a temporary root, where compilers and programs then find them."""
    options = {o["name"]: o["value"] for o in json.loads(run("meson", "introspect", "--buildoptions", BUILD))}
    prefix = f"{site.dir}/root{options['prefix']}"
    libraries = f"{prefix}/{options['libdir']}"
    site.env |= {"DESTDIR": f"{site.dir}/root", "LD_LIBRARY_PATH": libraries, "LIBRARY_PATH": libraries,
                 "PKG_CONFIG_PATH": f"{libraries}/pkgconfig", "ORLOP_SOURCE": ROOT, "CARGO_NET_OFFLINE": "true",
                 "PYTHONPATH": f"{ROOT}/client/python", "PYTHONDONTWRITEBYTECODE": "1"}
    site.add_script(site.dir / "bin/pkg-config", f'exec {shutil.which("pkg-config")} --define-variable=prefix={prefix} "$@"')
    site.add_script(site.dir / "bin/go", f'exec {os.environ["GO"]} "$@"')
    site.follow(INSTALL, "From source")


@procedure(("README.md",))
def readme(site: Site) -> None:
    printed = site.follow("README.md", "Run and test it")
    expect("hello" in site.shell(f"{ETCDCTL} get greeting"), "etcdctl does not find the key on the default port")
    site.follow("README.md", "Backup and restore")
    expect("hello" in site.shell("orlopctl get greeting"), "the first value was not restored")
    advice = re.findall(r"^  (\S*orlopctl --endpoints=\S+ (?:put|get) .*)$", printed, re.M)
    expect(len(advice) == 2, f"./dev run does not print a put and a get: {printed}")
    assert site.dev_run
    site.dev_run.stop()
    again = site.start_dev_run(["--watch-progress-notify-interval=5s"]).output()
    expect(not re.search("building|installing", again), f"a second ./dev run does more than start the server: {again}")
    expect("hello" in site.shell(advice[1]), "the key is gone after a restart")
    site.shell(advice[0])


@procedure((LOCAL_CLUSTER,), ("docs/reference/http.md",), ("docs/reference/orlopctl.md",), ("docs/reference/kubernetes-objects.md",))
def examples_on_one_machine(site: Site) -> None:
    site.start_dev_run()
    site.follow("docs/reference/http.md", "JSON gateway")
    site.follow("docs/reference/orlopctl.md", "Output")
    site.follow("docs/reference/kubernetes-objects.md", "JSON for scripts")
    site.follow(LOCAL_CLUSTER, "Run three members on one machine")


@procedure((INSTALL,), *((f"docs/embed/{page}.md",) for page in ("c", "server", "cpp", "python", "go")))
def install_and_embed(site: Site) -> None:
    install(site)
    site.start_dev_run()
    site.follow("docs/embed/c.md", "A first program")
    site.follow("docs/embed/server.md", "A first program")
    for page, language in (("cpp", "C++"), ("python", "Python"), ("go", "Go")):
        site.follow(f"docs/embed/{page}.md", f"Use liborlop from {language}")
    site.follow("docs/embed/go.md", "Scans and watches")
    site.follow("docs/embed/python.md", "asyncio")
    site.follow("README.md", "Embedded in a program")
    expect("hello" in site.shell("python3 store.py"), "the README's program does not print the value")


@procedure(("docs/embed/cache.md",))
def the_rate_limiter_counts(site: Site) -> None:
    site.env |= UNINSTALLED_PACKAGE
    site.follow("docs/embed/cache.md", "Count requests")


@procedure(("docs/embed/queue.md",))
def the_outbox_is_drained(site: Site) -> None:
    site.env |= UNINSTALLED_PACKAGE
    site.follow("docs/embed/queue.md", "Add and take items")


@procedure(("docs/embed/service.md",))
def an_embedded_store_restores_itself(site: Site) -> None:
    """The second run's clock is ahead, as on a machine that is set up ten minutes later."""
    clock = Clock()
    site.env |= UNINSTALLED_PACKAGE | clock.env
    site.follow("docs/embed/service.md", "Restore it", 1)
    clock.set_offset(600)
    site.follow("docs/embed/service.md", "Restore it", 2)


@procedure(("docs/embed/rust.md",), needs="cargo")
def embed_in_rust(site: Site) -> None:
    install(site)
    site.follow("docs/embed/rust.md", "Use liborlop from Rust")


@procedure()
def the_compose_service_becomes_healthy(site: Site) -> None:
    """Runs the settings and the health check of the Compose file without a container."""
    compose, = (block.text for block in blocks("docs/deploy/container.md") if block.file == "compose.yaml")
    Server([], env=dict(re.findall(r"^ +(ETCD_\w+): (.*)$", compose, re.M)), cwd=str(site.admin.dir)).wait_ready()
    health_check, = re.findall(r"test: \[CMD, (.*)\]", compose)
    site.shell(health_check.replace(",", ""))
    expect("http://orlop:2379" in site.shell("orlopctl member list"), "the member does not advertise the service's name")


@procedure()
def the_container_for_a_laptop_cluster_serves(site: Site) -> None:
    """Runs the container's command, and the page's check, without a container."""
    start, *_, check = (block.text for block in blocks("docs/deploy/laptop.md"))
    Server(start.splitlines()[-1].split()[1:], cwd=str(site.admin.dir)).wait_ready()
    site.shell("orlopctl put /registry/namespaces/default object")
    expect("default" in site.shell(check.removeprefix("docker exec orlop ")), "the check does not list a namespace")
