/* The calls that liborlop makes for a put with a TTL. */
#include "base/status.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/transport_rig.h"

static struct server server;
static struct orlop_client *client;
static struct arena arena;

static void set_up(void)
{
    client = client_of(&server, 1, &(struct orlop_options){ORLOP_OPTIONS});
}

static void tear_down(void)
{
    orlop_client_free(client);
    arena_deinit(&arena);
    leak_check();
}

TestSuite(put_ttl, .init = set_up, .fini = tear_down, .timeout = 60);

static struct orlop_request *new_put(void)
{
    return orlop_with(orlop_put(client, S("k"), S("v")), ORLOP_PUT_TTL, 60);
}

/* The ID that call `n` asks for. */
static int64_t granted_id(int n)
{
    const struct transport_call *call = await(client, &server, n);
    const Etcdserverpb__LeaseGrantRequest *q;

    cr_assert_str_eq(call->o.path, "/etcdserverpb.Lease/LeaseGrant");
    q = (void *)pb_decode(&etcdserverpb__lease_grant_request__descriptor, &arena, buf_bytes(&call->sent));
    cr_expect_eq(q->ttl, 60);
    cr_expect_eq(q->id >> 40, 0x6f7274);
    return q->id;
}

static const Etcdserverpb__PutRequest *sent_put(int n, const char *path)
{
    const struct transport_call *call = await(client, &server, n);
    const Etcdserverpb__PutRequest *q;

    cr_assert_str_eq(call->o.path, path);
    q = (void *)pb_decode(&etcdserverpb__put_request__descriptor, &arena, buf_bytes(&call->sent));
    cr_expect(bytes_eq(pb_bytes(q->key), BYTES_LIT("k")) && bytes_eq(pb_bytes(q->value), BYTES_LIT("v")));
    return q;
}

static int64_t put_lease(int n)
{
    return sent_put(n, "/etcdserverpb.KV/Put")->lease;
}

static void succeed(int n)
{
    say(client, &server.calls[n], (struct bytes){0});
    hang_up(client, &server.calls[n], GRPC_OK, "", false);
}

static void refuse(int n, enum status status)
{
    hang_up(client, await(client, &server, n), status_code(status), status_text(status), false);
}

static void expect_revocation(int n)
{
    cr_assert_str_eq(await(client, &server, n)->o.path, "/etcdserverpb.Lease/LeaseRevoke");
    succeed(n);
}

Test(put_ttl, the_put_follows_its_grant_and_gives_the_reply)
{
    struct orlop_stream *s = orlop_open(orlop_with(new_put(), ORLOP_PREV_KV, 1), NULL, NULL);
    const int64_t id = granted_id(0);
    struct orlop_reply *reply;
    size_t count;

    cr_expect_eq(server.count, 1);
    succeed(0);
    cr_expect(put_lease(1) == id && sent_put(1, "/etcdserverpb.KV/Put")->prev_kv);
    say(client, &server.calls[1], BYTES_LIT("\x12\5\x2a\3old"));
    hang_up(client, &server.calls[1], GRPC_OK, "", false);
    reply = now(s);
    cr_expect(holds(orlop_kvs(reply, &count)->value, "old"));
    orlop_reply_free(reply);
    orlop_open(new_put(), NULL, NULL);
    cr_expect_eq(granted_id(2), id + 1);
}

Test(put_ttl, a_lease_that_is_taken_or_gone_is_replaced)
{
    struct orlop_stream *s = orlop_open(new_put(), NULL, NULL);

    refuse(0, STATUS_LEASE_EXISTS);
    cr_expect(granted_id(1) != granted_id(0) && granted_id(1) != granted_id(0) + 1);
    succeed(1);
    cr_expect_eq(put_lease(2), granted_id(1));
    refuse(2, STATUS_LEASE_NOT_FOUND);
    expect_revocation(3);
    cr_expect_neq(granted_id(4), granted_id(1));
    succeed(4);
    cr_expect_eq(put_lease(5), granted_id(4));
    succeed(5);
    expect_end(s, ORLOP_OK, "");
}

Test(put_ttl, no_put_is_sent_without_a_grant)
{
    struct orlop_stream *s = orlop_open(new_put(), NULL, NULL);

    for (int n = 0; n < 4; n++) {
        granted_id(n);
        refuse(n, STATUS_LEASE_EXISTS);
    }
    expect_end(s, ORLOP_FAILED_PRECONDITION, "lease already exists");
    s = orlop_open(new_put(), NULL, NULL);
    refuse(4, STATUS_TOO_MANY_LEASES);
    expect_end(s, ORLOP_RESOURCE_EXHAUSTED, "too many leases");
    s = orlop_open(new_put(), NULL, NULL);
    granted_id(5);
    orlop_cancel(s);
    expect_end(s, ORLOP_CANCELLED, "");
    cr_expect_eq(server.count, 6);
    cr_expect_eq(client->open_writes, 0);
}

Test(put_ttl, a_put_without_a_result_is_not_repeated_and_holds_up_gets)
{
    struct orlop_stream *s = orlop_open(new_put(), NULL, NULL);

    succeed(0);
    refuse(1, STATUS_TIMEOUT);
    expect_end(s, ORLOP_UNAVAILABLE, "timed out");
    cr_expect_eq(server.count, 2);
    cr_expect_eq(client->open_writes, 1);
}

