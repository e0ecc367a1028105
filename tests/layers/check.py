#!/usr/bin/env python3
"""Reads every #include and fails on one that points upwards, or on a library used outside its place."""
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# What each layer may include, besides itself. The longest matching prefix is a file's layer.
CORE = ["base", "proto", "raft", "storage", "watch"]
ALLOWED: dict[str, list[str]] = {
    "base": [],
    "base/cli": ["base"],
    "proto": ["base"],
    "raft": ["base", "proto"],
    "storage": ["base", "proto"],
    "watch": ["base", "proto"],
    "server/auth": ["base", "proto"],
    "server/apply": [*CORE, "server/auth"],
    "server/etcd": [*CORE, "server/apply"],
    "server/node": [*CORE, "server/auth", "server/apply", "server/etcd"],
    "server/backup": [*CORE, "server/apply"],
    "server/net": ["base"],
    "server/peers": ["base", "proto", "raft", "server/net"],
    "server/log": ["base"],
    "server/config": ["base", "base/cli", "server/log"],
    "server/usage": ["base", "storage"],
    "server/dashboard": ["base", "proto", "server/net"],
    "server/rpc": [*CORE, "server/auth", "server/apply", "server/etcd", "server/node", "server/net", "server/usage"],
    "server/gateway": ["base", "proto", "server/net"],
    "server": [*CORE, "server/auth", "server/apply", "server/etcd", "server/node", "server/backup", "server/net", "server/peers", "server/log", "server/config",
               "server/usage", "server/dashboard", "server/rpc", "server/gateway", "client/grpc", "base/cli"],
    "server/utl": [*CORE, "base/cli", "server/apply", "server/etcd", "server/node", "server/backup", "server/config", "server"],
    # The program around the member also imports what etcd left, before there is one.
    "server/main.c": ["base", "server/config", "server", "server/utl"],
    "client/grpc": ["base"],
    "client": ["base", "proto", "client/grpc"],
    "client/ctl": ["base", "base/cli", "proto", "client"],
    # The one place where the client meets the server: a member inside the host's process.
    "client/embedded": ["base", "proto", "client", "client/grpc", "server", "server/apply", "server/config", "server/net", "server/utl"],
    "bench": ["base", "proto", "storage", "server/etcd", "client", "client/grpc"],
    "tests/fake": ["base", "storage"],
}
ALLOWED["tests"] = list(ALLOWED)  # a test may look at everything

# Which files may name a library's headers.
LIBRARIES = [
    (r"uv\.h", ("server/net/", "server/peers/", "client/")),
    (r"nghttp2/", ("server/net/", "server/peers/", "client/", "tests/")),
    (r"openssl/ssl\.h", ("server/net/", "server/peers/", "client/", "base/tls_shown.", "tests/")),
    (r"openssl/", ("server/net/", "server/peers/", "client/", "base/digest.c", "base/trust.", "base/tls_", "server/auth/", "tests/")),
    (r"crypt\.h", ("server/auth/password.c",)),
    (r"rocksdb/", ("storage/rocksdb_private.h",)),
    (r"curl/", ("server/backup/target_s3.c", "server/backup/s3_", "client/ctl/")),
    (r"http_parser\.h", ("server/net/", "server/peers/")),
    (r"yajl/", ("server/gateway/", "client/ctl/")),
]

# Who may write what all parts of a node read. Counters are everybody's; what a part keeps is known to itself alone.
NODE_WRITERS = ("server/node/node.c", "server/node/node_raft.c")
NODE_WRITE = re.compile(r"\bn->(?!stats\b|times\b)[\w.]+ ?(?:[-+|&]?=(?!=)|\+\+|--)|(?:\+\+|--)n->(?!stats\b|times\b)")

INCLUDE = re.compile(r'^\s*#\s*include\s+([<"])([^>"]+)[>"]', re.M)


def layer_of(path):
    fits = [name for name in ALLOWED if path == name or path.startswith(name + "/")]
    return max(fits, key=len) if fits else None


def sources():
    for top in sorted({name.split("/")[0] for name in ALLOWED}):
        for folder, _, files in os.walk(os.path.join(ROOT, top)):
            for name in sorted(files):
                if name.endswith((".c", ".h")):
                    yield os.path.relpath(os.path.join(folder, name), ROOT)


def problems(path, text):
    own = layer_of(path)
    if path.startswith("server/node/") and path not in NODE_WRITERS:
        for found in NODE_WRITE.findall(text):
            yield f"{path}: writes `{found}`, which belongs to {' and '.join(NODE_WRITERS)}"
    for kind, name in INCLUDE.findall(text):
        if kind == '"':
            target = layer_of(name)
            if target and target != own and target not in ALLOWED[own]:
                yield f"{path}: includes {name}, which is not below {own}"
            if target == "storage" and name.endswith("_private.h") and own != "storage":
                yield f"{path}: includes the private {name}"
        else:
            for pattern, places in LIBRARIES:
                if re.match(pattern, name):
                    if not path.startswith(places):
                        yield f"{path}: includes <{name}>, which belongs to {', '.join(places)}"
                    break


def self_check():
    """The check must be able to fail."""
    bad = list(problems("base/x.c", '#include "raft/raft.h"\n#include <uv.h>\n'))
    assert len(bad) == 2, bad
    assert len(list(problems("server/node/x.c", "n->life = 1; if (n->life == 1) n->stats.puts++; n->works++;"))) == 2
    assert not list(problems("server/rpc/x.c", '#include "server/node/node.h"\n'))


def main():
    self_check()
    found, count = [], 0
    for path in sources():
        count += 1
        with open(os.path.join(ROOT, path), encoding="utf-8") as f:
            found += problems(path, f.read())
    for line in found:
        print(line)
    print(f"{count} files, {len(found)} upward includes")
    return 1 if found or count == 0 else 0


sys.exit(main())
