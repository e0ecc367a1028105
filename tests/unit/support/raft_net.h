/* A tiny network of rafts in one thread: virtual time, a queue of messages in order, disks that
 * sync at once unless held, an apply stage that checks that all members apply the same. Links can
 * be cut, members crash and come back. */
#ifndef ORLOP_TESTS_RAFT_NET_H
#define ORLOP_TESTS_RAFT_NET_H

#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/mem.h"
#include "raft/raft.h"

enum {
    NET_MEMBERS = 5,
    NET_LOG = 4096,
    NET_WRITES = 256,
    NET_READS = 64,
    NET_HEARTBEAT_MS = 10,
    NET_ELECTION_MS = 100
};

struct net_write {
    uint64_t number;
    bool state_changed, restores;
    struct raft_hard_state state;
    struct raft_entries append;
    struct raft_snapshot restore;
};

struct net_member {
    struct raft *raft;
    uint64_t id, deadline_ms;
    bool hold_disk;
    struct net_write writes[NET_WRITES]; /* not durable */
    size_t write_count;
    /* What is durable. */
    struct raft_hard_state state;
    uint64_t base, base_term;
    uint64_t disk_last;
    struct raft_entry disk[NET_LOG]; /* [index] */
    uint64_t applied;
    struct raft_conf conf, start_conf;
    uint64_t reads[NET_READS], read_index[NET_READS];
    size_t read_count;
    bool no_pre_vote, never_campaign;
    unsigned snapshots_sent;
    uint64_t apply_to; /* handed out */
    bool applying;
};

struct net {
    uint64_t now_ms;
    struct net_member m[NET_MEMBERS + 1]; /* [id] */
    size_t count;
    bool cut[NET_MEMBERS + 1][NET_MEMBERS + 1];
    bool lose_type[32];
    unsigned seen_type[32]; /* delivered */
    struct raft_message *queue;
    size_t queue_count, queue_cap;
    uint64_t applied_term[NET_LOG]; /* what anybody applied at an index */
    uint64_t leader_of_term[NET_LOG];
    struct raft_options template;
};

static inline void net_step(struct net *n, struct net_member *m, struct raft_event e);

static inline struct raft_block *net_block(const void *data, size_t len)
{
    struct raft_block *b = raft_block_new(len);

    if (len > 0)
        memcpy(b->data, data, len);
    return b;
}

static inline void net_clear_writes(struct net_member *m)
{
    for (size_t i = 0; i < m->write_count; i++)
        raft_entries_deinit(&m->writes[i].append);
    m->write_count = 0;
}

static inline void net_sync_one(struct net *n, struct net_member *m)
{
    struct net_write w = m->writes[0];

    memmove(m->writes, m->writes + 1, --m->write_count * sizeof m->writes[0]);
    m->state = w.state;
    if (w.restores) {
        for (uint64_t i = m->base + 1; i <= m->disk_last; i++)
            raft_block_unref(m->disk[i].block);
        m->base = m->disk_last = w.restore.index;
        m->base_term = w.restore.term;
    }
    for (size_t i = 0; i < w.append.count; i++) {
        const struct raft_entry *e = &w.append.items[i];

        cr_assert_leq(e->index, m->disk_last + 1, "no gap on disk");
        cr_assert_gt(e->index, m->base);
        cr_assert_lt(e->index, NET_LOG);
        while (m->disk_last >= e->index)
            raft_block_unref(m->disk[m->disk_last--].block);
        raft_block_ref(e->block);
        m->disk[e->index] = *e;
        m->disk_last = e->index;
    }
    cr_assert_leq(m->state.commit, m->disk_last, "a restart would refuse it");
    raft_entries_deinit(&w.append);
    net_step(n, m, (struct raft_event){.type = RAFT_PERSISTED, .persisted = w.number});
    if (w.restores) {
        m->applied = w.restore.index;
        m->conf = w.restore.conf;
        net_step(n, m, (struct raft_event){.type = RAFT_APPLIED, .applied = m->applied});
    }
}

