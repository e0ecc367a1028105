"""What happens to a store, and what each step does to the model. Every step takes the model and the points so far."""
import copy
import itertools
import json
import random
import time

from model import LATENESS, Point, await_no_fault
from testlib import ORLOPCTL, expect, folder, run, until

HOUR = 3600
KEYS = [f"k/{number}" for number in range(10)]
values = (f"v{number}" for number in itertools.count())


def some_ttl():
    return random.choice([40, 900, 2 * HOUR, 9 * HOUR, 24 * HOUR, 30 * 24 * HOUR, 30 * 24 * HOUR])


def some_absence():
    return random.choice([300, HOUR, 3 * HOUR])


# --- operations


def put_with_ttl(model, key):
    value, ttl, before = next(values), some_ttl(), model.now()
    model.store.program.call(f"store.put({key!r}, {value!r}, ttl={ttl})")
    number = model.store.program.call(f"store.pair({key!r}).lease")
    model.add_lease(number, ttl, before + ttl, model.now() + ttl)
    model.keys[key] = value, number


def put(model):
    put_with_ttl(model, random.choice([key for key in KEYS if key not in model.keys] or KEYS))


def rewrite(model):
    put_with_ttl(model, random.choice(sorted(model.keys) or KEYS))


def share_lease(model):
    ttl, before = some_ttl(), model.now()
    number = model.store.program.call(f"store.grant({ttl})")
    model.add_lease(number, ttl, before + ttl, model.now() + ttl)
    for key in random.sample(KEYS, 2):
        model.keys[key] = next(values), number
        model.store.program.call(f"store.put({key!r}, {model.keys[key][0]!r}, {number})")


def renew(model):
    if not model.keys:
        return
    number, before = model.keys[random.choice(sorted(model.keys))][1], model.now()
    lease, done = model.leases[number], model.store.program.attempt(f"store.renew({number})")
    if "error" in done:
        expect(done["code"] == "NOT_FOUND" and model.now() >= lease.earliest, f"a renewal has failed: {done}")
        return
    lease.earliest = before + done["result"]
    slack = min(max(lease.ttl / 10, 1), 60) if lease.is_per_key else 0
    lease.latest = max(lease.latest, model.now() + lease.ttl + slack)  # a date that suffices stays
    lease.is_undated = not lease.is_per_key


def delete(model):
    key = random.choice(sorted(model.keys) or KEYS)
    model.store.program.call(f"store.delete({key!r})")
    model.keys.pop(key, None)


OPERATIONS = [put, put, rewrite, share_lease, renew, renew, delete]

# --- dates


def save_snapshot(model):
    file = f"{folder()}/snapshot.db"
    until(lambda: "result" in model.store.program.attempt(f"store.snapshot({file!r})"), "a snapshot")
    return file


def find_wrong_date(model):
    """Every lease that should have a date must have the right one in a snapshot, by the machine's wall clock."""
    rows = map(json.loads, run(ORLOPCTL, "dump", "k/", f"--snapshot={save_snapshot(model)}", env=model.store.env).splitlines())
    error = model.clock.now() - model.now()
    for row in rows:
        lease = model.leases[model.keys[row["key"]][1]]
        end = row["lease_expires"] and row["lease_expires"] - error
        if not model.is_session(lease) and not lease.is_undated and model.surely_runs(lease) and \
                not (end and lease.earliest - LATENESS <= end <= lease.latest + LATENESS):
            return f"{row['key']} has the date {end}, and {lease}"
    return None


def after_takeover(model):
    """The leader dates the long leases that were renewed, so they get their TTL only this once."""
    model.take_over()
    renewed = [lease for lease in model.leases.values() if lease.is_undated and not model.is_session(lease)]
    for lease in renewed:
        lease.is_undated = False
    model.check()
    if renewed:
        await_no_fault(lambda: find_wrong_date(model))
        for lease in renewed:
            lease.latest += LATENESS


# --- events


def come_back(model):
    model.sleep(some_absence())
    model.store.start()
    after_takeover(model)


def stop_cleanly(model):
    model.store.stop()
    for lease in model.leases.values():
        lease.is_undated &= not model.store.dates_at_stop


def stop(model, points):
    stop_cleanly(model)
    come_back(model)


def kill(model, points):
    model.store.stop(kills=True)
    come_back(model)


def change_leader(model, points):
    model.store.change_leader()
    after_takeover(model)


def suspend(model, points):
    """The timers of undated leases stand still."""
    slept = some_absence()
    model.sleep(slept)
    model.allow_grace()
    for lease in model.leases.values():
        lease.latest += slept if lease.is_undated else 0


