/* The continuous backup. */

#define SNAPSHOTS "A member of this cluster runs etcd, which has no continuous backup. Until all run orlop, run "      \
                  "`orlopctl snapshot save FILE` on any one server, such as every hour "                               \
                  "(docs/operate/backup.md#save-a-snapshot)."
CONDITION(BACKUP_OFF, "backup_off", NOTE, BACKUP, "continuous backup is not configured",
    STEP("Start the members with --backup-target (docs/deploy/operate.md#back-up), or run "
         "`orlopctl snapshot save FILE` on a schedule.")
    INIT("Run `orlopctl settings set --backup-target URL`, with a bucket or a share. docs/operate/backup.md has "
         "examples.")
    CHART("Upgrade the release with the value backup.target or backup.existingClaim (docs/deploy/helm.md#back-up)."))
CONDITION(BACKUP_OFF_WITH_ETCD, "backup_off", NOTE, BACKUP, "continuous backup is not configured", STEP(SNAPSHOTS))
#define SAME_TARGET                                                                                                    \
    STEP("Give every member the same --backup-target and --backup-key-file, and check that the target is mounted "     \
         "(docs/troubleshooting/backup-fails.md).")                                                                    \
    CHART("Wait for any rollout. Then read {log}, and check that the pod reaches the target.")
#define SHARED_TARGET "Do not set the flag: this server takes the cluster's target by itself. If it has not after "    \
                      "five minutes, {restart}. If the finding stays, follow docs/troubleshooting/backup-fails.md."
CONDITION(BACKUP_OFF_ON_LEADER, "backup_target", BAD, BACKUP,
    "is the leader and has no --backup-target, so nothing is being backed up",
    SAME_TARGET INIT(SHARED_TARGET) ETCD(SNAPSHOTS))
CONDITION(BACKUP_FAILS_ON_FOLLOWER, "backup_target", BAD, BACKUP,
    "its backup is failing, although the leader's works: {reason}",
    SAME_TARGET
    INIT("Mount the share on that server, or repair its access to the bucket "
         "(docs/troubleshooting/backup-fails.md). `orlopctl settings show` names the target."))
#undef SAME_TARGET
CONDITION(BACKUP_PARTLY_OFF, "backup_partly_off", NOTE, BACKUP,
    "has no --backup-target, so the backup stops whenever it leads",
    STEP("Give it the other members' {--backup-target} in {flags}, and {restart}.")
    INIT(SHARED_TARGET) ETCD(SNAPSHOTS))
#undef SNAPSHOTS
#undef SHARED_TARGET
CONDITION(BACKUP_IS_LOCAL, "backup_is_local", NOTE, BACKUP,
    "the backup is on the members' own disks: it can undo a deletion, but does not survive the loss of all servers",
    STEP("Back up to a bucket or a share, with --backup-target s3://BUCKET/PREFIX or file:///mnt/share/orlop.")
    INIT("Run `orlopctl settings set --backup-target URL`, with a bucket (s3://BUCKET/PREFIX) or a share "
         "(file:///mnt/share/orlop)."))
CONDITION(BACKUP_SHARES_DISK, "backup_shares_disk", NOTE, BACKUP,
    "its backup target is on the same file system as its data directory",
    STEP("The loss of that disk loses both. If the target should be a mount, mount it. Otherwise move "
         "--backup-target to another disk or to S3 (docs/deploy/operate.md#back-up).")
    INIT("The loss of that disk loses both. If the target should be a mount, mount it. Otherwise choose another disk "
         "or a bucket, with `orlopctl settings set --backup-target URL`. docs/operate/backup.md shows both."))
CONDITION(BACKUP_OLD, "backup_old", BAD, BACKUP, "the newest backup is {count} minutes old",
    STEP("Newer writes would be lost with the cluster. Follow docs/troubleshooting/backup-fails.md, which begins with "
         "a test of the backup target."))
CONDITION(BACKUP_UNKNOWN, "backup_unknown", WARN, BACKUP, "no restorable backup is known",
    STEP("The first base backup may still be running, or the leader is etcd. If this lasts five "
         "minutes, follow docs/troubleshooting/backup-fails.md."))
CONDITION(BACKUP_PENDING, "backup_pending", UNKNOWN, BACKUP, "no restorable backup is known",
    STEP("The first base backup may still be running. Run `orlopctl doctor` again in a minute."))

