#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/version.h"
#include "server/utl/stored_member.h"

enum { EXIT_BAD_ARGUMENTS = 128 }; /* as etcdutl */

/* --- what it can do ------------------------------------------------------------------------------------------------- */

static const struct flag common_flags[] = {
    {"write-out", 'w', FLAG_TEXT, "simple", "how results are printed: simple, json, fields, table"},
    {"timeout", 0, FLAG_DURATION, "10s", "how long to wait for a data directory in use; 0s: for ever"},
    {"help", 'h', FLAG_SWITCH, NULL, "say how a command is used"},
    {0},
};
static const struct flag restore_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the directory to make; without it NAME.etcd"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "a directory of its own for the raft log"},
    {"name", 0, FLAG_TEXT, "default", "the member's name"},
    {"initial-cluster", 0, FLAG_TEXT, "default=http://localhost:2380",
     "all members of the new cluster, as NAME=URL,NAME=URL"},
    {"initial-cluster-token", 0, FLAG_TEXT, "etcd-cluster", "what tells the new cluster from others"},
    {"initial-advertise-peer-urls", 0, FLAG_TEXT, "http://localhost:2380", "where the other members reach this one"},
    {"bump-revision", 0, FLAG_INT, "1000000000", "how far revisions jump; 0: they go on as in the file"},
    {"mark-compacted", 0, FLAG_SWITCH, "true", "compact all before the jump: watchers and caches begin anew"},
    {"skip-hash-check", 0, FLAG_SWITCH, NULL, "take a file without a right hash at its end"},
    {"initial-memory-map-size", 0, FLAG_INT, NULL, "for etcdutl's sake; without effect"},
    {0},
};
static const struct flag backup_list_flags[] = {
    {"target", 0, FLAG_TEXT, NULL, "where the backup is, as the server's --backup-target; needed"},
    {0},
};
static const struct flag backup_restore_flags[] = {
    {"target", 0, FLAG_TEXT, NULL, "where the backup is, as the server's --backup-target; needed"},
    {"revision", 0, FLAG_INT, NULL, "the state to restore, by its revision; without it the newest"},
    {"time", 0, FLAG_TEXT, NULL, "the state to restore, by its time"},
    {"cluster", 0, FLAG_TEXT, NULL, "the cluster's id, where several have their backups"},
    {0},
};
static const struct flag import_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the directory to make; needed"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "a directory of its own for the raft log"},
    {"from-wal-dir", 0, FLAG_TEXT, NULL, "the raft log's own directory in etcd, if it has one"},
    {0},
};
static const struct flag export_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the directory to read; needed"},
    {"wal-dir", 0, FLAG_TEXT, NULL, "its raft log's own directory, if it has one"},
    {"directory", 0, FLAG_SWITCH, NULL, "make a data directory for etcd, not a snapshot file"},
    {0},
};
static const struct flag check_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the raft log's own directory, if it has one"},
    {"skip-hash-check", 0, FLAG_SWITCH, NULL, "take a file without a right hash at its end"},
    {0},
};
static const struct flag hashkv_flags[] = {
    {"wal-dir", 0, FLAG_TEXT, NULL, "the raft log's own directory, if it has one"},
    {"rev", 0, FLAG_INT, NULL, "up to this revision; without it the newest"},
    {0},
};
static const struct flag defrag_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the member's data directory"},
    {0},
};
static const struct flag migrate_flags[] = {
    {"data-dir", 0, FLAG_TEXT, NULL, "the member's data directory"},
    {"target-version", 0, FLAG_TEXT, NULL, "the version of etcd that is to read the data, such as 3.6"},
    {"force", 0, FLAG_SWITCH, NULL, "for etcdutl's sake; without effect"},
    {0},
};

static const struct command commands[] = {
    {"snapshot", "COMMAND", "snapshot files", {NULL}, NULL, NULL},
    {"snapshot status",
     "FILE",
     "say what is in a snapshot file",
     {.utl = utl_status},
     .more = "Hash, revision, number of keys, size and version. `orloputl check` also looks at the hash at its end.\n"},
    {"snapshot restore",
     "FILE",
     "make a data directory of a snapshot file",
     {.utl = utl_restore},
     restore_flags,
     "The member begins a new cluster. For a cluster of several run it once for each of them, with the same FILE,\n"
     "--initial-cluster and --initial-cluster-token. Revisions jump, so that no client takes one of the new cluster "
     "for\n"
     "one of the old. member/snap/db of a data directory of etcd's is such a FILE, too, with --skip-hash-check.\n"},
    {"backup", "COMMAND", "continuous backups", {NULL}, NULL, NULL},
    {"backup list",
     "",
     "say what can be restored from a continuous backup",
     {.utl = utl_backup_list},
     backup_list_flags,
     "A line for each stretch of time without a gap.\n"},
    {"backup restore",
     "FILE",
     "make a snapshot file of any moment in a continuous backup",
     {.utl = utl_backup_restore},
     backup_restore_flags,
     "A time is 14:30, 2026-01-31T12:00:00Z, 10m (ago), now, or what `date` prints. A revision that was there twice "
     "needs\n"
     "a time, too. Beside FILE there must be room for the data twice.\n"},
    {"import",
     "ETCD-DIR",
     "make a data directory of a stopped etcd's",
     {.utl = utl_import},
     import_flags,
     "For the same member of the same cluster. Never start etcd on the old directory again.\n"},
    {"export",
     "TARGET",
     "write a stopped member's state for etcd",
     {.utl = utl_export},
     export_flags,
     "TARGET becomes a snapshot file of etcd's or, with --directory, a data directory that etcd starts from.\n"},
    {"check",
     "DIR|FILE",
     "say what is wrong with a data directory or a snapshot file",
     {.utl = utl_check},
     check_flags,
     "Reads all of it, orlop's or etcd's, and changes nothing.\n"},
    {"hashkv",
     "DIR|FILE",
     "hash the history of all keys, as the HashKV call does",
     {.utl = utl_hashkv},
     hashkv_flags,
     "A FILE is loaded into tables below $TMPDIR, or /var/tmp, for that.\n"},
    {"defrag", "", "nothing: space comes back by itself", {.utl = utl_defrag}, defrag_flags, NULL},
    {"migrate", "", "nothing: the data fits every version of etcd", {.utl = utl_migrate}, migrate_flags, NULL},
    PROGRAM_COMMANDS("orloputl"),
};

