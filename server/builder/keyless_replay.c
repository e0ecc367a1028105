#include "server/builder/keyless_replay.h"

#include <inttypes.h>

#include "base/encoding/text.h"
#include "base/mem.h"
#include "proto/wire.h"
#include "server/apply/applier.h"
#include "server/apply/request.h"
#include "server/apply/rights.h"
#include "server/backup/fetch.h"
#include "server/backup/log.h"
#include "server/backup/meta_fetch.h"
#include "server/backup/replay.h"
#include "server/builder/offline_run.h"
#include "server/builder/stored_member.h"
#include "storage/disk/dir_files.h"

enum { RUN_BYTES = 1 << 20 };

static const enum kv_meta applier_tables[] = {KV_META_LEASE,   KV_META_ALARM,   KV_META_MEMBER,
                                              KV_META_REMOVED, KV_META_CLUSTER, KV_META_AUTH};

struct replay {
    struct keyless_replay *k;
    const struct backup_route *route;
    struct u64_map leases; /* the point's IDs -> 1 */
    struct kv_backend *tables;
    struct kv_store *store;
    enum kv_meta table; /* that is being loaded */
    err_t store_err;    /* of that load */

    struct backup_replay log;
    uint64_t last;           /* of the stretch that is being read */
    struct auth_state *auth; /* after all entries so far */
    uint64_t index, unix_ms; /* of the last entry and mark that were read */
    uint64_t kept;           /* entries so far; the applier knows them by these numbers, because it accepts no gaps */
};

static err_t note_obstacle(const struct replay *p, err_t err)
{
    p->k->obstacle = text_printf(&p->k->task->arena, "%s", backup_target_why(p->k->target, err));
    return err == ERR_STOPPED ? err : OK;
}

static bool is_of_point(const struct replay *p, int64_t lease)
{
    return lease != 0 && u64_map_get_number(&p->leases, (uint64_t)lease) != 0;
}

static int64_t lease_of_key(struct bytes key)
{
    return key.len == sizeof(uint64_t) ? (int64_t)be64_decode(key.data) : 0;
}

/* --- the first state --- */

static err_t note_lease(void *ctx, struct bytes key, struct bytes)
{
    struct replay *p = ctx;

    if (lease_of_key(key) != 0)
        u64_map_set_number(&p->leases, (uint64_t)lease_of_key(key), 1);
    return OK;
}

static err_t load_row(void *ctx, struct bytes key, struct bytes value)
{
    struct replay *p = ctx;

    if (p->table == KV_META_LEASE && !is_of_point(p, lease_of_key(key)))
        return OK;
    kv_run_meta_put(p->store, p->table, key, value);
    if (kv_run_bytes(p->store) < RUN_BYTES)
        return OK;
    p->store_err = offline_run_commit(p->store) ?: task_progress(p->k->task, 0, 0);
    if (p->store_err == OK)
        kv_run_begin(p->store);
    return p->store_err;
}

/* `copy` NULL: from the point. */
static err_t load_rows(struct replay *p, struct kv_meta_reader *copy)
{
    err_t err = OK;

    kv_run_begin(p->store);
    for (size_t i = 0; err == OK && i < ARRAY_LEN(applier_tables); i++) {
        p->table = applier_tables[i];
        err = copy == NULL ? access_visit_table(p->k->point, p->table, load_row, p)
                           : kv_meta_reader_visit(copy, p->table, load_row, p);
    }
    return err ?: (p->store_err = offline_run_commit(p->store));
}

static err_t load_copy(struct replay *p)
{
    const struct keyless_replay *k = p->k;
    struct kv_meta_reader *copy = NULL;
    const char *dir = text_printf(&k->task->arena, "%s/base", k->scratch);
    const err_t err = backup_meta_fetch(k->target, &p->route->copy, k->disk, dir, &copy) ?: load_rows(p, copy);

    kv_meta_reader_close(copy);
    return err == OK ? OK : p->store_err ?: note_obstacle(p, err);
}

static err_t open_store(struct replay *p)
{
    struct task *task = p->k->task;
    struct rocksdb_backend_options o =
        task_tables_options(task, p->k->disk, text_printf(&task->arena, "%s/kv", p->k->scratch), false);
    const err_t err = p->k->disk->ops->mkdir(p->k->disk, p->k->scratch);

    o.close_as_is = true;
    return err ?: rocksdb_backend_open(&o, task->report, sizeof task->report, &p->tables)
               ?: kv_store_open(&(struct kv_store_options){.backend = p->tables}, task->report, sizeof task->report,
                                &p->store);
}

/* --- the log --- */

static err_t read_users(struct replay *p)
{
    struct applied_run *state;
    const err_t err = backup_replay_apply(&p->log);

    if (err != OK)
        return err;
    state = applier_state(p->log.applier);
    auth_state_unref(p->auth);
    p->auth = auth_state_ref(state->auth);
    applied_run_free(state);
    return OK;
}

/* The applier itself refuses an author who is not valid. */
static err_t may_revoke(const struct replay *p, struct bytes envelope, bool *may)
{
    struct arena arena = {0};
    const Internalpb__InternalRaftRequest *q = (Internalpb__InternalRaftRequest *)pb_decode_in_place(
        &internalpb__internal_raft_request__descriptor, &arena, envelope);
    const struct auth_user *user =
        q == NULL || q->header == NULL ? NULL : auth_state_user(p->auth, pb_bytes(q->header->username));
    struct kv_key_set writable;

    arena_deinit(&arena);
    if (user == NULL || user->is_root)
        return OK;
    writable = rights_key_set(user, AUTH_WRITE, p->auth->revision);
    return kv_view_lease_within(p->k->point, request_ended_lease(envelope), &writable, may);
}

