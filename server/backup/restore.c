#include "server/backup/restore.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/apply/request.h"
#include "server/backup/fetch.h"
#include "server/backup/replay.h"
#include "server/backup/room.h"

enum {
    HASH_BYTES = 4 << 20,
    COMPACT_ROWS = 10000,
};

/* --- the full copy -------------------------------------------------------------------------------------------- */

static err_t fail(struct backup_restore *r, err_t err, const char *format, ...) __attribute__((format(printf, 3, 4)));
static err_t fail(struct backup_restore *r, err_t err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->report, sizeof r->report, format, args);
    va_end(args);
    return err;
}

static err_t advance(struct backup_restore *r, uint64_t bytes)
{
    r->done_bytes += bytes;
    return r->progress == NULL ? OK : r->progress(r->ctx, r->done_bytes, r->total_bytes);
}

struct fetch {
    struct backup_restore *restore;
    struct kv_incoming *incoming;
    bool more;             /* something is still to be fetched: */
    struct kv_chunk chunk; /* this */
    struct buf data;       /* of it, so far */
    uint32_t file;         /* that is coming in */
    uint64_t key_id;       /* of the manifest */
};

static bool in_file(const struct fetch *f)
{
    return f->more && f->chunk.file == f->file;
}

static err_t take_part(void *ctx, struct bytes part)
{
    struct fetch *f = ctx;
    err_t err = advance(f->restore, part.len);

    while (err == OK && part.len > 0 && in_file(f)) {
        size_t want = f->chunk.len - f->data.len, n = part.len < want ? part.len : want;
        buf_append(&f->data, part.data, n);
        part = bytes_of(part.data + n, part.len - n);
        if (f->data.len < f->chunk.len)
            break;
        err = kv_incoming_write(f->incoming, &f->chunk, buf_bytes(&f->data));
        buf_clear(&f->data);
        f->more = kv_incoming_next(f->incoming, &f->chunk);
    }
    return err == OK && part.len > 0 ? ERR_CORRUPT : err; /* longer than the manifest says */
}

static err_t fetch_file(struct fetch *f)
{
    const struct kv_manifest_file *m = &kv_incoming_manifest(f->incoming)->files[f->chunk.file];
    char name[BACKUP_NAME_MAX + 1];
    uint8_t hash[32];
    err_t err;

    f->file = f->chunk.file;
    backup_keys_hide_file(f->restore->target->keys, f->key_id, m->hash, hash);
    backup_file_name(f->restore->route->copy.cluster, hash, name);
    err = f->restore->target->ops->get(f->restore->target, name, take_part, f);
    if (err == OK && in_file(f))
        err = ERR_CORRUPT; /* shorter */
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND)
        return fail(f->restore, ERR_CORRUPT, "a file of the base backup is %s: %s",
                    err == ERR_NOT_FOUND ? "missing"
                    : f->key_id == 0     ? "corrupt"
                                         : "corrupt or was tampered with",
                    name);
    return err == OK || err == ERR_STOPPED || f->restore->report[0] != '\0'
               ? err
               : fail(f->restore, err, "%s", backup_target_why(f->restore->target, err));
}

static err_t check_stage(struct fetch *f)
{
    bool more = true;
    err_t err = OK;

    while (err == OK && more) {
        err = kv_incoming_step(f->incoming, HASH_BYTES, &more);
        if (err == ERR_CORRUPT)
            (void)fail(f->restore, err, "a file of the base backup is corrupt");
        if (err == OK)
            err = advance(f->restore, 0);
    }
    return err;
}

static err_t fetch_files(struct backup_restore *r, const struct kv_manifest *m)
{
    struct fetch f = {.restore = r, .key_id = r->target->key_id};
    err_t err = kv_incoming_open(r->place, m, r->reserve_bytes, &f.incoming);

    if (err != OK)
        return fail(r, err, "cannot store the base backup (%" PRIu64 " bytes): %s", kv_manifest_bytes(m),
                    err_text(err));
    r->total_bytes += kv_manifest_bytes(m);
    f.more = kv_incoming_next(f.incoming, &f.chunk);
    while (err == OK && (err = check_stage(&f)) == OK && f.more) /* each file, while it is in the page cache */
        err = fetch_file(&f);
    if (err == OK)
        err = kv_incoming_finish(f.incoming, r->report, sizeof r->report);
    kv_incoming_free(f.incoming);
    buf_deinit(&f.data);
    if (err == OK)
        err = kv_swap(r->place);
    return err;
}

