#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/managed/orloputl.h"
#include "base/encoding/printable.h"
#include "base/version.h"
#include "cmd/orloputl/utl.h"
#include "server/builder/stored_member.h"

/* --- what it can do ------------------------------------------------------------------------------------------------- */

static const struct flag common_flags[] = {
    {"write-out", 'w', FLAG_TEXT, "simple",
     "output format: simple, or where the command has them, json, fields or table"},
    {"timeout", 0, FLAG_DURATION, "10s", "how long to wait for a locked data directory; 0s: no limit"},
    {"help", 'h', FLAG_SWITCH, NULL, "show help for a command"},
    {0},
};
#define RESTORE_FLAGS                                                                                                  \
    {"raise-to-time", 0, FLAG_TEXT, NULL,                                                                              \
     "raise the revision to this time; default without --bump-revision: now, or the first start of several members"},  \
        {"drop-leases", 0, FLAG_SWITCH, NULL,                                                                          \
         "leave out all leases and their keys, such as locks; give it on every member"}
static const struct flag restore_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the data directory to create; default: NAME.etcd"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "a separate directory for the new WAL"},
    {"name", 0, FLAG_TEXT, "default", "the member's name"},
    {"initial-cluster", 0, FLAG_TEXT, "default=http://localhost:2380",
     "all members of the new cluster, as NAME=URL,NAME=URL"},
    {"initial-cluster-token", 0, FLAG_TEXT, "etcd-cluster", "a token that distinguishes the new cluster from others"},
    {"initial-advertise-peer-urls", 0, FLAG_TEXT, "http://localhost:2380", "this member's peer URLs"},
    {"bump-revision", 0, FLAG_INT, "1000000000", "how much to add to the revision; 0: keep it"},
    RESTORE_FLAGS,
    {"mark-compacted", 0, FLAG_SWITCH, "true", "compact at the new revision, so that watchers and caches resync"},
    {"skip-hash-check", 0, FLAG_SWITCH, NULL, "accept a file whose checksum is missing or wrong"},
    {"storage-format", 0, FLAG_TEXT, "auto", "2 stores large values once; auto: 2 for a single member, else 1"},
    {"initial-memory-map-size", 0, FLAG_INT, NULL, "ignored; accepted for compatibility with etcdutl"},
    {0},
};
#define BACKUP_TARGET_FLAGS                                                                                            \
    {"target", 0, FLAG_TEXT, NULL, "the server's --backup-target; default: that of this host's `orlopctl init`"},      \
        {"backup-target", 0, FLAG_TEXT, NULL, "the same as --target"},                                                 \
        {"root", 0, FLAG_TEXT, NULL, "the --root that `orlopctl init` or `join` was given"},                           \
        {"backup-key-file", 0, FLAG_TEXT, NULL, "the keys of an encrypted backup"},                                    \
        {"backup-s3-instance-role", 0, FLAG_SWITCH, NULL, "use the credentials of this EC2 instance's role for S3"}
static const struct flag backup_target_flags[] = {BACKUP_TARGET_FLAGS, {0}};
#define BUCKET_AS_OF_FLAG                                                                                              \
    {"bucket-as-of", 0, FLAG_TEXT, NULL,                                                                               \
     "read what a versioned bucket had received by this time, even if it was deleted or overwritten"}
static const struct flag backup_list_flags[] = {BACKUP_TARGET_FLAGS, BUCKET_AS_OF_FLAG, {0}};
static const struct flag backup_verify_flags[] = {
    BACKUP_TARGET_FLAGS,
    BUCKET_AS_OF_FLAG,
    {"since", 0, FLAG_TEXT, NULL, "check only the points from this time on, such as 7d"},
    {"max-age", 0, FLAG_DURATION, NULL, "fail if the newest point is older than this, such as 10m"},
    {"cluster", 0, FLAG_TEXT, NULL, "check only this cluster ID; default: all in the target"},
    {"allow-unencrypted", 0, FLAG_SWITCH, NULL, "with --backup-key-file, also accept objects that are not encrypted"},
    {0},
};
#define BACKUP_SOURCE_FLAGS                                                                                            \
    BACKUP_TARGET_FLAGS, BUCKET_AS_OF_FLAG,                                                                            \
        {"cluster", 0, FLAG_TEXT, NULL, "the cluster ID, if the target holds backups of several clusters"},            \
        {"history", 0, FLAG_TEXT, NULL, "one of several histories, by its ID in `backup list -w table`"},              \
        {"allow-diverged", 0, FLAG_SWITCH, NULL, "also use base backups from a member that had a CORRUPT alarm"},      \
        {"allow-unencrypted", 0, FLAG_SWITCH, NULL, "with --backup-key-file, also use objects that are not encrypted"}
