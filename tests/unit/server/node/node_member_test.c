/* The proposer's checks of membership changes, and the way of a promotion to the leader: one
 * node whose peers, links and disk are played by the test. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/mem.h"
#include "proto/pb.h"
#include "server/node/boot.h"
#include "server/node/node_member.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(node_member, .fini = leak_check);

enum { MEMBERS_MAX = 5 };

struct play {
    struct disk *disk;
    struct kv_place tables;
    struct booted b;
    struct node *node;
    uint64_t now_ms;
    struct list posted, finished;
    uint64_t ids[MEMBERS_MAX];       /* of m1, m2, ... */
    uint64_t connected[MEMBERS_MAX]; /* how long the link has been up */
    size_t count;
    bool removed;
    uint64_t proposed_to; /* another member */
    /* the last question */
    uint64_t asked_member, ask_id;
    size_t asks;
    char asked_body[32];
};

static const char *const urls[MEMBERS_MAX] = {"http://m:1", "http://m:2", "http://m:3", "http://m:4", "http://m:5"};

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t size,
                         struct kv_backend **out)
{
    struct play *p = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(p->disk, dir, 1, read_only, report, size, out);
}

static void post(void *ctx, struct stage_work *w)
{
    list_add_tail(&((struct play *)ctx)->posted, &w->link);
}

static void send(void *ctx, struct raft_messages *messages)
{
    for (size_t i = 0; i < messages->count; i++)
        if (messages->items[i].type == RAFT_MSG_PROP)
            ((struct play *)ctx)->proposed_to = messages->items[i].to;
    raft_messages_deinit(messages);
}

static void ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    struct play *p = ctx;

    (void)timeout_ms;
    cr_assert_eq(kind, ASK_PROMOTE);
    p->asked_member = to;
    p->ask_id = ask_id;
    p->asks++;
    snprintf(p->asked_body, sizeof p->asked_body, "%.*s", (int)body.len, (const char *)body.data);
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    struct play *p = ctx;

    for (size_t i = 0; i < p->count; i++)
        if (p->ids[i] == peer)
            return p->connected[i];
    return 0;
}

static void members(void *ctx, const struct cluster_info *c)
{
    (void)ctx;
    (void)c;
}

static void ready(void *ctx)
{
    (void)ctx;
}

static void ended(void *ctx, const struct node_end *end)
{
    cr_assert_eq(end->kind, NODE_REMOVED, "%s (%s)", end->report ?: "", err_text(end->cause));
    ((struct play *)ctx)->removed = true;
}

static void boot(struct play *p)
{
    struct initial_member list[MEMBERS_MAX];
    struct initial_cluster initial = {list, p->count, "tok", NULL};
    char names[MEMBERS_MAX][24], report[512];
    struct boot_options o = {.disk = p->disk,
                             .place = &p->tables,
                             .wal_dir = "member/wal",
                             .snap_dir = "member/snap",
                             .segment_bytes = 1 << 20,
                             .name = "m1",
                             .initial = &initial,
                             .raft = {.heartbeat_ms = 100, .election_ms = 1000, .pre_vote = true},
                             .quota_bytes = INT64_MAX,
                             .max_learners = 1,
                             .limits = {.snapshot_count = 1000, .catchup_entries = 1000, .flush_entries = 1000}};

    for (size_t i = 0; i < p->count; i++) {
        snprintf(names[i], sizeof names[i], "m%zu", i + 1);
        list[i] = (struct initial_member){names[i], &urls[i], 1};
    }
    cr_assert_eq(boot_open(&o, report, sizeof report, &p->b), OK, "%s", report);
}

