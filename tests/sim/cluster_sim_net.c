#include <string.h>

#include "base/mutant.h"
#include "raft/raft_codec.h"
#include "tests/sim/cluster_sim.h"

enum {
    BROKEN_US = 2000000, /* a lost question is noticed after this, or its own time */
    TOLD_REMOVED_US = 50000,
    MEET_AGAIN_US = 300000,
    ASKS_OUT_MAX = 3, /* to one peer, as in server/peers/peers_request.c */
    MTU_BYTES = 120,  /* above any heartbeat or vote, and below most appends */
};

static bool lossy(struct cs *s)
{
    return !s->healing;
}

static uint64_t delay(struct cs *s)
{
    return 50 +
           tape_exponential(&s->tape, TAPE_NET, s->healing && s->options.delay_us > 5000 ? 5000 : s->options.delay_us);
}

static uint64_t link_delay(struct cs *s, uint32_t from, uint32_t to)
{
    return delay(s) + (s->liveness ? s->live.link_us[from][to] : 0);
}

/* --- links -------------------------------------------------------------------------------------------------------- */

static bool has_fault(const struct cs *s, uint32_t from, uint32_t to, enum cs_link_fault fault)
{
    return s->live.link_fault[from][to] == fault;
}

static bool is_too_large(const struct cs *s, uint32_t from, uint32_t to, size_t bytes)
{
    return bytes > MTU_BYTES && has_fault(s, from, to, CS_LINK_LOSES_LARGE);
}

void cs_net_links(struct cs *s)
{
    for (uint32_t i = 0; i < s->member_count; i++)
        for (uint32_t k = 0; k < s->member_count; k++) {
            bool open = s->members[i].up && s->members[k].up && !s->cut[i][k] && !s->cut[k][i];
            if (!open)
                s->link_since_us[i][k] = 0;
            else if (s->link_since_us[i][k] == 0 &&
                     !(has_fault(s, i, k, CS_LINK_NO_DIAL) && has_fault(s, k, i, CS_LINK_NO_DIAL))) {
                s->link_since_us[i][k] = s->now_us + 1;
                cs_schedule(s, CS_MEET, delay(s), &s->members[i])->from = k;
            }
        }
}

uint64_t cs_net_connected_ms(void *ctx, uint64_t peer)
{
    struct cs_member *m = ctx, *to = cs_admission_route(m, peer);
    uint64_t since;

    if (to == NULL || !cs_admission_has_stream(m, to))
        return 0;
    since = m->met[to->place] ? m->sim->link_since_us[m->place][to->place] : 0;
    return since == 0 ? 0 : 1 + (m->sim->now_us + 1 - since) / 1000;
}

bool cs_net_knows(void *ctx, uint64_t peer, const char *capability)
{
    const struct cs_member *m = ctx, *other = cs_member_by_id(m->sim, peer);
    const bool is_optional = strcmp(capability, CAPABILITY_FAILOVER) == 0 ||
                             strcmp(capability, CAPABILITY_LEASE_BATCH) == 0 ||
                             strcmp(capability, CAPABILITY_APPLY_AHEAD) == 0;

    return other == NULL || !is_optional || (m->sim->options.no_failover >> other->place & 1) == 0;
}

/* A reset arrives after what was sent on the connection. */
void cs_net_reset(struct cs_member *m, const struct cs_member *peer)
{
    struct cs *s = m->sim;
    const uint64_t last_us = s->link_last_us[peer->place][m->place];

    if (m->up && m->id != peer->id)
        cs_schedule(s, CS_PEER_DOWN, (last_us > s->now_us ? last_us - s->now_us : 0) + delay(s), m)->from = peer->place;
}

void cs_net_exited(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct node_stats stats;
    struct raft_status raft;

    node_stats(m->node, &stats);
    node_raft_status(m->node, &raft);
    s->totals->cover[CS_COVER_RESUBMITTED] += stats.proposals_resubmitted;
    s->totals->cover[CS_COVER_EARLY_ELECTIONS] += raft.early_campaigns;
    if (s->finished || tape_draw(&s->tape, TAPE_NET, 3) == 0)
        return; /* the host went silent too */
    for (uint32_t i = 0; i < s->member_count; i++)
        if (!s->cut[m->place][i])
            cs_net_reset(&s->members[i], m);
}

static uint64_t published_at(const struct cs_member *m, const struct cs_member *other)
{
    const struct member_info *row = cluster_info_member(node_cluster(m->node), other->id);

    return row == NULL ? 0 : row->incarnation;
}

