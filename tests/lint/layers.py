#!/usr/bin/env python3
"""Reads every #include and fails on one that points upwards, and on a library used outside its place."""
import os
import re
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# What each layer may include, besides itself. The longest matching prefix is a file's layer, so a subdirectory without a row
# belongs to its parent's layer.
BASE = ["base", "base/json", "base/os", "base/tls"]
STORAGE = ["storage", "storage/disk", "storage/wal", "storage/kv", "storage/rocksdb", "storage/snapshot", "storage/format"]
NET = ["server/net", *(f"server/net/{name}" for name in ("loop", "codec", "tls", "conn", "http", "grpc", "relay"))]
NET_CONN = ["server/net/loop", "server/net/tls", "server/net/conn"]
CORE = [*BASE, "proto", "raft", *STORAGE, "watch"]
MEMBER = [*CORE, *NET, "admin", "admin/conditions", "server/auth", "server/apply", "server/etcd", "server/node", "server/backup",
          "server/peers", "server/log", "server/config", "server/usage", "server/dashboard", "server/metrics", "server/pages",
          "server/tracing", "server/discovery", "server/publisher", "server/rpc", "server/json_gateway", "server/join", "server/dir",
          "server/witness"]
ALLOWED: dict[str, list[str]] = {
    "base": [],
    "base/json": ["base"],
    "base/os": ["base"],
    "base/tls": ["base", "base/os"],
    "base/platform": BASE,
    "base/cli": ["base", "base/os"],
    "admin/conditions": ["base", "base/os"],  # for shell_word()
    "admin": ["base", "base/json", "base/tls", "raft", "admin/conditions"],
    "admin/activity": ["base", "base/os", "admin/conditions"],
    "admin/kept": [*BASE, "admin"],
    "admin/managed": [*BASE, "admin"],
    "proto": ["base"],
    "raft": ["base", "proto"],
    "watch": ["base", "proto"],
    "storage/disk": ["base", "base/os"],
    "storage/wal": ["base", "base/os", "proto", "storage/disk"],
    "storage/kv": ["base", "base/os", "proto", "storage/disk"],
    "storage/rocksdb": ["base", "base/os", "proto", "storage/disk", "storage/kv"],
    "storage/snapshot": ["base", "base/os", "proto", "storage/disk", "storage/wal", "storage/kv", "storage/rocksdb"],
    "storage/format": ["base", "storage/disk", "storage/kv"],
    "storage": [],
    "server/auth": [*BASE, "proto"],
    "server/apply": [*CORE, "server/auth"],
    "server/etcd": [*CORE, "server/apply"],
    "server/dir": [*CORE, "admin/conditions", "server/apply", "server/etcd"],
    "server/node": [*CORE, "admin", "admin/conditions", "server/auth", "server/apply", "server/etcd"],
    "server/join": [*CORE, "server/apply", "server/node"],
    "server/managed": ["base", "admin", "admin/managed", "server/apply", "server/auth"],
    "server/publisher": [*CORE, "server/apply", "server/node"],
    "server/backup": [*CORE, "admin/conditions", "server/apply"],
    "server/backup/s3": [*BASE, "server/backup"],
    "server/backup/targets": [*BASE, "server/backup"],
    "server/witness": [*BASE, "raft", "server/backup", "server/net/loop"],
    "server/net/loop": ["base", "base/os"],
    "server/net/codec": ["base", "base/os"],
    "server/net/tls": BASE,
    "server/net/conn": [*BASE, "server/net/loop", "server/net/tls"],
    "server/net/http": [*BASE, *NET_CONN, "server/net/codec"],
    "server/net/grpc": [*BASE, *NET_CONN, "server/net/codec", "server/net/http"],
    "server/net/relay": [*BASE, "server/net/loop", "server/net/http", "server/net/grpc"],
    "server/net": [*BASE, *NET_CONN, "server/net/http", "server/net/grpc"],
    "server/peers": [*BASE, "proto", "raft", *NET],
    "server/log": BASE,
    "server/config": [*BASE, "base/cli", "server/log"],
    "server/usage": [*BASE, *STORAGE, "admin", "proto"],
    "server/dashboard": [*BASE, "proto", *NET],
    "server/metrics": [*BASE, *NET, "server/peers"],
    "server/pages": [*BASE, *NET, "server/config", "server/metrics", "server/usage"],
    "server/tracing": [*BASE, "proto", *NET, "server/config", "client/grpc"],
    "server/discovery": [*BASE, "proto", "server/apply", "server/config", "client/grpc"],
    "server/rpc": [*CORE, *NET, "server/auth", "server/apply", "server/etcd", "server/node", "server/publisher", "server/usage"],
    "server/json_gateway": [*BASE, "proto", *NET],
    "server/drivers": [*MEMBER, "admin/kept", "admin/managed", "server/managed"],
    "server": [*MEMBER, "admin/managed", "server/drivers"],
    "server/builder": [*CORE, "base/cli", "server/apply", "server/etcd", "server/node", "server/backup", "server/config", "server/drivers",
                       "server/join", "server/dir", "server/auth", "admin", "admin/activity", "admin/conditions"],
    "cmd/orloputl": [*CORE, "base/cli", "server/apply", "server/etcd", "server/node", "server/backup", "server/config", "server/drivers",
                   "server/join", "server/dir", "server/builder", "cmd/orloputl/k3s", "admin", "admin/managed", "server/auth",
                   "server/usage", "admin/conditions"],
    "cmd/orloputl/k3s": [*CORE, "base/cli", "server/etcd", "server/builder", "cmd/orloputl", "client/grpc"],
    "server/start": [*CORE, *NET, "admin", "admin/conditions", "server", "server/apply", "server/backup", "server/builder",
                     "server/config", "server/dir", "server/discovery", "server/drivers", "server/join", "server/metrics", "server/node",
                     "server/pages", "server/peers", "server/witness", "admin/activity"],
    "cmd/orlop/gateway": [*BASE, "base/cli", "admin/managed", "proto", "server/net/loop", "client/grpc"],
    "cmd/orlop": [*BASE, "admin/conditions", "admin/managed", "base/cli", *NET, "cmd/orlop/gateway", "server/auth", "server/builder",
                  "server/config", "server/drivers", "server/log", "server/start", "cmd/orloputl", "client/grpc"],
    "client/grpc": [*BASE, "proto"],
    "client": [*BASE, "proto", "client/grpc"],
    "cmd/orlopctl": [*BASE, "admin", "admin/activity", "admin/conditions", "admin/kept", "admin/managed", "base/cli", "proto", "client"],
    # The one place where the client meets the server: a member inside the host's process.
    "client/embedded": [*BASE, "proto", *NET, "client", "client/grpc", "server", "server/apply", "server/builder",
                        "admin", "admin/conditions", "server/config", "server/log", "server/metrics",
                        "server/publisher", "server/start"],
    "bench": [*BASE, "proto", *STORAGE, "server/etcd", "client", "client/grpc"],
    "tests/lib/fake": [*BASE, *STORAGE],
}
ALLOWED["tests"] = list(ALLOWED)  # a test may look at everything