static err_t fetch_copy(struct backup_restore *r)
{
    struct kv_manifest m = {0};
    err_t err = backup_fetch_manifest(r->target, &r->route->copy, &m);

    err = err == OK ? fetch_files(r, &m) : fail(r, err, "%s", backup_target_why(r->target, err));
    kv_manifest_deinit(&m);
    return err;
}

/* --- the log -------------------------------------------------------------------------------------------------- */

struct replay {
    struct backup_restore *restore;
    struct backup_replay log;
    struct backup_log_reader reader;
    const struct backup_stretch *stretch; /* that is being read */
    uint64_t applied, last;
    int64_t revision;
    int64_t bumped_from; /* the revision before the last run of bumps */
    uint64_t bump_index; /* of the last bump */
    int64_t first_bytes; /* of the history, at the start */
    bool dated;          /* the time of the goal's revision is known */
};

static void note_revision(struct replay *p)
{
    struct kv_store_status status;

    kv_store_status(p->restore->store, &status);
    p->revision = status.revision;
}

static err_t apply_batch(struct replay *p)
{
    const err_t err = backup_replay_apply(&p->log);

    note_revision(p);
    return err;
}

/* The replay has applied all that it can. */
static err_t fail_at_gap(struct replay *p)
{
    return fail(p->restore, ERR_CORRUPT,
                "log entry %" PRIu64 " is missing from the backup; the last point that can be restored is revision "
                "%" PRId64,
                p->applied + 1, p->revision);
}

/* An entry takes one revision at most, so this many cannot pass the goal. A revision bump is applied alone. */
static size_t batch_max(const struct replay *p)
{
    int64_t goal = p->restore->goal.revision, left = goal - p->revision;

    return goal == 0 || left > BACKUP_REPLAY_BATCH ? BACKUP_REPLAY_BATCH : left < 1 ? 0 : (size_t)left;
}

static err_t replay_entry(struct replay *p, const struct raft_log_entry *e)
{
    const bool is_bump = request_is_revision_bump(e->data);
    err_t err;

    if (e->index <= p->applied || e->index > p->last || batch_max(p) == 0)
        return OK;
    if (e->index != p->applied + 1)
        return apply_batch(p) ?: fail_at_gap(p);
    if (is_bump && (err = apply_batch(p)) != OK)
        return err;
    if (is_bump && (p->bump_index == 0 || p->bump_index != p->applied))
        p->bumped_from = p->revision;
    if (is_bump)
        p->bump_index = e->index;
    p->applied = e->index;
    err = backup_replay_add(&p->log, e, e->index);
    /* An empty batch was full, and has been applied. */
    return err == OK && (p->log.count == 0 || p->log.count >= batch_max(p) || is_bump) ? apply_batch(p) : err;
}

/* Applies the entry alone, so that its changes are known. */
static err_t replay_observed(struct replay *p, const struct raft_log_entry *e)
{
    const struct backup_observer *o = p->restore->observer;
    struct kv_view *view;
    err_t err = apply_batch(p);
    const int64_t before = p->revision;

    if (err == OK)
        err = replay_entry(p, e);
    if (err == OK)
        err = apply_batch(p);
    if (err != OK || p->revision == before || request_is_revision_bump(e->data))
        return err;
    view = kv_store_view(p->restore->store);
    err = o->changed(o->ctx, e, view);
    kv_view_unref(view);
    return err;
}

/* Any replay lets its history grow to twice the data, and by one more segment. */
static bool view_keeps_too_much(const struct replay *p, const struct kv_store_status *s)
{
    const uint64_t data_bytes = max_u64((uint64_t)p->first_bytes, (uint64_t)s->db_bytes_in_use);

    return p->restore->view != NULL && (uint64_t)s->db_bytes > 2 * data_bytes + BACKUP_SEGMENT_BYTES;
}

/* The log can be far larger than the data, and would fill the disk. Less is left for the server to remove. */
static err_t remove_compacted(struct replay *p)
{
    struct kv_backend *tables = p->restore->tables;
    struct kv_store_status status;
    bool done;
    err_t err = OK;

    kv_store_status(p->restore->store, &status);
    done = status.db_bytes < 2 * status.db_bytes_in_use;
    while (err == OK && !done) {
        err = kv_compact_step(p->restore->store, COMPACT_ROWS, &done);
        kv_store_status(p->restore->store, &status);
        done |= status.removal_waits; /* for the view that backup_restore_later() keeps */
    }
    if (status.removal_waits && view_keeps_too_much(p, &status))
        return ERR_BUSY;
    return err != OK || tables->ops->tidy == NULL
               ? err
               : tables->ops->tidy(tables,
                                   &(struct kv_sizes){.history_bytes = (uint64_t)status.db_bytes,
                                                      .latest_value_bytes = (uint64_t)status.latest_value_bytes});
}

