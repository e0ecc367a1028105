#!/usr/bin/env python3
"""Runs the tests of twenty.txt with the Python package.

    twenty.py ENDPOINTS PREFIX < twenty.txt
"""
import re
import sys
import time
from typing import Any, Callable, Optional

import orlop

PATIENCE, SHORT = 20, 0.3


def unquote(word: str) -> bytes:
    return b"" if word == '""' else re.sub(rb"\\x(..)", lambda m: bytes([int(m[1], 16)]), word.encode())


def quote(data: bytes) -> str:
    return "".join(chr(b) if 0x20 < b < 0x7F else f"\\x{b:02x}" for b in data) or '""'


def yes_or_no(answer: bool) -> str:
    return "yes" if answer else "no"


class Test:
    def __init__(self, endpoints: str, prefix: str) -> None:
        self.etcd, self.prefix = orlop.Client(endpoints), prefix.encode()
        self.marked = self.last = 0
        self.events: list[orlop.Event] = []
        self.sessions: dict[str, orlop.Session] = {}
        self.streams: dict[str, Any] = {}

    def close(self) -> None:
        for stream in [*self.streams.values(), *self.sessions.values()]:
            stream.close()
        self.etcd.close()

    def step(self, name: str, *words: str) -> str:
        run: Callable[..., Optional[str]] = getattr(self, "do_" + name.replace("-", "_"))
        try:
            return run(*words) or ""
        except orlop.Error as e:
            return e.code.name

    def key(self, word: str) -> bytes:
        return self.prefix + unquote(word)

    def ok(self, revision: int) -> str:
        self.last = revision
        return "ok"

    def shown(self, pairs: "list[orlop.Pair]") -> str:
        return " ".join(f"{quote(p.key[len(self.prefix):])}={quote(p.value)}" for p in pairs) or "-"

    def told(self) -> str:
        e = self.events.pop(0)
        key = quote(e.key[len(self.prefix):])
        return "-" + key if e.value is None else f"+{key}={quote(e.value)}"

    def do_put(self, key: str, value: str) -> str:
        return self.ok(self.etcd.put(self.key(key), unquote(value)))

    def do_get(self, key: str) -> str:
        value = self.etcd.get(self.key(key))
        return "-" if value is None else quote(value)

    def do_delete(self, key: str) -> str:
        return str(self.etcd.delete(self.key(key)))

    def do_list(self, prefix: str) -> str:
        return self.shown(self.etcd.pairs(self.key(prefix)))

    def do_scan(self, prefix: str) -> str:
        return self.shown(list(self.etcd.scan(self.key(prefix))))

    def do_put_ttl(self, key: str, value: str, ttl: str) -> str:
        return self.ok(self.etcd.put(self.key(key), value, ttl=int(ttl)))

    def do_granted_ttl(self, key: str) -> str:
        status = self.etcd.time_to_live(self.etcd.pairs(self.key(key))[0].lease)
        return str(status.granted_ttl) if status else "-"

    def do_count(self, prefix: str) -> str:
        return str(self.etcd.count(self.key(prefix)))

    def do_fill(self, prefix: str, count: str) -> str:
        return self.ok(self.etcd.put_all((self.key(prefix + str(i)), str(i)) for i in range(int(count))))

    def do_create(self, key: str, value: str) -> str:
        return yes_or_no(self.etcd.replace(self.key(key), None, value))

    def do_swap(self, key: str, old: str, new: str) -> str:
        return yes_or_no(self.etcd.replace(self.key(key), old, new))

    def do_mark(self) -> None:
        self.marked = self.etcd.revision()

    def do_past(self, key: str) -> str:
        return quote(self.etcd.get(self.key(key), revision=self.marked) or b"")

    def do_future(self, key: str) -> str:
        return quote(self.etcd.get(self.key(key), revision=2**63 - 1) or b"")

    def do_compact(self) -> str:
        self.etcd.compact(self.last)
        return "ok"

    def do_watch(self, prefix: str) -> None:
        self.do_mark()
        self.do_watch_past(prefix)

    def do_watch_past(self, prefix: str) -> None:
        self.streams["watch"] = self.etcd.watch(self.key(prefix), prefix=True, revision=self.marked + 1)
        self.coming = iter(self.streams["watch"])

    def do_event(self) -> str:
        self.events.append(next(self.coming))
        return self.told()

    def do_follow(self, prefix: str) -> None:
        self.streams["follow"] = self.etcd.follow(self.key(prefix))

    def do_view(self) -> str:
        return self.shown(list(self.streams["follow"].view(self.last, PATIENCE)))

    def do_change(self) -> str:
        while not self.events:
            self.events += self.streams["follow"].changes(PATIENCE)
        return self.told()

    def do_session(self, name: str, ttl: str) -> None:
        self.sessions[name] = self.etcd.session(int(ttl))

    def do_hold(self, key: str, value: str, name: str) -> str:
        return self.ok(self.etcd.put(self.key(key), value, lease=self.sessions[name].lease))

    def do_end(self, name: str) -> None:
        self.sessions.pop(name).close()

    def do_gone(self, key: str) -> str:
        end = time.monotonic() + PATIENCE
        with self.etcd.follow(self.key(key)) as follow:
            while len(follow.view()) > 0:
                if time.monotonic() > end:
                    return "no"
                follow.changes(PATIENCE)
        return "yes"

    def do_revoke(self, name: str) -> str:
        self.etcd.revoke(self.sessions[name].lease)
        return "ok"

    def do_lost(self, name: str) -> str:
        return yes_or_no(self.sessions[name].lost(PATIENCE))

    def do_lock(self, lock: str, name: str) -> str:
        free = name == "one" or "one" not in self.sessions
        self.etcd.lock(self.key(lock), self.sessions[name], PATIENCE if free else SHORT)
        return "ok"

    def do_nameless(self) -> str:
        return self.ok(self.etcd.put("", "1"))

    def do_nobody(self) -> str:
        with orlop.Client("unix:///nonexistent/socket") as nowhere:
            return quote(nowhere.get("a") or b"")


def main() -> int:
    endpoints, prefix = sys.argv[1:]
    test, name, count, failed = None, "", 0, 0
    for line in sys.stdin:
        done, _, wanted = line.strip().partition("->")
        words = done.split()
        if not words or words[0].startswith("#"):
            continue
        if words[0] == "test":
            if test:
                test.close()
            count += 1
            test, name = Test(endpoints, f"{prefix}{count}/"), line.strip()
            continue
        got = test.step(*words) if test else ""
        if got != wanted.strip():
            print(f"{name}: {line.strip()}, but it is {got}")
            failed += 1
    if test:
        test.close()
    print(f"{count} tests, {failed} failed")
    return 1 if failed or count != 20 else 0


if __name__ == "__main__":
    sys.exit(main())
