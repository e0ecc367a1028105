#include "server/usage/usage.h"

#include <assert.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/key_prefix.h"
#include "base/mem.h"
#include "base/min.h"
#include "server/usage/usage_busy.h"
#include "server/usage/usage_table.h"
#include "storage/kv/kv_overlay.h"

enum {
    STEP_BYTES_MAX = 256 * 1024, /* read in one step of counting */
    WORTH_COUNTING = 16,         /* recount when "others" has grown by 1/16 of all bytes */
    /* Slots for read counters. Slot 0 is for "others", and each hash maps to a set of WAYS slots. */
    SETS = 64,
    WAYS = 16,
    PLACES = 1 + SETS * WAYS,
    LANES = 8, /* threads are spread over them, to reduce cache contention */
};

static const struct bytes separator = {(const uint8_t *)"/", 1};

struct usage {
    unsigned depth;
    _Atomic uint64_t hashes[PLACES]; /* 0: the slot is free */
    _Atomic uint64_t reads[LANES][PLACES];

    pthread_mutex_t lock;     /* guards the rest */
    struct usage_table shown; /* complete, once `counted` */
    struct usage_table next;  /* being counted */
    struct usage_busy busy;   /* among the others of `shown` */
    bool counted, counting, told;
    int64_t others_bytes; /* at the end of the last scan */
};

struct usage *usage_new(unsigned depth)
{
    struct usage *u = mem_zalloc(sizeof *u);

    assert(depth > 0 && depth <= USAGE_DEPTH_MAX);
    u->depth = depth;
    pthread_mutex_init(&u->lock, NULL);
    return u;
}

void usage_free(struct usage *u)
{
    if (u == NULL)
        return;
    usage_table_deinit(&u->shown);
    usage_table_deinit(&u->next);
    pthread_mutex_destroy(&u->lock);
    mem_free(u);
}

/* --- reads ------------------------------------------------------------------------------------ */

static uint64_t hash_of(struct bytes prefix)
{
    uint64_t hash = kv_overlay_hash(prefix);

    return hash == 0 ? 1 : hash;
}

static size_t place_of(const struct usage *u, uint64_t hash)
{
    size_t first = 1 + (size_t)(hash % SETS) * WAYS;

    for (size_t i = first; i < first + WAYS; i++)
        if (atomic_load_explicit(&u->hashes[i], memory_order_relaxed) == hash)
            return i;
    return 0;
}

/* Whether the range ends at or before the end of the prefix. */
static bool ends_within(struct bytes prefix, struct bytes end)
{
    if (prefix.len == 0 || end.len < prefix.len || memcmp(end.data, prefix.data, prefix.len - 1) != 0)
        return false;
    return end.data[prefix.len - 1] == prefix.data[prefix.len - 1] ||
           (end.len == prefix.len && end.data[prefix.len - 1] == prefix.data[prefix.len - 1] + 1);
}

void usage_note_read(struct usage *u, struct bytes key, struct bytes end)
{
    size_t lane = (size_t)((uint64_t)pthread_self() * 0x9e3779b97f4a7c15u >> 61), place = 0;
    struct bytes prefix;

    prefix = key_prefix(key, 0, u->depth, separator);
    if (end.len == 0 || ends_within(prefix, end))
        place = place_of(u, hash_of(prefix));
    atomic_fetch_add_explicit(&u->reads[lane][place], 1, memory_order_relaxed);
}

static uint64_t reads_at(const struct usage *u, size_t place)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < LANES; i++)
        sum += atomic_load_explicit(&u->reads[i][place], memory_order_relaxed);
    return sum;
}

/* The row gets no slot if the set for its hash is full. */
static void claim_place(struct usage *u, struct usage_row *r)
{
    uint64_t hash = hash_of(r->prefix);
    size_t first = 1 + (size_t)(hash % SETS) * WAYS;

    for (size_t i = first; i < first + WAYS && r->reads_at == 0; i++) {
        if (atomic_load_explicit(&u->hashes[i], memory_order_relaxed) != 0)
            continue;
        atomic_store_explicit(&u->hashes[i], hash, memory_order_relaxed);
        r->reads_at = i;
    }
}

static void free_place(void *ctx, const struct usage_row *r)
{
    struct usage *u = ctx;

    if (r->reads_at == 0)
        return;
    atomic_store_explicit(&u->hashes[r->reads_at], 0, memory_order_relaxed);
    for (size_t i = 0; i < LANES; i++)
        atomic_store_explicit(&u->reads[i][r->reads_at], 0, memory_order_relaxed);
}

