/* What doctor finds on a server of `orlopctl init`. "Here" is that server. */

#define CAUSE  .hides_cluster = true, .is_local = true
#define REJOIN "run `orlopctl token create` on a server that works, and `echo TOKEN | orlopctl join` here"

/* --- this host's member --- */

CONDITION(HOST_LOST_SETTINGS, "settings_lost", BAD, SERVICE, "this host has a member's data, but has lost {path}",
    STEP("If other servers have the data, run `orlopctl token create` on one, and `echo TOKEN | orlopctl join` here. "
         "Otherwise run `orlopctl init --recover FILE`, with the recovery file. That is your copy of "
         "/etc/orlop/recovery.txt."), CAUSE)
CONDITION(HOST_NOT_SET_UP, "not_set_up", BAD, SERVICE, "no member responds on this host, and init has not set it up",
    STEP("If a member should run here, start it; to reach another, pass --endpoints. To replace a lost server, mount "
         "its disk, which may have the newest writes, and run `orlopctl init --recover FILE DIR` with the recovery file "
         "and that mount point. Without the disk, run `orlopctl init --recover FILE`. See "
         "docs/troubleshooting/all-servers-lost.md."), .is_local = true)
CONDITION(HOST_DISMISSED, "dismissed", BAD, SERVICE,
    "the cluster was recovered with new keys, or without this server, so its data is outdated",
    STEP("Run `orlopctl token create` on a member, and `echo TOKEN | orlopctl join` here. To take this server out "
         "instead, run `orlopctl leave --force`."), CAUSE)
CONDITION(HOST_REFUSED, "dismissed", BAD, SERVICE, "{reason}",
    STEP("Run `orlopctl token create` on a member, and `echo TOKEN | orlopctl join` here. To take this server out "
         "instead, run `orlopctl leave --force`."), CAUSE)
CONDITION(HOST_JUST_RESTORED, "starting", WARN, SERVICE, "the cluster was restored or recovered while doctor ran",
    STEP("Run `orlopctl doctor` again."), CAUSE)
CONDITION(HOST_IS_SOLE_COPY, "host_is_copy", BAD, SERVICE,
    "this host is a copy of the cluster's only member, which has run since the copy was made",
    STEP("This copy is outdated, so take it out with `orlopctl leave --force` here. If you want to move the server, "
         "stop the original, and make a new copy. Only if the original is lost, run `orlopctl recover` here "
         "instead."), CAUSE)
CONDITION(HOST_IS_COPY, "host_is_copy", BAD, SERVICE, "this host is a copy of a member that runs elsewhere",
    STEP("Run `orlopctl leave --force` here. It moves this copy's data aside. To add this host as a new server, then "
         "follow docs/operate/replace-member.md."), CAUSE)

#define STOPPED "the member on this host does not run[, and has no data in {path}][: {reason}]"
#define START   "[If the disk with {path} is not mounted, mount it first. ]Run `systemctl start orlop`. If it stops "  \
                "again, `journalctl -u orlop` says why, in the line at level fatal."
CONDITION(HOST_STOPPED, "not_running", BAD, SERVICE, STOPPED,
    STEP(START " To give up its data while the others have a quorum (Kubernetes still accepts changes), run "
               "`orlopctl leave --force`, and then `echo TOKEN | orlopctl join`, with the token that `orlopctl token "
               "create` prints on another server."), .hides_own = "member_down")
CONDITION(HOST_STOPPED_ALONE, "not_running", BAD, SERVICE, STOPPED, STEP(START), CAUSE)
#undef STOPPED
#undef START
CONDITION(HOST_BACKUP_UNREAD, "data_not_compared", BAD, SERVICE,
    "the backup in {url} may have the newest writes, but cannot be read: {reason}",
    STEP("Bring the backup back, or name its new place as --backup-target, and run this again. Only if it is lost for "
         "good, run this again with --backup-target none, which recovers without it. See "
         "docs/troubleshooting/all-servers-lost.md."), CAUSE)
CONDITION(HOST_DATA_UNREAD, "data_not_compared", BAD, SERVICE,
    "this host's data may be newer than the backup, but cannot be read: {reason}",
    STEP("To compare it, run `systemctl stop orlop`, mount all disks, and run this again. To restore the backup "
         "anyway, run this again with --history {history}. This host's data is then kept aside."), CAUSE)
