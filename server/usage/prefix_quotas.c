#include "server/usage/prefix_quotas.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/u64_map.h"
#include "base/utf8.h"
#include "proto/wire.h"
#include "storage/kv/kv_overlay.h"

enum { NESTED_MAX = 16, SHOWN_BYTES = 128, MARGIN_PARTS = 4, STEP_BYTES_MAX = 256 * 1024 };
enum { DELETION_GROWTH_BYTES = 4096 }; /* a timestamp, finalizers, or a pod's final status */

struct rules { /* sorted by their number of stars, with one rule for each pattern */
    struct arena arena;
    struct quota_line *items;
    size_t count;
};

struct match { /* a prefix that has keys */
    size_t rule;
    int64_t keys, bytes;
    size_t shown_len;
    uint8_t shown[]; /* the start of the prefix */
};

struct prefix_quotas {
    uint64_t store_bytes;
    atomic_bool any;
    /* Guards the rest. All but `next_rules` change only on the store's thread, which may read them without it. */
    pthread_mutex_t lock;
    struct rules rules, next_rules;
    bool has_next_rules;
    struct u64_map matches; /* by the hash of the prefix */
    bool overflowed;        /* a new match might now have uncounted keys, so none is added */
    bool counted;
    struct buf cursor; /* until then: the keys below it are counted */
};

struct prefix_quotas *prefix_quotas_new(uint64_t store_bytes)
{
    struct prefix_quotas *q = mem_zalloc(sizeof *q);

    q->store_bytes = store_bytes;
    q->counted = true;
    pthread_mutex_init(&q->lock, NULL);
    return q;
}

static void forget_counts(struct prefix_quotas *q)
{
    struct match *m;
    uint64_t id;

    for (size_t at = 0; (m = u64_map_next(&q->matches, &at, &id)) != NULL;)
        mem_free(m);
    u64_map_deinit(&q->matches);
    buf_deinit(&q->cursor);
    for (size_t i = 0; i < q->rules.count; i++)
        q->rules.items[i].has_uncounted = false;
    q->overflowed = q->counted = false;
}

void prefix_quotas_free(struct prefix_quotas *q)
{
    if (q == NULL)
        return;
    forget_counts(q);
    arena_deinit(&q->rules.arena);
    arena_deinit(&q->next_rules.arena);
    pthread_mutex_destroy(&q->lock);
    mem_free(q);
}

/* --- rules ------------------------------------------------------------------------------------ */

static size_t stars_of(struct bytes pattern)
{
    size_t stars = 0;

    for (size_t i = 0; i < pattern.len; i++)
        stars += pattern.data[i] == '*';
    return stars;
}

static int by_stars(const void *a, const void *b)
{
    const struct bytes x = ((const struct quota_line *)a)->rule.pattern,
                       y = ((const struct quota_line *)b)->rule.pattern;

    return stars_of(x) == stars_of(y) ? bytes_cmp(x, y) : stars_of(x) < stars_of(y) ? -1 : 1;
}

static uint64_t limit_bytes_of(const struct prefix_quotas *q, const struct quota_rule *r)
{
    if (!r->is_percent)
        return r->bytes;
    return q->store_bytes == QUOTA_NO_LIMIT ? QUOTA_NO_LIMIT : q->store_bytes / 100 * r->bytes;
}

static bool has_pattern(const struct rules *all, struct bytes pattern)
{
    for (size_t i = 0; i < all->count; i++)
        if (bytes_eq(all->items[i].rule.pattern, pattern))
            return true;
    return false;
}

