/* What fails or runs out on a member: disks, the quota, memory, descriptors and certificates. */

CONDITION(DISK_HANGS, "disk_hangs", BAD, SERVICE, "its disk is not completing writes",
    STEP("Look for disk errors in `journalctl -k` on that host, and follow docs/troubleshooting/disk-errors.md. The "
         "member resumes when the device that holds its WAL responds. Until then it counts as a failed member, even if "
         "it still serves clients, so restart no other member."))
CONDITION(LONG_REQUEST, "long_request", BAD, SERVICE, "writes wait while it applies one {what}",
    STEP("Wait, because writes resume when that request is done. Restart no member: it would apply the request again "
         "from its start. `orlopctl top --by client` shows who writes. A request that affects very many keys takes "
         "this long, so split it."))
CONDITION(DISK_FAILS, "disk_fails", BAD, SERVICE, "cannot write to its disk: {reason}",
    STEP("The next write may stop this member. Follow docs/troubleshooting/disk-errors.md, to repair or replace the "
         "disk; `journalctl -k` on that host shows its errors. Restart no other member before this one works again."))
CONDITION(FILES_UNAVAILABLE, "files_unavailable", BAD, SERVICE, "cannot use its files, so it rejects writes: {reason}",
    STEP("For a permission, give its data directory back to its user with `chown -R USER DATA-DIR`; by default these "
         "are orlop and /var/lib/orlop/data. For too many open files, and for other causes, follow "
         "docs/reference/storage.md#shortages. The member then resumes with all its data."),
    .hides_own = "directory_moved")
/* Rows "by store" are for a disk of which the store itself takes much. Elsewhere, deleting keys would free too little. */
#define FREE_DISK(then)                                                                                                \
    STEP("Free the disk from other files, such as container images or logs, or enlarge the volume; "                   \
         "docs/troubleshooting/disk-full.md has the commands. Do not delete a backup. " then)                          \
    CHART("Enlarge the volume data-{name}, as in docs/deploy/helm.md#grow-the-volumes. " then)
#define SHRINK "[ Otherwise `orlopctl compaction {revision}` discards the history of overwritten and deleted keys.] "  \
               "If that frees too little, `orlopctl du --depth 2` shows what is large, and "                           \
               "docs/troubleshooting/nospace.md how to delete it."
#define SHRINK_STORE                                                                                                   \
    STEP("Enlarge the volume, or free it from other files (docs/troubleshooting/disk-full.md)." SHRINK)                \
    CHART("Enlarge the volume data-{name}, as in docs/deploy/helm.md#grow-the-volumes." SHRINK)
#define REJECTS_PUTS "its disk is nearly full, so this member rejects puts[ until {size} more is free]"
#define RESUMES      "It then accepts writes again. In a cluster, the other members accept them while a quorum has room."
#define FULL_HIDES   .hides_own = "disk_low alarm_nospace member_error read_times_out"
#define WHEN_FULL    "Writes are rejected when the disk is full."
CONDITION(DISK_FULL, "disk_full", BAD, OTHER, "its disk is full, so this member rejects writes", FREE_DISK(RESUMES),
    FULL_HIDES)
CONDITION(DISK_FULL_FOR_PUTS, "disk_full", BAD, OTHER, REJECTS_PUTS, FREE_DISK(RESUMES), FULL_HIDES)
CONDITION(DISK_FULL_BY_STORE, "disk_full", BAD, OTHER, REJECTS_PUTS, SHRINK_STORE, FULL_HIDES)
#define NEEDS_OTHERS "its disk is nearly full, so puts depend on the other members[ until {size} more is free]"
#define OTHERS_GO_ON "Until then, puts fail if another member stops or fills its disk too."
CONDITION(DISK_FULL_NEEDS_OTHERS, "disk_full", BAD, OTHER, NEEDS_OTHERS, FREE_DISK(OTHERS_GO_ON),
    FULL_HIDES)
