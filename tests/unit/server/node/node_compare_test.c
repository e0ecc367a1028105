/* node_compare: members that hold different data are found, and the one that differs is named. */
#include <criterion/criterion.h>

#include "server/node/node_compare.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_compare, .fini = leak_check);

enum { MEMBERS_MAX = 5, LEADER = 0, HEAD_BYTES = 8, MARK_BYTES = 8 * (1 + STATE_DIGEST_COUNT) };

struct leader { /* has written one mark, and asks the others for theirs */
    struct rig *rig;
    struct node_request writes[STATE_MARK_EVERY];
    struct cluster_info cluster, *real;
    struct member_info members[MEMBERS_MAX];
    struct node_asked asked;
    struct buf marks; /* its own answer */
};

static void put_done(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_assert_eq(status, STATUS_OK);
}

static void take_own_marks(struct node_asked *a, int http_status, struct bytes body)
{
    cr_assert_eq(http_status, 200);
    buf_append_bytes(&LIST_ENTRY(a, struct leader, asked)->marks, body);
}

static void write_a_mark(struct leader *l)
{
    struct node *n = l->rig->n;
    Etcdserverpb__PutRequest q = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct buf body = {0};

    q.key = pb_binary(BYTES_LIT("k"));
    pb_encode(&q.base, &body);
    for (size_t i = 0; i < ARRAY_LEN(l->writes); i++) {
        l->writes[i].done = put_done;
        cr_assert_eq(node_propose(n, &l->writes[i], REQUEST_PUT, buf_bytes(&body), 0, false), STATUS_OK);
    }
    buf_deinit(&body);
    rig_settle(l->rig);
    l->asked.done = take_own_marks;
    node_asked(n, &l->asked, ASK_MARKS, (struct bytes){0});
    cr_assert_eq(be64_decode(l->marks.data + l->marks.len - MARK_BYTES), STATE_MARK_EVERY);
}

/* In a cluster of `members`; the test simulates the others. */
static struct leader *leader_new(size_t members)
{
    struct leader *l = mem_zalloc(sizeof *l);
    struct node *n;

    l->rig = rig_new(1);
    n = l->rig->n;
    rig_pass(l->rig, 500);
    cr_assert(l->rig->ready);
    write_a_mark(l);
    l->members[LEADER].id = n->o.member_id;
    for (size_t i = 1; i < members; i++)
        l->members[i].id = i;
    l->cluster = (struct cluster_info){.members = l->members, .member_count = members};
    l->real = n->cluster;
    n->cluster = &l->cluster;
    n->alone = false;
    node_compare_part.timeout(n);
    cr_assert_eq(l->rig->ask_count, members - 1, "everybody else is asked");
    cr_assert_eq(l->rig->asked_kind, ASK_MARKS);
    return l;
}

static void leader_free(struct leader *l)
{
    l->rig->n->cluster = l->real;
    rig_free(l->rig);
    buf_deinit(&l->marks);
    mem_free(l);
}

static bool answer_bytes(struct leader *l, size_t i, int http_status, struct bytes body)
{
    return node_compare_part.answered(l->rig->n, l->rig->asked[i], http_status, body);
}

/* The leader's own marks, with `other` added to the number at `offset` of each. */
static void answer_from(struct leader *l, size_t i, uint64_t chain_from, size_t offset, uint64_t other)
{
    struct buf body = {0};

    buf_append_bytes(&body, buf_bytes(&l->marks));
    be64_encode(body.data, chain_from);
    for (size_t at = HEAD_BYTES + offset; at < body.len; at += MARK_BYTES)
        be64_encode(body.data + at, be64_decode(body.data + at) + other);
    cr_expect(answer_bytes(l, i, 200, buf_bytes(&body)));
    buf_deinit(&body);
}

static size_t offset_of(enum state_digest d)
{
    return 8 * (1 + (size_t)d);
}

/* `other`: how far its records are from the leader's. */
static void answer(struct leader *l, size_t i, uint64_t other)
{
    answer_from(l, i, 0, offset_of(STATE_RECORDS), other);
}

/* The member an alarm was proposed for; UINT64_MAX: none was. */
static uint64_t accused(struct leader *l)
{
    struct arena arena = {0};
    uint64_t id = UINT64_MAX;

    node_turn(l->rig->n, l->rig->n->now_ms);
    LIST_EACH(it, &l->rig->posted) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        for (size_t i = 0; i < w->append.count; i++) {
            Internalpb__InternalRaftRequest *q = (Internalpb__InternalRaftRequest *)pb_decode(
                &internalpb__internal_raft_request__descriptor, &arena, w->append.items[i].data);
            cr_assert(id == UINT64_MAX && q != NULL && q->alarm != NULL, "one alarm and nothing else");
            cr_expect_eq(q->alarm->alarm, ETCDSERVERPB__ALARM_TYPE__CORRUPT);
            cr_expect_eq(q->alarm->action, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE);
            id = q->alarm->memberid;
        }
    }
    arena_deinit(&arena);
    return id;
}