/* As server_peers.c. A member that records a peer which refuses it would lock out that peer's restored successor. */
static bool knows(struct cs_member *m, const struct cs_member *other)
{
    const struct introduction caller = {
        other->id, other->incarnation,
        incarnations_expected(other->booted.incarnations, m->id, published_at(other, m))};
    const uint64_t before = incarnations_get(m->booted.incarnations, other->id);
    bool admitted;

    if (MUTANT(WIPED_WELCOME))
        return true;
    admitted = incarnations_admit(m->booted.incarnations, m->incarnation, published_at(m, other), &caller);
    CS_CHECK(m->sim, "R3 vote",
             caller.expected == 0 || caller.expected == m->incarnation ||
                 incarnations_get(m->booted.incarnations, other->id) == before,
             "%s records %s, which refuses it", m->name, other->name);
    return admitted;
}

/* Whoever was removed and calls is told so (410). */
static bool refused_as_removed(struct cs_member *m, struct cs_member *from)
{
    if (!cluster_info_was_removed(node_cluster(m->node), from->id))
        return false;
    if (from->up && !from->gone && !from->forked)
        cs_schedule(m->sim, CS_REMOVED_TOLD, TOLD_REMOVED_US, from);
    return true;
}

bool cs_net_dials(const struct cs_member *m, const struct cs_member *other)
{
    return (m->listed >> other->place & 1) != 0 || cluster_info_member(node_cluster(m->node), other->id) != NULL;
}

/* Both ends look at each other once per connection. */
static void meet(struct cs_member *m, struct cs_member *from)
{
    struct cs *s = m->sim;

    if (m->id == from->id || s->link_since_us[m->place][from->place] == 0)
        return;
    if (refused_as_removed(m, from) || refused_as_removed(from, m) || m->met[from->place])
        return;
    if (from->closing || from->paused_until_us > s->now_us || (!cs_net_dials(m, from) && !cs_net_dials(from, m)) ||
        !knows(m, from) || !knows(from, m)) {
        if (m->wiped || from->wiped)
            cs_cover(s, CS_COVER_STRANGERS_REFUSED);
        cs_schedule(s, CS_MEET, MEET_AGAIN_US, m)->from = from->place;
        return;
    }
    m->met[from->place] = from->met[m->place] = m->known = from->known = true;
    cs_format_meet(m, from);
    cs_format_meet(from, m);
    m->met_ever |= 1u << from->place;
    from->met_ever |= 1u << m->place;
    CS_TRACE(s, "%s and %s meet", m->name, from->name);
    cs_admission_meet(m, from);
    for (int i = 0; i < 2 && s->images == NULL; i++) { /* cluster_sim_admission.c has stricter rules */
        struct cs_member *one = i == 0 ? m : from;
        if (!one->trusted)
            node_trust(one->node); /* --auto-join repeats it at every tick */
        one->trusted = true;
        cs_member_touch(one);
    }
}

/* Links to those that were removed are closed; they call again. */
void cs_net_members(void *ctx, const struct cluster_info *c)
{
    struct cs_member *m = ctx;

    for (size_t i = 0; i < c->removed_count; i++) {
        struct cs_member *other = cs_member_by_id(m->sim, c->removed[i]);
        if (other != NULL && other != m && m->sim->link_since_us[m->place][other->place] != 0)
            refused_as_removed(m, other);
    }
}

/* --- messages ----------------------------------------------------------------------------------------------------- */

static void put_on_wire(struct cs_member *from, struct cs_member *to, const struct raft_message *m)
{
    struct cs *s = from->sim;
    struct cs_event *e;
    uint64_t wait = link_delay(s, from->place, to->place), *last = &s->link_last_us[from->place][to->place];

    if (!tape_chance(&s->tape, TAPE_NET, s->options.reorder) || m->type == RAFT_MSG_PROP) {
        if (s->now_us + wait < *last)
            wait = *last - s->now_us; /* a stream keeps its order */
        *last = s->now_us + wait;
    }
    e = cs_schedule(s, CS_DELIVER, wait, to);
    e->from = from->place;
    e->number = cs_admission_run(from);
    raft_message_encode(m, &e->bytes);
}

