"""A WSGI application on a shared store, which ../shared_workers.py runs under gunicorn. As a program, it uses a forked Pool."""
import functools
import multiprocessing
import os
import sys
import time

import orlop


@functools.cache
def store():
    return orlop.Server("data", shared=True).client()


def count(_=None):
    """Increments a counter without a guard, so only the lock keeps two requests from getting the same number."""
    with store().acquire("lock", ttl=600):
        number = int(store().get("counter")) + 1
        time.sleep(0.002)
        store().put("counter", str(number))
    return number


def app(_environ, start_response):
    start_response("200 OK", [])
    return [b"%d" % count()]


if os.environ["SEED_AND"] == "close":
    with orlop.Server("data", shared=True) as server:
        server.client().replace("counter", None, "0")
else:
    store().replace("counter", None, "0")

if __name__ == "__main__":
    with multiprocessing.get_context("fork").Pool(3) as pool:
        print(*pool.map(count, range(int(sys.argv[1]))))
