/* What fails or runs out on a member: disks, the quota, memory, descriptors and certificates. */

CONDITION(DISK_HANGS, "disk_hangs", BAD, SERVICE, "its disk is not completing writes",
    STEP("Check the device that holds its WAL, and the kernel log. The member resumes when the disk responds. Until then "
         "it counts as a failed member, even if it still serves clients, so restart no other member."))
CONDITION(LONG_REQUEST, "long_request", BAD, SERVICE, "writes wait while it applies one {what}",
    STEP("Wait, because writes resume when that request is done. Restart no member: it would apply the request again "
         "from its start. A short request takes this long when it affects very many keys, so delete large ranges in parts."))
CONDITION(DISK_FAILS, "disk_fails", BAD, SERVICE, "cannot write to its disk: {reason}",
    STEP("The next write may stop this member. Read the kernel log, repair the file system, and restart the member. "
         "Restart no other member before that."))
CONDITION(DISK_FULL, "disk_full", BAD, OTHER, "its disk is full, so this member rejects writes",
    STEP("Enlarge the volume, or move other files to another disk, and it accepts writes again. Do not delete a backup. "
         "In a cluster, the other members accept writes while a quorum has room.")
    CHART("Enlarge the volume data-{name}, and it accepts writes again. While a quorum has room, the other members accept "
          "them."),
    .hides_own = "disk_low")
#define FREE_KEYS                                                                                                      \
    "Delete keys with `orlopctl del --prefix PREFIX`, and run doctor again. If keys were already deleted or "          \
    "overwritten, `orlopctl compaction {revision}` frees their space, and discards the history. "
CONDITION(DISK_FULL_FOR_PUTS, "disk_full", BAD, OTHER,
    "its disk is nearly full, so this member rejects puts[; it keeps the last {size} for deletes and compactions]",
    STEP(FREE_KEYS "Or enlarge the volume.")
    CHART(FREE_KEYS "Or enlarge the volume data-{name}."),
    .hides_own = "disk_low")
#undef FREE_KEYS
#define FREE_DISK_SPACE                                                                                                \
    STEP("Free disk space or enlarge the volume. Writes are rejected when the disk is full.")                          \
    CHART("Enlarge the volume data-{name}. Writes are rejected when it is full.")
CONDITION(DISK_LOW, "disk_low", WARN, OTHER, "only {size} of disk space is free", FREE_DISK_SPACE)
CONDITION(WAL_DISK_LOW, "disk_low", WARN, OTHER, "only {size} is free on the disk of its WAL", FREE_DISK_SPACE)
CONDITION(DISK_FILLS, "disk_low", WARN, OTHER, "its disk will be full in {duration} at the present rate", FREE_DISK_SPACE)
#undef FREE_DISK_SPACE
/* The store itself takes more than is free. */
#define SHRINK_STORE                                                                                                   \
    "Run `orlopctl compaction {revision}`, which discards the history of overwritten and deleted keys. If that frees "  \
    "too little, delete keys and compact again, or enlarge the volume"
CONDITION(DISK_LOW_BY_STORE, "disk_low", WARN, OTHER, "only {size} of disk space is free, and its store has {total}",
    STEP(SHRINK_STORE ". Writes are rejected when the disk is full.")
    CHART(SHRINK_STORE " data-{name}. Writes are rejected when it is full."))
#undef SHRINK_STORE
CONDITION(INODES_LOW, "inodes_low", WARN, OTHER, "its disk has {count} free inodes",
    STEP("Delete other files on that file system; `df -i` shows the inodes. Without any, writes fail."))
#define FASTER_DISK                                                                                                    \
    STEP("Use a dedicated SSD for the data directory, or only for the WAL: stop the member, move the files in member/wal " \
         "to a directory on the SSD, and start it with that as --wal-dir.")                                            \
    INIT("Use a dedicated SSD: stop the member, move its data directory there, set ETCD_DATA_DIR in {flags}, and start "  \
         "it.")                                                                                                        \
    CHART("Use a faster storage class, or stop the other users of that disk.")                                         \
    EMBEDDED("Move its directory to an SSD while the program is stopped, or stop the other users of that disk.")
CONDITION(DISK_SLOW, "disk_slow", WARN, OTHER, "p99 WAL fsync latency is about {duration}; it should be below {other}",
    FASTER_DISK)
