/* A get that the transport begins on the caller's thread, and that a scripted member completes. */
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/transport_rig.h"

TestSuite(local_get, .fini = leak_check, .timeout = 60);

static bool reads_until_stopped;

/* The first of 5 pairs, at revision 49. */
static bool get_first(struct transport *t, const struct transport_get *get, struct transport_pairs *out)
{
    (void)t;
    if (reads_until_stopped)
        UNTIL(!get->goes_on(get->ctx));
    *out = (struct transport_pairs){.header = {.revision = 49},
                                    .kvs = &out->one,
                                    .one = {.key = S("k000")},
                                    .kv_count = 1,
                                    .count = 5,
                                    .more = true};
    return true;
}

static struct orlop_client *client_with_get(struct server *f, uint64_t call_timeout_ms)
{
    struct orlop_client *c = client_of(f, 1, &(struct orlop_options){.call_timeout_ms = call_timeout_ms});

    f->transport.get = get_first;
    return c;
}

static struct orlop_stream *begin_get(struct orlop_client *c, int64_t limit, int64_t wait_ms)
{
    struct orlop_request *r = orlop_with(orlop_with(orlop_get(c, S("k")), ORLOP_PREFIX, 1), ORLOP_LIMIT, limit);
    struct orlop_stream *s;

    cr_assert_null(orlop_try_call(r, wait_ms, &s));
    return s;
}

Test(local_get, the_member_reads_only_the_rest)
{
    struct server f;
    struct orlop_client *c = client_with_get(&f, 0);
    struct orlop_stream *s = begin_get(c, 3, 0);
    struct arena arena = {0};
    const Etcdserverpb__RangeRequest *m = asked_range(&f.calls[0], &arena);
    const struct orlop_kv *kvs;
    struct orlop_reply *r;
    size_t count;

    cr_expect(m->revision == 49 && m->limit == 2 && bytes_eq(pb_bytes(m->key), bytes_of("k000", 5)));
    say_range(c, &f.calls[0], 1, 2, 4, true, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    r = now(s);
    kvs = orlop_kvs(r, &count);
    cr_assert_eq(count, 3);
    cr_expect(holds(kvs[0].key, "k000") && holds(kvs[1].key, "k001") && holds(kvs[2].key, "k002"));
    cr_expect(orlop_count(r) == 5 && orlop_more(r) && orlop_number(r, ORLOP_HEADER_REVISION) == 49);
    orlop_reply_free(r);
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(local_get, a_compaction_before_the_rest_is_no_error)
{
    struct server f;
    struct orlop_client *c = client_with_get(&f, 0);
    struct orlop_stream *s = begin_get(c, 0, 0);
    struct arena arena = {0};
    const Etcdserverpb__RangeRequest *m;
    struct orlop_reply *r;
    size_t count;

    hang_up(c, &f.calls[0], ORLOP_OUT_OF_RANGE, "etcdserver: mvcc: required revision has been compacted", false);
    m = asked_range(&f.calls[1], &arena);
    cr_expect(m->revision == 0 && bytes_eq(pb_bytes(m->key), BYTES_LIT("k")));
    say_range(c, &f.calls[1], 1, 2, 2, false, false, false);
    hang_up(c, &f.calls[1], 0, "", false);
    r = now(s);
    cr_expect(holds(orlop_kvs(r, &count)->key, "k001"));
    cr_expect(count == 2 && orlop_number(r, ORLOP_HEADER_REVISION) == 50);
    orlop_reply_free(r);
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(local_get, the_timeout_stops_the_read_and_covers_the_rest)
{
    struct server f;
    struct orlop_client *c = client_with_get(&f, 10);
    struct orlop_stream *s;

    reads_until_stopped = true;
    s = begin_get(c, 0, 1);
    cr_expect_eq(f.calls[0].o.timeout_ms, 1);
    orlop_close(s);
    orlop_client_free(c);
}

static bool get_one_slice(struct transport *t, const struct transport_get *get, struct transport_pairs *out)
{
    cr_expect_not(get->goes_on(get->ctx));
    return get_first(t, get, out);
}

Test(local_get, a_caller_that_does_not_wait_reads_one_slice)
{
    struct server f;
    struct orlop_client *c = client_with_get(&f, 0);

    f.transport.get = get_one_slice;
    orlop_close(begin_get(c, 0, 0));
    cr_expect_eq(f.count, 1);
    orlop_client_free(c);
}

Test(local_get, a_caller_that_waits_briefly_gets_its_thread_back)
{
    struct server f;
    struct orlop_client *c = client_with_get(&f, 0);

    reads_until_stopped = true;
    orlop_close(begin_get(c, 0, 1));
    cr_expect_eq(f.count, 1);
    orlop_client_free(c);
}
