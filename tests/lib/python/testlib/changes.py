"""Asks `orlopctl dashboard` for the data of the view "Changes", as its page does."""
import json
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from . import ORLOPCTL, folder, spawn, until

HOUR_MS = 3600000


class Page:
    def __init__(self, *flags: str, env: dict[str, str] | None = None, scratch: object = None) -> None:
        self.scratch = str(scratch or folder())
        self.proxy = spawn(ORLOPCTL, *flags, "--command-timeout=5m", "dashboard", "--port=0", env={**(env or {}), "TMPDIR": self.scratch})
        url = self.proxy.stdout.readline().split()[1]
        self.base = url.split("/?")[0] + "/orlop/changes/"
        self.browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
        self.browser.open(url)

    def ask(self, name: str, headers: dict[str, str] | None = None, **parameters: object) -> Any:
        query = urllib.parse.urlencode(parameters, quote_via=urllib.parse.quote)
        try:
            body = b"" if name in ("read", "cancel") else None
            return json.load(self.browser.open(urllib.request.Request(f"{self.base}{name}?{query}", body, headers or {})))
        except urllib.error.HTTPError as error:
            return {"status": error.code, **json.load(error)}

    def member_state(self) -> Any:
        return json.load(self.browser.open(urllib.parse.urljoin(self.base, "/dashboard.json")))

    def read(self, hours: int = 1) -> Any:
        self.ask("read", since_ms=time.time_ns() // 1000000 - hours * HOUR_MS)
        until(lambda: self.ask("timeline")["state"] != "reading", "the read to end")
        return self.ask("timeline")

    def processes(self) -> list[str]:
        return Path(f"/proc/{self.proxy.pid}/task/{self.proxy.pid}/children").read_text().split()
