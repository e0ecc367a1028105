#include "client/embedded/get.h"

#include "base/mem.h"
#include "base/min.h"
#include "base/os/huge_pages.h"
#include "server/apply/range.h"

enum {
    SLICE_BYTES = 256 * 1024, /* a fraction of a millisecond, unless it comes from the disk */
    ROW_COST_BYTES = 128,     /* what a row counts beside its key and value */
    SLICE_ROWS = SLICE_BYTES / ROW_COST_BYTES,
    /* The member finds the size of the rest before it allocates anything, and refuses a response that is too large. */
    LIST_BYTES_MAX = 256 * 1024 * 1024,
    /* Of a scan's later page that may wait for the disk. The check of a page from files costs up to a slice. */
    PAGE_SLICES = 8,
    UNCOUNTED_KEYS_MAX = 1024, /* by kv_view_count_at_least() */
    FIRST_PAIRS = 16,
    FIRST_BLOCK_BYTES = 2048,
    DOUBLING_BYTES_MAX = 4 * 1024 * 1024,
};

static struct orlop_kv pair_of(const struct kv_pair *p, const void *key, const void *value, size_t value_len)
{
    return (struct orlop_kv){.key = {key, p->key.len},
                             .value = {value, value_len},
                             .create_revision = p->create_rev,
                             .mod_revision = p->mod_rev,
                             .version = p->version,
                             .lease = p->lease};
}

static bool get_key(struct publisher *p, const struct transport_get *get, struct transport_pairs *out)
{
    const Etcdserverpb__RangeRequest *q = get->q;
    struct kv_pair pair;
    const err_t err = publisher_get(p, get->by_master, pb_bytes(q->key), q->revision, get->arena, &out->header, &pair);

    out->count = err == OK;
    out->kv_count = err == OK && !q->count_only;
    out->kvs = &out->one;
    out->more = false;
    if (out->kv_count > 0)
        out->one = pair_of(&pair, pair.key.data, pair.value.data, q->keys_only ? 0 : pair.value.len);
    return err == OK || err == ERR_NOT_FOUND;
}

/* --- the pairs of a range --------------------------------------------------------------------- */

/* After its first slice, a list takes one array and one block, sized by an estimate. malloc keeps those for the next list,
 * whereas it returns many smaller ones to the kernel, and their page faults cost more than the scan. */
struct list_read {
    const struct transport_get *get;
    struct transport_pairs *out;
    size_t limit;        /* of pairs; SIZE_MAX: none */
    size_t at_least;     /* pairs that the response is known to have; 0 in the first slice */
    size_t extra_slices; /* that it reads without asking */
    bool needs_pair;     /* it passes any number of deleted keys until it has one */
    size_t kv_cap;
    size_t bytes;      /* of the keys and values so far */
    uint8_t *free_at;  /* in the newest block, */
    size_t free_bytes; /* which has so much left */
};

static struct list_read list_read_of(const struct transport_get *get, struct transport_pairs *out)
{
    const int64_t limit = get->q->limit;

    return (struct list_read){.get = get, .out = out, .limit = limit > 0 ? clamp_size((uint64_t)limit) : SIZE_MAX};
}

static void *allocate(struct list_read *l, size_t bytes)
{
    return huge_pages_advise(arena_alloc(l->get->arena, bytes), bytes);
}

static void grow_pairs(struct list_read *l)
{
    const size_t count = l->out->kv_count;
    const size_t likely = l->at_least > count ? l->at_least + UNCOUNTED_KEYS_MAX : 0;
    const size_t allowed = LIST_BYTES_MAX / ROW_COST_BYTES + SLICE_ROWS;
    struct orlop_kv *kvs;

    l->kv_cap = min_size(l->limit, max_u64(max_u64(2 * count, FIRST_PAIRS), min_size(likely, allowed)));
    kvs = allocate(l, l->kv_cap * sizeof *kvs);
    if (count > 0)
        memcpy(kvs, l->out->kvs, count * sizeof *kvs);
    l->out->kvs = kvs;
}

