#include "server/usage/usage_table.h"

#include "base/mem.h"

void usage_table_deinit(struct usage_table *t)
{
    for (size_t i = 0; i < t->count; i++)
        mem_free(t->rows[i]);
    buf_deinit(&t->cursor);
    *t = (struct usage_table){0};
}

/* The index of the prefix, or its insertion point. */
static size_t place_of(const struct usage_table *t, struct bytes prefix)
{
    size_t low = 0, high = t->count;

    while (low < high) {
        size_t middle = (low + high) / 2;

        if (bytes_cmp(t->rows[middle]->prefix, prefix) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct usage_row *usage_table_find(const struct usage_table *t, struct bytes prefix)
{
    size_t at = place_of(t, prefix);

    return at < t->count && bytes_eq(t->rows[at]->prefix, prefix) ? t->rows[at] : NULL;
}

static bool is_at_cursor(const struct usage_table *t, struct bytes prefix)
{
    return !t->ended && bytes_start_with(buf_bytes(&t->cursor), prefix);
}

static size_t smallest(const struct usage_table *t)
{
    size_t found = t->count;

    for (size_t i = 0; i < t->count; i++)
        if (!is_at_cursor(t, t->rows[i]->prefix) && (found == t->count || t->rows[i]->bytes < t->rows[found]->bytes))
            found = i;
    return found;
}

int64_t usage_table_smallest(const struct usage_table *t)
{
    size_t at = smallest(t);

    return at < t->count ? t->rows[at]->bytes : 0;
}

/* The row's writes are not added to "others", where they would look like new writes. */
static void fold(struct usage_table *t, size_t at)
{
    t->others.keys += t->rows[at]->keys;
    t->others.bytes += t->rows[at]->bytes;
    t->folded = t->folded || t->rows[at]->keys > 0;
    if (t->folds != NULL)
        t->folds(t->ctx, t->rows[at]);
    mem_free(t->rows[at]);
    t->count--;
    memmove(t->rows + at, t->rows + at + 1, (t->count - at) * sizeof t->rows[0]);
}

/* An empty row is evicted first. A row with keys is never evicted for a new prefix outside the scan, because that
 * prefix is the smallest itself. */
static bool make_room(struct usage_table *t, bool counting)
{
    size_t at = t->count < USAGE_ROWS_MAX ? t->count : smallest(t);

    if (at == t->count || (t->rows[at]->keys > 0 && !counting))
        return t->count < USAGE_ROWS_MAX;
    fold(t, at);
    return true;
}

static struct usage_row *row_for(struct usage_table *t, struct bytes prefix)
{
    bool counting = is_at_cursor(t, prefix);
    struct usage_row *r = usage_table_find(t, prefix);
    size_t at;

    if (r != NULL || prefix.len > USAGE_PREFIX_BYTES_MAX || (t->folded && !counting))
        return r == NULL ? &t->others : r;
    if (!make_room(t, counting)) {
        t->folded = true;
        return &t->others;
    }
    r = mem_zalloc(sizeof *r + prefix.len);
    r->prefix = bytes_of(r + 1, prefix.len);
    if (prefix.len > 0)
        memcpy(r + 1, prefix.data, prefix.len);
    at = place_of(t, prefix);
    memmove(t->rows + at + 1, t->rows + at, (t->count - at) * sizeof t->rows[0]);
    t->rows[at] = r;
    t->count++;
    return r;
}

struct usage_row *usage_table_change(struct usage_table *t, struct bytes prefix, int64_t keys, int64_t bytes)
{
    struct usage_row *r = row_for(t, prefix);

    r->keys += keys;
    r->bytes += bytes;
    return r;
}

void usage_table_skip(struct usage_table *t, struct bytes key)
{
    buf_clear(&t->cursor);
    buf_append_bytes(&t->cursor, key);
}

void usage_table_count(struct usage_table *t, struct bytes key, struct bytes prefix, int64_t bytes)
{
    usage_table_skip(t, key);
    usage_table_change(t, prefix, 1, bytes);
}

void usage_table_end(struct usage_table *t)
{
    t->ended = true;
    buf_deinit(&t->cursor);
}

bool usage_table_has_passed(const struct usage_table *t, struct bytes key)
{
    return t->ended || bytes_cmp(key, buf_bytes(&t->cursor)) <= 0;
}