static const struct flag backup_log_flags[] = {
    BACKUP_SOURCE_FLAGS,
    {"since", 0, FLAG_TEXT, NULL, "begin at this time, such as 2h or 14:30; default: the oldest point"},
    {"contains", 0, FLAG_TEXT, NULL, "only keys that contain this text"},
    {0},
};
static const struct flag backup_dump_flags[] = {
    BACKUP_SOURCE_FLAGS,
    {"revision", 0, FLAG_INT, NULL, "the revision to read; default: the newest"},
    {"time", 0, FLAG_TEXT, NULL, "the point in time to read"},
    {0},
};
static const struct flag backup_members_flags[] = {BACKUP_SOURCE_FLAGS, {0}};
#define MEMBER_FLAGS                                                                                                   \
    {"name", 0, FLAG_TEXT, NULL, "the member's name; this and the next three flags default as in the server"},         \
        {"initial-cluster", 0, FLAG_TEXT, NULL, "all members of the new cluster, as NAME=URL,NAME=URL"},               \
        {"initial-cluster-token", 0, FLAG_TEXT, NULL, "a token that distinguishes the new cluster from others"},       \
        {"initial-advertise-peer-urls", 0, FLAG_TEXT, NULL, "this member's peer URLs"}
static const struct flag backup_restore_flags[] = {
    BACKUP_SOURCE_FLAGS,
    {"revision", 0, FLAG_INT, NULL, "the revision to restore; default: the newest"},
    {"time", 0, FLAG_TEXT, NULL, "the point in time to restore"},
    {"users", 0, FLAG_TEXT, NULL, "then: also restore users, roles and quota rules; now: keep the newest (default)"},
    {"etcd-version", 0, FLAG_TEXT, NULL, "write FILE for this etcd, such as 3.6; default: the cluster version"},
    {"data-dir", 0, FLAG_TEXT, NULL, "create this data directory instead of FILE"},
    {"set-aside", 0, FLAG_SWITCH, NULL, "accept a --data-dir with data, and keep that in member.before-restore-N"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "a separate directory for the new WAL"},
    MEMBER_FLAGS,
    {"bump-revision", 0, FLAG_INT, NULL, "how much to add to the revision; default: past every revision in the target"},
    RESTORE_FLAGS,
    {0},
};
static const struct flag backup_test_flags[] = {
    BACKUP_TARGET_FLAGS,
    {"witness", 0, FLAG_SWITCH, NULL, "also test the conditional writes that a witness needs"},
    {"initial-cluster-token", 0, FLAG_TEXT, NULL, "fail if it holds the backup of a cluster with another token"},
    {0},
};
static const struct flag create_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the data directory to create (required)"},
    MEMBER_FLAGS,
    {0},
};
static const struct flag import_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the data directory to create (required)"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "a separate directory for the new WAL"},
    {"from-wal-dir", 0, FLAG_TEXT, NULL, "etcd's --wal-dir, if it had one"},
    {"drop-v2-data", 0, FLAG_SWITCH, NULL, "import even if etcd holds v2 keys, and leave those out"},
    {"from-endpoint", 0, FLAG_TEXT, NULL, "read a running kine at this http, https, unix or unixs URL"},
    {"cacert", 0, FLAG_TEXT, NULL, "the CA file that verifies kine's certificate"},
    {"cert", 0, FLAG_TEXT, NULL, "the client certificate file for kine"},
    {"key", 0, FLAG_TEXT, NULL, "the key file of --cert"},
    {"tls-server-name", 0, FLAG_TEXT, NULL, "the name in kine's certificate; default: the URL's host"},
    {"insecure-skip-tls-verify", 0, FLAG_SWITCH, NULL, "do not verify kine's certificate"},
    {"name", 0, FLAG_TEXT, NULL, "new cluster: the member's name; default: default"},
    {"initial-advertise-peer-urls", 0, FLAG_TEXT, NULL, "new cluster: its peer URLs; default: http://localhost:2380"},
    {"initial-cluster", 0, FLAG_TEXT, NULL, "new cluster: all members, as NAME=URL,NAME=URL; default: this one"},
    {"initial-cluster-token", 0, FLAG_TEXT, NULL, "new cluster: a token that distinguishes it from others"},
    {"bump-revision", 0, FLAG_INT, "1000000000", "new cluster: how much to add to the revision"},
    {0},
};
static const struct flag export_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the DIR to read (required)"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "the member's WAL directory, if it is separate"},
    {"directory", 0, FLAG_SWITCH, NULL, "write an etcd data directory instead of a snapshot file"},
    {"etcd-version", 0, FLAG_TEXT, NULL, "write for this etcd, such as 3.5; default: the cluster version"},
    {"disable-auth", 0, FLAG_SWITCH, NULL, "turn authentication off in the snapshot file; users and roles stay"},
    {"salvage", 0, FLAG_SWITCH, NULL,
     "if files are damaged or lost, export what is intact, as `recover` would keep it"},
    {"backup-key-file", 0, FLAG_TEXT, NULL, NULL /* the messages that need these two name them */},
    {"end-log", 0, FLAG_SWITCH, NULL, NULL},
    {0},
};
static const struct flag check_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the member's WAL directory, if it is separate"},
    {"skip-hash-check", 0, FLAG_SWITCH, NULL, "accept a file whose checksum is missing or wrong"},
    {0},
};
static const struct flag recover_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the member's WAL directory, if it is separate"},
    {"yes", 0, FLAG_SWITCH, NULL, "carry out the plan"},
    {"ignore-backup", 0, FLAG_SWITCH, NULL, NULL /* the refusal that needs it names it */},
    {0},
};
static const struct flag describe_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the member's WAL directory, if it is separate"},
    {0},
};
static const struct flag hashkv_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the member's WAL directory, if it is separate"},
    {"rev", 0, FLAG_INT, NULL, "hash up to this revision; default: the newest"},
    {0},
};
static const struct flag defrag_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the member's data directory"},
    {0},
};
static const struct flag migrate_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the member's data directory"},
    {"target-version", 0, FLAG_TEXT, NULL, "the etcd version that will read the data, such as 3.6"},
    {"force", 0, FLAG_SWITCH, NULL, "ignored; accepted for compatibility with etcdutl"},
    {0},
};

