/* The state of a stopped member as etcd's files: a snapshot file, or a data directory that etcd
 * starts from.
 *
 *   snapshot file    the backend file and its SHA-256: what `etcdctl snapshot save` gets from a running member
 *   data directory   member/snap/db, a raft log that begins behind it with what is not committed yet, and the .snap file of
 *                    the same index, which etcd 3.6 and older read
 *
 * The member is read on a copy (member_source.h). That lies with the output, so no other disk needs space. */
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/mem.h"
#include "base/os/folders.h"
#include "base/revision_raise.h"
#include "base/version.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/output_file.h"
#include "server/builder/db_file.h"
#include "server/builder/new_member.h"
#include "server/builder/owner.h"
#include "server/dir/layout.h"
#include "server/etcd/v2_members.h"
#include "storage/disk/disk_posix.h"
#include "storage/kv/kv_origin.h"

/* --- a data directory --------------------------------------------------------------------------------------------- */

static struct raft_log_snapshot position_of(const struct applied_run *r)
{
    struct raft_log_snapshot s = {.index = r->applied_index, .term = r->term};

    for (uint32_t i = 0; i < r->conf.voter_count; i++)
        s.conf.voters[s.conf.voter_count++] = r->conf.voters[i];
    for (uint32_t i = 0; i < r->conf.learner_count; i++)
        s.conf.learners[s.conf.learner_count++] = r->conf.learners[i];
    return s;
}

/* The commit in a member's log may be behind what it has applied; etcd ignores a snapshot record
 * above it. */
static err_t write_log(struct disk *d, const struct booted *b, const struct raft_log_snapshot *at)
{
    const struct raft_hard_state *state = &b->raft.hard_state;
    const struct raft_entries *from = &b->raft.entries;
    struct raft_log_entry *entries = mem_alloc((from->count + 1) * sizeof *entries);
    struct raft_log_write first = {
        .snapshot = at,
        .restore = true,
        .entries = entries,
        .number = 1,
        .sync = true,
        .state = {state->term, state->vote, state->commit > at->index ? state->commit : at->index}};
    struct raft_log_options o = {
        .disk = d, .dir = DIR_WAL_PATH, .member_id = b->member_id, .cluster_id = b->cluster_id, .first = &first};
    struct raft_log *log;
    err_t err;

    for (size_t i = 0; i < from->count; i++)
        if (from->items[i].index > at->index)
            entries[first.entry_count++] = (struct raft_log_entry){.term = from->items[i].term,
                                                                   .index = from->items[i].index,
                                                                   .type = from->items[i].type,
                                                                   .data = from->items[i].data};
    err = raft_log_create(&o, &log);
    if (err == OK)
        raft_log_close(log);
    mem_free(entries);
    return err;
}

/* "3.7.0", or "" for a cluster that has not decided on a version yet. */
static const char *version_written(const struct utl *u, const struct booted *b)
{
    return u->task.etcd_version != NULL ? u->task.etcd_version : b->first->cluster->cluster_version;
}

static err_t write_dir(struct utl *u, struct disk *target, const char *path, const struct booted *b)
{
    static const char *const dirs[] = {"member", DIR_SNAP_PATH, DIR_WAL_PATH};
    struct raft_log_snapshot at = position_of(b->first);
    struct disk *d = disk_posix_new_in(target, path);
    struct cluster_info cluster = {.members = b->first->cluster->members,
                                   .member_count = b->first->cluster->member_count,
                                   .removed = b->first->cluster->removed,
                                   .removed_count = b->first->cluster->removed_count};
    struct buf json = {0};
    err_t err = OK;

    if (d == NULL)
        return utl_fail(u, err_of_errno(errno), "cannot open %s: %s", path, strerror(errno));
    for (size_t i = 0; err == OK && i < ARRAY_LEN(dirs); i++)
        err = d->ops->mkdir(d, dirs[i]);
    if (err == OK)
        err = write_log(d, b, &at);
    snprintf(cluster.cluster_version, sizeof cluster.cluster_version, "%s", version_written(u, b));
    v2_members_encode(&cluster, &json);
    if (err == OK)
        err = snap_file_write(d, DIR_SNAP_PATH, &at, buf_bytes(&json));
    buf_deinit(&json);
    if (err != OK)
        (void)utl_fail(u, err, "cannot write the new WAL: %s", err_text(err));
    if (err == OK)
        err = db_file_write(&u->task, d, DIR_ETCD_DB_PATH, b->first->view, false);
    for (size_t i = ARRAY_LEN(dirs); err == OK && i > 0; i--)
        err = d->ops->sync_dir(d, dirs[i - 1]);
    disk_destroy(d);
    return err;
}

