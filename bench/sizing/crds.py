"""Memory and connections per member under three real API servers, with TLS and the smallest recommended budget."""
import contextlib
import http.client
import json
import ssl
import time
import urllib.request
from collections.abc import Iterator
from itertools import pairwise, starmap

from lib.apiserver import ApiServer, api_server, play_node
from lib.servers import Server, certificates, free_port, say, scratch

BUDGET_MIB, COUNTS, PODS, SETTLE_SECONDS = 128, (0, 100, 500), 400, 20
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


@contextlib.contextmanager
def members_with_tls(ca: str, cert: str, key: str) -> Iterator[list[Server]]:
    trust = ssl.create_default_context(cafile=ca)
    trust.load_cert_chain(cert, key)
    flags = [f"--memory-budget={BUDGET_MIB}MiB", "--election-timeout=10000"]  # a busy machine must not cause elections
    for side in "", "peer-":
        flags += [f"--{side}cert-file={cert}", f"--{side}key-file={key}", f"--{side}trusted-ca-file={ca}", f"--{side}client-cert-auth"]
    with contextlib.ExitStack() as stack:
        members = [Server("orlop", stack.enter_context(scratch()), flags=flags, tls=trust, start=False) for _ in range(3)]
        for number, member in enumerate(members):
            member.name, member.peer = f"m{number}", f"https://127.0.0.1:{free_port()}"
        for member in members:
            member.cluster = ",".join(f"{m.name}={m.peer}" for m in members)
            member.launch()
            stack.callback(member.process.wait)
            stack.callback(member.process.kill)
        for member in members:
            member.wait()
        yield members


def definition(number: int) -> dict[str, object]:
    fields = {f"field{i}": {"type": "string", "description": f"Setting {i} of kind {number}. " * 8} for i in range(20)}
    schema = {"openAPIV3Schema": {"type": "object", "properties": fields}}
    return {"metadata": {"name": f"kind{number}s.group{number // 20}.example.com"},
            "spec": {"group": f"group{number // 20}.example.com", "scope": "Cluster",
                     "names": {"plural": f"kind{number}s", "kind": f"Kind{number}"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}


def use(api: ApiServer, numbers: range) -> None:
    """An API server connects to the store for a CRD when it first serves it, which it does once the CRD is established."""
    client, waiting = api.client(), set(numbers)
    while waiting:
        for number in sorted(waiting):
            with contextlib.suppress(http.client.HTTPException):
                client.request("GET", f"/apis/group{number // 20}.example.com/v1/kind{number}s")
                waiting.remove(number)
        time.sleep(1)


def figures(member: Server) -> dict[str, float]:
    with urllib.request.urlopen(f"{member.url}/orlop/status", context=member.tls) as page:
        report = json.load(page)
    return {"connections": report["connections"], "of their limit (%)": report["connections_percent"],
            "RSS (MiB)": member.rss_kib() / 1024, "peak RSS (MiB)": member.rss_kib(high=True) / 1024}


def crds() -> list[str]:
    found = []
    with scratch() as directory, contextlib.ExitStack() as stack:
        ca, cert, key = certificates(directory)
        members = stack.enter_context(members_with_tls(ca, cert, key))
        flags = f"--etcd-cafile={ca}", f"--etcd-certfile={cert}", f"--etcd-keyfile={key}"
        apis = [stack.enter_context(api_server(members, *flags)) for _ in range(3)]
        for step, numbers in enumerate(starmap(range, pairwise((0, *COUNTS)))):
            client = apis[0].client()
            for number in numbers:
                client.request("POST", DEFINITIONS, definition(number))
            for api in apis:
                use(api, numbers)
            play_node(apis[step].client(), step, PODS)
            time.sleep(SETTLE_SECONDS)
            each = [figures(member) for member in members]
            found.append({name: max(one[name] for one in each) for name in each[0]})
            say(f"  {numbers.stop} CRDs: {found[-1]}")
    return ["| CRDs | " + " | ".join(map(str, COUNTS)) + " |", "| --- |" + " ---: |" * len(COUNTS),
            *(f"| {name} | " + " | ".join(f"{column[name]:,.0f}" for column in found) + " |" for name in found[0]), "",
            f"The highest of three members with a budget of {BUDGET_MIB} MiB. Three API servers serve every CRD, and 50 pods are"
            " created at each step. No controllers run."]
