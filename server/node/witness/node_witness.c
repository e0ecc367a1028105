#include "server/node/witness/node_witness.h"

#include <stdio.h>

#include "base/mutant.h"
#include "base/prng.h"
#include "server/apply/conf_change.h"
#include "server/node/node_private.h"

enum { RETRY_ELECTIONS = 5, ERROR_BYTES = 512 };

struct witness_part {
    struct witness_call call, held; /* under way; Raft's, which waits for it */
    struct prng ids;
    uint64_t create_at_ms, retire_at_ms;
    uint64_t lacks_since_ms; /* follower_lacks_witness() */
    uint64_t responded_ms;   /* 0: never */
    struct node_request proposal;
    bool proposing;
    char error[ERROR_BYTES]; /* of the last call */
    bool logged_one_copy, logged_ready;
    struct log_limit problem_log, wait_log;
};

static struct witness_part *part_of(const struct node *n)
{
    return n->parts[PART_WITNESS];
}

static uint64_t other_voter(const struct node *n)
{
    return n->conf.voters[n->conf.voters[0] == n->o.member_id];
}

bool node_needs_witness(const struct node *n)
{
    return n->o.call_witness != NULL && n->conf.voter_count == 2 &&
           (n->conf.voters[0] == n->o.member_id || n->conf.voters[1] == n->o.member_id);
}

uint64_t node_witness_responded_ms(const struct node *n)
{
    return part_of(n)->responded_ms;
}

static bool store_is_shared(const struct node *n)
{
    return n->status.witness.shared || MUTANT(WITNESS_NOT_SHARED);
}

static const char *why_not_set_up(const struct node *n)
{
    if (node_connected_ms(n, other_voter(n)) == 0 || !node_members_know(n, CAPABILITY_WITNESS) || store_is_shared(n))
        return "it is not set up yet: every member must be running with --witness";
    return "it is not set up yet, because the other member has written nothing to it: either that member cannot reach "
           "it, or --witness names different stores on the two members";
}

const char *node_witness_problem(const struct node *n)
{
    const struct raft_witness_status *s = &n->status.witness;

    if (!node_needs_witness(n))
        return NULL;
    if (s->state == WITNESS_READY && s->outdated)
        return "it shows writes that this member lacks, so this member's disk was rolled back";
    if (s->state == WITNESS_READY)
        return node_connected_ms(n, other_voter(n)) > 0 && !node_member_knows(n, other_voter(n), CAPABILITY_WITNESS)
                   ? "the other member runs without --witness"
                   : NULL;
    if (part_of(n)->error[0] != '\0')
        return part_of(n)->error;
    if (s->state == WITNESS_LOST)
        return "it is ahead of this member's data. It is set up again when both members run";
    return n->conf.witness == 0 ? why_not_set_up(n) : "it has not responded yet";
}

/* --- calls ------------------------------------------------------------------------------------ */

static uint32_t own_address(const struct node *n)
{
    const struct member_info *self = cluster_info_member(n->cluster, n->o.member_id);

    return witness_address(self != NULL && self->peer_url_count > 0 ? self->peer_urls[0] : "");
}

void node_witness_call(struct node *n, const struct witness_call *call)
{
    struct witness_part *w = part_of(n);

    if (node_calls_witness(n) || n->life == LIFE_UNTRUSTED) { /* it may be a copy of a running member */
        w->held = *call;
        return;
    }
    w->call = *call;
    w->call.address = own_address(n);
    n->o.call_witness(n->o.ctx, &w->call);
}

bool node_calls_witness(const struct node *n)
{
    return part_of(n)->call.op != WITNESS_NO_CALL;
}

void node_store_last_pulse(struct node *n)
{
    (void)!node_try_step(n, &(struct raft_event){.type = RAFT_STOPPING, .now_ms = n->now_ms});
}

static void make_held_call(struct node *n)
{
    const struct witness_call held = part_of(n)->held;

    part_of(n)->held.op = WITNESS_NO_CALL;
    if (held.op != WITNESS_NO_CALL)
        node_witness_call(n, &held);
}