/* --- counting --------------------------------------------------------------------------------- */

static struct usage_row *change(struct usage_table *t, struct bytes prefix, const struct kv_key_change *c)
{
    int64_t before = c->before < 0 ? 0 : c->before, after = c->after < 0 ? 0 : c->after;
    struct usage_row *r = usage_table_change(t, prefix, (c->after >= 0) - (c->before >= 0), after - before);

    r->writes += c->writes;
    return r;
}

/* Versions that the run itself has replaced are taken to be as large as the last one. */
static uint64_t replaced_bytes(const struct kv_key_change *c)
{
    return (uint64_t)((c->before < 0 ? 0 : c->before) + (c->after < 0 ? 0 : c->after * (c->writes - 1)));
}

static void key_changed(void *ctx, const struct kv_key_change *c)
{
    struct usage *u = ctx;
    struct bytes prefix = key_prefix(c->key, 0, u->depth, separator);

    pthread_mutex_lock(&u->lock);
    if (u->counting && usage_table_has_passed(&u->next, c->key))
        change(&u->next, prefix, c);
    if (u->counted) {
        struct usage_row *r = change(&u->shown, prefix, c);

        r->history_bytes += replaced_bytes(c);
        if (r == &u->shown.others)
            usage_busy_add(&u->busy, prefix, hash_of(prefix), c->writes, replaced_bytes(c));
        else if (r->reads_at == 0)
            claim_place(u, r);
    }
    pthread_mutex_unlock(&u->lock);
}

/* Carries the write and read counters over for prefixes that still have a row. */
static void keep_counters(struct usage *u)
{
    for (size_t i = 0; i < u->shown.count; i++) {
        const struct usage_row *old = u->shown.rows[i];
        struct usage_row *r = usage_table_find(&u->next, old->prefix);

        if (r == NULL) {
            free_place(u, old);
            continue;
        }
        r->writes = old->writes;
        r->history_bytes = old->history_bytes;
        r->reads_at = old->reads_at;
    }
    u->next.others.history_bytes = u->shown.others.history_bytes;
    if (u->counted)
        u->next.others.writes = u->shown.others.writes;
}

static void show_next(struct usage *u)
{
    usage_table_end(&u->next);
    keep_counters(u);
    usage_table_deinit(&u->shown);
    u->shown = u->next;
    u->shown.folds = free_place;
    u->shown.ctx = u;
    u->next = (struct usage_table){0};
    u->counting = false;
    u->counted = true;
    u->others_bytes = u->shown.others.bytes;
    for (size_t i = 0; i < u->shown.count; i++)
        if (u->shown.rows[i]->reads_at == 0)
            claim_place(u, u->shown.rows[i]);
}

/* Whether a prefix in "others" may have outgrown a row, by enough to justify a scan. With a lower threshold, scanning
 * would never end where many new prefixes appear. */
static bool have_grown(const struct usage *u)
{
    int64_t all = u->shown.others.bytes, more = u->shown.others.bytes - u->others_bytes;

    for (size_t i = 0; i < u->shown.count; i++)
        all += u->shown.rows[i]->bytes;
    return u->shown.folded && more > usage_table_smallest(&u->shown) && more > all / WORTH_COUNTING;
}

static bool is_due(struct usage *u)
{
    bool due;

    pthread_mutex_lock(&u->lock);
    due = !u->counted || u->counting || have_grown(u);
    pthread_mutex_unlock(&u->lock);
    return due;
}

static void count_pair(struct usage *u, struct bytes key, size_t bytes)
{
    pthread_mutex_lock(&u->lock);
    usage_table_count(&u->next, key, key_prefix(key, 0, u->depth, separator), (int64_t)bytes);
    pthread_mutex_unlock(&u->lock);
}

static err_t count_rows(struct usage *u, struct kv_scan *scan, size_t rows_max)
{
    size_t bytes = 0;
    struct kv_pair p;
    err_t err = OK;

    kv_scan_limit_dead(scan, rows_max);
    for (size_t i = 0; i < rows_max && bytes < STEP_BYTES_MAX && err == OK; i++) {
        err = kv_scan_next(scan, &p);
        if (err != OK)
            break;
        count_pair(u, p.key, p.key.len + kv_pair_value_bytes(&p));
        bytes += p.key.len + p.value.len;
    }
    if (err != ERR_TOO_LARGE)
        return err;
    pthread_mutex_lock(&u->lock);
    usage_table_skip(&u->next, kv_scan_passed(scan));
    pthread_mutex_unlock(&u->lock);
    return OK;
}