CONDITION(DISK_FULL_BY_STORE_NEEDS_OTHERS, "disk_full", BAD, OTHER, NEEDS_OTHERS, SHRINK_STORE, FULL_HIDES)
CONDITION(DISK_FULL_SENDS_AWAY, "disk_full", BAD, OTHER,
    "its disk is full, so this member sends its clients to the others", FREE_DISK(OTHERS_GO_ON),
    FULL_HIDES)
CONDITION(DISK_FULL_AT_START, "disk_full", BAD, SERVICE, "its disk is full, so this member has not begun to serve",
    FREE_DISK("It then catches up by itself."))
CONDITION(DISK_LOW, "disk_low", WARN, OTHER, "only {size} of disk space is free", FREE_DISK(WHEN_FULL))
CONDITION(DISK_LOW_BY_STORE, "disk_low", WARN, OTHER, "only {size} of disk space is free, and its store has {total}",
    SHRINK_STORE)
CONDITION(WAL_DISK_LOW, "disk_low", WARN, OTHER, "only {size} is free on the disk of its WAL", FREE_DISK(WHEN_FULL))
CONDITION(DISK_FILLS, "disk_low", WARN, OTHER, "its disk will be full in {duration} at the present rate",
    FREE_DISK(WHEN_FULL))
#undef SHRINK
#undef SHRINK_STORE
#undef REJECTS_PUTS
#undef RESUMES
#undef FULL_HIDES
#undef WHEN_FULL
CONDITION(INODES_LOW, "inodes_low", WARN, OTHER, "its disk has {count} free inodes",
    STEP("`df -i` shows the inodes of each file system. Free some from other programs' files, such as container "
         "images (docs/troubleshooting/disk-full.md). Without any, writes fail."))
#define FASTER_DISK                                                                                                    \
    STEP("Use a dedicated SSD for the data directory, or only for the WAL: stop the member, move the files in member/wal " \
         "to a directory on the SSD, and start it with that as --wal-dir (docs/reference/storage.md#dedicated-disks).") \
    INIT("Stop other heavy users of that disk, or move the member's data to a dedicated SSD, with the commands in "    \
         "docs/operate/settings.md#move-the-data.")                                                                    \
    CHART("Use a faster storage class, or stop the other users of that disk (docs/concepts/slow-disks.md).")           \
    EMBEDDED("Move its directory to an SSD while the program is stopped, or stop the other users of that disk "        \
             "(docs/concepts/slow-disks.md).")
CONDITION(DISK_SLOW, "disk_slow", WARN, OTHER, "p99 WAL fsync latency is about {duration}; it should be below {other}",
    FASTER_DISK)
CONDITION(DISK_VERY_SLOW, "disk_slow", WARN, OTHER,
    "p99 WAL fsync latency is about {duration}: this disk is too slow, so requests can time out and leases expire",
    FASTER_DISK)
#undef FASTER_DISK
CONDITION(STORAGE_BEHIND, "storage_behind", WARN, OTHER,
    "RocksDB's flushes or compactions fell behind (level-0 files now: {total}). Seconds of slowed writes: {count} "
    "recently, the last one {duration} ago",
    STEP("`orlopctl top` shows who writes. Write less, or give this member more CPU or a faster disk. Or double its "
         "{--memory-budget}, such as from 64MiB to 128MiB, in {flags}, and {restart}."))

/* A recovery may refuse without the backup, and the member still has its keys only while it serves. */
#define HEALS(dump)                                                                                                    \
    "Keep the member running, and set no new backup target. It heals by itself from other members, or from a working " \
    "backup if its disk has room. Only if it is the sole member, and its backup is lost for good, follow "             \
    "docs/troubleshooting/damaged-table.md, which saves the keys with " dump " and says what that risks."
CONDITION(TABLES_DAMAGED, "tables_damaged", BAD, OTHER, "a table file is damaged: {reason}",
    STEP(HEALS("`orlopctl dump '' FILE`")) CHART(HEALS("`orlopctl dump ''`")))
#undef HEALS
CONDITION(TABLES_REPAIRED, "tables_repaired", NOTE, OTHER, "it has replaced a damaged database or WAL {count} time(s)",
    STEP("If `journalctl -k` on that host shows disk errors, follow docs/troubleshooting/disk-errors.md. If {log} says "
         "\"had lost its end\", the last writes before the damage may be lost, so repeat your changes from that time. "
         "A restart of the member clears this note."))