/* --- the command -------------------------------------------------------------------------------------------------- */

struct export_job {
    struct utl *u;
    struct data_source source;
    const char *target;
    /* Of the member, which is closed before the output is put in place. */
    int64_t revision;
    const char *version;
    size_t member_count;
};

static void print_version(const struct export_job *e)
{
    unsigned major, minor;

    if (!version_parse(e->version, &major, &minor))
        return;
    printf("The export is for etcd %u.%u.%s\n", major, minor,
           e->u->task.etcd_version == NULL && minor > UTL_OLDEST_MINOR
               ? " For an older etcd, export again with --etcd-version."
               : "");
}

/* An orlop member refuses a peer that it knew as orlop and that returns with another data directory. */
static void print_next_steps(size_t member_count)
{
    puts("If this export is a step of `orlopctl adopt --back`, continue with that step and ignore the rest.");
    if (member_count > 1)
        printf(
            "The cluster has %zu members. etcd can take this member's place only if no other member runs orlop:\n"
            "  - To roll back the whole cluster, stop all members, export each one, then start etcd on all of them.\n"
            "  - To roll back one member at a time, delete this export, start orlop again, and run\n"
            "    `orlopctl adopt --back NAME`.\n",
            member_count);
    puts("Start etcd with orlop's flags, but with --data-dir set to the export, and without --wal-dir and the flags\n"
         "that only orlop has. The files must belong to the user that runs etcd.\n"
         "Once etcd has run, do not start orlop on the old directory: two members would have the same ID.");
}

/* The copy belongs to the owner of the directory, and the output to the user who asked for it. */
static err_t open_ended(struct utl *u, const struct data_source *source, struct damaged *d)
{
    err_t err = task_assume_owner(&u->task, source->path) ?: damaged_open(u, source, DAMAGED_END_LOG, NULL, d);

    if (err == OK && (err = damaged_end_log(u, d)) != OK)
        damaged_close(d);
    owner_drop();
    return err;
}

/* etcd does not rise to the clock, so a member that waits for that rise gets the fixed bump, unless its restore has added
 * it. The result is the same for all members. 0: the revision stays. */
static int64_t revision_in_place_of_rise(struct kv_view *view)
{
    const int64_t revision = kv_view_revision(view);
    struct kv_origin o;

    if (kv_origin_get(view, &o) != OK || !o.leader_rises || o.first_revision != (uint64_t)revision ||
        (o.first_revision - o.revision) % REVISION_BUMP_OF_RESTORE == 0 ||
        revision > INT64_MAX - REVISION_BUMP_OF_RESTORE)
        return 0;
    return revision + REVISION_BUMP_OF_RESTORE;
}

/* `place` is as in struct member_copy. */
static err_t open_member(struct export_job *e, const char *place, struct damaged *d)
{
    struct utl *u = e->u;
    const struct booted *b = &d->salvage.member.booted;
    err_t err;

    if (u->options.ends_log)
        err = open_ended(u, &e->source, d);
    else
        err = damaged_open(u, &e->source, u->options.salvages ? DAMAGED_SALVAGE : DAMAGED_READ, place, d);
    if (err != OK)
        return err;
    u->task.etcd_revision = revision_in_place_of_rise(b->first->view);
    e->revision = u->task.etcd_revision ?: kv_view_revision(b->first->view);
    e->version = text_printf(&u->task.arena, "%s", version_written(u, b));
    e->member_count = b->first->cluster->member_count;
    task_progress_begin(&u->task, "exporting");
    return OK;
}

static err_t fill_staging(struct export_job *e, struct data_dir *target)
{
    const char *staging = text_printf(&e->u->task.arena, "%s/" DIR_STAGING_PATH, data_dir_path(target));
    struct damaged d;
    err_t err = open_member(e, text_printf(&e->u->task.arena, "%s/source", staging), &d);

    if (err != OK)
        return err;
    err = write_dir(e->u, data_dir_disk(target), staging, &d.salvage.member.booted);
    task_progress_end(&e->u->task);
    if (err == OK)
        member_source_warn_of_lost_end(e->u, &e->source, &d.salvage.member);
    damaged_close(&d);
    return err;
}

