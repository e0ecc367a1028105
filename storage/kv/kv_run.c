/* The writing side: runs and their transactions.
 *
 * A change becomes a record of the batch at once, and a version in the overlay, which is what every
 * later read of the run sees and what the rows of the other tables are made of when the run ends.
 * Before a key is written it is read once: for its create revision, its version, its lease, and the
 * size of the record that it supersedes. */
#include <assert.h>
#include <stdlib.h>

#include "base/crc32c.h"
#include "base/failpoint.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "storage/kv/kv_private.h"

enum {
    /* Values up to this size are kept by reads that did not ask for them: less than what a put adds
     * to the run anyway. */
    UNASKED_VALUE_BYTES_MAX = 512,
};

/* --- runs ---------------------------------------------------------------------------------------------- */

void kv_run_begin(struct kv_store *s)
{
    assert(!s->run_open);
    s->run_open = true;
    s->run_sealed = false;
    s->run = s->committed;
    s->run_compaction = (struct kv_compaction){0};
    kv_ops(s)->batch_clear(s->batch);
    kv_overlay_clear(&s->overlay);
    kv_overlay_clear(&s->fences);
    s->ending = NULL;
    s->ending_count = 0;
}

static void meta_key(struct kv_store *s, enum kv_meta table, struct bytes key)
{
    buf_clear(&s->row);
    buf_append_byte(&s->row, (uint8_t)table);
    buf_append_bytes(&s->row, key);
}

void kv_latest_put(struct kv_store *s, struct kv_batch *w, struct bytes key, const struct kv_version *v,
                   struct bytes value)
{
    uint8_t row[KV_REFERENCE_BYTES];

    if (kv_writes_reference(s, v)) {
        kv_ops(s)->batch_put(w, KV_LATEST, key, kv_reference_encode(v, row));
        return;
    }
    if (v->value_len > KV_INLINE_BYTES_MAX)
        s->has_large_values = true;
    kv_latest_encode(v, row);
    kv_ops(s)->batch_put2(w, KV_LATEST, key, bytes_of(row, KV_LATEST_HEADER_BYTES), value);
}

/* The rows of `latest` and `key_history`, by key: neighbours are cheap to insert, and a key that
 * was written many times has one row in `latest`. */
static void put_entry(struct kv_store *s, const struct overlay_entry *e)
{
    const struct overlay_version *o = e->newest;
    uint8_t row[KV_VERSION_ROW_BYTES];
    size_t escaped_len;

    if (o == NULL || o->v.main <= s->committed.revision)
        return; /* only read */
    if (!MUTANT(CACHE_OUTLIVED))
        kv_cache_changed(s->cache, e->hash, s->run.revision);
    kv_cache_changed(s->references, e->hash, s->run.revision);
    if (!e->existed)
        kv_gaps_created(s->gaps, e->key, s->run.revision);
    kv_latest_put(s, s->batch, e->key, &o->v, o->value);
    buf_clear(&s->version_key);
    kv_key_escape(e->key, &s->version_key);
    escaped_len = s->version_key.len;
    for (; o != NULL && o->v.main > s->committed.revision; o = o->older) {
        s->version_key.len = escaped_len;
        kv_version_key_append(o->v.main, o->v.sub, &s->version_key);
        kv_ops(s)->batch_put(s->batch, KV_KEY_HISTORY, buf_bytes(&s->version_key), kv_version_row_encode(&o->v, row));
    }
}

static void put_entries(struct kv_store *s)
{
    struct overlay_entry **entries = kv_overlay_sorted(&s->overlay);

    for (size_t i = 0; i < s->overlay.count; i++)
        put_entry(s, entries[i]);
}

static void put_fences(struct kv_store *s)
{
    struct overlay_entry **fences = kv_overlay_sorted(&s->fences);

    for (size_t i = 0; i < s->fences.count; i++) {
        if (fences[i]->newest != NULL)
            kv_run_meta_put(s, KV_META_FENCE, fences[i]->key, fences[i]->newest->value);
        else
            kv_run_meta_delete(s, KV_META_FENCE, fences[i]->key);
    }
}

