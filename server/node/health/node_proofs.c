#include "server/node/health/node_proofs.h"

#include <stdio.h>

#include "admin/health/recent.h"
#include "admin/health/verdict.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

enum {
    LOCAL_EVERY_MS = 3000,
    REMOTE_EVERY_MS = 9500,
    LINK_EVERY_MS = 4 * 60 * 1000, /* unless a report is asked for, or the link has changed */
    RETRY_MS = 500,
    AGAIN_MS = 200,
    LONG_PAUSE_MS = 5000,         /* etcdctl's default deadline */
    SLACK_MS = 1100,              /* another part's timer fires within it, which saves an idle member a wakeup */
    LINK_TIMEOUT_EXTRA_MS = 2000, /* beyond an election timeout; a dial may take half of it */
    LARGE_BYTES = 10000,          /* more than a jumbo frame */
    MEMBERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX,
};

struct proof {
    bool busy;
    uint64_t ask_id;
    uint64_t began_ms, due_ms;   /* the last attempt, and the next one */
    uint64_t proven_ms, took_ms; /* the last one that succeeded; 0: none has */
    uint64_t trying_since_ms;    /* the first one after that; 0: there was none */
    char error[REPORT_ERROR_BYTES];
};

struct link {
    uint64_t id;
    struct proof proofs[REPORT_LINK_PROOFS];
    struct log_limit log;
};

struct proofs {
    uint64_t next_ms; /* no attempt is due before */
    bool is_regular;  /* nobody waits for that one */
    struct proof own[REPORT_OWN_PROOFS];
    uint64_t awaited_index;
    struct {
        bool is_wanted, is_running; /* a synced write */
        err_t result;               /* of that write, set on its thread */
        err_t err;
    } disk;
    struct recent delays;
    struct node *node;
    struct node_read read;
    struct lease_call renewal;
    struct link links[MEMBERS_MAX];
    size_t link_count;
};

static struct proofs *proofs_of(const struct node *n)
{
    return n->parts[PART_PROOFS];
}

/* --- attempts --------------------------------------------------------------------------------- */

static void schedule(const struct node *n, struct proof *p, uint64_t due_ms)
{
    p->due_ms = due_ms;
    proofs_of(n)->next_ms = min_u64(proofs_of(n)->next_ms, due_ms);
}

/* True: an attempt is due, and has begun. */
static bool begin(const struct node *n, struct proof *p)
{
    if (!p->busy && n->now_ms < p->due_ms)
        schedule(n, p, p->due_ms);
    if (p->busy || n->now_ms < p->due_ms)
        return false;
    p->busy = true;
    p->began_ms = n->now_ms;
    p->trying_since_ms = p->trying_since_ms ?: n->now_ms;
    return true;
}

/* `error` empty: it has succeeded. */
static void end(const struct node *n, struct proof *p, uint64_t every_ms, struct bytes error)
{
    p->busy = false;
    snprintf(p->error, sizeof p->error, "%.*s", (int)error.len, error.len == 0 ? "" : (const char *)error.data);
    schedule(n, p, p->began_ms + (error.len == 0 ? every_ms : RETRY_MS));
    if (error.len > 0)
        return;
    p->proven_ms = p->began_ms;
    p->took_ms = n->now_ms - min_u64(p->began_ms, n->now_ms);
    p->trying_since_ms = 0;
}

/* `hang`: the error of an attempt that has not ended. */
static struct report_proof describe(const struct node *n, const struct proof *p, uint64_t timeout_ms, const char *hang)
{
    const uint64_t now_ms = max_u64(node_fresh_ms(n), p->began_ms);
    struct report_proof out = {.age_ms = REPORT_UNKNOWN, .took_ms = REPORT_UNKNOWN};

    if (p->proven_ms != 0)
        out = (struct report_proof){.age_ms = (int64_t)(now_ms - p->proven_ms), .took_ms = (int64_t)p->took_ms};
    if (p->trying_since_ms != 0 && now_ms >= p->trying_since_ms + timeout_ms)
        snprintf(out.error, sizeof out.error, "%s", p->error[0] != '\0' ? p->error : hang);
    return out;
}

/* --- this member ------------------------------------------------------------------------------ */