#define ABOUT_DIR                                                                                                      \
    "DIR is a stopped member's data directory, a server's /var/lib/orlop, or kept data such as\n"                      \
    "member.before-restore-1. It is not changed, and may be on a read-only mount.\n"
#define ABOUT_VERIFY_STATUS                                                                                            \
    "  10  a file is corrupt, or one of a base backup is missing\n"                                                    \
    "  11  log entries are missing; the message names the --since that passes\n"                                       \
    "  12  the newest point is older than --max-age or --since\n"                                                      \
    "  13  the key is missing or wrong\n"                                                                              \
    "  14  the target cannot be reached or read\n"                                                                     \
    "  15  the target holds no complete backup\n"
#define ABOUT_COPY "The newest part of its WAL is copied to $TMPDIR (default: /var/tmp), and replayed there.\n"
#define ABOUT_ZIP  "A zipped FILE is extracted in $TMPDIR (default: /var/tmp).\n"

static const struct command commands[] = {
    {"snapshot", "COMMAND", "snapshot files", {NULL}, NULL, NULL},
    {"snapshot status",
     "FILE",
     "show a snapshot file's hash, revision and size",
     {.utl = utl_status},
     .more = "Prints the hash, revision, key count, size and storage version. To verify the checksum, use `orloputl "
             "check`.\n" ABOUT_ZIP},
    {"snapshot restore",
     "FILE",
     "create a data directory from a snapshot file",
     {.utl = utl_restore},
     restore_flags,
     "The member starts a new cluster. For several members, run it once for each, with the same FILE,\n"
     "--initial-cluster and --initial-cluster-token. The revision is raised so that clients cannot mistake new\n"
     "revisions for old ones. With --skip-hash-check, FILE may be member/snap/db from an etcd data directory.\n"
     "If another member runs etcd, give every member the same --bump-revision.\n"
     "Only orlop can start on the result. For etcd, convert it with `orloputl export --directory`.\n" ABOUT_ZIP},
    {"backup", "COMMAND", "continuous backups", {NULL}, NULL, NULL},
    {"backup list",
     "",
     "list the time ranges that a backup can restore",
     {.utl = utl_backup_list},
     backup_list_flags,
     "Prints one line for each time range without a gap. With -w table it adds the history and how that began.\n"},
    {"backup verify",
     "",
     "check that every point of a backup can be restored",
     {.utl = utl_backup_verify},
     backup_verify_flags,
     "Reads every base backup and log segment that those points need, and compares them with their checksums. It\n"
     "changes nothing and needs no disk space. The exit status is 0, or else:\n" ABOUT_VERIFY_STATUS},
    {"backup restore",
     "[FILE]",
     "restore a point in time to a data directory or snapshot file",
     {.utl = utl_backup_restore},
     backup_restore_flags,
     "--time accepts 14:30, 2026-01-31T12:00:00Z, 10m (ago), now, or the output of `LC_ALL=C date`. If several\n"
     "histories have that revision or time, add --history. The output's disk needs twice the data size plus 200 MB.\n"
     "Users, roles, quota rules and authentication come from the newest point. Leases that have ended stay ended.\n"
     "With --data-dir, the member starts a new cluster. For several members, run it once for each with the same\n"
     "point, --initial-cluster and --initial-cluster-token, before you start any of them.\n"},
    {"backup log",
     "[PREFIX]",
     "list the changes of keys in a backup",
     {.utl = utl_backup_log},
     backup_log_flags,
     "Prints the time, revision, user, type and key of each change, the oldest first. The user is - without\n"
     "authentication, and when a lease expired. With -w json it adds the new and the previous value. To undo a\n"
     "change, restore the revision before it with `orlopctl restore --backup-target`.\n"
     "Times are accurate to 250 ms, so select a state by its revision: --time may give an earlier one.\n"
     "It replays the log in a temporary database in $TMPDIR (default: /var/tmp), so --since saves time.\n"},
    {"backup dump",
     "[PREFIX]",
     "print the keys of a point in time as JSON lines",
     {.utl = utl_backup_dump},
     backup_dump_flags,
     "`orlopctl load` imports the output. It needs a temporary database in $TMPDIR (default: /var/tmp).\n"
     "--time is accurate to 250 ms, and never gives a later state. For a change in `backup log`, use --revision.\n"},
    {"backup init",
     "",
     "let --auto-restore form a new cluster on an empty target",
     {.utl = utl_backup_init},
     backup_target_flags,
     "Members with --auto-restore wait while their target holds no backup, because it may not be mounted. Run this\n"
     "once for a new cluster. Its effect ends with the first base backup.\n"
     "On a host of `orlopctl init`, it lets the backup begin again in a directory that was emptied.\n"},
    {"backup test",
     "",
     "check that a target can be listed, written and read",
     {.utl = utl_backup_test},
     backup_test_flags,
     NULL},
    {"backup members",
     "",
     "print the last voters of every history, as NAME=URL",
     {.utl = utl_backup_members},
     backup_members_flags,
     NULL},
    {"backup keygen",
     "FILE",
     "create a key for encrypted backups",
     {.utl = utl_backup_keygen},
     .more = "FILE must not exist. Pass it to the server as --backup-key-file, or append it to a key file in use.\n"},
    {"backup keys",
     "",
     "show which keys a backup needs",
     {.utl = utl_backup_keys},
     backup_target_flags,
     "Prints each key's ID and status, how many objects need it, and the time of the newest one. A key with the\n"
     "status `unused` may be removed from the key file. Exit status 1: the key file lacks a key that is needed.\n"},
    {"create",
     "",
     "create the data directory of an empty cluster",
     {.utl = utl_create},
     create_flags,
     "The member can then always run with --initial-cluster-state=existing, and never forms a cluster by itself.\n"},
    {"import",
     "[SOURCE]",
     "create a data directory from the data of etcd, k3s, RKE2 or kine",
     {.utl = utl_import},
     import_flags,
     "SOURCE is not changed. It is one of these:\n"
     "  - A stopped etcd's data directory. The result is the same member of the same cluster, unless you give a\n"
     "    flag for a new cluster. Never start etcd on SOURCE again.\n"
     "  - state.db, the directory db/etcd or a snapshot (zipped or not) of a stopped k3s or RKE2. The result is a\n"
     "    new cluster, as with --from-endpoint. Keys keep their revisions, and their history is compacted.\n"
     "Reads data of etcd 3.5 and newer. orlop has no v2 API, so data with v2 keys requires --drop-v2-data.\n"},
    {"export",
     "TARGET",
     "convert a stopped member's data for etcd",
     {.utl = utl_export},
     export_flags,
     "TARGET becomes an etcd snapshot file or, with --directory, an etcd data directory for the same member.\n"
     "To roll back a cluster, stop and export all members before you start etcd, with the same --etcd-version.\n"
     "To roll back one member at a time, use `orlopctl adopt --back`.\n" ABOUT_DIR
     "The newest part of its WAL is copied to TARGET's disk meanwhile. --salvage rebuilds the member there.\n"},
    {"check",
     "DIR|FILE",
     "check a data directory or snapshot file for corruption",
     {.utl = utl_check},
     check_flags,
     "Reads all data, of orlop or of etcd, and changes nothing. Exit status 0 means that the data is "
     "intact.\n" ABOUT_DIR ABOUT_ZIP},
    {"recover",
     "DIR",
     "turn a stopped member into a cluster of one, after lost quorum or damage to its files",
     {.utl = utl_recover},
     recover_flags,
     "Without --yes it prints the member's term, index and revision, and the plan. Of several survivors, take the one\n"
     "with the highest term, then the highest index. `orlopctl recover` does that for you.\n"
     "If files are damaged, or the backup is ahead, it takes all that the database, the backup and the WAL reach\n"
     "without a gap, and keeps the old files as member.damaged-N.\n"
     "In a cluster with quorum, replace the member instead.\n"},
    {"describe",
     "DIR",
     "print a stopped member's cluster ID, revision and voters as JSON",
     {.utl = utl_describe},
     describe_flags,
     "It also has the term and the index of the WAL's last entry, and the SHA-256 of each value that k3s keeps below\n"
     "/bootstrap.\n" ABOUT_DIR ABOUT_COPY "A damaged member is rebuilt there.\n"},
    {"hashkv",
     "DIR|FILE",
     "hash the key history, as the HashKV RPC does",
     {.utl = utl_hashkv},
     hashkv_flags,
     ABOUT_DIR ABOUT_COPY "A FILE, zipped or not, is first loaded into a temporary database there.\n"},
    {"defrag", "", "no effect: disk space is reclaimed automatically", {.utl = utl_defrag}, defrag_flags, NULL},
    {"migrate", "", "no effect: use export --etcd-version", {.utl = utl_migrate}, migrate_flags, NULL},
    PROGRAM_COMMANDS("orloputl"),
};