/* Lets everything happen that can happen without more time. */
static void settle(struct play *p)
{
    for (int i = 0; i < 50; i++) {
        struct list batch;

        node_turn(p->node, p->now_ms);
        list_init(&batch);
        LIST_EACH_SAFE(posted, after, &p->posted) {
            list_remove(posted);
            list_add_tail(&batch, posted);
        }
        if (!list_empty(&batch))
            while (stage_run(p->b.stage, &batch, &p->finished))
                continue;
        LIST_EACH_SAFE(it, next, &p->finished) {
            list_remove(it);
            node_done(p->node, p->now_ms, LIST_ENTRY(it, struct stage_work, link));
        }
    }
}

static void pass(struct play *p, uint64_t ms)
{
    for (uint64_t end = p->now_ms + ms; p->now_ms < end;) {
        p->now_ms += 50;
        node_timeout(p->node, p->now_ms);
        settle(p);
    }
}

/* m1 in a new cluster of `count`; all links have been up for ever. */
static void play_init(struct play *p, size_t count, bool strict)
{
    static const char *const dirs[] = {"member", "member/snap", "member/kv", "member/wal"};
    struct node_options o = {.name = "m1",
                             .client_urls = urls,
                             .client_url_count = 1,
                             .unix_ms = 1700000000000,
                             .now_ms = 1000,
                             .seed = 1,
                             .request_bytes_max = 1 << 20,
                             .inflight_bytes_max = 1 << 20,
                             .quota_bytes = INT64_MAX,
                             .request_timeout_ms = 7000,
                             .watch_progress_ms = 600000,
                             .compaction_batch = 10,
                             .compaction_pause_ms = 10,
                             .strict_reconfig_check = strict,
                             .max_learners = 1,
                             .post = post,
                             .send = send,
                             .ask = ask,
                             .connected_ms = connected_ms,
                             .members = members,
                             .ready = ready,
                             .ended = ended,
                             .ctx = p};

    *p = (struct play){.disk = disk_memory_new(1), .now_ms = 1000, .count = count};
    p->tables = (struct kv_place){p->disk, "member", open_tables, p};
    list_init(&p->posted);
    list_init(&p->finished);
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++)
        cr_assert_eq(p->disk->ops->mkdir(p->disk, dirs[i]), OK);
    for (size_t i = 0; i < count; i++) {
        p->ids[i] = member_id_of((const char *[]){urls[i]}, 1, "tok");
        p->connected[i] = 1000000;
    }
    boot(p);
    o.member_id = p->b.member_id;
    o.cluster_id = p->b.cluster_id;
    o.raft = p->b.raft;
    o.stage = p->b.stage;
    cr_assert_eq(node_new(&o, p->b.first, &p->node), OK);
    p->b.first = NULL;
    p->b.raft.entries = (struct raft_entries){0};
    pass(p, 50);
    cr_assert_eq(node_cluster(p->node)->member_count, count);
}

static void play_deinit(struct play *p)
{
    node_stop(p->node);
    settle(p);
    node_free(p->node);
    boot_close(&p->b, false);
    disk_destroy(p->disk);
}

/* --- one change ------------------------------------------------------------------------------- */

struct change {
    struct member_change member;
    bool done;
    enum status status;
    char text[PROMOTE_TEXT_MAX];
    uint64_t member_id; /* a MemberAddResponse's member */
    size_t members;
};

static void change_done(struct member_change *member, enum status status, const char *text, struct bytes reply)
{
    struct change *c = LIST_ENTRY(member, struct change, member);
    struct arena arena = {0};
    Etcdserverpb__MemberAddResponse *r;
    Etcdserverpb__MemberRemoveResponse *other;

    cr_assert(!c->done);
    c->done = true;
    c->status = status;
    snprintf(c->text, sizeof c->text, "%s", text);
    if (status == STATUS_OK) {
        r = (Etcdserverpb__MemberAddResponse *)pb_decode(&etcdserverpb__member_add_response__descriptor, &arena, reply);
        other = (Etcdserverpb__MemberRemoveResponse *)pb_decode(&etcdserverpb__member_remove_response__descriptor,
                                                                &arena, reply);
        cr_assert(r != NULL || other != NULL);
        if (r != NULL && r->n_members > 0 && r->member != NULL)
            c->member_id = r->member->id;
        c->members = r != NULL && r->n_members > 0 ? r->n_members : other->n_members;
    }
    arena_deinit(&arena);
}