static err_t count_on(struct usage *u, struct kv_store *s, size_t rows_max)
{
    struct kv_view *view = kv_store_view(s);
    struct buf from = {0};
    struct kv_scan *scan = NULL;
    err_t err;

    buf_append_bytes(&from, buf_bytes(&u->next.cursor));
    buf_append_byte(&from, 0); /* the smallest key after it */
    err = kv_scan_open(view, (struct kv_range){buf_bytes(&from), BYTES_LIT("\0")}, 0, false, &scan);
    if (err == OK)
        err = count_rows(u, scan, rows_max);
    kv_scan_close(scan);
    kv_view_unref(view);
    buf_deinit(&from);
    return err;
}

static void scale(uint64_t *bytes, double factor)
{
    *bytes = (uint64_t)((double)*bytes * factor);
}

static void forget_compacted(struct usage *u, uint64_t history_bytes)
{
    uint64_t estimated = u->shown.others.history_bytes;
    double factor;

    for (size_t i = 0; i < u->shown.count; i++)
        estimated += u->shown.rows[i]->history_bytes;
    if (estimated <= history_bytes)
        return;
    factor = (double)history_bytes / (double)estimated;
    scale(&u->shown.others.history_bytes, factor);
    for (size_t i = 0; i < u->shown.count; i++)
        scale(&u->shown.rows[i]->history_bytes, factor);
    for (size_t i = 0; i < u->busy.count; i++)
        scale(&u->busy.slots[i].history_bytes, factor);
}

static void age(struct usage *u, struct kv_store *s)
{
    struct kv_view *view = kv_store_view(s);

    pthread_mutex_lock(&u->lock);
    forget_compacted(u, sub_or_zero((uint64_t)kv_view_db_bytes(view), (uint64_t)kv_view_db_bytes_in_use(view)));
    usage_busy_age(&u->busy);
    pthread_mutex_unlock(&u->lock);
    kv_view_unref(view);
}

err_t usage_count(struct usage *u, struct kv_store *s, size_t rows_max, bool *done)
{
    err_t err = OK;

    if (!u->told)
        kv_store_tell_changes(s, key_changed, u);
    u->told = true;
    if (!u->counting)
        age(u, s);
    *done = !is_due(u);
    if (*done)
        return OK;
    u->counting = true;
    err = count_on(u, s, rows_max);
    if (err == OK)
        return OK;
    pthread_mutex_lock(&u->lock);
    if (err == ERR_NOT_FOUND) { /* the end */
        show_next(u);
        *done = true;
    } else {
        usage_table_deinit(&u->next);
        u->counting = false;
    }
    pthread_mutex_unlock(&u->lock);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- reporting -------------------------------------------------------------------------------- */

static struct usage_line line_of(const struct usage *u, const struct usage_row *r, struct arena *arena)
{
    return (struct usage_line){.prefix = arena_copy(arena, r->prefix),
                               .keys = (uint64_t)r->keys,
                               .bytes = (uint64_t)r->bytes,
                               .writes = r->writes,
                               .history_bytes = r->history_bytes,
                               .reads = r->reads_at > 0 || r == &u->shown.others ? reads_at(u, r->reads_at) : 0};
}

/* A scan may have given a busy prefix its own row. */
static void read_busy(const struct usage *u, struct arena *arena, struct usage_lines *out)
{
    out->busy = arena_alloc(arena, (u->busy.count + 1) * sizeof *out->busy);
    for (const struct usage_busy_slot *s = u->busy.slots; s < u->busy.slots + u->busy.count; s++) {
        const struct bytes prefix = bytes_of(s->prefix, s->prefix_len);

        if (usage_table_find(&u->shown, prefix) == NULL)
            out->busy[out->busy_count++] = (struct usage_line){
                .prefix = arena_copy(arena, prefix), .writes = s->writes, .history_bytes = s->history_bytes};
    }
}

void usage_read(struct usage *u, struct arena *arena, struct usage_lines *out)
{
    *out = (struct usage_lines){.depth = u->depth};
    pthread_mutex_lock(&u->lock);
    out->counted = u->counted;
    out->count = u->counted ? u->shown.count : 0;
    out->items = arena_alloc(arena, (out->count + 1) * sizeof *out->items);
    for (size_t i = 0; i < out->count; i++)
        out->items[i] = line_of(u, u->shown.rows[i], arena);
    out->others = line_of(u, &u->shown.others, arena);
    read_busy(u, arena, out);
    pthread_mutex_unlock(&u->lock);
}