/* A revision is dated by the first mark that includes it. The mark before it can be from before an outage. */
static void note_time(struct replay *p, const struct backup_stretch *s, const struct backup_mark *mark)
{
    const int64_t goal = p->restore->goal.revision;

    if (p->dated || mark->index > (goal == 0 ? p->applied : s->last))
        return;
    p->restore->unix_ms = mark->unix_ms;
    p->dated = goal != 0 && mark->revision >= goal;
}

static err_t replay_item(void *ctx, const struct backup_log_item *item)
{
    struct replay *p = ctx;
    const struct backup_stretch *s = p->stretch;
    const struct backup_observer *o = p->restore->observer;

    if (o != NULL && (item->is_mark ? item->mark.index : item->entry.index) <= s->last && o->wants(o->ctx, item) &&
        !item->is_mark)
        return replay_observed(p, &item->entry);
    if (!item->is_mark)
        return item->entry.index <= s->last ? replay_entry(p, &item->entry) : OK;
    if (!backup_goal_is_time(&p->restore->goal))
        note_time(p, s, &item->mark);
    return OK;
}

static err_t replay_log(struct replay *p, const struct backup_stretch *s)
{
    struct bytes rest;
    err_t err = backup_fetch_log(p->restore->target, &s->log, &p->reader, &rest);

    if (err != OK) {
        p->restore->unread = &s->log;
        return fail(p->restore, err, "%s", backup_target_why(p->restore->target, err));
    }
    p->stretch = s;
    err = backup_replay_log(&p->log, rest, replay_item, p);
    note_revision(p);
    return err;
}

/* A time lies at the entry of its point. Without a point it is that of the base backup, but an origin has no time. */
static err_t check_time_reached(struct replay *p)
{
    const struct backup_restore *r = p->restore;

    if (r->goal.point.next_index == 0 && r->route->copy.kind == BACKUP_ORIGIN)
        return fail(p->restore, ERR_NOT_FOUND, "the revision at that time is not known; use --revision");
    return p->applied >= p->last ? OK : fail_at_gap(p);
}

static err_t check_end_reached(struct replay *p)
{
    const struct backup_route *route = p->restore->route;

    if (backup_route_is_reached(route, p->applied, (uint64_t)p->revision))
        return OK;
    if (p->applied < route->last)
        return fail_at_gap(p);
    return fail(p->restore, ERR_CORRUPT,
                "the cluster reached revision %" PRIu64
                ", but the backup's log lacks some of its writes; the last point "
                "that can be restored is revision %" PRId64,
                route->revision, p->revision);
}

static err_t check_goal_reached(struct replay *p)
{
    const int64_t goal = p->restore->goal.revision;

    if (goal == 0)
        return backup_goal_is_time(&p->restore->goal) ? check_time_reached(p) : check_end_reached(p);
    if (p->revision == goal)
        return OK;
    if (p->revision < goal)
        return fail(p->restore, ERR_NOT_FOUND, "the backup ends at revision %" PRId64, p->revision);
    return fail(p->restore, ERR_NOT_FOUND,
                "revision %" PRId64 " is not in the backup: a recovery or a boot skipped it. Pass --revision %" PRId64
                " for the last state before that",
                goal, p->bumped_from);
}

static err_t replay_logs(struct backup_restore *r, struct replay *p)
{
    err_t err = OK;

    for (size_t i = 0; err == OK && i < r->route->count && p->applied < p->last; i++) {
        err = replay_log(p, &r->route->logs[i]);
        if (err == OK)
            err = remove_compacted(p) ?: backup_room_check(r, i + 1 < r->route->count);
        if (err == OK)
            err = advance(r, backup_known_bytes(r->route->logs[i].log.bytes));
    }
    return err == OK ? check_goal_reached(p) : err;
}

static struct cluster_info *members_of(struct applier *a)
{
    struct applied_run *state = applier_state(a);
    struct cluster_info *cluster = cluster_info_ref(state->cluster);

    applied_run_free(state);
    return cluster;
}