bool prefix_quotas_set_rules(struct prefix_quotas *q, const struct quota_rule *rules, size_t count)
{
    struct rules next = {0};
    bool matters;

    next.items = arena_alloc(&next.arena, (count + 1) * sizeof *next.items);
    for (const struct quota_rule *r = rules; r < rules + count; r++) {
        if (has_pattern(&next, r->pattern)) /* one replaces the other at this moment */
            continue;
        next.items[next.count] = (struct quota_line){.rule = *r, .limit_bytes = limit_bytes_of(q, r)};
        next.items[next.count++].rule.pattern = arena_copy(&next.arena, r->pattern);
    }
    qsort(next.items, next.count, sizeof *next.items, by_stars);
    pthread_mutex_lock(&q->lock);
    arena_deinit(&q->next_rules.arena);
    q->next_rules = next;
    matters = q->has_next_rules = count > 0 || q->rules.count > 0;
    pthread_mutex_unlock(&q->lock);
    return matters;
}

static void adopt_rules(struct prefix_quotas *q)
{
    bool same_patterns = q->next_rules.count == q->rules.count;

    for (size_t i = 0; i < q->rules.count && same_patterns; i++) {
        same_patterns = by_stars(&q->rules.items[i], &q->next_rules.items[i]) == 0;
        q->next_rules.items[i].has_uncounted = q->rules.items[i].has_uncounted;
    }
    arena_deinit(&q->rules.arena);
    q->rules = q->next_rules;
    q->next_rules = (struct rules){0};
    q->has_next_rules = false;
    q->any = q->rules.count > 0;
    if (!same_patterns)
        forget_counts(q);
}

bool prefix_quotas_any(const struct prefix_quotas *q)
{
    return atomic_load_explicit(&q->any, memory_order_relaxed);
}

struct found { /* the prefixes of one key that have a rule */
    struct found_prefix {
        struct bytes prefix;
        size_t rule;
    } items[NESTED_MAX];
    size_t count;
};

static void find_prefixes(const struct prefix_quotas *q, struct bytes key, struct found *out)
{
    out->count = 0;
    for (size_t i = 0; i < q->rules.count && out->count < NESTED_MAX; i++) {
        size_t len = quota_pattern_match(q->rules.items[i].rule.pattern, key);

        for (size_t k = 0; k < out->count && len > 0; k++)
            len = out->items[k].prefix.len == len ? 0 : len;
        if (len > 0)
            out->items[out->count++] = (struct found_prefix){bytes_of(key.data, len), i};
    }
}

static uint64_t id_of(struct bytes prefix)
{
    return kv_overlay_hash(prefix) | 1;
}

/* --- counting --------------------------------------------------------------------------------- */

/* NULL: the prefix is not counted. */
static struct match *match_of(struct prefix_quotas *q, const struct found_prefix *f)
{
    struct quota_line *line = &q->rules.items[f->rule];
    const size_t shown_len = min_size(f->prefix.len, SHOWN_BYTES);
    struct match *m = u64_map_get(&q->matches, id_of(f->prefix));

    if (m != NULL)
        return m;
    q->overflowed |= q->matches.count >= QUOTA_MATCHES_MAX;
    if (q->overflowed && stars_of(line->rule.pattern) > 0) {
        line->has_uncounted = true;
        return NULL;
    }
    m = mem_alloc(sizeof *m + shown_len);
    *m = (struct match){.rule = f->rule, .shown_len = shown_len};
    memcpy(m->shown, f->prefix.data, shown_len);
    u64_map_set(&q->matches, id_of(f->prefix), m);
    return m;
}

static void add(struct prefix_quotas *q, struct bytes key, int64_t keys, int64_t bytes)
{
    struct found found;

    find_prefixes(q, key, &found);
    pthread_mutex_lock(&q->lock);
    for (const struct found_prefix *f = found.items; f < found.items + found.count; f++) {
        struct match *m = match_of(q, f);

        if (m == NULL)
            continue;
        m->keys += keys;
        m->bytes += bytes;
        if (m->keys == 0)
            mem_free(u64_map_remove(&q->matches, id_of(f->prefix)));
    }
    pthread_mutex_unlock(&q->lock);
}