static void proposal_done(struct node_request *r, enum status status, struct bytes reply)
{
    struct witness_part *w = LIST_ENTRY(r, struct witness_part, proposal);

    (void)reply;
    w->proposing = false;
    if (status == STATUS_OK)
        w->create_at_ms = 0;
}

static uint64_t retry_ms(const struct node *n)
{
    return (uint64_t)RETRY_ELECTIONS * n->o.raft.election_ms;
}

/* Only the leader replaces a lost witness, or two members with different stores would do so in turn for ever. */
static bool leader_wants_witness(const struct node *n)
{
    const bool lost = n->status.witness.state == WITNESS_LOST && !MUTANT(WITNESS_NOT_RENEWED);
    struct raft_peer_status peer;

    return (n->conf.witness == 0 || lost) && n->status.term_committed && node_peer_status(n, other_voter(n), &peer) &&
           peer.state == RAFT_REPLICATE;
}

/* It has applied the entry under an older release, or received a snapshot in etcd's format. */
static bool follower_lacks_witness(const struct node *n)
{
    return node_needs_witness(n) && n->conf.witness == 0 && n->life == LIFE_READY && n->status.leader == other_voter(n);
}

static bool may_set_up(const struct node *n)
{
    const bool overdue = follower_lacks_witness(n) && n->now_ms >= part_of(n)->lacks_since_ms + 2 * retry_ms(n);

    return node_needs_witness(n) && (leader_wants_witness(n) || overdue) && node_connected_ms(n, other_voter(n)) > 0 &&
           node_members_know(n, CAPABILITY_WITNESS) && store_is_shared(n);
}

/* Raft drops the entry silently while another change is pending, so each attempt replaces the last. */
static void propose(struct node *n, uint64_t id)
{
    struct witness_part *w = part_of(n);
    uint8_t context[CONF_CHANGE_WITNESS_BYTES];
    Raftpb__ConfChange change = conf_change_of_witness(id, context);

    if (w->proposing)
        node_forget(n, &w->proposal);
    w->proposal = (struct node_request){.done = proposal_done};
    w->proposing = node_propose_conf(n, &w->proposal, &change) == STATUS_OK;
}

static void own_call_done(struct node *n, const struct witness_call *call, bool ok)
{
    struct witness_part *w = part_of(n);

    if (call->op == WITNESS_RETIRE) {
        w->retire_at_ms = n->now_ms + retry_ms(n);
        return;
    }
    w->create_at_ms = n->now_ms + retry_ms(n);
    if (ok && may_set_up(n))
        propose(n, call->witness);
}

void node_witness_done(struct node *n, const struct witness_result *result, const char *error)
{
    struct witness_part *w = part_of(n);
    const struct witness_call call = w->call;

    w->call.op = WITNESS_NO_CALL;
    w->responded_ms = result->state == WITNESS_READY ? n->now_ms : w->responded_ms;
    snprintf(w->error, sizeof w->error, "%s", result->state == WITNESS_READY ? "" : error);
    make_held_call(n);
    if (call.op == WITNESS_READ || call.op == WITNESS_WRITE)
        node_step(n, &(struct raft_event){.type = RAFT_WITNESSED, .now_ms = n->now_ms, .witnessed = result});
    else
        own_call_done(n, &call, result->state == WITNESS_READY);
}

/* Data that names no witness may be restored from a cluster that had one. Of two voters, the probes retire that.
 * A retirement is repeated for as long as there is no witness, because it also succeeds on an empty mount point. */
static void maintain(struct node *n)
{
    struct witness_part *w = part_of(n);
    const uint64_t retired = n->cluster->retired_witness;

    if (!follower_lacks_witness(n))
        w->lacks_since_ms = n->now_ms;
    if (node_calls_witness(n))
        return;
    if (n->now_ms >= w->create_at_ms && may_set_up(n))
        node_witness_call(n, &(struct witness_call){.op = WITNESS_CREATE, .witness = prng_next(&w->ids) | 1});
    else if (n->now_ms >= w->retire_at_ms && (retired != 0 || (n->life == LIFE_READY && n->conf.voter_count != 2)))
        node_witness_call(n, &(struct witness_call){.op = WITNESS_RETIRE, .witness = retired});
}

