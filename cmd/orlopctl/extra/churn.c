#include "cmd/orlopctl/extra/churn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/key_prefix.h"
#include "base/mem.h"
#include "base/min.h"
#include "cmd/orlopctl/key_range.h"

/* etcd holds all values of a page in memory, even for keys_only. It also counts the rest of the range for every page,
 * so pages must not stay small. They grow large only within one resource, whose values are likely to be alike. */
enum {
    PAGE_KEYS_FIRST = 16,
    PAGE_KEYS_MIXED = 64,
    PAGE_KEYS_MAX = 512,
    PAGE_BYTES = 4 << 20,
    RESOURCE_DEPTH = 2,
    COMPACTIONS_MAX = 8, /* during the lookup of one key */
};

struct page {
    struct orlop_reply *reply;
    const struct orlop_kv *kvs;
    size_t count;
};

struct scan {
    struct ctl *c;
    const struct churn_options *o;
    struct churn *out;
    const char *error;
    struct arena arena;     /* for the bounds of the next page */
    struct bytes next, end; /* of that page. An empty `next`: there is none. An empty `end`: no end */
    size_t limit;
    struct page now, past; /* `past` is at the compact revision */
    size_t past_at;
    struct counter *groups;
    size_t group_count, group_cap;
    uint64_t key_count;
};

/* --- requests --------------------------------------------------------------------------------- */

static struct orlop_request *range_of(const struct scan *s, struct bytes from, struct bytes end, size_t limit)
{
    struct orlop_request *r = orlop_get(ctl_client(s->c), ctl_bytes(from));

    orlop_until(r, ctl_bytes(end.len == 0 ? BYTES_LIT("\0") : end));
    return orlop_with(r, ORLOP_LIMIT, (int64_t)limit);
}

/* Replaces *page. False: it is empty, because the server lacks that revision, or because of s->error. */
static bool read_page(struct scan *s, struct orlop_request *r, struct page *page)
{
    const int64_t began_ms = ctl_now_ms();
    int64_t took_ms;

    orlop_reply_free(page->reply);
    orlop_with(orlop_with(r, ORLOP_SERIALIZABLE, 1), ORLOP_TIMEOUT_MS, ctl_timeout_ms(s->c));
    *page = (struct page){.reply = orlop_call(r)};
    took_ms = ctl_now_ms() - began_ms;
    if (orlop_code(page->reply) == ORLOP_OK)
        page->kvs = orlop_kvs(page->reply, &page->count);
    else if (orlop_code(page->reply) != ORLOP_OUT_OF_RANGE)
        s->error = ctl_text(s->c, "%s", orlop_text(page->reply));
    if (s->error == NULL && s->o->until_ms != 0 && ctl_now_ms() + took_ms > s->o->until_ms)
        s->error = "the time limit has passed";
    if (s->error == NULL && took_ms > 0)
        ctl_next(s->c, ctl_client(s->c), NULL, took_ms);
    return orlop_code(page->reply) == ORLOP_OK;
}

static struct bytes first_key(const struct scan *s)
{
    return s->o->prefix.len == 0 ? BYTES_LIT("\0") : s->o->prefix;
}

/* --- the past --------------------------------------------------------------------------------- */

/* With 0, the current one. */
static bool has_revision(struct scan *s, int64_t revision)
{
    struct orlop_request *r = orlop_get(ctl_client(s->c), ctl_bytes(first_key(s)));

    s->past_at = 0;
    return read_page(s, orlop_with(orlop_with(r, ORLOP_COUNT_ONLY, 1), ORLOP_REVISION, revision), &s->past);
}

/* No response names it, except that of a watch. So this bisects for the oldest revision that can be read. */
static void find_compact_revision(struct scan *s)
{
    int64_t low = s->out->compact_revision, high;

    if (has_revision(s, low) || s->error != NULL || !has_revision(s, 0))
        return;
    high = orlop_number(s->past.reply, ORLOP_HEADER_REVISION);
    while (high - low > 1 && s->error == NULL) {
        const int64_t middle = low + (high - low) / 2;

        *(has_revision(s, middle) ? &high : &low) = middle;
    }
    s->out->compact_revision = high;
}

