"""The library that every Python test part uses.

A part is a directory with a `run` script that calls main(), and modules with @test functions beside it.
Processes and directories that a test creates through this library are removed when the test ends.
Managed hosts are imported from their own modules, which host.py lists.
"""
# ruff: noqa: F401
from .backups import backup_ranges, wait_backed_up
from .bucket import Bucket
from .certificates import Authority, Identity, certificate
from .clock import Clock
from .cluster import Cluster, Member
from .crashes import expect_crash
from .gateway import b64, get_text, metric, metrics, post, post_text, served
from .network import Room
from .page_cache import evict_sst_files
from .ports import free_port, free_ports, listens
from .programs import BUILD, CLIENTS, ETCD, ETCDCTL, ETCDUTL, ORLOP, ORLOPCTL, ORLOPUTL, ROOT, attempt, finish, preloaded, run, spawn
from .proxy import PeerProxy
from .releases import CACHE, RELEASES, VERSIONS, old_etcd, released
from .runner import FULL, LONG, Failed, add_test, at_end, cleanups, expect, expect_equal, fixture, folder, main, skip, test
from .s3 import start_s3
from .server import Server, ended, started
from .standalone import client_url, etcdctl, port_of, urls
from .terminal import Terminal
from .tools import conda_programs, installed, python_tool
from .wait import PATIENCE, outlast, until