CONDITION(HOST_DATA_UNRELATED, "data_not_compared", BAD, SERVICE,
    "this host's data (revision {revision}) and the backup (revision {other}) are of different histories, so each may have "
    "writes that the other lacks",
    STEP("Run `systemctl start orlop`, which keeps this host's data, and check whether your recent changes are there. "
         "If they are not, run `systemctl stop orlop`, and run this again with --history {history}. That restores the "
         "backup, and keeps this host's data aside."), CAUSE)
CONDITION(HOST_DISK_UNRELATED, "data_not_compared", BAD, SERVICE,
    "{name} (revision {revision}) and {other} (revision {count}) are of different histories, so each may have writes "
    "that the other lacks",
    STEP("Choose one, usually that with the later last write in the table above. To give up a directory, run this again "
         "without its argument. To give up the cluster's backup, run this again with --backup-target none. If both "
         "are on one disk, see docs/troubleshooting/all-servers-lost.md."), CAUSE)
CONDITION(HOST_NEEDS_NO_RECOVERY, "recovery_refused", BAD, OTHER,
    "the cluster has quorum: {name} has a leader, so a recovery would split it",
    STEP("To replace a member that is gone, follow the advice of `orlopctl doctor`. To replace all of the cluster's data "
         "with that in {path}, run `orlopctl restore --whole-cluster {path}`, which first shows its plan."), CAUSE)
CONDITION(HOST_OTHER_FOUNDER, "recovery_refused", BAD, OTHER,
    "the newest data is in a backup that {name} can read, and only one server may recover it",
    STEP("Run `orlopctl recover` on {name}; the other servers then rejoin by themselves. If that fails, run "
         "`systemctl stop orlop` there, and run this again here."), CAUSE)
CONDITION(HOST_LOST_ADDRESS, "address_lost", BAD, SERVICE, "the member runs, but this host no longer has its "
         "address {what}",
    STEP("Run `orlopctl join --address ADDRESS` here, with this host's new IP address."), CAUSE)
CONDITION(HOST_PEER_PORT_CLOSED, "peer_port_closed", BAD, SERVICE,
    "the member on this host runs, but does not respond on its peer port",
    STEP("Allow TCP port 2380 in this host's firewall (docs/troubleshooting/network.md), and read `journalctl -u orlop`."))
CONDITION(HOST_CLOCK_WRONG, "clock_wrong", BAD, SERVICE, "this host's clock says {time}, and that of {other} says {what}",
    STEP("Correct the clock that is wrong, with `timedatectl set-ntp true` or `timedatectl set-time DATE`, and run "
         "`orlopctl doctor` again. Until then these two refuse each other."), CAUSE)
CONDITION(HOST_WITHOUT_DATA, "no_data", BAD, SERVICE, "the only member has no data in {path}",
    STEP("Mount its disk. If the data is lost, run `orlopctl recover`, which first shows what the backup in {url} "
         "has. If the cluster has grown and runs elsewhere, " REJOIN "."), CAUSE)
CONDITION(HOST_GAVE_WAY, "site_down", BAD, SERVICE,
    "this server has set its data aside, because another server has newer data, and waits to rejoin that cluster",
    STEP("Start the other servers. If that does not help, run `orlopctl doctor` on one of them. Do not recover from this "
         "server: its data and its local backup are older."), CAUSE)
CONDITION(HOST_NOT_SERVING, "host_not_serving", WARN, SERVICE, "the cluster serves, but the member on this host does not",
    STEP("This is normal while it starts or catches up. If it lasts five minutes, check the network "
         "(docs/troubleshooting/network.md). If that is fine, replace this member's copy of the data: " REJOIN "."))

/* --- the servers --- */

#define RECOVER " Only if servers are lost for good, damaged, or rolled back, run `orlopctl recover`, which first "    \
                "shows its plan."
CONDITION(SITE_MOVED, "site_moved", BAD, SERVICE, "has the new address {what}, and finds no quorum",
    STEP("Start the other servers, and this one tells them its new address. If they have new addresses too, run "
         "`orlopctl token create` on any one server, and `echo TOKEN | orlopctl join` on each of the others, which "
         "keeps all data." RECOVER), CAUSE)
CONDITION(SITE_DOWN, "site_down", BAD, SERVICE, "no member serves: {count} of {total} run with intact or damaged data",
    STEP("First run `systemctl start orlop` on every server, with its disks mounted. If all run, follow "
         "docs/troubleshooting/network.md. If the cluster has moved, and works at other addresses, "
         REJOIN "." RECOVER),
    .hides = "quorum_lost no_member_list member_silent member_waits endpoint_down")
