"""A job queue that is highly available without a server: run three copies of this program.

    python3 replicated_queue.py NAME DIR a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380 [FLAG...]

Each line of standard input is the name of a job. One copy is the leader, and works through the queue. Any one copy may be killed, or
lose its directory: start it again with the same command.
"""
import os
import sys
import threading
import time

import orlop
from orlop import Compare, Delete, Put

TTL = 3


def say(line: str) -> None:
    """In one write, so that the lines of two threads do not mix."""
    print(line + "\n", end="", flush=True)


def exit_with(error: orlop.Error) -> None:
    """No retry helps once the member has failed. A supervisor starts the program again."""
    print(error, file=sys.stderr, flush=True)
    os._exit(1)


def add(store: orlop.Client, job: str) -> None:
    """A request that failed may have been applied. The comparisons make it safe to send again."""
    is_new = [Compare(f"todo/{job}", "version", "==", 0), Compare(f"done/{job}", "version", "==", 0)]
    while True:
        try:
            store.txn(is_new, [Put(f"todo/{job}", "")])
            return
        except (orlop.Timeout, orlop.Unavailable):
            time.sleep(0.1)


def add_from_input(store: orlop.Client) -> None:
    for line in sys.stdin:
        add(store, line.strip())
        say(f"added {line.strip()}")


def work(store: orlop.Client, leadership: orlop.Leadership, name: str) -> None:
    """The guard fails once another copy can lead, so the result of a job is stored only once."""
    while not leadership.lost():
        pairs = list(store.range("todo/", prefix=True, limit=1))
        if not pairs:
            leadership.lost(timeout=0.1)
            continue
        job = pairs[0].key.decode().partition("/")[2]
        result = f"done by {name}"  # the real work goes here
        store.txn([leadership.guard], [Delete(f"todo/{job}"), Put(f"done/{job}", result)])


def lead(store: orlop.Client, name: str) -> None:
    try:
        with store.campaign("leader", name, ttl=TTL) as leadership:
            say(f"{name} leads")
            work(store, leadership, name)
    except orlop.Error as error:
        print(error, file=sys.stderr)
        time.sleep(1)


def main(name: str, directory: str, peers: str, *flags: str) -> None:
    with orlop.Server(directory, flags, name=name, peers=peers, failed=exit_with) as server, server.client(timeout=TTL) as store:
        threading.Thread(target=add_from_input, args=[store], daemon=True).start()
        while True:
            try:
                server.wait(timeout=10)
                lead(store, name)
            except orlop.Timeout as reason:
                print(reason, file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:])
