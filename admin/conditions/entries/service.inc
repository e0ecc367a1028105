/* Whether the members serve: quorum, links, proofs and alarms. */

CONDITION(TWO_HISTORIES, "two_histories", BAD, SPLIT,
    "there are two histories: {count} member(s) with the same cluster ID but other data dial it",
    STEP("One side started with empty or restored data; {log} names the callers. Stop the side that you do not want now, "
         "because clients may write to either (docs/troubleshooting/two-clusters.md).")
    INIT("Some servers have started with empty or restored data, and form a second cluster. Clients may write to "
         "either, so follow docs/troubleshooting/two-clusters.md now, which shows how to choose one. This member's log "
         "names the other side."))
CONDITION(SEPARATE_CLUSTERS, "separate_clusters", BAD, SPLIT, "its listed peer {reason}",
    STEP("Each has its own keys, and grants the same locks. Keep one member's data. Stop the others, move their data "
         "directories away, and let them join it empty. If that URL is no member, remove it from --initial-cluster. "
         "See docs/deploy/recover.md.")
    INIT("Each has its own keys, and grants the same locks. Choose one of them, as in "
         "docs/troubleshooting/two-clusters.md.")
    EMBEDDED("Each has its own keys, and grants the same locks. Keep one member's data. Stop the others, move their data "
             "directories away, and let them join it empty. If that URL is no member, remove it from the option "
             "peers. See docs/embed/cluster.md."))
CONDITION(MEMBER_COPIED, "member_copied", WARN, OTHER, "it refused a second process: {reason}",
    STEP("The copy has no vote. Stop it, and move its data directory away (docs/concepts/virtual-machines.md). This "
         "finding ends two minutes after its last start.")
    INIT("A clone of one of your servers runs, such as a copied VM, and has no vote. Run `orlopctl leave --force` on "
         "the clone, whose IP address this finding gives after \"started on\". This finding ends two minutes after its "
         "last start."))
CONDITION(MEMBER_UNCONFIRMED, "member_unconfirmed", WARN, SERVICE,
    "it does not admit member {other}, which has lost log entries",
    STEP("Member {other} runs on old data, as after a VM was reverted or cloned. It is admitted when all other members "
         "have confirmed that no second copy of it runs. So start every member that is down, or repair the network "
         "(docs/troubleshooting/network.md). If a clone runs, switch the clone off "
         "(docs/concepts/virtual-machines.md)."))

CONDITION(QUORUM_LOST, "quorum_lost", BAD, SERVICE, "quorum lost: {count} of {total} voting members reachable[; "
                       "missing: {other}]",
    STEP("Writes fail. Start the missing members or repair the network (docs/troubleshooting/network.md). If they "
         "are permanently lost, run `orlopctl recover`, which shows its plan and changes nothing without --yes.")
    INIT("Writes fail. Run `systemctl start orlop` on the missing servers, or repair the network "
         "(docs/troubleshooting/network.md). If they are permanently lost, run `orlopctl recover`, which first "
         "shows its plan.")
    ETCD("Writes fail. Start the missing members or repair the network (docs/troubleshooting/network.md). If they "
         "are permanently lost, follow etcd's procedure for disaster recovery."),
    .hides = "member_leaderless")
CONDITION(NO_LEADER, "no_leader", BAD, SERVICE, "the cluster has no leader and cannot accept writes",
    STEP("Check that the members reach each other's peer URLs (docs/troubleshooting/network.md), and read their logs."),
    .hides = "member_leaderless")
CONDITION(QUORUM_NEEDS_SPACE, "quorum_needs_space", BAD, SERVICE,
    "writes fail, because there is no quorum without the members whose disks are full: {other}",
    STEP("Free or enlarge those disks (docs/troubleshooting/disk-full.md), or start the members that are down. Either "
         "restores the quorum by itself, and loses nothing, so no recovery is needed."),
    .hides = "member_leaderless read_times_out")
CONDITION(LACKS_WRITES, "lacks_writes", BAD, SERVICE,
    "cannot lead without {other}: the other member went on alone or this disk was rolled back, so it may lack writes",
    STEP("Start {other}, or repair the network (docs/troubleshooting/network.md). If the data of {other} is "
         "permanently lost, run `orlopctl recover` on the remaining server, which first shows what would be lost."))
