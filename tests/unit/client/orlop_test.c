/* liborlop's client over a transport that the test plays: what is sent, when it is sent again, and
 * what comes out. */
#include <criterion/criterion.h>

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/mem.h"
#include "client/orlop_private.h"
#include "proto/wire.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/net_fixture.h"
#include "tests/unit/support/transport_rig.h"

TestSuite(orlop, .fini = leak_check, .timeout = 60);

/* --- one call --------------------------------------------------------------------------------- */

Test(orlop, a_get_is_asked_and_answered)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.call_timeout_ms = 3000});
    struct orlop_stream *s = orlop_open(orlop_with(orlop_get(c, S("k")), ORLOP_SERIALIZABLE, 1), NULL, NULL);
    struct arena arena = {0};
    Etcdserverpb__RangeRequest *m = (Etcdserverpb__RangeRequest *)pb_decode(&etcdserverpb__range_request__descriptor,
                                                                            &arena, buf_bytes(&f.calls[0].sent));
    struct orlop_reply *r;
    const struct orlop_kv *kvs;
    size_t n;

    cr_expect_str_eq(f.calls[0].o.path, "/etcdserverpb.KV/Range");
    cr_expect(f.calls[0].half_closed);
    cr_expect(bytes_eq(pb_bytes(m->key), BYTES_LIT("k")) && m->serializable && m->range_end.len == 0);
    cr_expect_null(now(s));
    say_range(c, &f.calls[0], 7, 1, 1, false, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    r = now(s);
    kvs = orlop_kvs(r, &n);
    cr_assert_eq(n, 1);
    cr_expect(holds(kvs->key, "k007") && holds(kvs->value, "v") && kvs->version == 1);
    cr_expect_eq(orlop_count(r), 1);
    cr_expect_eq(orlop_number(r, ORLOP_HEADER_REVISION), 50);
    cr_expect_eq(orlop_number(r, ORLOP_TERM), 2);
    orlop_reply_free(r);
    cr_expect_null(now(s));
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
    cr_expect(f.stopped);
}

/* What an attempt ended with, and whether there is another one. */
static const struct {
    const char *name;
    bool write, unprocessed;
    uint32_t code;
    const char *text;
    bool again;
} attempts[] = {
    {"a read that met a bad member", false, false, ORLOP_UNAVAILABLE, "etcdserver: request timed out", true},
    {"a read that is wrong", false, false, ORLOP_INVALID_ARGUMENT, "etcdserver: key is not provided", false},
    {"a write that may have happened", true, false, ORLOP_UNAVAILABLE, "the connection was reset", false},
    {"a write that was not sent", true, true, ORLOP_UNAVAILABLE, "connection refused", true},
    {"a write that a learner refused", true, false, ORLOP_FAILED_PRECONDITION,
     "etcdserver: rpc not supported for learner", true},
    {"a write that was refused", true, false, ORLOP_RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded",
     false},
    {"a read that took too long", false, false, ORLOP_DEADLINE_EXCEEDED, "context deadline exceeded", false},
};

Test(orlop, a_call_is_repeated_only_where_that_is_safe)
{
    for (size_t i = 0; i < ARRAY_LEN(attempts); i++) {
        struct server f;
        struct orlop_client *c = client_of(&f, 3, &(struct orlop_options){0});
        struct orlop_request *r = attempts[i].write ? orlop_put(c, S("k"), S("v")) : orlop_status(c);
        struct orlop_stream *s = orlop_open(r, NULL, NULL);

        hang_up(c, &f.calls[0], attempts[i].code, attempts[i].text, attempts[i].unprocessed);
        if (attempts[i].again) {
            cr_expect_null(now(s), "%s", attempts[i].name);
            await(c, &f, 1);
            hang_up(c, &f.calls[1], ORLOP_PERMISSION_DENIED, "no", false);
            expect_end(s, ORLOP_PERMISSION_DENIED, "no");
        } else {
            expect_end(s, attempts[i].code, attempts[i].text);
            cr_expect_eq(f.count, 1, "%s", attempts[i].name);
        }
        orlop_close(s);
        orlop_client_free(c);
    }
}

static enum orlop_code still_joins(struct transport *t, char *why, size_t why_size)
{
    (void)t;
    snprintf(why, why_size, "waiting for promotion");
    return ORLOP_DEADLINE_EXCEEDED;
}

Test(orlop, a_write_waits_until_an_embedded_member_is_promoted)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s;
    int call = 0;

    f.transport.state = still_joins;
    s = orlop_open(orlop_put(c, S("k"), S("v")), NULL, NULL);
    for (; call < 4; call++) { /* another learner gets three attempts */
        hang_up(c, await(c, &f, call), ORLOP_FAILED_PRECONDITION, "etcdserver: rpc not supported for learner", false);
        cr_assert_null(now(s));
    }
    hang_up(c, await(c, &f, call), ORLOP_PERMISSION_DENIED, "no", false);
    expect_end(s, ORLOP_PERMISSION_DENIED, "no");
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, without_a_deadline_every_member_is_tried_once)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 3, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_put(c, S("k"), S("v")), NULL, NULL);

    for (int i = 0; i < 3; i++)
        hang_up(c, await(c, &f, i), ORLOP_UNAVAILABLE, "refused", true);
    expect_end(s, ORLOP_UNAVAILABLE, "not sent: refused");
    cr_expect_eq(f.count, 3);
    orlop_close(s);

    s = orlop_open(orlop_with(orlop_put(c, S("k"), S("v")), ORLOP_TIMEOUT_MS, 30000), NULL, NULL);
    for (int i = 3; i < 9; i++) /* with one until it is over */
        hang_up(c, await(c, &f, i), ORLOP_UNAVAILABLE, "refused", true);
    cr_expect_lt(f.calls[8].o.timeout_ms, f.calls[3].o.timeout_ms, "what is left of it");
    orlop_close(s);
    orlop_client_free(c);
}

/* --- many puts -------------------------------------------------------------------------------- */

static struct orlop_kv pair(const char *key, const char *value)
{
    return (struct orlop_kv){.key = S(key), .value = S(value)};
}

/* Of a PutRequest: "KEY=VALUE". */
static const char *put_in(const struct transport_call *call)
{
    static char text[64];
    struct arena arena = {0};
    const Etcdserverpb__PutRequest *m = (const Etcdserverpb__PutRequest *)pb_decode(
        &etcdserverpb__put_request__descriptor, &arena, buf_bytes(&call->sent));

    snprintf(text, sizeof text, "%.*s=%.*s", (int)m->key.len, (const char *)m->key.data, (int)m->value.len,
             (const char *)m->value.data);
    arena_deinit(&arena);
    return text;
}

static void say_put(struct orlop_client *c, struct transport_call *call, int64_t revision)
{
    Etcdserverpb__PutResponse m = ETCDSERVERPB__PUT_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    header.revision = revision;
    m.header = &header;
    say_pb(c, call, &m.base);
    hang_up(c, call, 0, "", false);
}

