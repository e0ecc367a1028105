/* A member that does not respond on its ports: what it has published (admin/activity/activity.h), or why it has failed.
 * A failed start prints the same step. {path} is the data directory, and {other} a separate WAL directory. */

#define CAUSE .hides_cluster = true, .is_local = true
#define OWN   .hides_own = "member_down"

#define EARLIER "[ Only if it fails again, remove the cause of its earlier failure: {reason}.]"
#define STARTS  "the member on this host is starting[, and waits for {other}]"
#define WAIT                                                                                                           \
    STEP("Wait, and run `orlopctl doctor` again. Its log shows what it does." EARLIER)                                 \
    INIT("If it waits for a server, start that one. Otherwise wait a few minutes, and run `orlopctl doctor` again. "   \
         "`journalctl -u orlop` shows what it does." EARLIER)
CONDITION(HOST_STARTING, "starting", BAD, SERVICE, STARTS, WAIT, OWN)
CONDITION(HOST_STARTING_ALONE, "starting", BAD, SERVICE, STARTS, WAIT, CAUSE)
#undef STARTS
#undef WAIT
#define WAIT "Wait: it serves again when it has finished. `orlopctl doctor` shows how far it is."
CONDITION(HOST_HEALING, "healing", BAD, SERVICE,
    "the member on this host is healing its damaged files[: {percent}% done]",
    STEP(WAIT " A restart only begins the heal again." EARLIER)
    INIT(WAIT " To give the heal up, run `systemctl stop orlop`." EARLIER), CAUSE)
#undef WAIT
#undef EARLIER

#define STOPPED      "the member on this host does not run[: {reason}]"
#define REMOVE_CAUSE(init)                                                                                             \
    STEP("Remove that cause, start the member again, and run `orlopctl doctor`.")                                      \
    INIT("Correct what that error names; docs/troubleshooting.md lists the usual ones. Then run "                      \
         "`systemctl start orlop`." init)                                                                              \
    CHART("Remove that cause; the pod restarts by itself. Then run `orlopctl doctor`.")                                \
    EMBEDDED("Remove that cause, start its program again, and run `orlopctl doctor`.")
#define GIVE_UP_DATA "To give up its data while the others have a quorum (Kubernetes still accepts changes), run "     \
                     "`orlopctl leave --force`, and then `echo TOKEN | orlopctl join`, with the token that "           \
                     "`orlopctl token create` prints on another server."
CONDITION(HOST_FAILED, "not_running", BAD, SERVICE, STOPPED, REMOVE_CAUSE(" " GIVE_UP_DATA), OWN)
CONDITION(HOST_FAILED_ALONE, "not_running", BAD, SERVICE, STOPPED, REMOVE_CAUSE(""), CAUSE)
#undef REMOVE_CAUSE

#define CHECK_DISKS "Look for disk errors in `journalctl -k`. Mount any missing disk, and start the member again. "
#define RECOVER     "run `orloputl recover {path}[ --wal-dir {other}]`, which first shows what is intact."
#define BY_SCRIPT   "restore the backup, as in docs/deploy/helm.md."
#define NEW_VOLUME  "If the other pods have a quorum, delete this pod and its claim. Otherwise " BY_SCRIPT
CONDITION(HOST_DAMAGED_ALONE, "not_running", BAD, SERVICE, STOPPED,
    STEP(CHECK_DISKS "If it fails again, " RECOVER)
    INIT(CHECK_DISKS "If it fails again, run `orlopctl recover`, which first shows what is intact.")
    CHART("Check the volume. If it fails again, " BY_SCRIPT), CAUSE)
/* It may have peers. */
CONDITION(HOST_DAMAGED, "not_running", BAD, SERVICE, STOPPED,
    STEP(CHECK_DISKS "If it fails again, and other members have a quorum, remove the member and add it again. "
                     "Otherwise " RECOVER)
    INIT("Look for disk errors in `journalctl -k`, and mount any missing disk. Then run `systemctl start orlop`, and "
         "the member copies the data from the other servers. If it stops again, or they are down too, run "
         "`orlopctl recover`, which first shows its plan.")
    CHART("Check the volume. " NEW_VOLUME)
    EMBEDDED(CHECK_DISKS "If it fails again, and other members have a quorum, move the directory away, and start the "
                         "program. Otherwise " RECOVER), OWN)
CONDITION(HOST_DATA_LOST, "not_running", BAD, SERVICE, STOPPED,
    STEP("Mount any missing disk. If those files are lost, and other members have a quorum, remove the member and add it "
         "again. Otherwise restore a backup with `orloputl backup restore --target URL --data-dir {path} --set-aside`, "
         "which keeps the remaining files.")
    INIT("Files of its data are missing. Mount any missing disk, and run `systemctl start orlop`. If they are lost, "
         "and the cluster is down, run `orlopctl recover`. " GIVE_UP_DATA)
    CHART("Check the volume. " NEW_VOLUME), OWN)
CONDITION(HOST_AWAITS_BACKUP, "not_running", BAD, SERVICE,
    "the member on this host is damaged, and could not use its backup at its last start: {reason}",
    STEP("Bring the backup back, and start the member again: it then heals. Only if the backup is lost for good, " RECOVER)
    INIT("Bring the backup back, as in docs/troubleshooting/backup-fails.md: mount its share, or correct its place or "
         "credentials with `orlopctl settings set`. Then run `systemctl start orlop`, and the member heals. Only if "
         "the backup is lost for good, run `orlopctl recover`, which first shows what is left.")
    CHART("Bring the backup back, or correct the chart's values under backup. The member heals when its pod restarts. "
          "Delete no volume: it may have writes that the backup lacks. `orlopctl doctor` shows the heal."), CAUSE)
#undef CHECK_DISKS
#undef RECOVER
#undef BY_SCRIPT
#undef NEW_VOLUME
#undef GIVE_UP_DATA
#undef STOPPED
#undef OWN
#undef CAUSE
