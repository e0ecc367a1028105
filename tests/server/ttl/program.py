#!/usr/bin/env python3
"""A program that uses a store. It evaluates each line of its input, and prints the result as JSON."""
import json
import sys

import orlop

arguments = json.loads(sys.argv[1])
server = orlop.Server(**arguments["server"]) if "server" in arguments else None
store = server.client(timeout=120) if server else orlop.Client(timeout=120, **arguments["client"])


def table():
    """Each key's value and lease, and that lease's remaining and granted TTL. A key may expire meanwhile."""
    pairs = store.pairs("k/")
    leases = {lease: store.time_to_live(lease) for lease in {pair.lease for pair in pairs}}
    return {pair.key.decode(): (pair.value.decode(), pair.lease, leases[pair.lease].ttl, leases[pair.lease].granted_ttl)
            for pair in pairs if leases[pair.lease]}


for line in sys.stdin:
    try:
        print(json.dumps({"result": eval(line)}), flush=True)
    except orlop.Error as error:
        print(json.dumps({"error": str(error), "code": error.code.name}), flush=True)
store.close()
if server:
    server.close()
