/* Compaction: what kv_run_compact() made unreachable is removed here, a bounded number of rows at a
 * time.
 *
 * There are two ways to find it. After few changes, the work list is `history`: every change from
 * the previous compact revision to the new one, C, makes useless the version of its key before it;
 * and a tombstone below C is useless itself, in all three tables. Each record is removed exactly
 * once: a tombstone on its own visit, another version on the visit of the change that superseded
 * it. After many changes it is cheaper to walk all of `key_history`, where the versions of a key
 * are neighbours: of those below C only the newest stays, if it is not a tombstone. Either way,
 * looking at a row twice is harmless, so nothing about the progress is stored but its end.
 *
 * Rows are removed by ordinary deletes, which snapshots outlive; but no row goes before every open
 * view has a compact revision of C or more: what it may read stays. Copies of views
 * (kv_view_copy()) do not count: they are read for hours, and see nothing but the rows of their
 * snapshot. */
#include <assert.h>

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "storage/kv/kv_private.h"

enum {
    /* of one change in history, in rows of a walk (kv_bench: a random seek against a step) */
    VISIT_COST = 16,
    VISITED_BYTES_PER_ROW = 512, /* a visit also decompresses the change's record, which a walk never does */
    /* Of a walk, whose rows are cheap: a step holds the writer up for as long as half as many
     * visits, or as many removals, would. */
    WALKED_PER_VISIT = VISIT_COST / 2,
};

static bool walk_is_cheaper(const struct kv_store *s, int64_t rev, int64_t previous)
{
    const int64_t from = previous < 0 ? 0 : previous;
    const int64_t rows = kv_count_total(s->view->counts) + s->committed.revision - from;

    return rows > 0 && rev - from > rows / (VISIT_COST + s->committed.db_bytes / rows / VISITED_BYTES_PER_ROW);
}

void kv_compaction_begin(struct kv_store *s)
{
    const struct kv_numbers *n = &s->committed;
    struct kv_compaction *c = &s->compaction;

    if (c->active || n->removed_rev >= n->compact_rev)
        return;
    if (s->run_compaction.active)
        *c = s->run_compaction;
    else /* left over from before a restart, or ordered while another one was running: its hash is not wanted */
        *c = (struct kv_compaction){.active = true, .rev = n->compact_rev, .previous = n->removed_rev};
    s->run_compaction.active = false;
    c->walk = walk_is_cheaper(s, c->rev, c->previous);
    c->next_main = c->previous < 0 ? 0 : c->previous;
    c->tail = (struct kv_stretch){.last = c->next_main};
    buf_clear(&s->walk_key);
    buf_clear(&s->walk_next);
    buf_append_byte(&s->walk_next, 0); /* behind the marker */
}

/* --- the removal --------------------------------------------------------------------------------------- */

struct removal { /* one step */
    struct kv_store *store;
    const struct kv_backend_ops *ops;
    struct kv_iter *history, *versions;
    struct kv_numbers n;
    struct buf version_key, unescaped;
    uint64_t count;
    int64_t main; /* the change being visited */
    uint32_t sub;
    bool tombstone;
    struct bytes key;
};

static bool views_are_past(struct kv_store *s, int64_t rev)
{
    bool past;

    pthread_mutex_lock(&s->lock);
    /* the oldest has the lowest */
    past = LIST_ENTRY(s->views.next, struct kv_view, link)->n.compact_rev >= rev;
    pthread_mutex_unlock(&s->lock);
    return past;
}

static err_t delete_version(struct removal *r, struct bytes version_key, const struct kv_version *v)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];

    r->ops->batch_delete(r->store->compact_batch, KV_HISTORY,
                         kv_revision_encode(v->main, v->sub, !kv_version_alive(v), revision));
    r->ops->batch_delete(r->store->compact_batch, KV_KEY_HISTORY, version_key);
    r->n.db_bytes -= kv_record_bytes(r->key.len, v);
    r->count++;
    return kv_version_alive(v) ? kv_past_hashes_note_removal(r->store, v) : OK;
}

/* The version that the visited change superseded, which `versions` stands on, if it is the same
 * key's. */