#define ROT_UNNOTICED                                                                                                  \
    STEP("Corruption of rarely read data would go unnoticed. Search {log} for \"cannot verify\", and `journalctl -k` " \
         "for disk errors. For a wrong file owner, give the files back to the member's user, and the check resumes "   \
         "by itself. For disk errors, follow docs/troubleshooting/disk-errors.md.")
CONDITION(TABLES_UNREADABLE, "tables_unverified", WARN, OTHER, "cannot verify its table files: {reason}", ROT_UNNOTICED)
CONDITION(TABLES_UNVERIFIED, "tables_unverified", WARN, OTHER, "its table files were last verified {duration} ago",
    ROT_UNNOTICED)
#undef ROT_UNNOTICED

/* Rows "with history" are for a member without --auto-compaction-at-quota. {count} is a quota that all disks have room for. */
#define RAISE    "Raise every member's quota, which loses nothing: set {--quota-backend-bytes}={count} in {flags}, "   \
                 "and {rollout}. "
#define DELETE   "`orlopctl du --depth 2` shows what is large, and docs/troubleshooting/nospace.md how to delete it."
#define COMPACT  "[Or see who wrote the history with `orlopctl du --history --depth 2`, and discard it with "          \
                 "`orlopctl compaction {revision}`. ]"
#define MORE     "If that frees too little, follow docs/troubleshooting/nospace.md."
#define NO_ROOM  STEP("A disk has no room for a larger quota. Free or enlarge it "                                     \
                      "(docs/troubleshooting/disk-full.md), and run `orlopctl doctor` again. Otherwise shrink the "    \
                      "store: " DELETE)
#define FOR_ETCD "If the disks have room, raise --quota-backend-bytes. " COMPACT "etcd returns the space only after "  \
                 "`orlopctl defrag --cluster`."
#define QUOTA(id, steps)                                                                                               \
    CONDITION(id, "quota_high", WARN, OTHER,                                                                           \
        "[the storage quota will be full in {duration} at the present rate; ]{percent} % of the storage quota is "     \
        "used", steps)
#define NOSPACE(id, steps)                                                                                             \
    CONDITION(id, "alarm_nospace", BAD, ALARM, "alarm NOSPACE: writes are rejected", steps, .hides = "quota_high")
QUOTA(QUOTA_HIGH, STEP(RAISE "Or shrink the store: " DELETE))
QUOTA(QUOTA_HIGH_WITH_HISTORY, STEP(RAISE COMPACT MORE) ETCD(FOR_ETCD))
QUOTA(QUOTA_HIGH_WITHOUT_ROOM, NO_ROOM)
NOSPACE(ALARM_NOSPACE, STEP(RAISE "Or shrink the store: " DELETE " The alarm then clears itself."))
NOSPACE(ALARM_NOSPACE_WITH_HISTORY,
    STEP(RAISE COMPACT MORE " The alarm then clears itself.")
    ETCD(FOR_ETCD " After either remedy, run `orlopctl alarm disarm`."))
NOSPACE(ALARM_NOSPACE_WITHOUT_ROOM, NO_ROOM)
NOSPACE(ALARM_NOSPACE_WITH_ROOM,
    STEP("Every member is well below its quota, so the cause is gone or it was set by hand. Run `orlopctl alarm disarm`."))
#undef FREE_DISK
#undef RAISE
#undef DELETE
#undef COMPACT
#undef MORE
#undef NO_ROOM
#undef FOR_ETCD
#undef QUOTA
#undef NOSPACE
#define MAKE_ROOM                                                                                                      \
    STEP("`orlopctl quota list` shows the rule, and `orlopctl top --by client` who writes. If that growth is "         \
         "intended, raise that rule's limit with `orlopctl quota set RULE --bytes SIZE`. For SIZE, type a size such "  \
         "as 500MiB, or a share of the storage quota such as 40%. Otherwise stop the writer, and delete its objects, " \
         "as in docs/operate/clients.md#stop-a-flood-of-kubernetes-objects.")