/* `len` is the size of the next pair. */
static void add_block(struct list_read *l, size_t len)
{
    const size_t count = l->out->kv_count, mean = (l->bytes + len) / (count + 1);
    const size_t left = l->at_least > count ? min_size(l->at_least + UNCOUNTED_KEYS_MAX / 2, l->limit) - count : 0;
    const size_t likely = min_size(left, LIST_BYTES_MAX / mean) * mean;
    const size_t doubled = (size_t)max_u64(FIRST_BLOCK_BYTES, min_size(l->bytes, DOUBLING_BYTES_MAX));

    l->free_bytes = (size_t)max_u64(len, max_u64(likely + likely / 16, doubled));
    l->free_at = allocate(l, l->free_bytes);
}

static void add_pair(struct list_read *l, const struct kv_pair *p)
{
    const size_t value_len = l->get->q->keys_only ? 0 : p->value.len, len = p->key.len + value_len;

    if (l->out->kv_count == l->kv_cap)
        grow_pairs(l);
    if (len > l->free_bytes)
        add_block(l, len);
    memcpy(l->free_at, p->key.data, p->key.len);
    if (value_len > 0)
        memcpy(l->free_at + p->key.len, p->value.data, value_len);
    l->out->kvs[l->out->kv_count++] = pair_of(p, l->free_at, l->free_at + p->key.len, value_len);
    l->free_at += len;
    l->free_bytes -= len;
    l->bytes += len;
}

/* --- reading a range -------------------------------------------------------------------------- */

static struct bytes key_at(const struct transport_pairs *pairs, size_t index)
{
    return bytes_of(pairs->kvs[index].key.data, pairs->kvs[index].key.len);
}

/* ERR_NOT_FOUND: the range has ended. */
static err_t read_slice(struct list_read *l, struct kv_scan *scan)
{
    kv_scan_limit_dead(scan, SLICE_ROWS);
    for (size_t cost = 0; cost < SLICE_BYTES && l->out->kv_count < l->limit;) {
        struct kv_pair pair;
        const err_t err = kv_scan_next(scan, &pair);

        if (err != OK)
            return err == ERR_TOO_LARGE ? OK : err;
        add_pair(l, &pair);
        cost += ROW_COST_BYTES + pair.key.len + pair.value.len;
    }
    return OK;
}

static bool wants_slice(struct list_read *l)
{
    if (l->out->kv_count == 0 && l->needs_pair)
        return true;
    if (l->out->kv_count == l->limit || l->extra_slices == 0)
        return false;
    l->extra_slices--;
    return true;
}

static err_t read_slices(struct list_read *l, const struct publisher_read *read, struct kv_scan *scan)
{
    err_t err;

    do
        err = read_slice(l, scan);
    while (err == OK && wants_slice(l) && publisher_read_may_continue(read));
    return err;
}

static bool goes_on(const struct list_read *l, const struct publisher_read *read)
{
    return l->out->kv_count < l->limit && l->bytes + l->out->kv_count * ROW_COST_BYTES < LIST_BYTES_MAX &&
           l->get->goes_on != NULL && l->get->goes_on(l->get->ctx) && publisher_read_may_continue(read);
}

/* OK: it has stopped before the end of the range, after at least one pair. ERR_BUSY: before the first. */
static err_t read_pairs(struct list_read *l, const struct publisher_read *read, struct kv_view *view,
                        struct kv_range range)
{
    struct kv_scan *scan;
    err_t err = kv_scan_open(view, range, 0, !l->get->q->keys_only, &scan);

    if (err != OK)
        return err;
    while ((err = read_slices(l, read, scan)) == OK && goes_on(l, read))
        if (l->at_least == 0)
            l->at_least = min_size(l->limit, (size_t)kv_view_count_at_least(view, range));
    if (err == OK && l->out->kv_count == 0)
        err = ERR_BUSY;
    else if (err == OK)
        err = kv_scan_check(scan, key_at(l->out, l->out->kv_count - 1));
    kv_scan_close(scan);
    return err;
}

/* A count steps over rows up to the next fence, and adds up the fences from there. So it begins at the last fence that the
 * pairs have passed, or else at the last pair. */