CONDITION(DISK_VERY_SLOW, "disk_slow", WARN, OTHER,
    "p99 WAL fsync latency is about {duration}: this disk is too slow, so requests can time out and leases expire",
    FASTER_DISK)
#undef FASTER_DISK
CONDITION(STORAGE_BEHIND, "storage_behind", WARN, OTHER,
    "RocksDB's flushes or compactions fell behind (level-0 files now: {total}). Seconds of slowed writes: {count} "
    "recently, the last one {duration} ago",
    STEP("Give this member more CPU, a faster disk or a larger --memory-budget, or write less: `orlopctl top` shows who "
         "writes."))

CONDITION(TABLES_DAMAGED, "tables_damaged", BAD, OTHER, "a table file is damaged: {reason}",
    STEP("No other member has a copy, and a read of that block may stop the member. Check the disk, stop the member, and "
         "run `orloputl recover {path}`.")
    INIT("Check the disk. With a working backup, and free space for a second database, it heals by itself. Otherwise run "
         "`systemctl stop orlop`, and `orlopctl recover`.")
    CHART("No other member has a copy, and a read of that block may stop the member. Check the disk, and restore the "
          "backup with the chart's script restore."))
CONDITION(TABLES_REPAIRED, "tables_repaired", NOTE, OTHER, "it has replaced a damaged database or WAL {count} time(s)",
    STEP("Its disk may be failing: check it, and read the kernel log. A restart of the member clears this note. Its log "
         "says if writes may be lost."))
#define ROT_UNNOTICED STEP("Corruption of rarely read data would go unnoticed. Read {log}.")
CONDITION(TABLES_UNREADABLE, "tables_unverified", WARN, OTHER, "cannot verify its table files: {reason}", ROT_UNNOTICED)
CONDITION(TABLES_UNVERIFIED, "tables_unverified", WARN, OTHER, "its table files were last verified {duration} ago",
    ROT_UNNOTICED)
#undef ROT_UNNOTICED

/* Rows "with history" are for a member without --auto-compaction-at-quota. */
#define DELETE_KEYS "Find large prefixes with `orlopctl du`, and delete keys with `orlopctl del --prefix PREFIX`."
#define COMPACT     "`orlopctl du --history` shows which keys wrote the history. " \
                    "Run `orlopctl compaction {revision}`, which discards the history. If that frees too little, find " \
                    "large prefixes with `orlopctl du`, delete keys, and compact again."
#define RAISE_QUOTA " Or raise --quota-backend-bytes in {flags}."
#define THEN_DISARM " If the alarm is still there ten seconds later, run `orlopctl alarm disarm`."
#define QUOTA_USED  "[the storage quota will be full in {duration} at the present rate; ]{percent} % of the storage quota is used"
#define NOSPACE     "alarm NOSPACE: writes are rejected"
CONDITION(QUOTA_HIGH, "quota_high", WARN, OTHER, QUOTA_USED, STEP(DELETE_KEYS RAISE_QUOTA))
CONDITION(QUOTA_HIGH_WITH_HISTORY, "quota_high", WARN, OTHER, QUOTA_USED,
    STEP(COMPACT " Or set --auto-compaction-at-quota, or raise --quota-backend-bytes.")
    ETCD(COMPACT " etcd returns the space only after `orlopctl defrag --cluster`."))
CONDITION(ALARM_NOSPACE, "alarm_nospace", BAD, ALARM, NOSPACE, STEP(DELETE_KEYS RAISE_QUOTA THEN_DISARM),
    .hides = "quota_high")
CONDITION(ALARM_NOSPACE_WITH_HISTORY, "alarm_nospace", BAD, ALARM, NOSPACE,
    STEP(COMPACT THEN_DISARM)
    ETCD(COMPACT " Then run `orlopctl defrag --cluster`, and `orlopctl alarm disarm`."),
    .hides = "quota_high")
CONDITION(ALARM_NOSPACE_OF_DISK, "alarm_nospace", BAD, ALARM, NOSPACE, STEP("Free space on its disk." THEN_DISARM),
    .hides = "quota_high")
CONDITION(ALARM_NOSPACE_WITH_ROOM, "alarm_nospace", BAD, ALARM, NOSPACE,
    STEP("Every member is well below its quota, so the cause is gone or it was set by hand. Run `orlopctl alarm disarm`."),
    .hides = "quota_high")
