/* Why a process cannot take part in its cluster. These are in its log, in /readyz, or in the error of its start. */

/* --- --auto-join waits (server/join/join_gate.h) --- */

#define WAITS(id, text, steps) CONDITION(id, "join_waits", BAD, SERVICE, text, steps)
#define REJOIN "`orlopctl token create` on a server that works, and `echo TOKEN | orlopctl join`"
WAITS(JOIN_TWO_HISTORIES,
    "there are two histories: {name} has data and no quorum, and other members run with the same cluster ID but "
    "different data, as after a start with empty disks. Its revision is {revision}, in cluster {id}",
    STEP("To keep the data of {name}, stop those members and start them on their old disks; if these are lost, "
         "follow docs/deploy/recover.md#lost-quorum. To keep their data, start {name} with an empty data directory.")
    INIT("Choose one of them, as in docs/troubleshooting/two-clusters.md."))
#define MISMATCH " If they run, and the log of {name} says \"cluster ID mismatch\", there are two clusters: see "      \
                 "docs/troubleshooting/two-clusters.md."
WAITS(JOIN_NO_QUORUM,
    "the cluster has no quorum: {name} has data and reaches {count} of {total} voters. Its revision is {revision}, "
    "in cluster {id}[. {reason}]",
    STEP("Start the missing members. If their data is lost for good, run `orlopctl recover`." MISMATCH))
#undef MISMATCH
WAITS(JOIN_URL_TAKEN, "the peer URL belongs to member {id} ({other})",
    STEP("Give this process another peer URL. Only if that member is gone, run `orlopctl member remove {id}`.")
    INIT("The server {other} has registered this address, so give this server another one "
         "(docs/operate/replace-member.md#change-an-address). Only if {other} is gone for good, run "
         "`orlopctl leave {other}` on a server that works."))
WAITS(JOIN_UNREACHABLE, "the leader {other} cannot reach this process at {url} ({reason})",
    STEP("Check --initial-advertise-peer-urls, --listen-peer-urls, the firewall and the peer certificate "
         "(docs/troubleshooting/network.md).")
    INIT("Allow TCP port 2380 in this host's firewall (docs/troubleshooting/network.md). If the address is wrong, "
         "run `orlopctl join --address ADDRESS` here."))
WAITS(JOIN_NO_LEARNERS, "the leader admits no learners, and a member joins as one",
    STEP("On the leader, raise {--max-learners} in {flags}, and {restart}.")
    INIT("On every server, set {--max-learners}=1 in {flags}, and {rollout}."))
#define LET_IN "To let it in, run `orlopctl member add {name} --learner --peer-urls {url}`"
WAITS(JOIN_BARRED, "{name} was removed from the cluster and does not come back by itself",
    STEP(LET_IN ".") INIT("To let it in, run " REJOIN " on {name}."))
WAITS(JOIN_REMOVED, "{name} was removed from the cluster and does not come back by itself",
    STEP(LET_IN ", or start it with an empty data directory.")
    INIT("To let it in, run " REJOIN " on {name}."))
#undef LET_IN
WAITS(JOIN_REPLACED, "this data directory belongs to a removed member, and member {id} has replaced it",
    STEP("Stop this process, and if that member is gone, start it again with an empty data directory "
         "(docs/deploy/auto-join.md).")
    INIT("Another host has taken this server's place. Run `orlopctl doctor` on a server that works. If the new member "
         "{id} is unreachable and gone for good, run " REJOIN " here. Otherwise take this server out with `orlopctl leave --force`, which keeps its "
         "data aside."))
WAITS(JOIN_NAMESAKES, "members {id} and {other} are both named {name}, so it is unclear which one to replace",
    STEP("Restart the misnamed one with its own --name. Or remove the lost one with `orlopctl member remove MEMBER-ID`.")
    INIT("`orlopctl endpoint status` on a server that works shows the address of each ID. On either of the two, set "
         "{--name} to an unused name in {flags}, and {restart}."))
WAITS(JOIN_OTHER_CLUSTER, "this data directory belongs to cluster {id}, but {other} is in cluster {what}",
    STEP("Check which side has your keys, and move the other side's data away "
         "(docs/deploy/recover.md#avoid-a-second-cluster).")
    INIT("Check which side has your keys, and let the other join it, as in docs/troubleshooting/two-clusters.md."))
#undef REJOIN
#undef WAITS

/* --- the member exits --- */

CONDITION(DATA_DIVERGED, "data_diverged", BAD, SPLIT,
    "there are two histories: the leader {other} lacks writes that this member has committed, because one of the "
    "two went on from older data, after its disk was rolled back or lost writes. This member's data is intact",
    STEP("`orloputl export` saves either history. To keep the leader's history, move this data directory away, and "
         "replace the member. To keep this one, stop the other members, and run `orloputl recover DATA-DIR` on this "
         "data directory.")
    INIT("Choose one history, as in docs/concepts/virtual-machines.md."))
CONDITION(DATA_IS_COPY, "data_is_copy", BAD, SERVICE,
    "this data directory is a copy: a member named {name} is already running, or was at an earlier start",
    STEP("To add this host, move the directory away, and join under a new name. To move the member here, stop the "
         "original, and run `orlopctl member update {id} --peer-urls=URL` with this host's URL.")
    INIT("To move the member here, stop the original, and follow docs/concepts/virtual-machines.md. Otherwise run "
         "`orlopctl leave --force` here."))
