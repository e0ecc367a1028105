"""Stored files that only early releases wrote in this form. `make --early` builds those releases, and calls make()."""
import json
import os
import time
from pathlib import Path

from content import files_of
from shared_stores import goes_on_alone, settle
from stored_data import unpacked
from testlib import (BUILD, ORLOPUTL, VERSIONS, Cluster, Member, attempt, backup_ranges, expect, expect_equal, folder, released, run, test,
                     until, wait_backed_up)

FIRST_WITNESS, WITHOUT_STAMPS = VERSIONS["0.4.0"], VERSIONS["0.2.0"]


def pack(release: str, name: str, directory: Path) -> None:
    run("tar", "-C", directory, "-c", "-J", "-S", "--hole-detection=raw", "--sort=name", "--owner=0", "--group=0",
        "--exclude=orlop.reserve", "--exclude=LOG*", "-f", files_of(release) / f"{name}.tar.xz", ".")


def pair(directory: Path) -> Cluster:
    """Its peer URLs are in the stored data."""
    cluster = Cluster("--election-timeout=4000", f"--witness=file://{directory}/witness", size=2)
    for number, member in enumerate(cluster, 1):
        member.data_dir, member.peer_url = f"{directory}/{member.name}", f"http://127.61.0.{number}:2380"
    for member in cluster:
        member.initial_cluster = cluster.initial_cluster()
    return cluster


def make_witness() -> None:
    """m0 has gone on alone, and was killed."""
    directory = Path(folder())
    (directory / "witness").mkdir()
    cluster = pair(directory)
    for member in cluster:
        member.program = f"{released(FIRST_WITNESS)}/orlop"
    settle(cluster)
    cluster[1].kill()
    goes_on_alone(cluster[0], [])
    cluster[0].put("a", "under the claim")
    cluster[0].kill()
    pack(FIRST_WITNESS, "witness", directory)


@test
def the_first_records_of_a_witness_are_read() -> None:
    cluster = pair(Path(unpacked(FIRST_WITNESS, "witness")))
    goes_on_alone(cluster[0].start(), ["a"])
    settle(cluster)
    cluster[0].kill()
    goes_on_alone(cluster[1], ["a"])


def restored(build: str, target: str, *flags: str) -> Member:
    member = Member(f"--backup-target={target}", program=f"{build}/orlop")
    run(f"{build}/orloputl", "backup", "restore", f"--target={target}", *flags, *member.identity_flags())
    return member.start()


def make_descent() -> None:
    """The history with the highest revision is one that a restore has replaced."""
    old, directory = released(FIRST_WITNESS), Path(folder())
    target = f"file://{directory}"
    first = Member(f"--backup-target={target}", program=f"{old}/orlop").start()
    wait_backed_up(target, good := first.put("k", "good"))
    wait_backed_up(target, first.put("k", "mistake"))
    first.stop()
    second = restored(old, target, f"--revision={good}", "--bump-revision=0")
    until(lambda: any(f"restored from revision {good} " in row["origin"] for row in backup_ranges(target)), "the origin note")
    second.stop()
    pack(FIRST_WITNESS, "descent", directory)


@test
def the_first_notes_on_a_backups_descent_are_read() -> None:
    expect_equal(restored(BUILD, f"file://{unpacked(FIRST_WITNESS, 'descent')}").contents(), {"k": "good"}, "the keys")


def make_outage() -> None:
    """The leader's marks of the writes during the outage are lost, and its entries have no stamps."""
    directory = Path(folder())
    place, target = directory / "backup", f"file://{directory}/backup"
    place.mkdir()
    member = Member(f"--backup-target={target}", program=f"{released(WITHOUT_STAMPS)}/orlop").start()
    wait_backed_up(target, member.put("k", "first"))
    wait_backed_up(target, member.put("k", "before"))
    os.rename(place, f"{place}.away")
    time.sleep(2)
    wanted, then = member.put("k", "wanted"), int(time.time()) + 1
    time.sleep(2)
    member.put("k", "accident")
    member.kill()
    os.rename(f"{place}.away", place)
    wait_backed_up(target, member.start().put("k", "after"))
    member.stop()
    (directory / "goal.json").write_text(json.dumps({"revision": wanted, "time": then}))
    pack(WITHOUT_STAMPS, "outage", directory)


@test
def a_time_without_marks_and_stamps_is_refused() -> None:
    there = Path(unpacked(WITHOUT_STAMPS, "outage"))
    goal = json.loads((there / "goal.json").read_text())
    restore = ORLOPUTL, "backup", "restore", there / "restored.db", f"--target=file://{there}/backup"
    done = attempt(*restore, f"--time=@{goal['time']}")
    expect(done.returncode == 1 and f"(revision {goal['revision'] - 1}) and " in done.stderr, f"no refusal: {done}")
    run(*restore, f"--revision={goal['revision']}")
    expect_equal(json.loads(run(ORLOPUTL, "snapshot", "status", there / "restored.db", "-w", "json"))["revision"], goal["revision"],
                 "the revision")


def make() -> None:
    make_witness()
    make_descent()
    make_outage()
