#include "server/join/join_gate.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/encoding/text.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/os/shell.h"
#include "server/join/url_check.h"
#include "server/node/node_member.h"
#include "server/node/witness/node_witness.h"

enum { MEMBERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX };

struct silence { /* every look at this member since then, in this term, has found it silent */
    uint64_t id, term, since_ms;
};

struct join_gate {
    struct join_gate_options o;
    struct url_checks *url_checks;
    struct silence silences[MEMBERS_MAX];
    /* the change under way */
    bool busy, binding;
    struct member_change change;
    struct node_request bind;
    uint64_t proposed_ms, proposed_term, settled_index;
};

struct visit { /* one request */
    struct join_gate *g;
    const struct join_request *q;
    const struct cluster_info *cluster;
    struct raft_status raft;
    uint64_t now_ms;
    struct join_response r;
    char text[JOIN_TEXT_MAX];
};

/* Returns false, for checks that fail with a reason. */
__attribute__((format(printf, 3, 4))) static bool respond(struct visit *v, enum join_verdict verdict,
                                                          const char *format, ...)
{
    va_list args;

    v->r.verdict = verdict;
    va_start(args, format);
    vsnprintf(v->text, sizeof v->text, format, args);
    va_end(args);
    return false;
}

/* The process waits for something that an operator must do. Returns false, like respond(). */
#define ADVISE(v, id, ...) advise(v, &(struct condition){id, .facts = {__VA_ARGS__}})
static bool advise(struct visit *v, const struct condition *c)
{
    v->r.verdict = JOIN_WAIT;
    node_explain(v->g->o.node, c, v->text, sizeof v->text);
    return false;
}

enum { HEX_BYTES = 17 };

static const char *hex(char out[HEX_BYTES], uint64_t id)
{
    snprintf(out, HEX_BYTES, "%" PRIx64, id);
    return out;
}
#define HEX(id) hex((char[HEX_BYTES]){0}, id)

/* --- members --- */

static bool has_url(const struct member_info *m, const char *url)
{
    for (size_t i = 0; i < m->peer_url_count; i++)
        if (strcmp(m->peer_urls[i], url) == 0)
            return true;
    return false;
}

bool join_has_urls(const struct member_info *m, const struct join_request *q)
{
    for (size_t i = 0; i < q->url_count; i++)
        if (!has_url(m, q->urls[i]))
            return false;
    return m->peer_url_count == q->url_count;
}

/* A member other than `except` that has one of the joiner's URLs. */
static const struct member_info *member_at_urls(const struct visit *v, const struct member_info *except)
{
    for (const struct member_info *m = v->cluster->members; m < v->cluster->members + v->cluster->member_count; m++)
        for (size_t i = 0; m != except && i < v->q->url_count; i++)
            if (has_url(m, v->q->urls[i]))
                return m;
    return NULL;
}

/* The member of the joiner's name, or else the one that `member add` made for its URL, which has no name yet. */
static const struct member_info *holder_of_name(const struct visit *v)
{
    const struct member_info *added = member_at_urls(v, NULL), *named = NULL;

    for (const struct member_info *m = v->cluster->members; m < v->cluster->members + v->cluster->member_count; m++)
        if (strcmp(m->name, v->q->from.name) == 0 && (named == NULL || m == added))
            named = m;
    return named != NULL ? named : added != NULL && added->name[0] == '\0' ? added : NULL;
}

/* A second member of the joiner's name. */
static const struct member_info *namesake_of(const struct visit *v, const struct member_info *holder)
{
    for (const struct member_info *m = v->cluster->members; m < v->cluster->members + v->cluster->member_count; m++)
        if (m != holder && strcmp(m->name, v->q->from.name) == 0)
            return m;
    return NULL;
}

static uint64_t incarnation_of(const struct visit *v, const struct member_info *m)
{
    return incarnations_expected(v->g->o.met, m->id, m->incarnation);
}

static bool is_unclaimed(const struct visit *v, const struct member_info *m)
{
    return m != NULL && m->name[0] == '\0' && incarnation_of(v, m) == 0;
}

/* The ID is bound to the joiner's directory, and has not been used. */
static bool is_reserved_for_joiner(const struct visit *v, const struct member_info *m)
{
    const struct join_identity *from = &v->q->from;

    if (m == NULL || from->state != JOIN_STATE_EMPTY)
        return false;
    if (MUTANT(JOIN_REUSES_ID))
        return true;
    return m->client_url_count == 0 &&
           (m->id == join_member_id(from->name, from->incarnation) || incarnation_of(v, m) == from->incarnation);
}