# Which files may name a library's headers.
LIBRARIES = [
    (r"uv\.h", ("server/net/", "server/peers/", "client/", "cmd/orlop/gateway/")),
    (r"nghttp2/", ("server/net/grpc/", "client/", "tests/")),
    (r"openssl/ssl\.h", ("server/net/", "server/peers/", "client/", "cmd/orlopctl/", "base/tls/tls_shown.", "tests/")),
    (r"openssl/", ("server/net/", "server/peers/", "client/", "base/digest.c", "base/tls/", "server/auth/", "server/backup/keys.c",
                   "server/backup/cipher.c", "cmd/orlopctl/", "tests/")),
    (r"crypt\.h", ("server/auth/password.c",)),
    (r"rocksdb/", ("storage/rocksdb/rocksdb_private.h",)),
    (r"curl/", ("base/os/libcurl.h",)),
    (r"(http_parser|llhttp)\.h", ("server/net/codec/http_reader.c",)),
    (r"sqlite3\.h", ("cmd/orloputl/k3s/", "bench/costs/")),
    (r"json-c/", ("base/json/read.c",)),
]

# Who may write what all parts of a node read. Counters are everybody's; what a part keeps is known to itself alone.
NODE_WRITERS = ("server/node/node.c", "server/node/node_raft.c")
NODE_WRITE = re.compile(r"\bn->(?!stats\b|times\b)[\w.]+ ?(?:[-+|&]?=(?!=)|\+\+|--)|(?:\+\+|--)n->(?!stats\b|times\b)")

