/* Why a data directory is refused (server/dir/state.h). {path} is the data directory, {other} the WAL directory, and
 * {reason} the evidence. start.inc has the steps for damaged files, which follow these. */

#define REFUSAL(id, text, steps) CONDITION(id, "directory_refused", BAD, OTHER, text, steps)

/* --- it has data where none is wanted --- */

#define ANOTHER "Repeat the command with a new or empty directory. "
REFUSAL(DIR_NOT_EMPTY, "{path} already exists and is not empty[{reason}]",
    STEP(ANOTHER "To use this one, first move {path}/member elsewhere, and delete nothing. If the member has a "
                 "separate WAL directory, move its files away too (docs/deploy/recover.md)."))
REFUSAL(DIR_HAS_OTHER_FILES, "the directory of {reason} already exists and is not empty",
    STEP("Repeat the command with a new or empty directory. Or move away all that `ls -A {path}` lists, and repeat "
         "it."))
REFUSAL(DIR_WAL_NOT_EMPTY, "{other} already exists and is not empty",
    STEP("The WAL needs an empty directory. Repeat the command with another one as {--wal-dir}. Or move away all that "
         "`ls -A {other}` lists, and repeat it."))
#undef ANOTHER

/* --- it has no member --- */

REFUSAL(DIR_NO_MEMBER, "{path} is not a data directory: it has no member, or its first start did not complete",
    STEP("Repeat the command with the path of a member's data directory, usually /var/lib/orlop/data. If the path is "
         "right, mount its disk; `findmnt -T {path}` shows which one is there now. If the member has never finished a "
         "start, there is no data to read."))
REFUSAL(DIR_NOT_OURS, "{path} is not a data directory: it has no member, but there is {reason}",
    STEP("Repeat the command with the member's data directory, which has a subdirectory named member, or with an empty "
         "directory. `ls -A {path}` lists what is in this one."))
REFUSAL(DIR_IS_MEMBER,
    "{path} is not a data directory: it holds the files of a member, such as {reason}, so no empty cluster is started",
    STEP("These files belong in a subdirectory named member. If {path} is named member, set {--data-dir} to its "
         "parent, in {flags} or in your command. Otherwise create {path}/member, and move all other files into it. "
         "Then try again (docs/reference/storage.md)."))
#define REPEAT "Repeat the restore or import command that was interrupted (docs/deploy/recover.md#restore-a-backup)."
#define RESTORE_AFTER_INIT "Repeat the restore or import command that was interrupted. If you do not know that "       \
                           "command, run `orlopctl recover`, which looks for the newest data, and first shows its "    \
                           "plan."
REFUSAL(DIR_NO_DATA_YET, "{path} has no data yet: a restore or an import was interrupted",
    STEP(REPEAT) INIT(RESTORE_AFTER_INIT))
REFUSAL(DIR_INTERRUPTED,
    "data directory {path} has no data, but it has {reason}, so no empty cluster is started: a restore or an import "
    "was interrupted",
    STEP(REPEAT " To start empty, delete {reason}.") INIT(RESTORE_AFTER_INIT))
#undef REPEAT
#undef RESTORE_AFTER_INIT
REFUSAL(DIR_ONLY_KEPT_DATA,
    "data directory {path} has no data in member, but it has {reason}, so no empty cluster is started. {what}",
    STEP("First look for a newer member directory or a backup (docs/deploy/recover.md). Stop orlop, delete any "
         "empty member directory, and rename the right data to member. To start empty, move that data out of the "
         "directory.")
    INIT("Run `mount -a`, in case a disk is missing. Start the other servers, and run `systemctl start orlop` here. If "
         "this member still does not start, run `orlopctl recover`, which first shows its plan."))

/* --- its member cannot run --- */

REFUSAL(DIR_OF_REMOVED_MEMBER, "the member in {path} {reason}",
    STEP("Move the directory away, and keep it: it may have writes that the cluster lacks. If the other members "
         "have no quorum, run `orlopctl recover` there. Then add the member again. Only if that cluster is lost for "
         "good, delete member/orlop.removed to use this old data.")
    INIT("Run `orlopctl token create` on a server that works, and `echo TOKEN | orlopctl join` here, which keeps this "
         "data aside."))