Test(orlop, puts_of_one_key_wait_for_each_other_and_no_others)
{
    struct orlop_kv pairs[] = {pair("a", "1"), pair("b", "1"), pair("a", "2"), pair("b", "2"),
                               pair("c", "1"), pair("a", "3"), pair("b", "3")};
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_put_all(c, pairs, ARRAY_LEN(pairs)), NULL, NULL);
    const char *const *why;
    const struct orlop_kv *left;
    struct orlop_reply *r;
    size_t count;

    cr_assert_eq(f.count, 3, "a, b and c");
    say_put(c, &f.calls[1], 9);
    cr_expect_str_eq(put_in(&f.calls[3]), "b=2");
    say_put(c, &f.calls[0], 8);
    cr_expect_str_eq(put_in(&f.calls[4]), "a=2");
    hang_up(c, &f.calls[3], ORLOP_UNAVAILABLE, "the connection was reset", false);
    say_put(c, &f.calls[4], 10);
    cr_expect_str_eq(put_in(&f.calls[5]), "a=3");
    say_put(c, &f.calls[2], 11);
    cr_expect_null(now(s));
    say_put(c, &f.calls[5], 12);

    r = now(s);
    cr_assert_not_null(r);
    cr_expect_eq(orlop_code(r), ORLOP_UNAVAILABLE);
    cr_expect_str_eq(orlop_text(r), "the connection was reset");
    cr_expect_eq(orlop_count(r), 5);
    cr_expect_eq(orlop_number(r, ORLOP_HEADER_REVISION), 12);
    left = orlop_kvs(r, &count);
    cr_assert_eq(count, 2);
    cr_expect(holds(left[0].value, "2") && holds(left[1].value, "3") && holds(left[1].key, "b"));
    why = orlop_names(r, &count);
    cr_expect(count == 2 && strstr(why[1], "not sent: an earlier put") != NULL);
    orlop_close(s);
    s = orlop_open(orlop_put_all(c, left, count), NULL, NULL); /* once more */
    orlop_reply_free(r);
    cr_expect_str_eq(put_in(&f.calls[6]), "b=2");
    orlop_close(s);
    s = orlop_open(orlop_put_all(c, NULL, 0), NULL, NULL);
    expect_end(s, ORLOP_OK, "");
    orlop_close(s);
    orlop_client_free(c);
}

/* --- strings ---------------------------------------------------------------------------------- */

Test(orlop, the_call_timeout_covers_all_puts_together)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.call_timeout_ms = 60000});
    struct orlop_stream *s =
        orlop_open(orlop_put_all(c, (struct orlop_kv[]){pair("a", "1"), pair("a", "2")}, 2), NULL, NULL);

    cr_assert_neq(s->deadline_ms, 0);
    s->deadline_ms = 1; /* it has passed */
    say(c, &f.calls[0], (struct bytes){0});
    hang_up(c, &f.calls[0], 0, "", false);
    cr_expect_eq(f.count, 1);
    expect_end(s, ORLOP_DEADLINE_EXCEEDED, "not sent");
    orlop_client_free(c);
}

Test(orlop, codes_have_names)
{
    cr_expect_str_eq(orlop_code_name(ORLOP_OK), "OK");
    cr_expect_str_eq(orlop_code_name(ORLOP_UNAUTHENTICATED), "UNAUTHENTICATED");
    cr_expect_str_eq(orlop_code_name((enum orlop_code)77), "UNKNOWN");
}

/* --- requests --------------------------------------------------------------------------------- */

static const struct {
    const char *prefix, *key, *end;
    size_t end_len;
} prefixes[] = {{"abc", "abc", "abd", 3}, {"a\xff", "a\xff", "b", 1}, {"\xff\xff", "\xff\xff", "", 1}, {"", "", "", 1}};

Test(orlop, a_prefix_ends_before_the_next_one)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});

    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++) {
        struct orlop_request *r = orlop_with(orlop_delete(c, S(prefixes[i].prefix)), ORLOP_PREFIX, 1);
        cr_expect(bytes_eq(pb_bytes(r->m.delete_range.range_end), bytes_of(prefixes[i].end, prefixes[i].end_len)),
                  "row %zu", i);
        cr_expect_eq(r->m.delete_range.key.len, prefixes[i].key[0] == 0 ? 1 : strlen(prefixes[i].key));
        orlop_request_free(r);
    }
    orlop_client_free(c);
}

Test(orlop, an_option_that_a_request_does_not_know_is_an_error)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_request *wrong[] = {
        orlop_with(orlop_put(c, S("k"), S("v")), ORLOP_LIMIT, 1),
        orlop_with(orlop_compact(c, 1), ORLOP_PREFIX, 1),
        orlop_with(orlop_get(c, S("k")), ORLOP_SORT, 9),
        orlop_until(orlop_put(c, S("k"), S("v")), S("l")),
        orlop_txn_then(orlop_txn(c), orlop_compact(c, 1)),
        orlop_txn_then(orlop_txn(c), orlop_with(orlop_delete(c, S("k")), ORLOP_LIMIT, 1)),
        orlop_txn_then(orlop_get(c, S("k")), orlop_get(c, S("k"))),
        orlop_txn_if(orlop_txn(c), S("k"), S(""), ORLOP_VALUE_OF, ORLOP_EQUAL, 1),
    };

    for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
        struct orlop_reply *r = orlop_call(wrong[i]);
        cr_expect_eq(orlop_code(r), ORLOP_INVALID_ARGUMENT, "row %zu", i);
        cr_expect_gt(strlen(orlop_text(r)), 0);
        orlop_reply_free(r);
    }
    cr_expect_eq(f.count, 0);
    orlop_client_free(c);
}

Test(orlop, the_last_word_about_an_option_counts)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_request *r = orlop_watch(c, S("k"));

    for (int i = 0; i < 3; i++)
        orlop_with(r, ORLOP_NO_PUT, 1);
    orlop_with(r, ORLOP_NO_DELETE, 1);
    cr_expect_eq(r->m.watch.n_filters, 2);
    orlop_with(r, ORLOP_NO_PUT, 0);
    cr_expect_eq(r->m.watch.n_filters, 1);
    cr_expect_eq(r->m.watch.filters[0], ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE);
    orlop_request_free(r);
    orlop_client_free(c);
}

Test(orlop, a_transaction_holds_what_was_put_into_it)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_request *txn = orlop_txn(c);
    struct orlop_stream *s;
    struct arena arena = {0};
    Etcdserverpb__TxnRequest *m;

    for (int i = 0; i < 9; i++) {
        orlop_txn_if(txn, S("a"), S(""), ORLOP_MOD_REVISION_OF, ORLOP_LESS, i);
        orlop_txn_then(txn, orlop_put(c, S("p"), S("v")));
    }
    orlop_with(orlop_txn_if_value(txn, S("b"), S(""), ORLOP_NOT_EQUAL, S("x")), ORLOP_PREFIX, 1);
    orlop_txn_else(txn, orlop_txn_then(orlop_txn(c), orlop_delete(c, S("d"))));
    s = orlop_open(txn, NULL, NULL);
    m = (Etcdserverpb__TxnRequest *)pb_decode(&etcdserverpb__txn_request__descriptor, &arena,
                                              buf_bytes(&f.calls[0].sent));
    cr_assert_not_null(m);
    cr_expect_eq(m->n_compare, 10);
    cr_expect_eq(m->n_success, 9);
    cr_expect_eq(m->compare[8]->mod_revision, 8);
    cr_expect(bytes_eq(pb_bytes(m->compare[9]->range_end), BYTES_LIT("c")));
    cr_expect(bytes_eq(pb_bytes(m->success[8]->request_put->key), BYTES_LIT("p")));
    cr_expect_eq(m->failure[0]->request_txn->success[0]->request_case,
                 ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE);
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

