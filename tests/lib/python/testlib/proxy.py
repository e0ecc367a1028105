"""A TCP proxy in front of a member's peer port."""
import contextlib
import re
import socket
import struct
import threading
from collections.abc import Collection

from .cluster import Member
from .ports import free_port
from .runner import at_end


def _reset(connection: socket.socket) -> None:
    with contextlib.suppress(OSError):
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.shutdown(socket.SHUT_RDWR)  # wakes the thread that reads it


class PeerProxy:
    """Takes over the member's advertised peer URL. Create it before the member starts."""

    def __init__(self, member: Member) -> None:
        self._port, self._target = int(member.peer_url.rpartition(":")[2]), free_port()
        member.listen_peer_url = f"http://127.0.0.1:{self._target}"
        self._lock = threading.Lock()
        self._callers: dict[socket.socket, int] = {}  # the member ID that each connection comes from
        self._rejected: Collection[int] = ()
        self._listener: socket.socket | None = None
        self.start()
        at_end(self.stop)

    def start(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", self._port))
        threading.Thread(target=self._accept, args=(self._listener,), daemon=True).start()

    def stop(self) -> None:
        """Closes every connection, and refuses new ones."""
        with self._lock:
            if self._listener:
                _reset(self._listener)
                self._listener.close()
            self._listener = None
            for connection in self._callers:
                _reset(connection)

    def reject(self, *member_ids: int) -> None:
        """Closes the connections of these members, now and from now on. Without IDs it accepts everybody again."""
        with self._lock:
            self._rejected = member_ids
            for connection, caller in self._callers.items():
                if caller in member_ids:
                    _reset(connection)

    def _accept(self, listener: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError):
            head = client.recv(65536)
            sender = re.search(rb"(?i)x-server-from: (\w+)", head)
            caller = int(sender[1], 16) if sender else 0
            with self._lock:
                if not self._listener or caller in self._rejected:
                    return
                self._callers[client] = caller
            try:
                self._relay(client, head)
            finally:
                with self._lock:
                    del self._callers[client]

    def _relay(self, client: socket.socket, head: bytes) -> None:
        with socket.create_connection(("127.0.0.1", self._target)) as server:
            server.sendall(head)
            responses = threading.Thread(target=self._copy, args=(server, client), daemon=True)
            responses.start()
            self._copy(client, server)
            responses.join()

    @staticmethod
    def _copy(source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                target.sendall(data)
        _reset(target)