CONDITION(ONE_COPY, "one_copy", WARN, SERVICE,
    "leads with the witness's vote: writes are stored on this member only, not on {other}",
    STEP("Start the other member, or repair the network (docs/troubleshooting/network.md). Until it has caught up, "
         "the loss of this disk loses writes.")
    INIT("Run `systemctl start orlop` on the other server, or repair the network (docs/troubleshooting/network.md). "
         "Until it has caught up, the loss of this disk loses writes."))
CONDITION(WITNESS_AWAY, "witness_away", WARN, OTHER, "reports a failing witness: {reason}",
    STEP("There is no failover until this is fixed. Both members need the same --witness, and write access to it "
         "(docs/deploy/operate.md#add-a-witness).")
    INIT("The witness is the share or bucket that lets one server go on when the other fails. Mount it on that server, "
         "or repair its access, as for a backup (docs/troubleshooting/backup-fails.md). `orlopctl settings show` names "
         "the place, and `orlopctl settings set --witness URL` changes it."))

#define UNREACHABLE "unreachable[: {reason}]"
CONDITION(MEMBER_DOWN, "member_down", WARN, SERVICE, UNREACHABLE,
    STEP("Start it, or read its log. If it is permanently lost, run `orlopctl member remove {id}` and "
         "`orlopctl member add {name} --learner --peer-urls {url}`. Start it empty, with the printed settings, and then "
         "promote it, as doctor will say.")
    INIT("Run `systemctl start orlop` on that server. If it is permanently lost, run `orlopctl token create` on a server "
         "that works, and `echo TOKEN | orlopctl join --replace {name}` on a new one; or remove it with `orlopctl "
         "leave {name}`. Until then, restart no other server, because that can stop the cluster.")
    CHART("Read `kubectl describe pod {name}`. If its volume is permanently lost, run "
          "`kubectl delete --wait=false pvc/data-{name} pod/{name}`; the new pod replaces the member.")
    EMBEDDED("Start its program. If its data is permanently lost, start it with an empty directory, and it replaces "
             "itself. To go on without it, run `orlopctl member remove {id}`."))
CONDITION(MEMBER_DOWN_WITH_AUTO_JOIN, "member_down", WARN, SERVICE, UNREACHABLE,
    STEP("Start it, or read {log}. If its data is permanently lost, start it with an empty data directory: it has "
         "{--auto-join}, so it rejoins by itself (docs/deploy/auto-join.md)."))
/* A membership change needs quorum. */
CONDITION(MEMBER_DOWN_WITHOUT_QUORUM, "member_down", WARN, SERVICE, UNREACHABLE,
    STEP("Start it, or read {log}.")
    INIT("Run `systemctl start orlop` on that server. If it already runs, follow docs/troubleshooting/network.md. Only "
         "if the missing servers are permanently lost, follow docs/troubleshooting/lost-quorum.md.")
    CHART("Read `kubectl describe pod {name}`, and delete no volume.")
    EMBEDDED("Start its program, or read {log}."))
#undef UNREACHABLE
CONDITION(MEMBER_REFUSES, "member_refuses", WARN, SERVICE,
    "unreachable, and it rejects the TLS connections of {other}: {reason}",
    STEP("Check its clock with `date`: with a wrong date, such as 1970 after a boot, no certificate is valid. "
         "Otherwise check its --peer-trusted-ca-file, and read {log}.")
    INIT("Check its clock with `date`: with a wrong date, such as 1970 after a boot, no certificate is valid, so run "
         "`timedatectl set-ntp true` there. Otherwise run `orlopctl doctor` on that server."))
CONDITION(MEMBER_ERROR, "member_error", WARN, SERVICE, "reports an error: {reason}", STEP("Read {log}.")
    INIT("Read {log}. Then take the first row that fits in docs/troubleshooting.md."))
CONDITION(MEMBER_LEADERLESS, "member_leaderless", WARN, SERVICE, "has no leader and cannot accept writes",
    STEP("Check that it and the other members reach each other's peer URLs (docs/troubleshooting/network.md)."))
CONDITION(MEMBER_LAGS, "member_lags", WARN, SERVICE, "is {count} Raft entries behind",
    STEP("This is normal just after a start. If the number does not fall within five minutes, check its disk "
         "(docs/concepts/slow-disks.md) and the network (docs/troubleshooting/network.md)."))
CONDITION(NO_REPORT, "no_report", UNKNOWN, OTHER, "is running, but has not reported its status",
    STEP("Its self-tests, disk, memory and load are unknown. If this lasts five minutes, check the peer connections "
         "(docs/troubleshooting/network.md)."))
