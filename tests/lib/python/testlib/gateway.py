"""Requests to a member's HTTP routes: the JSON gateway and the metrics."""
import base64
import json
import urllib.error
import urllib.request
from typing import Any

from .runner import expect
from .wait import PATIENCE

_opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def b64(data: str | bytes) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def _body_of(request: urllib.request.Request) -> str:
    try:
        response = _opener.open(request, timeout=PATIENCE)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.read().decode()


def get_text(url: str, token: str = "") -> str:
    """The body of the response to a GET, whatever its status."""
    return _body_of(urllib.request.Request(url, None, {"Authorization": token} if token else {}))


def post_text(url: str, route: str, body: dict[str, Any] | bytes, token: str = "") -> str:
    """The body of the gateway's response, whatever its status."""
    data = body if isinstance(body, bytes) else json.dumps(body).encode()
    return _body_of(urllib.request.Request(f"{url}/v3/{route}", data, {"Authorization": token} if token else {}))


def post(url: str, route: str, body: dict[str, Any], token: str = "") -> dict[str, Any]:
    """The gateway's response or error."""
    return json.loads(post_text(url, route, body, token))


def served(url: str, route: str, body: dict[str, Any], token: str = "") -> dict[str, Any]:
    """The gateway's response; an error fails the test."""
    response = post(url, route, body, token)
    expect("code" not in response, f"{route}: {response}")
    return response


def metrics(url: str) -> dict[str, float]:
    """Every sample of /metrics, by its name with labels."""
    samples = (line.rpartition(" ") for line in get_text(f"{url}/metrics").splitlines() if line and line[0] != "#")
    return {name: float(value) for name, _, value in samples}


def metric(url: str, name: str) -> float:
    samples = metrics(url)
    expect(name in samples, f"{url} has no metric {name}")
    return samples[name]
