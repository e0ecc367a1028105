/* A member: raft, driven by the contract of raft.h, between the simulated disk, network and state
 * machine.
 *
 * The duties of a step are done in field order. Between any two of them the member may crash. */
#include "tests/sim/raft_sim.h"

#include <assert.h>
#include <string.h>

#include "base/mem.h"

struct sim_member *sim_member(struct sim *sim, uint64_t id)
{
    return id >= 1 && id <= SIM_MEMBERS_MAX ? &sim->members[id - 1] : NULL;
}

/* --- its clock --- */

static uint64_t local_us(const struct sim_member *m)
{
    int64_t now = (int64_t)m->sim->now_us;

    return (uint64_t)(now + now * m->clock_ppm / 1000000 + m->clock_offset_us);
}

uint64_t sim_member_ms(const struct sim_member *m)
{
    return local_us(m) / 1000;
}

uint64_t sim_member_real_us(const struct sim_member *m, uint64_t local_ms)
{
    int64_t local = (int64_t)local_ms * 1000 - m->clock_offset_us;

    /* The inverse of local_us(), rounded down by at most 2 ms. */
    local = local * 1000000 / (1000000 + m->clock_ppm);
    return local > 2000 ? (uint64_t)local - 2000 : 0;
}

static void set_timer(struct sim_member *m, uint64_t deadline_ms)
{
    struct sim *sim = m->sim;
    uint64_t now_ms = sim_member_ms(m), wait_us;

    heap_remove(&sim->events, &m->timer.at);
    if (deadline_ms == UINT64_MAX)
        return;
    wait_us = deadline_ms <= now_ms ? 0 : (deadline_ms - now_ms) * 1000;
    wait_us = (uint64_t)((int64_t)wait_us * 1000000 / (1000000 + m->clock_ppm)) + 1;
    if (sim->options.late_timer_us > 0 && !sim->healing)
        wait_us += tape_exponential(&sim->tape, TAPE_CLOCK, sim->options.late_timer_us);
    m->timer.kind = EVENT_TIMER;
    m->timer.member = (uint32_t)(m->id - 1);
    m->timer.at.tie = ++sim->order;
    heap_set(&sim->events, &m->timer.at, sim->now_us + wait_us);
}

/* --- the toy state machine --- */

