/* The transport of the image mode: it drives raft/admission.h as server/peers/peers_admission.c does. At each tick a member
 * dials its peers, and asks for confirmations. These exchanges take no time, but need a link in both directions.
 *
 * A member's first place is at its peer URL. A clone has another address, so it dials but is never dialled. */
#include "tests/sim/cluster_sim_image.h"

enum { TICK_US = 150000, RESTART_US = 2000000, BACKOFF_US = 2000000 };

uint64_t cs_admission_run(const struct cs_member *m)
{
    return m->sim->images == NULL ? 0 : cs_host_of(m)->run;
}

/* NULL: that run has ended. */
static struct cs_member *process_of(struct cs *s, uint64_t run)
{
    struct cs_member *m = &s->members[run % CS_MEMBERS_MAX];

    return m->up && cs_admission_run(m) == run ? m : NULL;
}

static struct cs_member *at_url(const struct cs_member *m)
{
    return cs_member_by_id(m->sim, m->id);
}

static struct admission *admission_of(const struct cs_member *m, const struct cs_member *peer)
{
    struct admission *a = &cs_host_of(m)->peers[at_url(peer)->place];

    a->id = peer->id;
    return a;
}

/* A member with an empty log dials whoever calls it. */
static bool has_peer(const struct cs_member *m, const struct cs_member *peer)
{
    return peer->id != 0 && peer->id != m->id && !cluster_info_was_removed(node_cluster(m->node), peer->id) &&
           (cs_net_dials(m, at_url(peer)) || (m->listed == 0 && m->booted.raft.hard_state.commit == 0));
}

static bool reaches(const struct cs_member *m, const struct cs_member *to)
{
    return m->sim->link_since_us[m->place][to->place] != 0 && m->met[to->place] && !to->closing &&
           to->paused_until_us <= m->sim->now_us;
}

static bool admits(const struct cs_member *m, const struct cs_member *peer, uint64_t run)
{
    return admission_verdict(admission_of(m, peer), &(struct admission_process){.run = run}) == ADMISSION_GRANTED;
}

struct admission_process cs_admission_describe(const struct cs_member *m)
{
    struct admission_process p = {
        .run = cs_admission_run(m), .ready = m->ready, .was_refused = cs_host_of(m)->files.was_refused};

    admission_describe_log(node_raft(m->node), &p);
    return p;
}

/* --- what passes --- */

struct cs_member *cs_admission_route(const struct cs_member *m, uint64_t id)
{
    struct cs_member *to = cs_member_by_id(m->sim, id);
    const struct admission *a;

    if (m->sim->images == NULL || to == NULL)
        return to;
    a = admission_of(m, to);
    if (a->current.run != 0 && !a->admitted)
        return NULL;
    return process_of(m->sim, a->current.run) ?: to;
}

bool cs_admission_has_stream(const struct cs_member *m, const struct cs_member *to)
{
    return m->sim->images == NULL || (admits(m, to, cs_admission_run(to)) && admits(to, m, cs_admission_run(m)));
}

bool cs_admission_sends(const struct cs_member *m, const struct cs_member *to, const struct raft_message *message)
{
    if (m->sim->images == NULL)
        return true;
    return (!cs_host_of(m)->has_woken || m->met[to->place]) && !admission_drops(admission_of(m, to), message);
}

bool cs_admission_passes(const struct cs_member *m, struct cs_member *from, uint64_t run,
                         const struct raft_message *message)
{
    if (m->sim->images == NULL)
        return true;
    if (has_peer(m, from))
        return admits(m, from, run) && (message == NULL || !admission_drops(admission_of(m, from), message));
    cs_image_admitted(m, from, false);
    return true;
}

/* --- a tick --- */

