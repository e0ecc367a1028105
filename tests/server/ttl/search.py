"""Each kind of member meets every event, in a seeded order, with drawn operations between them.

    SEED=7 ./dev test ttl shared                       another order
    EVENTS="move stop" ./dev test ttl alone            only these events
"""
import functools
import os
import random

import events
from model import Model
from stores import KINDS
from testlib import Clock, Failed, add_test


def draw_events():
    if "EVENTS" in os.environ:
        return [getattr(events, name) for name in os.environ["EVENTS"].split()]
    return random.sample(events.EVENTS, len(events.EVENTS))


def operate(model, steps, count):
    for operation in random.choices(events.OPERATIONS, k=count):
        steps.append(operation.__name__)
        operation(model)


def search(kind):
    clock = Clock(boots=True)
    model, points, steps = Model(KINDS[kind](clock), clock), [], []
    try:
        model.store.start()
        for event in draw_events():
            operate(model, steps, 4)
            points.append(events.mark_point(model))
            operate(model, steps, 4)
            steps.append(event.__name__.upper())
            event(model, points)
            model.check()
    except Failed as failure:
        raise Failed(f"{failure}, after: {' '.join(steps)}") from None


for name in KINDS:
    add_test(name, functools.partial(search, name))