# One module reads the system's clocks, and the core takes time as an argument. The cache uses time only to choose its size.
CLOCK_READERS = ("base/os/clock.h", "bench/", "tests/")
CLOCK_READ = re.compile(r"(?<![\w.>])(?:clock_gettime|gettimeofday|timespec_get|uv_hrtime|time)\((?!\))")
CLOCKLESS = ("admin/", "raft/", "watch/", "storage/wal/", "storage/kv/", "server/auth/", "server/apply/", "server/node/", "server/join/")
CLOCKLESS_EXCEPT = ("storage/kv/kv_cache.c",)
COMMENT_OR_STRING = re.compile(r'''/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'\\?.'|//[^\n]*''', re.S)

# The floors of orlopctl, from the lowest. A file is on the floor with its longest prefix. Its commands share one header, so the
# check covers the names of functions as well as the includes.
CTL = "cmd/orlopctl/"
CTL_FLOORS = [[""], ["objects/", "print/"], ["host/"], ["past/"], ["etcdctl/", "extra/", "probe."], ["k3s/"], ["restore/"],
              ["changes/", "cluster/plans/"], ["cluster/", "adopt/", "doctor/", "recover/"], ["clusters.", "shell/"],
              ["commands.c", "main.c"]]
CTL_CIRCLE_FILES_MAX = 8  # files that call each other in a circle can only be read together
PUBLIC_FUNCTION = re.compile(r"^(?!static)\w[^\n(;=]*\b(\w+_\w+)\([^;{]*\)\n\{", re.M)

# Every layer takes the paths in `member` from this header. The storage layer owns the format file.
LAYOUT = "server/dir/layout.h"
MEMBER_PATH = re.compile(r'"(?:\S*/)?member/[\w.]\S*"')
MEMBER_PATH_NAMERS = ("server/dir/", "storage/format/format_file.h", "bench/", "tests/")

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


def clock_problems(path: str, text: str) -> list[str]:
    found = []
    if not path.startswith(CLOCK_READERS):
        found += [f"{path}: calls {call}); use base/os/clock.h" for call in CLOCK_READ.findall(COMMENT_OR_STRING.sub("", text))]
    if path.startswith(CLOCKLESS) and path not in CLOCKLESS_EXCEPT and '"base/os/clock.h"' in text:
        found.append(f"{path}: includes base/os/clock.h; take the time as an argument")
    return found


def floor_of(path: str) -> int:
    return max((len(prefix), number) for number, floor in enumerate(CTL_FLOORS) for prefix in floor if path.startswith(CTL + prefix))[1]


def ctl_calls(texts: dict[str, str]) -> dict[str, dict[str, str]]:
    """For each file of orlopctl, the public functions that it names, with the file of each."""
    code = {path: COMMENT_OR_STRING.sub("", text) for path, text in texts.items() if path.startswith(CTL)}
    homes = {name: path for path, text in code.items() for name in PUBLIC_FUNCTION.findall(text)}
    return {path: {f"{name}()": homes[name] for name in re.findall(r"(?<![.>])\b\w+", text) if name in homes and path.endswith(".c")}
            for path, text in code.items()}


