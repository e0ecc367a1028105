"""Early elections after a leader's crash, and connection resets that only look like one."""
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from testlib import (ETCD, ORLOP, Cluster, Member, PeerProxy, at_end, b64, expect, expect_equal, listens, metric, metrics, post,
                     served, test, until)

NO_TIMEOUT = "--election-timeout=50000"  # the maximum
EARLY, RESUBMITTED = "orlop_early_elections_total", "orlop_proposals_resubmitted_total"
SEEMS_DOWN = "peers: a peer closed all its connections: it has stopped, or is reopening its database"


def led_by_first(cluster: Cluster) -> Cluster:
    """Only m0 has a short election timeout, so it leads. It loses that timeout at its next start."""
    for member in cluster.members[1:]:
        member.flags.append(NO_TIMEOUT)
    cluster.start().transfer_leadership(cluster[0])
    cluster[0].flags.append(NO_TIMEOUT)
    wait_connected(cluster)
    return cluster


def wait_connected(cluster: Cluster) -> None:
    """Every member has applied every other member's attributes, and has both streams from it."""
    for member in cluster:
        member.put("connected", "")
    for member in cluster:
        member.revision()
        if member.program == ORLOP:
            until(lambda m=member: open_streams(m) == 2 * (len(cluster.members) - 1), f"the streams of {member.name}")


def open_streams(member: Member) -> int:
    messages = member.server.messages()
    return (messages.count("established TCP streaming connection with remote peer")
            - messages.count("lost TCP streaming connection with remote peer"))


def total(members: list[Member], name: str) -> float:
    return sum(metric(m.url, name) for m in members)


def versions(member: Member, prefix: str) -> list[int]:
    found = served(member.url, "kv/range", {"key": b64(prefix), "range_end": b64(prefix + "~")})
    return [int(kv["version"]) for kv in found.get("kvs", [])]


def in_background(function: Any, *arguments: object) -> Future[Any]:
    pool = ThreadPoolExecutor(1)
    at_end(pool.shutdown, False)
    return pool.submit(function, *arguments)


def put_to_paused_leader(leader: Member, follower: Member) -> Future[dict[str, Any]]:
    leader.server.pause()
    response = in_background(post, follower.url, "kv/put", {"key": b64("lost")})
    until(lambda: metric(follower.url, "etcd_server_proposals_pending") > 0, "the put to be forwarded")
    return response


@test
def requests_on_their_way_to_a_killed_leader_are_served_by_the_next() -> None:
    cluster = led_by_first(Cluster())
    lease = served(cluster[0].url, "lease/grant", {"TTL": 600})["ID"]
    put = put_to_paused_leader(cluster[0], cluster[1])
    renewal = in_background(post, cluster[2].url, "lease/keepalive", {"ID": lease})
    cluster[0].kill()
    expect("code" not in put.result(), put.result())
    expect_equal(renewal.result()["result"]["TTL"], "600", "the renewed TTL")
    expect_equal(versions(cluster[2], "lost"), [1], "the version of the key")
    expect_equal(metric(cluster[1].url, RESUBMITTED), 1, "resubmitted proposals")
    expect(total(cluster.running(), EARLY) >= 1, "no early election")


def write_until(stop: threading.Event, member: Member, prefix: str) -> int:
    count = 0
    while not stop.is_set():
        member.put(f"{prefix}{count}", "")
        count += 1
    return count


@test
def writes_at_followers_succeed_exactly_once_across_leader_kills() -> None:
    cluster = led_by_first(Cluster())
    for kill in range(5):
        leader, followers, stop = cluster.leader(), cluster.followers(), threading.Event()
        at_end(stop.set)
        early, revision = total(followers, EARLY), leader.revision()
        writers = [in_background(write_until, stop, m, f"{kill}/{i}/") for i, m in enumerate(followers * 2)]
        until(lambda m=leader, r=revision: m.revision() > r + 20, "writes")
        leader.kill()
        stop.set()
        written = sum(writer.result() for writer in writers)
        expect_equal(versions(cluster.leader(), f"{kill}/"), [1] * written, "the versions of the written keys")
        expect(total(followers, EARLY) > early, "no early election")
        wait_connected(cluster.start())


@test
def five_voters_fail_over_without_their_first_candidate() -> None:
    cluster = led_by_first(Cluster(size=5))
    min(cluster.followers(), key=Member.id).kill()
    cluster[0].kill()
    cluster.leader().put("after", "")
    expect(total(cluster.running(), EARLY) >= 1, "no early election")


@test
def a_leader_that_restarts_before_anybody_redials_is_replaced_early() -> None:
    cluster = led_by_first(Cluster())
    for follower in cluster.members[1:]:
        follower.server.pause()
    cluster[0].kill()
    cluster[0].launch()
    until(lambda: listens("127.0.0.1", int(cluster[0].peer_url.rpartition(":")[2])), "the peer port to open")
    for follower in cluster.members[1:]:
        follower.server.resume()
    cluster[0].server.wait_ready()
    expect(total(cluster.members[1:], EARLY) >= 1, "no early election")