static struct change change_new(void)
{
    return (struct change){.member = {.done = change_done}};
}

static enum status try_add(struct play *p, bool learner)
{
    struct change c = change_new();
    char *url = (char *)(uintptr_t)"http://new:1";
    enum status s = node_member_add(p->node, &c.member, &url, 1, learner);

    if (s == STATUS_OK)
        node_member_forget(&c.member);
    return s;
}

static enum status try_remove(struct play *p, uint64_t id)
{
    struct change c = change_new();
    enum status s = node_member_remove(p->node, &c.member, id);

    if (s == STATUS_OK)
        node_member_forget(&c.member);
    return s;
}

/* --- strict reconfiguration ------------------------------------------------------------------- */

Test(node_member, adding_needs_a_quorum_of_the_larger_cluster_connected_for_five_seconds)
{
    static const struct {
        const char *name;
        size_t count;
        uint64_t connected[MEMBERS_MAX];
        enum status voter, learner;
    } rows[] = {
        {"alone", 1, {0}, STATUS_OK, STATUS_OK},
        {"two, both there", 2, {0, 5000}, STATUS_OK, STATUS_OK},
        {"two, one not long enough", 2, {0, 4999}, STATUS_UNHEALTHY, STATUS_UNHEALTHY},
        {"three, one missing", 3, {0, 5000, 0}, STATUS_UNHEALTHY, STATUS_UNHEALTHY}, /* 4 need 3 */
        {"three", 3, {0, 5000, 5000}, STATUS_OK, STATUS_OK},
        /* 5 need 3 */
        {"four, one missing", 4, {0, 5000, 5000, 0}, STATUS_OK, STATUS_OK},
        /* 6 need 4 */
        {"five, two missing", 5, {0, 5000, 5000, 0, 0}, STATUS_UNHEALTHY, STATUS_UNHEALTHY},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct play p;

        play_init(&p, rows[i].count, true);
        memcpy(p.connected, rows[i].connected, sizeof p.connected);
        cr_expect_eq(try_add(&p, false), rows[i].voter, "%s", rows[i].name);
        cr_expect_eq(try_add(&p, true), rows[i].learner, "%s: learner", rows[i].name);
        play_deinit(&p);
        play_init(&p, rows[i].count, false);
        cr_expect_eq(try_add(&p, false), STATUS_OK, "%s: not strict", rows[i].name);
        play_deinit(&p);
    }
}

Test(node_member, removing_must_leave_a_quorum)
{
    static const struct {
        const char *name;
        size_t count, target; /* which one; beyond: unknown */
        uint64_t connected[MEMBERS_MAX];
        enum status want;
    } rows[] = {
        {"the only one", 1, 0, {0}, STATUS_NOT_ENOUGH_STARTED},
        {"an unknown one", 1, 1, {0}, STATUS_OK}, /* apply says that it is not there */
        {"one of two", 2, 1, {0, 9000}, STATUS_OK},
        {"one of three that is gone", 3, 2, {0, 9000, 0}, STATUS_OK},
        {"one of three while another is gone", 3, 1, {0, 9000, 0}, STATUS_UNHEALTHY},
        {"itself of three", 3, 0, {0, 9000, 9000}, STATUS_OK},
        {"itself of three while another is gone", 3, 0, {0, 9000, 0}, STATUS_UNHEALTHY},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct play p;
        uint64_t id;

        play_init(&p, rows[i].count, true);
        memcpy(p.connected, rows[i].connected, sizeof p.connected);
        id = rows[i].target < rows[i].count ? p.ids[rows[i].target] : 12345;
        cr_expect_eq(try_remove(&p, id), rows[i].want, "%s", rows[i].name);
        play_deinit(&p);
    }
}