static const char *const etcdutls[] = {"completion", "defrag",   "hashkv",  "help",
                                       "migrate",    "snapshot", "version", NULL};

static const char *const of_servers[] = {"orlopctl snapshot save", "orlopctl adopt", NULL};

static const struct program orloputl = {
    .name = "orloputl",
    .purpose = "work on backup files and on the data directories of stopped members",
    .about = "It needs no running server. A command that fails or is interrupted leaves no partial output.\n",
    .commands = commands,
    .flags = common_flags,
    .etcds = etcdutls,
    .elsewhere = of_servers,
    .lists_all = true,
    .manual = ".SH EXIT STATUS\n0: success. 1: failure, with a message that gives the reason. 128: invalid arguments.\n"
              "backup verify also has 10 to 15. An interrupted run is terminated by its signal.\n"
              ".SH EXAMPLES\n.EX\n"
              "orloputl import /var/lib/etcd \\-\\-data\\-dir /var/lib/orlop/data\n"
              "orloputl snapshot restore backup.db \\-\\-data\\-dir /var/lib/orlop/data\n"
              "orloputl check /var/lib/orlop/data\n.EE\n"
              ".SH SEE ALSO\n.BR orlop (1),\n.BR orlopctl (1)\n",
};

/* --- commands that have nothing to do ------------------------------------------------------------------------------- */

