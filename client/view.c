#include "client/view.h"

#include <stdatomic.h>
#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/min.h"

enum { PAIRS_MAX = 64 };

struct pair {
    atomic_size_t holders;
    struct orlop_kv kv; /* of the bytes behind it */
};

struct chunk {
    atomic_size_t holders;
    size_t count; /* never 0 between two calls */
    struct pair *pairs[PAIRS_MAX];
};

struct view {
    atomic_size_t holders;
    int64_t revision;
    size_t pair_count, count, room;
    struct chunk **chunks;
};

/* --- who holds what --------------------------------------------------------------------------- */

static void hold(atomic_size_t *holders)
{
    atomic_fetch_add_explicit(holders, 1, memory_order_relaxed);
}

/* True: nobody holds it any more. */
static bool let_go(atomic_size_t *holders)
{
    return atomic_fetch_sub_explicit(holders, 1, memory_order_acq_rel) == 1;
}

/* Others can only let go of it meanwhile: who wants to hold it gets it from us. */
static bool is_ours(atomic_size_t *holders)
{
    return atomic_load_explicit(holders, memory_order_acquire) == 1;
}

static void drop_pair(struct pair *p)
{
    if (let_go(&p->holders))
        mem_free(p);
}

static void drop_chunk(struct chunk *c)
{
    if (!let_go(&c->holders))
        return;
    for (size_t i = 0; i < c->count; i++)
        drop_pair(c->pairs[i]);
    mem_free(c);
}

struct view *view_new(void)
{
    struct view *v = mem_zalloc(sizeof *v);

    atomic_init(&v->holders, 1);
    return v;
}

struct view *view_ref(struct view *v)
{
    hold(&v->holders);
    return v;
}

void view_unref(struct view *v)
{
    if (v == NULL || !let_go(&v->holders))
        return;
    for (size_t i = 0; i < v->count; i++)
        drop_chunk(v->chunks[i]);
    mem_free(v->chunks);
    mem_free(v);
}

/* --- copies for whoever changes something ----------------------------------------------------- */

static struct view *own(struct view **at)
{
    struct view *v = *at, *mine;

    if (is_ours(&v->holders))
        return v;
    mine = view_new();
    mine->revision = v->revision;
    mine->pair_count = v->pair_count;
    mine->count = mine->room = v->count;
    mine->chunks = mem_realloc_array(NULL, mine->room + 1, sizeof(struct chunk *));
    for (size_t i = 0; i < v->count; i++) {
        mine->chunks[i] = v->chunks[i];
        hold(&mine->chunks[i]->holders);
    }
    view_unref(v);
    *at = mine;
    return mine;
}

static struct chunk *new_chunk(struct pair *const *pairs, size_t count)
{
    struct chunk *c = mem_alloc(sizeof *c);

    atomic_init(&c->holders, 1);
    c->count = count;
    memcpy(c->pairs, pairs, count * sizeof *pairs);
    return c;
}

static struct chunk *own_chunk(struct view *v, size_t i)
{
    struct chunk *c = v->chunks[i];

    if (is_ours(&c->holders))
        return c;
    v->chunks[i] = new_chunk(c->pairs, c->count);
    for (size_t n = 0; n < c->count; n++)
        hold(&c->pairs[n]->holders);
    drop_chunk(c);
    return v->chunks[i];
}

static void insert_chunk(struct view *v, size_t at, struct chunk *c)
{
    if (v->count == v->room) {
        v->room = 2 * v->room + 1;
        v->chunks = mem_realloc_array(v->chunks, v->room, sizeof(struct chunk *));
    }
    memmove(v->chunks + at + 1, v->chunks + at, (v->count - at) * sizeof(struct chunk *));
    v->chunks[at] = c;
    v->count++;
}

/* --- finding ---------------------------------------------------------------------------------- */

