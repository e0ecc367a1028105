#include "server/builder/rebuild.h"

#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/apply/applier.h"
#include "server/apply/ids.h"
#include "server/backup/fetch.h"
#include "server/builder/backup_member.h"
#include "server/dir/wal_starts.h"
#include "storage/format/format_change.h"

enum { SMALL_FILE_BYTES_MAX = 3 * DIR_PATH_MAX };

static err_t blame_backup(struct rebuild *r, const struct source_span *span, err_t err)
{
    if (own_backup_blames_object(r->backup, err))
        r->corrupt = span;
    return err;
}

/* --- the WAL --- */

struct new_wal {
    struct rebuild *rebuild;
    struct raft_log_options options;
    struct raft_log_snapshot start;
    struct raft_log *log; /* NULL: the entry `start` is awaited, for its term */
    uint64_t next, term, write_count;
};

/* The term is new, so that later entries differ from lost ones of the same index. */
static struct raft_log_write next_write(struct new_wal *w, uint64_t index, uint64_t term)
{
    w->term = max_u64(w->term, term);
    w->next = index + 1;
    return (struct raft_log_write){.state = {.term = w->term + 1, .commit = index}, .number = ++w->write_count};
}

static err_t create_wal(struct new_wal *w)
{
    struct raft_log_write first = next_write(w, w->start.index, w->start.term);
    struct raft_log_options o = w->options;

    first.snapshot = w->start.index > 0 ? &w->start : NULL;
    first.restore = first.sync = true;
    o.first = &first;
    return raft_log_create(&o, &w->log);
}

static err_t append(struct new_wal *w, const struct raft_log_entry *e)
{
    struct raft_log_write write;

    assert(e->index == w->next);
    if (w->log == NULL) {
        w->start.index = e->index;
        w->start.term = e->term;
        return create_wal(w);
    }
    write = next_write(w, e->index, e->term);
    write.entries = e;
    write.entry_count = 1;
    return raft_log_append(w->log, &write);
}

static err_t copy_from_wal(struct new_wal *w, uint64_t last)
{
    struct buf storage = {0};
    struct raft_log_entry e;
    err_t err = OK;

    while (err == OK && w->next <= last)
        err = raft_log_salvaged_read(w->rebuild->wal, w->next, &storage, &e) ?: append(w, &e);
    buf_deinit(&storage);
    return err;
}

static err_t copy_from_backup(struct new_wal *w, const struct source_span *span, uint64_t last)
{
    struct rebuild *r = w->rebuild;
    struct backup_log_reader reader = {0};
    struct backup_log_item item;
    struct bytes rest;
    err_t read = backup_fetch_log(r->backup->target, span->object, &reader, &rest), err = OK;

    while (read == OK && err == OK && w->next <= last && (read = backup_log_next(&rest, &item)) == OK)
        if (!item.is_mark && !item.is_setting && item.entry.index == w->next)
            err = append(w, &item.entry);
    backup_log_reader_deinit(&reader);
    if (read == OK)
        return err;
    return blame_backup(r, span, task_fail(r->task, read, "%s", backup_target_why(r->backup->target, read)));
}

/* The index that the new WAL follows. */
static uint64_t wal_start(const struct rebuild *r, uint64_t applied)
{
    uint64_t anchor = 0;

    for (size_t i = 0; i < r->sources->count; i++) {
        const struct source_span *span = &r->sources->spans[i];

        if (span->kind == SOURCE_LOG && span->object->anchor <= r->choice.last)
            anchor = max_u64(anchor, span->object->anchor);
    }
    return anchor >= 2 && sources_reach(r->sources, anchor - 2) >= r->choice.last ? min_u64(anchor - 1, applied)
                                                                                  : applied;
}

/* The WAL may no longer say whose it is, and the database does not record the cluster ID. */
static err_t find_ids(const struct rebuild *r, const struct cluster_info *c, struct raft_log_options *o)
{
    uint64_t *ids = arena_alloc(&r->task->arena, (c->member_count + 1) * sizeof *ids);

    o->member_id = r->wal->member_id;
    for (size_t i = 0; i < c->member_count; i++) {
        ids[i] = c->members[i].id;
        if (o->member_id == 0 && (c->member_count == 1 || c->members[i].incarnation == data_dir_incarnation(r->staged)))
            o->member_id = ids[i];
    }
    o->cluster_id = r->backup->cluster ?: cluster_id_of(ids, c->member_count);
    if (o->member_id != 0)
        return OK;
    return task_fail(r->task, ERR_CONFIG,
                     "the database in %s does not say which member it belongs to, because that member had only just "
                     "joined or been restored. Use another member, or a backup",
                     data_dir_name(r->from));
}

