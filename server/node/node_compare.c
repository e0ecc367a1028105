#include "server/node/node_compare.h"

#include <assert.h>

#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

enum {
    ROUND_EVERY_MS = 10000,
    IDLE_EVERY_MS = 30000, /* while nothing is applied */
    RETRY_MS = 500,        /* doubled up to ROUND_EVERY_MS while a member is not verified */
    ASK_TIMEOUT_MS = 5000,
    AGREEMENT_LASTS_MS = 35000, /* a round under load may find no common index */
    SCAN_MISSES_MAX = 3,        /* scans without a result, after which the last result is dropped */
    RING_MARKS = 64,
    MARK_BYTES = 8 * (1 + STATE_DIGEST_COUNT),
    HEAD_BYTES = 8, /* of an answer: kv_view_chain_from() */
    MEMBERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX,
};

/* An answer's mark at this index, which no log reaches, has kv_view_load_digest() as the digest of the records. */
#define LOAD_INDEX UINT64_MAX

struct ring {
    struct state_mark marks[RING_MARKS]; /* unused ones have index 0 */
    size_t count;                        /* ever added */
};

struct other {
    uint64_t id, ask_id; /* ask_id 0: no question is open */
    struct buf marks;    /* of the round under way, encoded */
    bool answers, has_marks;
    int64_t chain_from;
    uint64_t load_digest; /* 0: unknown */
    uint64_t agreed_until_ms;
    bool differs, passwords_differ; /* by its marks */
    enum scan_result scan;
    unsigned scan_misses;
};

struct compare {
    /* An idle cluster has the end of the last run in common, a busy one the multiples of STATE_MARK_EVERY. */
    struct ring run_ends, multiples;
    uint64_t next_ms, retry_ms;
    uint64_t asked_index; /* applied when the last round began */
    bool undecided;       /* the last round found a difference and no majority */
    struct own_request alarm;
    struct other others[MEMBERS_MAX];
    size_t other_count;
};

static struct compare *compare_of(const struct node *n)
{
    return n->parts[PART_COMPARE];
}

static struct other *find_other(const struct node *n, uint64_t id)
{
    struct compare *c = compare_of(n);

    for (size_t i = 0; i < c->other_count; i++)
        if (c->others[i].id == id)
            return &c->others[i];
    return NULL;
}

/* --- our own marks ---------------------------------------------------------------------------- */

static void ring_add(struct ring *r, const struct state_mark *m)
{
    if (m->index != 0)
        r->marks[r->count++ % RING_MARKS] = *m;
}

static void applied(struct node *n, const struct applied_run *run)
{
    ring_add(&compare_of(n)->run_ends, &run->end_mark);
    ring_add(&compare_of(n)->multiples, &run->multiple_mark);
}

/* `i` below 2 * RING_MARKS. */
static const struct state_mark *own_mark(const struct compare *c, size_t i)
{
    return i < RING_MARKS ? &c->run_ends.marks[i] : &c->multiples.marks[i - RING_MARKS];
}

static void append_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[8];

    be64_encode(bytes, number);
    buf_append(out, bytes, sizeof bytes);
}

/* A member that is back need not wait for our next regular round. */
static void note_caller(struct node *n, uint64_t caller)
{
    struct compare *c = compare_of(n);
    const struct other *o = find_other(n, caller);

    if (o != NULL && !(o->answers && o->has_marks)) {
        c->retry_ms = c->asked_index = 0;
        c->next_ms = min_u64(c->next_ms, n->now_ms + RETRY_MS);
    }
}

/* Until the member has applied an entry of its own, its data may be of another history, which it is about to give up. */
static bool refuses_until_ready(const struct node *n, struct node_asked *a)
{
    if (MUTANT(UNREADY_COMPARED))
        return false;
    if (n->life != LIFE_READY)
        a->done(a, 503, BYTES_LIT("the member is not ready"));
    return n->life != LIFE_READY;
}