/* Completes the batch. */
static void seal_run(struct kv_store *s, uint64_t applied_index, uint64_t term)
{
    struct bytes marker = bytes_of(&s->run, sizeof s->run.applied_index + sizeof s->run.term);

    s->run.applied_index = applied_index;
    s->run.term = term;
    put_entries(s);
    put_fences(s);
    if (MUTANT(APPLIED_INDEX_BEHIND))
        s->run.applied_index--;
    kv_numbers_put(s, s->batch, &s->run);
    kv_ops(s)->batch_put(s->batch, KV_LATEST, (struct bytes){0}, marker);
    kv_ops(s)->batch_put(s->batch, KV_KEY_HISTORY, (struct bytes){0}, marker);
    if (MUTANT(APPLIED_INDEX_BEHIND))
        s->run.applied_index++;
    s->run_sealed = true;
}

static void entry_pair(const struct overlay_entry *e, struct kv_pair *out)
{
    const struct overlay_version *o = e->newest;

    *out = (struct kv_pair){.key = e->key,
                            .value = o->value,
                            .create_rev = o->v.create,
                            .mod_rev = o->v.main,
                            .version = o->v.version,
                            .lease = o->v.lease,
                            .omitted_len = o->value_known ? 0 : o->v.value_len,
                            .sub = o->v.sub};
}

/* Of keys that the run created nothing is kept: most are not written again while they would be
 * remembered. Where watchers want previous values, the next change of the key asks for this one. */
static void note_heads(struct kv_store *s)
{
    for (size_t i = 0; i < s->overlay.count; i++) {
        const struct overlay_entry *e = s->overlay.entries[i];
        struct kv_pair pair;

        if (!e->existed)
            continue;
        kv_heads_note(&s->heads, e->key, e->hash, &e->newest->v);
        if (!e->prev_wanted || !kv_version_alive(&e->newest->v))
            continue;
        entry_pair(e, &pair);
        kv_cache_put(s->cache, s->committed.revision, &pair);
    }
}

static int64_t pair_bytes(struct bytes key, const struct overlay_version *o)
{
    return o != NULL && kv_version_alive(&o->v) ? (int64_t)(key.len + o->v.value_len) : -1;
}

/* Behind the versions of the run stands the one that was there before, as no key is written unread. */
static void tell_changes(struct kv_store *s)
{
    for (size_t i = 0; i < s->overlay.count; i++) {
        const struct overlay_entry *e = s->overlay.entries[i];
        const struct overlay_version *o = e->newest;
        struct kv_key_change change = {.key = e->key, .after = pair_bytes(e->key, o)};

        for (; o != NULL && o->v.main > s->committed.revision; o = o->older)
            change.writes++;
        change.before = pair_bytes(e->key, o);
        for (size_t k = 0; k < s->listener_count && change.writes > 0; k++)
            s->listeners[k].changed(s->listeners[k].ctx, &change);
    }
}

void kv_store_tell_changes(struct kv_store *s, void (*changed)(void *ctx, const struct kv_key_change *c), void *ctx)
{
    for (size_t i = 0; i < s->listener_count; i++)
        if (s->listeners[i].ctx == ctx)
            s->listeners[i] = s->listeners[--s->listener_count];
    assert(changed == NULL || s->listener_count < ARRAY_LEN(s->listeners));
    if (changed != NULL)
        s->listeners[s->listener_count++] = (struct kv_listener){changed, ctx};
}