/* --- answers ---------------------------------------------------------------------------------- */

Test(orlop, hostile_answers_are_errors)
{
    struct buf m = {0}, nested = {0};
    struct orlop_reply *r;

    wire_append_header(&m, WIRE_TAG(1), &(struct wire_header){.revision = 300});
    wire_append_kv(&m, WIRE_TAG(2),
                   &(struct wire_kv){.key = BYTES_LIT("key"), .value = BYTES_LIT("value"), .lease = -1});
    for (size_t len = 0; len <= m.len; len++) { /* every cut; under a sanitizer */
        uint8_t *exact = mem_alloc(len);
        memcpy(exact, m.data, len);
        r = reply_new(reply_range, bytes_of(exact, len));
        cr_expect(r->code == ORLOP_OK || r->code == ORLOP_INTERNAL);
        orlop_reply_free(r);
        mem_free(exact);
    }
    /* Transactions in transactions, deeper than any server can be asked for. */
    for (int i = 0; i < 1000; i++) {
        struct buf outer = {0}, answer = {0};
        wire_append_bytes(&answer, WIRE_TAG(4), buf_bytes(&nested));
        wire_append_bytes(&outer, WIRE_TAG(3), buf_bytes(&answer));
        buf_deinit(&answer);
        buf_deinit(&nested);
        nested = outer;
    }
    r = reply_new(reply_txn, buf_bytes(&nested));
    cr_expect_eq(r->code, ORLOP_INTERNAL);
    orlop_reply_free(r);
    buf_deinit(&nested);
    buf_deinit(&m);
}

Test(orlop, an_answer_without_anything_has_a_text)
{
    struct orlop_reply *r = reply_new(reply_txn, BYTES_LIT("\x1a\0"));

    cr_expect_str_eq(orlop_text(orlop_answer(r, 0)), "");
    orlop_reply_free(r);
}

/* No server does that; it must not write beyond the room that was made for the second. */
Test(orlop, an_answer_that_is_there_twice_is_read_once)
{
#define PAIR "\x12\x03\x0a\x01k"
    struct orlop_reply *r = reply_new(reply_txn, BYTES_LIT("\x1a\x18\x0a\x0f" PAIR PAIR PAIR "\x0a\x05" PAIR));
    size_t count;

    cr_assert_eq(orlop_code(r), ORLOP_OK);
    orlop_kvs(orlop_answer(r, 0), &count);
    cr_expect_eq(count, 1);
    orlop_reply_free(r);
}

/* --- watches ---------------------------------------------------------------------------------- */

static Etcdserverpb__WatchCreateRequest *asked(struct transport_call *call, struct arena *arena)
{
    Etcdserverpb__WatchRequest *m = (Etcdserverpb__WatchRequest *)pb_decode(&etcdserverpb__watch_request__descriptor,
                                                                            arena, buf_bytes(&call->sent));

    cr_assert_not_null(m);
    cr_assert_eq(m->request_union_case, ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST);
    return m->create_request;
}

struct watch_says {
    int64_t revision, compact_revision;
    bool created, canceled, fragment;
    const char *reason;
    int64_t events[8]; /* mod revisions, up to a 0 */
};

static void say_watch(struct orlop_client *c, struct transport_call *call, struct watch_says w)
{
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Mvccpb__Event events[8], *list[8];
    Mvccpb__KeyValue kvs[8];

    header.revision = w.revision;
    m.header = &header;
    m.compact_revision = w.compact_revision;
    m.created = w.created;
    m.canceled = w.canceled;
    m.fragment = w.fragment;
    m.cancel_reason = (char *)(uintptr_t)(w.reason == NULL ? "" : w.reason);
    m.events = list;
    for (; w.events[m.n_events] != 0; m.n_events++) {
        mvccpb__event__init(&events[m.n_events]);
        mvccpb__key_value__init(&kvs[m.n_events]);
        kvs[m.n_events].key = pb_binary(BYTES_LIT("k"));
        kvs[m.n_events].mod_revision = w.events[m.n_events];
        events[m.n_events].kv = &kvs[m.n_events];
        list[m.n_events] = &events[m.n_events];
    }
    say_pb(c, call, &m.base);
}

/* The revisions of the events of the next answer, as text. */
static const char *revisions(struct orlop_stream *s)
{
    static char text[200];
    struct orlop_reply *r = now(s);
    const struct orlop_event *events;
    size_t n, len = 0;

    text[0] = 0;
    if (r == NULL)
        return "nothing";
    events = orlop_events(r, &n);
    for (size_t i = 0; i < n; i++)
        len +=
            (size_t)snprintf(text + len, sizeof text - len, "%s%d", i == 0 ? "" : " ", (int)events[i].kv.mod_revision);
    orlop_reply_free(r);
    return text;
}

Test(orlop, a_write_waits_for_the_watches_before_it)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *watch = orlop_open(orlop_watch(c, S("k")), NULL, NULL);

    orlop_open(orlop_put(c, S("k"), S("v")), NULL, NULL);
    orlop_open(orlop_watch(c, S("later")), NULL, NULL);
    cr_expect_not(orlop_wait_ready(watch, 0));
    cr_expect_eq(f.count, 2, "only the watches were sent");
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 10, .created = true});
    cr_expect(orlop_wait_ready(watch, 0));
    cr_expect_str_eq(await(c, &f, 2)->o.path, "/etcdserverpb.KV/Put");
    orlop_client_free(c);
}

Test(orlop, a_watch_goes_on_where_it_was)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 3, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_watch(c, S("k")), NULL, NULL);
    struct arena arena = {0};
    struct buf read = {0};

    cr_expect_eq(asked(&f.calls[0], &arena)->start_revision, 0);
    cr_expect(f.calls[0].o.needs_leader);
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 10, .created = true});
    cr_expect_str_eq(revisions(s), "nothing");
    /* before any event: from the revision it was made at */
    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "gone", false);
    cr_expect_eq(asked(await(c, &f, 1), &arena)->start_revision, 11);
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 12, .created = true});
    say_watch(c, &f.calls[1],
              /* behind: 99 is not reached */
              (struct watch_says){.revision = 99, .events = {11, 12, 12}});
    cr_expect_str_eq(revisions(s), "11 12 12");
    hang_up(c, &f.calls[1], ORLOP_UNAVAILABLE, "etcdserver: no leader", false);
    cr_expect_eq(asked(await(c, &f, 2), &arena)->start_revision, 13);
    say_watch(c, &f.calls[2], (struct watch_says){.revision = 12, .created = true});
    /* This member is behind revision 99. It merely lags: a linearizable read has it, and the last put. */
    cr_expect_eq(asked_range(&f.calls[3], &arena)->revision, 12);
    wire_append_header(&read, WIRE_TAG(1), &(struct wire_header){.revision = 99});
    wire_append_kv(&read, WIRE_TAG(2), &(struct wire_kv){.key = BYTES_LIT("k"), .mod_revision = 12});
    say(c, &f.calls[3], buf_bytes(&read));
    hang_up(c, &f.calls[3], 0, "", false);
    buf_deinit(&read);
    say_watch(c, &f.calls[2], (struct watch_says){.revision = 40}); /* progress */
    cr_expect_str_eq(revisions(s), "nothing", "nobody asked to be told");
    hang_up(c, &f.calls[2], 0, "", false); /* a server that stops */
    cr_expect_eq(asked(await(c, &f, 4), &arena)->start_revision, 41);
    for (int i = 4; i < 12; i++) /* everybody is down for a while */
        hang_up(c, await(c, &f, i), ORLOP_UNAVAILABLE, "refused", true);
    cr_expect_eq(asked(await(c, &f, 12), &arena)->start_revision, 41);
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(orlop, a_revision_in_fragments_comes_whole)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(orlop_watch(c, S("k")), ORLOP_REVISION, 5), NULL, NULL);
    struct arena arena = {0};

    cr_expect(asked(&f.calls[0], &arena)->fragment);
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 9, .created = true});
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 9, .fragment = true, .events = {5, 6, 6}});
    cr_expect_str_eq(revisions(s), "5");
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 9, .fragment = true, .events = {6, 6}});
    cr_expect_str_eq(revisions(s), "nothing");
    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "gone",
            false); /* half of revision 6 is thrown away and asked for again */
    cr_expect_eq(asked(await(c, &f, 1), &arena)->start_revision, 6);
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 9, .created = true});
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 9, .fragment = true, .events = {6, 6}});
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 9, .events = {6, 7}});
    cr_expect_str_eq(revisions(s), "6 6 6 7");
    hang_up(c, &f.calls[1], ORLOP_UNAVAILABLE, "gone", false);
    cr_expect_eq(asked(await(c, &f, 3), &arena)->start_revision, 8); /* call 2 checks the history */
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