struct contact {
    size_t voters, connected; /* the second without the member to be replaced */
};

static struct contact count_voters(const struct node *n, const struct member_info *without)
{
    const struct cluster_info *cluster = node_cluster(n);
    struct contact c = {0};

    for (const struct member_info *m = cluster->members; m < cluster->members + cluster->member_count; m++) {
        c.voters += !m->is_learner;
        c.connected += !m->is_learner && m != without && node_connected_ms(n, m->id) > 0;
    }
    return c;
}

static const char *witness_remark(const struct node *n)
{
    struct raft_status raft;

    node_raft_status(n, &raft);
    if (raft.witness.awaited != 0 && !raft.witness.outdated)
        return "The other member went on alone with the witness, and may have newer writes";
    return node_witness_problem(n) != NULL ? "The witness cannot vote, and the log says why" : "";
}

void join_gate_explain_no_leader(const struct join_gate *g, char out[JOIN_TEXT_MAX])
{
    const struct contact c = count_voters(g->o.node, NULL);
    struct arena arena = {0};
    struct condition why;

    if (c.voters == 0 || c.connected > c.voters / 2) {
        snprintf(out, JOIN_TEXT_MAX, "%s has not found a leader yet", g->o.own.from.name);
        return;
    }
    why = (struct condition){
        g->o.strangers != NULL && g->o.strangers(g->o.ctx) > 0 ? CONDITION_JOIN_TWO_HISTORIES
                                                               : CONDITION_JOIN_NO_QUORUM,
        .facts = {.name = g->o.own.from.name,
                  .id = text_printf(&arena, "%" PRIx64, g->o.own.from.cluster_id),
                  .count = text_printf(&arena, "%zu", c.connected),
                  .total = text_printf(&arena, "%zu", c.voters),
                  .revision = text_printf(&arena, "%" PRId64, kv_view_revision(node_view(g->o.node))),
                  .reason = witness_remark(g->o.node)}};
    node_explain(g->o.node, &why, out, JOIN_TEXT_MAX);
    arena_deinit(&arena);
}

/* --- one change at a time --- */

static void change_done(struct member_change *c, enum status status, const char *text, struct bytes reply)
{
    (void)status, (void)text, (void)reply; /* the next request sees the result */
    LIST_ENTRY(c, struct join_gate, change)->busy = false;
}

static void bind_done(struct node_request *r, enum status status, struct bytes reply)
{
    (void)status, (void)reply;
    LIST_ENTRY(r, struct join_gate, bind)->busy = false;
}

static void forget_change(struct join_gate *g)
{
    if (g->busy && g->binding)
        node_forget(g->o.node, &g->bind);
    else if (g->busy)
        node_member_forget(&g->change);
    g->busy = false;
}

/* Raft drops a change silently while an operator's is pending. It is over once all that was in the log is applied. */
static bool is_busy(struct visit *v)
{
    struct join_gate *g = v->g;

    if (g->busy && g->settled_index == 0 && v->now_ms > g->proposed_ms + g->o.election_ms)
        g->settled_index = v->raft.last_index;
    if (v->raft.term != g->proposed_term || (g->settled_index != 0 && v->raft.applied >= g->settled_index) ||
        MUTANT(JOIN_CHANGES_AT_ONCE))
        forget_change(g);
    return g->busy;
}

static enum status propose_bind(struct visit *v, uint64_t id)
{
    Internalpb__ClusterMemberAttrSetRequest q = INTERNALPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Internalpb__Attributes attributes = INTERNALPB__ATTRIBUTES__INIT;
    struct buf body = {0};
    enum status status;

    attributes.incarnation = v->q->from.incarnation;
    q.member_id = id;
    q.member_attributes = &attributes;
    pb_encode(&q.base, &body);
    v->g->bind = (struct node_request){.done = bind_done};
    status = node_propose_as_leader(v->g->o.node, &v->g->bind, REQUEST_MEMBER_ATTR_SET, buf_bytes(&body));
    buf_deinit(&body);
    return status;
}

static enum status propose_change(struct visit *v, enum join_change change, uint64_t id)
{
    struct node *n = v->g->o.node;
    struct member_change *c = &v->g->change;