/* A compaction takes effect with the batch of its run. */
static err_t write_run(struct kv_store *s)
{
    bool compacts = s->run.compact_rev != s->committed.compact_rev;
    err_t err;

    if (compacts)
        FAILPOINT(compactBeforeCommitScheduledCompact);
    err = FAILPOINT_ERR(beforeCommit);
    if (err == OK)
        err = (s->hurried ? kv_ops(s)->try_write : kv_ops(s)->write)(s->backend, s->batch);
    FAILPOINT(afterCommit);
    if (compacts)
        FAILPOINT(compactAfterCommitScheduledCompact);
    return err;
}

void kv_store_hurry(struct kv_store *s, bool on)
{
    s->hurried = on;
}

err_t kv_run_commit(struct kv_store *s, uint64_t applied_index, uint64_t term, struct kv_view **view)
{
    err_t err;

    assert(s->run_open);
    assert(applied_index >= s->committed.applied_index);
    if (!s->run_sealed)
        seal_run(s, applied_index, term);
    /* a second try is of the same run */
    assert(s->run.applied_index == applied_index && s->run.term == term);
    err = write_run(s);
    if (err != OK)
        return err;
    if (s->listener_count > 0)
        tell_changes(s);
    s->committed = s->run;
    s->run_open = false;
    note_heads(s);
    kv_store_publish(s);
    kv_compaction_begin(s);
    *view = kv_view_ref(s->view);
    return OK;
}

int64_t kv_run_revision(const struct kv_store *s)
{
    assert(s->run_open);
    return s->run.revision;
}

size_t kv_run_bytes(const struct kv_store *const s)
{
    enum { ROWS = 3 }; /* of a change in the batch, none larger than its record */

    assert(s->run_open);
    return s->overlay.arena.bytes + ROWS * (size_t)(s->run.db_bytes - s->committed.db_bytes);
}

int64_t kv_run_db_bytes_in_use(const struct kv_store *s)
{
    return s->run.live_bytes;
}

uint64_t kv_run_chain(const struct kv_store *s)
{
    return s->run.chain;
}

int64_t kv_run_compact_rev(const struct kv_store *s)
{
    assert(s->run_open);
    return s->run.compact_rev;
}

static err_t run_compact(struct kv_store *s, int64_t rev, bool hash_wanted)
{
    assert(s->run_open);
    if (rev <= s->run.compact_rev)
        return ERR_COMPACTED;
    if (rev > s->run.revision)
        return ERR_FUTURE_REV;
    if (!s->compaction.active && !s->run_compaction.active)
        s->run_compaction = (struct kv_compaction){
            .active = true, .hash_wanted = hash_wanted, .rev = rev, .previous = s->run.compact_rev};
    s->run.compact_rev = rev;
    return OK;
}

err_t kv_run_compact(struct kv_store *s, int64_t rev)
{
    /* A bumped revision has no record, and leaves no hash: etcd reaches one only through a restore. */
    return run_compact(s, rev, rev <= 1 || rev <= s->run.last_history_main);
}

err_t kv_run_compact_again(struct kv_store *s, int64_t rev)
{
    return run_compact(s, rev, false);
}

void kv_run_bump(struct kv_store *s, uint32_t amount)
{
    assert(s->run_open);
    s->run.revision += amount;
}

void kv_run_meta_put(struct kv_store *s, enum kv_meta table, struct bytes key, struct bytes value)
{
    assert(s->run_open && !s->run_sealed);
    meta_key(s, table, key);
    kv_ops(s)->batch_put(s->batch, KV_META, buf_bytes(&s->row), value);
}

void kv_run_meta_delete(struct kv_store *s, enum kv_meta table, struct bytes key)
{
    assert(s->run_open && !s->run_sealed);
    meta_key(s, table, key);
    kv_ops(s)->batch_delete(s->batch, KV_META, buf_bytes(&s->row));
}

/* --- what the run knows of a key ------------------------------------------------------------------------ */

static struct kv_source run_source(struct kv_store *s)
{
    return (struct kv_source){.store = s, .overlay = &s->overlay};
}

static bool entry_alive(const struct overlay_entry *e)
{
    return e->newest != NULL && kv_version_alive(&e->newest->v);
}