static const struct {
    struct watch_says says;
    uint32_t code;
    const char *text;
} refusals[] = {
    {{.canceled = true, .compact_revision = 77},
     ORLOP_OUT_OF_RANGE,
     "etcdserver: mvcc: required revision has been compacted"},
    {{.created = true, .canceled = true, .reason = "mvcc: watcher range is empty"},
     ORLOP_INVALID_ARGUMENT,
     "range is empty"},
    {{.created = true,
      .canceled = true,
      .reason = "rpc error: code = PermissionDenied desc = etcdserver: permission denied"},
     ORLOP_PERMISSION_DENIED,
     "etcdserver: permission denied"},
    {{.canceled = true}, ORLOP_UNKNOWN, "cancelled"},
};

Test(orlop, a_watch_that_cannot_go_on_says_why)
{
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) {
        struct server f;
        struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
        struct orlop_stream *s = orlop_open(orlop_watch(c, S("k")), NULL, NULL);
        struct orlop_reply *r;

        say_watch(c, &f.calls[0], refusals[i].says);
        r = now(s);
        cr_assert_not_null(r);
        cr_expect_eq(orlop_code(r), refusals[i].code, "row %zu", i);
        cr_expect(strstr(orlop_text(r), refusals[i].text) != NULL, "%s", orlop_text(r));
        cr_expect_eq(orlop_number(r, ORLOP_COMPACT_REVISION), refusals[i].says.compact_revision);
        orlop_reply_free(r);
        cr_expect(f.calls[0].closed);
        orlop_close(s);
        orlop_client_free(c);
    }
}

Test(orlop, a_slow_reader_stops_the_server)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(orlop_snapshot(c), ORLOP_SERIALIZABLE, 1), NULL, NULL);
    Etcdserverpb__SnapshotResponse m = ETCDSERVERPB__SNAPSHOT_RESPONSE__INIT;
    static uint8_t blob[32768];
    int sent = 0, taken = 0;
    struct orlop_reply *r;

    m.blob = pb_binary(bytes_of(blob, sizeof blob));
    for (; !f.calls[0].paused && sent < 1000; sent++)
        say_pb(c, &f.calls[0], &m.base);
    cr_expect_lt(sent, 40, "a MiB, not more");
    while ((r = now(s)) != NULL) {
        cr_expect_eq(orlop_chunk(r).len, sizeof blob);
        orlop_reply_free(r);
        taken++;
    }
    cr_expect_eq(taken, sent);
    cr_expect_not(f.calls[0].paused);
    orlop_close(s);
    orlop_client_free(c);
}

/* --- leases and tokens ------------------------------------------------------------------------ */

static void say_ttl(struct orlop_client *c, struct transport_call *call, int64_t ttl)
{
    Etcdserverpb__LeaseKeepAliveResponse m = ETCDSERVERPB__LEASE_KEEP_ALIVE_RESPONSE__INIT;

    m.id = 7;
    m.ttl = ttl;
    say_pb(c, call, &m.base);
    hang_up(c, call, 0, "", false);
}

Test(orlop, a_lease_is_renewed_until_it_is_gone)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_lease_keep(c, 7), NULL, NULL);
    struct orlop_reply *r;

    say_ttl(c, &f.calls[0], 3);
    say_ttl(c, await(c, &f, 1), 3);
    r = now(s);
    cr_expect_eq(orlop_number(r, ORLOP_TTL), 3);
    orlop_reply_free(r);
    cr_expect_null(now(s), "answers that nobody reads do not pile up");
    hang_up(c, await(c, &f, 2), ORLOP_UNAVAILABLE, "etcdserver: no leader", false);
    say_ttl(c, await(c, &f, 3), 0);
    expect_end(s, ORLOP_NOT_FOUND, "etcdserver: requested lease not found");
    orlop_close(s);

    s = orlop_open(orlop_lease_keep(c, 7), NULL, NULL); /* and given up when nobody can say */
    say_ttl(c, &f.calls[4], 1);
    orlop_reply_free(now(s));
    for (int i = 5; (r = orlop_next(s, 5)) == NULL;)
        if (f.count > i)
            hang_up(c, &f.calls[i++], ORLOP_UNAVAILABLE, "refused", true);
    cr_expect_eq(orlop_code(r), ORLOP_NOT_FOUND);
    orlop_reply_free(r);
    orlop_close(s);
    orlop_client_free(c);
}

/* Whoever relies on a lease must hear of its end when it comes, not when a member that hangs is
 * given up. */
Test(orlop, the_end_of_a_lease_is_told_in_time)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_lease_keep(c, 7), NULL, NULL);

    say_ttl(c, &f.calls[0], 2);
    orlop_reply_free(now(s));
    await(c, &f, 1);
    cr_expect_leq(f.calls[1].o.timeout_ms, 2000 - 2000 / 3);
    let_pass_ms(1500);
    hang_up(c, &f.calls[1], ORLOP_DEADLINE_EXCEEDED, "context deadline exceeded", false);
    orlop_client_step(c);
    orlop_client_step(c);
    expect_end(s, ORLOP_NOT_FOUND, "the lease has expired");
    cr_expect_eq(f.count, 2);
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, a_session_is_a_lease_from_its_beginning_to_its_end)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_session(c, 3), NULL, NULL);
    struct orlop_reply *r;

    cr_expect_str_eq(f.calls[0].o.path, "/etcdserverpb.Lease/LeaseGrant");
    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "refused", true);
    cr_expect_eq(orlop_code(r = now(s)), ORLOP_UNAVAILABLE, "the only member is not there");
    orlop_reply_free(r);
    orlop_close(s);
    cr_expect_eq(f.count, 1, "there is nothing to give back");

    s = orlop_open(orlop_session(c, 3), NULL, NULL);
    say_ttl(c, &f.calls[1], 3);
    r = now(s);
    cr_expect_eq(orlop_number(r, ORLOP_LEASE_ID), 7);
    orlop_reply_free(r);
    for (int i = 2; i < 4; i++) {
        cr_expect_str_eq(await(c, &f, i)->o.path, "/etcdserverpb.Lease/LeaseKeepAlive");
        say_ttl(c, &f.calls[i], 3);
        cr_expect_null(now(s), "only its end is news");
    }
    orlop_close(s);
    cr_expect_str_eq(await(c, &f, 4)->o.path, "/etcdserverpb.Lease/LeaseRevoke");
    hang_up(c, &f.calls[4], 0, "", false);
    orlop_client_free(c);
}