#undef RECOVER
#define TWO_CLUSTERS "there are two clusters: this server runs one from before the recovery, or from another recovery, " \
                     "and may take writes"
#define KEEP_ONE     STEP("Follow docs/troubleshooting/two-clusters.md now. You choose one side, and stop the other. " \
                          "Then you run `orlopctl token create` on the side that you keep, and `echo TOKEN | "         \
                          "orlopctl join` on each server of the other, which keeps its data aside.")
CONDITION(SERVER_OF_SECOND_CLUSTER, "two_clusters", BAD, SPLIT, TWO_CLUSTERS, KEEP_ONE)
CONDITION(FORMER_SERVER_SERVES, "two_clusters", BAD, SPLIT, TWO_CLUSTERS, KEEP_ONE, .is_local = true)
#undef TWO_CLUSTERS
#undef KEEP_ONE
CONDITION(SERVER_ABSENT, "server_absent", WARN, SERVICE, "has not rejoined since the cluster was restored",
    STEP("Run `systemctl start orlop` on that server, and it rejoins by itself. If it is permanently lost, run "
         "`orlopctl leave {name}`."))
CONDITION(SERVER_CANNOT_STORE, "settings_not_stored", WARN, OTHER,
    "cannot store settings, revocations or certificates: {reason}",
    STEP("On that server, `df -h /etc/orlop` shows whether the disk is full; then follow "
         "docs/troubleshooting/disk-full.md. Otherwise `journalctl -u orlop` names the file, which the user orlop must "
         "own. Until then it may accept revoked certificates."))
CONDITION(SERVER_CANNOT_RESTART, "settings_pending", WARN, OTHER,
    "keeps its old settings, because it would not start again: {reason}",
    STEP("Correct the setting or file that this error names. On that server, `orlopctl settings show` prints each "
         "setting, and the file that it is in. It then restarts by itself."))
CONDITION(SERVER_AWAITS_RESTART, "settings_pending", WARN, OTHER, "has not restarted with the new settings yet",
    STEP("Do not restart it: it restarts by itself once the cluster can do without it for a moment. Run "
         "`systemctl start orlop` on any server that doctor shows as down. Otherwise run `orlopctl doctor` again in "
         "five minutes."))
CONDITION(SERVER_HAS_OWN_SETTINGS, "settings_differ", WARN, OTHER,
    "has settings of its own, which were set without a quorum",
    STEP("`orlopctl settings show` on that server prints them. When the cluster has a quorum (Kubernetes accepts "
         "changes again), run `orlopctl settings set` there again, with the same values, to make them the cluster's."))
CONDITION(MIGRATION_WAITS, "migration_waits", BAD, SERVICE, "the migration from k3s waits for {other}",
    STEP("Run `echo TOKEN | orlopctl join` on each, with the token that init has printed (docs/migrate/from-k3s.md). "
         "If one is gone for good, run `orlopctl init --without NAME` here."), CAUSE)

/* --- files and k3s --- */

#define LOCAL .is_local = true
CONDITION(RECOVERY_FILE_STALE, "recovery_file_stale", WARN, OTHER,
    "the recovery file is stale: it is older than the last change of {what}",
    STEP("Run `orlopctl recovery-file`, and replace your copy. Keep it off the servers "
         "(docs/operate/backup.md#keep-the-recovery-file)."), LOCAL)
CONDITION(RECOVERY_FILE_HERE_STALE, "recovery_file_stale", WARN, OTHER,
    "{path} is stale: a newer one was written elsewhere[, after a change of {what}]",
    STEP("Run `orlopctl recovery-file` here, or delete that file."), LOCAL)
CONDITION(RECOVERY_FILE_OLDER, "recovery_file_older", NOTE, OTHER,
    "the recovery file still works, but is older than the last change of {what}",
    STEP("Run `orlopctl recovery-file`, and replace your copy (docs/operate/backup.md#keep-the-recovery-file). "
         "Otherwise k3s would lack those settings after a recovery."), LOCAL)
CONDITION(CERTIFICATES_UNCONFINED, "certificates_unconfined", WARN, OTHER,
    "authentication is disabled, so certificates that were confined open all keys: {what}",
    STEP("Run `orlopctl auth enable`, which locks out every client without a user "
         "(docs/operate/security.md#enable-authentication). Or revoke them with `orlopctl cert revoke NAME`."), LOCAL)