/* A run of small puts over large values must not hold them all, nor a delete of many keys theirs. */
enum value_need {
    VALUE_UNUSED,
    VALUE_IF_SMALL, /* it is at hand now, and may be asked for next */
    VALUE_WANTED,
};

/* Loads the committed version behind `e`, which has no other. */
static err_t load_committed(struct kv_store *s, struct overlay_entry *e, enum value_need need)
{
    const bool value_wanted = need == VALUE_WANTED;
    const struct kv_source from = run_source(s);
    struct overlay_version *o = e->newest;
    struct kv_version v;
    struct bytes row, value;
    err_t err;

    if (value_wanted) {
        err = kv_ops(s)->get_arena(s->backend, NULL, KV_LATEST, e->key, &s->overlay.arena, &row);
    } else {
        buf_clear(&s->row);
        err = kv_ops(s)->get(s->backend, NULL, KV_LATEST, e->key, &s->row);
        row = buf_bytes(&s->row);
    }
    if (err == ERR_NOT_FOUND)
        return OK;
    if (err == OK)
        err = kv_latest_decode(row, &v, &value);
    if (err == OK && value_wanted && kv_is_reference(&v, value))
        err = kv_value_read_arena(&from, e->key, &v, &s->overlay.arena, &value);
    if (err != OK)
        return err;
    if (o == NULL)
        o = kv_overlay_push(&s->overlay, e);
    else if (o->v.main != v.main || o->v.sub != v.sub)
        return ERR_CORRUPT; /* the tables have lost a write since */
    o->v = v;
    e->existed = kv_version_alive(&v);
    o->value_known = value_wanted ||
                     (need == VALUE_IF_SMALL && v.value_len <= UNASKED_VALUE_BYTES_MAX && !kv_is_reference(&v, value));
    if (o->value_known)
        o->value = value_wanted ? value : arena_copy(&s->overlay.arena, value);
    return OK;
}

/* The committed version behind `e` is known, and alive. */
static void set_committed(struct kv_store *s, struct overlay_entry *e, const struct kv_version *v)
{
    struct overlay_version *o = kv_overlay_push(&s->overlay, e);

    o->v = *v;
    o->value_known = v->value_len == 0;
    e->existed = true;
}

static bool load_head(struct kv_store *s, struct overlay_entry *e)
{
    const struct kv_version *head = kv_heads_find(&s->heads, e->key, e->hash);

    if (head != NULL)
        set_committed(s, e, head);
    return head != NULL;
}

void kv_txn_remember(struct kv_txn *t, const struct kv_pair *p)
{
    struct kv_overlay *overlay = &t->store->overlay;
    const uint64_t hash = kv_overlay_hash(p->key);
    const struct kv_version v = {.create = p->create_rev,
                                 .main = p->mod_rev,
                                 .version = p->version,
                                 .lease = p->lease,
                                 .sub = p->sub,
                                 .value_len = (uint32_t)kv_pair_value_bytes(p)};

    if (kv_overlay_find(overlay, p->key, hash) == NULL)
        set_committed(t->store, kv_overlay_add(overlay, p->key, hash), &v);
}

/* The value behind a head, if readers or the last change left it. */
static bool load_cached_value(struct kv_store *s, struct overlay_entry *e)
{
    struct overlay_version *o = e->newest;
    struct kv_pair pair;

    if (!kv_cache_get(s->cache, e->key, s->committed.revision, &s->overlay.arena, &pair) || pair.mod_rev != o->v.main)
        return false;
    o->value = pair.value;
    o->value_known = true;
    return true;
}