def step_clock(model, points):
    """It moves no timer, and the leader writes the dates again."""
    seconds = random.choice([2 * HOUR, 600, -600, -2 * HOUR])
    model.clock.set_offset(model.clock.offset + seconds)
    model.clock_changes += abs(seconds)
    await_no_fault(lambda: find_wrong_date(model))
    for lease in model.leases.values():
        lease.latest += LATENESS


def move(model, points):
    """At once, to a machine that has run for ten days, and whose clock is half a minute behind."""
    stop_cleanly(model)
    model.clock.boot(model.skipped + 10 * 24 * HOUR)
    model.clock.set_offset(model.clock.offset - 30)
    model.clock_changes += 30
    for lease in model.leases.values():
        lease.latest += 30
    model.store.start()
    after_takeover(model)


def mark_point(model):
    store = model.store
    store.await_backup()  # an earlier revision would precede the first base backup
    return Point(dict(model.keys), copy.deepcopy(model.leases), model.clock_changes, store.program.call("store.put('ready', '')"),
                 store.target, save_snapshot(model), store.restores)


def lease_of_point(model, point, number):
    """Its date was read before the later changes of the clock."""
    return point.leases[number].widened(model.clock_changes - point.clock_changes)


def either(one, other):
    return type(one)(max(one.ttl, other.ttl), min(one.earliest, other.earliest), max(one.latest, other.latest), one.is_per_key,
                     one.is_undated or other.is_undated)


def return_to(model, point, knows_present):
    """A lease that the newest state has takes its row from there. One that has only lost its key since returns."""
    present = {number for _, number in model.keys.values()}
    for number in {number for _, number in point.keys.values()}:
        then = lease_of_point(model, point, number)
        if not knows_present:
            model.leases[number] = then
        elif number not in present:
            model.leases[number] = either(then, model.leases[number])
    model.keys = dict(point.keys)
    after_takeover(model)


def restore_snapshot(model, points):
    point = random.choice(points)
    model.store.restore_snapshot(point.snapshot)
    return_to(model, point, model.store.restores_by_present)


def some_backed_up(model, points):
    return random.choice([point for point in points if point.target == model.store.target])


def restore_earlier_point(model, points):
    point = some_backed_up(model, points)
    model.store.restore_backup(point.revision)
    return_to(model, point, True)


def restore_newest_point(model, points):
    model.store.restore_backup(None)
    after_takeover(model)


def adopt(model, key, row, lease, seconds):
    """The key is on a lease that still ran, or on a new one for the time of `lease`. The commands took so many seconds."""
    value, number, _, ttl = row
    if number not in model.leases:
        error = seconds + LATENESS
        model.add_lease(number, ttl, lease.earliest - error, max(lease.latest, model.now()) + error)
    model.keys[key] = value, number


def undo(model, point, *source):
    """It never deletes a live key of that point. A source with dates brings back each key whose TTL still runs."""
    began = model.now()
    model.store.ctl("restore", "k/", "--prefix", "--yes", *source)
    found, live = model.read(), dict(model.keys)
    model.keys = {key: row for key, row in live.items() if key in point.keys}
    for key, (value, number) in point.keys.items():
        then = either(lease_of_point(model, point, number), model.leases[number])
        if key in found and found[key][0] == value:
            if then.is_undated:
                then.latest = max(then.latest, model.now() + then.ttl)
            adopt(model, key, found[key], then, model.now() - began)
        else:
            has_dates = not source[0].startswith("--rev") or len(source) > 1
            expect(not (has_dates and then.is_per_key and model.surely_runs(then)), f"{key} was not restored")


def undo_from_history(model, points):
    undo(model, points[-1], f"--rev={points[-1].revision}")


def undo_from_snapshot(model, points):
    point = random.choice([point for point in points if point.restores == model.store.restores])
    undo(model, point, f"--snapshot={point.snapshot}")


def undo_from_backup(model, points):
    point = random.choice([point for point in points if point.restores == model.store.restores])
    model.store.await_backup()
    undo(model, point, f"--rev={point.revision}", f"--backup-target={model.store.target}")


def dump_and_load(model, points):
    file, dumped = f"{folder()}/dump.jsonl", dict(model.keys)
    began = time.monotonic()
    model.store.ctl("dump", "k/", file)
    model.store.ctl("del", "k/", "--prefix")
    leases, model.keys = copy.deepcopy(model.leases), {}
    suspend(model, points)
    model.store.ctl("load", file)
    found = model.read()
    for key, (value, number) in dumped.items():
        if key in found:
            expect(found[key][0] == value, f"{key} was loaded with another value")
            adopt(model, key, found[key], leases[number], time.monotonic() - began)
        else:
            expect(not model.surely_runs(leases[number]), f"{key} was not loaded")


EVENTS = [stop, kill, change_leader, suspend, step_clock, move, restore_snapshot, restore_earlier_point, restore_earlier_point,
          restore_newest_point, undo_from_history, undo_from_snapshot, undo_from_backup, dump_and_load]