static void key_changed(void *ctx, const struct kv_key_change *c)
{
    struct prefix_quotas *q = ctx;

    if (c->before != c->after && (q->counted || bytes_cmp(c->key, buf_bytes(&q->cursor)) < 0))
        add(q, c->key, (c->after >= 0) - (c->before >= 0),
            (c->after < 0 ? 0 : c->after) - (c->before < 0 ? 0 : c->before));
}

/* The lowest prefix without a star under which keys remain to be counted. False: there is none. */
static bool next_range(const struct prefix_quotas *q, struct bytes *out)
{
    const struct bytes cursor = buf_bytes(&q->cursor);
    bool found = false;

    for (size_t i = 0; i < q->rules.count; i++) {
        struct bytes fixed = q->rules.items[i].rule.pattern;
        const uint8_t *star = memchr(fixed.data, '*', fixed.len);

        fixed.len = star == NULL ? fixed.len : (size_t)(star - fixed.data);
        if ((bytes_start_with(cursor, fixed) || bytes_cmp(fixed, cursor) > 0) &&
            (!found || bytes_cmp(fixed, *out) < 0)) {
            *out = fixed;
            found = true;
        }
    }
    return found;
}

static void pass(struct prefix_quotas *q, struct bytes key)
{
    buf_clear(&q->cursor);
    buf_append_bytes(&q->cursor, key);
    buf_append_byte(&q->cursor, 0);
}

/* ERR_NOT_FOUND: the range has ended. */
static err_t count_rows(struct prefix_quotas *q, struct kv_scan *scan, size_t rows_max)
{
    struct kv_pair p;
    err_t err = OK;

    kv_scan_limit_dead(scan, rows_max);
    for (size_t i = 0, bytes = 0; i < rows_max && bytes < STEP_BYTES_MAX && (err = kv_scan_next(scan, &p)) == OK; i++) {
        add(q, p.key, 1, (int64_t)(p.key.len + kv_pair_value_bytes(&p)));
        pass(q, p.key);
        bytes += p.key.len + p.value.len;
    }
    if (err == ERR_TOO_LARGE)
        pass(q, kv_scan_passed(scan));
    return err == ERR_TOO_LARGE ? OK : err;
}