/* One vote in one term, across every crash. A member's vote for itself counts when it acts as the leader. */
static void note_vote(struct cs_member *from, const struct raft_message *m)
{
    struct cs *s = from->sim;
    bool own = m->type == RAFT_MSG_HEARTBEAT || m->type == RAFT_MSG_APP;
    uint64_t at = m->term * CS_MEMBERS_MAX + from->place, vote = own ? from->id : m->to;
    uint64_t *before;

    if (!own && (m->type != RAFT_MSG_VOTE_RESP || m->reject))
        return;
    CS_CHECK(s, "R13 wiped", !from->forgot, "%s lost its directory, and votes", from->name);
    if (m->term >= from->voted_term) {
        from->voted_term = m->term;
        from->voted_for = vote;
    }
    before = u64_map_get(&s->votes, at);
    if (before == NULL) {
        before = mem_zalloc(sizeof *before);
        *before = vote;
        u64_map_set(&s->votes, at, before);
    }
    CS_CHECK(s, "R2 one vote", *before == vote || from->from_image,
             "%s votes for %" PRIx64 " and for %" PRIx64 " in term %" PRIu64, from->name, *before, vote, m->term);
}

static void send_one(struct cs_member *from, const struct raft_message *m)
{
    struct cs *s = from->sim;
    struct cs_member *to = cs_admission_route(from, m->to);

    if (to == NULL || to == from || !cs_admission_sends(from, to, m))
        return;
    CS_CHECK(s, "J13 copy", !cs_join_is_copy(from), "a copy of %s sends a Raft message", from->name);
    note_vote(from, m);
    from->promised = from->promised || m->type == RAFT_MSG_APP ||
                     (!m->reject && (m->type == RAFT_MSG_VOTE_RESP || m->type == RAFT_MSG_APP_RESP));
    CS_TRACE(
        s, "%s > %s: type %d term %" PRIu64 " index %" PRIu64 " log term %" PRIu64 " commit %" PRIu64 " entries %zu%s",
        from->name, to->name, m->type, m->term, m->index, m->log_term, m->commit, m->entries.count,
        m->reject ? " reject" : "");
    if (m->type == RAFT_MSG_APP && has_fault(s, from->place, to->place, CS_LINK_LOSES_APPENDS))
        return;
    if (!to->up || s->cut[from->place][to->place] || (lossy(s) && tape_chance(&s->tape, TAPE_NET, s->options.loss))) {
        cs_cover(s, CS_COVER_MESSAGES_LOST);
        if (tape_chance(&s->tape, TAPE_NET, s->options.unreachable_told))
            cs_schedule(s, CS_UNREACHABLE, delay(s), from)->from = to->place;
        return;
    }
    put_on_wire(from, to, m);
    /* No transport sends a proposal twice: it would be applied twice. */
    if (lossy(s) && m->type != RAFT_MSG_PROP && m->type != RAFT_MSG_TERM_PROP &&
        tape_chance(&s->tape, TAPE_NET, s->options.duplicate)) {
        cs_cover(s, CS_COVER_MESSAGES_DUPLICATED);
        put_on_wire(from, to, m);
    }
}

void cs_net_send(void *ctx, struct raft_messages *messages)
{
    for (size_t i = 0; i < messages->count && cs_member_survives(ctx); i++)
        send_one(ctx, &messages->items[i]);
    raft_messages_deinit(messages);
    *messages = (struct raft_messages){0};
}

/* A sole voter that has followed another leader elects itself again at once, so only its term shows that. */
static void receive(struct cs_member *m, struct raft_message *message)
{
    struct raft_status before, after;

    node_raft_status(m->node, &before);
    node_receive(m->node, cs_member_ms(m), message);
    node_raft_status(m->node, &after);
    CS_CHECK(m->sim, "I2 follows nobody", !m->forked || (after.term == before.term && after.leader == before.leader),
             "%s follows another history", m->name);
}

static void deliver(struct cs_member *m, struct cs_event *e)
{
    struct cs *s = m->sim;
    struct cs_member *from = &s->members[e->from];
    struct raft_message message;
    const char *why = "";

    if (s->cut[e->from][m->place] || refused_as_removed(m, from) || !m->met[e->from] ||
        is_too_large(s, e->from, m->place, e->bytes.len)) {
        cs_cover(s, CS_COVER_MESSAGES_LOST);
        return;
    }
    CS_CHECK(s, "codec", raft_message_decode(buf_bytes(&e->bytes), NULL, &message, &why) == OK,
             "a message of %s cannot be decoded: %s", from->name, why);
    cs_cover(s, CS_COVER_MESSAGES);
    cs_note(s, cs_hash(s->now_us, e->bytes.data, e->bytes.len));
    if (cs_admission_passes(m, from, e->number, &message))
        receive(m, &message);
    else
        raft_message_deinit(&message);
}

/* --- questions ---------------------------------------------------------------------------------------------------- */

static void answer_later(struct cs *s, uint64_t number, int status, struct bytes body, uint64_t wait)
{
    struct cs_ask *a = u64_map_get(&s->asks, number);
    struct cs_event *e;

    if (a == NULL)
        return;
    e = cs_schedule(s, CS_ANSWERED, wait, &s->members[a->from]);
    e->life = a->from_life;
    e->number = number;
    e->status = status;
    buf_append_bytes(&e->bytes, body);
}