#define NO_PAIR   "the WAL in {other} and the data directory {path} do not belong together: {reason}"
#define FIND_PAIR "Mount all of this member's disks, with `mount -a`. If you have changed {--data-dir} or "            \
                  "{--wal-dir} in {flags}, set the earlier paths again (docs/reference/storage.md#dedicated-disks). "  \
                  "Then start the member."
REFUSAL(DIR_WAL_OF_OTHER, NO_PAIR, STEP(FIND_PAIR))
REFUSAL(DIR_WAL_WITHOUT_MEMBER, NO_PAIR,
    STEP(FIND_PAIR " If {path}/member/kv exists, but orlop.incarnation beside it is lost, first copy that file from "
                   "{other}."))
#define MOVE_WAL "With the member stopped, empty {other} by moving its files elsewhere. Then move the files of "       \
                 "{path}/member/wal into {other}, and start the member (docs/reference/storage.md#dedicated-disks)."
REFUSAL(DIR_WAL_IS_INSIDE, NO_PAIR ". This member's WAL is in {path}/member/wal",
    STEP(MOVE_WAL " Or, if you have just restored it, delete {path}/member and repeat the restore with --wal-dir {other}.")
    INIT(MOVE_WAL))
#undef MOVE_WAL
#undef NO_PAIR
#undef FIND_PAIR
REFUSAL(DIR_WAL_IS_MISSING, "the WAL in {other} is missing, but this member has run",
    STEP("Mount the WAL's disk; `findmnt -T {other}` shows which one is there now. If you have moved the .wal files, "
         "move them back. Then start the member. If they are lost, take the first row that fits in "
         "docs/troubleshooting.md."))
REFUSAL(DIR_WAL_IS_OUTDATED,
    "the WAL in {other} is an outdated copy: it does not list the last start or stop of {path}[{reason}]",
    STEP("Mount the disk of the WAL that was used then, or give {--wal-dir} that place "
         "(docs/reference/storage.md#dedicated-disks).")
    INIT("The WAL was probably moved, and this is the old copy. Delete neither. Run `mount -a` and "
         "`systemctl start orlop`. If this error returns, `find / -name '*.wal' -ls` shows the directory with the "
         "newest WAL. Set {--wal-dir} to it in {flags}, and start again (docs/reference/storage.md#dedicated-disks)."))
REFUSAL(DIR_IS_MIXED, "the member in {path} has files of two origins, because {reason} was copied over it",
    STEP("A copy needs an empty place. Move {path}/member away, and keep it. If the member has a separate WAL "
         "directory, move its files away too. Then copy or unpack the data again, and start the member "
         "(docs/deploy/recover.md).")
    INIT("Keep these files with `mv {path}/member {path}.mixed`. To put the cluster back to a snapshot, follow "
         "docs/troubleshooting/point-in-time-recovery.md. If no other server runs, `orlopctl recover` finds the newest data in the backup, "
         "and first shows its plan."))

/* --- etcd's files --- */

REFUSAL(DIR_OF_ETCD, "data directory {path} holds an etcd database (member/snap/db)",
    STEP("Convert it with `orloputl import {path} --data-dir NEW-DIR` (add --from-wal-dir if etcd had --wal-dir), "
         "and start orlop on NEW-DIR without etcd's --wal-dir.")
    INIT("To take over etcd's data, follow docs/migrate/from-etcd.md. Otherwise set {--data-dir} to this member's own "
         "directory in {flags}, and {restart}."))
/* A running etcd holds none of our locks. */
REFUSAL(DIR_MAY_RUN_ETCD, "{path} holds etcd's data",
    STEP("These files are never replaced, so repeat the command with another directory. To use this one, stop etcd if "
         "`pgrep -a etcd` lists it, rename {path} to keep its data, and repeat the command."))
REFUSAL(DIR_USED_BY_BOTH, "the member in {path} holds the files of both orlop and etcd",
    STEP("If a restored member was copied over it, move {path}/member away, and restore again. Otherwise etcd has "
         "run in orlop's data directory. If other members run orlop, remove this member and add it again. If not, "
         "run `orloputl import {path} --data-dir NEW-DIR`, and start orlop on NEW-DIR.")
    INIT("etcd has run in orlop's directory. Stop it if `pgrep -a etcd` lists it, and keep both programs' data with "
         "`mv {path}/member {path}.mixed`. Then run `systemctl start orlop`, and the member rejoins. If no other "
         "server runs, run `orlopctl recover`, which first shows its plan."))
#undef REFUSAL