    *c = (struct member_change){.done = change_done};
    switch (change) {
    case JOIN_REMOVE:
        return node_member_remove_replaced(n, c, id);
    case JOIN_ADD:
        return node_member_add_named(n, c, id, v->q->from.name, v->q->urls, v->q->url_count,
                                     (int64_t)max_u64((uint64_t)v->g->o.max_learners,
                                                      v->cluster->member_count - count_voters(n, NULL).voters + 1));
    case JOIN_UPDATE:
        return node_member_update(n, c, id, v->q->urls, v->q->url_count);
    case JOIN_PROMOTE:
        return node_member_promote_now(n, c, id);
    case JOIN_BIND:
        break;
    }
    return propose_bind(v, id);
}

static void propose(struct visit *v, enum join_change change, uint64_t id)
{
    static const char *const doing[] = {"removing the old member ID", "adding this member as learner",
                                        "assigning the member ID", "updating the peer URLs of member",
                                        "promoting learner"};
    struct join_gate *g = v->g;
    const enum status status = propose_change(v, change, id);

    respond(v, JOIN_WAIT, "the leader %s is %s %" PRIx64 "%s%s", g->o.own.from.name, doing[change], id,
            status == STATUS_OK ? "" : ": ", status == STATUS_OK ? "" : status_text(status));
    if (status != STATUS_OK)
        return;
    g->busy = true;
    g->binding = change == JOIN_BIND;
    g->proposed_ms = v->now_ms;
    g->proposed_term = v->raft.term;
    g->settled_index = 0;
    g->o.proposed(g->o.ctx, change, id, v->q->from.name);
}

/* --- the leader's conditions --- */

static bool may_change(struct visit *v, const struct member_info *replaced)
{
    const struct join_gate *g = v->g;
    const struct contact c = count_voters(g->o.node, replaced);
    const bool confirmed = node_is_alone(g->o.node) || v->raft.confirmed_ms + g->o.election_ms > v->now_ms;

    if ((c.connected + v->raft.witness.claimed <= c.voters / 2 || !confirmed) && !MUTANT(JOIN_WITHOUT_QUORUM))
        return respond(v, JOIN_WAIT, "the leader %s is not in contact with a quorum: it reaches %zu of %zu voters",
                       g->o.own.from.name, c.connected, c.voters);
    if (is_busy(v) || node_term(g->o.node) != v->raft.term || v->raft.transferee != 0)
        return respond(v, JOIN_WAIT, "the leader %s is completing a membership or leader change", g->o.own.from.name);
    return true;
}

static bool urls_are_free(struct visit *v, const struct member_info *own)
{
    const struct member_info *other = member_at_urls(v, own);

    return other == NULL || ADVISE(v, CONDITION_JOIN_URL_TAKEN, .id = HEX(other->id), .other = other->name);
}

static struct silence *silence_of(struct visit *v, uint64_t id)
{
    struct silence *unused = NULL;

    for (struct silence *s = v->g->silences; s < v->g->silences + MEMBERS_MAX; s++) {
        if (s->id == id)
            return s;
        if (cluster_info_member(v->cluster, s->id) == NULL)
            unused = s;
    }
    *unused = (struct silence){.id = id}; /* there is a slot for every member */
    return unused;
}

/* The record expires, because nobody looks while the joiner is away. */
static bool has_been_silent(struct visit *v, const struct member_info *m)
{
    const uint64_t election_ms = v->g->o.election_ms;
    struct silence *s = silence_of(v, m->id);
    struct raft_peer_status peer;

    if (MUTANT(JOIN_REPLACES_LIVE))
        return m->id != v->g->o.own.from.member_id;
    if (s->term != v->raft.term || v->now_ms > s->since_ms + 10 * election_ms + 10000 ||
        !node_peer_status(v->g->o.node, m->id, &peer) || peer.recent_active)
        *s = (struct silence){m->id, v->raft.term, v->now_ms};
    return v->now_ms >= s->since_ms + election_ms ||
           respond(v, JOIN_WAIT, "the leader is checking that the old member %" PRIx64 " has stopped", m->id);
}

/* A learner that has caught up, or is dead, puts no load on the leader. */
static bool is_idle(struct visit *v, const struct member_info *learner)
{
    struct raft_peer_status peer;

    return has_been_silent(v, learner) || (node_peer_status(v->g->o.node, learner->id, &peer) &&
                                           peer.state == RAFT_REPLICATE && peer.match >= v->raft.commit / 10 * 9);
}