/* Both say so only of what is there. */
static err_t nothing_to_do(struct utl *u, const char *what)
{
    const char *dir = u->options.data_dir;
    struct data_dir *opened = NULL;
    err_t err;

    if (*dir == '\0')
        return utl_misused(u, "--data-dir is required");
    err = data_dir_open(&(struct data_dir_options){.data_dir = dir, .read_only = true}, u->task.report, &opened);
    if (err == OK)
        err = stored_member_check(&u->task, opened);
    data_dir_close(opened);
    if (err == OK && utl_wants_json(u))
        utl_print(u, &(struct utl_field){.json = "changed", .exact = "false"}, 1);
    else if (err == OK)
        printf("Nothing to do: %s\n", what);
    return err;
}

err_t utl_defrag(struct utl *u)
{
    return nothing_to_do(u, "orlop reclaims disk space automatically");
}

/* Reads a flag such as "3.6": an etcd version that orloputl can write for. */
static err_t version_flag(struct utl *u, const char *flag, unsigned *minor)
{
    const char *text = line_text(&u->line, flag);
    unsigned major, own_major, own_minor;
    int end = 0;

    if (sscanf(text, "%u.%u%n", &major, minor, &end) != 2 || text[end] != '\0')
        return utl_misused(u, "--%s requires a version as MAJOR.MINOR, such as 3.6", flag);
    if (!version_parse(ETCD_VERSION, &own_major, &own_minor) || major != own_major || *minor < UTL_OLDEST_MINOR ||
        *minor > own_minor)
        return utl_misused(u, "--%s %s is not supported: use 3.%d to %s", flag, text, UTL_OLDEST_MINOR,
                           ETCD_VERSION_SHORT);
    return OK;
}

