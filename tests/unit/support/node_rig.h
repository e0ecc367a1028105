/* A real node whose disk, peers and time the test controls. Tests of single parts include it, and inspect the node
 * directly. */
#ifndef ORLOP_TESTS_NODE_RIG_H
#define ORLOP_TESTS_NODE_RIG_H

#include "base/mem.h"
#include "server/node/node_private.h"
#include "tests/unit/support/boot_place.h"

enum { RIG_START_MS = 5000, RIG_ASKS_MAX = 8 };

struct rig {
    struct place place;
    struct node *n;
    struct list posted, finished;
    uint64_t asked[RIG_ASKS_MAX]; /* ask ids */
    enum node_question asked_kind;
    size_t ask_count;
    struct raft_entries read_id; /* of the last ReadIndex request, until it is confirmed */
    uint64_t start_ms;           /* of `n`, which is NULL while it starts */
    bool ready;
    struct logger logger;
    struct buf log; /* a line per message, with its text fields */
};

static inline void rig_post(void *ctx, struct stage_work *w)
{
    list_add_tail(&((struct rig *)ctx)->posted, &w->link);
}

static inline void rig_send(void *ctx, struct raft_messages *messages)
{
    struct rig *g = ctx;

    for (size_t i = 0; i < messages->count; i++) {
        if (messages->items[i].type != RAFT_MSG_READ_INDEX)
            continue;
        raft_entries_deinit(&g->read_id);
        g->read_id = messages->items[i].entries;
        messages->items[i].entries = (struct raft_entries){0};
    }
    raft_messages_deinit(messages);
}

static inline void rig_ask(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                           uint64_t timeout_ms)
{
    struct rig *g = ctx;

    (void)to, (void)body, (void)timeout_ms;
    cr_assert_lt(g->ask_count, RIG_ASKS_MAX);
    g->asked_kind = kind;
    g->asked[g->ask_count++] = ask_id;
}

static inline void rig_ready(void *ctx)
{
    ((struct rig *)ctx)->ready = true;
}

static inline void rig_ended(void *ctx, const struct node_end *end)
{
    (void)ctx;
    cr_assert(false, "%s (%s)", end->report ?: "the node has ended", err_text(end->cause));
}

static inline void rig_write_log(struct logger *l, enum log_level level, const char *caller, const char *msg,
                                 const struct log_field *fields, size_t count)
{
    struct buf *log = &LIST_ENTRY(l, struct rig, logger)->log;

    (void)level, (void)caller;
    buf_append_str(log, msg);
    for (size_t i = 0; i < count; i++) {
        if (fields[i].kind == LOG_STR)
            buf_printf(log, " %s=%s", fields[i].key, fields[i].str);
        else if (fields[i].kind == LOG_DURATION_NS)
            buf_printf(log, " %s=%lldms", fields[i].key, (long long)fields[i].i / 1000000);
    }
    buf_append_byte(log, '\n');
}

/* How often the log has this text. */
static inline size_t rig_logged(const struct rig *g, const char *text)
{
    size_t count = 0;

    for (size_t at = 0; at + strlen(text) <= g->log.len; at++)
        count += memcmp(g->log.data + at, text, strlen(text)) == 0;
    return count;
}

/* The other members, from 0. */
static inline uint64_t rig_peer(const struct rig *g, size_t i)
{
    const struct member_info *members = g->n->cluster->members;

    return members[i].id < g->n->o.member_id ? members[i].id : members[i + 1].id;
}

static inline void rig_receive(struct rig *g, struct raft_message m)
{
    m.to = g->n->o.member_id;
    node_receive(g->n, g->n->now_ms, &m);
}

/* The first other member responds to the ReadIndex request, if there is one. */
static inline void rig_confirm_read(struct rig *g, uint64_t term, uint64_t index)
{
    const struct raft_entries id = g->read_id;

    g->read_id = (struct raft_entries){0};
    if (id.count > 0)
        rig_receive(
            g,
            (struct raft_message){
                .type = RAFT_MSG_READ_INDEX_RESP, .from = rig_peer(g, 0), .term = term, .index = index, .entries = id});
}