static inline void net_apply_one(struct net *n, struct net_member *m)
{
    const struct raft_entry *x = &m->disk[m->applied + 1];

    cr_assert_lt(m->applied, m->disk_last, "durable here");
    cr_assert(n->applied_term[x->index] == 0 || n->applied_term[x->index] == x->term, "the same everywhere");
    n->applied_term[x->index] = x->term;
    m->applied = x->index;
    if (x->type != RAFT_ENTRY_NORMAL) {
        cr_assert_eq(x->data.len, sizeof m->conf);
        memcpy(&m->conf, x->data.data, sizeof m->conf);
        net_step(n, m, (struct raft_event){.type = RAFT_CONFIGURE, .conf = &m->conf});
    }
    net_step(n, m, (struct raft_event){.type = RAFT_APPLIED, .applied = x->index});
}

/* A step inside may hand out more: that comes after. */
static inline void net_apply_to(struct net *n, struct net_member *m, uint64_t index)
{
    m->apply_to = index;
    if (m->applying)
        return;
    m->applying = true;
    while (m->applied < m->apply_to)
        net_apply_one(n, m);
    m->applying = false;
}

static inline void net_post(struct net *n, struct raft_message *x)
{
    if (n->queue_count == n->queue_cap) {
        n->queue_cap = n->queue_cap == 0 ? 64 : 2 * n->queue_cap;
        n->queue = mem_realloc_array(n->queue, n->queue_cap, sizeof *n->queue);
    }
    n->queue[n->queue_count++] = *x;
}

/* One entry at a time. */
static inline void net_load(struct net *n, struct net_member *m, struct raft_load load)
{
    struct raft_event e = {.type = RAFT_LOADED};

    if (load.after >= m->base) {
        e.loaded.term = load.after == m->base ? m->base_term : m->disk[load.after].term;
        e.loaded.entries = (struct raft_entries){&m->disk[load.after + 1], load.last > load.after};
    }
    net_step(n, m, e);
}

static inline void net_take(struct net *n, struct net_member *m, struct raft_ready *r)
{
    const struct raft_load load = r->load != NULL ? *r->load : (struct raft_load){0};
    struct raft_status st;

    m->deadline_ms = r->deadline_ms;
    raft_status(m->raft, &st);
    if (st.role == RAFT_LEADER) {
        cr_assert(n->leader_of_term[st.term] == 0 || n->leader_of_term[st.term] == m->id, "one leader per term");
        n->leader_of_term[st.term] = m->id;
    }
    for (size_t i = 0; i < r->messages.count; i++) {
        struct raft_message *x = &r->messages.items[i];

        if (x->type == RAFT_MSG_APP_RESP && !x->reject)
            cr_assert_leq(x->index, m->disk_last, "acknowledged before it is durable");
        if (x->term != 0 && x->type != RAFT_MSG_VOTE && x->type != RAFT_MSG_PRE_VOTE &&
            x->type != RAFT_MSG_PRE_VOTE_RESP)
            cr_assert_leq(x->term, m->state.term, "spoke of a term that is not durable");
        if (x->type == RAFT_MSG_VOTE_RESP && !x->reject)
            cr_assert_eq(x->to, m->state.vote, "voted before it is durable");
        if (x->type == RAFT_MSG_SNAP)
            m->snapshots_sent++;
        net_post(n, x);
    }
    mem_free(r->messages.items);
    for (size_t i = 0; i < r->read_count && m->read_count < NET_READS; i++) {
        m->reads[m->read_count] = r->reads[i].id;
        m->read_index[m->read_count++] = r->reads[i].index;
    }
    if (r->write_number != 0) {
        struct net_write *w = &m->writes[m->write_count++];

        cr_assert_lt(m->write_count, NET_WRITES);
        *w = (struct net_write){.number = r->write_number, .state = r->hard_state, .append = r->append};
        if (r->restore != NULL) {
            cr_assert(r->append.count == 0 && r->apply.count == 0, "a snapshot goes alone");
            w->restores = true;
            w->restore = *r->restore;
        }
    }
    for (size_t i = 0; i < r->apply.count; i++) {
        const struct raft_entry *x = &r->apply.items[i];

        cr_assert_eq(x->index, (m->apply_to > m->applied ? m->apply_to : m->applied) + 1, "in order, each once");
        cr_assert(m->disk_last >= x->index && m->disk[x->index].term == x->term, "durable here");
        m->apply_to = x->index;
    }
    if (r->commit_on_persist > 0) { /* the log stage applies right after the sync */
        while (m->write_count > 0)
            net_sync_one(n, m);
        if (r->commit_on_persist > m->apply_to)
            m->apply_to = r->commit_on_persist;
    }
    net_apply_to(n, m, m->apply_to);
    raft_entries_deinit(&r->apply);
    while (m->write_count > 0 && !m->hold_disk)
        net_sync_one(n, m);
    if (r->load != NULL)
        net_load(n, m, load);
}

