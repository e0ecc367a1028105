"""What docs/monitoring asks Prometheus for is what members say. tests/conformance compares etcd's own names and labels with etcd's."""
import json
import os
import re

from effects import TESTS_FOLDER
from testlib import client_url, etcdctl, expect, folder, started, test, until, urls
from usage import get, wait_counted

FOLDER = os.path.join(os.path.dirname(TESTS_FOLDER), "docs", "monitoring")
METRIC = re.compile(r"\b(?:etcd|orlop|grpc|process)_[a-z_]+\b")


@test
def dashboards_and_alerts_ask_for_what_there_is():
    arguments = [*urls(), "--usage-prefix-depth=1", f"--backup-target=file://{folder()}"]
    url = client_url(arguments)
    with open(os.path.join(FOLDER, "grafana.json"), encoding="utf-8") as f:
        asked = {name for panel in json.load(f)["panels"] for target in panel["targets"] for name in METRIC.findall(target["expr"])}
    with open(os.path.join(FOLDER, "alerts.yml"), encoding="utf-8") as f:
        rules = f.read()
    asked |= {name for text in re.findall(r"expr: (\|\n(?:        .*\n)+|.*)", rules) for name in METRIC.findall(text)}
    expect(len(asked) > 20, asked)
    asked -= {"etcd_network_peer_round_trip_time_seconds_bucket"}  # a member alone has no peers
    with started(arguments):
        wait_counted(url)
        etcdctl(url, "put", "a/b", "c")
        until(lambda: asked <= set(METRIC.findall(get(url, "/metrics")[1])), f"all of the metrics {sorted(asked)}")
