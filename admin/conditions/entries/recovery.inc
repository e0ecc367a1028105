/* Why a recovery command refuses. It has changed nothing. */

#define REFUSAL(id, text, steps) CONDITION(id, "recovery_refused", BAD, OTHER, text, steps)

/* --- `orlopctl recover`, with running members --- */

REFUSAL(RECOVERY_HAS_LEADER, "the cluster has quorum: {name} has a leader, so a recovery would split it",
    STEP("To replace a member that is gone, follow the advice of `orlopctl doctor`."))
REFUSAL(RECOVERY_HAS_LONE_LEADER,
    "the cluster has quorum: {name} serves with the witness's vote, so a recovery would split it",
    STEP("Repair the network between the members."))
REFUSAL(RECOVERY_SEVERAL_CLUSTERS, "{name} belongs to cluster {id}, and {other} to cluster {what}",
    STEP("A restore gives a cluster a new ID. Stop the member from before the last restore, and run this again."))
REFUSAL(RECOVERY_UNSEEN_MEMBER, "{name} is connected to {other}, which does not respond to this host at {url}",
    STEP("Run this where it does, or stop that member."))
REFUSAL(RECOVERY_QUORUM_RUNS, "{count} of {total} voters run, which is a quorum, but they have no leader",
    STEP("Their logs say why: fix the network or the certificates between them, or start the other voters if a disk was "
         "rolled back. To recover anyway, stop all but the best survivor."))
#define START_ALL "Start every member that still has its data, and run this again. "
REFUSAL(RECOVERY_NO_DATA, "no running member has usable data",
    STEP(START_ALL "If one runs, check that --peer-urls names its peer port, usually 2380. For damaged data, use "
         "`orloputl recover DATA-DIR`. Only if no data is left, restore a backup.")
    INIT(START_ALL "Only if no server has its data, run `orlopctl init --recover FILE`, with the recovery file.")
    CHART("Read the pods' logs. Only if no volume has its data, restore the backup with the chart's script restore."))
#undef START_ALL
REFUSAL(RECOVERY_DAMAGED_MAY_BE_NEWER,
    "the witness shows that {name} may have writes that {other} lacks, and they may be intact although it cannot start",
    STEP("Stop {name}, and run `orloputl recover DATA-DIR` there. If that shows a term above {what}, or that term and an "
         "index above {count}, recover there. Otherwise leave it stopped, and run this again."))
REFUSAL(RECOVERY_BACKUP_UNREAD, "the backup may have writes that {name} lacks, but it cannot be compared: {reason}",
    STEP("Fix that, or pass --ignore-backup to give those writes up."))

/* --- a stopped member's files --- */

#define COMPARE                                                                                                        \
    "Otherwise compare their logs in `orlopctl recover`, by term and then by index. If this one is newer, stop the "  \
    "others, and run this again. If not, run `orlopctl recover --yes`."
REFUSAL(RECOVERY_OTHER_RUNS, "another member runs, and may have newer data than this one's term {what} and index {count}",
    STEP("If the others have quorum, remove this member and add it again. " COMPARE)
    INIT("If the others have quorum, start this member, which then rejoins. " COMPARE))
#undef COMPARE
REFUSAL(RECOVERY_NOT_NEEDED, "{name} is a cluster of one already, and its files are intact",
    STEP("Start it.") INIT("Run `systemctl start orlop`."))
REFUSAL(RECOVERY_QUORUM_WOULD_RUN, "with this member, {count} of {total} voters would run, which is a quorum",
    STEP("Start it, and run `orlopctl recover` if there is still no leader. To recover offline anyway, stop the others "
         "first."))
REFUSAL(RECOVERY_BACKUP_MAY_BE_NEWER, "nothing was changed, because the backup may have later writes",
    STEP("Follow the warning. To give them up, pass --ignore-backup."))
#define BRING_BACK "Bring the backup back, and run this again. If it is lost for good, so is this data. "
#define RESTORE    "`orloputl backup restore --target URL --data-dir {path} --set-aside`"
#define MANUAL     "see \"No backup is left\" in the manual."
REFUSAL(RECOVERY_NEEDS_BACKUP, "{path} cannot be recovered without its backup[: {reason}]",
    STEP(BRING_BACK "If you have a copy of the backup, put it in the backup's place, and start the member. "
         "Otherwise " MANUAL)
    INIT(BRING_BACK "Then restore a copy of the backup with `orlopctl init --recover FILE --backup-target URL`. Without one, "
         "start empty with `orlopctl leave --force` and `orlopctl init`, and load any snapshot with "
         "`orlopctl restore --whole-cluster FILE`."))
REFUSAL(RECOVERY_NOTHING_LEFT,
    "nothing can be recovered from {path}: its database is corrupt or empty, the beginning of its WAL is lost, and no base "
    "backup is known to fit",
    STEP("Check that all disks are mounted. Otherwise replace the member if others have a quorum, or else restore a backup "
         "with " RESTORE ". Without one, " MANUAL)
    INIT("Check that all disks are mounted. Otherwise, unless other servers have the data, restore a backup with "
         "`orlopctl init --recover FILE`, with the recovery file. Without a backup, " MANUAL))
#undef BRING_BACK
#undef RESTORE
#undef MANUAL
#undef REFUSAL