def reached_from(path: str, calls: dict[str, dict[str, str]]) -> set[str]:
    reached, waiting = {path}, [path]
    while waiting:
        new = set(calls[waiting.pop()].values()) - reached
        reached |= new
        waiting += new
    return reached


def circle_problems(texts: dict[str, str]) -> list[str]:
    calls = ctl_calls(texts)
    reached = {path: reached_from(path, calls) for path in calls}
    circles = {tuple(sorted(other for other in reached[path] if path in reached[other])) for path in calls}
    return [f"{len(circle)} files call each other in a circle, more than {CTL_CIRCLE_FILES_MAX}; move what the lower ones need into "
            f"a file of its own: {' '.join(circle)}" for circle in sorted(circles) if len(circle) > CTL_CIRCLE_FILES_MAX]


def floor_problems(texts: dict[str, str]) -> list[str]:
    found = []
    for path, called in ctl_calls(texts).items():
        used = {name: name for _, name in INCLUDE.findall(texts[path]) if name.startswith(CTL)} | called
        found += [f"{path}: uses {name}, which is on a higher floor" for name, home in used.items() if floor_of(home) > floor_of(path)]
    return found


def member_path_problems(path: str, text: str) -> list[str]:
    strings = [] if path.startswith(MEMBER_PATH_NAMERS) else COMMENT_OR_STRING.findall(text)
    return [f"{path}: names {string}; take the path from {LAYOUT}" for string in strings
            if MEMBER_PATH.fullmatch(string) and "cluster/member" not in string]  # those are routes of the JSON gateway


def problems(path, text):
    own = layer_of(path)
    yield from clock_problems(path, text)
    yield from member_path_problems(path, text)
    if path.startswith("server/node/") and path not in NODE_WRITERS:
        for found in NODE_WRITE.findall(text):
            yield f"{path}: writes `{found}`, which belongs to {' and '.join(NODE_WRITERS)}"
    for kind, name in INCLUDE.findall(text):
        if kind == '"':
            target = layer_of(name)
            if target and target != own and target not in ALLOWED[own] and name != LAYOUT:
                yield f"{path}: includes {name}, which is not below {own}"
            if target in STORAGE and name.endswith("_private.h") and own not in STORAGE:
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
    assert len(list(problems("server/net/loop/x.c", '#include "server/net/grpc/h2.h"\n#include <nghttp2/nghttp2.h>\n'))) == 2
    assert len(clock_problems("server/x.c", "time(NULL); gettimeofday(&t, 0); clock_gettime(c, &t); s3_time(1); /* time(2) */")) == 3
    assert clock_problems("raft/x.c", '#include "base/os/clock.h"\n')
    assert len(member_path_problems("cmd/x.c", '"%s/member/kv" "copy member/kv first" /* "member/kv" */')) == 1
    assert len(floor_problems({CTL + "host/x.c": f'#include "{CTL}k3s/y.h"\nvoid x_run(void)\n{{ y_run(); }}',
                               CTL + "k3s/y.c": "void y_run(void)\n{ x_run(); }"})) == 2
    for files, expected in (CTL_CIRCLE_FILES_MAX, 0), (CTL_CIRCLE_FILES_MAX + 1, 1):
        ring = {f"{CTL}f{i}.c": f"void f{i}_run(void)\n{{ f{(i + 1) % files}_run(); }}" for i in range(files)}
        assert len(circle_problems(ring)) == expected
    assert not list(problems("server/rpc/x.c", '#include "server/node/node.h"\n'))


def main():
    self_check()
    texts = {}
    for path in sources():
        with open(os.path.join(ROOT, path), encoding="utf-8") as f:
            texts[path] = f.read()
    found = [line for path, text in texts.items() for line in problems(path, text)] + floor_problems(texts) + circle_problems(texts)
    for line in found:
        print(line)
    print(f"{len(texts)} files, {len(found)} problems")
    return 1 if found or not texts else 0


sys.exit(main())