/* The states of server/backup/health.h. A member reports its state by the name of the row, so these names stay. */
#define FAILING(id, steps) CONDITION(id, "backup_failing", BAD, BACKUP, "the continuous backup is failing: {reason}", steps)
FAILING(BACKUP_FAILING, STEP("The backup resumes when the cause is fixed. Check that its share is mounted, or that "
         "its bucket is reachable; docs/troubleshooting/backup-fails.md has the steps."))
FAILING(BACKUP_BAD_SETTINGS,
    STEP("Correct the backup's flags (docs/deploy/operate.md#back-up).")
    INIT("Correct the backup's settings with `orlopctl settings set`; `orlopctl settings show` prints them. "
         "docs/operate/backup.md has examples."))
FAILING(BACKUP_UNMOUNTED,
    STEP("Mount it on that host, with `mount -a` if /etc/fstab lists it. If you have unmounted it for good, give "
         "--backup-target a new directory.")
    INIT("Mount it on that server, with `mount -a` if /etc/fstab lists it. If you have unmounted it for good, name a "
         "new directory with `orlopctl settings set --backup-target URL`. See "
         "docs/troubleshooting/backup-fails.md#a-share."))
FAILING(BACKUP_TARGET_EMPTY,
    STEP("Mount its disk or share on that server, with `mount -a` if /etc/fstab lists it. Only if you have emptied it "
         "on purpose, begin a new backup there with `orloputl backup init`. docs/troubleshooting/backup-fails.md has "
         "the steps, also for a share that is lost."))
/* No member reports this one. A base backup would read the damaged table, which stops the member. */
FAILING(BACKUP_NEEDED_TO_HEAL,
    STEP("The member needs that backup to heal, so mount its share on this server, or make its bucket reachable "
         "(docs/troubleshooting/backup-fails.md). Do not change the backup target: a new backup would stop the member "
         "(docs/troubleshooting/damaged-table.md)."))
FAILING(BACKUP_FULL_IN_DOUBT,
    STEP("If the target is full, enlarge it, or move other files off it. No old backup is deleted while the backup is "
         "in doubt, which means that the newest one may be damaged. docs/troubleshooting/backup-fails.md has the "
         "steps, also for other causes."))
FAILING(BACKUP_FULL_AND_LOCKED,
    STEP("If the target is full, enlarge it, or allow deletions there: it refuses to delete the backups that have "
         "expired. docs/troubleshooting/backup-fails.md has the steps, also for other causes."))
FAILING(BACKUP_FULL,
    STEP("If the target is full, enlarge it: retention may delete nothing more. docs/troubleshooting/backup-fails.md "
         "also has other causes. Only if you cannot enlarge it, set a shorter {--backup-retention}, such as 3d, in "
         "{flags} for every member, and {rollout}. That gives up the oldest restore points.")
    INIT("If the target is full, enlarge it: retention may delete nothing more. docs/troubleshooting/backup-fails.md "
         "also has other causes. Only if you cannot enlarge it, set a shorter retention, such as 3d, with "
         "`orlopctl settings set`. That gives up the oldest restore points."))
FAILING(BACKUP_NOT_RESTORED,
    STEP("Compare the histories in `orloputl backup list --target {url} -w table`. If another one has writes that you "
         "need, restore it. Otherwise give this cluster a new, empty --backup-target.")
    INIT("The target also holds the backup of other data. `orloputl backup list -w table`, on any running server, "
         "shows when each ends. If this cluster lacks data that you expect, follow "
         "docs/troubleshooting/backup-histories.md. Otherwise give this cluster a new, empty target with "
         "`orlopctl settings set --backup-target URL`."))
FAILING(BACKUP_OTHER_KEY,
    STEP("Give all members the same --backup-key-file (docs/deploy/operate.md#back-up).")
    INIT("The servers exchange their keys by themselves, so if this lasts five minutes, check that they reach each "
         "other's port 2380 (docs/troubleshooting/network.md)."))
FAILING(BACKUP_OTHER_TARGET,
    STEP("Give all members the same --backup-target, and check that it is mounted (docs/troubleshooting/backup-fails.md).")
    INIT("Mount the same share on every server (docs/troubleshooting/backup-fails.md). `orlopctl settings show` "
         "names the target."))
FAILING(BACKUP_PLAIN_LEADER,
    STEP("Run orlop on the leader, with the --backup-target and --backup-key-file of this member "
         "(docs/deploy/operate.md#back-up).")
    INIT("The leader, which doctor names, runs etcd or has other backup settings. Finish the migration "
         "(docs/migrate/from-etcd.md), or compare `orlopctl settings show` on both servers."))
