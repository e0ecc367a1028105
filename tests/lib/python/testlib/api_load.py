"""What users of a host's API server see: twenty requests a second, writes and consistent lists, to eight watched resources."""
import contextlib
import http.client
import itertools
import json
import select
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from .host import K3S, Host
from .runner import at_end
from .wait import PATIENCE, until

RATE = 20
_CORE, _GROUP = "/api/v1/namespaces/default", "/apis/{}/v1/namespaces/default/{}"
RESOURCES = (*(f"{_CORE}/{name}" for name in ("configmaps", "secrets", "serviceaccounts", "limitranges", "resourcequotas")),
             _GROUP.format("coordination.k8s.io", "leases"), _GROUP.format("rbac.authorization.k8s.io", "roles"),
             _GROUP.format("networking.k8s.io", "networkpolicies"))
_ERRORS = (OSError, http.client.HTTPException)


@dataclass
class Outcome:
    """Times count from when a request was due."""

    failures: list[str] = field(default_factory=list)
    request_seconds: list[float] = field(default_factory=list)
    event_seconds: list[float] = field(default_factory=list)


class ApiLoad:
    def __init__(self, host: Host, timeout_seconds: int = PATIENCE) -> None:
        self.host, self.timeout_seconds, self.token = host, timeout_seconds, (host.root / K3S / "token").read_text().strip()
        self._trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._trust.check_hostname, self._trust.verify_mode = False, ssl.CERT_NONE
        self._idle: list[http.client.HTTPConnection] = []
        self._events: dict[str, list[tuple[int, float]]] = {resource: [] for resource in RESOURCES}  # revision and time of arrival
        self._ended = threading.Event()
        at_end(self._ended.set)
        for resource in RESOURCES:
            self.request("POST", resource, {"metadata": {"name": "load"}})
            threading.Thread(target=self._watch, args=(resource,), daemon=True).start()
        until(lambda: all(self._events.values()), "the first event of each watch")

    def _connect(self) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1")
        connection.auto_open = 0  # it would dial outside the host
        connection.sock = self._trust.wrap_socket(self.host.dial("127.0.0.1", 6443, 2 * PATIENCE))
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def _send(self, connection: http.client.HTTPConnection, method: str, path: str, body: object = None) -> http.client.HTTPResponse:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Content-Type": kind, "Authorization": f"Bearer {self.token}"})
        response = connection.getresponse()
        if response.status >= 300:
            raise http.client.HTTPException(f"{method} {path}: {response.status} {response.read()[:300]!r}")
        return response

    def _take_connection(self) -> http.client.HTTPConnection:
        """An idle connection is readable if the server has closed it."""
        with contextlib.suppress(IndexError):
            while True:
                connection = self._idle.pop()
                if connection.sock and not select.select([connection.sock], [], [], 0)[0]:
                    return connection
        return self._connect()

    def request(self, method: str, path: str, body: object = None) -> Any:
        connection = self._take_connection()
        found = json.load(self._send(connection, method, f"{path}?timeout={self.timeout_seconds}s", body))
        self._idle.append(connection)
        return found

    def _watch(self, resource: str) -> None:
        """A watch that has ended starts again with the current object, as an informer does."""
        while not self._ended.wait(0.1):
            with contextlib.suppress(*_ERRORS, ValueError):
                for line in self._send(self._connect(), "GET", f"{resource}?watch=1&resourceVersion=0&fieldSelector=metadata.name%3Dload"):
                    self._events[resource].append((int(json.loads(line)["object"]["metadata"].get("resourceVersion", 0)), time.monotonic()))

    def _await_event(self, resource: str, revision: int) -> float:
        events = self._events[resource]
        until(lambda: events[-1][0] >= revision, f"the event of revision {revision} in {resource}")
        return min(arrival for seen, arrival in events if seen >= revision)

    def _use(self, number: int, due: float, outcome: Outcome) -> None:
        resource, written = RESOURCES[number // 2 % len(RESOURCES)], None
        try:
            if number % 2:
                self.request("GET", resource)
            else:
                written = self.request("PATCH", f"{resource}/load", {"metadata": {"annotations": {"due": str(due)}}})
        except _ERRORS as error:
            outcome.failures.append(str(error))
        outcome.request_seconds.append(time.monotonic() - due)
        if written:
            outcome.event_seconds.append(self._await_event(resource, int(written["metadata"]["resourceVersion"])) - due)

    @contextlib.contextmanager
    def running(self) -> Iterator[Outcome]:
        """The outcome is complete after the block."""
        outcome, stop, uses = Outcome(), threading.Event(), list[Future[None]]()

        def pace() -> None:
            for number, due in enumerate(itertools.count(time.monotonic(), 1 / RATE)):
                if stop.wait(due - time.monotonic()):
                    return
                uses.append(pool.submit(self._use, number, due, outcome))

        with ThreadPoolExecutor(20 * RATE) as pool:
            pacer = pool.submit(pace)
            try:
                yield outcome
            finally:
                stop.set()
                pacer.result()
        for use in uses:
            use.result()