static bool fails_question(const struct cs *s, uint32_t from, uint32_t to, enum node_question kind, size_t bytes)
{
    return is_too_large(s, from, to, bytes) || (kind == ASK_LINK_DIAL && has_fault(s, from, to, CS_LINK_NO_DIAL)) ||
           (kind == ASK_LINK_MESSAGES && has_fault(s, to, from, CS_LINK_LOSES_APPENDS));
}

static struct cs_member *receiver_of(const struct cs_member *m, const struct cs_ask *a)
{
    return a->kind == ASK_LINEAGE ? cs_member_by_id(m->sim, a->to_id) : cs_admission_route(m, a->to_id);
}

static void send_ask(struct cs_member *m, const struct cs_ask *a)
{
    struct cs_member *to = receiver_of(m, a);
    struct cs *s = m->sim;
    struct cs_event *e;

    if (to == NULL || !to->up || s->link_since_us[m->place][to->place] == 0 || !m->met[to->place] ||
        fails_question(s, m->place, to->place, a->kind, a->body.len) ||
        (lossy(s) && tape_chance(&s->tape, TAPE_NET, s->options.loss))) {
        answer_later(s, a->number, 0, (struct bytes){0}, BROKEN_US);
        return;
    }
    e = cs_schedule(s, CS_ASKED, link_delay(s, m->place, to->place), to);
    e->from = m->place;
    e->number = a->number;
    e->status = (int)a->kind;
    buf_append_bytes(&e->bytes, buf_bytes(&a->body));
}

static void send_unsent(struct cs_member *m)
{
    LIST_EACH_SAFE(it, next, &m->unsent) {
        const struct cs_ask *a = LIST_ENTRY(it, struct cs_ask, waiting);

        if (a->to != CS_NOBODY && m->asks_out[a->to] == ASKS_OUT_MAX)
            continue;
        if (a->to != CS_NOBODY)
            m->asks_out[a->to]++;
        list_remove(it);
        send_ask(m, a);
    }
}

void cs_net_ask(void *ctx, uint64_t to_id, uint64_t ask_id, enum node_question kind, struct bytes body,
                uint64_t timeout_ms)
{
    const bool is_unqueued =
        kind == ASK_LINK_MESSAGES || kind == ASK_LINK_DIAL || kind == ASK_LEASE_RENEW || kind == ASK_LEASE_TTL;
    struct cs_member *m = ctx, *to;
    struct cs *s = m->sim;
    struct cs_ask *a;

    if (!cs_member_survives(m))
        return;
    a = mem_alloc(sizeof *a);
    *a = (struct cs_ask){++s->next_number, ask_id, m->place, m->life, .to_id = to_id, .kind = kind};
    to = receiver_of(m, a);
    a->to = to == NULL || is_unqueued ? CS_NOBODY : to->place;
    buf_append_bytes(&a->body, body);
    u64_map_set(&s->asks, a->number, a);
    CS_TRACE(s, "%s asks %s: kind %d, %zu bytes", m->name, to == NULL ? "nobody" : to->name, kind, body.len);
    if (kind == ASK_SNAPSHOT_OFFER && to != NULL)
        cs_format_offered(m, to, body);
    if (kind == ASK_SNAPSHOT_CHUNK)
        cs_cover(s, CS_COVER_SNAPSHOT_CHUNKS);
    if (timeout_ms < 600000)
        answer_later(s, a->number, 0, (struct bytes){0}, timeout_ms * 1000);
    list_add_tail(&m->unsent, &a->waiting);
    send_unsent(m);
}

void cs_net_void(struct cs *s, const struct cs_event *e)
{
    if (e->kind == CS_ASKED) /* its connection is gone */
        answer_later(s, e->number, 0, (struct bytes){0}, delay(s));
}

