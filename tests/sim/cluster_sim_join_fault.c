/* What happens to a cluster with --auto-join, beside the usual faults: disks are lost, corrupted or of another history, in any combination,
 * waiting processes crash, second processes and new names start, addresses change, and an operator removes a name and
 * adds it again. In the end every name must be a voter, unless the losses have left no quorum. */
#include <stdio.h>
#include <string.h>

#include "tests/sim/cluster_sim.h"

enum { SUPERVISE_US = 700000, LOSE_FOUNDER_US = 3000000, SPARE_PLACES = 4 };
enum { RANDOM_FAULT, SUPERVISE, LOSE_FOUNDER };

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

static void start_soon(struct cs_member *m)
{
    struct cs *s = m->sim;

    cs_schedule(s, CS_START, 1000 + tape_exponential(&s->tape, TAPE_FAULT, draw(s, 2) == 0 ? 20000 : 1500000), m);
}

struct cs_member *cs_join_process_of(struct cs *s, uint32_t origin, const struct cs_member *except)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m != except && m->join.origin == origin && !m->gone)
            return m;
    return NULL;
}

/* An empty directory at a new URL, with the name of `like` or a new one. NULL: the run has no places left. */
static struct cs_member *spawn(struct cs *s, const struct cs_member *like)
{
    struct cs_member *m = &s->members[s->member_count];

    if (s->member_count == CS_MEMBERS_MAX)
        return NULL;
    cs_member_init(s, m, s->member_count++);
    if (like != NULL) {
        memcpy(m->name, like->name, sizeof m->name);
        m->join.origin = like->join.origin;
        for (uint32_t i = 0; i < m->place; i++) { /* on the same side of a partition */
            s->cut[m->place][i] = s->cut[like->place][i];
            s->cut[i][m->place] = s->cut[i][like->place];
        }
    }
    start_soon(m);
    return m;
}

static void kill_process(struct cs_member *m)
{
    if (m->up)
        cs_member_crash(m, true);
    else
        cs_join_kill(m);
}

struct cs_member *cs_join_succeed(struct cs_member *m)
{
    struct cs_member *next = spawn(m->sim, m);

    m->gone = true;
    if (next != NULL)
        memcpy(next->url, m->url, sizeof next->url);
    return next;
}

/* --- faults ------------------------------------------------------------------------------------------------------- */

static bool has_data(const struct cs_member *m)
{
    return !m->gone && !m->damaged && m->cluster != NULL && m->cluster->member_count > 0;
}

/* When all initial members are empty they form a new cluster, which the model cannot follow. */
static bool may_lose_data(struct cs *s, const struct cs_member *m)
{
    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++)
        if (o->join.origin != m->join.origin && o->join.origin < s->options.members && has_data(o) &&
            s->members[o->join.origin].join.operator_did == CS_NAME_UNTOUCHED)
            return true;
    return m->id == 0;
}

static bool has_quorum(struct cs *s, const struct cluster_info *c, const struct cs_member *without)
{
    size_t voters = 0, intact = 0;

    for (const struct member_info *row = c->members; row < c->members + c->member_count; row++) {
        const struct cs_member *m = cs_member_by_id(s, row->id);

        voters += !row->is_learner;
        intact += !row->is_learner && m != NULL && m != without && !m->gone && m->join.joiner == NULL &&
                  (m->up || !m->damaged);
    }
    return intact > voters / 2;
}

static bool may_lose(struct cs *s, const struct cs_member *m)
{
    const struct cs_member *leader = cs_leader(s);
    const bool keeps_quorum = leader != NULL && has_quorum(s, node_cluster(leader->node), m);

    if (s->options.members == 1 && keeps_quorum) /* a sole founder too must find its way back */
        return true;
    return may_lose_data(s, m) && (s->options.loses_quorum || s->has_witness || s->roster[0] == 0 || keeps_quorum);
}

void cs_join_diverged(void *ctx, const char *report)
{
    struct cs_member *m = ctx;

    CS_TRACE(m->sim, "%s has diverged: %s", m->name, report);
    m->damaged = true;
}

/* The model has one history, so the other one is only this append, which names another term for a committed entry.
 * False: the member follows no leader that could send it. */