/* *is_last: no key follows that range. A pattern is UTF-8, so its last byte can be incremented. */
static err_t count_range(struct prefix_quotas *q, struct kv_store *s, struct bytes fixed, size_t rows_max,
                         bool *is_last)
{
    const struct bytes cursor = buf_bytes(&q->cursor), from = bytes_cmp(fixed, cursor) > 0 ? fixed : cursor;
    struct kv_view *view = kv_store_view(s);
    struct arena arena = {0};
    struct kv_range range = {from.len == 0 ? BYTES_LIT("\0") : arena_copy(&arena, from), BYTES_LIT("\0")};
    struct kv_scan *scan = NULL;
    err_t err;

    if (fixed.len > 0) {
        range.end = arena_copy(&arena, fixed);
        ((uint8_t *)(uintptr_t)range.end.data)[fixed.len - 1]++;
    }
    err = kv_scan_open(view, range, 0, false, &scan);
    if (err == OK)
        err = count_rows(q, scan, rows_max);
    *is_last = err == ERR_NOT_FOUND && fixed.len == 0;
    if (err == ERR_NOT_FOUND) {
        buf_clear(&q->cursor);
        buf_append_bytes(&q->cursor, range.end);
    }
    kv_scan_close(scan);
    kv_view_unref(view);
    arena_deinit(&arena);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t prefix_quotas_count(struct prefix_quotas *q, struct kv_store *s, size_t rows_max, bool *done)
{
    struct bytes fixed = {0};
    err_t err = OK;

    pthread_mutex_lock(&q->lock);
    if (q->has_next_rules)
        adopt_rules(q);
    pthread_mutex_unlock(&q->lock);
    kv_store_tell_changes(s, q->rules.count > 0 ? key_changed : NULL, q);
    *done = q->counted || !next_range(q, &fixed);
    if (!*done)
        err = count_range(q, s, fixed, rows_max, done);
    pthread_mutex_lock(&q->lock);
    if (err != OK) /* the scan may have missed keys */
        forget_counts(q);
    q->counted = *done;
    pthread_mutex_unlock(&q->lock);
    return err;
}

/* --- judging ---------------------------------------------------------------------------------- */

struct put {
    struct bytes key;
    uint64_t bytes;
    bool is_new;
    uint64_t old_bytes;
};

static void write_refusal(const struct quota_line *line, struct bytes prefix, uint64_t needed, uint64_t limit,
                          const char *unit, char out[QUOTA_REFUSAL_BYTES])
{
    const struct bytes pattern = line->rule.pattern;

    if (prefix.len > QUOTA_PATTERN_BYTES_MAX || !utf8_is_valid(prefix))
        prefix = BYTES_LIT("of this key");
    snprintf(out, QUOTA_REFUSAL_BYTES,
             "orlop: the prefix %.*s has no room for this write: it would hold %" PRIu64 " %s, of the %" PRIu64
             " that the quota rule %.*s allows; delete keys there, or raise the limit with `orlopctl quota set`",
             (int)prefix.len, (const char *)prefix.data, needed, unit, limit, (int)pattern.len,
             (const char *)pattern.data);
}

static bool has_room(const struct prefix_quotas *q, const struct found_prefix *f, const struct put *p, char *refusal)
{
    const struct quota_line *line = &q->rules.items[f->rule];
    const struct match *m = u64_map_get(&q->matches, id_of(f->prefix));
    const uint64_t keys = m == NULL ? 0 : (uint64_t)m->keys, bytes = m == NULL ? 0 : (uint64_t)m->bytes;
    const uint64_t after = bytes + p->bytes - p->old_bytes, margin = p->is_new ? 0 : line->limit_bytes / MARGIN_PARTS;

    if (p->is_new && keys >= line->rule.keys)
        write_refusal(line, f->prefix, keys + 1, line->rule.keys, "keys", refusal);
    else if (p->bytes > p->old_bytes && after > line->limit_bytes && after - line->limit_bytes > margin)
        write_refusal(line, f->prefix, after, line->limit_bytes, "bytes", refusal);
    else
        return true;
    return false;
}

static bool fits(struct prefix_quotas *q, const struct put *p, char *refusal)
{
    struct found found;
    bool all_fit = true;

    pthread_mutex_lock(&q->lock);
    find_prefixes(q, p->key, &found);
    for (size_t i = 0; i < found.count && all_fit; i++)
        all_fit = has_room(q, &found.items[i], p, refusal);
    pthread_mutex_unlock(&q->lock);
    return all_fit;
}

static struct bytes field_of(struct bytes message, uint64_t number)
{
    struct wire_field f;
    const char *why;

    while (message.len > 0 && wire_read_field(&message, &f, &why) == OK)
        if (f.number == number && f.kind == WIRE_BYTES)
            return f.bytes;
    return (struct bytes){0};
}

/* Kubernetes deletes an object by updates that have a deletionTimestamp. An encrypted value hides that, and JSON is too
 * costly to parse here, so this errs towards yes. */
static bool may_be_deleting(struct bytes value)
{
    enum { UNKNOWN_RAW = 2, OBJECT_META = 1, META_DELETION = 9 };
    const struct bytes magic = BYTES_LIT("k8s\0"), name = BYTES_LIT("deletionTimestamp");

    if (!bytes_start_with(value, magic))
        return bytes_start_with(value, BYTES_LIT("k8s:enc:")) ||
               (value.len > 0 && memmem(value.data, value.len, name.data, name.len) != NULL);
    value = bytes_of(value.data + magic.len, value.len - magic.len);
    return field_of(field_of(field_of(value, UNKNOWN_RAW), OBJECT_META), META_DELETION).len > 0;
}

/* The key is looked up only if it would not fit as a new one. */
bool prefix_quotas_allow(struct prefix_quotas *q, struct kv_view *view, struct bytes key, struct bytes value,
                         char refusal[QUOTA_REFUSAL_BYTES])
{
    struct put p = {.key = key, .bytes = key.len + value.len, .is_new = true};
    struct arena arena = {0};
    struct kv_pair old;

    if (fits(q, &p, refusal))
        return true;
    p.is_new = kv_view_find(view, key, 0, false, &arena, &old) != OK;
    p.old_bytes = p.is_new ? 0 : key.len + kv_pair_value_bytes(&old);
    arena_deinit(&arena);
    return !p.is_new &&
           (fits(q, &p, refusal) || (p.bytes <= p.old_bytes + DELETION_GROWTH_BYTES && may_be_deleting(value)));
}

/* --- reporting -------------------------------------------------------------------------------- */

static uint64_t percent_of(int64_t used, uint64_t limit)
{
    return limit == 0 ? 100 : (uint64_t)used * 100 / limit;
}

static struct quota_use use_of(const struct prefix_quotas *q, const struct match *m)
{
    const struct quota_line *line = &q->rules.items[m->rule];
    const uint64_t of_keys = percent_of(m->keys, line->rule.keys), of_bytes = percent_of(m->bytes, line->limit_bytes);

    return (struct quota_use){bytes_of(m->shown, m->shown_len), (uint64_t)m->keys, (uint64_t)m->bytes,
                              of_keys > of_bytes ? of_keys : of_bytes};
}

static bool is_fuller(const struct quota_use *a, const struct quota_use *b)
{
    return a->percent != b->percent ? a->percent > b->percent : a->bytes > b->bytes;
}

/* The array has one element to spare. */
static void keep_if_among_fullest(struct quota_line *line, struct quota_use use, size_t fullest_max)
{
    size_t at = line->fullest_count;

    for (; at > 0 && is_fuller(&use, &line->fullest[at - 1]); at--)
        line->fullest[at] = line->fullest[at - 1];
    line->fullest[at] = use;
    line->fullest_count = min_size(line->fullest_count + 1, fullest_max);
    line->match_count++;
}

struct quota_lines prefix_quotas_read(struct prefix_quotas *q, size_t fullest_max, struct arena *arena)
{
    struct quota_lines out;
    const struct match *m;
    uint64_t id;

    pthread_mutex_lock(&q->lock);
    out = (struct quota_lines){q->counted && !q->has_next_rules,
                               arena_alloc(arena, (q->rules.count + 1) * sizeof *out.items), q->rules.count};
    for (size_t i = 0; i < out.count; i++) {
        out.items[i] = q->rules.items[i];
        out.items[i].rule.pattern = arena_copy(arena, out.items[i].rule.pattern);
        out.items[i].fullest = arena_alloc(arena, (fullest_max + 1) * sizeof *out.items[i].fullest);
    }
    for (size_t at = 0; (m = u64_map_next(&q->matches, &at, &id)) != NULL;)
        keep_if_among_fullest(&out.items[m->rule], use_of(q, m), fullest_max);
    for (struct quota_line *line = out.items; line < out.items + out.count; line++)
        for (size_t i = 0; i < line->fullest_count; i++)
            line->fullest[i].prefix = arena_copy(arena, line->fullest[i].prefix);
    pthread_mutex_unlock(&q->lock);
    return out;
}

struct quota_summary prefix_quotas_summary(struct prefix_quotas *q)
{
    struct arena arena = {0};
    const struct quota_lines lines = prefix_quotas_read(q, 1, &arena);
    struct quota_summary out = {0};

    for (const struct quota_line *line = lines.items; line < lines.items + lines.count; line++) {
        out.has_uncounted |= line->has_uncounted;
        if (line->fullest_count > 0 && line->fullest[0].percent > out.fullest_percent)
            out.fullest_percent = line->fullest[0].percent;
    }
    arena_deinit(&arena);
    return out;
}