static void end_own(const struct node *n, enum report_own_proof which, const char *error)
{
    const bool is_local = which == REPORT_WRITES || which == REPORT_CALLS;

    end(n, &proofs_of(n)->own[which], is_local ? LOCAL_EVERY_MS : REMOTE_EVERY_MS, bytes_str(error ?: ""));
}

/* A log that was cut back no longer has the awaited entry. */
static void check_writes(struct node *n)
{
    const struct proofs *all = proofs_of(n);
    const uint64_t index = min_u64(all->awaited_index, n->status.known_index);

    if (all->own[REPORT_WRITES].busy && !all->disk.is_running && kv_view_applied_index(n->view) >= index &&
        n->status.persisted >= index)
        end_own(n, REPORT_WRITES, all->disk.err == OK ? NULL : err_text(all->disk.err));
}

const char *node_disk_problem(const struct node *n)
{
    const err_t err = proofs_of(n)->disk.err;

    return err == OK || err_passes(err) ? NULL : err_text(err);
}

err_t node_shortage(const struct node *n)
{
    return node_disk(n).shortage ?: err_passes(proofs_of(n)->disk.err) ? proofs_of(n)->disk.err : OK;
}

static void write_to_disk(void *ctx)
{
    struct proofs *all = ctx;

    all->disk.result = all->node->o.probe_disk(all->node->o.ctx, true);
}

static void written_to_disk(void *ctx)
{
    struct proofs *all = ctx;

    all->disk.is_running = false;
    all->disk.err = all->disk.result;
    check_writes(all->node);
}

static void probe_disk(struct node *n)
{
    struct proofs *all = proofs_of(n);

    all->disk.is_running = all->disk.is_wanted || all->disk.err != OK;
    all->disk.is_wanted = false;
    if (all->disk.is_running)
        node_call_aside(n, write_to_disk, written_to_disk, all);
    else
        all->disk.err = n->o.probe_disk(n->o.ctx, false);
}

static const char *what_writes_await(const struct node *n)
{
    const uint64_t index = proofs_of(n)->awaited_index;

    if (n->status.last_index < index)
        return "the leader's entries do not arrive";
    if (n->status.persisted < index || proofs_of(n)->disk.is_running)
        return "this member's disk has not stored them";
    return n->status.commit < index ? "no quorum has stored them" : "this member has not applied them";
}

static void read_done(struct node_read *read, enum status status)
{
    end_own(LIST_ENTRY(read, struct proofs, read)->node, REPORT_READS,
            status == STATUS_OK ? NULL : status_text(status));
}

static void renewal_done(struct lease_call *call, enum status status, Etcdserverpb__LeaseTimeToLiveResponse *reply)
{
    (void)reply;
    end_own(call->node, REPORT_LEASES, status == STATUS_OK ? NULL : status_text(status));
}

static void prove_own(struct node *n)
{
    struct proofs *all = proofs_of(n);

    if (begin(n, &all->own[REPORT_WRITES])) {
        all->awaited_index = n->status.known_index;
        if (n->o.probe_disk != NULL)
            probe_disk(n);
        check_writes(n);
    }
    if (begin(n, &all->own[REPORT_READS])) {
        if (node_reads_now(n))
            end_own(n, REPORT_READS, NULL);
        else
            node_read(n, &all->read);
    }
    if (begin(n, &all->own[REPORT_LEASES]))
        node_lease_call(n, &all->renewal);
    if (begin(n, &all->own[REPORT_CALLS]))
        end_own(n, REPORT_CALLS, n->o.refuses_clients == NULL ? NULL : n->o.refuses_clients(n->o.ctx));
}

struct report_proof node_own_proof(const struct node *n, enum report_own_proof which)
{
    return describe(n, &proofs_of(n)->own[which], n->o.request_timeout_ms,
                    which == REPORT_WRITES ? what_writes_await(n) : status_text(STATUS_TIMEOUT));
}

/* A wait for an ordinary election, or for this member to catch up after its start, says nothing about its service now.
 * A longer time without a leader counts once. */
void node_proofs_note_wait(struct node *n, uint64_t arrived_ms)
{
    struct recent *delays = &proofs_of(n)->delays;

    if (n->now_ms < arrived_ms + VERDICT_SLOW_MS || n->life != LIFE_READY)
        return;
    if (n->status.leader != 0 && arrived_ms >= max_u64(n->leader_since_ms, delays->last_ms))
        recent_add(delays, n->now_ms, 1);
    else if (n->status.leader == 0 && n->now_ms >= n->leader_lost_ms + 2 * (uint64_t)n->o.raft.election_ms)
        recent_add(delays, n->now_ms, delays->last_ms <= n->leader_lost_ms);
}

