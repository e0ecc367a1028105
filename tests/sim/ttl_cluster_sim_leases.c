/* The clients of ttl_cluster_sim, and its model. */
#include "base/min.h"
#include "server/node/node_clocks.h"
#include "server/node/node_private.h"
#include "tests/sim/ttl_cluster_sim.h"

/* Beside the spread of the clocks: another machine's date gets 2 s more, the writer and the reader allow for the errors
 * of their probes, and a new date includes an election timeout. */
enum { DATE_ERROR_MS = 2000 + 2 * PROBE_ERROR_MS + TTL_ELECTION_MS };

static uint64_t ttl_ms(const struct lease *l)
{
    return (uint64_t)l->ttl_s * 1000;
}

/* --- clients ---------------------------------------------------------------------------------- */

/* A checkpoint has a millisecond less than the full TTL. */
static void promise(struct lease *l, int64_t ttl_s)
{
    l->earliest_ms = max_u64(l->earliest_ms, l->asked_ms + (uint64_t)ttl_s * 1000 - 1);
}

static void request_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct lease *l = LIST_ENTRY(request, struct lease, request);

    (void)reply;
    l->at = NULL;
    if (l->call == GRANT)
        l->state = status == STATUS_OK ? LIVE : FREE;
    if (l->call == GRANT && status == STATUS_OK)
        promise(l, l->ttl_s);
    l->has_key = l->call == PUT && status == STATUS_OK;
}

static void begin_call(struct lease *l, struct machine *m, int call)
{
    l->at = m;
    l->call = call;
    l->asked_ms = l->sim->now_ms;
    l->is_open |= call != DELETE;
}

static void propose(struct lease *l, struct machine *m, int call, enum request_kind kind, const ProtobufCMessage *body)
{
    enum status status;

    begin_call(l, m, call);
    l->request = (struct node_request){.done = request_done};
    status = ttl_member_propose(&m->member, &l->request, kind, body);
    if (status != STATUS_OK)
        request_done(&l->request, status, (struct bytes){0});
}

static void grant(struct sim *s, struct lease *l, struct machine *m)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    const uint32_t roll = draw(s, 6);

    *l = (struct lease){.sim = s, .state = GRANTING, .kind = roll < 4 ? PER_KEY : roll < 5 ? LONG : SHORT};
    l->may_be_undated = !sim_is_calm(s);
    q.id = l->id = ++s->lease_count + (l->kind == PER_KEY ? (int64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT : 0);
    q.ttl = l->ttl_s = l->kind == LONG ? LEASE_SHORT_TTL_S + 1 + draw(s, 40) : 2 + draw(s, 40);
    propose(l, m, GRANT, REQUEST_LEASE_GRANT, &q.base);
}

static void put_or_delete(struct lease *l, struct machine *m)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const bool deletes = l->has_key;

    put.key = deletion.key = pb_binary(bytes_of(&l->id, sizeof l->id));
    put.lease = l->id;
    l->has_key = false;
    if (deletes)
        propose(l, m, DELETE, REQUEST_DELETE_RANGE, &deletion.base);
    else
        propose(l, m, PUT, REQUEST_PUT, &put.base);
}

static void renewed(struct lease_call *c, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    struct lease *l = LIST_ENTRY(c, struct lease, renewal);

    l->at = NULL;
    if (status != STATUS_OK || reply->ttl == 0)
        return;
    promise(l, reply->ttl);
    CHECK(l->sim, reply->ttl == l->ttl_s || l->kind != SHORT, "a session's renewal has waited for the disk");
    l->sim->totals->cover[COVER_SHORT_RENEWAL] += reply->ttl < l->ttl_s;
}

/* It may be a leader that was replaced. */
static void renew(struct lease *l, struct machine *m)
{
    if (m->member.node->status.role != RAFT_LEADER)
        return;
    if (m->program == RUNS_ETCD && lessor_is_dated(node_lessor(m->member.node), l->id))
        lessor_set_row(node_lessor(m->member.node), l->id, 0, &(struct clock_reading){0});
    begin_call(l, m, RENEW);
    l->was_renewed = true;
    l->may_be_undated |= l->kind == LONG || !sim_is_calm(l->sim);
    l->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .id = l->id, .done = renewed};
    node_lease_call(m->member.node, &l->renewal);
}

/* A third of the leases is ever renewed, and another third keeps losing its keys. */
void leases_use(struct sim *s)
{
    const uint32_t index = draw(s, LEASES);
    struct lease *l = &s->leases[index];
    struct machine *m = &s->machines[draw(s, TTL_MEMBERS_MAX)];

    if (l->at != NULL || !m->member.is_ready)
        return;
    s->totals->work++;
    if (l->state == FREE)
        grant(s, l, m);
    else if (l->kind == PER_KEY && (!l->has_key || index % 3 == 1))
        put_or_delete(l, m);
    else if (index % 3 == 2 && s->now_ms / 20000 % 2 == index % 2)
        renew(l, m);
}

void leases_forget_calls(struct machine *m)
{
    EACH_LEASE(l, m->sim) {
        if (l->at != m)
            continue;
        if (l->call == RENEW)
            node_lease_forget(&l->renewal);
        else
            node_forget(m->member.node, &l->request);
        l->at = NULL;
        l->state = l->state == LIVE ? LIVE : FREE;
    }
}

/* --- the model -------------------------------------------------------------------------------- */

