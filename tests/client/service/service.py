"""The program of ../service_life.py, in Python."""
import json
import logging
import sys

import orlop

name, directory, peers, *flags = sys.argv[1:]
logging.addLevelName(logging.INFO, "info")
logging.basicConfig(level=logging.INFO, format="%(levelname)s %(line)s")
logging.getLogger("store").addFilter(lambda record: vars(record).setdefault("line", json.dumps(record.orlop)))
with orlop.Server(directory, flags, name=name, peers=peers or None, log=logging.getLogger("store"),
                  failed=lambda error: sys.stderr.write(f"failed {error}\n")) as server, server.client() as store:
    server.wait()
    print(server.endpoint(), flush=True)
    for command in map(str.strip, sys.stdin):
        try:
            if command == "put":
                store.put("k", "v")
            elif command == "token":
                store.put("token", "v", ttl=3600)
            elif command == "members":
                print(*(f"{member.name}={member.id}" for member in store.members()), end=" ")
            elif command == "problems":
                print(*(f"[{problem.code}|{problem.text}|{problem.advice}|{problem.level:d}]" for problem in server.problems()), end=" ")
            else:
                store.remove_member(int(command))
            print("ok", flush=True)
        except orlop.DiskFull:
            print("disk full", flush=True)
        except orlop.Error as error:
            print(error.reason, error, flush=True)
