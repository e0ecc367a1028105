/* Names the prefix that holds the data or wrote the history of a cluster that is at or near its quota, and the prefix
 * that is near a quota of its own. All sources need permission to read every key. */
#include "base/json/read.h"
#include "base/key_prefix.h"
#include "cmd/orlopctl/doctor/doctor.h"
#include "cmd/orlopctl/extra/churn.h"
#include "cmd/orlopctl/key_range.h"
#include "cmd/orlopctl/print/print.h"

enum {
    PAGE_KEYS = 16,
    PAGES_MAX = 200, /* with the next, limits the load on a cluster that is in trouble already */
    SAMPLE_BYTES_MAX = 64 << 20,
    HISTORY_DEPTH = 4, /* down to the namespace of a custom resource */
};

struct sample {
    struct ctl *c;
    struct counters rows;
    struct bytes next; /* the first key that is not covered yet; empty: all are */
    uint64_t read_bytes;
    bool is_estimate;
};

/* --- a sample of the keys --------------------------------------------------------------------- */

/* From s->next to `end`, where empty is no end. A `limit` of 0 only counts. NULL: it failed. */
static struct orlop_reply *read_keys(const struct sample *s, struct bytes end, int64_t limit)
{
    struct orlop_request *r = orlop_get(ctl_client(s->c), ctl_bytes(s->next));
    struct orlop_reply *reply;

    orlop_until(r, ctl_bytes(end.len == 0 ? BYTES_LIT("\0") : end));
    orlop_with(r, ORLOP_SERIALIZABLE, 1);
    orlop_with(r, limit == 0 ? ORLOP_COUNT_ONLY : ORLOP_LIMIT, limit ?: 1);
    reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(s->c)));
    if (orlop_code(reply) == ORLOP_OK)
        return reply;
    orlop_reply_free(reply);
    return NULL;
}

static void add_key(struct sample *s, const struct orlop_kv *kv, unsigned depth)
{
    const struct bytes prefix = key_prefix(ctl_from(kv->key), 0, depth, BYTES_LIT("/"));
    struct counters *rows = &s->rows;

    if (rows->count == 0 || !bytes_eq(prefix, rows->items[rows->count - 1].prefix))
        rows->items[rows->count++] = (struct counter){.prefix = arena_copy(&s->c->arena, prefix)};
    rows->items[rows->count - 1].keys++;
    rows->items[rows->count - 1].bytes += kv->key.len + kv->value.len;
    s->read_bytes += kv->key.len + kv->value.len;
}

/* Counts the remaining keys of the row's prefix, and takes them to be as large as those that were read. */
static bool skip_prefix(struct sample *s, struct counter *row)
{
    const struct bytes end = ctl_prefix_end(&s->c->arena, row->prefix);
    struct orlop_reply *reply = read_keys(s, end, 0);
    uint64_t keys;

    if (reply == NULL)
        return false;
    keys = (uint64_t)orlop_count(reply);
    orlop_reply_free(reply);
    row->bytes += row->bytes / row->keys * keys;
    row->keys += keys;
    s->is_estimate |= keys > 0;
    s->next = end;
    return true;
}

static bool read_page(struct sample *s, unsigned depth)
{
    struct orlop_reply *reply = read_keys(s, (struct bytes){0}, PAGE_KEYS);
    const struct orlop_kv *kvs;
    struct counter *last;
    size_t count;

    if (reply == NULL)
        return false;
    kvs = orlop_kvs(reply, &count);
    for (size_t i = 0; i < count && i < PAGE_KEYS; i++)
        add_key(s, &kvs[i], depth);
    s->next = count < PAGE_KEYS ? (struct bytes){0} : key_range_after(&s->c->arena, ctl_from(kvs[PAGE_KEYS - 1].key));
    orlop_reply_free(reply);
    if (s->next.len == 0)
        return true;
    last = &s->rows.items[s->rows.count - 1];
    return last->keys < PAGE_KEYS || last->prefix.len <= 1 /* "" and "/" cover all */ || skip_prefix(s, last);
}

/* Groups by two segments, or by one when half of the pages are used up. */
static void sample_keys(struct sample *s)
{
    const int64_t until_ms = ctl_now_ms() + ctl_timeout_ms(s->c);

    s->rows = (struct counters){.items = arena_alloc(&s->c->arena, PAGES_MAX * PAGE_KEYS * sizeof *s->rows.items)};
    s->next = BYTES_LIT("\0");
    for (size_t i = 0; i < PAGES_MAX && s->next.len > 0; i++)
        if (s->read_bytes > SAMPLE_BYTES_MAX || ctl_now_ms() > until_ms || !read_page(s, i < PAGES_MAX / 2 ? 2 : 1))
            return;
}

/* --- the largest ------------------------------------------------------------------------------ */

static struct counter sum_of(const struct counters *rows, struct bytes prefix)
{
    struct counter sum = {.prefix = prefix};

    for (const struct counter *row = rows->items; row < rows->items + rows->count; row++) {
        if (bytes_start_with(row->prefix, prefix)) {
            sum.keys += row->keys;
            sum.bytes += row->bytes;
        }
    }
    return sum;
}

/* Of the prefixes with one more segment than `parent`. It is zeroed if there is none. The rows of each
 * are adjacent. */
static struct counter largest_child(const struct counters *rows, struct bytes parent)
{
    struct counter largest = {0}, child = {0};