Test(put_ttl, only_a_proven_refusal_revokes_the_lease)
{
    static const struct {
        const char *text;
        enum orlop_code code;
        bool is_refusal;
    } rows[] = {
        {"etcdserver: mvcc: database space exceeded", ORLOP_RESOURCE_EXHAUSTED, false},
        {"grpc: trying to send message larger than max (9 vs. 8)", ORLOP_RESOURCE_EXHAUSTED, false},
        {"an error of a later release", ORLOP_RESOURCE_EXHAUSTED, false},
        {"an error of a proxy", ORLOP_ABORTED, false},
        {"context deadline exceeded: no space left on the disk", ORLOP_DEADLINE_EXCEEDED, false},
        {"orlop: no space left on the disk of this member", ORLOP_RESOURCE_EXHAUSTED, true},
        {"etcdserver: too many requests", ORLOP_UNKNOWN, true},
        {"etcdserver: permission denied", ORLOP_PERMISSION_DENIED, true},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const int n = (int)server.count;
        struct orlop_stream *s = orlop_open(new_put(), NULL, NULL);

        granted_id(n);
        succeed(n);
        hang_up(client, await(client, &server, n + 1), rows[i].code, rows[i].text, false);
        expect_end(s, rows[i].code, rows[i].text);
        cr_expect_eq(orlop_may_be_applied(rows[i].code, rows[i].text), !rows[i].is_refusal, "%s", rows[i].text);
        cr_assert_eq((int)server.count, n + 2 + rows[i].is_refusal, "%s", rows[i].text);
        if (rows[i].is_refusal)
            expect_revocation(n + 2);
    }
}

Test(put_ttl, a_transaction_keeps_its_lease_unless_no_put_has_run)
{
    for (int n = 0; n < 6; n += 2) {
        orlop_open(orlop_with(orlop_create(client, S("k"), S("v")), ORLOP_PUT_TTL, 60), NULL, NULL);
        granted_id(n);
        succeed(n);
    }
    refuse(1, STATUS_TIMEOUT);
    say(client, &server.calls[3], BYTES_LIT("\x10\1")); /* succeeded */
    hang_up(client, &server.calls[3], GRPC_OK, "", false);
    cr_expect_eq(server.count, 6);
    succeed(5);
    expect_revocation(6);
}

Test(put_ttl, one_timeout_covers_both_calls)
{
    struct orlop_stream *s = orlop_open(orlop_with(new_put(), ORLOP_TIMEOUT_MS, 1000000), NULL, NULL);

    s->deadline_ms -= 900000;
    succeed(0);
    cr_expect_leq(await(client, &server, 1)->o.timeout_ms, 100000);
    s = orlop_open(orlop_with(new_put(), ORLOP_TIMEOUT_MS, 1000000), NULL, NULL);
    s->deadline_ms -= 1000000;
    succeed(2);
    expect_end(s, ORLOP_DEADLINE_EXCEEDED, "not sent");
    expect_revocation(3);
    cr_expect_eq(server.count, 4);
}

Test(put_ttl, it_waits_for_an_earlier_watch)
{
    struct orlop_stream *watch = orlop_open(orlop_watch(client, S("k")), NULL, NULL);

    orlop_open(new_put(), NULL, NULL);
    orlop_client_step(client);
    cr_expect_eq(server.count, 1);
    orlop_close(watch);
    granted_id(1);
}

Test(put_ttl, mistakes_are_refused_before_any_call)
{
    const struct {
        struct orlop_request *request;
        const char *text;
    } rows[] = {
        {orlop_with(new_put(), ORLOP_PUT_TTL, 0), "positive"},
        {orlop_with(new_put(), ORLOP_PUT_TTL, -1), "positive"},
        {orlop_with(new_put(), ORLOP_LEASE, 7), "either a lease or a TTL"},
        {orlop_with(new_put(), ORLOP_IGNORE_LEASE, 1), "both set a TTL and keep"},
        {orlop_with(orlop_put(client, S(""), S("v")), ORLOP_PUT_TTL, 60), "key is not provided"},
        {orlop_txn_then(orlop_txn(client), orlop_with(new_put(), ORLOP_LEASE, 7)), "either a lease or a TTL"},
        {orlop_with(orlop_txn_then(orlop_txn(client), new_put()), ORLOP_PUT_TTL, 60), "set it on each put"},
        {orlop_with(orlop_put_all(client, &(struct orlop_kv){.key = S("k")}, 1), ORLOP_PUT_TTL, 60), "only a put"},
        {orlop_with(orlop_delete(client, S("k")), ORLOP_PUT_TTL, 60), "only a put"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        expect_end(orlop_open(rows[i].request, NULL, NULL), ORLOP_INVALID_ARGUMENT, rows[i].text);
    cr_expect_eq(server.count, 0);
}

static enum orlop_code serves(struct transport *t, char *why, size_t why_size)
{
    (void)t;
    snprintf(why, why_size, "serves");
    return ORLOP_OK;
}

Test(put_ttl, an_embedded_server_gets_one_call_unless_it_declines)
{
    struct orlop_stream *s;

    server.transport.state = serves;
    s = orlop_open(new_put(), NULL, NULL);
    cr_expect_eq(sent_put(0, "/orloppb.KeyLeases/Put")->lease, 60);
    succeed(0);
    expect_end(s, ORLOP_OK, "");

    s = orlop_open(new_put(), NULL, NULL);
    refuse(1, STATUS_TIMEOUT);
    expect_end(s, ORLOP_UNAVAILABLE, "timed out");
    cr_expect_eq(client->open_writes, 1);

    s = orlop_open(new_put(), NULL, NULL);
    hang_up(client, await(client, &server, 2), GRPC_UNIMPLEMENTED, "unknown service", false);
    succeed(3);
    cr_expect_eq(put_lease(4), granted_id(3));
    succeed(4);
    expect_end(s, ORLOP_OK, "");
}
