/* Moves a scan's iterator over `latest`, past the gaps that are known, and records new ones (kv_gaps.h). */
#include "storage/kv/kv_private.h"

enum {
    ASK_AT_ROW = 2, /* of a run of tombstones; most runs are shorter than a seek is worth */
    ASK_EVERY_ROWS = 16,
    GAP_ROWS_MIN = 24,      /* a seek costs about ten steps */
    SEARCH_FROM_ROWS = 256, /* of a run, and again whenever it has doubled */
    SEARCH_STEPS_PER_ROW = 2,
    FOUND_BYTES_MAX = 128 << 10,
};

struct found_gap {
    struct found_gap *older;
    struct kv_gap gap;
    int64_t alive_before; /* keys of the scan */
};

static const struct kv_numbers *numbers_of(const struct kv_source *from)
{
    return from->view != NULL ? &from->view->n : &from->store->committed;
}

/* Keys without a row may have been alive until the compact revision. */
static void begin_run(struct kv_scan *c, struct bytes from)
{
    struct kv_skip *k = &c->skip;

    buf_clear(&k->from);
    buf_append_bytes(&k->from, from);
    k->in_run = true;
    k->rows = 0;
    k->since = numbers_of(&c->from)->compact_rev;
    k->alive_before = c->alive;
}

void kv_skip_end_run(struct kv_scan *c)
{
    struct kv_skip *k = &c->skip;
    struct kv_found_gaps *found = c->from.unconfirmed ?: &k->found;
    struct found_gap *f;

    if (!k->in_run)
        return;
    k->in_run = false;
    if (k->rows < GAP_ROWS_MIN || found->arena.bytes > FOUND_BYTES_MAX)
        return;
    f = arena_alloc(&found->arena, sizeof *f);
    *f = (struct found_gap){
        found->newest,
        {arena_copy(&found->arena, buf_bytes(&k->from)), arena_copy(&found->arena, buf_bytes(&k->to)), k->since},
        k->alive_before};
    found->newest = f;
}

/* Seeks to the end of the gap that holds `key`, if there is one. */
static bool jump(struct kv_scan *c, struct bytes key)
{
    struct kv_skip *k = &c->skip;
    /* A gap that a newer view has found may hold keys that are alive in this one. */
    const int64_t newest = numbers_of(&c->from)->revision, rev = c->rev < newest ? c->rev : newest;
    int64_t since;

    if (!kv_gaps_find(c->from.store->gaps, key, rev, &k->to, &since))
        return false;
    k->since = since > k->since ? since : k->since;
    kv_ops(c->from.store)->iter_seek(c->latest, buf_bytes(&k->to));
    return true;
}

void kv_skip_start(struct kv_scan *c)
{
    begin_run(c, c->lower);
    if (!jump(c, c->lower))
        kv_ops(c->from.store)->iter_seek(c->latest, c->lower);
}

void kv_skip_tombstone(struct kv_scan *c, struct bytes key, int64_t rev)
{
    struct kv_skip *k = &c->skip;

    if (!k->in_run)
        begin_run(c, key);
    k->rows++;
    k->since = rev > k->since ? rev : k->since;
    buf_clear(&k->to);
    buf_append_bytes(&k->to, key);
    buf_append_byte(&k->to, 0);
}

/* --- the end of a long run that is not known yet ------------------------------------------------------------
 *
 * The count tree knows how many keys the run's fence has. Once all of them are found, before the run and backwards from the
 * end of the fence, the rest is a gap. An iterator that leaves rows out can only make this search fail. */

struct search {
    const struct kv_backend_ops *ops;
    struct kv_iter *i;
    int64_t missing; /* keys of the fence */
    size_t steps;    /* that are left */
};

/* Counts the row under the iterator. False: the search has failed. */
static bool search_row(struct search *s)
{
    struct kv_version v;
    struct bytes value;

    if (s->steps == 0 || !s->ops->iter_valid(s->i) || kv_latest_decode(s->ops->iter_value(s->i), &v, &value) != OK)
        return false;
    s->steps--;
    s->missing -= kv_version_alive(&v);
    return true;
}

static bool search_before(struct search *s, struct bytes fence, struct bytes run)
{
    for (s->ops->iter_seek(s->i, fence); s->ops->iter_valid(s->i); s->ops->iter_next(s->i)) {
        if (bytes_cmp(s->ops->iter_key(s->i), run) >= 0)
            return true;
        if (!search_row(s))
            return false;
    }
    return false;
}

/* Stops at the first live key after `key`, or at the fence's last row if there is none. */
static bool search_behind(struct search *s, struct bytes key)
{
    for (s->ops->iter_seek_last(s->i); search_row(s); s->ops->iter_prev(s->i)) {
        if (bytes_cmp(s->ops->iter_key(s->i), key) <= 0)
            return false;
        if (s->missing <= 0)
            return s->missing == 0;
    }
    return false;
}

/* Seeks to the end of the run that has reached `key`, if that is cheap to find. */
static bool search_end(struct kv_scan *c, struct bytes key)
{
    const struct kv_fence_span fence = kv_count_span(c->from.view->counts, key);
    const struct bytes from = fence.from.len > 0 ? fence.from : BYTES_LIT("\0"); /* after the marker */
    struct kv_skip *k = &c->skip;
    struct search s = {.ops = kv_ops(c->from.store), .missing = fence.count, .steps = SEARCH_STEPS_PER_ROW * k->rows};
    bool found;

    if (fence.changed_rev > c->rev)
        return false;
    s.i = s.ops->iter_new(c->from.store->backend, c->from.snapshot, KV_LATEST, from, fence.to);
    found = search_before(&s, from, buf_bytes(&k->from)) && search_behind(&s, key);
    if (found) {
        buf_clear(&k->to);
        buf_append_bytes(&k->to, s.ops->iter_key(s.i));
        k->since = fence.changed_rev > k->since ? fence.changed_rev : k->since;
        s.ops->iter_seek(c->latest, buf_bytes(&k->to));
    }
    s.ops->iter_free(s.i);
    return found;
}

/* The count tree of an open run also has changes that are not in `latest` yet. */
static bool skips(struct kv_scan *c, struct bytes key)
{
    const size_t rows = c->skip.rows;

    if (rows % ASK_EVERY_ROWS == ASK_AT_ROW)
        return jump(c, key);
    return rows >= SEARCH_FROM_ROWS && (rows & (rows - 1)) == 0 && c->from.view != NULL && search_end(c, key);
}

void kv_skip_next(struct kv_scan *c)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);

    if (!c->skip.in_run || !skips(c, ops->iter_key(c->latest)))
        ops->iter_next(c->latest);
}

/* An iterator that has read a corrupt file may have left out live keys (kv_expect.c). */
static bool is_complete(struct kv_scan *c, const struct found_gap *last)
{
    return !kv_ops(c->from.store)->iter_read_files(c->latest) ||
           kv_compare_keys(&c->from, c->lower, last->gap.to, last->alive_before) == OK;
}

void kv_found_gaps_finish(struct kv_found_gaps *found, const struct kv_source *from, bool are_true)
{
    for (const struct found_gap *f = found->newest; are_true && f != NULL; f = f->older)
        kv_gaps_add(from->store->gaps, f->gap, numbers_of(from)->revision);
    arena_deinit(&found->arena);
}

void kv_skip_finish(struct kv_scan *c)
{
    struct kv_skip *k = &c->skip;

    kv_skip_end_run(c);
    kv_found_gaps_finish(&k->found, &c->from, k->found.newest != NULL && is_complete(c, k->found.newest));
    buf_deinit(&k->from);
    buf_deinit(&k->to);
}
