/* Why a recovery command refuses. It has changed nothing. */

#define REFUSAL(id, text, steps) CONDITION(id, "recovery_refused", BAD, OTHER, text, steps)

/* --- `orlopctl recover`, with running members --- */

REFUSAL(RECOVERY_HAS_LEADER, "the cluster has quorum: {name} has a leader, so a recovery would split it",
    STEP("To replace a member that is gone, follow the advice of `orlopctl doctor`."))
REFUSAL(RECOVERY_HAS_LONE_LEADER,
    "the cluster has quorum: {name} serves with the witness's vote, so a recovery would split it",
    STEP("The cluster works, and needs no recovery. Start the other member, or repair the network between the two "
         "(docs/troubleshooting/network.md). `orlopctl doctor` says what else to do."))
REFUSAL(RECOVERY_SEVERAL_CLUSTERS, "{name} belongs to cluster {id}, and {other} to cluster {what}",
    STEP("One of them has probably missed a restore, which gives a cluster a new ID. Find the side to keep, as in "
         "docs/troubleshooting/two-clusters.md. Stop orlop on the other side, and run `orlopctl recover` again."))
REFUSAL(RECOVERY_UNSEEN_MEMBER, "{name} is connected to {other}, which does not respond to this host at {url}",
    STEP("Run `orlopctl recover` on the host of {name}, which reaches {other}. Or let this host reach {url} "
         "(docs/troubleshooting/network.md), and run this again."))
REFUSAL(RECOVERY_QUORUM_RUNS, "{count} of {total} voters run, which is a quorum, but they have no leader",
    STEP("They can go on without a recovery. Start all other members, and check the network between them "
         "(docs/troubleshooting/network.md). Only if neither helps, stop all members except {name}, which has the "
         "newest data, and run `orlopctl recover` again."))
#define FREE_IT(then)                                                                                                  \
    STEP("Free or enlarge that disk, which loses nothing (docs/troubleshooting/disk-full.md). " then)                  \
    CHART("Enlarge the volume data-{name}, as in docs/deploy/helm.md#grow-the-volumes. " then)
REFUSAL(RECOVERY_HAS_LEADER_AND_FULL_DISK,
    "the disk of {name} is full, and {other} has a leader, so a recovery would split the cluster",
    FREE_IT("Writes that fail for lack of space then resume by themselves."))
REFUSAL(RECOVERY_QUORUM_NEEDS_SPACE,
    "{count} of {total} voters run, which is a quorum, but they elect no leader while the disk of {name} is full",
    FREE_IT("They then go on without a recovery. Only if you cannot, stop all members except {other}, which has the "
            "newest data on its disk, and run `orlopctl recover` again."))
REFUSAL(RECOVERY_NEEDS_SPACE, "the disk of {name} is full, and a recovery must write there",
    FREE_IT("Start every other member that still has its data, because a full member may lack many writes. Then run "
            "`orlopctl recover` again."))
#undef FREE_IT
REFUSAL(RECOVERY_OLD_MEMBER_RUNS, "the member {name} still runs at {url}, and has newer data than the backup",
    STEP("Without a quorum, run `orlopctl recover` there.")
    INIT("Run `orlopctl doctor` there. If it says that quorum is lost, run `orlopctl recover` there. Otherwise run "
         "`orlopctl token create` there, and `echo TOKEN | orlopctl join` here. To go back to the backup, follow "
         "docs/troubleshooting/point-in-time-recovery.md. To only test the backup, run this again with --rehearse."))

/* --- `orlopctl recover`, with its sources --- */

#define START_ALL "Start every member that still has its data, and run `orlopctl recover` again. "
#define NO_BACKUP "docs/operate/no-backup.md"
REFUSAL(RECOVERY_NO_DATA, "no usable data was found[: {reason}]",
    STEP(START_ALL "If one runs, check that --peer-urls names its peer port. For damaged data, use "
         "`orloputl recover DATA-DIR`. Only if no data is left, restore a backup.")
    INIT("Mount all disks, start the other servers, and run `orlopctl recover` again. If a lost server's disk is "
         "readable, run `orlopctl recover DIR`, with its /var/lib/orlop. If nothing is left, see " NO_BACKUP ".")
    CHART(START_ALL "Only if no volume has its data, restore the backup, as in docs/deploy/helm.md."))
#undef START_ALL
#define DAMAGED "{name} may have the newest writes, but its files are damaged"
#define BY_HAND "Stop all members, and run `orloputl recover DATA-DIR` on {name}, which first shows what is intact. To " \
                "give up its writes instead, stop only {name}, and run this again."
#define IN_POD  "Start the missing pods, which loses nothing. To give up its writes instead, delete its pod and its "  \
                "claim, and run `orlopctl recover` again."
REFUSAL(RECOVERY_NEWEST_IS_DAMAGED, DAMAGED,
    STEP(BY_HAND) CHART(IN_POD)
    INIT("Run `orlopctl recover` on {name}, which can rebuild them.[ This host can recover revision {revision}, so if "
         "the plan there keeps less, go on without {name}.] To go on without it, run `systemctl stop orlop` there, and "
         "run this again here."))
REFUSAL(RECOVERY_CLAIM_WAS_FALSE, "the files on this host reach only revision {revision}, and " DAMAGED,
    STEP(BY_HAND) CHART(IN_POD)
    INIT("Run `orlopctl recover` on {name}. Only if that sends you back here, compare the revision that it prints with "
         "{revision}. On the server with the higher one, or on either if they are equal, run "
         "`orlopctl recover {path}`. That path is the server's own data directory."))