/* Older releases accept no more marks than the rings hold, so the one of the load replaces the oldest multiple. */
void node_compare_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    const struct state_mark load = {.index = LOAD_INDEX, .digests[STATE_RECORDS] = kv_view_load_digest(n->view)};
    const size_t oldest = RING_MARKS + compare_of(n)->multiples.count % RING_MARKS;
    const uint64_t caller = body.len == 8 ? be64_decode(body.data) : 0;
    struct buf out = {0};

    if (refuses_until_ready(n, a))
        return;
    /* This may be a restored sole voter, whose entries differ from the caller's without any corruption. */
    if (caller != 0 && cluster_info_member(n->cluster, caller) == NULL && !MUTANT(STRANGER_COMPARED)) {
        a->done(a, 503, BYTES_LIT("unknown member"));
        return;
    }
    note_caller(n, caller);
    append_number(&out, (uint64_t)kv_view_chain_from(n->view));
    for (size_t i = 0; i < (size_t)2 * RING_MARKS; i++) {
        const struct state_mark *m =
            i == oldest && load.digests[STATE_RECORDS] != 0 ? &load : own_mark(compare_of(n), i);
        if (m->index == 0)
            continue;
        append_number(&out, m->index);
        for (size_t d = 0; d < STATE_DIGEST_COUNT; d++)
            append_number(&out, m->digests[d]);
    }
    a->done(a, 200, buf_bytes(&out));
    buf_deinit(&out);
}

/* --- results ---------------------------------------------------------------------------------- */

static enum scan_need scan_need_of(const struct node *n, const struct other *o)
{
    const bool same_start = o->has_marks && o->chain_from == kv_view_chain_from(n->view);
    const bool same_load =
        o->chain_from == 0 || (o->load_digest != 0 && o->load_digest == kv_view_load_digest(n->view));

    if (!o->answers || (same_start && same_load && o->scan != SCAN_DIFFERENT))
        return SCAN_NOT_NEEDED;
    if (o->scan != SCAN_EQUAL)
        return SCAN_SOON;
    return same_start ? SCAN_NOT_NEEDED : SCAN_PERIODICALLY;
}

enum scan_need node_scan_need(const struct node *n)
{
    const struct compare *c = compare_of(n);
    enum scan_need most = SCAN_NOT_NEEDED;

    for (size_t i = 0; i < c->other_count; i++) {
        const enum scan_need need = scan_need_of(n, &c->others[i]);
        most = need > most ? need : most;
    }
    return most;
}

void node_scanned(struct node *n, uint64_t member, enum scan_result result)
{
    struct other *o = find_other(n, member);

    if (o == NULL)
        return;
    o->scan_misses = result == SCAN_NO_RESULT ? o->scan_misses + 1 : 0;
    if (result != SCAN_NO_RESULT || (o->scan_misses >= SCAN_MISSES_MAX && scan_need_of(n, o) == SCAN_PERIODICALLY))
        o->scan = result;
}

enum consistency node_consistency(const struct node *n, uint64_t member)
{
    const struct other *o = find_other(n, member);

    if (o == NULL || !o->answers)
        return CONSISTENCY_UNKNOWN;
    if (o->differs || o->scan == SCAN_DIFFERENT)
        return CONSISTENCY_DIFFERENT;
    if (scan_need_of(n, o) == SCAN_SOON || (o->has_marks && n->now_ms >= o->agreed_until_ms))
        return CONSISTENCY_UNKNOWN;
    return o->has_marks && !o->passwords_differ ? CONSISTENCY_VERIFIED : CONSISTENCY_PARTIAL;
}

void node_raise_corrupt(struct node *n, uint64_t member, int64_t rev)
{
    Etcdserverpb__AlarmRequest q = ETCDSERVERPB__ALARM_REQUEST__INIT;

    for (size_t i = 0; i < n->cluster->alarm_count; i++)
        if (n->cluster->alarms[i].type == ALARM_CORRUPT && n->cluster->alarms[i].member_id == member)
            return;
    log_error(n->o.logger, "members differ: found data inconsistency", F_ID("remote-peer-id", member),
              F_INT("revision", rev));
    q.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    q.memberid = member;
    q.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    node_propose_own(n, &compare_of(n)->alarm, REQUEST_ALARM, &q.base);
}

/* --- comparing -------------------------------------------------------------------------------- */

/* False: the member has no such digest at this index, or none that can be compared with ours. */
static bool digest_at(const struct node *n, const struct other *o, uint64_t index, enum state_digest d, uint64_t *out)
{
    if (d == STATE_RECORDS && o->chain_from != kv_view_chain_from(n->view))
        return false;
    for (size_t at = 0; at < o->marks.len; at += MARK_BYTES) {
        if (be64_decode(o->marks.data + at) == index) {
            *out = be64_decode(o->marks.data + at + 8 * (1 + (size_t)d));
            return true;
        }
    }
    return false;
}