#undef DELETE_KEYS
#undef COMPACT
#undef RAISE_QUOTA
#undef THEN_DISARM
#undef QUOTA_USED
#undef NOSPACE
#define MAKE_ROOM \
    STEP("Delete keys there, or raise the quota. `orlopctl quota list` shows the rule, and `orlopctl top --by client` who " \
         "writes.")
CONDITION(PREFIX_QUOTA_HIGH, "prefix_quota_high", WARN, OTHER,
    "{what} has used {percent} % of its quota, and refuses a write that does not fit", MAKE_ROOM)
CONDITION(PREFIX_QUOTA_FULL, "prefix_quota_full", WARN, OTHER,
    "{what} has used {percent} % of its quota, and takes no new keys", MAKE_ROOM)
#undef MAKE_ROOM
CONDITION(PREFIXES_UNCOUNTED, "prefixes_uncounted", WARN, OTHER,
    "the quota rules match too many prefixes, so new ones are not limited",
    STEP("`orlopctl quota list` names the rule. Replace it by one that matches fewer prefixes."))

CONDITION(CONNECTIONS_HIGH, "connections_high", WARN, OTHER, "its {count} connections are {percent} % of its limit",
    STEP("At the limit, new clients wait. Raise --memory-budget or the open file limit, as its log says, or find the "
         "client with so many: `orlopctl top --by client`."))
CONDITION(FILES_HIGH, "files_high", WARN, OTHER, "{count} of {total} file descriptors are in use",
    STEP("Raise LimitNOFILE in its systemd unit, or find the client with so many connections.")
    CHART("Raise the open file limit of the container runtime, or find the client with so many connections.")
    EMBEDDED("Raise the open file limit of its program, or find what leaks descriptors there."))
CONDITION(SLOW_WATCHERS, "slow_watchers", NOTE, OTHER, "{count} of {total} watchers are behind",
    STEP("Their clients read slowly, or are catching up on history."))
CONDITION(RECENT_REFUSALS, "recent_refusals", WARN, OTHER,
    "requests refused because of overload: {count} recently, the last one {duration} ago",
    STEP("Its log names the client and the limit. Slow that client down, or raise --memory-budget."))
CONDITION(AUDIT_LINES_LOST, "audit_lines_lost", WARN, OTHER,
    "lines lost from its audit log: {count} recently, the last one {duration} ago",
    STEP("Check the permissions of --audit-log, and the space and speed of its disk."))

#define RENEW                                                                                                          \
    STEP("Replace the certificate and key files; no restart is needed. On a kubeadm host: `kubeadm certs renew NAME`.")    \
    INIT("A member renews its own certificates, so check its clock, and read {log}.")                                  \
    CHART("Replace the certificate in the members' Secret; no restart is needed.")                                     \
    EMBEDDED("Replace the certificate and key files; no restart is needed.")
CONDITION(CERTIFICATE_EXPIRES, "certificate_expires", WARN, OTHER, "{what}[ (--{flag})] expires in {duration}", RENEW)
CONDITION(CERTIFICATE_EXPIRED, "certificate_expired", BAD, OTHER, "{what}[ (--{flag})] has expired", RENEW)
#undef RENEW
#define ROTATE                                                                                                         \
    STEP("Rotate the CA: add a new CA certificate to the trusted CA files of all members and clients, reissue their "     \
         "certificates, then remove the old CA. If nothing depends on it any more, only remove it.")
CONDITION(CA_EXPIRES, "certificate_expires", WARN, OTHER, "{what}[ (--{flag})] expires in {duration}", ROTATE)
CONDITION(CA_EXPIRED, "certificate_expired", WARN, OTHER, "{what}[ (--{flag})] has expired", ROTATE)
#undef ROTATE
#define REISSUE "Issue a new certificate, and have the client reconnect with it. The member's log names all such clients."
CONDITION(CLIENT_CERTIFICATE_EXPIRES, "client_certificate_expires", WARN, OTHER,
    "the certificate of {what} expires in {duration}[; {count} clients need a new one]", STEP(REISSUE))
