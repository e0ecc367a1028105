/* liborlop's watch cache: its views, and what it returns while a fake server compacts, disconnects and returns. */
#include "base/prng.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/transport_rig.h"

/* --- views ------------------------------------------------------------------------------------ */

TestSuite(view, .fini = leak_check, .timeout = 60);

enum { KEYS = 400, CHANGES = 6000, HELD = 8 };

struct twin { /* the version of each key; 0: it does not exist */
    int64_t revision, versions[KEYS];
};

static struct orlop_bytes key_of(char text[8], int i)
{
    snprintf(text, 8, "k%04d", i);
    return S(text);
}

static int number_of(struct orlop_bytes key)
{
    char text[8];

    cr_assert(bytes_to_str(bytes_of(key.data, key.len), text, sizeof text));
    return atoi(text + 1);
}

static void expect_ranges(const struct view *v, const struct twin *t)
{
    struct orlop_kv pairs[KEYS];
    char first[8], end[8];

    for (int from = (int)(t->revision % 10); from < KEYS + 10; from += 10) {
        const struct view_range range = {.first = key_of(first, from), .end = key_of(end, from + 70)};
        const size_t count = view_list_range(v, &range, pairs);
        size_t found = 0;

        for (int i = from; i < from + 70 && i < KEYS; i++)
            if (t->versions[i] != 0)
                cr_assert(found < count && number_of(pairs[found++].key) == i);
        cr_assert_eq(found, count);
    }
}

static void expect_same(const struct view *v, const struct twin *t)
{
    struct orlop_kv pairs[KEYS];
    size_t count = 0;
    char text[8];

    cr_assert_eq(view_revision(v), t->revision);
    cr_assert_leq(view_count(v), KEYS);
    view_list(v, pairs);
    for (int i = 0; i < KEYS; i++) {
        const struct orlop_kv *kv = view_find(v, key_of(text, i));
        cr_assert_eq(kv == NULL ? 0 : kv->version, t->versions[i], "%s", text);
        if (kv != NULL)
            cr_assert(holds(pairs[count++].key, text));
    }
    cr_assert_eq(count, view_count(v));
    expect_ranges(v, t);
}

/* Applying the events of view_compare() to the older twin gives the newer one. */
static void expect_difference(const struct view *a, const struct twin *old, const struct view *b,
                              const struct twin *new)
{
    struct orlop_event events[KEYS];
    struct twin t = *old;
    size_t count = view_compare(a, b, NULL);

    cr_assert_leq(count, KEYS);
    cr_assert_eq(view_compare(a, b, events), count);
    for (size_t i = 0; i < count; i++) {
        int key = number_of(events[i].kv.key);
        cr_assert_eq(events[i].prev.version, t.versions[key]);
        cr_assert_neq(events[i].kv.version, t.versions[key], "it has not changed");
        t.versions[key] = events[i].type == ORLOP_PUT ? events[i].kv.version : 0;
    }
    cr_assert_arr_eq(t.versions, new->versions, sizeof t.versions);
}

Test(view, views_that_were_given_out_never_change)
{
    struct view *now = view_new(), *held[HELD] = {0};
    struct twin t = {0}, twins[HELD] = {0};
    struct prng prng;
    char text[8];

    prng_init(&prng, 1);
    for (int64_t n = 1; n <= CHANGES; n++) {
        /* it grows, shrinks, and grows in order */
        int key = n < KEYS ? (int)n : (int)prng_below(&prng, KEYS);
        size_t slot = prng_below(&prng, HELD);

        if (n >= KEYS && prng_below(&prng, 10) < (uint64_t)(n / 1000 % 2 == 0 ? 4 : 8)) {
            view_delete(&now, key_of(text, key));
            t.versions[key] = 0;
        } else {
            view_put(&now, &(struct orlop_kv){.key = key_of(text, key), .version = n, .mod_revision = n});
            t.versions[key] = n;
        }
        view_set_revision(&now, t.revision = n);
        if (prng_below(&prng, 20) != 0)
            continue;
        if (held[slot] != NULL) {
            expect_same(held[slot], &twins[slot]);
            expect_difference(held[slot], &twins[slot], now, &t);
            view_unref(held[slot]);
        }
        held[slot] = view_ref(now);
        twins[slot] = t;
    }
    expect_same(now, &t);
    expect_difference(NULL, &(struct twin){0}, now, &t);
    for (size_t i = 0; i < HELD; i++)
        view_unref(held[i]);
    view_unref(now);
}