/* Keys must be asked for in their order. NULL: that page does not have it. */
static const struct orlop_kv *find_in_past(struct scan *s, struct bytes key)
{
    for (; s->past_at < s->past.count; s->past_at++) {
        const int order = bytes_cmp(ctl_from(s->past.kvs[s->past_at].key), key);

        if (order >= 0)
            return order == 0 ? &s->past.kvs[s->past_at] : NULL;
    }
    return NULL;
}

/* From `key` to the end of the current page. */
static bool read_past(struct scan *s, struct bytes key)
{
    struct orlop_request *r =
        range_of(s, key, key_range_after(&s->arena, ctl_from(s->now.kvs[s->now.count - 1].key)), s->now.count);

    s->past_at = 0;
    orlop_with(orlop_with(r, ORLOP_KEYS_ONLY, 1), ORLOP_REVISION, s->out->compact_revision);
    return read_page(s, r, &s->past);
}

static int64_t count_old_versions(struct scan *s, const struct orlop_kv *kv)
{
    const struct bytes key = ctl_from(kv->key);

    for (size_t i = 0; i < COMPACTIONS_MAX && s->error == NULL; i++) {
        if (kv->mod_revision <= s->out->compact_revision)
            return 0;
        if (kv->create_revision >= s->out->compact_revision)
            return kv->version - 1;
        if (find_in_past(s, key) != NULL || read_past(s, key)) {
            const struct orlop_kv *old = find_in_past(s, key);

            return kv->version - (old == NULL ? 1 : old->version);
        }
        if (s->error == NULL)
            find_compact_revision(s);
    }
    s->error = s->error ?: "it is compacted faster than it can be read; try again";
    return 0;
}

/* --- sums ------------------------------------------------------------------------------------- */

static void add_to(struct counter *sum, const struct counter *more)
{
    sum->keys += more->keys;
    sum->bytes += more->bytes;
}

static void add_to_group(struct scan *s, const struct counter *key)
{
    const struct bytes group = key_prefix(key->prefix, s->o->prefix.len, s->o->depth, s->o->separator);

    if (s->group_count == 0 || !bytes_eq(group, s->groups[s->group_count - 1].prefix)) {
        if (s->group_count == s->group_cap) {
            s->group_cap = s->group_cap == 0 ? 64 : 2 * s->group_cap;
            s->groups = mem_realloc_array(s->groups, s->group_cap, sizeof *s->groups);
        }
        s->groups[s->group_count++] = (struct counter){.prefix = arena_copy(&s->c->arena, group)};
    }
    add_to(&s->groups[s->group_count - 1], key);
}

static void keep_if_among_largest(struct scan *s, struct counter key)
{
    struct churn *out = s->out;
    size_t at = out->key_count;

    if (at == CHURN_KEYS_MAX && key.bytes <= out->keys[at - 1].bytes)
        return;
    out->key_count = min_size(out->key_count + 1, CHURN_KEYS_MAX);
    for (at = out->key_count - 1; at > 0 && key.bytes > out->keys[at - 1].bytes; at--)
        out->keys[at] = out->keys[at - 1];
    key.prefix = arena_copy(&s->c->arena, key.prefix);
    out->keys[at] = key;
}

static void add_key(struct scan *s, const struct orlop_kv *kv)
{
    const uint64_t bytes = kv->key.len + kv->value.len;
    const int64_t versions = count_old_versions(s, kv);
    const struct counter key = {.prefix = ctl_from(kv->key), .keys = (uint64_t)versions, (uint64_t)versions * bytes};

    s->key_count++;
    s->out->live_bytes += bytes;
    if (versions <= 0)
        return;
    add_to(&s->out->all, &key);
    add_to_group(s, &key);
    keep_if_among_largest(s, key);
}

