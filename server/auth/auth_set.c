#include "server/auth/auth_set.h"

#include <assert.h>

#include "base/mem.h"

void auth_item_unref(struct auth_item *i)
{
    if (atomic_fetch_sub_explicit(&i->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t k = 0; k < i->borrowed_count; k++)
        auth_item_unref(i->borrowed[k]);
    arena_deinit(&i->arena);
    mem_free(i);
}

void auth_set_deinit(struct auth_set *s)
{
    for (size_t i = 0; i < s->count; i++)
        auth_item_unref(s->items[i]);
    mem_free(s->items);
}

struct auth_set auth_set_copy(const struct auth_set *s)
{
    struct auth_set copy = {mem_alloc(s->count * sizeof *copy.items), s->count};

    for (size_t i = 0; i < s->count; i++) {
        copy.items[i] = s->items[i];
        atomic_fetch_add_explicit(&copy.items[i]->refs, 1, memory_order_relaxed);
    }
    return copy;
}

/* The index of the item with that name, or its insertion point. */
static size_t place(const struct auth_set *s, struct bytes name, bool *found)
{
    size_t low = 0, high = s->count;

    while (low < high) {
        size_t mid = (low + high) / 2;
        int c = bytes_cmp(s->items[mid]->name, name);

        if (c == 0) {
            *found = true;
            return mid;
        }
        if (c < 0)
            low = mid + 1;
        else
            high = mid;
    }
    *found = false;
    return low;
}

struct auth_item *auth_set_get(const struct auth_set *s, struct bytes name)
{
    bool found;
    size_t at = place(s, name, &found);

    return found ? s->items[at] : NULL;
}

void auth_set_put(struct auth_set *s, struct auth_item *i)
{
    bool found;
    size_t at = place(s, i->name, &found);

    if (found) {
        auth_item_unref(s->items[at]);
    } else {
        s->items = mem_realloc_array(s->items, s->count + 1, sizeof *s->items);
        memmove(s->items + at + 1, s->items + at, (s->count - at) * sizeof *s->items);
        s->count++;
    }
    s->items[at] = i;
}

void auth_set_drop(struct auth_set *s, struct bytes name)
{
    bool found;
    size_t at = place(s, name, &found);

    assert(found);
    auth_item_unref(s->items[at]);
    s->count--;
    memmove(s->items + at, s->items + at + 1, (s->count - at) * sizeof *s->items);
}

static struct bytes row_key(struct buf *out, struct bytes prefix, const struct auth_item *i)
{
    buf_clear(out);
    buf_append_bytes(out, prefix);
    buf_append_bytes(out, i->name);
    return buf_bytes(out);
}

void auth_set_diff(const struct auth_set *from, const struct auth_set *to, struct bytes prefix,
                   const struct auth_rows *rows)
{
    struct buf key = {0};
    size_t i = 0, k = 0;

    while (i < from->count || k < to->count) {
        const struct auth_item *was = i < from->count ? from->items[i] : NULL;
        const struct auth_item *is = k < to->count ? to->items[k] : NULL;
        int c = was == NULL ? 1 : is == NULL ? -1 : bytes_cmp(was->name, is->name);

        if (c < 0)
            rows->remove(rows->ctx, row_key(&key, prefix, was));
        else if (c > 0 || !bytes_eq(was->row, is->row))
            rows->put(rows->ctx, row_key(&key, prefix, is), is->row);
        i += c <= 0;
        k += c >= 0;
    }
    buf_deinit(&key);
}