Test(node_compare, members_that_agree_are_left_alone)
{
    struct leader *l = leader_new(3);

    answer(l, 0, 0);
    answer(l, 1, 0);
    cr_expect_eq(accused(l), UINT64_MAX);
    cr_expect_eq(node_consistency(l->rig->n, 1), CONSISTENCY_VERIFIED);
    cr_expect_eq(node_scan_need(l->rig->n), SCAN_NOT_NEEDED);
    leader_free(l);
}

Test(node_compare, the_one_that_differs_is_named)
{
    struct leader *l = leader_new(3);

    answer(l, 0, 0);
    cr_expect_eq(accused(l), UINT64_MAX, "not before all have answered");
    answer(l, 1, 1);
    cr_expect_eq(accused(l), 2);
    leader_free(l);
}

Test(node_compare, a_leader_that_differs_names_itself)
{
    struct leader *l = leader_new(3);

    answer(l, 0, 1);
    answer(l, 1, 1);
    cr_expect_eq(accused(l), l->members[LEADER].id);
    leader_free(l);
}

Test(node_compare, of_two_that_differ_nobody_knows_which)
{
    struct leader *l = leader_new(2);

    answer(l, 0, 1);
    cr_expect_eq(accused(l), 0);
    leader_free(l);
}

Test(node_compare, a_store_that_was_loaded_is_verified_only_by_scans)
{
    struct leader *l = leader_new(3);
    struct node *n = l->rig->n;

    answer_from(l, 0, 300, offset_of(STATE_RECORDS), 1);
    answer(l, 1, 0);
    cr_expect_eq(accused(l), UINT64_MAX);
    cr_expect_eq(node_consistency(n, 1), CONSISTENCY_UNKNOWN);
    cr_expect_eq(node_scan_need(n), SCAN_SOON);
    node_scanned(n, 1, SCAN_EQUAL);
    cr_expect_eq(node_consistency(n, 1), CONSISTENCY_VERIFIED);
    cr_expect_eq(node_scan_need(n), SCAN_PERIODICALLY);
    for (int i = 0; i < 3; i++)
        node_scanned(n, 1, SCAN_NO_RESULT);
    cr_expect_eq(node_consistency(n, 1), CONSISTENCY_UNKNOWN, "an old result is dropped");
    leader_free(l);
}

Test(node_compare, revisions_leases_and_users_of_a_loaded_store_are_compared)
{
    static const enum state_digest digests[] = {STATE_REVISIONS, STATE_LEASES, STATE_USERS};

    for (size_t i = 0; i < ARRAY_LEN(digests); i++) {
        struct leader *l = leader_new(3);
        answer_from(l, 0, 300, offset_of(digests[i]), 1);
        answer(l, 1, 0);
        cr_expect_eq(accused(l), 1, "digest %d", digests[i]);
        cr_expect_eq(node_consistency(l->rig->n, 1), CONSISTENCY_DIFFERENT);
        leader_free(l);
    }
}

Test(node_compare, other_password_hashes_raise_no_alarm_and_are_not_verified)
{
    struct leader *l = leader_new(2);

    answer_from(l, 0, 0, offset_of(STATE_PASSWORDS), 1);
    cr_expect_eq(accused(l), UINT64_MAX);
    cr_expect_eq(node_consistency(l->rig->n, 1), CONSISTENCY_PARTIAL);
    leader_free(l);
}

Test(node_compare, other_indexes_and_no_answers_say_nothing)
{
    struct leader *l = leader_new(4);

    answer_from(l, 0, 0, 0, 100000);                                     /* ahead */
    cr_expect(answer_bytes(l, 1, 404, BYTES_LIT("404 page not found"))); /* an etcd */
    cr_expect(answer_bytes(l, 2, 200, BYTES_LIT("fifteen bytes!!")), "no marks at all");
    cr_expect_eq(accused(l), UINT64_MAX);
    for (uint64_t id = 1; id <= 3; id++)
        cr_expect_eq(node_consistency(l->rig->n, id), CONSISTENCY_UNKNOWN);
    node_scanned(l->rig->n, 2, SCAN_EQUAL);
    cr_expect_eq(node_consistency(l->rig->n, 2), CONSISTENCY_PARTIAL);
    cr_expect_not(node_compare_part.answered(l->rig->n, 999, 200, BYTES_LIT("")), "not one of its questions");
    leader_free(l);
}
