"""A stand-in for a versioned S3 bucket that can age, be slow and forbid changes. It checks no signature."""
import collections
import contextlib
import http.server
import threading
import time
import urllib.parse
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from .runner import at_end

PAGE_NAMES = 1000
OTHER_FIELDS = (f"<ETag>&quot;{'0' * 32}&quot;</ETag><ChecksumAlgorithm>SHA256</ChecksumAlgorithm>"
                "<ChecksumType>FULL_OBJECT</ChecksumType><StorageClass>STANDARD</StorageClass>")  # as long as Amazon's


class Bucket(http.server.ThreadingHTTPServer):
    """`refuse` is called with each method (LIST for a listing) and name. It may block, or return a status and an error code."""

    def __init__(self, now: Callable[[], float] = time.time) -> None:
        super().__init__(("127.0.0.1", 0), _Request)
        self.now, self.lock, self.target = now, threading.Lock(), "s3://bucket/prod"
        self.env = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "no_proxy": "*",
                    "AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}"}
        self.objects: dict[str, tuple[bytes, float]] = {}
        self.versions: collections.Counter[str] = collections.Counter()
        self.kept: dict[str, list[tuple[bytes, float]]] | None = None  # {}: it keeps and lists every version, as with Object Lock
        self.counts: collections.Counter[str] = collections.Counter()
        self.refuse: Callable[[str, str], tuple[int, str] | None] = lambda _method, _name: None
        threading.Thread(target=self.serve_forever, daemon=True).start()
        at_end(self.shutdown)

    def names(self, part: str) -> list[str]:
        return sorted(name for name in self.objects.copy() if part in name)

    def expire(self, seconds: float) -> None:
        with self.lock:
            limit = self.now() - seconds
            self.objects = {name: item for name, item in self.objects.items() if item[1] > limit}

    def page(self, query: dict[str, str]) -> bytes:
        after = query.get("continuation-token", query.get("start-after", ""))
        names = sorted(name for name in self.objects if name.startswith(query["prefix"]) and name > after)
        page = names[:int(query.get("max-keys", PAGE_NAMES))]
        rows = "".join(f"<Contents><Key>{name}</Key><Size>{len(self.objects[name][0])}</Size>{OTHER_FIELDS}<LastModified>"
                       f"{datetime.fromtimestamp(self.objects[name][1], UTC):%FT%T.%f}Z</LastModified></Contents>" for name in page)
        more = f"<NextContinuationToken>{page[-1]}</NextContinuationToken>" if page != names else ""
        return f"<ListBucketResult><IsTruncated>{'true' if more else 'false'}</IsTruncated>{rows}{more}</ListBucketResult>".encode()

    def version_page(self, prefix: str) -> bytes:
        rows = "".join(f"<Version><Key>{name}</Key><VersionId>{number}</VersionId><Size>{len(content)}</Size>"
                       f"<LastModified>{datetime.fromtimestamp(when, UTC):%FT%T.%f}Z</LastModified></Version>"
                       for name, versions in sorted((self.kept or {}).items()) if name.startswith(prefix)
                       for number, (content, when) in reversed(list(enumerate(versions))))
        return f"<ListVersionsResult><IsTruncated>false</IsTruncated>{rows}</ListVersionsResult>".encode()


class _Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Bucket

    def log_message(self, *_: Any) -> None:
        pass

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()

    def perform(self, name: str, query: dict[str, str], body: bytes) -> tuple[int, bytes | str]:
        bucket = self.server
        if "versions" in query:
            return (403, "AccessDenied") if bucket.kept is None else (200, bucket.version_page(query["prefix"]))
        if "versionId" in query and bucket.kept:
            return 200, bucket.kept[name][int(query["versionId"])][0]
        if query:
            return 200, bucket.page(query)
        if self.command == "GET":
            return (200, bucket.objects[name][0]) if name in bucket.objects else (404, "NoSuchKey")
        if self.command == "DELETE":
            bucket.objects.pop(name, None)
        elif "If-None-Match" in self.headers and name in bucket.objects:
            return 412, "PreconditionFailed"
        else:
            bucket.objects[name] = body, bucket.now()
            bucket.versions[name] += 1
            if bucket.kept is not None:
                bucket.kept.setdefault(name, []).append(bucket.objects[name])
        return 200, b""

    def do_GET(self) -> None:
        name, _, query = self.path.removeprefix("/bucket/").partition("?")
        method, length = "LIST" if query else self.command, int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(length)
        refusal = self.server.refuse(method, name) if len(body) == length else (400, "IncompleteBody")
        with self.server.lock:
            status, result = refusal or self.perform(name, dict(urllib.parse.parse_qsl(query, keep_blank_values=True)), body)
            out = result if isinstance(result, bytes) else f"<Error><Code>{result}</Code></Error>".encode()
            self.server.counts.update({method: 1, f"{method} bytes": len(out)})
        self.send_response(status)
        self.send_header("x-amz-version-id", str(time.time_ns()))
        self.send_header("Content-Length", str(len(out)))
        self.end_headers()
        self.wfile.write(out)

    def do_PUT(self) -> None:
        self.do_GET()

    def do_DELETE(self) -> None:
        self.do_GET()