    for (const struct counter *row = rows->items; row < rows->items + rows->count; row++) {
        const struct bytes prefix =
            bytes_start_with(row->prefix, parent) ? key_prefix(row->prefix, parent.len, 1, BYTES_LIT("/")) : parent;

        if (prefix.len == parent.len)
            continue;
        if (!bytes_eq(prefix, child.prefix))
            child = (struct counter){.prefix = prefix};
        child.keys += row->keys;
        child.bytes += row->bytes;
        if (child.bytes > largest.bytes)
            largest = child;
    }
    return largest;
}

/* Goes deeper while one prefix has at least a quarter of the data of its parent. */
static struct counter largest_prefix(const struct counters *rows)
{
    struct counter found = largest_child(rows, BYTES_LIT(""));

    while (found.bytes > 0) {
        const struct counter child = largest_child(rows, found.prefix);

        if (child.bytes * 4 < found.bytes)
            break;
        found = child;
    }
    return found;
}

static const char *quoted(struct ctl *c, struct bytes name)
{
    struct buf text = {0};

    quote_append(&text, name);
    return arena_take_text(&c->arena, &text);
}

static struct survey_space summarize(const struct sample *s, uint64_t db_bytes)
{
    const struct counter largest = largest_prefix(&s->rows);

    return (struct survey_space){.prefix = quoted(s->c, largest.prefix),
                                 .plain_prefix = ctl_text(s->c, "%.*s", (int)largest.prefix.len, largest.prefix.data),
                                 .bytes = largest.bytes,
                                 .keys = largest.keys,
                                 .all_bytes = sum_of(&s->rows, BYTES_LIT("")).bytes,
                                 .db_bytes = db_bytes,
                                 .is_estimate = s->is_estimate,
                                 .is_complete = s->next.len == 0};
}

/* A scan that fails or runs out of time still gives lower bounds. A key is named if it has half of the prefix's history. */
static struct survey_history survey_history(struct ctl *c)
{
    const struct churn_options o = {
        .separator = BYTES_LIT("/"), .depth = HISTORY_DEPTH, .until_ms = ctl_now_ms() + ctl_timeout_ms(c)};
    struct counter largest;
    struct churn churn;
    const bool is_complete = churn_scan(c, &o, &churn) == NULL;
    bool is_key;

    if (churn.key_count == 0)
        return (struct survey_history){0};
    largest = largest_prefix(&churn.groups);
    is_key = 2 * churn.keys[0].bytes > largest.bytes;
    if (is_key)
        largest = churn.keys[0];
    return (struct survey_history){quoted(c, largest.prefix), is_key, is_complete, largest.bytes, largest.keys};
}

/* --- quotas by prefix ------------------------------------------------------------------------- */

/* NULL: the page has no prefix, or could not be read. */
static const char *fullest_in(struct ctl *c, const char *text)
{
    struct json_object *page = json_read_large(bytes_str(text));
    const struct json_object *rules = json_get(page, "rules");
    const char *prefix = NULL;
    uint64_t highest = 0, percent;

    for (size_t i = 0; i < json_count(rules); i++) {
        const struct json_object *use = json_at(json_get(json_at(rules, i), "fullest"), 0);

        if (json_as_uint(json_get(use, "used_percent"), &percent) && percent > highest) {
            highest = percent;
            prefix = printable_text(&c->arena, json_as_bytes(json_get(use, "prefix")));
        }
    }
    json_read_free(page);
    return prefix;
}

/* A report gives only the percentage, because anyone may read it. */
static const char *fullest_prefix(struct doctor *d)
{
    DOCTOR_EACH(p, d) {
        if (p->report == NULL || p->report->prefix_quota_percent < VERDICT_QUOTA_PERCENT)
            continue;
        http_log_in(d->c);
        return fullest_in(d->c, probe_page(d->c, p, "/orlop/quotas"));
    }
    return NULL;
}

/* --- the survey ------------------------------------------------------------------------------- */

/* Deleting keys does not help a disk that other files fill, or that has no space for deletes either. */
static bool needs_disk_space(const struct report *r)
{
    return r != NULL && r->disk_full == 1 && (r->takes_deletes != 1 || !verdict_store_fills_disk(r));
}

/* The size of the database, if a member is near its quota or NOSPACE is active; otherwise 0. */
static int64_t crowded_bytes(const struct verdict_input *in)
{
    bool is_crowded = false;
    int64_t bytes = 0;

    for (size_t i = 0; i < in->alarm_count; i++)
        is_crowded |= in->alarms[i].no_space;
    for (size_t i = 0; i < in->member_count; i++) {
        const struct report *r = in->members[i].report;

        if (needs_disk_space(r))
            return 0;
        is_crowded |= verdict_quota_percent(r) >= VERDICT_QUOTA_PERCENT;
        if (r != NULL && r->db_bytes > bytes)
            bytes = r->db_bytes;
    }
    return is_crowded ? bytes : 0;
}

/* An estimate far above the size of the database is wrong, and excludes nothing. */
static bool may_be_history(const struct survey_space *space)
{
    return space->all_bytes < space->db_bytes / 4 * 3 || space->all_bytes > space->db_bytes / 4 * 5;
}

void doctor_survey_space(struct doctor *d)
{
    const int64_t db_bytes = crowded_bytes(&d->survey.cluster);
    struct sample s = {.c = d->c};

    d->survey.cluster.fullest_prefix = fullest_prefix(d);
    if (db_bytes == 0)
        return;
    if (!counters_read(d->c, &d->c->arena, &s.rows) || s.rows.others.keys > 0)
        sample_keys(&s);
    d->survey.space = summarize(&s, (uint64_t)db_bytes);
    if (may_be_history(&d->survey.space))
        d->survey.space.history = survey_history(d->c);
}