/* Counted from its grant: nobody has ever renewed it. */
Test(orlop, a_session_that_nobody_renews_ends_in_time)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_session(c, 2), NULL, NULL);

    say_ttl(c, &f.calls[0], 2);
    orlop_reply_free(now(s));
    await(c, &f, 1);
    cr_expect_leq(f.calls[1].o.timeout_ms, 2000 - 2000 / 3);
    let_pass_ms(1500);
    hang_up(c, &f.calls[1], ORLOP_DEADLINE_EXCEEDED, "context deadline exceeded", false);
    orlop_client_step(c);
    orlop_client_step(c);
    expect_end(s, ORLOP_NOT_FOUND, "the lease has expired");
    orlop_close(s);
    orlop_client_free(c);
}

static void say_token(struct orlop_client *c, struct transport_call *call, const char *token)
{
    Etcdserverpb__AuthenticateResponse m = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;

    cr_assert_str_eq(call->o.path, "/etcdserverpb.Auth/Authenticate");
    m.token = (char *)(uintptr_t)token;
    say_pb(c, call, &m.base);
    hang_up(c, call, 0, "", false);
}

Test(orlop, a_token_is_fetched_once_and_again_when_it_is_refused)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "root", .password = "pw"});
    struct orlop_stream *a = orlop_open(orlop_put(c, S("a"), S("")), NULL, NULL),
                        *b = orlop_open(orlop_put(c, S("b"), S("")), NULL, NULL);

    cr_expect_eq(f.count, 1);
    say_token(c, &f.calls[0], "first");
    cr_assert_eq(f.count, 3);
    cr_expect_str_eq(f.calls[1].token, "first");
    /* also for a write */
    hang_up(c, &f.calls[1], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    say_token(c, await(c, &f, 3), "second");
    cr_expect_str_eq(await(c, &f, 4)->token, "second");
    hang_up(c, &f.calls[4], ORLOP_PERMISSION_DENIED, "etcdserver: permission denied", false);
    expect_end(a, ORLOP_PERMISSION_DENIED, "permission denied");
    orlop_close(a);
    orlop_close(b);
    orlop_client_free(c);

    c = client_of(&f, 1, &(struct orlop_options){.user = "root", .password = "wrong"});
    a = orlop_open(orlop_put(c, S("a"), S("")), NULL, NULL);
    hang_up(c, &f.calls[0], ORLOP_INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password",
            false);
    expect_end(a, ORLOP_INVALID_ARGUMENT, "authentication failed");
    orlop_close(a);
    orlop_client_free(c);
}

/* Calls that were sent with a token which is over need one other, and writes are sent again. */
Test(orlop, one_login_serves_all_calls_that_were_refused)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "root", .password = "pw"});
    struct orlop_stream *s[3];

    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        s[i] = orlop_open(orlop_put(c, S("a"), S("")), NULL, NULL);
    say_token(c, &f.calls[0], "first");
    cr_assert_eq(f.count, 4);
    hang_up(c, &f.calls[1], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    await(c, &f, 4);
    hang_up(c, &f.calls[2], ORLOP_INVALID_ARGUMENT, "etcdserver: revision of auth store is old", false);
    for (int i = 0; i < 20; i++)
        orlop_client_step(c);
    cr_assert_eq(f.count, 5, "it waits for the login under way");
    say_token(c, &f.calls[4], "second");
    cr_assert_eq(f.count, 7);
    /* with the first one */
    hang_up(c, &f.calls[3], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    for (int i = 5; i <= 7; i++) {
        cr_expect_str_eq(await(c, &f, i)->o.path, "/etcdserverpb.KV/Put");
        cr_expect_str_eq(f.calls[i].token, "second");
    }
    for (size_t i = 0; i < ARRAY_LEN(s); i++)
        orlop_close(s[i]);
    orlop_client_free(c);
}

/* Where everything takes longer than a token lives, each is over when it is used. */
Test(orlop, a_watch_that_stood_outlives_any_number_of_tokens)
{
    enum { MEMBERS = 8, TOKENS = 20 };
    struct server f;
    struct orlop_client *c = client_of(&f, MEMBERS, &(struct orlop_options){.user = "root", .password = "pw"});
    struct orlop_stream *s = orlop_open(orlop_watch(c, S("a")), NULL, NULL);

    say_token(c, &f.calls[0], "first");
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 5, .created = true});
    for (int i = 0; i < TOKENS; i++) {
        hang_up(c, &f.calls[2 * i + 1], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
        say_token(c, await(c, &f, 2 * i + 2), "next");
        await(c, &f, 2 * i + 3);
    }
    cr_expect_null(now(s));
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, a_write_that_waits_for_a_login_was_not_sent)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "root", .password = "pw"});
    struct orlop_stream *s = orlop_open(orlop_put(c, S("a"), S("")), NULL, NULL);

    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "etcdserver: no leader", false);
    expect_end(s, ORLOP_UNAVAILABLE, "not sent: etcdserver: no leader");
    orlop_close(s);
    orlop_client_free(c);
}

/* An administrator changes the password while a lease is renewed and a login with the old one is
 * under way. */
Test(orlop, a_watch_waits_for_a_new_password_but_not_for_ever)
{
    static const char failed[] = "etcdserver: authentication failed, invalid user ID or password";
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "me", .password = "old"});
    struct orlop_stream *s = orlop_open(orlop_watch(c, S("k")), NULL, NULL);

    say_token(c, &f.calls[0], "first");
    say_watch(c, &f.calls[1], (struct watch_says){.revision = 10, .created = true});
    hang_up(c, &f.calls[1], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    hang_up(c, await(c, &f, 2), ORLOP_INVALID_ARGUMENT, failed, false);
    cr_expect_null(now(s));
    s->denied_ms -= 30000;
    hang_up(c, await(c, &f, 3), ORLOP_INVALID_ARGUMENT, failed, false);
    expect_end(s, ORLOP_INVALID_ARGUMENT, failed);
    orlop_client_free(c);
}

