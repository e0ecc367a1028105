#include "server/apply/touched.h"

#include "base/mem.h"

static bool key_in(const struct key_set *s, struct bytes key)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t mid = (low + high) / 2;
        int c = bytes_cmp(s->items[mid], key);
        if (c == 0)
            return true;
        if (c < 0)
            low = mid + 1;
        else
            high = mid;
    }
    return false;
}

static bool key_in_spans(const struct span_set *s, struct bytes key)
{
    size_t low = 0, high = s->count;

    while (low < high) { /* the last span that starts at or before the key */
        size_t mid = (low + high) / 2;
        if (bytes_cmp(s->items[mid].from, key) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low > 0 && bytes_cmp(key, s->items[low - 1].to) < 0;
}

static void merge_keys(struct key_set *into, const struct key_set *other)
{
    struct bytes *merged;
    size_t i = 0, k = 0, n = 0;

    if (other->count == 0)
        return;
    merged = mem_alloc((into->count + other->count) * sizeof *merged);
    while (i < into->count || k < other->count) {
        int c = i == into->count ? 1 : k == other->count ? -1 : bytes_cmp(into->items[i], other->items[k]);
        merged[n++] = c <= 0 ? into->items[i] : other->items[k];
        i += c <= 0;
        k += c >= 0;
    }
    mem_free(into->items);
    *into = (struct key_set){merged, n};
}

static void merge_spans(struct span_set *into, const struct span_set *other)
{
    struct span *merged;
    size_t i = 0, k = 0, n = 0;

    if (other->count == 0)
        return;
    merged = mem_alloc((into->count + other->count) * sizeof *merged);
    while (i < into->count || k < other->count) {
        bool left = k == other->count || (i < into->count && bytes_cmp(into->items[i].from, other->items[k].from) <= 0);
        struct span s = left ? into->items[i++] : other->items[k++];
        if (n > 0 && bytes_cmp(s.from, merged[n - 1].to) <= 0) {
            if (bytes_cmp(s.to, merged[n - 1].to) > 0)
                merged[n - 1].to = s.to;
        } else {
            merged[n++] = s;
        }
    }
    mem_free(into->items);
    *into = (struct span_set){merged, n};
}

bool touched_has(const struct touched *t, struct bytes key)
{
    for (size_t i = 0; i < t->count; i++)
        if (key_in(&t->runs[i].keys, key) || key_in_spans(&t->runs[i].spans, key))
            return true;
    return false;
}

bool touched_has_any_key(const struct touched *t, const struct touched *other)
{
    for (size_t i = 0; i < other->count; i++)
        for (size_t k = 0; k < other->runs[i].keys.count; k++)
            if (touched_has(t, other->runs[i].keys.items[k]))
                return true;
    return false;
}

static size_t run_size(const struct touched_run *r)
{
    return r->keys.count + r->spans.count;
}

static void run_merge(struct touched_run *into, const struct touched_run *other)
{
    merge_keys(&into->keys, &other->keys);
    merge_spans(&into->spans, &other->spans);
}

static void run_deinit(struct touched_run *r)
{
    mem_free(r->keys.items);
    mem_free(r->spans.items);
}

/* Copies `added`, which is not empty. */
static void add_run(struct touched *t, const struct touched_run *added)
{
    struct touched_run merged = {0};

    run_merge(&merged, added);
    while (t->count > 0 && run_size(&t->runs[t->count - 1]) <= 2 * run_size(&merged)) {
        run_merge(&merged, &t->runs[--t->count]);
        run_deinit(&t->runs[t->count]);
    }
    t->runs[t->count++] = merged;
}

void touched_add_key(struct touched *t, struct bytes key)
{
    add_run(t, &(struct touched_run){.keys = {&key, 1}});
}

void touched_add_span(struct touched *t, struct span s)
{
    if (bytes_cmp(s.from, s.to) < 0)
        add_run(t, &(struct touched_run){.spans = {&s, 1}});
}

void touched_add_all(struct touched *t, const struct touched *other)
{
    for (size_t i = 0; i < other->count; i++)
        add_run(t, &other->runs[i]);
}

void touched_deinit(struct touched *t)
{
    for (size_t i = 0; i < t->count; i++)
        run_deinit(&t->runs[i]);
}