CONDITION(OTHER_PROGRAM, "other_program", NOTE, OTHER, "is etcd, which makes no report",
    STEP("No action is needed. Its self-tests, disk, memory and load stay unknown until it runs orlop "
         "(docs/migrate/from-etcd.md)."))
#define PROMOTED_BY_ITSELF                                                                                             \
    INIT("Wait, because this server is still joining. It becomes a voter by itself when it has caught up. If that "    \
         "takes more than ten minutes, check the network (docs/troubleshooting/network.md).")                          \
    CHART("It becomes a voter by itself when it has caught up.")                                                       \
    EMBEDDED("With the option peers, it becomes a voter by itself when it has caught up.")
#define NEXT_VOTER .hides = "one_voter even_voters"
CONDITION(LEARNER, "learner", NOTE, OTHER, "is a learner and does not vote[; it is {count} Raft entries behind]",
    STEP("When it runs and has caught up, promote it with `orlopctl member promote {id}`.") PROMOTED_BY_ITSELF, NEXT_VOTER)
CONDITION(LEARNER_CAUGHT_UP, "learner", NOTE, OTHER, "is a learner that has caught up, but does not vote yet",
    STEP("Promote it now, with `orlopctl member promote {id}`.") PROMOTED_BY_ITSELF, NEXT_VOTER)
#undef PROMOTED_BY_ITSELF
#undef NEXT_VOTER
CONDITION(ONE_VOTER, "one_voter", NOTE, OTHER, "the cluster has one voting member and tolerates no failure",
    STEP("Three members tolerate one failure. Add each with `orlopctl member add NAME --learner --peer-urls URL`, start "
         "it, and promote it. Two are enough with --witness.")
    INIT("Three members tolerate one failure. Run `orlopctl token create` on this server, and `echo TOKEN | orlopctl "
         "join` on two more.")
    CHART("Three members tolerate one failure. Upgrade the release with replicas=3.")
    EMBEDDED("Three members tolerate one failure. List three in the option peers, and start the new ones empty."))
#define ODD_NUMBER                                                                                                     \
    STEP("Use an odd number: add or remove one member (docs/deploy/recover.md#replace-a-member).")                     \
    INIT("Use an odd number: run `orlopctl token create` on a server, and `echo TOKEN | orlopctl join` on a new one.") \
    CHART("Upgrade the release with an odd number of replicas.")
CONDITION(EVEN_VOTERS, "even_voters", NOTE, OTHER,
    "{total} voting members tolerate {count} failure(s), which is no more than {other} would", ODD_NUMBER)
#undef ODD_NUMBER
CONDITION(TWO_VOTERS, "even_voters", NOTE, OTHER, "2 voting members tolerate no failure: writes stop when either fails",
    STEP("Add a third member, or give both the same --witness.")
    INIT("Add a third server, with `orlopctl token create` here and `echo TOKEN | orlopctl join` there. Or add a "
         "witness, with `orlopctl settings set --witness URL`. A witness is a share or a bucket that breaks the tie "
         "(docs/operate/two-servers.md).")
    CHART("Upgrade the release with replicas=3.")
    ETCD("Add a third member."))

#define LINK_ERROR "[ ({reason})]"
CONDITION(LINK_DOWN, "link_down", WARN, SERVICE, "is not connected with {other}" LINK_ERROR,
    STEP("Check the network, name resolution and the peer certificates, as in docs/troubleshooting/network.md."))
CONDITION(LINK_LOSES_MESSAGES, "link_loses_messages", WARN, SERVICE,
    "messages are lost between it and {other}" LINK_ERROR,
    STEP("Heartbeats may arrive while writes do not. Check that the peer URLs lead to these members, and the MTU, "
         "firewalls and proxies on that path, as in docs/troubleshooting/network.md."))
CONDITION(LINK_REFUSES_CONNECTIONS, "link_refuses_connections", WARN, SERVICE,
    "no new connection can be opened between it and {other}" LINK_ERROR,
    STEP("Restart no member until this is fixed, because it may not return. Check name resolution, the peer "
         "certificates and the firewalls, as in docs/troubleshooting/network.md."))
#undef LINK_ERROR

CONDITION(NO_COMMIT, "no_commit", BAD, SERVICE, "leads, but writes do not complete: {reason}[; behind: {other}]",
    STEP("Look for disk errors in `journalctl -k` on the hosts that are behind (docs/troubleshooting/disk-errors.md), "
         "and check the network between them and the leader (docs/troubleshooting/network.md)."))