Test(orlop, a_new_password_comes_in_time_for_a_lease)
{
    static const char wrong[] = "etcdserver: authentication failed, invalid user ID or password";
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "me", .password = "old"});
    struct orlop_stream *s = orlop_open(orlop_lease_keep(c, 7), NULL, NULL);

    say_token(c, &f.calls[0], "first");
    say_ttl(c, &f.calls[1], 3);
    orlop_reply_free(now(s));
    hang_up(c, await(c, &f, 2), ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    hang_up(c, await(c, &f, 3), ORLOP_INVALID_ARGUMENT, wrong, false);
    await(c, &f, 4);
    orlop_client_set_user(c, "me", "new");
    cr_expect(f.calls[4].closed);
    cr_assert_eq(f.count, 6);
    cr_expect(memmem(f.calls[5].sent.data, f.calls[5].sent.len, "new", 3) != NULL);
    say_token(c, &f.calls[5], "second");
    cr_expect_str_eq(f.calls[6].token, "second");
    say_ttl(c, &f.calls[6], 3);
    orlop_reply_free(now(s));
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, a_lease_does_not_outlive_a_login_that_hangs)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.user = "me", .password = "pw"});
    struct orlop_stream *s = orlop_open(orlop_lease_keep(c, 7), NULL, NULL);

    say_token(c, &f.calls[0], "first");
    say_ttl(c, &f.calls[1], 2);
    orlop_reply_free(now(s));
    hang_up(c, await(c, &f, 2), ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    await(c, &f, 3);
    let_pass_ms(2000);
    orlop_client_step(c);
    expect_end(s, ORLOP_NOT_FOUND, "no response to the authentication request");
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, a_program_renews_its_token)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.token = "first"});
    struct orlop_stream *s = orlop_open(orlop_put(c, S("a"), S("")), NULL, NULL);

    cr_expect_not(orlop_client_set_token(c, "from a file\n"));
    cr_expect(orlop_client_set_token(c, "second"));
    hang_up(c, &f.calls[0], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    cr_expect_str_eq(await(c, &f, 1)->token, "second");
    hang_up(c, &f.calls[1], ORLOP_UNAUTHENTICATED, "etcdserver: invalid auth token", false);
    expect_end(s, ORLOP_UNAUTHENTICATED, "invalid auth token");
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, users_and_roles_are_requests_like_others)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s;
    struct orlop_reply *r;
    const struct orlop_permission *p;
    const char *const *names;
    size_t count;

    s = orlop_open(orlop_with(orlop_role_grant(c, "r", ORLOP_READ_WRITE, S("a/")), ORLOP_PREFIX, 1), NULL, NULL);
    cr_expect(bytes_eq(buf_bytes(&f.calls[0].sent), BYTES_LIT("\x0a\1r\x12\x0a\x08\2\x12\2a/\x1a\2a0")));
    orlop_close(s);
    s = orlop_open(orlop_until(orlop_role_revoke(c, "r", S("a")), S("b")), NULL, NULL);
    cr_expect(bytes_eq(buf_bytes(&f.calls[1].sent), BYTES_LIT("\x0a\1r\x12\1a\x1a\1b")));
    orlop_close(s);
    s = orlop_open(orlop_user_add(c, "u", NULL), NULL, NULL);
    cr_expect(bytes_eq(buf_bytes(&f.calls[2].sent), BYTES_LIT("\x0a\1u\x1a\2\x08\1")));
    orlop_close(s);
    s = orlop_open(orlop_role_get(c, "r"), NULL, NULL);
    say(c, &f.calls[3], BYTES_LIT("\x12\x0a\x08\2\x12\2a/\x1a\2a0\x12\3\x12\1k"));
    hang_up(c, &f.calls[3], 0, "", false);
    r = now(s);
    p = orlop_permissions(r, &count);
    cr_assert_eq(count, 2);
    cr_expect(p[0].right == ORLOP_READ_WRITE && p[0].end.len == 2 && p[1].right == ORLOP_READ && p[1].end.len == 0);
    orlop_reply_free(r);
    orlop_close(s);
    s = orlop_open(orlop_users(c), NULL, NULL);
    say(c, &f.calls[4], BYTES_LIT("\x12\1u\x12\4root"));
    hang_up(c, &f.calls[4], 0, "", false);
    r = now(s);
    names = orlop_names(r, &count);
    cr_assert_eq(count, 2);
    cr_expect_str_eq(names[1], "root");
    orlop_reply_free(r);
    orlop_close(s);
    orlop_client_free(c);
}

Test(orlop, who_stops_waiting_for_a_lock_takes_its_key_away)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_lock(c, S("l"), 0xab), NULL, NULL);
    struct arena arena = {0};
    struct buf found = {0}, op = {0}, answer = {0};
    Etcdserverpb__TxnRequest *m, *guard;

    cr_expect_str_eq(f.calls[0].o.path, "/etcdserverpb.KV/Txn");
    orlop_close(s);
    cr_assert(f.count == 1 && !f.calls[0].closed, "the withdrawal could overtake the transaction");
    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "lost", false);
    cr_assert_eq(f.count, 2, "the key is looked for");
    wire_append_kv(&found, WIRE_TAG(2),
                   &(struct wire_kv){.key = BYTES_LIT("l/ab"), .create_revision = 7, .version = 1});
    wire_append_bytes(&op, WIRE_TAG(1), buf_bytes(&found));
    wire_append_bytes(&answer, WIRE_TAG(3), buf_bytes(&op));
    say(c, &f.calls[1], buf_bytes(&answer));
    hang_up(c, &f.calls[1], 0, "", false);
    cr_assert_eq(f.count, 3);
    m = (Etcdserverpb__TxnRequest *)pb_decode(&etcdserverpb__txn_request__descriptor, &arena,
                                              buf_bytes(&f.calls[2].sent));
    guard = m->success[0]->request_txn;
    cr_expect(m->compare[0]->create_revision == 7 && guard->compare[0]->version == 1,
              "only that key, and unless fenced");
    cr_expect(bytes_eq(pb_bytes(guard->success[0]->request_delete_range->key), BYTES_LIT("l/ab")));
    s = orlop_open(orlop_lock(c, S("l"), 0xab), NULL, NULL); /* comes back: the old key must not go then */
    orlop_client_step(c);
    cr_expect_eq(f.count, 3);
    hang_up(c, &f.calls[2], ORLOP_CANCELLED, "", false);
    cr_expect_str_eq(await(c, &f, 3)->o.path, "/etcdserverpb.KV/Txn");
    orlop_close(s);
    await(c, &f, 4); /* a transaction without a response is not awaited for ever */
    cr_expect(f.calls[3].closed);
    hang_up(c, &f.calls[4], ORLOP_CANCELLED, "", false);
    buf_deinit(&found);
    buf_deinit(&op);
    buf_deinit(&answer);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(orlop, the_timeout_of_a_lock_does_not_cancel_its_transaction)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_put(c, S("k"), S("v")), NULL, NULL);
    struct orlop_reply *reply;

    say(c, &f.calls[0], (struct bytes){0});
    hang_up(c, &f.calls[0], 0, "", false);
    orlop_close(s);
    s = orlop_open(orlop_with(orlop_lock(c, S("l"), 0xab), ORLOP_TIMEOUT_MS, 1), NULL, NULL);
    cr_expect_geq(f.calls[1].o.timeout_ms, 1000);
    cr_assert(EVENTUALLY((orlop_client_step(c), (reply = now(s)) != NULL)));
    cr_expect_eq(orlop_code(reply), ORLOP_DEADLINE_EXCEEDED);
    orlop_reply_free(reply);
    orlop_close(s);
    cr_assert(f.count == 2 && !f.calls[1].closed, "the withdrawal could overtake the transaction");
    hang_up(c, &f.calls[1], ORLOP_UNAVAILABLE, "lost", false);
    hang_up(c, await(c, &f, 2), ORLOP_CANCELLED, "", false);
    orlop_client_free(c);
}