static int by_prefix(const void *a, const void *b)
{
    return bytes_cmp(((const struct counter *)a)->prefix, ((const struct counter *)b)->prefix);
}

/* The keys of a group may lie on both sides of a deeper group. */
static struct counters merge_groups(struct scan *s)
{
    struct counters all = {.depth = s->o->depth,
                           .items = arena_alloc(&s->c->arena, (s->group_count + 1) * sizeof *all.items)};

    if (s->group_count > 0)
        qsort(s->groups, s->group_count, sizeof *s->groups, by_prefix);
    for (size_t i = 0; i < s->group_count; i++) {
        if (all.count > 0 && bytes_eq(all.items[all.count - 1].prefix, s->groups[i].prefix))
            add_to(&all.items[all.count - 1], &s->groups[i]);
        else
            all.items[all.count++] = s->groups[i];
    }
    return all;
}

/* --- the current keys ------------------------------------------------------------------------- */

static size_t largest_pair_bytes(const struct page *p)
{
    size_t bytes = 1;

    for (size_t i = 0; i < p->count; i++)
        bytes = max_u64(bytes, p->kvs[i].key.len + p->kvs[i].value.len);
    return bytes;
}

static void plan_after_full_page(struct scan *s, struct arena *arena)
{
    const struct orlop_bytes last = s->now.kvs[s->now.count - 1].key;
    const struct bytes resource = key_prefix(ctl_from(last), 0, RESOURCE_DEPTH, BYTES_LIT("/"));
    const bool is_alike = bytes_start_with(ctl_from(s->now.kvs[0].key), resource);

    s->next = key_range_after(arena, ctl_from(last));
    s->end = ctl_prefix_end(arena, is_alike && resource.len > s->o->prefix.len ? resource : s->o->prefix);
    s->limit = min_size(min_size(2 * s->limit, is_alike ? PAGE_KEYS_MAX : PAGE_KEYS_MIXED),
                        PAGE_BYTES / largest_pair_bytes(&s->now) + 1);
}

static void plan_after_end(struct scan *s, struct arena *arena)
{
    const struct bytes end = ctl_prefix_end(arena, s->o->prefix);

    s->next = bytes_eq(s->end, end) ? (struct bytes){0} : arena_copy(arena, s->end);
    s->end = end;
    s->limit = PAGE_KEYS_FIRST;
}

static void scan_page(struct scan *s)
{
    struct arena next_bounds = {0};

    if (!read_page(s, range_of(s, s->next, s->end, s->limit), &s->now))
        s->error = s->error ?: ctl_text(s->c, "%s", orlop_text(s->now.reply));
    for (size_t i = 0; i < s->now.count && s->error == NULL; i++)
        add_key(s, &s->now.kvs[i]);
    if (s->now.count >= s->limit)
        plan_after_full_page(s, &next_bounds);
    else
        plan_after_end(s, &next_bounds);
    arena_deinit(&s->arena);
    s->arena = next_bounds;
}

const char *churn_scan(struct ctl *c, const struct churn_options *o, struct churn *out)
{
    struct scan s = {.c = c, .o = o, .out = out, .limit = PAGE_KEYS_FIRST};
    char count[32];

    *out = (struct churn){.compact_revision = 1};
    s.next = first_key(&s);
    s.end = ctl_prefix_end(&s.arena, o->prefix);
    find_compact_revision(&s);
    while (s.error == NULL && s.next.len > 0) {
        scan_page(&s);
        snprintf(count, sizeof count, "%" PRIu64 " keys", s.key_count);
        if (o->progress != NULL)
            progress_show(o->progress, count, -1);
    }
    out->groups = merge_groups(&s);
    orlop_reply_free(s.now.reply);
    orlop_reply_free(s.past.reply);
    mem_free(s.groups);
    arena_deinit(&s.arena);
    return s.error;
}