static bool meet_other_history(struct cs *s, struct cs_member *m)
{
    struct raft_message append = {.type = RAFT_MSG_APP, .to = m->id};
    struct raft_status st;

    if (!cs_member_serves(m) || m->damaged || m->sync_failed)
        return false;
    node_raft_status(m->node, &st);
    if (st.role != RAFT_FOLLOWER || st.leader == 0 || raft_term_at(node_raft(m->node), st.commit) < 2 ||
        st.commit < st.first_index)
        return false;
    append.from = st.leader;
    append.term = st.term;
    append.index = st.commit;
    append.log_term = raft_term_at(node_raft(m->node), st.commit) - 1;
    node_receive(m->node, cs_member_ms(m), &append);
    if (!m->damaged) /* it is installing a snapshot */
        return false;
    cs_cover(s, CS_COVER_AUTO_DIVERGED);
    cs_member_stop(m);
    cs_join_wait(m, JOIN_STATE_CORRUPT);
    return true;
}

static void lose_disk(struct cs *s, struct cs_member *m)
{
    if (!may_lose(s, m))
        return;
    CS_TRACE(s, "%s (place %u) loses its disk", m->name, m->place);
    if (++s->disks_lost % 2 == 0 && meet_other_history(s, m))
        return;
    kill_process(m);
    if (m->id != 0 && !m->damaged && draw(s, 4) >= (s->options.members == 1 ? 1 : 3)) {
        m->damaged = cs_loss_damage_wal(s, m);
        start_soon(m);
    } else {
        cs_cover(s, CS_COVER_WIPED);
        cs_join_succeed(m);
    }
}

static void change_address(struct cs *s, struct cs_member *m)
{
    if (!m->up)
        return;
    kill_process(m);
    memcpy(m->join.original_url, m->url, sizeof m->url);
    snprintf(m->url, sizeof m->url, "http://p%u:%u", m->place, 3000 + draw(s, 1000));
    m->join.is_copy = strcmp(m->url, m->join.original_url) != 0; /* the process at the old address still runs */
    s->urls_changed = true;
    CS_TRACE(s, "%s moves to %s", m->name, m->url);
    start_soon(m);
}

static size_t count_names(const struct cs *s)
{
    size_t count = 0;

    for (uint32_t i = 0; i < s->member_count; i++)
        count += s->members[i].join.origin == i;
    return count;
}

/* Removes the member `m`, or adds it again if its name was removed. */
static void operate(struct cs *s, struct cs_member *m)
{
    struct cs_member *leader = cs_leader(s);
    struct cs_join *name = &s->members[m->join.origin].join;

    if (leader == NULL || !cs_member_serves(leader) || leader->paused_until_us > s->now_us || cs_conf_is_busy(s))
        return;
    if (name->operator_did == CS_NAME_REMOVED && m->id == 0) {
        name->operator_did = CS_NAME_IN_DOUBT;
        s->to_add = m;
        cs_conf_ask(s, leader, CS_ADD_LEARNER, 0);
        s->to_add = NULL;
    } else if (name->operator_did == CS_NAME_UNTOUCHED && m->ready && m->up && count_names(s) >= 3 &&
               node_cluster(leader->node)->member_count >= 3 && may_lose(s, m)) {
        name->operator_did = CS_NAME_IN_DOUBT;
        cs_conf_ask(s, leader, CS_REMOVE, m->id);
    }
}

void cs_join_removed(struct cs *s, uint64_t id)
{
    s->members[cs_member_by_id(s, id)->join.origin].join.operator_did = CS_NAME_REMOVED;
}

static void random_fault(struct cs *s)
{
    struct cs_member *m = &s->members[draw(s, s->member_count)];
    const uint32_t roll = draw(s, 14);

    if (s->options.members == 1 && roll < 8)
        m = &s->members[0];
    if (m->gone)
        m = cs_join_process_of(s, m->join.origin, NULL);
    if (m == NULL || m->closing || m->paused_until_us > s->now_us || s->member_count + SPARE_PLACES >= CS_MEMBERS_MAX)
        return;
    if (s->options.members == 1 && count_names(s) < 3 && roll < 8) {
        spawn(s, NULL);
        spawn(s, NULL);
    } else if (roll < 3 && m->join.joiner != NULL) {
        kill_process(m);
        start_soon(m);
    } else if (roll >= 3 && roll < 8) {
        lose_disk(s, m);
    } else if (roll == 8 || roll == 9) {
        CS_TRACE(s, "a second process starts as %s", m->name);
        s->urls_changed = true;
        spawn(s, m);
    } else if (roll == 10 && count_names(s) < CS_LIVE_MAX) {
        spawn(s, NULL);
    } else if (roll == 11) {
        change_address(s, m);
    } else if (roll > 11) {
        operate(s, m);
    }
}

