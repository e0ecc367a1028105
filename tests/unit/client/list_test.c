/* liborlop's streamed get over a transport that the test plays: its pieces, their sizes, and its timeout. */
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/transport_rig.h"

TestSuite(list, .fini = leak_check, .timeout = 60);

/* "k000..k009 more" for the next piece. */
static const char *piece(struct orlop_stream *s)
{
    static char text[100];
    struct orlop_reply *r = now(s);
    const struct orlop_kv *kvs;
    size_t n;

    if (r == NULL)
        return "nothing";
    kvs = orlop_kvs(r, &n);
    if (orlop_code(r) != ORLOP_OK || n == 0)
        snprintf(text, sizeof text, "%d, %zu pairs", orlop_code(r), n);
    else
        snprintf(text, sizeof text, "%.4s..%.4s of %d%s", (const char *)kvs[0].key.data,
                 (const char *)kvs[n - 1].key.data, (int)orlop_count(r), orlop_more(r) ? " more" : "");
    orlop_reply_free(r);
    return text;
}

Test(list, a_list_comes_in_pieces_of_one_revision)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 2, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(orlop_get(c, S("k")), ORLOP_PREFIX, 1), NULL, NULL);
    struct arena arena = {0};
    Etcdserverpb__RangeRequest *m;

    say_range(c, &f.calls[0], 0, 10, 100, true, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    cr_expect_eq(f.count, 1, "the next piece is asked for when this one is taken");
    cr_expect_str_eq(piece(s), "k000..k009 of 100 more");
    m = asked_range(&f.calls[1], &arena);
    cr_expect_str_eq(f.calls[1].o.path, "/etcdserverpb.KV/RangeStream");
    cr_expect(m->revision == 50 && m->limit == 0 && bytes_eq(pb_bytes(m->key), bytes_of("k009", 5)));
    say_range(c, &f.calls[1], 10, 5, 0, false, true, false);
    cr_expect_str_eq(piece(s), "k010..k014 of 100 more");
    hang_up(c, &f.calls[1], ORLOP_UNAVAILABLE, "gone", false); /* goes on behind what has come */
    m = asked_range(await(c, &f, 2), &arena);
    cr_expect(m->revision == 50 && bytes_eq(pb_bytes(m->key), bytes_of("k014", 5)));
    /* an older member: by pages */
    hang_up(c, &f.calls[2], ORLOP_UNIMPLEMENTED, "unknown method RangeStream", false);
    m = asked_range(await(c, &f, 3), &arena);
    cr_expect_str_eq(f.calls[3].o.path, "/etcdserverpb.KV/Range");
    cr_expect(m->revision == 50 && m->limit == 20);
    say_range(c, &f.calls[3], 15, 85, 85, false, false, false);
    hang_up(c, &f.calls[3], 0, "", false);
    cr_expect_str_eq(piece(s), "k015..k099 of 100");
    cr_expect_str_eq(piece(s), "nothing");
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(list, a_list_in_an_order_of_its_own_has_one_answer)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_request *r =
        orlop_with(orlop_with(orlop_get(c, S("k")), ORLOP_PREFIX, 1), ORLOP_SORT, ORLOP_BY_VERSION);
    struct orlop_stream *s = orlop_open(r, NULL, NULL);
    struct arena arena = {0};

    cr_expect_eq(asked_range(&f.calls[0], &arena)->limit, 0);
    say_range(c, &f.calls[0], 0, 30, 30, false, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    cr_expect_str_eq(piece(s), "k000..k029 of 30");
    cr_expect_str_eq(piece(s), "nothing");
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

static struct orlop_request *get_prefix(struct orlop_client *c)
{
    return orlop_with(orlop_get(c, S("k")), ORLOP_PREFIX, 1);
}

/* --- sizes ------------------------------------------------------------------------------------ */

Test(list, a_descending_list_comes_in_pages)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(get_prefix(c), ORLOP_DESCENDING, 1), NULL, NULL);
    struct arena arena = {0};
    Etcdserverpb__RangeRequest *m;

    cr_expect_eq(asked_range(&f.calls[0], &arena)->limit, 10);
    say_range(c, &f.calls[0], 90, 1, 91, true, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    cr_expect_str_eq(piece(s), "k090..k090 of 91 more");
    m = asked_range(&f.calls[1], &arena);
    cr_expect_str_eq(f.calls[1].o.path, "/etcdserverpb.KV/Range");
    cr_expect(m->revision == 50 && m->limit == 20);
    cr_expect(bytes_eq(pb_bytes(m->key), BYTES_LIT("k")) && bytes_eq(pb_bytes(m->range_end), BYTES_LIT("k090")));
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

Test(list, a_page_that_is_too_large_shrinks_to_one_pair)
{
    static const char *const too_large = "the response is larger than this call accepts";
    static const int64_t limits[] = {10, 2, 1};
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){0});
    struct orlop_stream *s = orlop_open(orlop_with(get_prefix(c), ORLOP_LIMIT, -1), NULL, NULL);
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(limits); i++) {
        cr_expect_eq(asked_range(&f.calls[i], &arena)->limit, limits[i]);
        cr_expect_eq(f.calls[i].o.message_bytes_max == 0, limits[i] == 1, "one pair may have any size");
        hang_up(c, &f.calls[i], ORLOP_RESOURCE_EXHAUSTED, too_large, false);
    }
    expect_end(s, ORLOP_RESOURCE_EXHAUSTED, too_large);
    orlop_close(s);
    arena_deinit(&arena);
    orlop_client_free(c);
}