#define CHECK_DISK_AND_LINK STEP("Read {log}. Check its disk (docs/concepts/slow-disks.md), and its link to the "      \
         "leader (docs/troubleshooting/network.md).")
CONDITION(WRITES_FAIL, "not_serving", WARN, SERVICE, "writes do not complete on it: {reason}", CHECK_DISK_AND_LINK)
CONDITION(READS_FAIL, "not_serving", WARN, SERVICE, "cannot serve a linearizable read: {reason}", CHECK_DISK_AND_LINK)
CONDITION(LEASES_FAIL, "not_serving", WARN, SERVICE, "cannot renew leases: {reason}", CHECK_DISK_AND_LINK)
#undef CHECK_DISK_AND_LINK
CONDITION(CALLS_FAIL, "not_serving", WARN, SERVICE, "refuses new clients: {reason}",
    STEP("Find the client that holds too much with `orlopctl top --by client`, and stop it "
         "(docs/operate/clients.md#stop-a-runaway-client). Or double {--memory-budget}, such as from 64MiB to 128MiB, in {flags}, "
         "and {restart}. Its /readyz fails meanwhile."))
CONDITION(MEMBER_SLOW, "member_slow", WARN, OTHER, "{what} take {count} s or more",
    STEP("Its clients may time out. Check the members' disks (docs/concepts/slow-disks.md), and the latency between "
         "them (docs/troubleshooting/network.md)."))
CONDITION(UNPROVEN, "unproven", UNKNOWN, SERVICE, "no recent proof of: {what}",
    STEP("This is normal while a member starts or catches up. If it lasts five minutes, read {log}, and check its disk "
         "(docs/concepts/slow-disks.md) and the network (docs/troubleshooting/network.md). A proof is a self-test of "
         "the member."))
CONDITION(WITHOUT_PROOFS, "without_proofs", NOTE, OTHER,
    "not checked on {other}: writes, lease renewals, new peer connections, peer certificates, and growth",
    STEP("etcd does not check these. Run orlop there (docs/migrate/from-etcd.md)."))
CONDITION(RECENT_DELAYS, "recent_delays", WARN, OTHER,
    "stalls in which requests timed out or took seconds: {count} recently, the last one {duration} ago",
    STEP("`orlopctl top --by client` shows the load, and the member's log the slow requests. Check the members' "
         "disks (docs/concepts/slow-disks.md) and the network between them (docs/troubleshooting/network.md)."),
    .follows_outage = true)

CONDITION(ALARM_CORRUPT, "alarm_corrupt", BAD, ALARM, "alarm CORRUPT: its data differs from that of the other members",
    STEP("Stop it, and move its data directory away. Run `orlopctl member remove {id}`, `orlopctl alarm disarm` and "
         "`orlopctl member add {name} --learner --peer-urls {url}`. Start it empty, with the printed settings, and "
         "then promote it, as doctor will say.")
    INIT("On that server, run `systemctl stop orlop`, and move its data directory away, as in "
         "docs/troubleshooting/corrupt.md. Run `orlopctl alarm disarm` on another server. Then run "
         "`systemctl start orlop` on the first, which rejoins empty.")
    CHART("Run `kubectl delete --wait=false pvc/data-{name} pod/{name}`; the new pod replaces the member. If the alarm "
          "stays, run `orlopctl alarm disarm`.")
    EMBEDDED("Stop its program, move its directory away, and start it again; it replaces itself. If the alarm stays, run "
             "`orlopctl alarm disarm`."))
CONDITION(ALARM_CORRUPT_WITH_AUTO_JOIN, "alarm_corrupt", BAD, ALARM,
    "alarm CORRUPT: its data differs from that of the other members",
    STEP("Stop it, move its data directory away, and run `orlopctl alarm disarm`. Then start it; {--auto-join} "
         "replaces it.")
    INIT("On that server, run `systemctl stop orlop`, and move its data directory away, as in "
         "docs/troubleshooting/corrupt.md. Run `orlopctl alarm disarm` on another server. Then run "
         "`systemctl start orlop` on the first, which rejoins empty."))