static inline err_t net_try(struct net *n, struct net_member *m, struct raft_event e)
{
    struct raft_ready r;
    err_t err;

    e.now_ms = n->now_ms;
    err = raft_step(m->raft, &e, &r);
    raft_check(m->raft);
    if (err == OK)
        net_take(n, m, &r);
    return err;
}

static inline void net_step(struct net *n, struct net_member *m, struct raft_event e)
{
    cr_assert_eq(net_try(n, m, e), OK);
}

static inline void net_start(struct net *n, uint64_t id)
{
    struct net_member *m = &n->m[id];
    struct raft_options o = n->template;

    o.id = id;
    o.seed = id;
    o.heartbeat_ms = NET_HEARTBEAT_MS;
    o.election_ms = NET_ELECTION_MS;
    o.pre_vote = !m->no_pre_vote;
    o.never_campaign = m->never_campaign;
    o.hard_state = m->state;
    o.snapshot_index = m->base;
    o.snapshot_term = m->base_term;
    o.conf = m->conf;
    o.applied_index = m->applied;
    o.entries.count = (size_t)(m->disk_last - m->base);
    o.entries.items = mem_realloc_array(NULL, o.entries.count + 1, sizeof *o.entries.items);
    for (size_t i = 0; i < o.entries.count; i++) {
        o.entries.items[i] = m->disk[m->base + 1 + i];
        raft_block_ref(o.entries.items[i].block);
    }
    cr_assert_eq(raft_open(&o, &m->raft), OK);
    m->read_count = 0;
    net_step(n, m, (struct raft_event){.type = RAFT_TIMEOUT});
}

static inline void net_crash(struct net *n, uint64_t id)
{
    net_clear_writes(&n->m[id]);
    raft_close(n->m[id].raft);
    n->m[id].raft = NULL;
    n->m[id].apply_to = 0;
}

static inline struct raft_conf net_conf(uint64_t voters, uint64_t learners)
{
    struct raft_conf c = {0};

    for (uint64_t i = 1; i <= voters; i++)
        c.voters[c.voter_count++] = i;
    for (uint64_t i = 1; i <= learners; i++)
        c.learners[c.learner_count++] = voters + i;
    return c;
}

/* `voters`, then `learners`; the ids are 1, 2, .. */
static inline struct net *net_new(uint64_t voters, uint64_t learners, struct raft_options template)
{
    struct net *n = mem_zalloc(sizeof *n);

    n->template = template;
    n->count = (size_t)(voters + learners);
    for (uint64_t i = 1; i <= NET_MEMBERS; i++)
        n->m[i].id = i;
    for (uint64_t i = 1; i <= n->count; i++) {
        n->m[i].conf = net_conf(voters, learners);
        net_start(n, i);
    }
    return n;
}

static inline void net_free(struct net *n)
{
    for (uint64_t i = 1; i <= NET_MEMBERS; i++) {
        struct net_member *m = &n->m[i];

        net_clear_writes(m);
        raft_close(m->raft);
        for (uint64_t j = m->base + 1; j <= m->disk_last; j++)
            raft_block_unref(m->disk[j].block);
    }
    for (size_t i = 0; i < n->queue_count; i++)
        raft_message_deinit(&n->queue[i]);
    mem_free(n->queue);
    mem_free(n);
}

static inline void net_cut(struct net *n, uint64_t id, bool cut)
{
    for (uint64_t i = 1; i <= NET_MEMBERS; i++)
        n->cut[id][i] = n->cut[i][id] = cut;
}

static inline void net_deliver_one(struct net *n)
{
    struct raft_message x = n->queue[0];
    struct net_member *to = x.to <= NET_MEMBERS ? &n->m[x.to] : NULL;

    memmove(n->queue, n->queue + 1, --n->queue_count * sizeof *n->queue);
    if (to != NULL && to->raft != NULL && !n->cut[x.from][x.to] && !n->lose_type[x.type]) {
        n->seen_type[x.type]++;
        net_step(n, to, (struct raft_event){.type = RAFT_RECEIVE, .message = &x});
    }
    if (x.type == RAFT_MSG_SNAP && n->m[x.from].raft != NULL)
        net_step(n, &n->m[x.from],
                 (struct raft_event){
                     .type = RAFT_SNAPSHOT_STATUS, .peer = x.to, .ok = to->raft != NULL && !n->cut[x.from][x.to]});
    raft_message_deinit(&x);
}