bool sim_conf_has(const uint64_t *ids, uint32_t count, uint64_t id)
{
    for (uint32_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

bool sim_conf_member(const struct raft_conf *c, uint64_t id)
{
    return sim_conf_has(c->voters, c->voter_count, id) || sim_conf_has(c->learners, c->learner_count, id);
}

static void insert_id(uint64_t *ids, uint32_t *count, uint64_t id)
{
    uint32_t i = (*count)++;

    for (; i > 0 && ids[i - 1] > id; i--)
        ids[i] = ids[i - 1];
    ids[i] = id;
}

static void remove_id(uint64_t *ids, uint32_t *count, uint64_t id)
{
    for (uint32_t i = 0; i < *count; i++)
        if (ids[i] == id) {
            memmove(&ids[i], &ids[i + 1], (*count - i - 1) * sizeof *ids);
            ids[--*count] = 0;
            return;
        }
}

void sim_data_put(uint8_t out[SIM_DATA_BYTES], uint64_t a, uint64_t b)
{
    be64_encode(out, a);
    be64_encode(out + 8, b);
}

void sim_conf_put(uint8_t out[SIM_DATA_BYTES], enum sim_conf_kind kind, uint64_t id)
{
    const uint8_t fields[8] = {2 << 3, (uint8_t)kind, 3 << 3, id & 0x7f};

    sim_data_put(out, be64_decode(fields), id);
}

static enum sim_conf_kind conf_kind_of(const struct raft_entry *e)
{
    return e->data.data[1];
}

/* A change that makes no sense is an entry like any other, and changes nothing. */
static bool change_members(struct sim_state *s, uint64_t kind, uint64_t id)
{
    struct raft_conf *c = &s->conf;
    bool voter = sim_conf_has(c->voters, c->voter_count, id), member = sim_conf_member(c, id);

    if (id == 0 || id > SIM_MEMBERS_MAX || (s->removed >> id & 1) != 0)
        return false;
    switch ((enum sim_conf_kind)kind) {
    case CONF_ADD_VOTER:
    case CONF_ADD_LEARNER:
        if (member || c->voter_count + c->learner_count >= SIM_LIVE_MAX)
            return false;
        if (kind == CONF_ADD_VOTER)
            insert_id(c->voters, &c->voter_count, id);
        else
            insert_id(c->learners, &c->learner_count, id);
        s->added |= (uint64_t)1 << id;
        return true;
    case CONF_PROMOTE:
        if (!member || voter)
            return false;
        remove_id(c->learners, &c->learner_count, id);
        insert_id(c->voters, &c->voter_count, id);
        return true;
    case CONF_REMOVE:
        if (!member || (voter && c->voter_count == 1))
            return false;
        remove_id(c->learners, &c->learner_count, id);
        remove_id(c->voters, &c->voter_count, id);
        s->removed |= (uint64_t)1 << id;
        return true;
    case CONF_WITNESS:
        break;
    }
    return false;
}

static bool change_conf(struct sim_state *s, uint64_t kind, uint64_t id)
{
    const bool changed = kind == CONF_WITNESS || change_members(s, kind, id);

    if (kind == CONF_WITNESS)
        s->conf.witness = id;
    if (s->conf.voter_count != 2)
        s->conf.witness = 0;
    return changed;
}

bool sim_state_apply(struct sim_state *s, const struct raft_entry *e)
{
    s->hash = sim_chain(s->hash, e);
    s->index = e->index;
    s->term = e->term;
    if (e->type != RAFT_ENTRY_CONF_CHANGE || e->data.len < SIM_DATA_BYTES)
        return false;
    return change_conf(s, conf_kind_of(e), be64_decode(e->data.data + 8));
}

/* --- applying --- */

void sim_member_queue(struct sim_member *m, const struct raft_entries *e, uint64_t from, uint64_t to)
{
    for (size_t i = 0; i < e->count; i++) {
        if (e->items[i].index < from || e->items[i].index > to)
            continue;
        if (m->apply_count == m->apply_cap) {
            m->apply_cap = m->apply_cap == 0 ? 64 : m->apply_cap * 2;
            m->apply = mem_realloc_array(m->apply, m->apply_cap, sizeof *m->apply);
        }
        m->apply[m->apply_count] = e->items[i];
        raft_block_ref(m->apply[m->apply_count++].block);
    }
    if (m->apply_count > 0 && !m->apply_scheduled) {
        m->apply_scheduled = true;
        sim_schedule(m->sim, EVENT_APPLY, tape_exponential(&m->sim->tape, TAPE_APPLY, m->sim->options.apply_us), m);
    }
}

static void drop_applied(struct sim_member *m, size_t n)
{
    for (size_t i = 0; i < n; i++)
        raft_block_unref(m->apply[i].block);
    m->apply_count -= n;
    if (n > 0)
        memmove(m->apply, m->apply + n, m->apply_count * sizeof *m->apply);
}

/* Reports of one kind reach raft in order, each after a while of its own. */
void sim_member_report(struct sim_member *m, enum sim_event_kind kind, uint64_t number, const struct raft_conf *conf)
{
    struct sim *sim = m->sim;
    uint64_t *last = kind == EVENT_PERSISTED ? &m->persist_reported_us : &m->apply_reported_us;
    uint32_t mean_us = kind == EVENT_PERSISTED ? sim->options.report_us : sim->options.apply_report_us;
    uint64_t at = sim->now_us + tape_draw(&sim->tape, TAPE_APPLY, 2 * mean_us + 1);
    struct sim_event *e;

    if (at < *last)
        at = *last;
    *last = at;
    e = sim_schedule(sim, kind, at - sim->now_us, m);
    e->number = number;
    e->restores = m->restores;
    if (conf != NULL) {
        e->conf = mem_alloc(sizeof *conf);
        *e->conf = *conf;
    }
}

static void note_conf(struct sim_member *m, uint64_t added_before, uint64_t removed_before)
{
    struct sim *sim = m->sim;

    sim_cover(sim, COVER_CONFS_APPLIED);
    SIM_TRACE(sim, "%" PRIu64 " configuration at %" PRIu64 ": %u voters, %u learners", m->id, m->state.index,
              m->state.conf.voter_count, m->state.conf.learner_count);
    if (m->state.conf.voter_count == 1)
        sim_cover(sim, COVER_SOLE_VOTERS);
    for (uint64_t id = 1; id <= SIM_MEMBERS_MAX; id++) {
        uint64_t bit = (uint64_t)1 << id;

        if ((m->state.added & bit) != 0 && (added_before & bit) == 0)
            sim_member_join(sim, id);
        if ((m->state.removed & bit) != 0 && (removed_before & bit) == 0 && id == m->id)
            sim_schedule(sim, EVENT_STOP, 1000 + tape_exponential(&sim->tape, TAPE_APPLY, 100000), m);
    }
}

void sim_member_apply(struct sim_member *m)
{
    struct sim *sim = m->sim;
    size_t n = m->apply_count;
    bool conf_changed = false;

    m->apply_scheduled = false;
    if (n == 0)
        return; /* a snapshot took their place */
    n -= tape_draw(&sim->tape, TAPE_APPLY, (uint32_t)n);
    for (size_t i = 0; i < n; i++) {
        uint64_t added = m->state.added, removed = m->state.removed;

        if (m->apply[i].data.len >= SIM_DATA_BYTES && be64_decode(m->apply[i].data.data) == sim->goal_proposal)
            sim->goal_index = m->apply[i].index;
        if (sim_state_apply(&m->state, &m->apply[i])) {
            conf_changed = true;
            note_conf(m, added, removed);
            if (conf_kind_of(&m->apply[i]) == CONF_PROMOTE)
                sim_cover(sim, COVER_PROMOTED);
        }
        sim_check_state(m);
    }
    drop_applied(m, n);
    sim_member_report(m, EVENT_APPLIED, m->state.index, conf_changed ? &m->state.conf : NULL);
    sim_member_queue(m, &(struct raft_entries){0}, 0, 0); /* the rest later */
}

void sim_member_restored(struct sim_member *m, const struct sim_state *s)
{
    uint64_t added = m->state.added;

    sim_cover(m->sim, COVER_SNAPSHOTS_INSTALLED);
    if (m->apply_count > 0)
        sim_cover(m->sim, COVER_RESTORE_OVER_APPLY);
    drop_applied(m, m->apply_count);
    m->state = *s;
    m->restoring = false;
    m->restores++; /* reports of what was applied before it are void */
    sim_check_state(m);
    for (uint64_t id = 1; id <= SIM_MEMBERS_MAX; id++)
        if ((s->added & ~added) >> id & 1)
            sim_member_join(m->sim, id);
    if (s->removed >> m->id & 1)
        sim_schedule(m->sim, EVENT_STOP, 1000, m);
    if (m->apply_reported_us < m->persist_reported_us)
        m->apply_reported_us = m->persist_reported_us;
    sim_member_report(m, EVENT_APPLIED, s->index, NULL);
}

/* --- life and death --- */

static void raft_line(void *ctx, const char *text)
{
    struct sim_member *m = ctx;

    sim_line(m->sim, "%" PRIu64 "   %s", m->id, text);
}

static void create(struct sim *sim, uint64_t id)
{
    struct sim_member *m = sim_member(sim, id);
    const struct sim_options *o = &sim->options;
    uint64_t ppm = o->drift_ppm == 0 ? 0 : tape_between(&sim->tape, TAPE_CLOCK, 0, 2 * (uint64_t)o->drift_ppm);

    m->id = id;
    m->sim = sim;
    m->exists = true;
    m->slow = 100;
    m->clock_ppm = ppm == 0 ? 0 : (int64_t)ppm - o->drift_ppm;
    m->clock_offset_us = (int64_t)tape_between(&sim->tape, TAPE_CLOCK, 0, 1000000) * 1000 + 1000000;
}

static struct raft_entries bootstrap_entries(uint32_t n)
{
    struct raft_entries e = {.items = mem_realloc_array(NULL, n, sizeof *e.items), .count = n};

    for (uint32_t i = 0; i < n; i++) {
        struct raft_block *b = raft_block_new(SIM_DATA_BYTES);

        sim_conf_put(b->data, CONF_ADD_VOTER, i + 1);
        e.items[i] = (struct raft_entry){
            .term = 1, .index = i + 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = bytes_of(b->data, b->len), .block = b};
    }
    return e;
}

/* docs/etcd/raft-wire.md 9.2: every first member begins with the same entries, committed. */
void sim_member_bootstrap(struct sim *sim, uint64_t id)
{
    struct sim_member *m;
    struct raft_entries e = bootstrap_entries(sim->options.members);

    create(sim, id);
    m = sim_member(sim, id);
    sim_check_bootstrap(m, &e);
    sim_log_append(&m->disk.log, &e);
    m->disk.hard_state = m->disk.cached = (struct raft_hard_state){.term = 1, .commit = e.count};
    raft_entries_deinit(&e);
    sim_schedule(sim, EVENT_START, tape_draw(&sim->tape, TAPE_FAULT, 1000), m);
}

void sim_member_join(struct sim *sim, uint64_t id)
{
    struct sim_member *m = sim_member(sim, id);

    if (m->exists)
        return;
    create(sim, id);
    sim_cover(sim, COVER_JOINED);
    SIM_TRACE(sim, "%" PRIu64 " will join", id);
    sim_schedule(sim, EVENT_START, tape_exponential(&sim->tape, TAPE_FAULT, sim->healing ? 0 : 500000), m);
}

/* Raft gets entries from a random point at or below the applied index on. */
static struct raft_entries recovered(struct sim_member *m, struct raft_options *o)
{
    struct sim_log *l = &m->disk.log;
    uint64_t from = m->disk.applied.index;
    struct raft_entries e = {0};

    from -= tape_draw(&m->sim->tape, TAPE_APPLY, (uint32_t)(from - l->base_index) + 1);
    o->snapshot_index = from;
    o->snapshot_term = sim_log_term(l, from);
    e.count = (size_t)(sim_log_last(l) - from);
    e.items = mem_realloc_array(NULL, e.count + 1, sizeof *e.items);
    for (size_t i = 0; i < e.count; i++) {
        e.items[i] = l->items[from - l->base_index + i].entry;
        raft_block_ref(e.items[i].block);
    }
    return e;
}

static struct raft_options options_of(struct sim_member *m)
{
    const struct sim_options *s = &m->sim->options;
    struct raft_options o = {
        .id = m->id,
        .seed = tape_draw(&m->sim->tape, TAPE_CLOCK, UINT32_MAX),
        .heartbeat_ms = s->heartbeat_ms,
        .election_ms = s->election_ms,
        .hard_state = m->disk.hard_state,
        .conf = m->disk.applied.conf,
        .applied_index = m->disk.applied.index,
        .pre_vote = s->pre_vote,
        .uses_witness = m->sim->has_witness,
        .append_bytes_max = s->append_bytes_max,
        .inflight_max = s->inflight_max,
        .inflight_bytes_max = s->inflight_bytes_max,
        .keep_entries = s->keep_entries,
        .keep_bytes = s->keep_bytes,
    };

    o.entries = recovered(m, &o);
    if (m->sim->tracing) {
        m->tracer = (struct tracer){raft_line, m};
        o.tracer = &m->tracer;
    }
    return o;
}

void sim_member_start(struct sim_member *m)
{
    struct sim *sim = m->sim;
    err_t err;

    if (m->up || m->gone)
        return;
    sim_disk_recover(m);
    SIM_TRACE(sim, "%" PRIu64 " starts: term %" PRIu64 ", log %" PRIu64 "..%" PRIu64 ", applied %" PRIu64, m->id,
              m->disk.hard_state.term, m->disk.log.base_index + 1, sim_log_last(&m->disk.log), m->disk.applied.index);
    m->state = m->disk.applied;
    sim_log_copy(&m->issued, &m->disk.log);
    m->opened = options_of(m);
    err = raft_open(&m->opened, &m->raft);
    SIM_CHECK(sim, "start", err == OK, "member %" PRIu64 " does not start: %s", m->id, err_text(err));
    m->up = true;
    m->life++;
    m->told_conf = m->state.conf;
    m->told_applied = m->state.index;
    m->last_ms = 0;
    m->durable_number = m->told_number = 0;
    m->apply_scheduled = false;
    m->checked_confirmed_ms = m->witness_awaited_ms = m->leader_heard_ms = m->suspects_ms = 0;
    m->timeout_now_received = m->restoring = m->stopping = false;
    m->paused_until_us = m->apply_reported_us = m->persist_reported_us = 0;
    memset(m->incoming, 0, sizeof m->incoming);
    raft_status(m->raft, &m->status);
    SIM_CHECK(sim, "R3 term falls", m->status.term >= m->disk.hard_state.term, "at start");
    sim_schedule(sim, EVENT_FLUSH, 1000, m);
    if ((m->state.removed >> m->id & 1) != 0)
        sim_schedule(sim, EVENT_STOP, 200000, m);
    sim_member_step(m, &(struct raft_event){.type = RAFT_TIMEOUT});
    if (m->up && tape_chance(&sim->tape, TAPE_LOAD, 500000))
        sim_member_step(m, &(struct raft_event){.type = RAFT_UNWATCHED});
    if (m->up && tape_chance(&sim->tape, TAPE_LOAD, 750000))
        sim_member_step(m, &(struct raft_event){.type = RAFT_APPLY_AHEAD, .ok = true});
}

void sim_member_crash(struct sim_member *m)
{
    if (!m->up)
        return;
    SIM_TRACE(m->sim, "%" PRIu64 " crashes", m->id);
    m->up = false;
    m->life++;
    heap_remove(&m->sim->events, &m->timer.at);
    sim_disk_crash(m);
    if (m->status.role == RAFT_LEADER && m->disk.hard_state.term < m->status.term)
        sim_check_forget_term(m, m->status.term);
    m->sim->totals->cover[COVER_APPLIED_AGAIN] += m->state.index - m->disk.applied.index;
    drop_applied(m, m->apply_count);
    raft_close(m->raft);
    m->raft = NULL;
}

void sim_member_deinit(struct sim_member *m)
{
    drop_applied(m, m->apply_count);
    mem_free(m->apply);
    for (size_t i = 0; i < m->disk.write_count; i++)
        raft_entries_deinit(&m->disk.writes[i].append);
    mem_free(m->disk.writes);
    sim_log_deinit(&m->disk.log);
    sim_log_deinit(&m->issued);
}

/* --- a step and its duties --- */

static const struct sim_state *find_incoming(struct sim_member *m, const struct raft_snapshot *s)
{
    for (size_t i = 0; i < SIM_INCOMING; i++)
        if (m->incoming[i].index == s->index && m->incoming[i].term == s->term && s->index != 0)
            return &m->incoming[i];
    sim_fail(m->sim, "restore", "member %" PRIu64 " is to restore %" PRIu64 "^%" PRIu64 ", which it did not receive",
             m->id, s->index, s->term);
}

static void do_write(struct sim_member *m, const struct raft_ready *ready, const struct raft_status *before)
{
    const struct sim_state *restore = NULL;

    if (ready->restore != NULL) {
        SIM_CHECK(m->sim, "restore", ready->write_number != 0 && ready->append.count == 0,
                  "a snapshot must be alone in its write");
        sim_check_restore(m, ready->restore);
        restore = find_incoming(m, ready->restore);
        sim_log_reset(&m->issued, restore);
        m->told_conf = restore->conf;
        m->restoring = true;
    }
    if (ready->write_number == 0) {
        SIM_CHECK(m->sim, "write", ready->append.count == 0, "entries without a write number");
        return;
    }
    sim_check_write(m, ready);
    sim_check_append(m, &ready->append, before);
    sim_log_append(&m->issued, &ready->append);
    sim_disk_write(m, ready, restore);
}

static void do_messages(struct sim_member *m, struct raft_ready *ready)
{
    for (size_t i = 0; i < ready->messages.count; i++) {
        sim_check_message(m, &ready->messages.items[i]);
        sim_net_send(m, &ready->messages.items[i]);
    }
}

static bool crash_here(struct sim_member *m)
{
    struct sim *sim = m->sim;

    if (sim->healing || !tape_chance(&sim->tape, TAPE_FAULT, sim->options.crash_in_step))
        return false;
    sim_cover(sim, COVER_CRASHES_IN_STEP);
    sim_member_crash(m);
    sim_schedule(sim, EVENT_START, 1000 + tape_exponential(&sim->tape, TAPE_FAULT, 1000000), m);
    return true;
}

static void do_duties(struct sim_member *m, struct raft_ready *ready, const struct raft_status *before)
{
    SIM_CHECK(m->sim, "diverged", ready->notice.kind != RAFT_NOTICE_DIVERGED,
              "member %" PRIu64 " gives up at entry %" PRIu64, m->id, ready->notice.index);
    do_write(m, ready, before);
    if (crash_here(m))
        return;
    do_messages(m, ready);
    if (crash_here(m))
        return;
    sim_check_apply(m, &ready->apply);
    sim_member_queue(m, &ready->apply, 0, UINT64_MAX);
    for (size_t i = 0; i < ready->read_count; i++)
        sim_check_read(m, &ready->reads[i]);
    if (ready->load != NULL) {
        m->load = *ready->load;
        sim_schedule(m->sim, EVENT_LOADED, tape_exponential(&m->sim->tape, TAPE_DISK, m->sim->options.disk_us), m);
    }
    sim_witness_stepped(m, ready->witness);
    set_timer(m, ready->deadline_ms);
}

/* On a narrow link the last probe may still be under way, and copies of its entries would pile up behind it. */
static void check_repeated_probe(struct sim_member *m, const struct raft_event *event, const struct raft_messages *out)
{
    struct raft_peer_status p;

    if (event->type != RAFT_RECEIVE || event->message->type != RAFT_MSG_HEARTBEAT_RESP || event->message->reject ||
        !raft_peer_status(m->raft, event->message->from, &p) || p.state != RAFT_PROBE)
        return;
    for (size_t i = 0; i < out->count; i++)
        SIM_CHECK(m->sim, "B2 probe",
                  out->items[i].type != RAFT_MSG_APP || out->items[i].to != event->message->from ||
                      out->items[i].entries.count == 0,
                  "leader %" PRIu64 " repeats a probe with its entries", m->id);
}

static void ready_deinit(struct raft_ready *ready)
{
    raft_entries_deinit(&ready->append);
    raft_entries_deinit(&ready->apply);
    raft_messages_deinit(&ready->messages);
}

bool sim_member_step(struct sim_member *m, struct raft_event *event)
{
    struct raft_status before = m->status;
    struct raft_ready ready = {0};
    uint64_t now_ms = sim_member_ms(m);
    err_t err;

    m->last_ms = event->now_ms = now_ms > m->last_ms ? now_ms : m->last_ms;
    m->sim->totals->work++;
    err = raft_step(m->raft, event, &ready);
    if (err != OK)
        return false;
    raft_status(m->raft, &m->status);
    sim_check_step(m, event, &before);
    check_repeated_probe(m, event, &ready.messages);
    do_duties(m, &ready, &before);
    ready_deinit(&ready);
    return true;
}