static err_t remove_superseded(struct removal *r, size_t escaped_len)
{
    struct kv_version v;
    struct bytes escaped, row_key;
    err_t err;

    if (!r->ops->iter_valid(r->versions))
        return r->ops->iter_error(r->versions);
    row_key = r->ops->iter_key(r->versions);
    err = kv_version_key_decode(row_key, &escaped, &v.main, &v.sub);
    if (err == OK && bytes_eq(escaped, bytes_of(r->version_key.data, escaped_len))) {
        err = kv_version_row_decode(r->ops->iter_value(r->versions), &v);
        if (err == OK && kv_version_alive(&v) && v.main < r->store->compaction.rev)
            err = delete_version(r, row_key, &v);
    }
    return err;
}

/* The visited tombstone itself; its row in `latest` only if the key was not written again. */
static err_t remove_tombstone(struct removal *r)
{
    struct kv_store *s = r->store;
    struct kv_version v = {.main = r->main, .sub = r->sub}, latest;
    struct bytes value;
    err_t err = delete_version(r, buf_bytes(&r->version_key), &v);

    buf_clear(&s->row);
    if (err == OK)
        err = r->ops->get(s->backend, NULL, KV_LATEST, r->key, &s->row);
    if (err == OK)
        err = kv_latest_decode(buf_bytes(&s->row), &latest, &value);
    if (err == OK && latest.main == r->main && latest.sub == r->sub)
        r->ops->batch_delete(s->compact_batch, KV_LATEST, r->key);
    return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
}

/* The last record of history stays whatever it is: the check at open ends there. */
static bool tombstone_is_useless(const struct removal *r)
{
    return r->tombstone && r->main < r->store->compaction.rev + MUTANT(COMPACTED_TOMBSTONE) &&
           r->main < r->n.last_history_main;
}

static err_t visit(struct removal *r)
{
    struct bytes record = r->ops->iter_value(r->history), value;
    struct kv_version v;
    size_t escaped_len;
    err_t err;

    if (record.len == 0)
        return OK; /* a phantom (kv_load.h) supersedes nothing */
    err = kv_record_decode(record, &r->key, &v, &value);
    if (err != OK)
        return err;
    buf_clear(&r->version_key);
    kv_key_escape(r->key, &r->version_key);
    escaped_len = r->version_key.len;
    kv_version_key_append(r->main, r->sub, &r->version_key);
    r->ops->iter_seek(r->versions, buf_bytes(&r->version_key));
    if (!r->ops->iter_valid(r->versions))
        err = r->ops->iter_error(r->versions);
    if (err != OK)
        return err;
    if (!r->ops->iter_valid(r->versions) || !bytes_eq(r->ops->iter_key(r->versions), buf_bytes(&r->version_key)))
        return ERR_CORRUPT; /* every record of history has its row there */
    r->ops->iter_next(r->versions);
    err = remove_superseded(r, escaped_len);
    if (err == OK && tombstone_is_useless(r))
        err = remove_tombstone(r);
    return err;
}

static err_t ended_early(struct removal *r)
{
    r->ops->note_damage(r->store->backend);
    return ERR_CORRUPT;
}

/* Visits up to rows_max changes. *end: there are no more. The cursor is where the next step
 * begins. */
static err_t visit_some(struct removal *r, size_t rows_max, bool *end)
{
    struct kv_compaction *c = &r->store->compaction;
    uint8_t from[KV_TOMBSTONE_REVISION_BYTES];
    err_t err = OK;

    *end = false;
    r->ops->iter_seek(r->history, kv_revision_encode(c->next_main, c->next_sub, false, from));
    for (size_t rows = 0; err == OK && !*end; rows++) {
        if (!r->ops->iter_valid(r->history)) {
            *end = true;
            err = r->ops->iter_error(r->history);
            return err == OK && r->main < r->n.last_history_main && c->next_main <= r->n.last_history_main
                       ? ended_early(r)
                       : err;
        }
        err = kv_revision_decode(r->ops->iter_key(r->history), &r->main, &r->sub, &r->tombstone);
        if (err != OK)
            return err;
        if (rows == rows_max) /* the first change of the next step */
            return OK;
        *end = r->main > c->rev + (MUTANT(COMPACTS_TOO_FAR) ? 3 : 0);
        if (!*end)
            err = visit(r);
        if (err == OK)
            r->ops->iter_next(r->history);
    }
    return err;
}

/* --- the walk ------------------------------------------------------------------------------------------ */