CONDITION(CLIENT_CERTIFICATE_EXPIRED, "client_certificate_expired", WARN, OTHER,
    "the certificate of {what} has expired[; {count} clients need a new one]",
    STEP("Its new connections are refused. " REISSUE))
#undef REISSUE
CONDITION(CRL_DIFFERS, "crl_differs", WARN, OTHER, "its CRL (--{flag}) lacks certificates that {other} has revoked",
    STEP("A revoked certificate still works on some members. Give every member the same list.")
    INIT("A revoked certificate still works there. The members exchange revocations by themselves, so if this lasts, "
         "read {log}."))
CONDITION(CANNOT_RESTART, "cannot_restart", WARN, OTHER, "{reason}",
    STEP("It keeps using the previous files, but would not start again. Correct the files."))
CONDITION(DIRECTORY_MOVED, "directory_moved", BAD, OTHER, "{reason}",
    STEP("It keeps serving, but a restart would not find its data. Move or mount the directory back. If the move is "
         "intended, stop the member, and start it with the new path."))

/* Data that orlop has moved aside. It never deletes any. */
#define DELETE_KEPT(when)                                                                                              \
    STEP(when ", run `rm -r {path}` on that host.")                                                                    \
    CHART(when ", delete that directory from a pod with a shell that mounts the claim data-{name}.")
CONDITION(KEPT_DAMAGED, "kept_data", NOTE, OTHER, "keeps the damaged data from before a heal in {path}[ ({size})]",
    DELETE_KEPT("Its disk may be failing, so check it. When you have found no write missing"), .is_local = true)
CONDITION(KEPT_REPLACED, "kept_data", NOTE, OTHER,
    "keeps replaced data in {path}[ ({size})], which may have writes that the cluster lacks",
    DELETE_KEPT("When you are sure that you need none of them")
    INIT("To return to that data, run `orlopctl restore --whole-cluster {path}` on that server. When you are sure that "
         "you will not, run `rm -r {path}` there."),
    .is_local = true)
CONDITION(KEPT_DIVERGED, "kept_data", WARN, OTHER,
    "had writes that the cluster lost when other servers were rolled back, and keeps them in {path}[ ({size})]",
    DELETE_KEPT("This is a problem for a day. When you are sure that you need none of them")
    INIT("To return to that data, run `orlopctl restore --whole-cluster {path}` on that server. When you are sure that "
         "you will not, run `rm -r {path}` there. This is a problem for a day."),
    .is_local = true)
CONDITION(KEPT_MIGRATED, "kept_data", NOTE, OTHER,
    "keeps the datastore from before the migration in {path}[ ({size})], which lacks every later write",
    DELETE_KEPT("When you no longer want to roll back to it"), .is_local = true)
CONDITION(KEPT_ETCD, "kept_data", NOTE, OTHER,
    "keeps etcd's files from before the last conversion in {path}[ ({size})], which lack every later write",
    DELETE_KEPT("A rollback to etcd does not need them; they can only undo a single member's conversion. When you no longer "
                "want that"), .is_local = true)
CONDITION(KEPT_EARLIER_ETCD, "kept_data", NOTE, OTHER,
    "keeps etcd's files from an earlier conversion in {path}[ ({size})]; a later conversion has kept other ones",
    DELETE_KEPT("No rollback uses them. Unless you need their old keys"), .is_local = true)
CONDITION(KEPT_UNUSED, "kept_data", NOTE, OTHER,
    "does not use the data in {path}[ ({size})], which was put there by hand, and may have keys that the cluster lacks",
    DELETE_KEPT("If this is the cluster's only member and it lacks keys, stop it, move the directory named member away, and "
                "give this one that name. If you do not need it"), .is_local = true)
CONDITION(KEPT_WAL, "kept_data", NOTE, OTHER, "keeps the WAL of replaced or damaged data in {path}[ ({size})]",
    DELETE_KEPT("When you delete that data"), .is_local = true)
CONDITION(KEPT_OTHER, "kept_data", NOTE, OTHER, "keeps files that an earlier member or command left in {path}[ ({size})]",
    DELETE_KEPT("They may hold keys, or the only copy of old writes. When you need neither"), .is_local = true)
#undef DELETE_KEPT
CONDITION(KEPT_MORE, "kept_data", NOTE, OTHER, "keeps {count} more such directories ({size})",
    STEP("They are named when you have deleted some of the others."), .is_local = true)