FAILING(BACKUP_PAUSED, STEP("Free space on the member's own disk (docs/troubleshooting/disk-full.md), until this "
                            "finding ends. The backup needs 5 % of that disk and at least 512 MiB, besides room for "
                            "two copies of the database."))
#undef FAILING
#define WARNING(id, steps) CONDITION(id, "backup_warning", NOTE, BACKUP, "backup: {reason}", steps)
WARNING(BACKUP_WARNING,
    STEP("`orloputl backup list --target {url}` shows what the target holds.")
    INIT("`orloputl backup list`, on any server, shows what the target holds. If this lasts five minutes, follow "
         "docs/troubleshooting/backup-fails.md."))
WARNING(BACKUP_EMPTIED, STEP("Check that the backup target is mounted, and that no other program deletes its files "
                             "(docs/troubleshooting/backup-fails.md)."))
WARNING(BACKUP_OLD_POINTS_LOST,
    STEP("Find what deletes the backup's files, such as a clean-up job (docs/troubleshooting/backup-fails.md). If the "
         "bucket has a lifecycle rule, it must keep objects for three times {--backup-retention}.")
    INIT("Find what deletes the backup's files, such as a clean-up job (docs/troubleshooting/backup-fails.md). If the "
         "bucket has a lifecycle rule, it must keep objects for three times the backup's retention, which is a "
         "week by default. `orlopctl settings show` prints any other value."))
WARNING(BACKUP_GAP,
    STEP("Later points are not affected. A gap from a recovery needs nothing. For any other, check for an outage of "
         "the target (docs/troubleshooting/backup-fails.md), and for a nearly full WAL disk "
         "(docs/troubleshooting/disk-full.md)."))
WARNING(BACKUP_SHORTENED,
    STEP("Free some space on that disk (docs/troubleshooting/disk-full.md), or back up to a bucket or a share "
         "(docs/operate/backup.md)."))
#undef WARNING
CONDITION(BACKUP_KEPT, "kept_data", NOTE, BACKUP, "the backup target keeps a history that has ended: {reason}",
    STEP("No action is needed: it is the backup from before a restore or recovery, and only takes space. It never "
         "expires. When you no longer want to restore a time from it, delete the named directories from the share or "
         "the bucket (docs/concepts/backups.md#several-histories)."), .is_local = true)

/* The target has a second history that nothing has replaced. {history} is this cluster's, and {other} that one. */
CONDITION(BACKUP_ROLLED_BACK, "backup_not_chosen", WARN, BACKUP,
    "a restore of this cluster would need --history: its history is {history}, but the backup also has history {other}, "
    "with writes up to {time} that this cluster lacks, as after a rollback",
    STEP("First run `orloputl backup log --target {url} --history {other}`, which only lists the other history's "
         "writes. To get them back, and undo all that this cluster has written since, restore all members with that "
         "--history. Otherwise this finding ends after --backup-retention.")
    INIT("Decide as in docs/troubleshooting/backup-histories.md. `orloputl backup log --history {other}` lists the "
         "other writes. To get them back, and undo all that this cluster has written since, run "
         "`orlopctl restore --whole-cluster --time now --history {other}` on any server. Otherwise this finding ends "
         "after the backup's retention, or with a new target: `orlopctl settings set --backup-target URL`."))
CONDITION(BACKUP_SECOND_WRITER, "backup_not_chosen", WARN, BACKUP,
    "a restore of this cluster would need --history: its history is {history}, but another cluster has written history "
    "{other} to the same target, last at {time}",
    STEP("Stop the cluster that you do not want. To keep both, give one of them a new, empty --backup-target "
         "(docs/troubleshooting/backup-histories.md).")
    INIT("Look for the other cluster, often a cloned VM. To keep this cluster, stop the other, or take a new target "
         "with `orlopctl settings set --backup-target URL`. To give this cluster's data up instead, run "
         "`orlopctl token create` on the other, and `echo TOKEN | orlopctl join` on every server of this one "
         "(docs/troubleshooting/backup-histories.md)."))
CONDITION(BACKUP_NOT_CHOSEN, "backup_not_chosen", WARN, BACKUP, "backup: {reason}",
    STEP("Follow docs/troubleshooting/backup-histories.md, to decide which history you need. To end this finding, give "
         "this cluster a new, empty --backup-target.")
    INIT("Follow docs/troubleshooting/backup-histories.md, to decide which history you need. A new, empty target ends "
         "this finding: `orlopctl settings set --backup-target URL`."))