#undef DAMAGED
#undef BY_HAND
#undef IN_POD
REFUSAL(RECOVERY_NEEDS_START, "the member on this host has the newest data, and its files are intact, but it does not run",
    STEP("Start it, and run `orlopctl doctor`.")
    INIT("Run `systemctl start orlop`. If the cluster still does not serve, run `orlopctl doctor`."))
REFUSAL(RECOVERY_NEEDS_STOP, "nothing was changed: the member on this host runs, and with --root no service is stopped",
    STEP("Stop the orlop process that you have started for this root; `pgrep -a orlop` lists it. Then run "
         "`orlopctl recover` again, with the same arguments."))
REFUSAL(RECOVERY_FILES_UNREAD, "{path} may have the newest writes, but cannot be read: {reason}",
    STEP("Correct what that error names, such as a permission or a mount (`findmnt -T {path}`), and run this again. Only if "
         "you cannot, give that data up. For another server's disk, run this again without {path} as an argument. For "
         "this host's own data, stop orlop, rename {path}, and run this again."))
#define ONLY_IF_LOST "Only to give up its writes, run this again with --ignore-backup."
REFUSAL(RECOVERY_BACKUP_UNREAD, "the backup[ in {url}] may have the newest writes, but cannot be read: {reason}",
    STEP("Mount its share or bring its bucket back, and run `orlopctl recover` again. " ONLY_IF_LOST)
    INIT("Mount its share or repair its bucket, and run this again. If it has moved, first run "
         "`orlopctl settings set --backup-target URL`. If it is corrupt or ambiguous, see "
         "docs/troubleshooting/all-servers-lost.md. " ONLY_IF_LOST))
#undef ONLY_IF_LOST
REFUSAL(RECOVERY_FOREIGN, "{path} holds the data of another cluster[, with the members {other}]",
    STEP("Check with `findmnt -T {path}` that you have mounted the right disk, or run this again without that "
         "directory as an argument."))
REFUSAL(RECOVERY_FORKED,
    "{name} (revision {revision}) and {other} (revision {count}) are of different histories, so each may have writes "
    "that the other lacks",
    STEP("Choose one, usually that with the later last write in the table above. Then run `orlopctl recover` again "
         "here, without the other. If that is a directory, omit its argument. If it is a member, stop it, and rename "
         "its data directory (usually /var/lib/orlop/data). If it is the backup, run this again with --ignore-backup."))
REFUSAL(RECOVERY_REACHES_LESS, "nothing was changed: the files reach only revision {revision}, which is less than planned",
    STEP("Run `orlopctl recover` again, for a new plan."))

/* --- a stopped member's files --- */

#define COMPARE                                                                                                        \
    "Otherwise compare their logs in `orlopctl recover`, by term and then by index. If this one is newer, stop the "   \
    "others, and run this again. If not, run `orlopctl recover --yes`."
REFUSAL(RECOVERY_OTHER_RUNS, "another member runs, and may have newer data than this one's term {what} and index {count}",
    STEP("If the others have quorum, remove this member and add it again. " COMPARE)
    INIT("If Kubernetes still accepts changes, run `systemctl start orlop` here, and this member rejoins. Otherwise "
         "run `orlopctl recover` here, which compares all servers, and first shows its plan."))
#undef COMPARE
REFUSAL(RECOVERY_NOT_NEEDED, "{name} is a cluster of one already, and its files are intact",
    STEP("Start it, and check it with `orlopctl doctor`. If this is the disk of a lost server that init had set up, "
         "run `orlopctl recover {path}` instead, which names the next step.")
    INIT("Run `systemctl start orlop`."))
REFUSAL(RECOVERY_QUORUM_WOULD_RUN, "with this member, {count} of {total} voters would run, which is a quorum",
    STEP("No recovery is needed yet: start this member, and run `orlopctl doctor`. Only if there is still no leader, "
         "run `orlopctl recover`. To recover from this member's files alone, stop all other members, and run this "
         "again."))
REFUSAL(RECOVERY_BACKUP_MAY_BE_NEWER, "nothing was changed, because the backup may have later writes",
    STEP("Make the backup readable, and run this again; the warning above says what is wrong with it. Only to give up "
         "its later writes, run this again with --ignore-backup; see docs/troubleshooting/single-server.md."))
#define BRING_BACK "Bring the backup back, and run this again; a share may be unmounted. "
#define RESTORE    "`orloputl backup restore --target URL --data-dir {path} --set-aside`"
#define IF_SERVED  "Without either, if the member worked until you stopped it, start it, and follow "                  \
                   "docs/troubleshooting/damaged-table.md. "
REFUSAL(RECOVERY_NEEDS_BACKUP, "{path} cannot be recovered without its backup[ in {url}][: {reason}]",
    STEP(BRING_BACK "If you have a copy, put it in the backup's place, and start the member. " IF_SERVED
         "Otherwise see " NO_BACKUP ".")
    INIT(BRING_BACK "If it is lost but you have a copy, run `orlopctl settings set --backup-target URL` with the "
                    "copy's address. " IF_SERVED
         "Otherwise run this again with --ignore-backup, to see what is left."))
REFUSAL(RECOVERY_NOTHING_LEFT,
    "nothing can be recovered from {path}: its database is corrupt or empty, the beginning of its WAL is lost, and no base "
    "backup is known to fit",
    STEP("Check that all disks are mounted. Otherwise replace the member if others have a quorum, or else restore a backup "
         "with " RESTORE ". Without one, see " NO_BACKUP ".")
    INIT("Mount all disks, and start the other servers. Then run `orlopctl recover` here, which takes their data, or "
         "the backup's. If it finds neither, see " NO_BACKUP "."))
#undef BRING_BACK
#undef RESTORE
#undef IF_SERVED
#undef NO_BACKUP
#undef REFUSAL