struct vote { /* one digest at one index, of all members that have it; ours first */
    uint64_t ids[1 + MEMBERS_MAX], digests[1 + MEMBERS_MAX];
    size_t count;
};

static struct vote vote_on(const struct node *n, const struct state_mark *own, enum state_digest d)
{
    const struct compare *c = compare_of(n);
    struct vote v = {.ids = {n->o.member_id}, .digests = {own->digests[d]}, .count = 1};

    for (size_t i = 0; i < c->other_count; i++)
        if (digest_at(n, &c->others[i], own->index, d, &v.digests[v.count]))
            v.ids[v.count++] = c->others[i].id;
    return v;
}

static size_t votes_like(const struct vote *v, size_t i)
{
    size_t like = 0;

    for (size_t k = 0; k < v->count; k++)
        like += v->digests[k] == v->digests[i];
    return like;
}

/* The vote with a difference in which most members take part; count 0: there is none. */
static struct vote find_difference(const struct node *n)
{
    struct vote widest = {0};

    for (size_t i = 0; i < (size_t)2 * RING_MARKS; i++) {
        const struct state_mark *own = own_mark(compare_of(n), i);
        for (enum state_digest d = 0; own->index != 0 && d < STATE_PASSWORDS; d++) {
            const struct vote v = vote_on(n, own, d);
            if (v.count > widest.count && votes_like(&v, 0) < v.count)
                widest = v;
        }
    }
    return widest;
}

/* Without a majority, members that are missing from the vote get one more round to decide it. */
static void raise_alarms(struct node *n)
{
    struct compare *c = compare_of(n);
    const struct vote v = find_difference(n);
    const bool waited = c->undecided;
    bool decided = false;

    for (size_t i = 0; i < v.count; i++)
        decided = decided || 2 * votes_like(&v, i) > v.count;
    for (size_t i = 0; i < v.count && decided; i++)
        if (2 * votes_like(&v, i) <= v.count)
            node_raise_corrupt(n, v.ids[i], kv_view_revision(n->view));
    c->undecided = v.count > 0 && !decided;
    if (c->undecided && (waited || v.count > c->other_count))
        node_raise_corrupt(n, 0, kv_view_revision(n->view));
}

static void log_difference(const struct node *n, const struct other *o, unsigned digests)
{
    static const char *const names[] = {[STATE_REVISIONS] = "revisions",
                                        [STATE_RECORDS] = "keys",
                                        [STATE_LEASES] = "leases",
                                        [STATE_USERS] = "users and roles"};

    for (enum state_digest d = 0; d < STATE_PASSWORDS && !o->differs; d++)
        if ((digests >> d & 1) != 0)
            log_error(n->o.logger, "consistency check: another member has different data",
                      F_ID("remote-peer-id", o->id), F_STR("data", names[d]));
    if (digests == 1U << STATE_PASSWORDS && !o->passwords_differ)
        log_warn(n->o.logger,
                 "consistency check: another member has different password hashes; set each password again",
                 F_ID("remote-peer-id", o->id));
}

static void judge(const struct node *n, struct other *o)
{
    unsigned different = 0; /* bit set of enum state_digest */
    bool compared = false;

    for (size_t i = 0; i < (size_t)2 * RING_MARKS; i++) {
        const struct state_mark *own = own_mark(compare_of(n), i);
        for (enum state_digest d = 0; own->index != 0 && d < STATE_DIGEST_COUNT; d++) {
            uint64_t digest;
            if (!digest_at(n, o, own->index, d, &digest))
                continue;
            compared = true;
            different |= (unsigned)(digest != own->digests[d]) << d;
        }
    }
    if (!compared)
        return;
    log_difference(n, o, different);
    o->passwords_differ = (different >> STATE_PASSWORDS & 1) != 0;
    o->differs = (different & ~(1U << STATE_PASSWORDS)) != 0;
    o->agreed_until_ms = n->now_ms + AGREEMENT_LASTS_MS;
}

/* --- rounds ----------------------------------------------------------------------------------- */

static void end_round(struct node *n)
{
    struct compare *c = compare_of(n);
    bool settled = true;

    for (size_t i = 0; i < c->other_count; i++)
        judge(n, &c->others[i]);
    if (n->life == LIFE_READY)
        raise_alarms(n);
    for (size_t i = 0; i < c->other_count; i++) {
        struct other *o = &c->others[i];
        settled = settled && o->answers && !o->differs && (!o->has_marks || n->now_ms < o->agreed_until_ms);
        buf_deinit(&o->marks);
    }
    c->retry_ms = settled ? 0 : min_u64(c->retry_ms == 0 ? RETRY_MS : 2 * c->retry_ms, ROUND_EVERY_MS);
    c->next_ms = n->now_ms + (settled ? ROUND_EVERY_MS : c->retry_ms);
}