Test(node_member, urls_are_checked_as_etcd_checks_them)
{
    static const struct {
        const char *url;
        bool good;
    } rows[] = {
        {"http://127.0.0.1:2380", true},
        {"https://host:1", true},
        {"http://[::1]:2380", true},
        {"http://:2380", true},
        {"unix://x:1", true},
        {"unixs:///a", true},
        {"http://127.0.0.1", false},
        {"http://127.0.0.1:2380/", false},
        {"http://127.0.0.1:2380/x", false},
        {"http://::1:2380", false},
        {"ftp://a:1", false},
        {"a:1", false},
        {"", false},
        {"http://a:b", false},
        {"unix://", false},
        {"http://a b:1", false},
        {"http://[fe80::1%25eth0]:1", true},
        {"http://h%C3%BC:1", true},
        {"unix:///a%20b c", true},
        {"unix://socket", true},
        {"http://127.0.0.1%zz:1", false},
        {"http://a%41:1", false},
        {"http://a\\b:1", false},
        {"http://a\tb:1", false},
        {"http://[fe80::1%eth0]:1", false},
        {"http://[name]:1", false},
        {"unix://a:b", false},
        {"unix://a b", false},
        {"unix:///a%", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *url = (char *)(uintptr_t)rows[i].url;
        cr_expect_eq(member_urls_are_valid(&url, 1), rows[i].good, "%s", rows[i].url);
    }
    cr_expect(!member_urls_are_valid(NULL, 0));
}

/* --- on the leader ---------------------------------------------------------------------------- */

Test(node_member, a_learner_joins_and_is_promoted_only_when_it_has_caught_up)
{
    char *url = (char *)(uintptr_t)"http://new:1";
    struct change add = change_new(), again = change_new(), promote = change_new();
    struct play p;

    play_init(&p, 1, true);
    pass(&p, 200);
    cr_assert(node_reads_now(p.node));
    cr_assert_eq(node_member_add(p.node, &add.member, &url, 1, true), STATUS_OK);
    settle(&p);
    cr_assert(add.done);
    cr_expect_not(node_reads_now(p.node), "the learner may be ahead of the voter's view");
    cr_expect_eq(add.status, STATUS_OK);
    cr_expect_eq(add.members, 2);
    /* SHA-1 of the URL and the second: 1700000000 and what passed since */
    cr_expect_eq(add.member_id, member_id_of((const char *[]){url}, 1, "1700000000"));
    cr_expect(cluster_info_member(node_cluster(p.node), add.member_id)->is_learner);

    p.now_ms += 2000; /* or it would be the same id */
    url = (char *)(uintptr_t)"http://other:1";
    cr_assert_eq(node_member_add(p.node, &again.member, &url, 1, true), STATUS_OK);
    settle(&p);
    cr_expect(again.done);
    cr_expect_eq(again.status, STATUS_TOO_MANY_LEARNERS);
    cr_expect_eq(node_member_promote(p.node, &promote.member, add.member_id), STATUS_LEARNER_NOT_READY);
    cr_expect_eq(node_member_promote(p.node, &promote.member, 1), STATUS_MEMBER_NOT_FOUND);
    /* refused where it is applied */
    cr_assert_eq(node_member_promote(p.node, &promote.member, p.ids[0]), STATUS_OK);
    settle(&p);
    cr_expect(promote.done);
    cr_expect_eq(promote.status, STATUS_MEMBER_NOT_LEARNER);
    play_deinit(&p);
}

struct answer {
    struct node_asked asked;
    int http_status;
    char body[256];
};

static void asked_done(struct node_asked *a, int http_status, struct bytes body)
{
    struct answer *answer = LIST_ENTRY(a, struct answer, asked);

    answer->http_status = http_status;
    snprintf(answer->body, sizeof answer->body, "%.*s", (int)body.len, (const char *)body.data);
}

Test(node_member, the_leader_tells_its_peers_why_a_promotion_is_refused)
{
    char *url = (char *)(uintptr_t)"http://new:1", id[24];
    struct change add = change_new();
    struct play p;
    struct {
        const char *body;
        int http_status;
        const char *words;
    } rows[] = {
        {id, 412, "can only promote a learner member which is in sync with leader"},
        {"1", 404, "membership: ID not found"},
        {"1x", 404, "decimal"},
        {"", 404, "decimal"},
        {"-1", 404, "decimal"},
    };

    play_init(&p, 1, true);
    pass(&p, 200);
    cr_assert_eq(node_member_add(p.node, &add.member, &url, 1, true), STATUS_OK);
    settle(&p);
    snprintf(id, sizeof id, "%llu", (unsigned long long)add.member_id);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct answer a = {.asked.done = asked_done};

        node_asked(p.node, &a.asked, ASK_PROMOTE, bytes_str(rows[i].body));
        cr_expect_eq(a.http_status, rows[i].http_status, "%s", rows[i].body);
        cr_expect_not_null(strstr(a.body, rows[i].words), "%s: %s", rows[i].body, a.body);
    }
    play_deinit(&p);
}

