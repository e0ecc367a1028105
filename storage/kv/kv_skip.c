/* Moves a scan's iterator over `latest`, past the gaps that are known, and records new ones (kv_gaps.h). */
#include "storage/kv/kv_private.h"

enum {
    ASK_AT_ROW = 2, /* of a run of tombstones; most runs are shorter than a seek is worth */
    ASK_EVERY_ROWS = 16,
    GAP_ROWS_MIN = 24, /* a seek costs about ten steps */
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
    struct found_gap *f;

    if (!k->in_run)
        return;
    k->in_run = false;
    if (k->rows < GAP_ROWS_MIN || c->from.fences_busy || k->arena.bytes > FOUND_BYTES_MAX)
        return;
    f = arena_alloc(&k->arena, sizeof *f);
    *f = (struct found_gap){
        k->found,
        {arena_copy(&k->arena, buf_bytes(&k->from)), arena_copy(&k->arena, buf_bytes(&k->to)), k->since},
        k->alive_before};
    k->found = f;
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

void kv_skip_next(struct kv_scan *c)
{
    const struct kv_backend_ops *ops = kv_ops(c->from.store);

    if (!c->skip.in_run || c->skip.rows % ASK_EVERY_ROWS != ASK_AT_ROW || !jump(c, ops->iter_key(c->latest)))
        ops->iter_next(c->latest);
}

/* An iterator that has read a corrupt file may have left out live keys (kv_expect.c). */
static bool are_true(struct kv_scan *c, const struct found_gap *last)
{
    return !kv_ops(c->from.store)->iter_read_files(c->latest) ||
           kv_compare_keys(&c->from, c->lower, last->gap.to, last->alive_before) == OK;
}

void kv_skip_finish(struct kv_scan *c)
{
    struct kv_skip *k = &c->skip;

    kv_skip_end_run(c);
    if (k->found != NULL && are_true(c, k->found))
        for (const struct found_gap *f = k->found; f != NULL; f = f->older)
            kv_gaps_add(c->from.store->gaps, f->gap, numbers_of(&c->from)->revision);
    buf_deinit(&k->from);
    buf_deinit(&k->to);
    arena_deinit(&k->arena);
}
