/* A member of a new cluster, with the state of a snapshot file. Every member of the cluster is
 * restored from the same file, each with its own name, and they find each other as those of any new
 * cluster do. */
#include <inttypes.h>
#include <string.h>

#include "base/json/write.h"
#include "base/os/shell.h"
#include "cmd/orloputl/new_cluster.h"
#include "cmd/orloputl/restore_flags.h"
#include "cmd/orloputl/snapshot_input.h"
#include "server/builder/stored_member.h"

static err_t check_revision_flags(struct utl *u)
{
    int64_t bump = u->options.bump;
    const bool has_mark = line_given(&u->line, "mark-compacted");
    const bool mark = !has_mark || line_has(&u->line, "mark-compacted");

    if (bump < 0)
        return utl_misused(u, "--bump-revision must be positive");
    if (bump > 0 && !mark)
        return utl_misused(u, "--mark-compacted is required if --bump-revision > 0");
    if (bump == 0 && mark && has_mark)
        return utl_misused(u, "--mark-compacted needs --bump-revision > 0");
    return OK;
}

static bool format_is(const struct utl *u, const char *value)
{
    return strcmp(u->options.storage_format, value) == 0;
}

/* Other members may run an older release or etcd. Only the operator knows. */
static bool allows_format_2(const struct utl *u, const struct bootstrap *b)
{
    return format_is(u, "2") || (format_is(u, "auto") && b->member_count == 1);
}

struct restored {
    const char *data_dir;
    const struct bootstrap *cluster;
    int64_t revision, new_revision;
    uint64_t dropped_keys;
};

static void print_as_text(struct utl *u, const struct restored *r, const struct restore_flags *flags)
{
    printf("Restored %s to %s: member %s (%" PRIx64 ") of cluster %" PRIx64 ", revision %" PRId64 "\n",
           u->options.argument, r->data_dir, u->options.name, r->cluster->member_id, r->cluster->cluster_id,
           r->new_revision);
    restore_flags_print(flags, r->dropped_keys);
    printf(
        "Only orlop can start on this directory. For etcd, run: orloputl export --directory --data-dir %s ETCD-DIR\n",
        shell_word(&u->task.arena, r->data_dir));
}

static void print_as_json(const struct restored *r)
{
    struct buf json = {0};

    json_begin_object(&json, NULL);
    json_write_text(&json, "dataDir", r->data_dir);
    json_write_int(&json, "revision", r->revision);
    json_write_int(&json, "newRevision", r->new_revision);
    json_write_hex(&json, "cluster", r->cluster->cluster_id);
    json_write_hex(&json, "member", r->cluster->member_id);
    json_write_uint(&json, "droppedKeys", r->dropped_keys);
    utl_print_json(&json);
}

static err_t restore(struct utl *u, const struct snapshot_input *file, const struct bootstrap *b,
                     const struct restore_flags *flags, const char *data_dir)
{
    struct new_member m = {0};
    struct etcd_db_load_options load = {.disk = file->disk,
                                        .path = file->path,
                                        .references = allows_format_2(u, b),
                                        .new_cluster = b,
                                        .bump_revision = u->options.bump,
                                        .raise_unix_ms = flags->raise_unix_ms,
                                        .is_default_bump = !u->options.has_bump,
                                        .leader_rises = flags->leader_rises,
                                        .drop_leases = flags->drop_leases};
    struct etcd_db_summary s;
    err_t err = new_member_begin(&u->task, data_dir, u->options.wal_dir, DIR_RESTORE, &m);

    if (err == OK)
        err = new_member_open_database(&u->task, &m);
    task_progress_begin(&u->task, "restoring");
    if (err == OK && u->options.skips_hash_check)
        err = new_member_load(&u->task, &m, load, &s);
    else if (err == OK)
        err = new_member_load_snapshot(&u->task, &m, load, &s);
    task_progress_end(&u->task);
    if (err == OK)
        err = new_member_write_wal(&u->task, &m, b);
    if (err == OK)
        err = new_member_commit(&u->task, &m);
    new_member_deinit(&m);
    if (err == OK) {
        const struct restored r = {data_dir, b, s.revision, s.revision + s.bump, s.dropped_keys};

        if (utl_wants_json(u))
            print_as_json(&r);
        else
            print_as_text(u, &r, flags);
    }
    if (err == OK && s.has_corrupt_alarm)
        fputs(NEW_MEMBER_CORRUPT_WARNING, stderr);
    return err;
}

err_t utl_restore(struct utl *u)
{
    struct new_cluster cluster = {0};
    struct snapshot_input file;
    struct restore_flags flags;
    char data_dir[4096];
    err_t err = check_revision_flags(u);

    if (err != OK)
        return err;
    if (!format_is(u, "auto") && !format_is(u, "1") && !format_is(u, "2"))
        return utl_misused(u, "--storage-format must be auto, 1 or 2, not \"%s\"", u->options.storage_format);
    if (*u->options.data_dir != '\0')
        snprintf(data_dir, sizeof data_dir, "%s", u->options.data_dir);
    else
        snprintf(data_dir, sizeof data_dir, "%s.etcd", u->options.name);
    err = snapshot_input_open(u, u->options.argument, &file) ?: task_assume_owner(&u->task, data_dir);
    if (err == OK)
        err = new_cluster_init(u, &cluster);
    if (err == OK)
        err = restore_flags_read(u, cluster.bootstrap.member_count, &flags);
    if (err == OK)
        err = restore(u, &file, &cluster.bootstrap, &flags, data_dir);
    snapshot_input_close(&file);
    new_cluster_deinit(&cluster);
    return err;
}