/* etcd answers 404. Results about another program or another store are dropped. */
static void take_answer(const struct node *n, struct other *o, int http_status, struct bytes body)
{
    const bool has_marks = http_status == 200 && body.len % MARK_BYTES == HEAD_BYTES &&
                           body.len <= HEAD_BYTES + (size_t)2 * RING_MARKS * MARK_BYTES;
    const int64_t chain_from = has_marks ? (int64_t)be64_decode(body.data) : 0;

    o->ask_id = 0;
    o->answers = has_marks || http_status == 404;
    if (o->answers && (has_marks != o->has_marks || chain_from != o->chain_from))
        *o = (struct other){.id = o->id, .answers = true, .has_marks = has_marks, .chain_from = chain_from};
    if (has_marks && body.len > HEAD_BYTES)
        buf_append(&o->marks, body.data + HEAD_BYTES, body.len - HEAD_BYTES);
    if (has_marks && !digest_at(n, o, LOAD_INDEX, STATE_RECORDS, &o->load_digest))
        o->load_digest = 0;
}

static bool round_is_open(const struct compare *c)
{
    for (size_t i = 0; i < c->other_count; i++)
        if (c->others[i].ask_id != 0)
            return true;
    return false;
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct compare *c = compare_of(n);

    for (size_t i = 0; i < c->other_count; i++) {
        if (c->others[i].ask_id != ask_id)
            continue;
        take_answer(n, &c->others[i], http_status, body);
        if (!round_is_open(c))
            end_round(n);
        return true;
    }
    return false;
}

/* True: a member is new. */
static bool follow_membership(struct node *n)
{
    struct compare *c = compare_of(n);
    size_t kept = 0;

    for (size_t i = 0; i < c->other_count; i++)
        if (cluster_info_member(n->cluster, c->others[i].id) != NULL)
            c->others[kept++] = c->others[i];
    c->other_count = kept;
    for (size_t i = 0; i < n->cluster->member_count && c->other_count < MEMBERS_MAX; i++) {
        const uint64_t id = n->cluster->members[i].id;
        if (id != n->o.member_id && find_other(n, id) == NULL)
            c->others[c->other_count++] = (struct other){.id = id};
    }
    return c->other_count > kept;
}

static uint64_t due_ms(const struct node *n)
{
    const struct compare *c = compare_of(n);
    const bool is_idle = c->retry_ms == 0 && c->asked_index == kv_view_applied_index(n->view);

    return c->next_ms + (is_idle ? IDLE_EVERY_MS - ROUND_EVERY_MS : 0);
}

static void timeout(struct node *n)
{
    struct compare *c = compare_of(n);
    uint8_t own[8];

    if (n->life != LIFE_READY || round_is_open(c) || (!follow_membership(n) && n->now_ms < due_ms(n)))
        return;
    c->asked_index = kv_view_applied_index(n->view);
    be64_encode(own, n->o.member_id);
    for (size_t i = 0; i < c->other_count; i++)
        c->others[i].ask_id = node_next_ask(n);
    for (size_t i = 0; i < c->other_count; i++)
        n->o.ask(n->o.ctx, c->others[i].id, c->others[i].ask_id, ASK_MARKS, bytes_of(own, sizeof own), ASK_TIMEOUT_MS);
}

static void deinit(struct node *n)
{
    struct compare *c = compare_of(n);

    for (size_t i = 0; i < c->other_count; i++)
        buf_deinit(&c->others[i].marks);
}

static void check(const struct node *n)
{
    const struct compare *c = compare_of(n);

    assert(c->other_count <= MEMBERS_MAX);
    for (size_t i = 0; i < c->other_count; i++)
        assert(c->others[i].marks.len % MARK_BYTES == 0 && (c->others[i].marks.len == 0 || round_is_open(c)));
}

const struct node_part node_compare_part = {
    .bytes = sizeof(struct compare),
    .init = applied,
    .applied = applied,
    .timeout = timeout,
    .answered = answered,
    .deinit = deinit,
    .check = check,
};