static void question_done(struct node_asked *asked, int status, struct bytes body)
{
    struct cs_question *q = LIST_ENTRY(asked, struct cs_question, asked);
    struct cs *s = q->member->sim;
    const struct cs_ask *a = u64_map_get(&s->asks, q->number);
    const bool held = q->kind == ASK_SNAPSHOT_CHUNK && s->live.chunks_us > s->now_us;
    const uint64_t held_us = held ? s->live.chunks_us - s->now_us : 0;
    bool lost = lossy(s) && tape_chance(&s->tape, TAPE_NET, s->options.loss);

    CS_CHECK(s, "I2 compared", !q->member->forked || q->kind != ASK_MARKS || status != 200,
             "%s gives its digests to another history", q->member->name);
    CS_CHECK(s, "I7 compared", q->member->ready || q->kind != ASK_MARKS || status != 200,
             "%s gives its digests before it is ready", q->member->name);
    list_remove(&q->link);
    if (a != NULL && (lost || s->link_since_us[q->member->place][a->from] == 0 ||
                      is_too_large(s, q->member->place, a->from, body.len)))
        answer_later(s, q->number, 0, (struct bytes){0}, BROKEN_US);
    else if (a != NULL)
        answer_later(s, q->number, status, body, link_delay(s, q->member->place, a->from) + held_us);
    mem_free(q);
}

/* The model cannot judge what a forked member says about a lease. */
static bool takes_question(const struct cs_member *m, struct cs_member *from, enum node_question kind)
{
    if (m->forked && (kind == ASK_LEASE_RENEW || kind == ASK_LEASE_TTL || kind == ASK_LEASE_BATCH))
        return false;
    return kind == ASK_LINEAGE || cs_admission_passes(m, from, cs_admission_run(from), NULL);
}

static void asked(struct cs_member *m, struct cs_event *e)
{
    struct cs_question *q;

    if (m->sim->cut[e->from][m->place] ||
        !takes_question(m, &m->sim->members[e->from], (enum node_question)e->status)) {
        answer_later(m->sim, e->number, 0, (struct bytes){0}, BROKEN_US);
        return;
    }
    q = mem_zalloc(sizeof *q);
    q->member = m;
    q->number = e->number;
    q->kind = (enum node_question)e->status;
    q->asked.done = question_done;
    list_add_tail(&m->questions, &q->link);
    if (q->kind == ASK_LINK_MESSAGES || q->kind == ASK_LINK_DIAL)
        question_done(&q->asked, 200, (struct bytes){0}); /* as the transport does */
    else
        node_asked(m->node, &q->asked, q->kind, buf_bytes(&e->bytes));
}

static void free_ask(struct cs_ask *a)
{
    buf_deinit(&a->body);
    mem_free(a);
}

void cs_net_close(struct cs *s)
{
    struct cs_ask *a;
    size_t at = 0;
    uint64_t number;

    while ((a = u64_map_next(&s->asks, &at, &number)) != NULL)
        free_ask(a);
    u64_map_deinit(&s->asks);
}

static void answered(struct cs_member *m, struct cs_event *e)
{
    struct cs_ask *a = u64_map_remove(&m->sim->asks, e->number);

    if (a == NULL)
        return;
    cs_cover(m->sim, e->status == 0 ? CS_COVER_QUESTIONS_LOST : CS_COVER_QUESTIONS);
    CS_TRACE(m->sim, "%s hears the answer: %d, %zu bytes", m->name, e->status, e->bytes.len);
    if (a->to != CS_NOBODY && list_empty(&a->waiting))
        m->asks_out[a->to]--;
    list_remove(&a->waiting);
    send_unsent(m);
    node_answered(m->node, a->ask_id, e->status, buf_bytes(&e->bytes));
    free_ask(a);
}

void cs_net_forget_questions(struct cs_member *m)
{
    struct cs *s = m->sim;

    list_init(&m->unsent);
    memset(m->asks_out, 0, sizeof m->asks_out);
    while (!list_empty(&m->questions)) {
        struct cs_question *q = LIST_ENTRY(m->questions.next, struct cs_question, link);
        node_asked_forget(m->node, &q->asked);
        list_remove(&q->link);
        answer_later(s, q->number, 0, (struct bytes){0}, delay(s));
        mem_free(q);
    }
}

void cs_net_event(struct cs_member *m, struct cs_event *e)
{
    switch (e->kind) {
    case CS_DELIVER:
        deliver(m, e);
        break;
    case CS_ASKED:
        asked(m, e);
        break;
    case CS_MEET:
        meet(m, &m->sim->members[e->from]);
        break;
    case CS_ANSWERED:
        answered(m, e);
        break;
    case CS_UNREACHABLE:
        node_unreachable(m->node, cs_member_ms(m), m->sim->members[e->from].id);
        break;
    case CS_PEER_DOWN:
        CS_TRACE(m->sim, "%s takes %s for down", m->name, m->sim->members[e->from].name);
        node_peer_down(m->node, cs_member_ms(m), m->sim->members[e->from].id);
        break;
    default: /* CS_REMOVED_TOLD: as the transport's 410 */
        if (!m->gone) {
            m->gone = true;
            cs_schedule(m->sim, CS_STOP_REMOVED, 1000000, m);
        }
        break;
    }
}