/* --- the handle ------------------------------------------------------------------------------- */

struct counted {
    long blocks, most;
};

static void *count_resize(void *ctx, void *old, size_t size)
{
    struct counted *n = ctx;

    n->blocks += (old == NULL) - (size == 0);
    n->most = n->blocks > n->most ? n->blocks : n->most;
    if (size > 0)
        return realloc(old, size);
    free(old);
    return NULL;
}

Test(orlop, memory_is_the_users_and_comes_back)
{
    struct counted mine = {0}, others = {0};
    struct orlop_allocator a = {count_resize, &mine}, b = {count_resize, &others};
    struct server f, g;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.allocator = &a}),
                        *d = client_of(&g, 1, &(struct orlop_options){.allocator = &b});
    struct orlop_stream *s = orlop_open(orlop_get(c, S("k")), NULL, NULL);
    struct orlop_reply *r;
    long before = others.blocks;

    say_range(c, &f.calls[0], 0, 3, 3, false, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    r = now(s);
    orlop_close(s);
    orlop_client_free(c);
    cr_expect_gt(mine.most, 5);
    cr_expect_eq(others.blocks, before, "one client does not use the other's");
    orlop_client_free(d);
    cr_expect_eq(others.blocks, 0);
    orlop_reply_free(r); /* an answer may outlive its client */
    for (int i = 0; i < f.count; i++)
        buf_deinit(&f.calls[i].sent);
    cr_expect_eq(mine.blocks, 0);
}

Test(orlop, events_take_memory_only_when_they_are_read)
{
    enum { EVENTS = 1000 };
    struct counted mine = {0};
    struct server f;
    struct orlop_client *c =
        client_of(&f, 1, &(struct orlop_options){.allocator = &(struct orlop_allocator){count_resize, &mine}});
    struct orlop_stream *s = orlop_open(orlop_watch(c, S("k")), NULL, NULL);
    struct buf message = {0};
    struct orlop_reply *r;
    size_t count;
    long unread;

    for (int i = 0; i < EVENTS; i++)
        buf_append_bytes(&message, BYTES_LIT("\x5a\x07\x12\x05\x0a\x01k\x18\x0b")); /* a put of k at revision 11 */
    say_watch(c, &f.calls[0], (struct watch_says){.revision = 10, .created = true});
    say(c, &f.calls[0], buf_bytes(&message));
    buf_deinit(&message);
    r = now(s);
    orlop_close(s);
    orlop_client_free(c);
    unread = mine.blocks;
    cr_expect_eq(orlop_events(r, &count)[EVENTS - 1].kv.mod_revision, 11);
    cr_expect_eq(count, EVENTS);
    cr_expect_eq(mine.blocks, unread + 1);
    orlop_reply_free(r);
    buf_deinit(&f.calls[0].sent);
    cr_expect_eq(mine.blocks, 0);
}

struct heard {
    struct orlop_stream *s;
    int answers, codes[8];
    bool close_inside;
};

static void hear(void *ctx, struct orlop_reply *r)
{
    struct heard *h = ctx;

    h->codes[h->answers++ & 7] = (int)orlop_code(r);
    if (h->close_inside)
        orlop_close(h->s);
    orlop_reply_free(r);
}

Test(orlop, functions_hear_everything_until_they_close)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct heard h = {0}, inside = {.close_inside = true};

    h.s = orlop_open(orlop_with(orlop_watch(c, S("k")), ORLOP_REVISION, 1), hear, &h);
    inside.s = orlop_open(orlop_with(orlop_watch(c, S("k")), ORLOP_REVISION, 1), hear, &inside);
    for (int i = 0; i < 2; i++) {
        say_watch(c, &f.calls[i], (struct watch_says){.revision = 2, .events = {1}});
        say_watch(c, &f.calls[i], (struct watch_says){.revision = 2, .events = {2}});
    }
    cr_expect_eq(h.answers, 0, "only inside a step");
    cr_expect_eq(orlop_client_timeout_ms(c), 0);
    orlop_client_step(c);
    cr_expect_eq(h.answers, 2);
    cr_expect_eq(inside.answers, 1);
    cr_expect(f.calls[1].closed);
    orlop_client_free(c);
    cr_expect_eq(h.answers, 3);
    cr_expect_eq(h.codes[2], ORLOP_CANCELLED);
}

static void *nothing_left(void *ctx, void *old, size_t size)
{
    (void)ctx;
    if (size == 0)
        free(old);
    return NULL;
}

Test(orlop, without_memory_the_library_aborts, .signal = SIGABRT, .fini = NULL)
{
    struct orlop_allocator a = {nothing_left, NULL};

    orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .allocator = &a});
}

/* --- options ---------------------------------------------------------------------------------- */

#define WITH(...) {ORLOP_OPTIONS, __VA_ARGS__}

static const struct orlop_allocator no_allocator = {NULL, NULL};

/* `text`: why they cannot be obeyed. NULL: they are, and nobody listens at the endpoint. */
static const struct {
    const char *text;
    struct orlop_options o;
} option_rows[] = {
    {"ORLOP_OPTIONS", {.endpoints = "127.0.0.1:1"}},
    {"ORLOP_OPTIONS", {.struct_size = sizeof(size_t), .endpoints = "127.0.0.1:1"}},
    {"ORLOP_OPTIONS", {.struct_size = 0x7f0012345678, .endpoints = "127.0.0.1:1"}},
    {NULL, {.struct_size = offsetof(struct orlop_options, ca_file), .endpoints = "127.0.0.1:1"}},
    {NULL, WITH(.endpoints = " 127.0.0.1:1 ,\n, http://localhost:1/ ")},
    {NULL, WITH(.endpoints = ":1")},
    {"no endpoint found in", WITH(.endpoints = "")},
    {"no endpoint found in", WITH(.endpoints = " , ")},
    {NULL, WITH(.endpoints = "127.0.0.1:1,ftp://b:2")},
    {"ftp://b:2: neither", WITH(.endpoints = "ftp://b:2,c")},
    {"http://127.0.0.1: neither", WITH(.endpoints = "127.0.0.1")},
    {"http://a:65536: neither", WITH(.endpoints = "a:65536")},
    {"http://a:0: neither", WITH(.endpoints = "a:0")},
    {"http://a:: neither", WITH(.endpoints = "a:")},
    {"http://a:1 b:2: neither", WITH(.endpoints = "a:1 b:2")},
    {"/no/such/ca", WITH(.endpoints = "127.0.0.1:1", .ca_file = "/no/such/ca")},
    {"/no/such/cert", WITH(.endpoints = "127.0.0.1:1", .cert_file = "/no/such/cert")},
    {"http://127.0.0.1:1 would not use TLS", WITH(.endpoints = "127.0.0.1:1", .key_file = "key")},
    {"http://127.0.0.1:1 would not use TLS", WITH(.endpoints = "127.0.0.1:1", .server_name = "db")},
    {"http://127.0.0.1:1 would not use TLS", WITH(.endpoints = "127.0.0.1:1", .insecure_skip_verify = true)},
    {"http://127.0.0.1:2 would not use TLS", WITH(.endpoints = "127.0.0.1:1, http://127.0.0.1:2", .ca_file = "ca")},
    {"begin it with unixs://", WITH(.endpoints = "unix://none", .cert_file = "cert")},
    {NULL, WITH(.endpoints = "http://127.0.0.1:1", .server_name = "")},
    {NULL, WITH(.endpoints = "https://127.0.0.1:1", .server_name = "")},
    {NULL, WITH(.endpoints = "127.0.0.1:1", .password = "secret")},
    {"token", WITH(.endpoints = "127.0.0.1:1", .token = "from a file\n")},
    {NULL, WITH(.endpoints = "127.0.0.1:1", .allocator = &no_allocator)},
    {NULL, WITH(.endpoints = "127.0.0.1:1", .connect_timeout_ms = UINT64_MAX, .call_timeout_ms = 50,
                .keepalive_ms = UINT64_MAX, .keepalive_timeout_ms = UINT64_MAX)},
    {NULL, WITH(.endpoints = "127.0.0.1:1", .user = "u", .password = "p", .token = "t", .call_timeout_ms = 50)},
};