static inline void net_settle(struct net *n)
{
    for (unsigned i = 0; n->queue_count > 0; i++) {
        cr_assert_lt(i, 100000u, "messages without end");
        net_deliver_one(n);
    }
}

/* `ms` of virtual time. */
static inline void net_run(struct net *n, uint64_t ms)
{
    uint64_t end = n->now_ms + ms;

    net_settle(n);
    for (; n->now_ms < end; n->now_ms++) {
        for (uint64_t i = 1; i <= NET_MEMBERS; i++)
            if (n->m[i].raft != NULL && n->m[i].deadline_ms <= n->now_ms)
                net_step(n, &n->m[i], (struct raft_event){.type = RAFT_TIMEOUT});
        net_settle(n);
    }
}

static inline struct raft_status net_status(struct net *n, uint64_t id)
{
    struct raft_status st = {0};

    if (n->m[id].raft != NULL)
        raft_status(n->m[id].raft, &st);
    return st;
}

/* The leader of the highest term; 0: none. */
static inline uint64_t net_leader(struct net *n)
{
    uint64_t leader = 0, term = 0;

    for (uint64_t i = 1; i <= NET_MEMBERS; i++) {
        struct raft_status st = net_status(n, i);

        if (st.role == RAFT_LEADER && st.term > term) {
            leader = i;
            term = st.term;
        }
    }
    return leader;
}

/* Lets `id` be the first to campaign, and it wins. */
static inline void net_elect(struct net *n, uint64_t id)
{
    for (unsigned i = 0; i < 20 && net_leader(n) != id; i++) {
        net_run(n, 50);
        if (net_leader(n) != 0 && net_leader(n) != id)
            (void)net_try(n, &n->m[net_leader(n)], (struct raft_event){.type = RAFT_TRANSFER, .peer = id});
    }
    net_run(n, 2 * NET_HEARTBEAT_MS);
    cr_assert_eq(net_leader(n), id);
}

static inline err_t net_propose_block(struct net *n, uint64_t id, enum raft_entry_type type, struct raft_block *b)
{
    struct raft_proposal p = {.type = type, .data = bytes_of(b->data, b->len), .block = b};
    err_t err = net_try(n, &n->m[id], (struct raft_event){.type = RAFT_PROPOSE, .propose = {&p, 1}});

    if (err != OK)
        raft_block_unref(b);
    return err;
}

static inline err_t net_propose(struct net *n, uint64_t id)
{
    return net_propose_block(n, id, RAFT_ENTRY_NORMAL, net_block("data", 4));
}

static inline err_t net_change(struct net *n, uint64_t id, struct raft_conf c)
{
    return net_propose_block(n, id, RAFT_ENTRY_CONF_CHANGE, net_block(&c, sizeof c));
}

static inline err_t net_read(struct net *n, uint64_t id, uint64_t read_id)
{
    return net_try(n, &n->m[id], (struct raft_event){.type = RAFT_READ, .read_id = read_id});
}

/* The index the read was answered with; 0: not answered. */
static inline uint64_t net_read_answer(struct net *n, uint64_t id, uint64_t read_id)
{
    for (size_t i = 0; i < n->m[id].read_count; i++)
        if (n->m[id].reads[i] == read_id)
            return n->m[id].read_index[i];
    return 0;
}

static inline bool net_same_log(struct net *n)
{
    uint64_t applied = 0;

    for (uint64_t i = 1; i <= NET_MEMBERS; i++)
        if (n->m[i].raft != NULL && applied == 0)
            applied = n->m[i].applied;
    for (uint64_t i = 1; i <= NET_MEMBERS; i++)
        if (n->m[i].raft != NULL && n->m[i].applied != applied)
            return false;
    return applied > 0;
}

static inline struct raft_peer_status net_peer(struct net *n, uint64_t leader, uint64_t id)
{
    struct raft_peer_status st = {0};

    cr_assert(raft_peer_status(n->m[leader].raft, id, &st));
    return st;
}

#endif