static struct lease *find(struct sim *s, int64_t id)
{
    EACH_LEASE(l, s)
        if (l->state != FREE && l->id == id)
            return l;
    return NULL;
}

/* A member that replays its log reports changes again, so only each member's own order counts. */
void leases_observe(struct ttl_member *member, const struct lease_change *change)
{
    struct machine *m = LIST_ENTRY(member, struct machine, member);
    struct sim *s = m->sim;
    struct lease *l = find(s, change->id);
    bool *has_key;

    if (l == NULL)
        return;
    has_key = &l->has_key_at[m - s->machines];
    CHECK(s, l->kind != SHORT || change->kind != LEASE_CHECKPOINTED, "something is written for a short lease");
    if (change->kind == LEASE_KEY_ATTACHED || change->kind == LEASE_KEY_DETACHED)
        *has_key = change->kind == LEASE_KEY_ATTACHED;
    if (change->kind != LEASE_REVOKED || l->is_gone)
        return;
    CHECK(s, s->now_ms >= l->earliest_ms || (l->kind == PER_KEY && !*has_key), "a lease has ended early");
    s->totals->cover[s->now_ms >= l->earliest_ms ? COVER_EXPIRED : COVER_KEYLESS]++;
    l->is_gone = true;
}

void leases_doubt_dates(struct sim *s)
{
    EACH_LEASE(l, s)
        l->may_be_undated = true;
}

/* In a calm cluster, a call has taken effect within a second. */
static void follow_time(struct sim *s, struct lease *l)
{
    const uint64_t slack_ms = l->kind == PER_KEY ? max_u64(ttl_ms(l) / 10, 1000) : 0;

    if (l->is_gone && l->at == NULL)
        l->state = FREE;
    if (l->is_open)
        l->latest_ms = s->now_ms + ttl_ms(l) + slack_ms;
    if (!sim_is_calm(s) || l->at != NULL || s->now_ms < l->asked_ms + 1000)
        return;
    l->is_open = false;
    l->may_be_undated = l->kind == SHORT || (l->kind == LONG && l->was_renewed);
}

static bool uses_dates(const struct machine *m)
{
    return node_lease_time(m->member.node).clocks.uptime_ms != 0;
}

static void take_over(struct sim *s, struct machine *m)
{
    s->totals->cover[COVER_TAKEOVER]++;
    s->term = m->member.node->status.term;
    s->calm_ms = s->led_ms = s->now_ms;
    s->may_remove_dates = false;
    if (!uses_dates(m)) {
        CHECK(s,
              m->program != RUNS_ORLOP || m->has_wrong_clock || s->is_correcting ||
                  node_has_etcd_member(m->member.node),
              "a leader with a right clock restarts the TTLs");
        leases_doubt_dates(s);
    }
    EACH_LEASE(l, s) {
        int64_t left_ms;

        l->was_renewed = l->at != NULL && l->call == RENEW;
        l->was_dated = lessor_is_dated(node_lessor(m->member.node), l->id);
        if (l->state != LIVE || !ttl_member_left_ms(&m->member, l->id, &left_ms))
            continue;
        CHECK(s, l->kind != LONG || left_ms >= LEASE_GRACE_MS, "a long lease has no grace");
        if (l->may_be_undated)
            l->latest_ms = max_u64(l->latest_ms, s->now_ms + ttl_ms(l) + TTL_ELECTION_MS);
        if (l->kind == LONG && m->step_ms != 0) /* a date from before the step is written again, with the grace */
            l->latest_ms = max_u64(l->latest_ms, s->now_ms + TTL_ELECTION_MS + LEASE_GRACE_MS);
        s->totals->cover[COVER_DATE_FOLLOWED] += (uint64_t)left_ms < ttl_ms(l);
    }
}

static void check_timer(struct sim *s, struct machine *m, struct lease *l)
{
    const uint64_t allowance_ms = TTL_ELECTION_MS + (l->kind == LONG ? LEASE_GRACE_MS : 0);
    uint64_t end_ms;
    int64_t left_ms;

    if (l->state != LIVE || !ttl_member_left_ms(&m->member, l->id, &left_ms))
        return;
    end_ms = s->now_ms + (uint64_t)left_ms;
    CHECK(s, end_ms >= l->earliest_ms, "a timer ends early");
    CHECK(s, end_ms <= max_u64(l->latest_ms + s->spread_ms + l->corrected_ms + DATE_ERROR_MS, s->led_ms + allowance_ms),
          "a timer ends late");
    if (l->kind == LONG && l->was_dated && !l->was_renewed && !s->may_remove_dates)
        CHECK(s, lessor_is_dated(node_lessor(m->member.node), l->id), "a leader removes dates that it has never used");
    if (l->may_be_undated) /* it is dated from this timer */
        l->latest_ms = max_u64(l->latest_ms, end_ms);
}

void leases_check(struct sim *s)
{
    EACH_LEASE(l, s)
        follow_time(s, l);
    EACH_MEMBER(m, s) {
        struct node *n = m->member.node;

        if (n == NULL || !node_lease_is_promoted(n) || n->status.term < s->term)
            continue;
        if (n->status.term > s->term)
            take_over(s, m);
        s->may_remove_dates |= uses_dates(m) || node_has_etcd_member(n);
        EACH_LEASE(l, s)
            check_timer(s, m, l);
    }
}