static err_t run_entry(struct kv_store *s, struct bytes key, enum value_need need, struct overlay_entry **out)
{
    uint64_t hash = kv_overlay_hash(key);
    struct overlay_entry *e = kv_overlay_find(&s->overlay, key, hash);
    err_t err = OK;

    if (e == NULL) {
        e = kv_overlay_add(&s->overlay, key, hash);
        if (!load_head(s, e))
            err = load_committed(s, e, need == VALUE_IF_SMALL && s->prevs_wanted ? VALUE_WANTED : need);
    }
    if (err == OK && need == VALUE_WANTED && e->newest != NULL && !e->newest->value_known && !load_cached_value(s, e))
        err = load_committed(s, e, VALUE_WANTED);
    *out = e;
    return err;
}

/* --- transactions -------------------------------------------------------------------------------------- */

void kv_txn_begin(struct kv_store *s, struct kv_txn *t)
{
    assert(s->run_open && !s->run_sealed);
    *t = (struct kv_txn){.store = s, .main = s->run.revision + 1};
}

void kv_txn_end(struct kv_txn *t)
{
    assert(t->main == t->store->run.revision + 1);
    if (t->sub > 0)
        t->store->run.revision = t->main;
}

err_t kv_txn_get(struct kv_txn *t, struct bytes key, bool value, struct arena *arena, struct kv_pair *out)
{
    struct overlay_entry *e;
    err_t err;

    (void)arena; /* the pair lives in the overlay until the commit */
    if (key.len == 0)
        return ERR_NOT_FOUND;
    err = run_entry(t->store, key, value ? VALUE_WANTED : VALUE_IF_SMALL, &e);
    if (err != OK)
        return err;
    if (!entry_alive(e))
        return ERR_NOT_FOUND;
    entry_pair(e, out);
    return OK;
}

static void put_lease_row(struct kv_store *s, int64_t lease, struct bytes key, bool attached)
{
    uint8_t id[8];

    if (lease == 0)
        return;
    be64_encode(id, (uint64_t)lease);
    buf_clear(&s->row);
    buf_append_byte(&s->row, KV_META_LEASE_KEY);
    buf_append(&s->row, id, sizeof id);
    buf_append_bytes(&s->row, key);
    if (attached) {
        kv_ops(s)->batch_put(s->batch, KV_META, buf_bytes(&s->row), (struct bytes){0});
        kv_overlay_attach(&s->overlay, lease, key);
    } else {
        kv_ops(s)->batch_delete(s->batch, KV_META, buf_bytes(&s->row));
    }
}

static uint64_t chain_on(uint64_t chain, struct bytes revision, struct bytes record, struct bytes value)
{
    uint32_t crc = crc32c_update(0, revision.data, revision.len);

    crc = crc32c_update(crc, record.data, record.len);
    crc = crc32c_update(crc, value.data, value.len);
    /* spreads each record over all bits of those that follow */
    chain = (chain ^ crc) * 0x9e3779b97f4a7c15;
    return chain ^ chain >> 32;
}

static void put_record(struct kv_store *s, struct bytes key, const struct kv_version *v, struct bytes value)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    struct bytes revision_key = kv_revision_encode(v->main, v->sub, !kv_version_alive(v), revision);

    buf_clear(&s->record);
    kv_record_head(key, v, &s->record);
    if (v->lease != 0) {
        buf_append_bytes(&s->record, value);
        kv_record_tail(v, &s->record);
        value = (struct bytes){0};
    }
    kv_ops(s)->batch_put2(s->batch, KV_HISTORY, revision_key, buf_bytes(&s->record), value);
    s->run.chain = chain_on(s->run.chain, revision_key, buf_bytes(&s->record), value);
    kv_stretch_add(&s->stretch, kv_ops(s), s->batch, revision_key, buf_bytes(&s->record), value);
}