static err_t count_range(struct kv_view *view, struct kv_range range, struct transport_pairs *out)
{
    size_t before = out->kv_count - 1;
    const struct bytes last = key_at(out, before), fence = kv_view_fence_of(view, last);
    err_t err;

    range.key = bytes_cmp(fence, range.key) >= 0 ? fence : last;
    while (before > 0 && bytes_cmp(key_at(out, before - 1), range.key) >= 0)
        before--;
    err = kv_view_count(view, range, 0, &out->count);
    out->count += (int64_t)before;
    return err;
}

static err_t read_range(const struct publisher_read *read, const struct transport_get *get, struct transport_pairs *out)
{
    const Etcdserverpb__RangeRequest *q = get->q;
    const struct kv_range range = range_of(q->key, q->range_end);
    struct kv_view *view = read->state->view;
    struct list_read l = list_read_of(get, out);
    err_t err;

    /* The count at an old revision can take long, and cannot be stopped. */
    if (q->revision > 0 && q->revision != kv_view_revision(view))
        return ERR_BUSY;
    *out = (struct transport_pairs){.header = read->state->header};
    if (q->count_only)
        return kv_view_count(view, range, 0, &out->count);
    err = read_pairs(&l, read, view, range);
    out->count = (int64_t)out->kv_count;
    if (err != OK)
        return err == ERR_NOT_FOUND ? OK : err;
    err = count_range(view, range, out);
    out->more = out->count > (int64_t)out->kv_count;
    return err;
}

/* --- the pages of a scan ---------------------------------------------------------------------- */

struct scan {
    struct transport_scan base;
    struct kept_views *views;
    struct kept_view kept;
};

static void close_scan(struct transport_scan *base)
{
    struct scan *s = LIST_ENTRY(base, struct scan, base);

    kept_views_remove(s->views, &s->kept);
    mem_free(s);
}

static err_t read_first_page(const struct publisher_read *read, const struct transport_get *get,
                             struct transport_pairs *out)
{
    const err_t err = read_range(read, get, out);
    struct scan *s;

    if (err != OK || !out->more)
        return err;
    s = mem_alloc(sizeof *s);
    *s = (struct scan){.base = {close_scan}, .views = &read->publisher->kept};
    kept_views_add(s->views, &s->kept, read->state->view, read->started_ns);
    *get->scan = &s->base;
    return OK;
}

static err_t read_later_page(const struct publisher_read *read, const struct transport_get *get,
                             struct transport_pairs *out)
{
    struct scan *s = LIST_ENTRY(*get->scan, struct scan, base);
    struct kv_view *view = kept_views_use(s->views, &s->kept, read->started_ns);
    struct list_read l = list_read_of(get, out);
    err_t err;

    if (view == NULL)
        return ERR_BUSY;
    /* After a compaction the member could only fail the scan, which is worse than a long read. */
    l.needs_pair = kv_view_compact_rev(read->state->view) > kv_view_revision(view);
    if (l.needs_pair)
        kv_memory_only_set(false);
    l.extra_slices = get->memory_only ? 0 : PAGE_SLICES - 1;
    *out = (struct transport_pairs){.header = read->state->header};
    err = read_pairs(&l, read, view, range_of(get->q->key, get->q->range_end));
    out->more = err == OK;
    kv_view_unref(view);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- any get ---------------------------------------------------------------------------------- */

static bool get_range(struct publisher *p, const struct transport_get *get, struct transport_pairs *out)
{
    struct publisher_read read;
    err_t err;

    if (!publisher_read_begin(p, get->by_master, &read))
        return false;
    if (get->scan == NULL)
        err = read_range(&read, get, out);
    else
        err = (*get->scan == NULL ? read_first_page : read_later_page)(&read, get, out);
    publisher_read_end(&read, err == OK);
    return err == OK;
}

bool embedded_get(struct publisher *p, const struct transport_get *get, struct transport_pairs *out)
{
    bool served;

    if (range_validate(get->q) != STATUS_OK || !range_is_plain(get->q))
        return false;
    kv_memory_only_set(get->memory_only);
    served = (get->q->range_end.len == 0 ? get_key : get_range)(p, get, out);
    kv_memory_only_set(false);
    return served;
}