static err_t walk_load_key(struct removal *r)
{
    err_t err;

    buf_clear(&r->unescaped);
    err = kv_key_unescape(buf_bytes(&r->store->walk_key), &r->unescaped);
    r->key = buf_bytes(&r->unescaped);
    return err;
}

/* All versions of the key were passed. A tombstone goes last: without it an older version, which a
 * crash or the next step's bound may leave, would look alive. */
static err_t walk_leave_key(struct removal *r)
{
    struct kv_compaction *c = &r->store->compaction;

    c->walk_seen = false;
    if (!c->walk_tombstone)
        return OK;
    c->walk_tombstone = false;
    r->main = c->tombstone_main;
    r->sub = c->tombstone_sub;
    buf_clear(&r->version_key);
    buf_append_bytes(&r->version_key, buf_bytes(&r->store->walk_key));
    kv_version_key_append(r->main, r->sub, &r->version_key);
    return remove_tombstone(r);
}

static err_t walk_to_key(struct removal *r, struct bytes escaped)
{
    struct buf *walk_key = &r->store->walk_key;
    err_t err;

    if (bytes_eq(escaped, buf_bytes(walk_key)))
        return OK;
    err = walk_leave_key(r);
    if (err != OK)
        return err;
    buf_clear(walk_key);
    buf_append_bytes(walk_key, escaped);
    return walk_load_key(r);
}

static err_t walk_row(struct removal *r)
{
    struct kv_compaction *c = &r->store->compaction;
    struct bytes row_key = r->ops->iter_key(r->versions), escaped;
    struct kv_version v;
    err_t err = kv_version_key_decode(row_key, &escaped, &v.main, &v.sub);

    if (err == OK)
        err = kv_version_row_decode(r->ops->iter_value(r->versions), &v);
    if (err == OK)
        err = walk_to_key(r, escaped);
    if (err != OK || v.main > c->rev)
        return err;
    if (c->walk_seen) {
        if (v.main < c->rev && (kv_version_alive(&v) || v.main < r->n.last_history_main))
            err = delete_version(r, row_key, &v);
        return err;
    }
    c->walk_seen = true;
    c->walk_tombstone =
        !kv_version_alive(&v) && v.main < c->rev + MUTANT(COMPACTED_TOMBSTONE) && v.main < r->n.last_history_main;
    c->tombstone_main = v.main;
    c->tombstone_sub = v.sub;
    return OK;
}

/* The walk has ended, and where it was is the end of the table. */
static err_t check_last_key(struct removal *r)
{
    struct bytes escaped;
    int64_t main;
    uint32_t sub;
    err_t err;

    r->ops->iter_seek_last(r->versions);
    if (!r->ops->iter_valid(r->versions))
        return r->ops->iter_error(r->versions);
    if (r->ops->iter_key(r->versions).len == 0)
        return OK; /* the marker: there are no rows */
    err = kv_version_key_decode(r->ops->iter_key(r->versions), &escaped, &main, &sub);
    return err != OK || bytes_eq(escaped, buf_bytes(&r->store->walk_key)) ? err : ended_early(r);
}

static err_t walk_some(struct removal *r, size_t rows_max, bool *end)
{
    err_t err = OK;

    if (r->store->walk_key.len > 0) /* left in the middle of its versions */
        err = walk_load_key(r);
    r->ops->iter_seek(r->versions, buf_bytes(&r->store->walk_next));
    for (size_t rows = 0; err == OK && rows / WALKED_PER_VISIT + r->count < rows_max && r->ops->iter_valid(r->versions);
         rows++) {
        err = walk_row(r);
        if (err == OK)
            r->ops->iter_next(r->versions);
    }
    if (err != OK)
        return err;
    *end = !r->ops->iter_valid(r->versions);
    if (*end) {
        err = r->ops->iter_error(r->versions);
        if (err == OK)
            err = check_last_key(r);
        return err != OK ? err : walk_leave_key(r);
    }
    buf_clear(&r->store->walk_next);
    buf_append_bytes(&r->store->walk_next, r->ops->iter_key(r->versions));
    return OK;
}

/* --- steps --------------------------------------------------------------------------------------------- */