/* --- the log ---------------------------------------------------------------------------------- */

static void log_copies(const struct node *n)
{
    struct witness_part *w = part_of(n);
    const bool one_copy = n->status.witness.claimed;

    if (one_copy && !w->logged_one_copy)
        log_warn(n->o.logger, "continuing with the witness's vote: writes are stored on this member only",
                 F_ID("remote-peer-id", other_voter(n)), F_UINT("term", n->status.term));
    if (!one_copy && w->logged_one_copy && n->status.role == RAFT_LEADER && n->conf.witness != 0 &&
        node_connected_ms(n, other_voter(n)) > 0)
        log_info(n->o.logger, "the other member has caught up: writes are stored on both members again",
                 F_ID("remote-peer-id", other_voter(n)));
    w->logged_one_copy = one_copy;
}

static void log_problem(const struct node *n)
{
    struct witness_part *w = part_of(n);

    if (n->status.witness.state == WITNESS_READY && !w->logged_ready) {
        log_info(n->o.logger, "the witness is ready", F_ID("witness-id", n->conf.witness));
        w->logged_ready = true;
    }
    if (node_witness_problem(n) == NULL || w->error[0] == '\0' || !log_limit_take(&w->problem_log, n->now_ms))
        return;
    log_warn(n->o.logger, "the witness cannot vote, so there is no failover", F_STR("error", w->error));
    w->logged_ready = false;
}

static void log_lacking_writes(const struct node *n, const struct member_info *awaited)
{
    struct arena arena = {0};
    const char *step = condition_step(&arena, &(struct condition){.id = CONDITION_LACKS_WRITES}, &n->o.installation);

    if (n->status.witness.outdated)
        log_warn(n->o.logger, "no leader: the witness shows writes that this member lacks, so its disk was rolled back",
                 F_STR("waiting-for", awaited->name), F_STR("advice", step));
    else
        log_warn(n->o.logger, "no leader: the other member ran alone and may have writes that this one lacks",
                 F_STR("waiting-for", awaited->name), F_STR("advice", step));
    arena_deinit(&arena);
}

static void log_wait(const struct node *n)
{
    const struct member_info *awaited = cluster_info_member(n->cluster, n->status.witness.awaited);
    const char *problem = node_witness_problem(n);

    if (node_leaderless_ms(n) < 2 * (uint64_t)n->o.raft.election_ms || (awaited == NULL && problem == NULL) ||
        !log_limit_take(&part_of(n)->wait_log, n->now_ms))
        return;
    if (awaited != NULL)
        log_lacking_writes(n, awaited);
    else
        log_warn(n->o.logger, "no leader: writes fail until the other member or the witness is back",
                 F_STR("witness-error", problem));
}

/* --- the part --------------------------------------------------------------------------------- */

/* A directory that replaces a lost one gets no entries, so one with the witness's entry is the member's own. */
static void trust_own_data(struct node *n)
{
    if (n->life == LIFE_UNTRUSTED && n->conf.witness != 0 && !MUTANT(WITNESS_AWAITS_TRUST))
        node_trust(n);
}

static void turn(struct node *n)
{
    if (n->o.call_witness == NULL || n->life > LIFE_READY)
        return;
    trust_own_data(n);
    if (n->life == LIFE_UNTRUSTED)
        return;
    make_held_call(n);
    maintain(n);
    log_copies(n);
    log_problem(n);
    log_wait(n);
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    prng_init(&part_of(n)->ids, n->o.seed);
}

const struct node_part node_witness_part = {
    .bytes = sizeof(struct witness_part),
    .init = init,
    .turn = turn,
};
