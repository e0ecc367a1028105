"""A signed token goes on being good through a crash. (A simple one may or may not: the log makes young ones again.)"""
import base64
import json
import os
import signal
import urllib.error
import urllib.request

from harness import PATIENCE, client_url, ctl, expect, folder, started, test, urls


def posted(url, path, message, token=None):
    """Status and answer of the JSON gateway."""
    request = urllib.request.Request(url + path, json.dumps(message).encode(), {"Authorization": token} if token else {})
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as refused:
        return refused.code, json.load(refused)


@test
def signed_tokens_outlive_a_crash():
    secret = os.path.join(folder(), "secret")
    with open(secret, "w") as f:
        f.write("nobody knows")
    arguments = [*urls(), f"--auth-token=jwt,sign-method=HS256,priv-key={secret},ttl=10m", "--bcrypt-cost=4"]
    url = client_url(arguments)
    get = ("/v3/kv/range", {"key": base64.b64encode(b"k").decode()})
    with started(arguments) as server:
        ctl(url, "put", "k", "v")
        ctl(url, "user", "add", "root:secret")
        ctl(url, "user", "grant-role", "root", "root")
        ctl(url, "auth", "enable")
        status, answer = posted(url, "/v3/auth/authenticate", {"name": "root", "password": "secret"})
        expect(status == 200, answer)
        token = answer["token"]
        expect(posted(url, *get, token)[0] == 200, "the token is no good from the start")
        server.stop(signal.SIGKILL)
    with started(arguments, cwd=server.dir):
        expect(posted(url, *get)[0] != 200, "authentication is off after the crash")
        status, answer = posted(url, *get, token)
        expect(status == 200 and answer["count"] == "1", answer)