Test(orlop, options_are_obeyed_or_refused)
{
    for (size_t i = 0; i < ARRAY_LEN(option_rows); i++) {
        struct orlop_client *c = orlop_connect(&option_rows[i].o);
        struct orlop_reply *r = orlop_call(orlop_put(c, S("k"), S("v")));
        const char *want = option_rows[i].text;

        cr_expect_eq(orlop_code(r), want == NULL ? ORLOP_UNAVAILABLE : ORLOP_INVALID_ARGUMENT, "row %zu: %d %s", i,
                     orlop_code(r), orlop_text(r));
        cr_expect(strstr(orlop_text(r), want == NULL ? "not sent" : want) != NULL, "row %zu: %s", i, orlop_text(r));
        orlop_reply_free(r);
        orlop_client_free(c);
    }
}

/* The program goes on: it may need the client for nothing important. */
Test(orlop, a_program_without_descriptors_is_told)
{
    struct rlimit before, none;
    struct orlop_client *c;
    struct heard h = {0};

    getrlimit(RLIMIT_NOFILE, &before);
    none = (struct rlimit){.rlim_cur = 3, .rlim_max = before.rlim_max};
    setrlimit(RLIMIT_NOFILE, &none);
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = "127.0.0.1:1"});
    h.s = orlop_open(orlop_get(c, S("k")), hear, &h);
    setrlimit(RLIMIT_NOFILE, &before);
    cr_assert_eq(h.answers, 1, "without a thread, the callback is called at once");
    cr_expect_eq(h.codes[0], ORLOP_RESOURCE_EXHAUSTED);
    orlop_client_free(c);
}

/* A program that was built with a version to come. */
Test(orlop, an_option_of_a_newer_version_is_refused_when_it_is_set)
{
    struct {
        struct orlop_options known;
        uint64_t unknown;
    } newer = {.known = {.struct_size = sizeof newer, .endpoints = "127.0.0.1:1"}};

    for (newer.unknown = 0; newer.unknown < 2; newer.unknown++) {
        struct orlop_client *c = orlop_connect(&newer.known);
        struct orlop_reply *r = orlop_call(orlop_put(c, S("k"), S("v")));
        cr_expect_eq(orlop_code(r), newer.unknown == 0 ? ORLOP_UNAVAILABLE : ORLOP_INVALID_ARGUMENT, "%s",
                     orlop_text(r));
        orlop_reply_free(r);
        orlop_client_free(c);
    }
}

static void keep_line(void *ctx, enum orlop_level level, const char *line)
{
    cr_expect_eq(level, ORLOP_WARN);
    snprintf(ctx, 500, "%s", line);
}

Test(orlop, what_cannot_be_reached_is_said_and_logged)
{
    char line[500] = "";
    struct orlop_client *c = orlop_connect(&(struct orlop_options){
        ORLOP_OPTIONS, .endpoints = "127.0.0.1:1,unix:///no/such/\"socket\"", .log = keep_line, .log_ctx = line});
    struct orlop_reply *r = orlop_call(orlop_put(c, S("k"), S("v")));

    cr_expect_eq(orlop_code(r), ORLOP_UNAVAILABLE);
    cr_expect_str_eq(orlop_text(r), "not sent: unix:///no/such/\"socket\": No such file or directory");
    cr_expect(strstr(line, "\"error\":\"unix:///no/such/\\\"socket\\\": No such file or directory\"}") != NULL, "%s",
              line);
    orlop_reply_free(r);
    orlop_client_free(c);
}

enum { HOLDERS = 3, TURNS = 300 };

struct holders {
    struct orlop_client *client;
    atomic_bool over;
    atomic_size_t turns, overtook; /* the loop, while it waited */
};

/* Like a thread that looks at its view all the time. */
static void *hold_again_and_again(void *arg)
{
    struct holders *h = arg;

    while (!atomic_load(&h->over)) {
        handle_lock(h->client);
        atomic_fetch_add(&h->turns, 1);
        if (atomic_load(&h->client->loop_waits))
            atomic_fetch_add(&h->overtook, 1);
        pthread_mutex_unlock(&h->client->lock);
    }
    return NULL;
}

Test(orlop, the_loop_of_a_member_waits_only_for_those_before_it)
{
    struct server f;
    struct holders h = {.client = client_of(&f, 1, &(struct orlop_options){0})};
    pthread_t threads[HOLDERS];
    size_t most = 0;

    for (int i = 0; i < HOLDERS; i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, hold_again_and_again, &h), 0);
    UNTIL(atomic_load(&h.turns) != 0);
    for (int i = 0; i < TURNS; i++) {
        size_t before = atomic_load(&h.overtook), now;

        handle_enter(h.client);
        now = atomic_load(&h.overtook);
        handle_leave(h.client);
        most = now - before > most ? now - before : most;
    }
    atomic_store(&h.over, true);
    for (int i = 0; i < HOLDERS; i++)
        pthread_join(threads[i], NULL);
    cr_expect_leq(most, HOLDERS, "%zu", most);
    orlop_client_free(h.client);
}

Test(orlop, a_member_that_hangs_is_left)
{
    struct net_fixture *f = net_fixture_start(&(struct net_fixture_options){.scheme = "http"});
    char url[64], both[200];
    int fd = net_silence(url, sizeof url);
    struct orlop_client *c;
    struct orlop_reply *reply;
    static const uint32_t codes[] = {ORLOP_UNAVAILABLE, ORLOP_OK}; /* "not sent" */

    snprintf(both, sizeof both, "%s,%s", url, net_fixture_url(f));
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = both});
    for (size_t i = 0; i < ARRAY_LEN(codes); i++) {
        struct orlop_request *r = orlop_raw(c, "/test.Echo/Unary", S(""));
        reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, i == 0 ? 100 : 30000));
        cr_expect_eq(orlop_code(reply), codes[i], "call %zu: %d %s", i, orlop_code(reply), orlop_text(reply));
        orlop_reply_free(reply);
    }
    orlop_client_free(c);

    /* Within one call, whatever it changes: nothing was sent to the first one. */
    c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = both, .connect_timeout_ms = 100});
    reply = orlop_call(orlop_with(orlop_raw(c, "/test.Echo/Unary", S("")), ORLOP_TIMEOUT_MS, 30000));
    cr_expect_eq(orlop_code(reply), ORLOP_OK, "%s", orlop_text(reply));
    orlop_reply_free(reply);
    orlop_client_free(c);
    close(fd);
    net_fixture_stop(f);
}