/* etcd applies the addition of a learner by its own --max-learners, not by the limit in the entry. */
static bool has_etcd_member(const struct visit *v)
{
    for (const struct member_info *m = v->cluster->members; m < v->cluster->members + v->cluster->member_count; m++)
        if (m->client_url_count > 0 && incarnation_of(v, m) == 0)
            return true;
    return false;
}

/* Checked before a removal too, so that the cluster shrinks only when it can grow again. */
static bool has_room(struct visit *v, const struct member_info *replaced)
{
    const struct member_info *counted = NULL;
    int64_t learners = 0, busy = 0;

    for (const struct member_info *m = v->cluster->members; m < v->cluster->members + v->cluster->member_count; m++) {
        if (!m->is_learner || m == replaced)
            continue;
        if (++learners >= RAFT_LEARNERS_MAX || has_etcd_member(v) || !is_idle(v, m)) {
            counted = m;
            busy++;
        }
    }
    if (replaced == NULL && count_voters(v->g->o.node, NULL).voters + (size_t)learners >= RAFT_VOTERS_MAX)
        return respond(v, JOIN_WAIT, "the cluster has the maximum of %d members; remove one", RAFT_VOTERS_MAX);
    if (busy < v->g->o.max_learners && learners < RAFT_LEARNERS_MAX)
        return true;
    if (counted == NULL)
        return advise(v, &(struct condition){.id = CONDITION_JOIN_NO_LEARNERS});
    return respond(v, JOIN_WAIT,
                   "--max-learners is reached: waiting until learner %" PRIx64 " (%s) has caught up or is removed",
                   counted->id, counted->name);
}

static bool is_unopposed(struct visit *v)
{
    return v->q->unopposed || respond(v, JOIN_WAIT, "checking that no other process runs as %s", v->q->from.name);
}

static bool is_reachable(struct visit *v)
{
    const char *leader = v->g->o.own.from.name, *error = "";
    const char *url = url_checks_first_failure(v->g->url_checks, v->now_ms, v->q, &error);

    if (url == NULL || MUTANT(JOIN_URL_UNCHECKED))
        return true;
    if (error[0] == '\0')
        return respond(v, JOIN_WAIT, "the leader %s is checking the peer URL %s", leader, url);
    return ADVISE(v, CONDITION_JOIN_UNREACHABLE, .other = leader, .url = url, .reason = error);
}

/* A joiner that lists itself comes from a configuration that has grown, which an orchestrator gives to the founder only
 * after the joiner is ready. Until then the founder warns (server_auto_join_split_members()). */
static bool may_grow(struct visit *v)
{
    const char *founder = v->g->o.own.from.name;

    return !v->g->o.forms_alone || v->cluster->member_count > 1 || v->q->is_listed ||
           respond(v, JOIN_WAIT,
                   "the --initial-cluster of %s lists only itself, so it would form a second cluster after losing its "
                   "disk; restart %s with all members in --initial-cluster, or with --initial-cluster-state=existing",
                   founder, founder);
}

/* --- requests --- */

static void wait_for_leader(struct visit *v)
{
    const struct member_info *leader = cluster_info_member(v->cluster, v->raft.leader);

    if (leader == NULL)
        join_gate_explain_no_leader(v->g, v->text);
    else
        respond(v, JOIN_WAIT, "waiting for the leader %s, which must be reachable and run with --auto-join",
                leader->name);
}

static void wait_for_operator(struct visit *v, bool is_barred)
{
    ADVISE(v, is_barred ? CONDITION_JOIN_BARRED : CONDITION_JOIN_REMOVED, .name = v->q->from.name,
           .url = v->q->urls[0]);
    v->r.is_shut_out = true;
}

static void admit(struct visit *v, uint64_t id)
{
    silence_of(v, id)->term = 0; /* its process is alive */
    v->r.admitted_id = id;
    respond(v, JOIN_ADMITTED, "admitted");
}

/* `member add` has made a cluster of one into one of two, which has no quorum until the new member runs. Only this
 * member could have met an earlier directory of that ID. */
static bool admit_second_voter(struct visit *v, const struct member_info *m)
{
    if (v->q->from.state != JOIN_STATE_EMPTY || !v->q->unopposed || !is_unclaimed(v, m) || m->is_learner ||
        v->cluster->member_count != 2 || cluster_info_member(v->cluster, v->g->o.own.from.member_id) == NULL ||
        incarnations_add(v->g->o.met, m->id, v->q->from.incarnation) != OK)
        return false;
    admit(v, m->id);
    return true;
}

