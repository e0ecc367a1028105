"""The library that every Python test part uses.

A part is a directory with a `run` script that calls main(), and modules with @test functions beside it.
Processes and directories that a test creates through this library are removed when the test ends.
"""
from .certificates import Authority, Identity
from .clock import Clock
from .cluster import Cluster, Member
from .gateway import b64, get_text, metric, metrics, post, post_text, served
from .ports import free_port, free_ports
from .programs import BUILD, CLIENTS, ETCD, ETCDCTL, ETCDUTL, ORLOP, ORLOPCTL, ORLOPUTL, ROOT, attempt, preloaded, run
from .releases import RELEASES, released
from .runner import LONG, Failed, at_end, expect, expect_equal, folder, main, test
from .server import Server, ended, started
from .wait import PATIENCE, until

__all__ = [
    "BUILD", "CLIENTS", "ETCD", "ETCDCTL", "ETCDUTL", "LONG", "ORLOP", "ORLOPCTL", "ORLOPUTL", "PATIENCE", "RELEASES", "ROOT",
    "Authority", "Clock", "Cluster", "Failed", "Identity", "Member", "Server",
    "at_end", "attempt", "b64", "ended", "expect", "expect_equal", "folder", "free_port", "free_ports", "get_text", "main",
    "metric", "metrics", "post", "post_text", "preloaded", "released", "run", "served", "started", "test", "until",
]
