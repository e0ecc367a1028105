#include "cmd/orlopctl/objects/edits.h"

#include "base/buf.h"

/* The search covers `span`, and counts positions from its start. A path with d edits, of which i are insertions, has
 * consumed x items of a and x + 2i - d of b. Row d of `ends` has the largest such x for each i from 0 to d. A path may
 * run past the end of a sequence, but such a path is never the first to reach the end of both. */
struct search {
    const struct sequences *s;
    struct edit span;
    struct buf ends; /* of size_t */
};

static size_t end_of(const struct search *search, size_t d, size_t i)
{
    return ((const size_t *)(const void *)search->ends.data)[d * (d + 1) / 2 + i];
}

/* Whether the last edit of the furthest path is an insertion. */
static bool ends_with_insertion(const struct search *search, size_t d, size_t i)
{
    return i == d || (i > 0 && end_of(search, d - 1, i - 1) > end_of(search, d - 1, i));
}

/* Where that path is just after its last edit. */
static size_t after_last_edit(const struct search *search, size_t d, size_t i)
{
    if (d == 0)
        return 0;
    return ends_with_insertion(search, d, i) ? end_of(search, d - 1, i - 1) : end_of(search, d - 1, i) + 1;
}

/* Returns whether the path has reached the end of both sequences. */
static bool extend(struct search *search, size_t d, size_t i)
{
    const struct edit span = search->span;
    size_t x = after_last_edit(search, d, i), a = span.a_from + x, b = span.b_from + x + 2 * i - d;

    for (; a < span.a_to && b < span.b_to && search->s->are_equal(search->s->ctx, a, b); a++, b++)
        x++;
    buf_append(&search->ends, &x, sizeof x);
    return a == span.a_to && b == span.b_to;
}

/* Follows the path back from its end, and joins the edits that touch. */
static struct edits trace(struct arena *arena, const struct search *search, size_t d, size_t i)
{
    struct edit *const end = (struct edit *)arena_alloc(arena, d * sizeof *end) + d, *first = end;

    for (; d > 0; d--) {
        const bool is_insertion = ends_with_insertion(search, d, i);
        const size_t x = after_last_edit(search, d, i);
        const size_t a = search->span.a_from + x, b = search->span.b_from + x + 2 * i - d;

        if (first == end || first->a_from != a)
            *--first = (struct edit){a, a, b, b};
        first->a_from -= !is_insertion;
        first->b_from -= is_insertion;
        i -= is_insertion;
    }
    return (struct edits){.at = first, .count = (size_t)(end - first)};
}

struct edit edits_span(const struct sequences *s)
{
    struct edit e = {0, s->a_count, 0, s->b_count};

    while (e.a_from < e.a_to && e.b_from < e.b_to && s->are_equal(s->ctx, e.a_from, e.b_from)) {
        e.a_from++;
        e.b_from++;
    }
    while (e.a_from < e.a_to && e.b_from < e.b_to && s->are_equal(s->ctx, e.a_to - 1, e.b_to - 1)) {
        e.a_to--;
        e.b_to--;
    }
    return e;
}

static struct edits one_edit(struct arena *arena, struct edit e, bool are_too_many)
{
    return (struct edits){memcpy(arena_alloc(arena, sizeof e), &e, sizeof e), 1, are_too_many};
}

static struct edits shortest(struct arena *arena, struct search *search)
{
    for (size_t d = 0; d <= EDITS_DISTANCE_MAX; d++) {
        for (size_t i = 0; i <= d; i++) {
            if (extend(search, d, i))
                return trace(arena, search, d, i);
        }
    }
    return one_edit(arena, search->span, true);
}

struct edits edits_find(struct arena *arena, const struct sequences *s)
{
    struct search search = {.s = s, .span = edits_span(s)};
    const bool deletes = search.span.a_from < search.span.a_to, inserts = search.span.b_from < search.span.b_to;
    struct edits edits;

    if (!deletes && !inserts)
        return (struct edits){0};
    if (!deletes || !inserts)
        return one_edit(arena, search.span, false);
    edits = shortest(arena, &search);
    buf_deinit(&search.ends);
    return edits;
}