/* --- ranges ----------------------------------------------------------------------------------- */

TestSuite(follow, .fini = leak_check, .timeout = 60);

struct change {
    const char *key, *value; /* `value` NULL: deleted */
    int64_t revision;
};

static void say_pairs(struct orlop_client *c, struct transport_call *call, int64_t revision, const struct change *pairs,
                      bool more)
{
    struct buf m = {0};
    uint64_t count = more; /* one pair follows */

    wire_append_header(&m, WIRE_TAG(1), &(struct wire_header){.revision = revision});
    for (; pairs->key != NULL; pairs++, count++)
        wire_append_kv(&m, WIRE_TAG(2),
                       &(struct wire_kv){.key = bytes_str(pairs->key),
                                         .value = bytes_str(pairs->value),
                                         .mod_revision = pairs->revision});
    wire_append_uint(&m, 3, more);
    wire_append_uint(&m, 4, count);
    say(c, call, buf_bytes(&m));
    hang_up(c, call, 0, "", false);
    buf_deinit(&m);
}

/* The watch is established, and delivers these changes. Without changes it sends a progress notification. */
static void say_changes(struct orlop_client *c, struct transport_call *call, int64_t revision,
                        const struct change *changes)
{
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Mvccpb__Event events[8], *list[8];
    Mvccpb__KeyValue kvs[8];

    header.revision = revision;
    m.header = &header;
    if (call->messages == 1) {
        m.created = true;
        say_pb(c, call, &m.base);
        m.created = false;
    }
    m.events = list;
    for (; changes->key != NULL; changes++, m.n_events++) {
        mvccpb__event__init(&events[m.n_events]);
        mvccpb__key_value__init(&kvs[m.n_events]);
        kvs[m.n_events].key = pb_binary(bytes_str(changes->key));
        kvs[m.n_events].mod_revision = changes->revision;
        if (changes->value != NULL)
            kvs[m.n_events].value = pb_binary(bytes_str(changes->value));
        else
            events[m.n_events].type = MVCCPB__EVENT__EVENT_TYPE__DELETE;
        events[m.n_events].kv = &kvs[m.n_events];
        list[m.n_events] = &events[m.n_events];
    }
    say_pb(c, call, &m.base);
}

static void say_compacted(struct orlop_client *c, struct transport_call *call)
{
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;

    m.canceled = true;
    m.compact_revision = 99;
    say_pb(c, call, &m.base);
}

#define CHANGES(...)                                                                                                   \
    (const struct change[])                                                                                            \
    {                                                                                                                  \
        __VA_ARGS__{0}                                                                                                 \
    }

/* Formats a reply as "12: +a=1 -b". */
static const char *told(struct orlop_reply *r)
{
    static char text[200];
    const struct orlop_event *events;
    size_t n, len;

    if (r == NULL)
        return "nothing";
    events = orlop_events(r, &n);
    len = (size_t)snprintf(text, sizeof text, "%d:", (int)orlop_number(r, ORLOP_HEADER_REVISION));
    for (size_t i = 0; i < n; i++) {
        const struct orlop_kv *kv = &events[i].kv;
        len += (size_t)snprintf(text + len, sizeof text - len, events[i].type == ORLOP_PUT ? " +%.*s=%.*s" : " -%.*s",
                                (int)kv->key.len, (const char *)kv->key.data, (int)kv->value.len,
                                (const char *)kv->value.data);
    }
    orlop_reply_free(r);
    return text;
}

static struct orlop_stream *follow(struct orlop_client *c)
{
    return orlop_open(orlop_with(orlop_follow(c, S("k/")), ORLOP_PREFIX, 1), NULL, NULL);
}