/* A wrong admission of these two kinds does harm only after a rare order of events, which few seeds reach. */
static void check_admitted_with_lost_entries(const struct cs_member *m, const struct admission *a)
{
    const struct admission_process own = cs_admission_describe(m);
    struct raft_status st;

    node_raft_status(m->node, &st);
    if (a->current.applied.index > st.commit) /* its voters may be newer */
        return;
    CS_CHECK(m->sim, "I8 non-voter", raft_ids_contain(own.voters.ids, own.voters.count, m->id),
             "%s knows of no vote of its own, and admits a process that has lost entries", m->name);
    CS_CHECK(m->sim, "I8 open change",
             own.voters.count > 2 || !a->at_url || !raft_voters_change_after(node_raft(m->node), 0),
             "%s admits a process that has lost entries, although its predecessor may have changed the voters",
             m->name);
}

static void settle(const struct cs_member *m, struct admission *a)
{
    struct cs_member *process = process_of(m->sim, a->current.run);
    const bool was_admitted = a->admitted;
    const bool has_lost_entries = log_position_is_before(a->current.last, a->record.stored);
    const bool is_noticed = a->record.replacing || has_lost_entries;

    admission_step(a, node_raft(m->node));
    if (!was_admitted && a->admitted && has_lost_entries)
        check_admitted_with_lost_entries(m, a);
    if (!was_admitted && a->admitted && process != NULL)
        cs_image_admitted(m, process, is_noticed);
}

static void tell_floor(struct cs_member *m, const struct admission *a)
{
    struct cs_host *h = cs_host_of(m);

    if (m->closing || !admission_gives_floor(a, node_raft(m->node)))
        return;
    node_peer_applied(m->node, cs_member_ms(m), a->current.applied);
    if (!log_position_is_before(h->floor, a->current.applied))
        return;
    h->floor = a->current.applied;
    h->floor_us = m->sim->now_us;
    cs_member_touch(m);
}

/* Returns the run that responds, or 0. */
static uint64_t probe(struct cs_member *m, const struct cs_member *peer)
{
    struct admission_process responder;

    if (!reaches(m, peer))
        return 0;
    responder = cs_admission_describe(peer);
    admission_dialled(admission_of(m, peer), &responder);
    tell_floor(m, admission_of(m, peer));
    return responder.run;
}

/* A woken process is still admitted, so its messages wait for no tick. But its connections are new, and each begins with
 * the description of both ends. */
void cs_admission_meet(struct cs_member *m, struct cs_member *other)
{
    struct cs_member *const ends[] = {m, other};

    if (m->sim->images == NULL || (!cs_host_of(m)->has_woken && !cs_host_of(other)->has_woken))
        return;
    for (size_t i = 0; i < 2; i++)
        if (ends[1 - i] == at_url(ends[1 - i]) && has_peer(ends[i], ends[1 - i]))
            probe(ends[i], ends[1 - i]);
    for (size_t i = 0; i < 2; i++)
        if (cs_host_of(ends[i])->has_woken)
            cs_image_meets_woken(ends[1 - i], ends[i]);
}

static void trust(struct cs_member *m)
{
    if (m->trusted)
        return;
    m->trusted = node_trust(m->node);
    cs_member_touch(m);
}

/* False: `m` is refused as a copy. */
static bool open_stream(struct cs_member *m, struct cs_member *to)
{
    const struct admission_process caller = cs_admission_describe(m);
    struct admission *a = admission_of(to, m);

    if (cluster_info_was_removed(node_cluster(to->node), m->id))
        return true;
    if (!has_peer(to, m)) {
        cs_image_reached(to, m);
        /* Messages are also posted, so they can arrive while the stream waits for its next dial. */
        if (m->sim->seed % 2 == 0 || m->sim->now_us > to->started_us + BACKOFF_US)
            node_unknown_to(m->node, cs_member_ms(m), to->id);
        return true;
    }
    if (admission_called(a, &caller))
        admission_checked(a, probe(to, at_url(m)));
    settle(to, a);
    trust(to);
    if (admission_verdict(a, &caller) == ADMISSION_GRANTED)
        trust(m);
    return admission_verdict(a, &caller) != ADMISSION_COPY;
}

static void ask_to_confirm(const struct cs_member *m, const struct cs_member *voter)
{
    const struct cs *s = m->sim;

    for (const struct cs_member *peer = s->members; peer < s->members + s->member_count; peer++) {
        struct admission *a = &cs_host_of(m)->peers[peer->place];
        struct admission_confirmation c;

        if (admission_awaits(a, node_raft(m->node), voter->id) && has_peer(voter, peer) &&
            admission_confirm(admission_of(voter, peer), node_raft(voter->node), a->current.run, &c))
            admission_confirmed(a, a->current.run, &c);
    }
}

