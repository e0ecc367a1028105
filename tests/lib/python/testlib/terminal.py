"""A command on a pseudo-terminal of its own, as if an interactive shell had started it."""
import contextlib
import os
import subprocess
import termios
from collections.abc import Mapping

from .programs import environment
from .runner import Failed, at_end
from .wait import until


class Terminal:
    def __init__(self, *command: object, env: Mapping[str, str] | None = None, columns: int = 120) -> None:
        """With 0 columns the terminal has no size, as that of `exec -t`."""
        self._ours, self._theirs = os.openpty()
        os.set_blocking(self._ours, False)
        termios.tcsetwinsize(self._ours, (24 if columns else 0, columns))
        self._shown, self._seen = b"", 0
        self.process = subprocess.Popen(["setsid", "--ctty", *map(str, command)], env=environment({"TERM": "xterm", **(env or {})}),
                                        stdin=self._theirs, stdout=self._theirs, stderr=self._theirs)
        at_end(self._close)

    def text(self) -> str:
        """Everything that was shown so far."""
        with contextlib.suppress(OSError):  # nothing more to read
            while piece := os.read(self._ours, 65536):
                self._shown += piece
        return self._shown.decode(errors="replace").replace("\r\n", "\n")

    def wait_for(self, text: str) -> None:
        """Waits until `text` is shown after the text that was last waited for."""
        try:
            until(lambda: text in self.text()[self._seen:], f"{text!r} on the terminal")
        except Failed as failure:
            raise Failed(f"{failure}; it shows {self.text()[-600:]!r}") from None
        self._seen = self.text().index(text, self._seen) + len(text)

    def type(self, keys: str) -> None:
        os.write(self._ours, keys.encode())

    def echoes(self) -> bool:
        return bool(termios.tcgetattr(self._ours)[3] & termios.ECHO)

    def wait_exit(self) -> int:
        until(lambda: (self.text(), self.process.poll())[1] is not None, "the command on the terminal to exit")
        return self.process.returncode

    def _close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self._ours)
        os.close(self._theirs)
