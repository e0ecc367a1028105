"""Chromium, told what to do through a pipe: one tab, and what it asked other servers for."""
import base64
import json
import os
import subprocess
import tempfile
import time


class Browser:
    def __init__(self, program, preferences=None, home=None):
        """`home` replaces the home directory, where the browser looks for certificates."""
        read, self.to = os.pipe()
        self.back, write = os.pipe()
        self.profile = tempfile.TemporaryDirectory(prefix="orlop-browser-", ignore_cleanup_errors=True)
        os.mkdir(f"{self.profile.name}/Default")
        with open(f"{self.profile.name}/Default/Preferences", "w") as file:
            json.dump(preferences or {}, file)

        def place():  # the browser reads commands from 3 and answers at 4
            a, b = os.dup(read), os.dup(write)
            os.dup2(a, 3)
            os.dup2(b, 4)

        self.process = subprocess.Popen([program, "--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--remote-debugging-pipe",
                                         f"--user-data-dir={self.profile.name}", "--no-first-run", "--disable-background-networking",
                                         "--disable-quic", "--disable-component-update", "--disable-sync",
                                         *(["--no-sandbox"] if os.geteuid() == 0 else [])],
                                        env={**os.environ, "HOME": home or self.profile.name},
                                        preexec_fn=place, close_fds=False, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(read)
        os.close(write)
        self.rest, self.number, self.session, self.events = b"", 0, None, []
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in "Page", "Runtime", "Network", "Log":
            self.call(f"{domain}.enable")

    def receive(self):
        while b"\0" not in self.rest:
            more = os.read(self.back, 1 << 20)
            if not more:
                raise OSError("the browser has ended")
            self.rest += more
        message, self.rest = self.rest.split(b"\0", 1)
        return json.loads(message)

    def call(self, method, **params):
        self.number += 1
        message = {"id": self.number, "method": method, "params": params}
        if self.session:
            message["sessionId"] = self.session
        os.write(self.to, json.dumps(message).encode() + b"\0")
        while True:
            answer = self.receive()
            if answer.get("id") == self.number:
                if "error" in answer:
                    raise ValueError(f"{method}: {answer['error']}")
                return answer["result"]
            self.events.append(answer)

    def run(self, script):
        """The value of an expression in the page; of a promise what becomes of it."""
        result = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True)
        if "exceptionDetails" in result:
            raise ValueError(f"{script}: {result['exceptionDetails']}")
        return result["result"].get("value")

    def open(self, url):
        self.call("Page.navigate", url=url)

    def wait(self, condition, seconds=120):
        end = time.monotonic() + seconds
        while not self.run(f"Boolean({condition})"):
            if time.monotonic() > end:
                raise ValueError(f"in vain: {condition}; the page says {self.run('document.body.innerText')!r}, "
                                 f"and its console {self.complaints()[-3:]}")
            time.sleep(0.05)

    def look(self, width, dark, height=900):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 600)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def picture(self, path):
        """Of the whole page, however long."""
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("Page.captureScreenshot", captureBeyondViewport=True)["data"]))

    def urls(self):
        return [e["params"]["request"]["url"] for e in self.events if e.get("method") == "Network.requestWillBeSent"]

    def complaints(self):
        """What the console says: errors, and what the page's own policy has refused."""
        return [str(e["params"]) for e in self.events if e.get("method") == "Runtime.exceptionThrown" or
                (e.get("method") == "Log.entryAdded" and e["params"]["entry"]["level"] == "error")]

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self.to)
        os.close(self.back)
        self.profile.cleanup()