CONDITION(COMMENT_IN_VALUE, "comment_in_value", WARN, OTHER,
    "in member.env, the comment after the value of {flag} counts as part of that value",
    STEP("In {flags}, move the comment to a line of its own, or put quotes around a value that has a #. Then "
         "{restart}."), LOCAL)
CONDITION(COMMAND_UNFINISHED, "command_unfinished", WARN, OTHER,
    "an orlopctl command has not finished its changes to this host",
    STEP("If `pgrep -a orlopctl` lists it, wait. Otherwise it was interrupted: repeat the last command that changed "
         "this host, such as init, join, leave or upgrade. A second run does only what is left "
         "(docs/troubleshooting/init-or-join.md)."), LOCAL)
CONDITION(K3S_ELSEWHERE, "k3s_elsewhere", WARN, OTHER,
    "k3s on this host does not use this cluster, or has a datastore of its own",
    STEP("Run `orlopctl join` here. It repairs k3s's settings, or says what is in the way."), LOCAL)
CONDITION(K3S_TOKEN_ROTATED, "k3s_token", WARN, OTHER, "k3s runs with another server token than the one for its next start",
    STEP("If you have rotated the token, run `orlopctl settings set --k3s-token-file {path}` on that server, which "
         "reads the new one from k3s's own file. With or without a rotation, then run `systemctl restart k3s` on every "
         "server (docs/operate/k3s.md#rotate-the-k3s-token)."), LOCAL)
CONDITION(K3S_TOKEN_IGNORED, "k3s_token", NOTE, OTHER,
    "k3s ignores the token in its own settings, because the cluster has another one",
    STEP("Nothing fails now. When you add an agent, set its K3S_TOKEN to the content of "
         "/var/lib/rancher/k3s/server/token. To end this note, remove the token from this server's "
         "/etc/rancher/k3s/config.yaml, or K3S_TOKEN from k3s's service."), LOCAL)
CONDITION(K3S_KEY_UNDONE, "k3s_key", WARN, OTHER, "k3s has the setting secrets-encryption, but the restored data has no key",
    STEP("No Secret in that data is encrypted. Remove the setting on every server, also from "
         "/etc/rancher/k3s/config.yaml.d/orlop-common.yaml, and run `systemctl restart k3s` "
         "(docs/operate/k3s-encryption.md#go-back-to-before-secrets-encryption)."), LOCAL)
CONDITION(K3S_KEY_NEEDED, "k3s_key", WARN, OTHER,
    "the restored data has encrypted Secrets, and neither it nor this host has their key",
    STEP("Copy that key to {path}, from a server that has used it or from your own copy. Then run "
         "`systemctl restart k3s` (docs/operate/k3s-encryption.md#if-the-backup-lacks-the-key)."), LOCAL)
CONDITION(K3S_KEY_UNSAVED, "k3s_key", WARN, OTHER,
    "k3s has not stored the key of secrets-encryption in its data, so the backup lacks it",
    STEP("Copy {path} off this host, and keep it with the recovery file. Keep the setting, because k3s needs it to read "
         "the encrypted Secrets (docs/operate/k3s-encryption.md#if-the-backup-lacks-the-key)."), LOCAL)
CONDITION(K3S_BYPASSES, "k3s_bypasses", WARN, OTHER, "k3s cannot start with its present settings",
    STEP("It would not use orlop: {reason}. See docs/operate/k3s.md#settings-that-orlop-overrides."), LOCAL)
CONDITION(K3S_UNCHECKED, "k3s_unchecked", WARN, OTHER,
    "orlop can neither copy nor compare the settings of this k3s: {reason}",
    STEP("Correct the file that the reason names, and run `orlopctl doctor` again. Until then, compare "
         "/etc/rancher/k3s/config.yaml, and the flags in k3s's unit, with another server's (docs/operate/k3s.md)."), LOCAL)
CONDITION(K3S_AGENT, "k3s_agent", WARN, OTHER,
    "k3s's agent on this host reads {path}, which is for a server, and exits on its settings",
    STEP("[This host has both a k3s server, in {other}, and an agent, and can run only one. To keep the server, only "
         "run `systemctl disable --now k3s-agent`. Otherwise stop and disable the server's unit. ]To keep the agent, "
         "run `orlopctl join --k3s=false`, which needs no token here, and removes the file. Then run "
         "`systemctl restart k3s-agent`."), LOCAL)
