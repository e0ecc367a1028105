#include "server/drivers/server_check.h"

#include <stdio.h>

#include "base/json/read.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/period.h"
#include "server/node/node_compare.h"

enum { MEMBERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX };

enum occasion { FIRST, PERIODIC, COMPACTION, SCAN };

enum {
    COMPACTION_TRIES = 3,
    SCAN_POLL_MS = 1000,
    SCAN_RETRY_MS = 250, /* plus the duration of a scan; doubled up to the regular interval */
    SCAN_RETRIES_MAX = 10,
    SCAN_EVERY_MS = 10000,           /* plus the time that SCAN_AVERAGE_BYTES_PER_MS allows */
    SCAN_BYTES_PER_MS = 10000,       /* on a slow disk */
    SCAN_AVERAGE_BYTES_PER_MS = 100, /* a store of 100 MB is scanned every 17 minutes */
};

struct data_hash {
    bool known;
    uint32_t hash;
    int64_t revision, compact_revision;
};

struct answer { /* the first one is our own */
    struct server_check *check;
    uint64_t member;
    struct data_hash is;
};

struct server_check {
    struct server_check_options o;
    uint64_t period_ms, compaction_ms, period_at_ms, compaction_at_ms; /* UINT64_MAX: never */
    struct runtime_timer *timer;
    bool stopped;
    uint64_t compactions; /* finished scans that were compared */
    unsigned tries;       /* of the last one */
    struct {
        uint64_t poll_at_ms, ended_ms;
        int64_t revision; /* at the last poll: the others have reached it by now */
        unsigned tries;   /* consecutive scans that were urgent */
        bool differed;    /* the last one */
    } scan;
    void (*first_done)(void *ctx, bool differs);
    void *first_ctx;
    /* the current round */
    enum occasion occasion;
    struct kv_view *view; /* being hashed on the pool; NULL: none */
    struct answer answers[1 + MEMBERS_MAX];
    size_t answer_count, waiting; /* above 0 while a round runs */
};

/* --- what comes of it ------------------------------------------------------------------------- */

static bool may_compare(const struct data_hash *a, const struct data_hash *b)
{
    return a->known && b->known && a->revision == b->revision && a->compact_revision == b->compact_revision;
}

static bool agree(const struct data_hash *a, const struct data_hash *b)
{
    return may_compare(a, b) && a->hash == b->hash;
}

static void log_difference(const struct server_check *c, const struct answer *a)
{
    static const char *const texts[] = {
        [FIRST] = "found different hash values from remote peer",
        [PERIODIC] = "same compact revision then hashes must match",
        [COMPACTION] = "Detected compaction hash mismatch",
        [SCAN] = "consistency check: another member has different keys or history",
    };
    const struct data_hash *own = &c->answers[0].is;

    log_error(c->o.logger, texts[c->occasion], F_ID("local-member-id", c->answers[0].member),
              F_INT("revision", own->revision), F_INT("compact-revision", own->compact_revision),
              F_UINT("local-member-hash", own->hash), F_ID("remote-peer-id", a->member),
              F_UINT("remote-peer-hash", a->is.hash));
}

/* Counts the members that are comparable with this one, and those among them that agree with member `i`. */
static size_t count_like(const struct server_check *c, size_t i, size_t *compared)
{
    size_t like = 0;

    *compared = 0;
    for (size_t k = 0; k < c->answer_count; k++) {
        *compared += may_compare(&c->answers[0].is, &c->answers[k].is);
        like += agree(&c->answers[i].is, &c->answers[k].is);
    }
    return like;
}

/* Members that differ from the majority get the alarm. Without a majority, the alarm names no member. */
static void raise_alarms(struct server_check *c)
{
    size_t compared;
    bool decided = false;

    for (size_t i = 0; i < c->answer_count; i++)
        decided = decided || 2 * count_like(c, i, &compared) > compared;
    for (size_t i = 0; i < c->answer_count && decided; i++)
        if (may_compare(&c->answers[0].is, &c->answers[i].is) && 2 * count_like(c, i, &compared) <= compared)
            node_raise_corrupt(c->o.node, c->answers[i].member, c->answers[i].is.revision);
    if (!decided)
        node_raise_corrupt(c->o.node, 0, c->answers[0].is.revision);
}

static void plan(struct server_check *c)
{
    runtime_timer_set(c->timer, min_u64(min_u64(c->period_at_ms, c->compaction_at_ms), c->scan.poll_at_ms));
}

/* A member that is still compacting cannot be compared, and without it there may be no majority. */
static bool tries_again(struct server_check *const c, const size_t compared)
{
    if (c->occasion != COMPACTION)
        return false;
    c->tries = compared + 1 < c->answer_count ? (c->tries + 1) % COMPACTION_TRIES : 0;
    if (c->tries > 0)
        c->compactions = 0;
    return c->tries > 0;
}