static err_t find_useless(struct removal *r, size_t rows_max, bool *end)
{
    struct kv_store *s = r->store;
    err_t err;

    r->versions = r->ops->iter_new(s->backend, NULL, KV_KEY_HISTORY, (struct bytes){0}, (struct bytes){0});
    if (s->compaction.walk) {
        err = walk_some(r, rows_max, end);
    } else {
        r->history = r->ops->iter_new(s->backend, NULL, KV_HISTORY, (struct bytes){0}, (struct bytes){0});
        err = visit_some(r, rows_max, end);
    }
    r->ops->iter_free(r->history);
    r->ops->iter_free(r->versions);
    buf_deinit(&r->version_key);
    buf_deinit(&r->unescaped);
    return err;
}

/* Where a removal was before a step that may fail. */
struct cursor {
    struct kv_compaction compaction;
    struct buf walk_next, walk_key;
};

static void cursor_save(const struct kv_store *s, struct cursor *c)
{
    *c = (struct cursor){.compaction = s->compaction};
    buf_append_bytes(&c->walk_next, buf_bytes(&s->walk_next));
    buf_append_bytes(&c->walk_key, buf_bytes(&s->walk_key));
}

static void cursor_restore(struct kv_store *s, const struct cursor *c)
{
    s->compaction = c->compaction;
    buf_clear(&s->walk_next);
    buf_clear(&s->walk_key);
    buf_append_bytes(&s->walk_next, buf_bytes(&c->walk_next));
    buf_append_bytes(&s->walk_key, buf_bytes(&c->walk_key));
}

static void cursor_deinit(struct cursor *c)
{
    buf_deinit(&c->walk_next);
    buf_deinit(&c->walk_key);
}

static err_t find_and_write(struct removal *r, size_t rows_max, bool *end)
{
    struct kv_store *s = r->store;
    err_t err;

    r->ops->batch_clear(s->compact_batch);
    err = find_useless(r, rows_max, end);
    if (err != OK)
        return err;
    if (*end) {
        FAILPOINT(compactBeforeSetFinishedCompact);
        r->n.removed_rev = s->compaction.rev;
    }
    kv_numbers_put(s, s->compact_batch, &r->n);
    err = FAILPOINT_ERR(compactBeforeCommitBatch);
    if (err == OK)
        err = r->ops->write(s->backend, s->compact_batch);
    FAILPOINT(compactAfterCommitBatch);
    if (*end)
        FAILPOINT(compactAfterSetFinishedCompact);
    return err;
}

static err_t removal_step(struct kv_store *s, size_t rows_max)
{
    struct removal r = {.store = s, .ops = kv_ops(s), .n = s->committed};
    struct cursor before;
    bool end;
    err_t err;

    cursor_save(s, &before);
    err = find_and_write(&r, rows_max, &end);
    if (err != OK)
        cursor_restore(s, &before);
    cursor_deinit(&before);
    if (err != OK)
        return err;
    atomic_fetch_add(&s->compacted_bytes, s->committed.db_bytes - r.n.db_bytes);
    s->committed = r.n;
    s->removed_count += r.count;
    s->compaction.next_main = r.main;
    s->compaction.next_sub = r.sub;
    if (end)
        s->compaction.active = false;
    kv_store_publish(s); /* the old view's snapshot would keep what was removed */
    kv_compaction_begin(s);
    return OK;
}

/* Before anything is removed, because the hash covers that too. */
static err_t hash_step(struct kv_store *s, size_t rows_max)
{
    struct kv_compaction *c = &s->compaction;
    const err_t err = kv_stretches_step(s, rows_max, &c->removing);

    if (err == OK && c->removing && c->hash_wanted)
        kv_past_hash_add(s, c);
    return err;
}

err_t kv_compact_step(struct kv_store *s, size_t rows_max, bool *done)
{
    err_t err = OK;

    assert(!s->run_open && rows_max > 0);
    if (s->compaction.active && !s->compaction.removing)
        err = hash_step(s, rows_max);
    /* The end of the hash and the beginning of the removal are one step, and so is a small
     * compaction: a member that is a little behind the leader must have its hash before the next
     * one is ordered. */
    s->compaction.waits = s->compaction.active && s->compaction.removing && !views_are_past(s, s->compaction.rev);
    if (err == OK && s->compaction.active && s->compaction.removing && !s->compaction.waits)
        err = removal_step(s, rows_max);
    if (err == OK)
        *done = !s->compaction.active;
    return err;
}