CONDITION(PREFIX_QUOTA_HIGH, "prefix_quota_high", WARN, OTHER,
    "{what} has used {percent} % of its quota, and refuses a write that does not fit", MAKE_ROOM)
CONDITION(PREFIX_QUOTA_FULL, "prefix_quota_full", WARN, OTHER,
    "{what} has used {percent} % of its quota, and takes no new keys", MAKE_ROOM)
#undef MAKE_ROOM
CONDITION(PREFIXES_UNCOUNTED, "prefixes_uncounted", WARN, OTHER,
    "the quota rules match too many prefixes, so new ones are not limited",
    STEP("`orlopctl quota list` names the rule. Add one with fewer stars, such as /app/*/ for /app/*/*/, with "
         "`orlopctl quota set NEW-RULE --bytes SIZE`. SIZE then limits all that is below one prefix, such as to 50%. "
         "End the old one with `orlopctl quota remove OLD-RULE` (docs/operate/clients.md#set-quotas-by-prefix)."))

CONDITION(CONNECTIONS_HIGH, "connections_high", WARN, OTHER, "its {count} connections are {percent} % of its limit",
    STEP("At the limit, new clients wait. Find the client with so many by `orlopctl top --by client`, and stop it "
         "(docs/operate/clients.md#stop-a-runaway-client). If all are needed, double {--memory-budget} in {flags}, and "
         "{restart}. The process's open file limit caps them too (docs/reference/limits.md)."))
CONDITION(FILES_HIGH, "files_high", WARN, OTHER, "{count} of {total} file descriptors are in use",
    STEP("Find the client with so many connections: `orlopctl top --by client`. Or raise LimitNOFILE in its systemd unit.")
    INIT("Find the client with so many connections: `orlopctl top --by client`. Or raise LimitNOFILE with "
         "`systemctl edit orlop`, and {restart}. docs/operate/clients.md#stop-a-runaway-client shows how to stop a "
         "client.")
    CHART("Find the client with so many connections: `orlopctl top --by client`. Or raise the open file limit of "
          "the container runtime.")
    EMBEDDED("Find what leaks descriptors in its program, with `ls -l /proc/PID/fd`, or raise that program's open "
             "file limit."))
CONDITION(SLOW_WATCHERS, "slow_watchers", NOTE, OTHER, "{count} of {total} watchers are behind",
    STEP("Their clients read slowly, or are catching up on history. If this lasts five minutes, "
         "`orlopctl top --by client` shows the clients, and docs/operate/clients.md#stop-a-runaway-client how to stop "
         "one."))
CONDITION(RECENT_REFUSALS, "recent_refusals", WARN, OTHER,
    "requests refused because of overload: {count} recently, the last one {duration} ago",
    STEP("Find the busy client with `orlopctl top --by client`, or in the member's log, and slow it down "
         "(docs/operate/clients.md#stop-a-runaway-client). Or double {--memory-budget}, such as from 64MiB to 128MiB, in {flags}, "
         "and {restart}."))
CONDITION(AUDIT_LINES_LOST, "audit_lines_lost", WARN, OTHER,
    "lines lost from its audit log: {count} recently, the last one {duration} ago",
    STEP("Read the reason in {log}. Check the permissions of the file that {--audit-log} names in {flags}, and the "
         "space and speed of its disk."))

#define RENEW                                                                                                          \
    STEP("Replace the certificate and key files (docs/deploy/operate.md#renew-certificates); no restart is needed. "   \
         "On a kubeadm host: `kubeadm certs renew NAME`.")                                                             \
    INIT("The member should have renewed it. If `timedatectl` on that server shows a wrong date, run "                 \
         "`timedatectl set-ntp true`. Otherwise search {log} for \"renew the certificates\", and remove the cause in " \
         "that line, such as a full disk. The member then renews it by itself.")                                       \
    CHART("Replace the certificate in the members' Secret (docs/deploy/helm.md); no restart is needed.")               \
    EMBEDDED("Replace the certificate and key files (docs/deploy/operate.md#renew-certificates); no restart is needed.")