/* --- on a follower ---------------------------------------------------------------------------- */

/* m2 leads: it says so. */
static void hear_leader(struct play *p)
{
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT, .to = p->ids[0], .from = p->ids[1], .term = 2};

    node_receive(p->node, p->now_ms, &m);
    settle(p);
}

Test(node_member, a_promotion_is_asked_of_the_leader_and_its_words_come_back)
{
    static const struct {
        int http_status;
        const char *body;
        enum status want;
        const char *text;
    } rows[] = {
        {200, "[{\"id\":5,\"peerURLs\":[\"http://a:1\"]},{\"id\":6,\"peerURLs\":[]}]\n", STATUS_OK, ""},
        {200, "no list", STATUS_PROMOTE_FAILED, "member promote: unknown error(invalid response from the leader)"},
        {404, "membership: ID not found\n", STATUS_MEMBER_NOT_FOUND, "etcdserver: member not found"},
        {412, "membership: can only promote a learner member\n", STATUS_MEMBER_NOT_LEARNER,
         "etcdserver: can only promote a learner member"},
        {412, "etcdserver: can only promote a learner member which is in sync with leader\n", STATUS_LEARNER_NOT_READY,
         "etcdserver: can only promote a learner member which is in sync with leader"},
        {408, "", STATUS_TIMEOUT, "etcdserver: request timed out"},
        {500, "etcdserver: not leader\n", STATUS_PROMOTE_FAILED,
         "member promote: unknown error(etcdserver: not leader)"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct change c = change_new();
        struct play p;

        play_init(&p, 3, true);
        hear_leader(&p);
        cr_assert_eq(node_member_promote(p.node, &c.member, 77), STATUS_OK);
        settle(&p);
        cr_assert_eq(p.asks, 1);
        cr_expect_eq(p.asked_member, p.ids[1]);
        cr_expect_str_eq(p.asked_body, "77");
        node_answered(p.node, p.ask_id, rows[i].http_status, bytes_str(rows[i].body));
        cr_assert(c.done, "row %zu", i);
        cr_expect_eq(c.status, rows[i].want, "row %zu", i);
        cr_expect_str_eq(c.text, rows[i].text);
        if (rows[i].want == STATUS_OK)
            cr_expect_eq(c.members, 2);
        play_deinit(&p);
    }
}

Test(node_member, a_promotion_that_gets_no_answer_is_asked_again_until_its_time_is_out)
{
    struct change c = change_new();
    struct play p;

    play_init(&p, 3, true);
    cr_assert_eq(node_member_promote(p.node, &c.member, 77), STATUS_OK);
    pass(&p, 300);
    cr_expect_eq(p.asks, 0, "nobody leads");
    hear_leader(&p);
    cr_expect_eq(p.asks, 1);
    node_answered(p.node, p.ask_id, 0, (struct bytes){0});
    pass(&p, 300);
    cr_expect_eq(p.asks, 1);
    hear_leader(&p);
    pass(&p, 400);
    cr_expect_eq(p.asks, 2);
    pass(&p, 7000);
    cr_assert(c.done);
    cr_expect_eq(c.status, STATUS_NO_LEADER);
    node_answered(p.node, p.ask_id, 200, BYTES_LIT("[]")); /* too late for anybody */
    play_deinit(&p);
}

Test(node_member, forgotten_and_stopped_changes_are_not_answered_twice)
{
    char *url = (char *)(uintptr_t)"http://new:1";
    struct change promote = change_new(), forgotten = change_new(), add = change_new(), waiting = change_new();
    struct play p;

    play_init(&p, 3, true);
    cr_assert_eq(node_member_promote(p.node, &promote.member, 77), STATUS_OK);
    cr_assert_eq(node_member_promote(p.node, &forgotten.member, 77), STATUS_OK);
    cr_assert_eq(node_member_add(p.node, &add.member, &url, 1, false), STATUS_OK);
    cr_assert_eq(node_member_remove(p.node, &waiting.member, p.ids[2]), STATUS_OK);
    hear_leader(&p);
    node_member_forget(&forgotten.member);
    node_member_forget(&waiting.member);
    pass(&p, 6000);
    cr_expect(!add.done, "only its client's patience ends it");
    node_stop(p.node);
    cr_expect(promote.done);
    cr_expect_eq(promote.status, STATUS_STOPPED);
    cr_expect(add.done);
    cr_expect_eq(add.status, STATUS_STOPPED);
    cr_expect(!forgotten.done);
    cr_expect(!waiting.done);
    play_deinit(&p);
}

/* --- handing over ----------------------------------------------------------------------------- */

static void hear(struct play *p, struct raft_message m)
{
    m.to = p->ids[0];
    node_receive(p->node, p->now_ms, &m);
    settle(p);
}

static void lead_of_three(struct play *p)
{
    struct raft_status s;

    play_init(p, 3, true);
    for (node_raft_status(p->node, &s); s.role == RAFT_FOLLOWER; node_raft_status(p->node, &s))
        pass(p, 50);
    hear(p, (struct raft_message){.type = RAFT_MSG_PRE_VOTE_RESP, .from = p->ids[1], .term = s.term + 1});
    node_raft_status(p->node, &s);
    hear(p, (struct raft_message){.type = RAFT_MSG_VOTE_RESP, .from = p->ids[1], .term = s.term});
    node_raft_status(p->node, &s);
    cr_assert_eq(s.role, RAFT_LEADER);
}

static void handed_over(struct node_transfer *t, enum status status)
{
    (void)t;
    (void)status;
}

Test(node_member, what_a_follower_sends_while_the_lead_is_handed_over_is_kept)
{
    struct play p;
    struct node_transfer t = {.done = handed_over};
    struct raft_block *block = raft_block_new(1);
    struct raft_message write = {.type = RAFT_MSG_PROP, .entries = {mem_zalloc(sizeof(struct raft_entry)), 1}};
    struct raft_status s;

    lead_of_three(&p);
    cr_assert_eq(node_move_leader(p.node, &t, p.ids[2]), STATUS_OK);
    block->data[0] = 0;
    write.from = p.ids[1];
    write.entries.items[0] = (struct raft_entry){.data = bytes_of(block->data, 1), .block = block};
    hear(&p, write);
    cr_expect_eq(p.proposed_to, 0u);
    node_raft_status(p.node, &s);
    cr_assert_eq(s.transferee, p.ids[2]);
    hear(&p, (struct raft_message){.type = RAFT_MSG_HEARTBEAT, .from = p.ids[2], .term = s.term + 1});
    cr_expect_eq(p.proposed_to, p.ids[2]);
    play_deinit(&p);
}