/* A field of a request that is about keys or leases comes first in its envelope. Of any other, the header may. */
static enum request_kind first_field(const struct raft_log_entry *e)
{
    struct bytes rest = e->data;
    struct wire_field field;
    const char *why;

    return e->type == RAFT_ENTRY_NORMAL && rest.len > 0 && wire_read_field(&rest, &field, &why) == OK
               ? (enum request_kind)field.number
               : 0;
}

static err_t keep(struct replay *p, const struct raft_log_entry *e)
{
    return backup_replay_add(&p->log, e, ++p->kept);
}

static err_t replay_revocation(struct replay *p, const struct raft_log_entry *e)
{
    bool counts = is_of_point(p, request_ended_lease(e->data));
    const err_t err = counts && p->auth->enabled ? may_revoke(p, e->data, &counts) : OK;

    return err == OK && counts ? keep(p, e) : err;
}

static err_t replay_entry(struct replay *p, const struct raft_log_entry *e)
{
    switch (first_field(e)) {
    case REQUEST_RANGE:
    case REQUEST_PUT:
    case REQUEST_DELETE_RANGE:
    case REQUEST_TXN:
    case REQUEST_COMPACTION:
    case REQUEST_REVISION_BUMP:
    case REQUEST_AUTHENTICATE:
        return OK;
    case REQUEST_LEASE_GRANT:
        return is_of_point(p, request_granted_lease(e->data)) ? keep(p, e) : OK;
    case REQUEST_LEASE_REVOKE:
        return replay_revocation(p, e);
    case REQUEST_LEASE_CHECKPOINT:
        return keep(p, e);
    default:
        return keep(p, e) ?: read_users(p);
    }
}

static err_t replay_item(void *ctx, const struct backup_log_item *item)
{
    struct replay *p = ctx;

    if (item->is_mark && item->mark.index >= p->route->copy.last && item->mark.index <= p->index)
        p->unix_ms = item->mark.unix_ms;
    if (item->is_mark || item->entry.index <= p->index || item->entry.index > p->last)
        return OK;
    if (item->entry.index != p->index + 1)
        return task_fail(p->k->task, ERR_CORRUPT, "log entry %" PRIu64 " is missing from the backup", p->index + 1);
    p->index++;
    return replay_entry(p, &item->entry);
}

static err_t replay_records(struct replay *p, const struct backup_stretch *s, struct bytes rest)
{
    err_t err;

    p->last = s->last;
    err = backup_replay_log(&p->log, rest, replay_item, p);
    if (err != ERR_CORRUPT && err != ERR_VERSION)
        return err;
    p->k->obstacle = text_printf(&p->k->task->arena, "%s", *p->k->task->report ? p->k->task->report : err_text(err));
    return OK;
}

static err_t replay_logs(struct replay *p)
{
    struct backup_log_reader reader = {0};
    struct task *task = p->k->task;
    err_t err;

    p->log =
        (struct backup_replay){p->store, p->route->copy.cluster, 0, task->report, .report_size = sizeof task->report};
    err = backup_replay_open(&p->log) ?: read_users(p);
    for (size_t i = 0; err == OK && p->k->obstacle == NULL && i < p->route->count; i++) {
        const struct backup_stretch *s = &p->route->logs[i];
        struct bytes records;

        err = backup_fetch_log(p->k->target, &s->log, &reader, &records);
        err = (err == OK ? replay_records(p, s, records) : note_obstacle(p, err)) ?: task_progress(task, 0, 0);
    }
    backup_log_reader_deinit(&reader);
    backup_replay_close(&p->log);
    auth_state_unref(p->auth);
    return err;
}

/* --- all of it --- */

static err_t replay(struct replay *p, struct access *out)
{
    struct kv_view *view;
    err_t err = access_visit_table(p->k->point, KV_META_LEASE, note_lease, p) ?: open_store(p);

    if (err == OK)
        err = p->route->copy.kind == BACKUP_COPY ? load_copy(p) : load_rows(p, NULL);
    if (err != OK || p->k->obstacle != NULL || (err = replay_logs(p)) != OK)
        return err;
    view = kv_store_view(p->store);
    err = access_of_view(view, p->unix_ms, out);
    kv_view_unref(view);
    return err;
}

err_t keyless_replay_run(struct keyless_replay *k, const struct backup_route *route, struct access *out)
{
    struct replay *p = mem_zalloc(sizeof *p);
    err_t err, removed;

    p->k = k;
    p->route = route;
    p->index = route->copy.last;
    p->unix_ms = route->copy.unix_ms;
    k->obstacle = NULL;
    k->task->report[0] = '\0';
    err = replay(p, out);
    kv_store_close(p->store);
    if (p->tables != NULL)
        p->tables->ops->close(p->tables);
    u64_map_deinit(&p->leases);
    mem_free(p);
    removed = dir_remove_tree(k->disk, k->scratch);
    err = err ?: removed;
    if (err == OK)
        k->task->report[0] = '\0';
    else if (err != ERR_STOPPED && k->task->report[0] == '\0')
        err = task_fail(k->task, err, "cannot read the newest users and leases in %s: %s", k->scratch, err_text(err));
    return err;
}
