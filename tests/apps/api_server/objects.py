"""What Kubernetes needs of its store: conditional writes, paged lists at one revision, and watches that miss nothing."""
import json
import urllib.error
import urllib.parse

from testlib import Cluster, Failed, conda_programs, expect, expect_equal, test, until
from testlib.api_server import CONFIG_MAPS, ApiServer

KUBERNETES = "kubernetes-server=1.34.3"
NAMES = [f"c{number:02}" for number in range(25)]


def call(api, path, body=None, method=None):
    with api.open(CONFIG_MAPS + path, body, method) as response:
        return json.load(response)


def listed_in_pages(api, between_pages):
    names, token = [], ""
    while True:
        page = call(api, f"?limit=10&continue={urllib.parse.quote(token)}")
        names += [item["metadata"]["name"] for item in page["items"]]
        if not (token := page["metadata"].get("continue")):
            return names
        between_pages()


def expect_conflict(api, stale):
    try:
        call(api, f"/{stale['metadata']['name']}", stale, "PUT")
    except urllib.error.HTTPError as error:
        expect_equal(error.code, 409, "the status of an update of an old version")
    else:
        raise Failed("an update of an old version was accepted")


@test
def an_api_server_keeps_its_objects_and_watches_through_a_failover():
    cluster = Cluster().start()
    api = ApiServer(cluster, conda_programs(KUBERNETES))
    until(lambda: api.request("/api/v1/namespaces/default"), "the default namespace")
    first, *_, last = [call(api, "", {"metadata": {"name": name}, "data": {"k": "old"}}) for name in NAMES]
    watch = api.open(f"{CONFIG_MAPS}?watch=1&resourceVersion={last['metadata']['resourceVersion']}")
    doomed = NAMES[-2:]
    expect_equal(listed_in_pages(api, lambda: call(api, f"/{doomed.pop()}", method="DELETE")), NAMES, "the pages of one list")

    leader = cluster.leader()
    leader.kill()
    cluster.leader()
    until(lambda: api.request("/readyz/etcd") and api.request(f"{CONFIG_MAPS}/c00"), "the API server to reach another member")
    call(api, "/c00", first | {"data": {"k": "new"}}, "PUT")
    expect_conflict(api, first)
    events = [json.loads(watch.readline()) for _ in range(3)]
    expect_equal([(event["type"], event["object"]["metadata"]["name"]) for event in events],
                 [("DELETED", "c24"), ("DELETED", "c23"), ("MODIFIED", "c00")], "the events")

    stored = leader.start().ctl("get", "/registry/configmaps/default/c00", "-w", "object")
    expect('"new"' in stored, f"the object in the former leader: {stored}")