/* As an orchestrator does: a name without a process gets a new one. At times a removed name is added again. */
static void supervise(struct cs *s)
{
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct cs_member *m = cs_join_process_of(s, i, NULL);

        if (m != NULL && s->members[i].join.operator_did == CS_NAME_REMOVED && draw(s, 12) == 11)
            operate(s, m);
        if (s->members[i].join.origin != i || m != NULL)
            continue;
        s->urls_changed = true;
        spawn(s, &s->members[i]);
    }
}

/* After the other faults, which seldom leave a grown cluster enough time to take its founder back. */
static void lose_founder(struct cs *s)
{
    struct cs_member *m = cs_join_process_of(s, 0, NULL);

    if (m != NULL && m->up && !m->closing && s->member_count + 2 < CS_MEMBERS_MAX)
        lose_disk(s, m);
}

void cs_join_fault(struct cs *s, const struct cs_event *e)
{
    if (e->number == SUPERVISE) {
        supervise(s);
        cs_schedule(s, CS_JOIN_FAULT, SUPERVISE_US, NULL)->number = SUPERVISE;
    } else if (e->number == LOSE_FOUNDER) {
        lose_founder(s);
    } else if (!s->healing) {
        random_fault(s);
        cs_schedule(s, CS_JOIN_FAULT, (1 + tape_exponential(&s->tape, TAPE_FAULT, s->options.auto_join_ms)) * 1000,
                    NULL);
    }
}

void cs_join_set_up(struct cs *s)
{
    for (uint32_t i = 0; i < s->options.members; i++) {
        memcpy(s->initial_urls[i].text, s->members[i].url, sizeof s->initial_urls[i].text);
        s->initial_urls[i].list[0] = s->initial_urls[i].text;
        s->initial[i] = (struct initial_member){s->members[i].name, s->initial_urls[i].list, 1};
        start_soon(&s->members[i]);
    }
    if (s->options.members == 1)
        cs_schedule(s, CS_JOIN_FAULT, s->faults_end_us + LOSE_FOUNDER_US - s->now_us, NULL)->number = LOSE_FOUNDER;
    cs_schedule(s, CS_JOIN_TICK, 0, NULL);
    cs_schedule(s, CS_JOIN_FAULT, 0, NULL)->number = SUPERVISE;
    cs_schedule(s, CS_JOIN_FAULT, (1 + draw(s, 4000)) * 1000, NULL);
}

/* --- the end ------------------------------------------------------------------------------------------------------ */

static bool is_voter(struct cs *s, const struct cluster_info *c, const char *name)
{
    size_t count = 0;

    for (const struct member_info *row = c->members; row < c->members + c->member_count; row++) {
        const struct cs_member *m = cs_member_by_id(s, row->id);

        if (strcmp(row->name, name) == 0)
            count += !row->is_learner && m != NULL && m->up && strcmp(row->peer_urls[0], m->url) == 0 ? 1 : 2;
    }
    return count == 1;
}

const char *cs_join_not_there(struct cs *s, const struct cs_member *leader)
{
    static char text[JOIN_TEXT_MAX];

    for (uint32_t i = 0; i < s->member_count; i++) {
        const struct cs_member *first = &s->members[i], *m = cs_join_process_of(s, i, NULL);

        if (first->join.origin != i || first->join.operator_did != CS_NAME_UNTOUCHED ||
            is_voter(s, node_cluster(leader->node), first->name))
            continue;
        snprintf(text, sizeof text, "%s is no voter: %s", first->name,
                 m != NULL && m->join.joiner != NULL ? joiner_status(m->join.joiner)
                 : m != NULL && m->up                ? join_member_status(m->join.member) ?: "settled"
                                                     : "it does not run");
        return text;
    }
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (m->join.joiner == NULL || s->members[m->join.origin].join.operator_did != CS_NAME_UNTOUCHED)
            continue;
        snprintf(text, sizeof text, "a second process named %s is not refused: %s", m->name,
                 joiner_status(m->join.joiner));
        return text;
    }
    return NULL;
}

bool cs_join_cannot_heal(struct cs *s)
{
    if (s->member_count == CS_MEMBERS_MAX || (!s->options.peer_certificates && s->model.users.on))
        return true;
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (s->disks_lost > 0 && cs_leader(s) == NULL && m->up && node_cluster(m->node)->member_count > 0 &&
            !has_quorum(s, node_cluster(m->node), NULL))
            return true;
    return false;
}
