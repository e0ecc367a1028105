"""A Celery worker that replaces its processes every few tasks. ../worker_pools.py runs it. The broker is in its memory."""
import functools
import os
import sys
from pathlib import Path

import orlop
from celery import Celery, signals

TASKS, PUTS = map(int, sys.argv[1:])
app = Celery(broker="memory://", broker_transport_options={"polling_interval": 0.01})


@functools.cache
def store():
    return orlop.Server("data", shared=True).client(timeout=120)


@app.task
def write(task):
    try:
        for put in range(PUTS):
            store().put(f"{task}/{put}", str(os.getpid()))
    finally:
        Path(f"{task}.done").touch()


@signals.worker_ready.connect
def send_tasks(**_):
    for task in range(TASKS):
        write.delay(task)


app.worker_main(["--quiet", "worker", "--concurrency=4", "--max-tasks-per-child=3", "--prefetch-multiplier=0", "--loglevel=error"])