err_t utl_read_etcd_version(struct utl *u)
{
    struct buf version = {0};
    unsigned minor;
    err_t err;

    if (!line_given(&u->line, "etcd-version"))
        return OK;
    err = version_flag(u, "etcd-version", &minor);
    if (err != OK)
        return err;
    buf_printf(&version, "3.%u.0", minor);
    u->task.etcd_version = arena_take_text(&u->task.arena, &version);
    return OK;
}

err_t utl_migrate(struct utl *u)
{
    unsigned minor;
    err_t err = version_flag(u, "target-version", &minor);

    if (err != OK)
        return err;
    return nothing_to_do(u, "orlop's data does not depend on an etcd version. To write data for an older etcd, use "
                            "`orloputl export --etcd-version`");
}

/* --- a run ---------------------------------------------------------------------------------------------------------- */

/* The parent sees what ended us. */
static int end_by_signal(const struct utl *u)
{
    signal(u->task.signal, SIG_DFL);
    raise(u->task.signal);
    sigprocmask(SIG_UNBLOCK, &u->task.signals, NULL);
    return 128 + u->task.signal;
}

static int end(const struct utl *u, err_t err)
{
    if (err == OK)
        return fflush(NULL) == 0 ? 0 : 1;
    if (err == ERR_STOPPED && u->task.signal != 0) {
        fprintf(stderr, "Interrupted: nothing was changed.\n");
        return end_by_signal(u);
    }
    if (u->misused && u->request == NULL) {
        line_refuse(&u->line, u->task.report);
        return ORLOPUTL_MISUSED;
    }
    printable_fprintf(stderr, "Error: %s\n", u->task.report[0] != '\0' ? u->task.report : err_text(err));
    if (u->request == NULL && u->run != utl_backup_verify) /* no other command documents a status of its own */
        return ORLOPUTL_FAILED;
    return (int)(u->failure ?: ORLOPUTL_FAILED);
}