static int compare(struct orlop_bytes a, struct orlop_bytes b)
{
    return bytes_cmp(bytes_of(a.data, a.len), bytes_of(b.data, b.len));
}

struct place {
    size_t chunk, pair; /* where the key is, or belongs */
    bool there;
};

/* Of a view that is not empty. */
static struct place find(const struct view *v, struct orlop_bytes key)
{
    size_t low = 0, high = v->count;
    struct place at;
    const struct chunk *c;

    while (high - low > 1) { /* the last chunk that begins at or before the key, else the first */
        size_t middle = low + (high - low) / 2;
        if (compare(v->chunks[middle]->pairs[0]->kv.key, key) <= 0)
            low = middle;
        else
            high = middle;
    }
    at.chunk = low;
    c = v->chunks[low];
    for (low = 0, high = c->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (compare(c->pairs[middle]->kv.key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    at.pair = low;
    at.there = low < c->count && compare(c->pairs[low]->kv.key, key) == 0;
    return at;
}

const struct orlop_kv *view_find(const struct view *v, struct orlop_bytes key)
{
    struct place at = {0};

    if (v->count > 0)
        at = find(v, key);
    return at.there ? &v->chunks[at.chunk]->pairs[at.pair]->kv : NULL;
}

/* --- changing --------------------------------------------------------------------------------- */

static struct pair *new_pair(const struct orlop_kv *kv)
{
    struct pair *p = mem_alloc(sizeof *p + kv->key.len + kv->value.len);
    uint8_t *bytes = (uint8_t *)(p + 1);

    atomic_init(&p->holders, 1);
    p->kv = *kv;
    if (kv->key.len > 0)
        memcpy(bytes, kv->key.data, kv->key.len);
    if (kv->value.len > 0)
        memcpy(bytes + kv->key.len, kv->value.data, kv->value.len);
    p->kv.key.data = bytes;
    p->kv.value.data = bytes + kv->key.len;
    return p;
}

/* A full chunk becomes two; returns the one where the pair belongs. Pairs that come in order leave
 * full ones behind. */
static struct chunk *split(struct view *v, struct place *at)
{
    struct chunk *c = v->chunks[at->chunk];
    size_t keep = at->pair == PAIRS_MAX ? PAIRS_MAX : PAIRS_MAX / 2;

    insert_chunk(v, at->chunk + 1, new_chunk(c->pairs + keep, PAIRS_MAX - keep));
    c->count = keep;
    if (at->pair < keep)
        return c;
    at->pair -= keep;
    return v->chunks[at->chunk + 1];
}

void view_put(struct view **v, const struct orlop_kv *kv)
{
    struct view *mine = own(v);
    struct pair *p = new_pair(kv);
    struct place at = {0};
    struct chunk *c;

    if (mine->count == 0)
        insert_chunk(mine, 0, new_chunk(&p, 0));
    else
        at = find(mine, kv->key);
    c = own_chunk(mine, at.chunk);
    if (at.there) {
        drop_pair(c->pairs[at.pair]);
        c->pairs[at.pair] = p;
        return;
    }
    if (c->count == PAIRS_MAX)
        c = split(mine, &at);
    memmove(c->pairs + at.pair + 1, c->pairs + at.pair, (c->count - at.pair) * sizeof p);
    c->pairs[at.pair] = p;
    c->count++;
    mine->pair_count++;
}

void view_delete(struct view **v, struct orlop_bytes key)
{
    struct view *mine;
    struct place at;
    struct chunk *c;

    if (view_find(*v, key) == NULL)
        return;
    mine = own(v);
    at = find(mine, key);
    c = own_chunk(mine, at.chunk);
    mine->pair_count--;
    if (c->count == 1) {
        mine->count--;
        memmove(mine->chunks + at.chunk, mine->chunks + at.chunk + 1, (mine->count - at.chunk) * sizeof c);
        drop_chunk(c);
        return;
    }
    drop_pair(c->pairs[at.pair]);
    c->count--;
    memmove(c->pairs + at.pair, c->pairs + at.pair + 1, (c->count - at.pair) * sizeof *c->pairs);
}

void view_set_revision(struct view **v, int64_t revision)
{
    if ((*v)->revision != revision)
        own(v)->revision = revision;
}

/* --- reading ---------------------------------------------------------------------------------- */

int64_t view_revision(const struct view *v)
{
    return v->revision;
}

size_t view_count(const struct view *v)
{
    return v->pair_count;
}

struct cursor {
    const struct view *v;
    size_t chunk, pair;
};

static const struct pair *at(const struct cursor *c)
{
    return c->v == NULL || c->chunk == c->v->count ? NULL : c->v->chunks[c->chunk]->pairs[c->pair];
}

static void forward(struct cursor *c)
{
    if (++c->pair < c->v->chunks[c->chunk]->count)
        return;
    c->chunk++;
    c->pair = 0;
}

void view_list(const struct view *v, struct orlop_kv *out)
{
    const struct pair *p;

    for (struct cursor c = {.v = v}; (p = at(&c)) != NULL; forward(&c))
        *out++ = p->kv;
}

/* At the first pair that is not before `key`. */
static struct cursor seek(const struct view *v, struct orlop_bytes key)
{
    struct place place;

    if (v->count == 0)
        return (struct cursor){.v = v};
    place = find(v, key);
    if (place.pair == v->chunks[place.chunk]->count)
        return (struct cursor){v, place.chunk + 1, 0};
    return (struct cursor){v, place.chunk, place.pair};
}

static bool is_past(const struct view_range *range, struct orlop_bytes key)
{
    const struct orlop_bytes start = {key.data, min_size(key.len, range->prefix.len)};

    return compare(start, range->prefix) != 0 || (range->end.len > 0 && compare(key, range->end) >= 0);
}

size_t view_list_range(const struct view *v, const struct view_range *range, struct orlop_kv *out)
{
    const struct pair *p;
    size_t count = 0;

    for (struct cursor c = seek(v, range->first); (p = at(&c)) != NULL && !is_past(range, p->kv.key); forward(&c)) {
        if (out != NULL)
            out[count] = p->kv;
        count++;
    }
    return count;
}

/* Both are at the beginning of a chunk that they share. */
static bool skip_chunk(struct cursor *a, struct cursor *b)
{
    if (a->pair != 0 || b->pair != 0 || a->v->chunks[a->chunk] != b->v->chunks[b->chunk])
        return false;
    a->chunk++;
    b->chunk++;
    return true;
}

/* Also when it was read twice: into memory of its own each time. */
static bool is_same(const struct orlop_kv *a, const struct orlop_kv *b)
{
    return a == b || (a->mod_revision == b->mod_revision && a->create_revision == b->create_revision &&
                      a->lease == b->lease && compare(a->value, b->value) == 0);
}

size_t view_compare(const struct view *from, const struct view *to, struct orlop_event *out)
{
    struct cursor old = {.v = from}, new = {.v = to};
    const struct pair *a, *b;
    size_t count = 0;

    while ((a = at(&old), b = at(&new), a != NULL || b != NULL)) {
        struct orlop_event e = {.type = ORLOP_PUT};
        int order = a == NULL ? 1 : b == NULL ? -1 : compare(a->kv.key, b->kv.key);

        if (order == 0 && skip_chunk(&old, &new))
            continue;
        if (order < 0) {
            e.type = ORLOP_DELETE;
            e.kv.key = a->kv.key;
            e.kv.mod_revision = to->revision;
        } else {
            e.kv = b->kv;
            forward(&new);
        }
        if (order <= 0) {
            e.prev = a->kv;
            forward(&old);
        }
        if (order == 0 && is_same(&a->kv, &b->kv))
            continue;
        if (out != NULL)
            out[count] = e;
        count++;
    }
    return count;
}