void node_proofs_note_pause(struct node *n, uint64_t now_ms, uint64_t paused_ms)
{
    if (paused_ms >= LONG_PAUSE_MS)
        recent_add(&proofs_of(n)->delays, now_ms, 1);
}

struct report_recent node_delays(const struct node *n)
{
    return recent_report(&proofs_of(n)->delays, node_fresh_ms(n));
}

/* Each leader gets a whole timeout. */
static void leader_changed(struct node *n)
{
    proofs_of(n)->is_regular = false;
    for (struct proof *p = proofs_of(n)->own; p < proofs_of(n)->own + REPORT_OWN_PROOFS; p++) {
        p->began_ms = n->now_ms;
        p->trying_since_ms = p->busy ? n->now_ms : 0;
        schedule(n, p, n->now_ms);
    }
}

/* --- links ------------------------------------------------------------------------------------ */

static uint64_t link_timeout_ms(const struct node *n)
{
    return n->o.raft.election_ms + LINK_TIMEOUT_EXTRA_MS;
}

static struct link *find_link(const struct node *n, uint64_t id)
{
    struct proofs *all = proofs_of(n);

    for (struct link *l = all->links; l < all->links + all->link_count; l++)
        if (l->id == id)
            return l;
    return NULL;
}

static void follow_membership(const struct node *n)
{
    struct proofs *all = proofs_of(n);
    size_t kept = 0;

    for (size_t i = 0; i < all->link_count; i++)
        if (cluster_info_member(n->cluster, all->links[i].id) != NULL)
            all->links[kept++] = all->links[i];
    all->link_count = kept;
    for (size_t i = 0; i < n->cluster->member_count && all->link_count < MEMBERS_MAX; i++) {
        const uint64_t id = n->cluster->members[i].id;

        if (id != n->o.member_id && find_link(n, id) == NULL)
            all->links[all->link_count++] = (struct link){.id = id};
    }
}

/* A link may be the cause. */
static bool has_trouble(const struct node *n)
{
    for (const struct proof *p = proofs_of(n)->own; p < proofs_of(n)->own + REPORT_OWN_PROOFS; p++)
        if (p->trying_since_ms != 0 && n->now_ms >= p->trying_since_ms + RETRY_MS)
            return true;
    return n->status.leader == 0;
}

static void prove_link(struct node *n, struct link *l, enum report_link_proof which)
{
    static const uint8_t large[LARGE_BYTES];
    const bool dials = which == REPORT_DIAL;
    struct proof *p = &l->proofs[which];
    const bool was_disconnected = node_connected_ms(n, l->id) < n->now_ms - p->proven_ms;

    if (was_disconnected || has_trouble(n))
        p->due_ms = min_u64(p->due_ms, p->began_ms + LOCAL_EVERY_MS);
    if (!begin(n, p))
        return;
    p->ask_id = node_next_ask(n);
    n->o.ask(n->o.ctx, l->id, p->ask_id, dials && !MUTANT(PROOF_NEVER_DIALS) ? ASK_LINK_DIAL : ASK_LINK_MESSAGES,
             bytes_of(large, dials || MUTANT(PROOF_IN_ONE_PACKET) ? 0 : sizeof large), link_timeout_ms(n));
}

struct report_proof node_link_proof(const struct node *n, uint64_t member, enum report_link_proof which)
{
    const struct link *l = find_link(n, member);

    return describe(n, l == NULL ? &(const struct proof){0} : &l->proofs[which], link_timeout_ms(n), "no response");
}

/* The transport logs the links that are down. These look fine to it. */
static void log_link(const struct node *n, struct link *l, enum report_link_proof which)
{
    const struct report_proof proof = node_link_proof(n, l->id, which);

    if (proof.error[0] == '\0' || node_connected_ms(n, l->id) < 2 * link_timeout_ms(n) ||
        !log_limit_take(&l->log, n->now_ms))
        return;
    log_warn(n->o.logger,
             which == REPORT_DIAL ? "cannot open a new connection to a connected member, so neither can restart; check "
                                    "name resolution, the peer certificates and the firewalls"
                                  : "the link to a connected member loses messages; check the MTU and the firewalls",
             F_ID("remote-peer-id", l->id), F_STR("error", proof.error));
}