CONDITION(K3S_AGENT_FIRST, "k3s_agent", WARN, OTHER,
    "this host runs k3s's agent, which would read {path} too, and exit on its settings for a server",
    STEP("To add only a member, repeat this command with --k3s=false. For a k3s server, uninstall the agent first "
         "(docs/operate/k3s.md#run-a-member-on-an-agent)."), LOCAL)
CONDITION(K3S_DATASTORE_MOUNTED, "k3s_datastore_mounted", BAD, OTHER,
    "{path} is a mount point, so the next boot would bring k3s's old datastore back",
    STEP("Follow docs/migrate/k3s-disks.md. Stop k3s, and mount that disk at /mnt/ssd instead, also in /etc/fstab or "
         "its mount unit. Run `cp -a /mnt/ssd/. {path}`, so that orlop finds k3s's data in the usual place. Leave k3s "
         "stopped, and repeat this command with --data-dir /mnt/ssd/orlop."), LOCAL)
CONDITION(K3S_DATASTORE_WILL_MOUNT, "k3s_datastore_mounted", BAD, OTHER,
    "{other} has the mount point {path}, so the next boot would bring k3s's old datastore back",
    STEP("That disk is not mounted now. If k3s works without it and has your latest objects, remove that mount from "
         "{other}, and repeat this command. Otherwise mount it, and follow docs/migrate/k3s-disks.md."), LOCAL)
CONDITION(K3S_HOOK_FAILED, "k3s_hook_failed", WARN, OTHER, "orlop's hook failed at k3s's last start",
    STEP("Search `journalctl -u k3s` for \"orlop's hook has failed\". The line before that has the error, such as a "
         "file that it cannot write. Correct that, and run `systemctl restart k3s`."), LOCAL)
CONDITION(K3S_EXITED, "k3s_exited", WARN, OTHER, "k3s has exited, and is not ready again",
    STEP("Read `journalctl -u k3s`. docs/troubleshooting/client-errors.md has the remedies for errors of its "
         "datastore. If orlop's init or join was interrupted, run it again. Then run `systemctl restart k3s`."), LOCAL)
CONDITION(K3S_NOT_READY, "k3s_not_ready", WARN, OTHER, "k3s is not ready, and has been starting for {duration}",
    STEP("A start normally takes less than a minute. After that, read `journalctl -u k3s`. If it says \"no matching key "
         "was found\", k3s cannot decrypt a Secret: follow docs/operate/k3s.md#if-k3s-does-not-become-ready."), LOCAL)
CONDITION(K3S_SLOW_FAILOVER, "k3s_slow_failover", NOTE, OTHER,
    "a failover of k3s's controllers takes two minutes until k3s has restarted on {other}",
    STEP("It was started as the only server, with long election periods. Once another server has joined, run "
         "`systemctl restart k3s` on {other} (docs/operate/k3s.md#leader-election)."), LOCAL)
CONDITION(K3S_SETTINGS_DIFFER, "k3s_settings_differ", WARN, OTHER,
    "k3s has started with other values than the cluster's for: {what}",
    STEP("Make these settings equal on all servers (docs/operate/k3s.md), and run `systemctl restart k3s` where they "
         "have changed. They are in /etc/rancher/k3s/config.yaml, in config.yaml.d beside it, or in k3s's "
         "service."), LOCAL)
#define WITHOUT_GATEWAY "k3s dials the members without the gateway, so its requests fail when another server loses power"
CONDITION(GATEWAY_UNUSED, "gateway_unused", WARN, OTHER, WITHOUT_GATEWAY,
    STEP("Run `systemctl restart k3s`. If this finding stays, read `journalctl -u orlop-gateway`."), LOCAL)
CONDITION(GATEWAY_MISSING, "gateway_unused", WARN, OTHER, WITHOUT_GATEWAY,
    STEP("On this server, run `orlopctl upgrade`, which adds the gateway of the release that is installed. Then run "
         "`systemctl restart k3s` here (docs/operate/upgrade.md)."), LOCAL)
#undef WITHOUT_GATEWAY
CONDITION(GATEWAY_FAILS, "gateway_fails", BAD, OTHER, "k3s reaches no member through its gateway: {reason}",
    STEP("Run `systemctl restart orlop-gateway`. If this finding stays, `journalctl -u orlop-gateway` has the error; a "
         "member that is down has its own finding."), LOCAL)
#undef LOCAL
#undef REJOIN
#undef CAUSE