static err_t replay(struct backup_restore *r)
{
    struct replay *p = mem_zalloc(sizeof *p);
    struct kv_store_status status;
    err_t err;

    kv_store_status(r->store, &status);
    *p =
        (struct replay){.restore = r, .applied = status.applied_index, .last = UINT64_MAX, .revision = status.revision};
    p->log = (struct backup_replay){r->store, r->route->copy.cluster, r->run_bytes_max, r->report,
                                    .report_size = sizeof r->report};
    p->first_bytes = status.db_bytes;
    r->unix_ms = r->route->copy.unix_ms;
    p->dated = r->goal.revision == status.revision;
    if (backup_goal_is_time(&r->goal)) {
        p->last = r->goal.point.index;
        if (p->last > p->applied || (p->last == p->applied && r->goal.point.unix_ms != 0))
            r->unix_ms = r->goal.point.unix_ms;
    }
    err = backup_replay_open(&p->log) ?: replay_logs(r, p);
    if (err == OK)
        r->cluster = members_of(p->log.applier);
    backup_replay_close(&p->log);
    backup_log_reader_deinit(&p->reader);
    mem_free(p);
    return err;
}

/* --- all of it ------------------------------------------------------------------------------------------------ */

/* The names of the `after` objects joined the route's writers, so they must be as authentic as the logs. */
static err_t check_links(struct backup_restore *r)
{
    const struct backup_route *route = r->route;
    char name[BACKUP_NAME_MAX + 1];
    struct buf content = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && i < route->link_count && r->target->keys != NULL; i++) {
        backup_object_name(&route->links[i], name);
        err = backup_target_get_bytes(r->target, name, BACKUP_PART_BYTES, &content);
    }
    buf_deinit(&content);
    return err == OK ? OK : fail(r, err, "%s", backup_target_why(r->target, err));
}

err_t backup_restore(struct backup_restore *r)
{
    struct kv_store_options store = {.heads_bytes_max = r->cache_bytes};
    err_t err;

    for (size_t i = 0; i < r->route->count; i++)
        r->total_bytes += backup_known_bytes(r->route->logs[i].log.bytes);
    err = r->route->copy.kind == BACKUP_COPY ? fetch_copy(r) : OK;
    r->unread = err == OK ? NULL : &r->route->copy;
    r->copy_damaged = err == ERR_CORRUPT;
    if (err == OK)
        err = check_links(r);
    if (err == OK)
        err = r->place->open(r->place->ctx, "kv", false, r->report, sizeof r->report, &r->tables);
    store.backend = r->tables;
    if (err == OK)
        err = kv_store_open(&store, r->report, sizeof r->report, &r->store);
    if (err == OK)
        err = replay(r);
    if (err == OK)
        r->view = kv_store_view(r->store);
    else
        backup_restore_close(r);
    return err;
}

err_t backup_restore_later(const struct backup_restore *r, const struct backup_route *route, struct backup_goal goal,
                           struct kv_view **out, uint64_t *unix_ms)
{
    const uint64_t applied = kv_view_applied_index(r->view);
    struct backup_restore next = *r;
    struct backup_route rest = *route;
    err_t err;

    if (backup_goal_is_time(&goal) ? goal.point.index < applied
                                   : goal.revision != 0 && goal.revision < kv_view_revision(r->view))
        return ERR_NOT_FOUND;
    for (; rest.count > 0 && rest.logs->last <= applied; rest.count--)
        rest.logs++;
    next.route = &rest;
    next.goal = goal;
    next.cluster = NULL;
    err = check_links(&next) ?: replay(&next);
    cluster_info_unref(next.cluster);
    if (err != OK)
        return err;
    *out = kv_store_view(r->store);
    *unix_ms = next.unix_ms;
    return OK;
}

void backup_restore_close(struct backup_restore *r)
{
    cluster_info_unref(r->cluster);
    r->cluster = NULL;
    kv_view_unref(r->view);
    kv_store_close(r->store);
    if (r->tables != NULL)
        r->tables->ops->close(r->tables);
    r->view = NULL;
    r->store = NULL;
    r->tables = NULL;
}

static err_t remove_tree(struct disk *d, const char *path)
{
    struct buf names = {0};
    char child[4096];
    err_t err = d->ops->list(d, path, &names);

    if (err != OK) /* a file, or nothing */
        return d->ops->unlink(d, path) == OK || err == ERR_NOT_FOUND ? OK : err;
    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1) {
        snprintf(child, sizeof child, "%s/%s", path, (char *)names.data + at);
        err = remove_tree(d, child);
    }
    buf_deinit(&names);
    return err == OK ? d->ops->rmdir(d, path) : err;
}

err_t backup_restore_remove(const struct kv_place *place)
{
    return remove_tree(place->disk, place->dir);
}