/* Such a member can follow and read. But a leader that depends on it would step down, and confirm no lease. */
static bool is_too_slow(const struct node *n, const struct proof *p)
{
    return node_fresh_ms(n) + n->o.raft.heartbeat_ms > p->began_ms + n->o.raft.election_ms &&
           !MUTANT(PROOF_AT_ANY_SPEED);
}

static void end_link(const struct node *n, struct link *l, enum report_link_proof which, int http_status,
                     struct bytes body)
{
    struct bytes error = {0};

    if (http_status != 200)
        error = body.len > 0 ? body : BYTES_LIT("no response");
    else if (which != REPORT_DIAL && is_too_slow(n, &l->proofs[which]))
        error = BYTES_LIT("a round trip is too slow for --election-timeout");
    end(n, &l->proofs[which], LINK_EVERY_MS, error);
    log_link(n, l, which);
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct proofs *all = proofs_of(n);

    for (struct link *l = all->links; l < all->links + all->link_count; l++)
        for (enum report_link_proof which = 0; which < REPORT_LINK_PROOFS; which++)
            if (l->proofs[which].ask_id == ask_id) {
                end_link(n, l, which, http_status, body);
                return true;
            }
    return false;
}

/* --- the part --------------------------------------------------------------------------------- */

static void limit_age(const struct node *n, struct proof *proofs, size_t count, uint64_t age_ms)
{
    for (struct proof *p = proofs; p < proofs + count; p++)
        schedule(n, p, min_u64(p->due_ms, p->began_ms + age_ms));
}

static void limit_ages(const struct node *n, uint64_t age_ms)
{
    struct proofs *all = proofs_of(n);

    all->is_regular = false;
    limit_age(n, all->own, REPORT_OWN_PROOFS, age_ms);
    for (size_t i = 0; i < all->link_count; i++)
        limit_age(n, all->links[i].proofs, REPORT_LINK_PROOFS, age_ms);
}

void node_proofs_hurry(struct node *n)
{
    limit_ages(n, AGAIN_MS);
}

void node_keep_proofs_fresh(struct node *n)
{
    limit_ages(n, REMOTE_EVERY_MS);
}

void node_prove_again(struct node *n)
{
    proofs_of(n)->disk.is_wanted = true;
    node_proofs_hurry(n);
}

/* An attempt can become due after this part's timeout, when a later part ends the one before. */
static uint64_t deadline_ms(const struct node *n)
{
    const struct proofs *all = proofs_of(n);

    if (n->life != LIFE_READY)
        return UINT64_MAX;
    return max_u64(all->next_ms + (all->is_regular ? SLACK_MS : 0), n->now_ms + 1);
}

static void timeout(struct node *n)
{
    struct proofs *all = proofs_of(n);

    if (n->life != LIFE_READY || n->now_ms < all->next_ms)
        return;
    all->next_ms = n->now_ms + LOCAL_EVERY_MS;
    all->is_regular = true;
    if (n->status.leader != 0)
        prove_own(n);
    follow_membership(n);
    for (size_t i = 0; i < all->link_count; i++)
        for (enum report_link_proof which = 0; which < REPORT_LINK_PROOFS; which++)
            prove_link(n, &all->links[i], which);
}

static void init(struct node *n, const struct applied_run *first)
{
    struct proofs *all = proofs_of(n);

    (void)first;
    all->node = n;
    all->read.done = read_done;
    all->renewal = (struct lease_call){.kind = ASK_LEASE_RENEW, .done = renewal_done}; /* no lease has the ID 0 */
}

static void applied(struct node *n, const struct applied_run *run)
{
    check_writes(n);
    if (run->cluster == NULL)
        return;
    node_keep_proofs_fresh(n); /* a peer URL may have changed */
    proofs_of(n)->next_ms = n->now_ms;
}

const struct node_part node_proofs_part = {
    .bytes = sizeof(struct proofs),
    .init = init,
    .turn = check_writes, /* the sync may come after the apply */
    .applied = applied,
    .timeout = timeout,
    .deadline_ms = deadline_ms,
    .leader_changed = leader_changed,
    .answered = answered,
};
