"""A real kube-apiserver on a cluster, without controllers."""
import contextlib
import http.client
import json
import ssl
import urllib.request
from pathlib import Path
from typing import IO

from .certificates import Authority
from .cluster import Cluster
from .ports import free_port
from .server import Server
from .wait import PATIENCE, until

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
REQUEST_ERRORS = (OSError, http.client.HTTPException)


class ApiServer:
    def __init__(self, cluster: Cluster, programs: str | Path) -> None:
        own, self.port = Authority().issue(), free_port()
        trust = ssl.create_default_context(cafile=own.ca)
        trust.load_cert_chain(own.cert, own.key)
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trust))
        Server([f"--etcd-servers={cluster.endpoints()}", "--bind-address=127.0.0.1", f"--secure-port={self.port}",
                "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
                f"--tls-cert-file={own.cert}", f"--tls-private-key-file={own.key}", f"--client-ca-file={own.ca}",
                "--authorization-mode=AlwaysAllow", "--service-account-issuer=test", f"--service-account-key-file={own.cert}",
                f"--service-account-signing-key-file={own.key}"], program=f"{programs}/kube-apiserver")
        until(lambda: self.request("/readyz"), "the API server")

    def open(self, path: str, body: object = None, method: str | None = None, seconds: float = PATIENCE) -> IO[bytes]:
        """An error status raises urllib.error.HTTPError."""
        request = urllib.request.Request(f"https://127.0.0.1:{self.port}{path}", None if body is None else json.dumps(body).encode(),
                                         {"Content-Type": "application/json"}, method=method)
        return self.opener.open(request, timeout=seconds)

    def request(self, path: str, body: object = None) -> bytes | None:
        """The response, or None after any error."""
        with contextlib.suppress(*REQUEST_ERRORS), self.open(path, body, seconds=2) as response:
            return response.read()
        return None
