/* A put with a TTL in an embedded sole member. ttl_sim has it among rival grants, kills and long writes. */
#include <criterion/criterion.h>

#include "server/node/node_put_ttl.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

enum { TTL_S = 86400 };

struct write {
    struct node_request request;
    enum status status;
};

static struct rig *g;

static void set_up(void)
{
    g = rig_new(1);
    g->n->o.is_embedded = g->n->o.keeps_ttls = true;
    while (!g->ready)
        rig_pass(g, 50);
    rig_pass(g, 5000);
}

static void tear_down(void)
{
    rig_free(g);
    leak_check();
}

TestSuite(node_put_ttl, .init = set_up, .fini = tear_down);

static void done(struct node_request *request, enum status status, struct bytes reply)
{
    (void)reply;
    LIST_ENTRY(request, struct write, request)->status = status;
}

static enum status begin_put(struct write *w, int64_t ttl, int64_t cost)
{
    *w = (struct write){.request.done = done, .status = STATUS_TIMEOUT};
    return node_propose_put_ttl(g->n, &w->request, BYTES_LIT("\x0a\1k"), ttl, cost);
}

static enum status put(int64_t ttl)
{
    struct write w;
    const enum status status = begin_put(&w, ttl, 1);

    rig_settle(g);
    return status != STATUS_OK ? status : w.status;
}

static void begin_grant(struct write *w, int64_t id)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct buf body = {0};

    q.id = id;
    q.ttl = TTL_S;
    pb_encode(&q.base, &body);
    *w = (struct write){.request.done = done, .status = STATUS_TIMEOUT};
    cr_assert_eq(node_propose(g->n, &w->request, REQUEST_LEASE_GRANT, buf_bytes(&body), 0, false), STATUS_OK);
    buf_deinit(&body);
}

static int64_t lease_of_key(void)
{
    struct arena arena = {0};
    struct kv_pair pair;

    cr_assert_eq(kv_view_get(node_view(g->n), BYTES_LIT("k"), 0, &arena, &pair), OK);
    arena_deinit(&arena);
    return pair.lease;
}

/* Every batch with new entries is one fsync. */
static int settle_counting_syncs(uint64_t *synced_index)
{
    int count = 0;

    for (node_turn(g->n, g->n->now_ms); !list_empty(&g->posted); node_turn(g->n, g->n->now_ms)) {
        count += g->n->status.last_index > *synced_index;
        *synced_index = g->n->status.last_index;
        rig_complete(g, &g->posted);
    }
    return count;
}

Test(node_put_ttl, a_put_and_the_revocation_of_its_predecessor_take_one_fsync)
{
    enum { PUTS = 200 };
    static const uint64_t pauses_ms[] = {0, 1, 20, 400, 990};

    for (size_t i = 0; i < ARRAY_LEN(pauses_ms); i++) {
        uint64_t synced_index = g->n->status.last_index;
        int syncs = 0;

        for (int n = 0; n < PUTS; n++) {
            struct write w;

            node_timeout(g->n, g->n->now_ms + pauses_ms[i]);
            syncs += settle_counting_syncs(&synced_index);
            cr_assert_eq(begin_put(&w, TTL_S, 1), STATUS_OK);
            syncs += settle_counting_syncs(&synced_index);
            cr_assert_eq(w.status, STATUS_OK);
            cr_assert_leq(lessor_count(node_lessor(g->n)), 33);
        }
        cr_expect_eq(syncs, PUTS, "%d fsyncs with pauses of %d ms", syncs, (int)pauses_ms[i]);
        rig_pass(g, 1500);
        cr_expect_eq(lessor_count(node_lessor(g->n)), 1);
    }
}

Test(node_put_ttl, a_put_never_gets_the_lease_of_another_client)
{
    enum { QUEUED, IN_THE_LOG, APPLIED };

    for (int progress = QUEUED; progress <= APPLIED; progress++) {
        struct write rival;
        int64_t before;

        cr_assert_eq(put(TTL_S), STATUS_OK);
        before = lease_of_key();
        begin_grant(&rival, before + 1);
        if (progress == IN_THE_LOG)
            node_turn(g->n, g->n->now_ms);
        if (progress == APPLIED)
            rig_settle(g);
        cr_expect_eq(put(TTL_S), STATUS_LEASE_NOT_FOUND, "progress %d", progress);
        cr_expect_eq(rival.status, STATUS_OK);
        cr_expect_eq(lease_of_key(), before);
    }
}

Test(node_put_ttl, a_put_whose_grant_fails_is_not_applied)
{
    int64_t before;

    cr_assert_eq(put(TTL_S), STATUS_OK);
    before = lease_of_key();
    cr_expect_eq(put(INT64_MAX), STATUS_LEASE_NOT_FOUND);
    cr_expect_eq(lease_of_key(), before);
    rig_restart(g);
    rig_pass(g, 1500);
    cr_expect_eq(lease_of_key(), before);
}

Test(node_put_ttl, a_put_that_is_refused_or_would_wait_gets_no_lease)
{
    const uint64_t last_index = g->n->status.last_index;
    struct write first, second;

    g->n->o.request_bytes_max = 10;
    cr_expect_eq(put(TTL_S), STATUS_REQUEST_TOO_LARGE);
    cr_expect_eq(g->n->status.last_index, last_index);

    g->n->o.request_bytes_max = 1000;
    g->n->o.compact_at_quota = true;
    g->n->o.quota_bytes = 1000000;
    cr_expect_eq(begin_put(&first, TTL_S, 600000), STATUS_OK);
    cr_expect_eq(begin_put(&second, TTL_S, 600000), STATUS_LEASE_NOT_FOUND);
    rig_settle(g);
    cr_expect_eq(first.status, STATUS_OK);
    cr_expect_eq(lessor_count(node_lessor(g->n)), 1);
}

Test(node_put_ttl, it_is_declined_once_another_member_is_being_added)
{
    static const char json[] = "{\"id\":7,\"peerURLs\":[\"http://127.0.0.1:23802\"],\"isLearner\":true}";
    struct write add = {.request.done = done};
    Raftpb__ConfChange change = RAFTPB__CONF_CHANGE__INIT;

    cr_assert_eq(put(TTL_S), STATUS_OK);
    change.type = RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE;
    change.node_id = 7;
    change.context = pb_binary(bytes_str(json));
    cr_assert_eq(node_propose_conf(g->n, &add.request, &change), STATUS_OK);
    cr_expect_eq(put(TTL_S), STATUS_LEASE_NOT_FOUND);
    cr_expect_eq(g->n->conf.learner_count, 1);
    cr_expect_eq(put(TTL_S), STATUS_LEASE_NOT_FOUND);
}