static err_t export_dir(struct export_job *e)
{
    struct task *task = &e->u->task;
    struct data_dir *dir;
    err_t err = new_member_open_target(task, e->target, "", DIR_RESTORE, &dir);

    if (err != OK)
        return err;
    err = data_dir_stage(dir, 0, task->report, NULL);
    if (err == OK) {
        err = fill_staging(e, dir) ?: data_dir_replace(dir, "", task->report);
        data_dir_unstage(dir);
    }
    data_dir_close(dir);
    return err;
}

static err_t fill_file(struct export_job *e, struct output_file *file)
{
    struct utl *u = e->u;
    struct disk *here;
    struct damaged d;
    err_t err = open_member(e, output_scratch_path(u, file, ".source"), &d);

    if (err != OK)
        return err;
    here = disk_posix_new(".");
    err = db_file_write(&u->task, here, file->part, d.salvage.member.booted.first->view, true);
    disk_destroy(here);
    task_progress_end(&u->task);
    if (err == ERR_CORRUPT && !u->options.salvages)
        err = damaged_explain_read(u, &e->source, err);
    if (err == OK)
        err = output_file_commit(u, file);
    if (err == OK && d.salvage.dir != NULL)
        damaged_print(u, &d);
    if (err == OK && d.is_source)
        member_source_warn_if_short(u, &e->source, &d.salvage.member);
    damaged_close(&d);
    return err;
}

static err_t export_file(struct export_job *e)
{
    struct output_file file = {0};
    const err_t err = output_file_begin(e->u, e->target, &file) ?: fill_file(e, &file);

    output_file_deinit(&file);
    return err;
}

static err_t export_member(struct export_job *e)
{
    const bool is_directory = e->u->options.writes_directory;
    const err_t err = is_directory ? export_dir(e) : export_file(e);

    if (err != OK)
        return err;
    printf("Exported %s to %s: revision %" PRId64 "\n", e->u->options.data_dir, e->target, e->revision);
    print_version(e);
    if (is_directory)
        print_next_steps(e->member_count);
    return OK;
}

/* A file of etcd's in there would make the source look as if etcd had run on it. The target's parents may be missing. */
static bool is_in_member(struct arena *a, const char *member_dir, const char *target)
{
    const char *above = dirname(text_printf(a, "%s", target));
    const size_t existing = folders_existing_length(above);
    char member[PATH_MAX], parent[PATH_MAX];
    const char *rest;

    if (realpath(member_dir, member) == NULL ||
        realpath(existing == 0 ? "." : text_printf(a, "%.*s", (int)existing, above), parent) == NULL)
        return false;
    rest = text_after(parent, member);
    return rest != NULL && (*rest == '\0' || *rest == '/');
}

static const char *advice_for_file(const struct utl *u)
{
    if (!u->options.salvages)
        return "To convert a snapshot file, first run `orloputl snapshot restore`";
    return "A damaged snapshot file cannot be salvaged: use another one. If only its hash is missing or wrong, "
           "`orloputl snapshot restore --skip-hash-check` makes a directory of it";
}

err_t utl_export(struct utl *u)
{
    struct export_job e = {.u = u, .target = u->options.argument};
    err_t err;

    if (*u->options.data_dir == '\0')
        return utl_misused(u, "export requires --data-dir, the directory to read");
    if ((u->options.salvages || u->options.ends_log) && u->options.writes_directory)
        return utl_misused(u,
                           "--salvage writes only a snapshot file, because the member may have lost votes and writes");
    u->task.disables_auth = u->options.disables_auth;
    if (u->task.disables_auth && u->options.writes_directory)
        return utl_misused(u,
                           "--disable-auth writes only a snapshot file, because all members must have the same state");
    err = utl_read_etcd_version(u);
    if (err == OK)
        err = member_source_find(u, u->options.data_dir, advice_for_file(u), &e.source);
    if (err != OK)
        return err;
    if (is_in_member(&u->task.arena, data_source_member(&u->task.arena, &e.source), e.target))
        return utl_misused(u, "%s is among the files that export reads: choose another place", e.target);
    return export_member(&e);
}