/* Writes the change and makes it the newest version of the entry. */
static err_t change_entry(struct kv_txn *t, struct overlay_entry *e, struct kv_version v, struct bytes value)
{
    struct kv_store *s = t->store;
    bool was_alive = entry_alive(e), is_alive = kv_version_alive(&v);
    int64_t old_lease = was_alive ? e->newest->v.lease : 0, bytes;
    struct overlay_version *o;

    assert(t->sub < UINT32_MAX);
    v.main = t->main;
    v.sub = (uint32_t)t->sub++;
    put_record(s, e->key, &v, value);
    if (old_lease != v.lease) {
        if (old_lease != 0)
            s->detached_revs[kv_lease_bucket(old_lease)] = t->main;
        put_lease_row(s, old_lease, e->key, false);
        put_lease_row(s, v.lease, e->key, true);
        if (t->lease_changed != NULL)
            t->lease_changed(t->ctx, old_lease, v.lease);
    }
    bytes = kv_record_bytes(e->key.len, &v);
    s->run.db_bytes += bytes;
    s->run.live_bytes += is_alive ? bytes : 0;
    s->run.live_bytes -= was_alive ? kv_record_bytes(e->key.len, &e->newest->v) : 0;
    s->run.last_history_main = t->main;

    o = kv_overlay_push(&s->overlay, e);
    o->v = v;
    o->value = arena_copy(&s->overlay.arena, value);
    o->value_known = true;
    if (was_alive == is_alive)
        return OK;
    return kv_count_change(s->counts, s, e->key, is_alive ? 1 : -1, t->main);
}

err_t kv_txn_put(struct kv_txn *t, struct bytes key, struct bytes value, int64_t lease, struct arena *arena,
                 struct kv_pair *now, struct kv_pair *prev, bool *had)
{
    struct kv_version v = {.create = t->main, .version = 1, .lease = lease, .value_len = (uint32_t)value.len};
    struct overlay_entry *e;
    err_t err;

    (void)arena; /* the pair lives in the overlay until the commit */
    assert(key.len > 0 && value.len <= UINT32_MAX);
    atomic_store_explicit(&t->store->prevs_wanted, prev != NULL, memory_order_relaxed);
    err = run_entry(t->store, key, prev != NULL ? VALUE_WANTED : VALUE_IF_SMALL, &e);
    if (err != OK)
        return err;
    e->prev_wanted = prev != NULL;
    if (had != NULL)
        *had = entry_alive(e);
    if (entry_alive(e)) {
        v.create = e->newest->v.create;
        v.version = e->newest->v.version + 1;
        if (prev != NULL)
            entry_pair(e, prev);
    }
    err = change_entry(t, e, v, value);
    if (err != OK)
        return err;
    if (now != NULL)
        *now = (struct kv_pair){.key = key,
                                .value = value,
                                .create_rev = v.create,
                                .mod_rev = t->main,
                                .version = v.version,
                                .lease = lease};
    return OK;
}

err_t kv_txn_delete(struct kv_txn *t, struct bytes key, struct arena *arena, struct kv_pair *prev)
{
    struct overlay_entry *e;
    err_t err;

    (void)arena; /* the pair lives in the overlay until the commit */
    if (key.len == 0)
        return ERR_NOT_FOUND;
    err = run_entry(t->store, key, prev != NULL ? VALUE_WANTED : VALUE_UNUSED, &e);
    if (err != OK)
        return err;
    if (!entry_alive(e))
        return ERR_NOT_FOUND;
    if (prev != NULL)
        entry_pair(e, prev);
    return change_entry(t, e, (struct kv_version){0}, (struct bytes){0});
}

/* --- ranges -------------------------------------------------------------------------------------------- */

/* One key as the transaction sees it now: what a failed compare of an API server is answered
 * with. */
static err_t visit_key(struct kv_txn *t, struct bytes key, const struct kv_visit *v, int64_t *count)
{
    struct kv_pair pair;
    err_t err = kv_txn_get(t, key, v->values, NULL, &pair);

    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    if (count != NULL)
        *count = err == OK;
    return err == OK ? v->each(v->ctx, &pair) : OK;
}