def behind_proxies() -> tuple[Cluster, list[PeerProxy], list[int]]:
    """All members end up without a usable election timeout, and the leader comes first."""
    cluster = Cluster()
    proxies = {member: PeerProxy(member) for member in cluster}
    led_by_first(cluster)[0].restart()
    wait_connected(cluster)
    cluster.members = [cluster.leader(), *cluster.followers()]
    return cluster, [proxies[m] for m in cluster], [m.id() for m in cluster]


def times_down(member: Member, peer_id: int) -> int:
    return sum(line["msg"] == SEEMS_DOWN and int(line["remote-peer-id"], 16) == peer_id for line in member.server.lines())


def reject_between(proxies: list[PeerProxy], ids: list[int], followers: list[int]) -> None:
    proxies[0].reject(*(ids[i] for i in followers))
    for i in followers:
        proxies[i].reject(ids[0])


@test
def false_resets_do_not_depose_a_healthy_leader() -> None:
    cluster, proxies, ids = behind_proxies()
    before = cluster[0].term(), total(cluster.members, EARLY)

    def expect_same_leader(what: str) -> None:
        wait_connected(cluster)
        expect_equal((cluster.leader().term(), total(cluster.members, EARLY)), before, f"the term and early elections after {what}")

    proxies[0].stop()
    until(lambda: open_streams(cluster[1]) == open_streams(cluster[2]) == 2, "the followers to lose their streams")
    cluster[0].put("without the proxy", "")
    proxies[0].start()
    expect_same_leader("a restart of the leader's proxy")

    seen = times_down(cluster[1], ids[0])
    reject_between(proxies, ids, [1])
    until(lambda: times_down(cluster[1], ids[0]) > seen, "one follower to suspect the leader")
    sent = f'etcd_network_peer_sent_failures_total{{To="{ids[0]:x}"}}'
    until(lambda: metrics(cluster[1].url).get(sent, 0) > 0, "a failed probe")
    probes = metric(cluster[1].url, sent)
    until(lambda: metric(cluster[1].url, sent) > probes + 30, "probes beyond the grace period")
    for proxy in proxies:
        proxy.reject()
    expect_same_leader("a firewall rejected one follower")

    seen_by = [times_down(m, ids[0]) for m in cluster.members[1:]]
    for proxy in proxies:
        proxy.stop()
    until(lambda: all(times_down(m, ids[0]) > n for m, n in zip(cluster.members[1:], seen_by, strict=True)) and
          open_streams(cluster[1]) == open_streams(cluster[2]) == 0, "both followers to suspect the leader")
    for proxy in proxies[1:]:
        proxy.reject(ids[0])
        proxy.start()
    until(lambda: open_streams(cluster[1]) == open_streams(cluster[2]) == 2, "the followers to reconnect first")
    probes = metric(cluster[1].url, sent)
    until(lambda: metric(cluster[1].url, sent) > probes + 30, "probes beyond the grace period")
    proxies[0].start()
    for proxy in proxies:
        proxy.reject()
    expect_same_leader("a restart of all proxies")


@test
def a_leader_that_was_replaced_while_alive_serves_nothing_stale() -> None:
    cluster, proxies, ids = behind_proxies()
    reject_between(proxies, ids, [1, 2])
    until(lambda: int(cluster[1].status().get("leader", ids[0])) != ids[0], "another leader")
    lease = served(cluster[1].url, "lease/grant", {"TTL": 600})["ID"]
    cluster[1].put("new", "")
    expect_equal(int(cluster[0].status()["leader"]), ids[0], "the leader, as the old one sees it")
    renewal = in_background(post, cluster[0].url, "lease/keepalive", {"ID": lease})
    read = in_background(post, cluster[0].url, "kv/range", {"key": b64("new")})
    put = in_background(cluster[0].put, "stranded", "")
    until(lambda: metric(cluster[0].url, "etcd_server_proposals_pending") > 0, "the old leader to append the put")
    for proxy in proxies:
        proxy.reject()
    expect_equal(renewal.result()["result"].get("TTL"), "600", "the TTL of the new leader's lease")
    expect(read.result().get("count") == "1" or read.result().get("message") == "etcdserver: leader changed", read.result())
    put.result()
    expect_equal(versions(cluster[1], "stranded"), [1], "the version of the key")


@test
def an_etcd_follower_accepts_an_early_election() -> None:
    cluster = led_by_first(Cluster(programs=[ORLOP] * 4 + [ETCD]))
    cluster[0].kill()
    cluster.leader()
    cluster[4].put("after", "")
    expect(total(cluster.members[1:4], EARLY) >= 1, "no early election")


@test
def an_etcd_leader_keeps_its_election_timeout() -> None:
    cluster = Cluster(programs=[ETCD, ORLOP, ORLOP]).start()
    cluster.transfer_leadership(cluster[0])
    wait_connected(cluster)
    put = put_to_paused_leader(cluster[0], cluster[1])
    cluster[0].kill()
    expect("code" in put.result(), f"the lost put returned {put.result()}")
    expect_equal(versions(cluster.leader(), "lost"), [], "the version of the key")
    expect_equal((total(cluster.running(), EARLY), total(cluster.running(), RESUBMITTED)), (0, 0), "early elections and resubmissions")