Test(follow, a_range_is_read_and_then_watched)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = follow(c);
    struct orlop_reply *old, *r = orlop_view(s, 0, 0);
    size_t n;

    cr_expect_eq(orlop_code(r), ORLOP_DEADLINE_EXCEEDED);
    orlop_reply_free(r);
    say_pairs(c, &f.calls[0], 5, CHANGES({"k/a", "1", 3}, {"k/b", "1", 4}, ), true);
    cr_expect_null(now(s), "half of it is not shown");
    hang_up(c, &f.calls[1], ORLOP_UNIMPLEMENTED, "unknown method RangeStream", false);
    say_pairs(c, &f.calls[2], 7, CHANGES({"k/c", "1", 5}, ), false);
    cr_expect_str_eq(told(now(s)), "5: +k/a=1 +k/b=1 +k/c=1");
    old = orlop_view(s, 0, 0);

    cr_expect_str_eq(f.calls[3].o.path, "/etcdserverpb.Watch/Watch");
    say_changes(c, &f.calls[3], 20, CHANGES({"k/a", "2", 8}, {"k/d", "1", 9}, ));
    say_changes(c, &f.calls[3], 20, CHANGES({"k/b", NULL, 10}, {"k/d", NULL, 11}, ));
    cr_expect_str_eq(told(now(s)), "11: +k/a=2 -k/b", "nobody has seen k/d");
    cr_expect_null(now(s));

    r = orlop_view(s, 11, 0);
    orlop_kvs(r, &n);
    cr_expect(n == 2 && orlop_count(r) == 2 && holds(orlop_find(r, S("k/a"))->value, "2"));
    cr_expect_null(orlop_find(r, S("k/b")));
    cr_expect_str_eq(told(r), "11:");
    orlop_close(s);
    orlop_client_free(c);
    cr_expect(holds(orlop_find(old, S("k/a"))->value, "1"), "a view outlives what it came from");
    orlop_kvs(old, &n);
    cr_expect_eq(n, 3);
    orlop_reply_free(old);
}

Test(follow, what_went_before_a_compaction_is_told)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = follow(c);
    struct orlop_reply *r;

    say_pairs(c, &f.calls[0], 5, CHANGES({"k/a", "1", 3}, {"k/b", "1", 4}, ), false);
    cr_expect_str_eq(told(now(s)), "5: +k/a=1 +k/b=1");
    hang_up(c, &f.calls[1], ORLOP_UNAVAILABLE, "gone", false);
    say_compacted(c, await(c, &f, 2));
    hang_up(c, &f.calls[3], ORLOP_UNAVAILABLE, "refused", true); /* it retries until a server responds */
    hang_up(c, await(c, &f, 4), ORLOP_UNAVAILABLE, "refused", true);
    say_pairs(c, await(c, &f, 5), 120, CHANGES({"k/b", "1", 4}, {"k/c", "1", 100}, ), false);
    cr_expect_str_eq(told(now(s)), "120: -k/a +k/c=1");
    hang_up(c, &f.calls[6], ORLOP_PERMISSION_DENIED, "etcdserver: permission denied", false);
    r = orlop_view(s, 0, 0);
    cr_expect_eq(orlop_code(r), ORLOP_PERMISSION_DENIED);
    orlop_reply_free(r);
    expect_end(s, ORLOP_PERMISSION_DENIED, "permission denied");
    orlop_close(s);
    orlop_client_free(c);
}

/* A write outside the range causes no event, so progress is requested until the server has reached the revision. */
Test(follow, a_revision_can_be_waited_for)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = follow(c);
    struct orlop_reply *r;

    say_pairs(c, &f.calls[0], 5, CHANGES(), false);
    say_changes(c, &f.calls[1], 6, CHANGES({"k/a", "1", 6}, ));
    orlop_reply_free(now(s));
    r = orlop_view(s, 9, 0);
    cr_expect_eq(orlop_code(r), ORLOP_DEADLINE_EXCEEDED);
    orlop_reply_free(r);
    cr_expect_eq(f.calls[1].messages, 2);
    say_changes(c, &f.calls[1], 8, CHANGES()); /* a member that is behind */
    UNTIL((orlop_client_step(c), f.calls[1].messages >= 3));
    cr_expect_eq(f.calls[1].messages, 3, "it is asked again");
    say_changes(c, &f.calls[1], 12, CHANGES());
    cr_expect_str_eq(told(orlop_view(s, 9, 0)), "12:");
    cr_expect_null(now(s));
    orlop_close(s);
    orlop_client_free(c);
}

Test(follow, options_that_make_no_sense_are_refused)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(orlop_follow(c, S("k")), ORLOP_LIMIT, 3), NULL, NULL),
                        *other = orlop_open(orlop_watch(c, S("k")), NULL, NULL);
    struct orlop_reply *r = orlop_view(other, 0, 0);

    expect_end(s, ORLOP_INVALID_ARGUMENT, "does not support");
    cr_expect_eq(orlop_code(r), ORLOP_INVALID_ARGUMENT);
    orlop_reply_free(r);
    orlop_close(s);
    orlop_close(other);
    orlop_client_free(c);
}