static err_t write_wal(struct rebuild *r, const struct applied_run *state)
{
    struct new_wal w = {.rebuild = r,
                        .options = {.disk = data_dir_disk(r->staged), .dir = data_dir_wal(r->staged)},
                        .start = {state->applied_index, state->term, state->conf},
                        .next = wal_start(r, state->applied_index),
                        .term = r->wal->last_term};
    err_t err = find_ids(r, state->cluster, &w.options);

    if (err == OK && w.next == state->applied_index)
        err = create_wal(&w);
    while (err == OK && w.next <= r->choice.last) {
        const struct source_span *span = sources_find(r->sources, w.next);
        const uint64_t last = min_u64(span->last, r->choice.last);

        err = span->kind == SOURCE_WAL ? copy_from_wal(&w, last) : copy_from_backup(&w, span, last);
    }
    if (err == OK)
        err = raft_log_sync(w.log);
    raft_log_close(w.log);
    return err;
}

/* --- the database --- */

static err_t link_database(struct rebuild *r)
{
    struct kv_backend *old = r->database;
    err_t err = old->ops->verify(old, NULL, r->task->report, sizeof r->task->report);

    if (err == ERR_CORRUPT)
        r->corrupt = r->choice.base;
    if (err == OK)
        err = dir_remove(data_dir_disk(r->staged), DIR_KV_PATH);
    return err == OK ? old->ops->checkpoint(old, "../" DIR_STAGING_PATH "/" DIR_KV_PATH, false) : err;
}

static uint64_t base_index(const struct rebuild *r)
{
    return r->choice.base == NULL ? 0 : r->choice.base->last;
}

/* As far as the backup's log follows the base. */
static struct backup_route route_of(const struct rebuild *r)
{
    struct backup_route route = {.copy.cluster = r->backup->cluster,
                                 .logs = mem_alloc((r->sources->count + 1) * sizeof *route.logs),
                                 .last = base_index(r)};
    const struct source_span *span;

    if (r->choice.base != NULL && r->choice.base->kind == SOURCE_BASE)
        route.copy = *r->choice.base->object;
    while (route.last < r->choice.last && (span = sources_find(r->sources, route.last + 1))->kind == SOURCE_LOG) {
        route.last = min_u64(span->last, r->choice.last);
        route.logs[route.count++] = (struct backup_stretch){*span->object, route.last};
    }
    return route;
}

static err_t complete(void *ctx, const struct backup_restore *restored)
{
    struct rebuild *r = ctx;
    struct applier *applier = NULL;
    struct applied_run *state = NULL;
    err_t err = applier_open(&(struct applier_options){.store = restored->store}, &applier, &state);

    if (err == OK)
        err = write_wal(r, state);
    applied_run_free(state);
    applier_close(applier);
    if (err == OK)
        err = format_change_admit(data_dir_disk(r->staged), kv_view_format(restored->view), NULL);
    return err == OK ? kv_store_flush(restored->store) : err;
}

static err_t restore(struct rebuild *r)
{
    struct backup_job job = {.target = r->backup->target, .route = route_of(r)};
    char dir[DIR_PATH_MAX];
    err_t err = dir_path(data_dir_path(r->staged), "member", dir);

    if (err == OK)
        err = backup_job_restore(r->task, &job, data_dir_disk(r->staged), dir, complete, r);
    for (size_t i = 0; job.unread != NULL && i < r->sources->count; i++) {
        const struct backup_object *o = r->sources->spans[i].object, *unread = job.unread;

        if (o != NULL && !r->sources->spans[i].is_corrupt && o->writer == unread->writer && o->kind == unread->kind &&
            o->first == unread->first && o->last == unread->last)
            err = blame_backup(r, &r->sources->spans[i], err);
    }
    backup_route_deinit(&job.route);
    return err;
}

/* --- the member --- */

static err_t copy_if_present(const struct rebuild *r, const char *path)
{
    struct buf content = {0};
    err_t err = dir_file_read(data_dir_disk(r->from), path, SMALL_FILE_BYTES_MAX, &content);

    if (err == OK)
        err = dir_file_write(data_dir_disk(r->staged), path, buf_bytes(&content));
    buf_deinit(&content);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t copy_small_files(const struct rebuild *r)
{
    static const char *const paths[] = {DIR_REMOVED_PATH, DIR_BACKUP_PATH, DIR_BACKUP_PLACE_PATH};
    err_t err = data_dir_state(r->from)->kind == DIR_CORRUPT ? OK : copy_if_present(r, FORMAT_FILE_PATH);

    for (size_t i = 0; err == OK && i < ARRAY_LEN(paths); i++)
        err = copy_if_present(r, paths[i]);
    return err;
}

err_t rebuild_member(struct rebuild *r)
{
    err_t err = copy_small_files(r);

    r->task->report[0] = '\0';
    if (err == OK && r->choice.base != NULL && r->choice.base->kind == SOURCE_DATABASE)
        err = link_database(r);
    if (err == OK)
        err = restore(r);
    if (err == OK) /* outdates the old WAL, in case its disk comes back */
        err = wal_starts_add(data_dir_disk(r->staged), data_dir_wal(r->staged));
    if (err != OK && r->task->report[0] == '\0')
        (void)task_fail(r->task, err, "cannot write to %s: %s", data_dir_name(r->staged), err_text(err));
    return err;
}
