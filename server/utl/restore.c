/* A member of a new cluster, with the state of a snapshot file. Every member of the cluster is
 * restored from the same file, each with its own name, and they find each other as those of any new
 * cluster do. */
#include <inttypes.h>
#include <string.h>

#include "server/server_boot.h"
#include "server/utl/new_member.h"
#include "server/utl/stored_member.h"

/* The settings as the server reads them, so that they mean the same. */
static err_t read_settings(struct utl *u, struct config **out)
{
    static char *const environment[] = {NULL};
    const struct {
        const char *flag, *value;
    } settings[] = {{"--name", line_text(&u->line, "name")},
                    {"--initial-cluster", line_text(&u->line, "initial-cluster")},
                    {"--initial-cluster-token", line_text(&u->line, "initial-cluster-token")},
                    {"--initial-advertise-peer-urls", line_text(&u->line, "initial-advertise-peer-urls")}};
    const char *argv[1 + 2 * ARRAY_LEN(settings)] = {"orlop"};
    struct config_exit exit;

    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        argv[1 + 2 * i] = settings[i].flag;
        argv[2 + 2 * i] = settings[i].value;
    }
    if (config_load(ARRAY_LEN(argv), (char *const *)argv, environment, out, &exit) == CONFIG_OK)
        return config_check_bootstrap(*out, u->report, sizeof u->report);
    if (exit.log_value != NULL)
        return utl_fail(u, ERR_CONFIG, "%s", exit.log_value);
    /* Behind its first line comes how the server is used. */
    return utl_fail(u, ERR_CONFIG, "%.*s", exit.err == NULL ? 0 : (int)strcspn(exit.err, "\n"), exit.err);
}

static err_t check_revision_flags(struct utl *u)
{
    int64_t bump = line_int(&u->line, "bump-revision");
    bool mark = line_has(&u->line, "mark-compacted");

    if (bump < 0)
        return utl_misused(u, "--bump-revision must be positive");
    if (bump > 0 && !mark)
        return utl_misused(u, "--mark-compacted is required if --bump-revision > 0");
    if (bump == 0 && mark && line_given(&u->line, "mark-compacted"))
        return utl_misused(u, "--mark-compacted needs --bump-revision > 0");
    return OK;
}

/* It begins behind the restored state: see bootstrap_restored(). */
static err_t write_log(struct utl *u, const struct new_member *m, const struct bootstrap *b)
{
    struct raft_log_snapshot at = bootstrap_restored(b);
    struct raft_log_write first = {
        .snapshot = &at, .restore = true, .state = {at.term, 0, at.index}, .number = 1, .sync = true};
    struct raft_log_options o = {
        .disk = m->disk, .dir = m->wal, .member_id = b->member_id, .cluster_id = b->cluster_id, .first = &first};
    struct raft_log *log;
    err_t err = raft_log_create(&o, &log);

    if (err != OK)
        return utl_fail(u, err, "cannot write the new WAL: %s", err_text(err));
    raft_log_close(log);
    return OK;
}

static err_t restore(struct utl *u, const struct bootstrap *b, const char *data_dir)
{
    struct new_member m = {0};
    struct etcd_db_load_options load = {.disk = disk_posix_new("."),
                                        .path = u->line.args[0],
                                        .hash = line_has(&u->line, "skip-hash-check") ? ETCD_DB_HASH_SKIPPED
                                                                                      : ETCD_DB_HASH_NEEDED,
                                        .new_cluster = b,
                                        .bump_revision = line_int(&u->line, "bump-revision")};
    struct etcd_db_summary s;
    err_t err = new_member_begin(u, data_dir, line_text(&u->line, "wal-dir"), NULL, &m);

    utl_progress_begin(u, "restoring");
    if (err == OK)
        err = new_member_load(u, &m, load, &s);
    utl_progress_end(u);
    if (err == OK)
        err = write_log(u, &m, b);
    if (err == OK)
        err = new_member_commit(u, &m);
    new_member_deinit(&m);
    disk_destroy(load.disk);
    if (err == OK)
        printf("Restored %s to %s: member %s (%" PRIx64 ") of cluster %" PRIx64 ", revision %" PRId64 "\n", load.path,
               data_dir, line_text(&u->line, "name"), b->member_id, b->cluster_id, s.revision + load.bump_revision);
    return err;
}

err_t utl_restore(struct utl *u)
{
    struct config *config = NULL;
    struct arena arena = {0};
    struct bootstrap b;
    char data_dir[4096];
    err_t err = check_revision_flags(u);

    if (err != OK)
        return err;
    if (line_has(&u->line, "data-dir"))
        snprintf(data_dir, sizeof data_dir, "%s", line_text(&u->line, "data-dir"));
    else
        snprintf(data_dir, sizeof data_dir, "%s.etcd", line_text(&u->line, "name"));
    err = utl_assume_owner(u, data_dir);
    if (err == OK)
        err = read_settings(u, &config);
    if (err == OK) {
        struct initial_cluster initial = member_initial_cluster(&arena, config);
        err = bootstrap_new(&arena, &initial, config->name, u->report, sizeof u->report, &b);
    }
    if (err == OK)
        err = restore(u, &b, data_dir);
    arena_deinit(&arena);
    config_free(config);
    return err;
}