static void lead_joiner(struct visit *v, const struct member_info *holder)
{
    const struct join_identity *from = &v->q->from;
    const uint64_t id = join_member_id(from->name, from->incarnation);
    const bool barred = cluster_info_bars_name(v->cluster, from->name) && !MUTANT(JOIN_REMOVED_RETURNS);

    if (is_unclaimed(v, holder)) {
        if (!is_reachable(v) || !is_unopposed(v) || !may_change(v, holder))
            return;
        if (from->state == JOIN_STATE_EMPTY)
            propose(v, JOIN_BIND, holder->id);
        else
            respond(v, JOIN_RESET, "an operator has added this member again");
    } else if (from->state == JOIN_STATE_REMOVED && holder != NULL && join_has_urls(holder, v->q)) {
        if (is_reachable(v) && has_been_silent(v, holder) && may_change(v, holder))
            respond(v, JOIN_RESET, "this host was rolled back to the data of an earlier member");
    } else if (from->state == JOIN_STATE_REMOVED && holder != NULL) {
        ADVISE(v, CONDITION_JOIN_REPLACED, .id = HEX(holder->id));
        v->r.is_shut_out = true;
    } else if (holder == NULL && (barred || (from->state == JOIN_STATE_REMOVED && !v->cluster->recovered))) {
        wait_for_operator(v, barred);
    } else if (holder != NULL) {
        if (has_been_silent(v, holder) && is_unopposed(v) && urls_are_free(v, holder) && has_room(v, holder) &&
            is_reachable(v) && may_change(v, holder))
            propose(v, JOIN_REMOVE, holder->id);
    } else if (may_grow(v) && urls_are_free(v, NULL) && is_reachable(v) && is_unopposed(v) && has_room(v, NULL) &&
               may_change(v, NULL)) {
        if (from->state == JOIN_STATE_EMPTY && !cluster_info_was_removed(v->cluster, id))
            propose(v, JOIN_ADD, id);
        else
            respond(v, JOIN_RESET, "the cluster runs without this data directory");
    }
}

static void judge_joiner(struct visit *v)
{
    const struct member_info *holder = holder_of_name(v), *namesake = namesake_of(v, holder);

    if (is_reserved_for_joiner(v, holder)) {
        admit(v, holder->id);
    } else if (namesake != NULL) {
        ADVISE(v, CONDITION_JOIN_NAMESAKES, .id = HEX(holder->id), .other = HEX(namesake->id), .name = holder->name);
    } else if (holder != NULL && v->q->from.state != JOIN_STATE_REMOVED &&
               node_connected_ms(v->g->o.node, holder->id) > 0 && !MUTANT(JOIN_REPLACES_LIVE)) {
        silence_of(v, holder->id)->term = 0;
        respond(v, JOIN_NAME_IN_USE, "%s is still connected to member %" PRIx64 ", which has this name",
                v->g->o.own.from.name, holder->id);
    } else if (admit_second_voter(v, holder)) {
        return;
    } else if (v->raft.role == RAFT_LEADER) {
        lead_joiner(v, holder);
    } else {
        wait_for_leader(v);
    }
}

static bool is_alive(const struct visit *v, const struct member_info *m)
{
    struct raft_peer_status peer;

    return m->id == v->g->o.own.from.member_id || (node_peer_status(v->g->o.node, m->id, &peer) && peer.recent_active);
}

/* Members that have swapped addresses would each wait for the other's URL. So one first registers its new address in
 * another spelling, with a zero before the port, which frees its old one. False: that does not apply, or is done. */
static bool move_by_detour(struct visit *v, const struct member_info *m, const struct member_info *holder)
{
    const struct join_request *q = v->q;
    struct join_request detour = *q;
    struct arena arena = {0};
    bool applies = holder != NULL && is_alive(v, holder);

    detour.urls = arena_alloc(&arena, q->url_count * sizeof *detour.urls);
    for (size_t i = 0; i < q->url_count; i++) {
        const char *url = q->urls[i], *colon = strrchr(url, ':');

        applies = applies && colon != NULL && strncmp(url, "http", 4) == 0;
        detour.urls[i] = arena_alloc(&arena, strlen(url) + 2);
        if (applies)
            snprintf(detour.urls[i], strlen(url) + 2, "%.*s:0%s", (int)(colon - url), url, colon + 1);
    }
    applies = applies && !join_has_urls(m, &detour) && is_reachable(v) && is_unopposed(v) && may_change(v, NULL);
    v->q = &detour;
    if (applies)
        propose(v, JOIN_UPDATE, m->id);
    v->q = q;
    arena_deinit(&arena);
    return applies;
}