/* A difference counts when two scans in a row find one: while etcd compacts a store without live keys, its hash is not final. */
static void finish_scan(struct server_check *c)
{
    const struct data_hash *own = &c->answers[0].is;
    const bool confirms = c->scan.differed;

    c->scan.differed = false;
    c->scan.ended_ms = runtime_now_ms(c->o.runtime);
    for (size_t i = 1; i < c->answer_count; i++) {
        const struct answer *a = &c->answers[i];
        const bool differs = may_compare(own, &a->is) && !agree(own, &a->is);
        if (differs)
            log_difference(c, a);
        c->scan.differed = c->scan.differed || differs;
        node_scanned(c->o.node, a->member,
                     agree(own, &a->is)    ? SCAN_EQUAL
                     : differs && confirms ? SCAN_DIFFERENT
                                           : SCAN_NO_RESULT);
    }
    if (c->scan.differed && confirms)
        raise_alarms(c);
    plan(c);
}

static void finish(struct server_check *c)
{
    size_t compared = 0, different = 0;

    for (size_t i = 1; i < c->answer_count; i++) {
        if (!may_compare(&c->answers[0].is, &c->answers[i].is))
            continue;
        compared++;
        if (agree(&c->answers[0].is, &c->answers[i].is))
            continue;
        different++;
        log_difference(c, &c->answers[i]);
    }
    if (c->occasion == FIRST && compared == 0 && c->answer_count > 1)
        log_info(c->o.logger, "initial corruption check compared with no peer; none was ready at this revision");
    else if (c->occasion == FIRST && different == 0)
        log_info(c->o.logger, "initial corruption checking passed; no corruption",
                 F_UINT("number-of-peers-checked", compared));
    if (c->occasion == FIRST) {
        c->first_done(c->first_ctx, different > 0);
    } else {
        log_info(c->o.logger,
                 c->occasion == PERIODIC ? "finished peer corruption check" : "finished compaction hash check",
                 F_UINT("number-of-peers-checked", compared));
        if (!tries_again(c, compared) && different > 0)
            raise_alarms(c);
    }
    plan(c);
}

static void came(struct server_check *c)
{
    if (--c->waiting > 0 || c->stopped)
        return;
    if (c->occasion == SCAN)
        finish_scan(c);
    else
        finish(c);
}

/* --- a round ---------------------------------------------------------------------------------- */

/* A removed member may still run at the URL of its successor. etcd does not say who responds. */
static bool is_from(struct json_object *root, uint64_t member)
{
    uint64_t id;

    return !json_as_uint(json_get(json_get(root, "header"), "member_id"), &id) || id == member;
}

static void answered(void *ctx, const struct peers_response *r)
{
    struct answer *a = ctx;
    struct json_object *root = r->status == 200 ? json_read(r->body) : NULL;
    int64_t hash = 0;

    a->is.known = is_from(root, a->member) && json_as_int(json_get(root, "hash"), &hash) &&
                  json_as_int(json_get(root, "compact_revision"), &a->is.compact_revision) &&
                  json_as_int(json_get(root, "hash_revision"), &a->is.revision);
    a->is.hash = (uint32_t)hash;
    json_read_free(root);
    came(a->check);
}

static uint64_t store_bytes(const struct server_check *c)
{
    return (uint64_t)kv_view_db_bytes(node_view(c->o.node));
}

static void ask(struct server_check *c, const struct member_info *member)
{
    struct answer *a = &c->answers[c->answer_count++];
    struct buf body = {0};
    struct peers_request q = {
        .peer = member->id,
        .method = "GET",
        .path = "/members/hashkv",
        .content_type = "application/json",
        .timeout_ms = (uint32_t)(5000 + 2 * c->o.config->election_timeout_ms + store_bytes(c) / SCAN_BYTES_PER_MS),
        .done = answered,
        .ctx = a,
    };

    *a = (struct answer){.check = c, .member = member->id};
    if (member->name[0] == '\0') /* it has never started, so a response would come from another member */
        return;
    json_begin_object(&body, NULL);
    json_write_int(&body, "revision", c->answers[0].is.revision);
    json_end_object(&body);
    q.body = buf_bytes(&body);
    c->waiting++;
    peers_request(c->o.peers, &q);
    buf_deinit(&body);
}

static void hash_work(void *ctx)
{
    struct server_check *c = ctx;
    struct data_hash *own = &c->answers[0].is;
    int64_t revision = own->revision;

    own->known = kv_view_hash_kv(c->view, revision, &own->hash, &own->compact_revision, &own->revision) == OK;
}

static void hash_after(void *ctx)
{
    struct server_check *c = ctx;

    kv_view_unref(c->view);
    c->view = NULL;
    came(c);
}

static void begin(struct server_check *c, enum occasion occasion, int64_t revision)
{
    const struct cluster_info *cluster = node_cluster(c->o.node);
    uint64_t own = node_header(c->o.node).member_id;

    c->occasion = occasion;
    c->answers[0] = (struct answer){.check = c, .member = own, .is.revision = revision};
    c->answer_count = c->waiting = 1;
    c->view = kv_view_ref(node_view(c->o.node));
    for (size_t i = 0; i < cluster->member_count && c->answer_count <= MEMBERS_MAX; i++)
        if (cluster->members[i].id != own)
            ask(c, &cluster->members[i]);
    runtime_offload(c->o.runtime, hash_work, hash_after, c);
}