CONDITION(CERTIFICATE_EXPIRES, "certificate_expires", WARN, OTHER, "{what}[ (--{flag})] expires in {duration}", RENEW)
CONDITION(CERTIFICATE_EXPIRED, "certificate_expired", BAD, OTHER, "{what}[ (--{flag})] has expired", RENEW)
#undef RENEW
#define ROTATE                                                                                                         \
    STEP("Rotate the CA: add a new CA certificate to the trusted CA files of all members and clients, reissue their "  \
         "certificates, then remove the old CA. If nothing depends on it any more, only remove it. "                   \
         "docs/deploy/cluster.md has the commands for certificates.")                                                  \
    INIT("Check that host's clock with `timedatectl`, because the cluster's CAs last for decades. If it is right, "    \
         "give the cluster new keys, as in docs/troubleshooting/stolen-keys.md.")
CONDITION(CA_EXPIRES, "certificate_expires", WARN, OTHER, "{what}[ (--{flag})] expires in {duration}", ROTATE)
CONDITION(CA_EXPIRED, "certificate_expired", WARN, OTHER, "{what}[ (--{flag})] has expired", ROTATE)
#undef ROTATE
#define RECONNECT ", and have the client reconnect with it. The member's log names all such clients."
#define REISSUE(first)                                                                                                 \
    STEP(first "Issue a new certificate (docs/deploy/cluster.md#create-the-certificates)" RECONNECT)                   \
    INIT(first "Issue a new certificate with `orlopctl cert issue CLIENT --dir NEW-DIR` "                              \
               "(docs/operate/security.md#let-a-client-in)" RECONNECT)
CONDITION(CLIENT_CERTIFICATE_EXPIRES, "client_certificate_expires", WARN, OTHER,
    "the certificate of {what} expires in {duration}[; {count} clients need a new one]", REISSUE(""))
CONDITION(CLIENT_CERTIFICATE_EXPIRED, "client_certificate_expired", WARN, OTHER,
    "the certificate of {what} has expired[; {count} clients need a new one]",
    REISSUE("Its new connections are refused. "))
#undef RECONNECT
#undef REISSUE
CONDITION(CRL_DIFFERS, "crl_differs", WARN, OTHER, "its CRL (--{flag}) lacks certificates that {other} has revoked",
    STEP("A revoked certificate still works on some members. Copy the newest list to the file that --{flag} names "
         "on every member (docs/reference/flags.md).")
    INIT("A revoked certificate still works there. The members exchange revocations by themselves, so if this lasts "
         "five minutes, read {log}, and check the network (docs/troubleshooting/network.md)."))
CONDITION(CANNOT_RESTART, "cannot_restart", WARN, OTHER, "{reason}",
    STEP("Do not restart this member: it still uses what it loaded earlier, but would not start again. Undo the last "
         "change to the named files, or copy valid ones over them (docs/deploy/operate.md#renew-certificates). Then "
         "run `orlopctl doctor` again."))
CONDITION(DIRECTORY_MOVED, "directory_moved", BAD, OTHER, "{reason}",
    STEP("It keeps serving, but a restart would not find its data. Move or mount the directory back, or restore its "
         "owner and mode (docs/reference/moved-directories.md). If the move is intended, set {--data-dir} to the new "
         "path in {flags}, and {restart}."))

/* Data that orlop has moved aside. It never deletes any. */
#define DELETE_KEPT(when)                                                                                              \
    STEP(when ", run `rm -r {path}` on that host.")                                                                    \
    CHART(when ", delete that directory from a pod with a shell that mounts the claim data-{name}.")
CONDITION(KEPT_DAMAGED, "kept_data", NOTE, OTHER, "keeps the damaged data from before a heal in {path}[ ({size})]",
    DELETE_KEPT("The member does not need it. Its disk may be failing, so check `journalctl -k` "
                "(docs/troubleshooting/disk-errors.md). When your data has looked complete for some "
                "days"), .is_local = true)
#define LOOK_INTO_KEPT                                                                                                 \
    "On that server, `orlopctl get '' --prefix --keys-only --snapshot {path}` lists its keys. To compare, run "        \
    "`orlopctl restore '' --prefix --only-missing --dry-run --snapshot {path}`. To bring one key back, run "           \
    "`orlopctl restore KEY --snapshot {path}` (docs/operate/old-data.md). "
