"""Certificates and keys come from pipes, and in the encodings that people have at hand."""
import base64
import shlex
import ssl
from pathlib import Path

from common import TIMEOUTS, has
from testlib import ORLOPCTL, Authority, Member, attempt, folder, run, test


def secure_member():
    identity = Authority().issue()
    member = Member(*identity.server_flags(), f"--trusted-ca-file={identity.ca}", "--client-cert-auth")
    member.url = member.url.replace("http:", "https:")
    return member.start(), identity


@test
def a_pipe_serves_every_connection_of_a_command() -> None:
    member, identity = secure_member()
    ctl = f"{shlex.quote(ORLOPCTL)} --endpoints={member.url} --cacert <(cat {identity.ca})"
    for command in "endpoint status --cluster", "top --count=1":
        run("bash", "-c", f"{ctl} --cert <(cat {identity.cert}) --key <(cat {identity.key}) {command}", env=TIMEOUTS)
    both = f"cat {identity.cert} {identity.key} | {ctl} --cert /dev/stdin --key /dev/stdin endpoint status --cluster"
    has(run("bash", "-c", both, env=TIMEOUTS), member.url)
    has(attempt("bash", "-c", f"{ctl} --cert {identity.cert} --key <(false) get k").stderr, "--key", "nothing was written")


@test
def a_ca_may_be_in_der_or_base64() -> None:
    member, identity = secure_member()
    pem, file = Path(identity.ca).read_bytes(), Path(folder(), "ca")
    der = ssl.PEM_cert_to_DER_cert(pem.decode())
    flags = f"--cacert={file}", f"--cert={identity.cert}", f"--key={identity.key}"
    for content in der, base64.b64encode(pem), *(base64.encodebytes(der) + b"\n" * count for count in range(4)):
        file.write_bytes(content)
        member.ctl("get", "k", *flags)
    for content in der[:-1], der + der, base64.b64encode(b"hello"):
        file.write_bytes(content)
        has(member.attempt("get", "k", *flags).stderr, "contains no certificate")


@test
def a_key_may_be_in_der() -> None:
    member, identity = secure_member()
    file = Path(folder(), "key")
    for tool in ["pkey"], ["pkcs8", "-topk8", "-nocrypt"]:
        run("openssl", *tool, "-in", identity.key, "-outform", "DER", "-out", file)
        has(member.ctl("endpoint", "status", f"--cacert={identity.ca}", f"--cert={identity.cert}", f"--key={file}"), member.url)
    file.write_bytes(file.read_bytes()[:-1])
    has(member.attempt("get", "k", f"--cacert={identity.ca}", f"--cert={identity.cert}", f"--key={file}").stderr, "no private key")