static const char *const etcdutls[] = {"completion", "defrag",   "hashkv",  "help",
                                       "migrate",    "snapshot", "version", NULL};

static const char *const of_servers[] = {"orlopctl snapshot save", "orlopctl adopt", NULL};

const struct program program = {
    .name = "orloputl",
    .purpose = "work on backup files and on the data directories of stopped members",
    .about = "It needs no server. What it makes appears whole or not at all.\n",
    .commands = commands,
    .flags = common_flags,
    .etcds = etcdutls,
    .elsewhere = of_servers,
    .lists_all = true,
    .manual = ".SH EXIT STATUS\n0: done. 1: refused or failed, with a line that says why. 128: wrong arguments. An "
              "interrupted "
              "run ends by its\nsignal.\n"
              ".SH EXAMPLES\n.EX\n"
              "orloputl import /var/lib/etcd \\-\\-data\\-dir /var/lib/orlop\n"
              "orloputl snapshot restore backup.db \\-\\-data\\-dir /var/lib/orlop\n"
              "orloputl check /var/lib/orlop\n.EE\n"
              ".SH SEE ALSO\n.BR orlop (8),\n.BR orlopctl (1)\n",
};

/* --- commands that have nothing to do ------------------------------------------------------------------------------- */

/* Both say so only of what is there. */
static err_t nothing_to_do(struct utl *u, const char *what)
{
    const char *dir = line_text(&u->line, "data-dir");
    err_t err;

    if (*dir == '\0')
        return utl_misused(u, "--data-dir is needed");
    err = stored_member_check(u, dir);
    if (err == OK)
        printf("Nothing to do: %s\n", what);
    return err;
}

err_t utl_defrag(struct utl *u)
{
    return nothing_to_do(u, "orlop gives space back by itself");
}

err_t utl_migrate(struct utl *u)
{
    const char *target = line_text(&u->line, "target-version");
    unsigned major, minor, own_major, own_minor;
    int end = 0;

    if (sscanf(target, "%u.%u%n", &major, &minor, &end) != 2 || target[end] != '\0')
        return utl_misused(u, "--target-version is needed, as MAJOR.MINOR: 3.6");
    if (sscanf(ETCD_VERSION, "%u.%u", &own_major, &own_minor) != 2 || major != own_major || minor < 5 ||
        minor > own_minor)
        return utl_misused(u, "--target-version %s: 3.5 to %s are possible", target, ETCD_VERSION_SHORT);
    return nothing_to_do(
        u, "orlop's data does not depend on the version of etcd, and `orloputl export` writes for the one that the "
           "cluster speaks");
}

/* --- a run ---------------------------------------------------------------------------------------------------------- */

/* The parent sees what ended us. */
static int end_by_signal(const struct utl *u)
{
    signal(u->signal, SIG_DFL);
    raise(u->signal);
    sigprocmask(SIG_UNBLOCK, &u->signals, NULL);
    return 128 + u->signal;
}

static int end(const struct utl *u, err_t err)
{
    if (err == OK)
        return fflush(stdout) == 0 ? 0 : 1;
    if (err == ERR_STOPPED && u->signal != 0) {
        fprintf(stderr, "Interrupted: nothing was changed.\n");
        return end_by_signal(u);
    }
    if (u->misused) {
        line_refuse(&u->line, u->report);
        return EXIT_BAD_ARGUMENTS;
    }
    fprintf(stderr, "Error: %s\n", u->report[0] != '\0' ? u->report : err_text(err));
    return 1;
}

static err_t run(struct utl *u)
{
    const struct command *c = u->line.command;
    bool wanted = *c->arguments != '\0'; /* all have one or none */

    if (u->line.arg_count != wanted)
        return utl_misused(u, wanted ? "%s needs %s" : "%s takes no arguments", c->name, c->arguments);
    u->lock_timeout_ms = line_ms(&u->line, "timeout");
    sigprocmask(SIG_BLOCK, &u->signals, NULL);
    return c->run.utl(u);
}

int main(int argc, char **argv)
{
    struct utl u = {0};
    err_t err;
    int status;

    umask(077); /* data is nobody else's business */
    sigemptyset(&u.signals);
    sigaddset(&u.signals, SIGINT);
    sigaddset(&u.signals, SIGTERM);
    sigaddset(&u.signals, SIGHUP);
    err = line_read(&u.line, argv + 1, (size_t)argc - 1, &u.arena, u.report, sizeof u.report);
    if (err == OK)
        err = program_run(&u.line, u.report, sizeof u.report);
    u.misused = err != OK && err != ERR_NOT_FOUND;
    status = end(&u, err == ERR_NOT_FOUND ? run(&u) : err);
    arena_deinit(&u.arena);
    return status;
}