/* An empty entry from the first other member, as the leader of this term. */
static inline void rig_append(struct rig *g, uint64_t term, bool committed)
{
    const uint64_t last = g->n->status.last_index;
    const struct raft_entry entry = {.term = term, .index = last + 1};

    rig_receive(g, (struct raft_message){.type = RAFT_MSG_APP,
                                         .from = rig_peer(g, 0),
                                         .term = term,
                                         .index = last,
                                         .log_term = raft_term_at(g->n->raft, last),
                                         .commit = last + committed,
                                         .entries = raft_entries_share(&entry, 1)});
}

static inline void rig_drop_works(struct list *works)
{
    LIST_EACH_SAFE(it, next, works) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
}

/* Completes the work in this list, and none that is posted meanwhile. */
static inline void rig_complete(struct rig *g, struct list *posted)
{
    struct list batch;

    list_init(&batch);
    list_move_all(&batch, posted);
    while (stage_run(g->place.b.stage, &batch, &g->finished))
        continue;
    LIST_EACH_SAFE(it, next, &g->finished) {
        list_remove(it);
        node_done(g->n, g->n->now_ms, LIST_ENTRY(it, struct stage_work, link));
    }
    node_check(g->n);
}

/* Runs everything that can happen without advancing time. */
static inline void rig_settle(struct rig *g)
{
    do {
        node_turn(g->n, g->n->now_ms);
        rig_complete(g, &g->posted);
    } while (!list_empty(&g->posted));
}

static inline void rig_pass(struct rig *g, uint64_t ms)
{
    for (uint64_t end = g->n->now_ms + ms; g->n->now_ms < end;) {
        node_timeout(g->n, g->n->now_ms + 50);
        rig_settle(g);
    }
}

static inline void rig_open(struct rig *g, size_t members, struct node_options o)
{
    g->n = NULL;
    g->start_ms = o.now_ms;
    cr_assert_eq(boot(&g->place, (struct how){members, "m1", NULL, false}), OK, "%s", g->place.report);
    o.member_id = g->place.b.member_id;
    o.cluster_id = g->place.b.cluster_id;
    o.raft = g->place.b.raft;
    o.stage = g->place.b.stage;
    cr_assert_eq(node_new(&o, g->place.b.first, &g->n), OK);
    g->place.b.first = NULL;
    g->place.b.raft.entries = (struct raft_entries){0};
}

static inline void rig_start(struct rig *g, size_t members, struct node_options o)
{
    rig_open(g, members, o);
    node_timeout(g->n, o.now_ms);
    rig_settle(g);
}

/* m1 of a new cluster of `members`. */
static inline struct rig *rig_new(size_t members)
{
    struct rig *g = mem_zalloc(sizeof *g);
    struct node_options o = {.name = "m1",
                             .client_urls = url_1,
                             .client_url_count = 1,
                             .unix_ms = 1700000000000,
                             .now_ms = RIG_START_MS,
                             .seed = 1,
                             .request_bytes_max = 1 << 20,
                             .inflight_bytes_max = 1 << 20,
                             .quota_bytes = INT64_MAX,
                             .request_timeout_ms = 7000,
                             .watch_progress_ms = 600000,
                             .compaction_batch = 1000,
                             .compaction_pause_ms = 10,
                             .post = rig_post,
                             .send = rig_send,
                             .ask = rig_ask,
                             .ready = rig_ready,
                             .ended = rig_ended,
                             .logger = &g->logger,
                             .ctx = g};

    g->logger = (struct logger){LOG_INFO, rig_write_log};
    list_init(&g->posted);
    list_init(&g->finished);
    place_init(&g->place);
    rig_start(g, members, o);
    return g;
}

/* A sole member stops, and is opened with the same options. It has had no event yet. */
static inline void rig_reopen(struct rig *g)
{
    struct node_options o = g->n->o;

    o.now_ms = g->n->now_ms;
    o.seed++;
    rig_drop_works(&g->posted);
    node_free(g->n);
    g->ready = false;
    rig_open(g, 1, o);
}

static inline void rig_restart(struct rig *g)
{
    rig_reopen(g);
    node_timeout(g->n, g->n->now_ms);
    rig_settle(g);
}

static inline void rig_free(struct rig *g)
{
    rig_drop_works(&g->posted);
    node_free(g->n);
    place_deinit(&g->place);
    raft_entries_deinit(&g->read_id);
    buf_deinit(&g->log);
    mem_free(g);
}

#endif