/* --- when ------------------------------------------------------------------------------------- */

static bool leads(const struct server_check *c)
{
    struct raft_status status;

    node_raft_status(c->o.node, &status);
    return status.role == RAFT_LEADER && !node_is_alone(c->o.node) && node_is_ready(c->o.node);
}

static bool scan_is_due(struct server_check *c, uint64_t now_ms)
{
    const enum scan_need need = node_scan_need(c->o.node);
    uint64_t pause_ms = SCAN_EVERY_MS + store_bytes(c) / SCAN_AVERAGE_BYTES_PER_MS;

    if (need == SCAN_NOT_NEEDED || (need == SCAN_PERIODICALLY && !c->scan.differed)) {
        c->scan.tries = 0;
        return need != SCAN_NOT_NEEDED && now_ms >= c->scan.ended_ms + pause_ms;
    }
    pause_ms = min_u64(pause_ms, (SCAN_RETRY_MS + store_bytes(c) / SCAN_BYTES_PER_MS) << c->scan.tries);
    if (c->scan.tries > 0 && now_ms < c->scan.ended_ms + pause_ms)
        return false;
    c->scan.tries += c->scan.tries < SCAN_RETRIES_MAX;
    return true;
}

/* At the compact revision a member may answer with a hash that it kept from before the compaction, so there the scan
 * asks for revision 0, the current one. */
static bool begins_scan(struct server_check *c, uint64_t now_ms)
{
    const struct kv_view *view = node_view(c->o.node);
    const int64_t revision = c->scan.revision > kv_view_compact_rev(view) ? c->scan.revision : 0;

    c->scan.poll_at_ms = period_next_ms(now_ms, SCAN_POLL_MS);
    c->scan.revision = kv_view_revision(view);
    if (!node_is_ready(c->o.node) || !scan_is_due(c, now_ms))
        return false;
    begin(c, SCAN, revision);
    return true;
}

static void fired(void *ctx)
{
    struct server_check *c = ctx;
    uint64_t now_ms = runtime_now_ms(c->o.runtime);
    const struct kv_view *view = node_view(c->o.node);
    struct node_stats stats;

    if (c->waiting > 0)
        return; /* its completion schedules the next one */
    if (now_ms >= c->period_at_ms) {
        c->period_at_ms = now_ms + c->period_ms;
        if (leads(c)) {
            begin(c, PERIODIC, kv_view_revision(view));
            return;
        }
    }
    if (now_ms >= c->compaction_at_ms) {
        c->compaction_at_ms = now_ms + c->compaction_ms;
        node_stats(c->o.node, &stats);
        if (leads(c) && stats.compactions_finished != c->compactions) {
            c->compactions = stats.compactions_finished;
            begin(c, COMPACTION, kv_view_compact_rev(view));
            return;
        }
    }
    if (now_ms < c->scan.poll_at_ms || !begins_scan(c, now_ms))
        plan(c);
}

void server_check_first(struct server_check *c, void (*done)(void *ctx, bool differs), void *ctx)
{
    if (!c->o.config->gates[GATE_INITIAL_CORRUPT_CHECK] || node_is_alone(c->o.node) || c->waiting > 0) {
        done(ctx, false);
        return;
    }
    log_info(c->o.logger, "starting initial corruption check",
             F_ID("local-member-id", node_header(c->o.node).member_id));
    c->first_done = done;
    c->first_ctx = ctx;
    begin(c, FIRST, kv_view_revision(node_view(c->o.node)));
}

/* --- life ------------------------------------------------------------------------------------- */

static uint64_t ms_of(int64_t ns)
{
    return ns < 1000000 ? 1 : (uint64_t)ns / 1000000;
}

struct server_check *server_check_new(const struct server_check_options *o)
{
    const struct config *config = o->config;
    uint64_t now_ms = runtime_now_ms(o->runtime);
    struct server_check *c = mem_zalloc(sizeof *c);

    c->o = *o;
    c->period_at_ms = c->compaction_at_ms = UINT64_MAX;
    if (config->corrupt_check_time > 0) {
        c->period_ms = ms_of(config->corrupt_check_time);
        c->period_at_ms = now_ms + c->period_ms;
        log_info(o->logger, "enabled corruption checking", F_NS("interval", config->corrupt_check_time));
    }
    if (config->gates[GATE_COMPACT_HASH_CHECK]) {
        c->compaction_ms = ms_of(config->compact_hash_check_time);
        c->compaction_at_ms = now_ms + c->compaction_ms;
    }
    c->scan.poll_at_ms = period_next_ms(now_ms, SCAN_POLL_MS);
    c->timer = runtime_timer_new(o->runtime, fired, c);
    plan(c);
    return c;
}

void server_check_stop(struct server_check *c)
{
    if (c != NULL)
        c->stopped = true;
}

void server_check_free(struct server_check *c)
{
    if (c != NULL)
        runtime_timer_free(c->timer);
    mem_free(c);
}
