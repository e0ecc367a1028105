/* Visits of a range, of a view or of the open run: a scan that stops as early as its caller allows, and the range's count. */
#include "storage/kv/kv_private.h"

enum {
    ROW_COST_BYTES = 512, /* stepping to a row takes about as long as reading this much */
    /* Fewer keys share much of their blocks with their neighbours, and are checked by reading them again (kv_expect.c). */
    UNCACHED_KEYS_MIN = 4 * KV_FENCE_KEYS,
};

struct visitor {
    struct kv_source from;
    const struct kv_visit *v;
    int64_t rev;
    int64_t visited;
};

static bool has_enough(const struct visitor *t)
{
    return (t->v->enough != NULL && *t->v->enough) || (t->v->limit > 0 && (uint64_t)t->visited >= t->v->limit);
}

static err_t visit_pair(struct visitor *t, const struct kv_pair *p)
{
    t->visited++;
    if (t->v->budget != NULL && (*t->v->budget -= (int64_t)(ROW_COST_BYTES + p->key.len + p->value.len)) < 0)
        return ERR_BUSY;
    return t->v->each(t->v->ctx, p);
}

/* OK: it stopped early. ERR_NOT_FOUND: it reached the end. */
static err_t visit_part(struct visitor *t, struct kv_range part, bool may_stop)
{
    struct kv_scan scan;
    struct kv_pair pair;
    err_t err;

    kv_scan_init_checked(&scan, t->from, part, t->rev, t->v->values);
    while ((err = kv_scan_next(&scan, &pair)) == OK && (err = visit_pair(t, &pair)) == OK &&
           !(may_stop && has_enough(t)))
        ;
    if (err == OK)
        err = kv_scan_check(&scan, pair.key);
    kv_scan_deinit(&scan);
    return err;
}

/* Parts begin at fences and double in size, so it visits at most about twice what was needed. */
static err_t visit_from_end(struct visitor *t, const struct kv_count_root *counts, struct bytes lower,
                            struct bytes upper)
{
    for (int64_t keys = 1;; keys = t->visited + 1) {
        const struct bytes fence = kv_count_fence_before(counts, upper, keys);
        const bool is_last = bytes_cmp(fence, lower) <= 0;
        const err_t err = visit_part(t, kv_range_of_bounds(is_last ? lower : fence, upper), false);

        if (err != ERR_NOT_FOUND || is_last)
            return err;
        if (has_enough(t))
            return OK;
        upper = fence;
    }
}

/* A visit that will use up its budget anyway need not begin. */
static bool is_over_budget(const struct kv_visit *v, const struct kv_count_root *counts, struct bytes lower,
                           struct bytes upper)
{
    return v->budget != NULL && v->limit == 0 && v->enough == NULL &&
           kv_count_at_least(counts, lower, upper) > *v->budget / ROW_COST_BYTES;
}

static err_t visit_bounds(struct visitor *t, struct bytes lower, struct bytes upper)
{
    struct kv_count_root *counts = kv_source_counts(&t->from);
    err_t err;

    t->from.bypasses_cache = t->v->is_last_read && kv_count_at_least(counts, lower, upper) >= UNCACHED_KEYS_MIN;
    if (is_over_budget(t->v, counts, lower, upper)) {
        *t->v->budget = -1;
        err = ERR_BUSY;
    } else if (t->v->from_end) {
        err = visit_from_end(t, counts, lower, upper);
    } else {
        err = visit_part(t, kv_range_of_bounds(lower, upper), true);
    }
    kv_count_root_unref(counts);
    return err;
}

err_t kv_visit_source(const struct kv_source *from, struct kv_range range, int64_t rev, const struct kv_visit *v,
                      int64_t *count)
{
    struct visitor t = {.from = *from, .v = v, .rev = rev};
    struct buf bounds = {0};
    struct bytes lower, upper;
    const err_t err = kv_range_bounds(range, &bounds, &lower, &upper) ? visit_bounds(&t, lower, upper) : ERR_NOT_FOUND;

    buf_deinit(&bounds);
    if (err == OK)
        return count != NULL ? kv_count_keys(from, range, rev, count) : OK;
    if (err == ERR_NOT_FOUND && count != NULL)
        *count = t.visited;
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t visit_key(struct kv_view *view, struct bytes key, int64_t rev, const struct kv_visit *v, int64_t *count)
{
    struct arena arena = {0};
    struct kv_pair pair;
    err_t err = kv_view_find(view, key, rev, v->values, &arena, &pair);

    if (count != NULL)
        *count = err == OK;
    if (err == OK)
        err = visit_pair(&(struct visitor){.v = v}, &pair);
    arena_deinit(&arena);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t kv_view_visit(struct kv_view *view, struct kv_range range, int64_t rev, const struct kv_visit *v, int64_t *count)
{
    const struct kv_source from = kv_view_source(view);
    const err_t err = kv_check_rev(&view->n, &rev);

    if (err != OK)
        return err;
    return range.end.len == 0 ? visit_key(view, range.key, rev, v, count)
                              : kv_visit_source(&from, range, rev, v, count);
}