static void judge_member(struct visit *v)
{
    const struct join_identity *from = &v->q->from;
    const struct member_info *m = cluster_info_member(v->cluster, from->member_id);
    const uint64_t incarnation = m == NULL ? 0 : incarnation_of(v, m);

    if (v->raft.role != RAFT_LEADER) {
        wait_for_leader(v);
    } else if (m == NULL || (incarnation != 0 && incarnation != from->incarnation)) {
        respond(v, JOIN_WAIT, "the leader %s does not know this data directory as member %" PRIx64,
                v->g->o.own.from.name, from->member_id);
    } else if (v->q->wants_urls && !join_has_urls(m, v->q)) {
        if (!move_by_detour(v, m, member_at_urls(v, m)) && urls_are_free(v, m) && is_reachable(v) && is_unopposed(v) &&
            may_change(v, NULL))
            propose(v, JOIN_UPDATE, m->id);
    } else if (v->q->wants_promotion && m->is_learner) {
        if (is_reachable(v) && may_change(v, NULL))
            propose(v, JOIN_PROMOTE, m->id);
    } else {
        respond(v, JOIN_WAIT, "applying the membership change");
    }
}

static void ask_for_member_add(struct visit *v)
{
    struct arena scratch = {0};

    respond(v, JOIN_WAIT,
            "the peers' CA also signs client certificates, and this process's certificate names no member, or names "
            "a user. For a new member, run `orlopctl member add --learner --peer-urls=%s %s`. For one that is "
            "replaced or has moved, issue a certificate with the common name %s",
            shell_word(&scratch, v->q->urls[0]), shell_operand(&scratch, v->q->from.name), v->q->from.name);
    arena_deinit(&scratch);
}

static void judge(struct visit *v, bool may_be_client)
{
    const struct join_gate_options *o = &v->g->o;
    const struct join_request *q = v->q;

    if (!o->peers_authenticated && node_auth(o->node)->enabled && !MUTANT(JOIN_UNAUTHORISED))
        respond(v, JOIN_REFUSED,
                "client authentication is on, so --auto-join requires peer certificates: use https peer URLs with "
                "--peer-client-cert-auth on every member");
    else if (may_be_client)
        ask_for_member_add(v);
    else if (q->from.cluster_id != 0 && q->from.cluster_id != o->own.from.cluster_id)
        ADVISE(v, CONDITION_JOIN_OTHER_CLUSTER, .id = HEX(q->from.cluster_id), .other = o->own.from.name,
               .what = HEX(o->own.from.cluster_id));
    else if (q->from.state == JOIN_STATE_RUNNING)
        judge_member(v);
    else if (strcmp(q->token, o->own.token) != 0 && !(MUTANT(JOIN_DEFAULT_TOKEN_FITS) && q->token[0] == '\0'))
        respond(v, JOIN_REFUSED,
                "it has a different --initial-cluster-token, and may belong to another cluster; "
                "all members of a cluster need the same token");
    else
        judge_joiner(v);
}

bool join_gate_asked(struct join_gate *g, uint64_t now_ms, struct bytes request, bool may_be_client,
                     struct buf *response)
{
    struct arena arena = {0};
    struct join_request q;
    struct visit v = {
        .g = g, .q = &q, .cluster = node_cluster(g->o.node), .now_ms = now_ms, .r = {.from = g->o.own.from}};
    const bool valid = join_request_decode(&arena, request, &q);

    if (valid) {
        node_raft_status(g->o.node, &v.raft);
        judge(&v, may_be_client);
        v.r.text = v.text;
        v.r.from_leader = v.raft.role == RAFT_LEADER;
        join_response_encode(&v.r, v.cluster, g->o.met, response);
    }
    arena_deinit(&arena);
    return valid;
}

bool join_gate_answered(struct join_gate *g, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body)
{
    return url_checks_answered(g->url_checks, now_ms, ask_id, http_status, body);
}

struct join_gate *join_gate_new(const struct join_gate_options *o)
{
    struct join_gate *g = mem_zalloc(sizeof *g);

    g->o = *o;
    g->url_checks = url_checks_new(&o->own, o->transport, o->election_ms + 1000);
    return g;
}

void join_gate_free(struct join_gate *g)
{
    if (g == NULL)
        return;
    forget_change(g);
    url_checks_free(g->url_checks);
    mem_free(g);
}
