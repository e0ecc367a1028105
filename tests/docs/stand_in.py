#!/usr/bin/env -S python3 -I -S
"""Replaces the system commands that the manual uses, under each command's name. See hosts.py."""
import json
import os
import shutil
import socket
import sys

SITE, HOST = os.environ["DOCS_SITE"], os.environ["DOCS_HOST"]
name, words = os.path.basename(sys.argv[0]), sys.argv[1:]


def ask_the_test() -> int:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f"{SITE}/socket")
        connection.sendall(json.dumps([HOST, name, words]).encode() + b"\n")
        status, output = json.loads(connection.makefile().read())
    print(output, end="")
    return int(status)


if name == "ssh":
    target = words[0].removeprefix("root@")
    os.chdir(f"{SITE}/{target}")
    os.execvpe("bash", ["bash", "-c", " ".join(words[1:])],
               {**os.environ, "DOCS_HOST": target, "PATH": f"{SITE}/{target}/bin:{os.environ['PATH']}"})
elif name == "scp":
    target, path = words[1].removeprefix("root@").split(":")
    shutil.copy(words[0], f"{SITE}/{target}/{path}")
elif name == "sudo":
    os.execvp(words[0], words)
elif name == "chown":  # there is only one user, but the path must exist
    os.stat(words[-1])
elif name != "ldconfig":  # LD_LIBRARY_PATH replaces it
    sys.exit(ask_the_test())