/* Without this member there would be no quorum to replace it. */
CONDITION(ALARM_CORRUPT_WHILE_NEEDED, "alarm_corrupt", BAD, ALARM,
    "alarm CORRUPT: its data differs from that of the other members, and they have no quorum without it",
    STEP("Keep its data for now. Bring any other members back, and run `orlopctl doctor` again. If the cluster has "
         "only two members in all, restore both from a snapshot of the other one "
         "(docs/deploy/recover.md#restore-a-snapshot).")
    INIT("With three or more servers, start those that are down, and run `orlopctl doctor` again; if one is lost, "
         "follow docs/troubleshooting/corrupt.md. If there are only two, run `orlopctl snapshot save FILE` on the "
         "other one, and then `orlopctl restore --whole-cluster FILE` there, which keeps the old data aside."))
CONDITION(ALARM_CORRUPT_ALONE, "alarm_corrupt", BAD, ALARM,
    "alarm CORRUPT: its data is in doubt, and no other member has a copy",
    STEP("If you trust its data, run `orlopctl alarm disarm`. Otherwise restore a backup from before the alarm "
         "(docs/deploy/recover.md#restore-a-backup), which loses the later writes.")
    INIT("Run `journalctl -k`. If it shows no disk errors, and Kubernetes lists your nodes, workloads and Secrets "
         "without errors or gaps, run `orlopctl alarm disarm`. Otherwise restore a time before the alarm "
         "(docs/troubleshooting/point-in-time-recovery.md), which loses the later writes."))
CONDITION(ALARM_CORRUPT_WITHOUT_MAJORITY, "alarm_corrupt", BAD, ALARM,
    "alarm CORRUPT: the members' data differs, and no majority agrees",
    STEP("Decide which member has the right data, save it with `orlopctl snapshot save FILE` and its URL as "
         "--endpoints, and restore all members from that file. If they already agree, run `orlopctl alarm disarm`.")
    INIT("Save each server's data with `orlopctl snapshot save FILE`, and choose the right one "
         "(docs/troubleshooting/corrupt.md). To keep only that data, run `orlopctl restore --whole-cluster FILE` on "
         "its server. If the alarm is still there afterwards, run `orlopctl alarm disarm`.")
    CHART("Restore a point before the alarm, with the chart's script restore (docs/deploy/helm.md#restore). If the "
          "members already agree, run `orlopctl alarm disarm`."))
CONDITION(ALARM_CORRUPT_OF_REMOVED, "alarm_corrupt", BAD, ALARM,
    "alarm CORRUPT: member {other} was removed, but its alarm blocks writes", STEP("Run `orlopctl alarm disarm`."))
CONDITION(ALARM, "alarm", BAD, ALARM, "an alarm of an unknown type is active", STEP("A newer release has probably "
         "raised it, so install the cluster's release on this host (docs/operate/upgrade.md), and run "
         "`orlopctl doctor` again. `orlopctl alarm list` shows the alarm and its member."))
CONDITION(DATA_DIFFERS, "data_differs", BAD, OTHER, "consistency check: its data differs from that of other members",
    STEP("Follow the advice for the CORRUPT alarm (docs/troubleshooting/corrupt.md). The members' logs say which "
         "data differs."))
CONDITION(DATA_UNVERIFIED, "data_unverified", UNKNOWN, OTHER, "consistency check: there is no recent result",
    STEP("This is normal just after a start. If it lasts ten minutes, check the peer connections "
         "(docs/troubleshooting/network.md)."))
CONDITION(DATA_PARTIAL, "data_partial", NOTE, OTHER,
    "consistency check: not all data could be compared between the members",
    STEP("No action is needed: keys and history were found equal, which `orlopctl endpoint hashkv --cluster` confirms. "
         "Leases and users are not compared with a member that runs etcd. If doctor's table shows "
         "no etcd, the members' password hashes differ (docs/reference/health.md#consistency-check)."))

/* Only problems() has these. */
CONDITION(EMBEDDED_WAITS, "not_running", BAD, SERVICE, "{reason}",
    STEP("This store runs inside your own program. If it waits for other members, start that program on the other "
         "hosts too, and check the network (docs/embed/cluster.md). Otherwise wait, because it is still reading its "
         "data. After ten minutes, look up its last log line in docs/reference/messages.md."))
CONDITION(EMBEDDED_FAILED, "not_running", BAD, SERVICE, "{reason}", STEP("The store that runs inside your own program "
         "has stopped for good. Repair what this finding names, such as its disk or directory, and restart that "
         "program (docs/embed/service.md#when-the-store-fails)."))