static void exit_as_copy(struct cs_member *m)
{
    CS_CHECK(m->sim, "I4 refused", m != at_url(m), "%s is refused at its own peer URL", m->name);
    CS_TRACE(m->sim, "image: %s is refused as a copy", m->name);
    cs_cover(m->sim, CS_COVER_IMAGE_REFUSED);
    cs_host_of(m)->files.was_refused = true;
    cs_member_stop(m);
    cs_schedule(m->sim, CS_START, RESTART_US, m);
}

static void save(struct cs_host *h)
{
    for (size_t i = 0; i < CS_MEMBERS_MAX; i++) {
        h->files.records[i] = h->peers[i].record;
        admission_saved(&h->peers[i], &h->files.records[i]);
    }
}

void cs_admission_tick(struct cs_member *m)
{
    struct cs *s = m->sim;

    cs_host_of(m)->files.was_refused &= !m->ready;
    if (tape_draw(&s->tape, TAPE_DISK, 2) == 0)
        save(cs_host_of(m));
    for (struct cs_member *peer = s->members; peer < s->members + s->member_count; peer++) {
        if (peer != at_url(peer))
            continue;
        if (!has_peer(m, peer)) {
            if (reaches(m, peer) && has_peer(peer, m)) /* its calls name its URL */
                ask_to_confirm(m, peer);
            continue;
        }
        if (probe(m, peer) != 0) {
            if (!open_stream(m, peer)) {
                exit_as_copy(m);
                return;
            }
            ask_to_confirm(m, peer);
        }
        settle(m, admission_of(m, peer));
    }
    cs_schedule(s, CS_ADMISSION, TICK_US, m);
}

void cs_admission_start(struct cs_member *m)
{
    struct cs_host *h = cs_host_of(m);

    for (size_t i = 0; i < CS_MEMBERS_MAX; i++)
        h->peers[i] = (struct admission){.record = h->files.records[i]};
    save(h);
    h->run = (uint64_t)m->life * CS_MEMBERS_MAX + m->place;
    h->has_woken = false;
    h->floor = (struct log_position){0};
    h->woken_term = h->reached_us = 0;
    if (h->memory.run != 0)
        cs_memory_wake(m, &h->memory);
    h->memory.run = 0;
    cs_schedule(m->sim, CS_ADMISSION, tape_draw(&m->sim->tape, TAPE_NET, TICK_US), m);
}

static void trace_admission(const struct cs_member *m, const struct cs_member *peer)
{
    const struct member_info *row = cluster_info_member(node_cluster(m->node), peer->id);
    const struct admission *a = admission_of(m, peer);

    CS_TRACE(m->sim, "state:   %s %s:%s%s%s%s stored %" PRIu64 ", %zu confirmations",
             row == NULL || row->is_learner ? "non-voter" : "voter", peer->name, peer->up ? "" : " down,",
             a->admitted ? " admitted," : "", a->record.replacing ? " replacing," : "",
             a->record.elsewhere ? " elsewhere," : "", a->record.stored.index, a->confirmation_count);
}

void cs_admission_trace(const struct cs_member *m)
{
    struct cs *s = m->sim;
    struct raft_status st;

    node_raft_status(m->node, &st);
    CS_TRACE(s, "state: %s:%s%s%s%s term %" PRIu64 ", log %" PRIu64 ", commit %" PRIu64 ", applied %" PRIu64, m->name,
             st.role == RAFT_LEADER ? " leader," : "", node_is_learner(m->node) ? " learner," : "",
             m->trusted ? "" : " untrusted,", m->outdated ? " outdated," : "", st.term, st.last_index, st.commit,
             st.applied);
    for (const struct cs_member *peer = s->members; peer < s->members + s->member_count; peer++)
        if (peer == at_url(peer) && has_peer(m, peer))
            trace_admission(m, peer);
}