err_t utl_find_source(struct utl *u, const char *given, struct data_source *out)
{
    const char *why = data_source_find(&u->task.arena, given, out);

    return why == NULL ? OK : utl_fail(u, ERR_CONFIG, "%s", why);
}

/* No command may delete a path that the command line or the request names. */
static void note_inputs(struct utl *u)
{
    const struct options *o = &u->options;
    const char *named[] = {o->argument, *o->data_dir != '\0' ? o->data_dir : NULL,
                           *o->wal_dir != '\0' ? o->wal_dir : NULL, u->backup.target};
    const char **inputs = arena_alloc(&u->task.arena, sizeof named + sizeof u->line.values);

    memcpy(inputs, named, sizeof named);
    memcpy(inputs + ARRAY_LEN(named), u->line.values, sizeof u->line.values);
    u->task.inputs = inputs;
    u->task.input_count = ARRAY_LEN(named) + LINE_FLAGS_MAX;
}

static err_t take_line(struct utl *u)
{
    const struct command *c = u->line.command;
    const bool wanted = *c->arguments != '\0'; /* all have one or none */
    const bool optional = *c->arguments == '[';

    if (optional && u->line.arg_count > 1)
        return utl_misused(u, "%s takes at most one argument", c->name);
    if (!optional && u->line.arg_count != wanted)
        return utl_misused(u, wanted ? "%s requires %s" : "%s takes no arguments", c->name, c->arguments);
    if (line_given(&u->line, "target") && line_given(&u->line, "backup-target"))
        return utl_misused(u, "pass only one of --target and --backup-target");
    u->backup = options_backup_of_line(&u->line);
    u->options = options_of_line(&u->line);
    u->run = c->run.utl;
    u->task.lock_timeout_ms = line_ms(&u->line, "timeout");
    return utl_check_format(u);
}

static err_t run(struct utl *u)
{
    note_inputs(u);
    sigprocmask(SIG_BLOCK, &u->task.signals, NULL);
    return u->run(u);
}

static err_t run_words(struct utl *u, char **words, size_t count)
{
    err_t err;

    if (count == 2 && strcmp(words[0], "call") == 0)
        return utl_call_read(u, words[1]) ?: run(u);
    err = line_read(&u->line, words, count, &u->task.arena, u->task.report, sizeof u->task.report)
              ?: program_run(&u->line, u->task.report, sizeof u->task.report);
    u->misused = err != OK && err != ERR_NOT_FOUND;
    return err == ERR_NOT_FOUND ? take_line(u) ?: run(u) : err;
}

int utl_main(int argc, char **argv)
{
    struct utl u = {0};
    struct sigaction hangup;
    int status;

    program = orloputl;
    umask(077); /* data is nobody else's business */
    sigemptyset(&u.task.signals);
    sigaddset(&u.task.signals, SIGINT);
    sigaddset(&u.task.signals, SIGTERM);
    if (sigaction(SIGHUP, NULL, &hangup) != 0 || hangup.sa_handler != SIG_IGN) /* as under nohup */
        sigaddset(&u.task.signals, SIGHUP);
    status = end(&u, run_words(&u, argv + 1, (size_t)argc - 1));
    if (u.results != NULL) /* its buffer is in the arena */
        fclose(u.results);
    arena_deinit(&u.task.arena);
    return status;
}