err_t kv_txn_visit(struct kv_txn *t, struct kv_range range, int64_t rev, const struct kv_visit *v, int64_t *count)
{
    struct kv_source from = run_source(t->store);
    struct kv_numbers n = t->store->run;
    err_t err;

    n.revision = kv_txn_rev(t);
    err = kv_check_rev(&n, &rev);
    if (err != OK)
        return err;
    if (range.end.len == 0 && rev == n.revision)
        return visit_key(t, range.key, v, count);
    return kv_visit_source(&from, range, rev, v, count);
}

/* A growing array in an arena. */
struct pair_list {
    struct kv_pairs pairs;
    size_t cap;
    bool values;
    struct arena *arena;
};

static err_t list_push(void *ctx, const struct kv_pair *pair)
{
    struct pair_list *l = ctx;
    struct kv_pair *to;

    if (l->pairs.count == l->cap) {
        size_t cap = l->cap == 0 ? 1 : 2 * l->cap;
        struct kv_pair *items = arena_alloc(l->arena, cap * sizeof *items);
        if (l->cap > 0)
            memcpy(items, l->pairs.items, l->cap * sizeof *items);
        l->pairs.items = items;
        l->cap = cap;
    }
    to = &l->pairs.items[l->pairs.count++];
    *to = *pair;
    to->key = arena_copy(l->arena, pair->key);
    to->value = l->values ? arena_copy(l->arena, pair->value) : (struct bytes){0};
    to->omitted_len = (uint32_t)(kv_pair_value_bytes(pair) - to->value.len);
    return OK;
}

err_t kv_txn_range(struct kv_txn *t, struct kv_range range, int64_t rev, size_t limit, bool values, struct arena *arena,
                   struct kv_pairs *out, int64_t *count)
{
    struct pair_list list = {.values = values, .arena = arena};
    const struct kv_visit visit = {
        .limit = limit, .values = values, .each = list_push, .ctx = &list, .is_last_read = true};
    err_t err = kv_txn_visit(t, range, rev, &visit, count);

    if (err == OK)
        *out = list.pairs;
    return err;
}

/* --- counts -------------------------------------------------------------------------------------------- */

/* A range is halved. */
static err_t run_key_at(void *store, struct bytes from, struct bytes to, int64_t n, struct buf *key)
{
    struct kv_store *s = store;
    struct kv_source source = run_source(s);
    struct kv_found_gaps gaps = {0};
    struct kv_scan scan;
    struct kv_pair pair;
    int64_t passed = 0;
    err_t err;

    source.unconfirmed = &gaps;
    kv_scan_init(&scan, source, kv_range_of_bounds(from, to), INT64_MAX, false);
    while ((err = kv_scan_next(&scan, &pair)) == OK && passed++ < n)
        ;
    if (err == OK)
        buf_append_bytes(key, pair.key);
    if (err == OK && kv_ops(s)->iter_read_files(scan.latest)) { /* the fences do not know of the change yet */
        while ((err = kv_scan_next(&scan, &pair)) == OK)
            passed++;
        if (err == ERR_NOT_FOUND)
            err = passed == 2 * n ? OK : ERR_CORRUPT;
    }
    kv_scan_deinit(&scan);
    kv_found_gaps_finish(&gaps, &source, err == OK);
    return err;
}

/* Only the last row of each fence goes into the batch. */
static void run_store_row(void *source, struct bytes first_key, const struct bytes *value)
{
    struct kv_store *s = source;
    uint64_t hash = kv_overlay_hash(first_key);
    struct overlay_entry *e = kv_overlay_find(&s->fences, first_key, hash);

    if (e == NULL)
        e = kv_overlay_add(&s->fences, first_key, hash);
    if (value == NULL) {
        e->newest = NULL;
        return;
    }
    if (e->newest == NULL)
        kv_overlay_push(&s->fences, e);
    e->newest->value = arena_copy(&s->fences.arena, *value);
}

const struct kv_count_io kv_run_count_io = {.key_at = run_key_at, .store_row = run_store_row};
