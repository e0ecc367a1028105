#include "server/auth/key_spans.h"

#include <stdlib.h>

static bool is_open_end(struct bytes end)
{
    return bytes_eq(end, BYTES_LIT("\0"));
}

/* The smallest key after this one. */
static struct bytes next_key(struct bytes key, struct arena *arena)
{
    uint8_t *next = arena_alloc(arena, key.len + 1);

    if (key.len > 0)
        memcpy(next, key.data, key.len);
    next[key.len] = 0;
    return bytes_of(next, key.len + 1);
}

void key_spans_add(struct key_spans *s, struct bytes key, struct bytes end, struct arena *arena)
{
    struct key_span span = {.from = arena_copy(arena, key)};

    if (end.len == 0)
        span.to = next_key(key, arena);
    else if (!is_open_end(end))
        span.to = arena_copy(arena, end);
    if (span.to.len == 0 || bytes_cmp(span.from, span.to) < 0)
        s->items[s->count++] = span;
}

static int by_start(const void *a, const void *b)
{
    return bytes_cmp(((const struct key_span *)a)->from, ((const struct key_span *)b)->from);
}

static bool ends_before(struct bytes to, struct bytes other)
{
    return to.len > 0 && (other.len == 0 || bytes_cmp(to, other) < 0);
}

static bool is_prefix(const struct key_span *s)
{
    size_t last = s->from.len - 1;

    return s->from.len > 0 && s->to.len == s->from.len && memcmp(s->from.data, s->to.data, last) == 0 &&
           s->to.data[last] == s->from.data[last] + 1;
}

static void join(struct key_spans *s)
{
    size_t kept = 0;

    qsort(s->items, s->count, sizeof *s->items, by_start);
    for (size_t i = 1; i < s->count; i++) {
        struct key_span *last = &s->items[kept], next = s->items[i];
        if (last->to.len > 0 && bytes_cmp(last->to, next.from) < 0)
            s->items[++kept] = next;
        else if (ends_before(last->to, next.to))
            last->to = next.to;
    }
    s->count = kept + 1;
}

void key_spans_join(struct key_spans *s)
{
    if (s->count > 0)
        join(s);
    for (size_t i = 0; i < s->count; i++)
        s->items[i].is_prefix = is_prefix(&s->items[i]);
}

/* As bytes_cmp(), but 0 also for a key that begins with all of `from`. */
static int compare_start(struct bytes key, struct bytes from)
{
    return key.len < from.len ? bytes_cmp(key, from) : from.len == 0 ? 0 : memcmp(key.data, from.data, from.len);
}

bool key_spans_cover(const struct key_spans *s, struct bytes key, struct bytes end)
{
    const struct key_span *last; /* the last span that begins at or before the key */
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t mid = (low + high) / 2;
        int c = compare_start(key, s->items[mid].from);
        if (c == 0 && end.len == 0 && s->items[mid].is_prefix)
            return true;
        if (c < 0)
            high = mid;
        else
            low = mid + 1;
    }
    if (low == 0)
        return false;
    last = &s->items[low - 1];
    if (last->to.len == 0)
        return true;
    if (is_open_end(end))
        return false;
    return bytes_cmp(key, last->to) < 0 && (end.len == 0 || bytes_cmp(end, last->to) <= 0);
}