/* --- the timeout ------------------------------------------------------------------------------ */

enum { TIMEOUT_MS = 20 };

static void outlast_timeout(struct orlop_client *c)
{
    let_pass_ms(2 * TIMEOUT_MS);
    orlop_client_step(c);
}

Test(list, only_the_time_that_the_reader_waits_counts)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.call_timeout_ms = TIMEOUT_MS});
    struct orlop_stream *s = orlop_open(get_prefix(c), NULL, NULL);

    outlast_timeout(c);
    say_range(c, &f.calls[0], 0, 10, 100, true, false, false);
    hang_up(c, &f.calls[0], 0, "", false);
    outlast_timeout(c);
    cr_expect_str_eq(piece(s), "k000..k009 of 100 more");
    outlast_timeout(c);
    say_range(c, &f.calls[1], 10, 5, 0, false, true, false);
    cr_expect_str_eq(piece(s), "k010..k014 of 100 more");
    orlop_reply_free(orlop_next(s, -1));
    cr_expect_eq(s->error->code, ORLOP_DEADLINE_EXCEEDED);
    cr_expect_str_eq(orlop_reason(s->error->text), "TIMED_OUT");
    orlop_close(s);
    orlop_client_free(c);
}

struct reader {
    struct orlop_stream *stream;
    enum orlop_code code;
};

static void take_and_pause(void *ctx, struct orlop_reply *reply)
{
    struct reader *r = ctx;

    r->code = orlop_code(reply);
    orlop_reply_free(reply);
    orlop_pause(r->stream, true);
}

Test(list, a_callback_waits_unless_it_is_paused)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.call_timeout_ms = TIMEOUT_MS});
    struct reader unanswered = {0}, slow = {0};

    unanswered.stream = orlop_open(get_prefix(c), take_and_pause, &unanswered);
    slow.stream = orlop_open(get_prefix(c), take_and_pause, &slow);
    say_range(c, &f.calls[1], 0, 10, 100, true, false, false);
    hang_up(c, &f.calls[1], 0, "", false);
    orlop_client_step(c);
    outlast_timeout(c);
    cr_expect_eq(unanswered.code, ORLOP_DEADLINE_EXCEEDED);
    cr_expect_not(slow.stream->ended);
    orlop_pause(slow.stream, false);
    outlast_timeout(c);
    cr_expect_eq(slow.code, ORLOP_DEADLINE_EXCEEDED);
    orlop_client_free(c);
}

Test(list, a_timeout_reports_the_last_failure)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 2, &(struct orlop_options){.call_timeout_ms = TIMEOUT_MS});
    struct orlop_stream *s = orlop_open(get_prefix(c), NULL, NULL);

    hang_up(c, &f.calls[0], ORLOP_UNAVAILABLE, "connection refused", true);
    orlop_reply_free(orlop_next(s, -1));
    cr_expect_eq(f.count, 2, "the second member hangs");
    cr_expect_str_eq(s->error->text, "not sent: connection refused");
    orlop_close(s);
    orlop_client_free(c);
}

Test(list, a_timeout_of_the_request_replaces_that_of_the_client)
{
    struct server f;
    struct orlop_client *c = client_of(&f, 1, &(struct orlop_options){.call_timeout_ms = TIMEOUT_MS});
    struct orlop_stream *s = orlop_open(orlop_with(get_prefix(c), ORLOP_TIMEOUT_MS, 0), NULL, NULL);

    cr_expect_null(orlop_next(s, 2 * TIMEOUT_MS));
    orlop_close(s);
    orlop_client_free(c);
}