#define RETURN_TO_KEPT                                                                                                 \
    "To return to all of it, which undoes all later writes, run `orlopctl restore --whole-cluster {path}`. "
CONDITION(KEPT_REPLACED, "kept_data", NOTE, OTHER,
    "keeps replaced data in {path}[ ({size})], which may have writes that the cluster lacks",
    DELETE_KEPT(LOOK_INTO_KEPT "When you need none of it")
    INIT(LOOK_INTO_KEPT RETURN_TO_KEPT "When you need none of it, run `rm -r {path}`."),
    .is_local = true)
CONDITION(KEPT_DIVERGED, "kept_data", WARN, OTHER,
    "had writes that the cluster lost after some servers were rolled back, and keeps them in {path}[ ({size})]",
    DELETE_KEPT(LOOK_INTO_KEPT "This is a problem for a day (docs/concepts/virtual-machines.md). If nothing is missing")
    INIT(LOOK_INTO_KEPT RETURN_TO_KEPT "If nothing is missing, run `rm -r {path}`. After a day, this is only a note "
         "(docs/concepts/virtual-machines.md)."),
    .is_local = true)
CONDITION(KEPT_RESTORED, "kept_data", NOTE, OTHER,
    "keeps the data from which the cluster was restored in {path}[ ({size})]",
    DELETE_KEPT("It only takes space, because the cluster began with all of its writes. When you no longer need this "
                "copy"), .is_local = true)
CONDITION(KEPT_MIGRATED, "kept_data", NOTE, OTHER,
    "keeps the datastore from before the migration in {path}[ ({size})], which lacks every later write",
    DELETE_KEPT("After embedded etcd, it also holds k3s's snapshots. When you need neither those nor a "
                "rollback"), .is_local = true)
CONDITION(KEPT_ETCD, "kept_data", NOTE, OTHER,
    "keeps etcd's files from before the last conversion in {path}[ ({size})], which lack every later write",
    DELETE_KEPT("A rollback to etcd does not need them; they can only undo a single member's conversion. When you no "
                "longer want that"), .is_local = true)
CONDITION(KEPT_EARLIER_ETCD, "kept_data", NOTE, OTHER,
    "keeps etcd's files from an earlier conversion in {path}[ ({size})]; a later conversion has kept other ones",
    DELETE_KEPT("They only take space, and no rollback uses them. Unless you want to read the data from that "
                "time"), .is_local = true)
CONDITION(KEPT_UNUSED, "kept_data", NOTE, OTHER,
    "does not use the data in {path}[ ({size})], which was put there by hand, and may have keys that the cluster lacks",
    STEP(LOOK_INTO_KEPT "To use all of it on an only member, stop that, and rename member to member.old, and {path} to "
         "member. For several members, see docs/deploy/recover.md. If nothing is missing, run `rm -r {path}`.")
    CHART(LOOK_INTO_KEPT "If nothing is missing, delete that directory from a pod with a shell that mounts the claim "
          "data-{name}."), .is_local = true)
CONDITION(KEPT_WAL, "kept_data", NOTE, OTHER, "keeps the WAL of replaced or damaged data in {path}[ ({size})]",
    DELETE_KEPT("It only takes space, and belongs to the kept directory with the same suffix, which another note "
                "names. When you have deleted that one"), .is_local = true)
CONDITION(KEPT_OTHER, "kept_data", NOTE, OTHER, "keeps files that an earlier member or command left in {path}[ ({size})]",
    DELETE_KEPT("No action is needed, because the cluster does not use them. They may hold old data or private keys. "
                "When you no longer want to return to that time"), .is_local = true)
#undef DELETE_KEPT
#undef LOOK_INTO_KEPT
#undef RETURN_TO_KEPT
CONDITION(KEPT_MORE, "kept_data", NOTE, OTHER, "keeps {count} more directories with unused data ({size})",
    STEP("No action is needed; they only take space. `orlopctl doctor` names them when you have deleted some of those "
         "that it lists now."), .is_local = true)
