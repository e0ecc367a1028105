#include <stdio.h>
#include <string.h>

#include "server/join/force_once.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/sim/cluster_sim.h"

enum {
    UNIX_START_MS = 1700000000,
    PREPARE_MS = 250,
    REMOVED_GRACE_MS = 1000,
    WAL_STALL_FACTOR = 3, /* so that crashes often find the database ahead */
    WORKS_OUT_CAP = 4000, /* generous: what it posts by itself, once a turn, while its disk stands still */
};

/* --- clocks ------------------------------------------------------------------------------------------------------- */

static int64_t local_us(const struct cs_member *m, uint64_t now_us)
{
    return (int64_t)now_us + (int64_t)now_us * m->clock_ppm / 1000000 + m->clock_offset_us;
}

uint64_t cs_member_ms(struct cs_member *m)
{
    uint64_t ms = (uint64_t)local_us(m, m->sim->now_us) / 1000;

    if (ms > m->last_ms)
        m->last_ms = ms;
    return m->last_ms;
}

/* When its clock shows `ms`, in virtual time. */
static uint64_t real_us(const struct cs_member *m, uint64_t ms)
{
    int64_t us;

    if (ms > UINT64_MAX / 4000)
        return UINT64_MAX;
    us = ((int64_t)ms * 1000 - m->clock_offset_us) * 1000000 / (1000000 + m->clock_ppm);
    while (us < 0 || (uint64_t)local_us(m, (uint64_t)us) / 1000 < ms)
        us = us < 0 ? 0 : us + 100;
    return (uint64_t)us;
}

/* --- effects ------------------------------------------------------------------------------------------------------ */

static bool must_sync(const struct cs_thread *t)
{
    LIST_EACH(it, &t->posted)
        if (stage_work_of(it)->kind == STAGE_RAFT && stage_work_of(it)->must_sync)
            return !t->has_more;
    return false;
}

static void schedule_run(struct cs_member *m, struct cs_thread *t)
{
    struct cs *s = m->sim;
    uint64_t delay = tape_exponential(&s->tape, TAPE_DISK, s->options.disk_us) * m->slow / 100;

    if (t->is_scheduled || (list_empty(&t->posted) && !t->has_more) || (m->disk_hung && must_sync(t)))
        return;
    if ((m->sync_us != 0 || m->disk_hung) && !t->has_more) {
        t->sync_last = t->posted.prev;
        if (must_sync(t))
            delay += m->sync_us - (s->live.exact_syncs ? 0 : tape_between(&s->tape, TAPE_DISK, 0, m->sync_us / 3));
    }
    if (!s->healing && !list_empty(&t->posted) &&
        stage_work_of(t->posted.prev)->lane == LANE_BOTH) /* it may sync a commit index */
        delay += tape_draw(&s->tape, TAPE_DISK, (uint32_t)m->sync_us);
    if (tape_chance(&s->tape, TAPE_DISK, s->options.stall * (t == &m->wal ? WAL_STALL_FACTOR : 1))) {
        delay += tape_between(&s->tape, TAPE_DISK, 100, 6000) * 1000;
        cs_cover(s, CS_COVER_STALLS);
    }
    t->is_scheduled = true;
    cs_schedule(s, t == &m->wal ? CS_WAL_RUN : CS_STAGE_RUN, delay, m);
}

void cs_member_run_stage(struct cs_member *m)
{
    if (!m->up)
        return;
    schedule_run(m, &m->storage);
    schedule_run(m, &m->wal);
}

static void post(void *ctx, struct stage_work *w)
{
    struct cs_member *m = ctx;
    struct cs_thread *t = w->lane == LANE_WAL ? &m->wal : &m->storage;

    if (!cs_member_survives(m)) {
        list_add_tail(&m->finished, &w->link); /* only to be freed */
        return;
    }
    cs_format_posted(m, w);
    cs_conf_posted(m, &w->append);
    list_add_tail(&t->posted, &w->link);
    schedule_run(m, t);
}

static uint64_t fresh_ms(void *ctx)
{
    return cs_member_ms(ctx);
}

static void close_soon(struct cs_member *m, enum cs_event_kind kind, uint64_t delay_us)
{
    if (m->closing)
        return;
    m->closing = true;
    cs_schedule(m->sim, kind, delay_us, m);
}

/* Most often during a membership change. The storage thread may still run what was posted before. */
bool cs_member_survives(struct cs_member *m)
{
    enum { CHANGE_FACTOR = 30 };
    struct cs *s = m->sim;
    const uint32_t chance = s->options.crash_in_step * (s->changes[0].busy ? CHANGE_FACTOR : 1);

    if (m->up && !m->closing && !s->healing && tape_chance(&s->tape, TAPE_FAULT, chance)) {
        cs_cover(s, CS_COVER_CRASHES_IN_STEP);
        CS_TRACE(s, "%s crashes inside a step", m->name);
        m->cut_short = true;
        close_soon(m, CS_CRASH, 0);
    }
    return !m->cut_short;
}

static void restored(struct cs_member *m)
{
    CS_TRACE(m->sim, "%s received a snapshot", m->name);
    cs_cover(m->sim, CS_COVER_SNAPSHOTS_RESTORED);
    m->snapshots++;
    close_soon(m, CS_REBOOT, 0);
}

/* As the server does: the lead goes first. */
static void damaged(struct cs_member *m)
{
    CS_TRACE(m->sim, "%s finds its tables damaged", m->name);
    m->booted.damaged = true;
    close_soon(m, CS_REBOOT, node_hand_over(m->node) ? 500000 : 0);
}

static void removed(struct cs_member *m)
{
    CS_TRACE(m->sim, "%s learns that it was removed", m->name);
    if (!m->gone) {
        m->gone = true;
        cs_schedule(m->sim, CS_STOP_REMOVED, REMOVED_GRACE_MS * 1000, m);
    }
}

static void ready(void *ctx)
{
    struct cs_member *m = ctx;

    m->ready = true;
    CS_TRACE(m->sim, "%s is ready", m->name);
}

static void fatal(struct cs_member *m, err_t cause, const char *report)
{
    CS_TRACE(m->sim, "%s must stop: %s (%s)", m->name, report, err_text(cause));
    CS_CHECK(m->sim, "X2 stops", m->sync_failed || m->damaged, "%s stopped without a failed sync: %s", m->name, report);
    m->fatal = true;
    if (!m->sync_failed)
        cs_loss_found(m, report);
    close_soon(m, CS_CRASH, 0);
}

static void ended(void *ctx, const struct node_end *end)
{
    switch (end->kind) {
    case NODE_RESTORED:
        restored(ctx);
        return;
    case NODE_DAMAGED:
        damaged(ctx);
        return;
    case NODE_REMOVED:
        removed(ctx);
        return;
    case NODE_RETIRED:
        cs_image_retired(ctx, end->report);
        return;
    case NODE_DIVERGED:
        cs_join_diverged(ctx, end->report);
        return;
    case NODE_READ_ONLY: /* the simulated database never is */
    case NODE_FAILED:
        fatal(ctx, end->cause, end->report ?: "its database is read-only");
        return;
    }
}

static void trace_line(void *ctx, const char *text)
{
    struct cs_member *m = ctx;
    CS_TRACE(m->sim, "%s   raft: %s", m->name, text);
}

/* --- boot --------------------------------------------------------------------------------------------------------- */

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    struct cs_member *m = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(m->disk, dir, 1 + tape_draw(&m->sim->tape, TAPE_DISK, 1u << 30), read_only, report,
                               report_size, out);
}

static void make_directories(struct cs_member *m)
{
    static const char *const paths[] = {"member", "member/wal", "member/snap"};
    err_t err = OK;

    for (size_t i = 0; i < ARRAY_LEN(paths) && err == OK; i++)
        err = m->disk->ops->mkdir(m->disk, paths[i]);
    if (err == OK)
        err = m->disk->ops->sync_dir(m->disk, "member");
    if (err == OK)
        err = m->disk->ops->sync_dir(m->disk, ".");
    CS_CHECK(m->sim, "setup", err == OK, "directories: %s", err_text(err));
}

void cs_member_init(struct cs *s, struct cs_member *m, uint32_t place)
{
    *m = (struct cs_member){.sim = s, .place = place, .slow = 100, .join.origin = place};
    snprintf(m->name, sizeof m->name, "m%u", place + 1);
    snprintf(m->url, sizeof m->url, "http://m%u:2380", place + 1);
    m->urls[0] = m->url;
    m->incarnation = 0x1000 + place;
    m->sync_us = place % 2 == 0 && !s->healing ? s->options.slow_sync_us : 0;
    m->disk = disk_memory_new(s->seed * 31 + place);
    m->tables = (struct kv_place){m->disk, "member", open_tables, m};
    m->tracer = (struct tracer){trace_line, m};
    m->clock_ppm = s->options.drift_ppm == 0
                       ? 0
                       : (int64_t)tape_draw(&s->tape, TAPE_CLOCK, 2 * s->options.drift_ppm) - s->options.drift_ppm;
    m->clock_offset_us = (int64_t)tape_draw(&s->tape, TAPE_CLOCK, 1000000) * 1000;
    list_init(&m->storage.posted);
    list_init(&m->wal.posted);
    list_init(&m->finished);
    list_init(&m->questions);
    list_init(&m->unsent);
    m->timer = mem_zalloc(sizeof *m->timer);
    *m->timer = (struct cs_event){.kind = CS_TIMER, .place = place, .keep = true};
    m->timer->at.tie = s->order++;
    m->turn = mem_zalloc(sizeof *m->turn);
    *m->turn = (struct cs_event){.kind = CS_TURN, .place = place, .keep = true};
    m->turn->at.tie = s->order++;
    make_directories(m);
}

/* What a joining member is told by somebody who is there. */
static bool existing(struct cs *s, struct arena *a, const struct cs_member *m, struct existing_cluster *there,
                     struct initial_cluster *initial)
{
    const struct cs_member *source = NULL;
    const struct cluster_info *c;
    Etcdserverpb__Member **list;
    uint64_t *incarnations;
    struct initial_member *names;

    for (uint32_t i = 0; i < s->member_count && source == NULL; i++) {
        const struct cs_member *o = &s->members[i];
        const struct member_info *row =
            o->up && !o->gone && o != m ? cluster_info_member(node_cluster(o->node), m->id) : NULL;
        if (row != NULL)
            source = o;
    }
    if (source == NULL)
        return false;
    c = node_cluster(source->node);
    list = arena_zalloc(a, (c->member_count + 1) * sizeof *list);
    incarnations = arena_zalloc(a, (c->member_count + 1) * sizeof *incarnations);
    names = arena_zalloc(a, (c->member_count + 1) * sizeof *names);
    for (size_t i = 0; i < c->member_count; i++) {
        const struct member_info *from = &c->members[i];
        Etcdserverpb__Member *to = list[i] = arena_alloc(a, sizeof *to);
        etcdserverpb__member__init(to);
        to->id = from->id;
        incarnations[i] =
            from->incarnation != 0 ? from->incarnation : incarnations_get(source->booted.incarnations, from->id);
        to->name = from->name;
        to->n_peerurls = from->peer_url_count;
        to->peerurls = from->peer_urls;
        to->islearner = from->is_learner;
        names[i] = (struct initial_member){from->id == m->id       ? m->name
                                           : from->name[0] != '\0' ? from->name
                                                                   : "unnamed",
                                           (const char *const *)from->peer_urls, from->peer_url_count};
    }
    *there = (struct existing_cluster){source->booted.cluster_id, list, c->member_count, incarnations};
    *initial = (struct initial_cluster){names, c->member_count, "sim", NULL};
    return true;
}

static uint32_t places_of(struct cs *s, const struct existing_cluster *there)
{
    uint32_t places = 0;

    for (size_t i = 0; i < there->count; i++)
        if (cs_member_by_id(s, there->members[i]->id) != NULL)
            places |= 1u << cs_member_by_id(s, there->members[i]->id)->place;
    return places;
}

static struct initial_cluster first_members(struct cs *s, struct arena *a)
{
    struct initial_member *names = arena_zalloc(a, s->options.members * sizeof *names);

    for (uint32_t i = 0; i < s->options.members; i++)
        names[i] = (struct initial_member){s->members[i].name, s->members[i].urls, 1};
    return (struct initial_cluster){names, s->options.members, "sim", NULL};
}

static int64_t quota_of(const struct cs *s)
{
    return s->options.quota_bytes == 0 ? INT64_MAX : s->options.quota_bytes;
}

struct boot_options cs_member_boot_options(struct cs_member *m)
{
    const struct cs_options *o = &m->sim->options;

    return (struct boot_options){
        .disk = m->disk,
        .place = &m->tables,
        .heads_bytes_max = o->heads_bytes,
        .wal_dir = "member/wal",
        .snap_dir = "member/snap",
        .segment_bytes = o->segment_bytes,
        .peers_path = "member/peers",
        .name = m->name,
        .raft = {.seed = m->sim->seed * 7919 + m->place * 101 + m->life,
                 .heartbeat_ms = CS_HEARTBEAT_MS,
                 .election_ms = CS_ELECTION_MS,
                 .pre_vote = o->pre_vote,
                 .inflight_max = m->sim->liveness ? 32 : 0, /* so that a hang fills the window */
                 .append_bytes_max = o->append_bytes_max,
                 .keep_entries = o->keep_entries},
        .quota_bytes = quota_of(m->sim),
        .quota_counts_live_data = cs_quota_compacts(m->sim),
        .max_learners = 2,
        .run_bytes_max = o->run_bytes,
        .limits = {.snapshot_count = o->snapshot_count,
                   .catchup_entries = o->catchup_entries,
                   .catchup_bytes_max = (uint64_t)(o->catchup_entries % 3) * o->segment_bytes,
                   .catchup_needs_peers = o->catchup_entries % 2 == 0,
                   .flush_entries = o->flush_entries},
    };
}

/* Right, somewhere else at each start, or back where it was at the first one, as without a battery. */
static uint64_t wall_ms(struct cs_member *m)
{
    struct cs *s = m->sim;
    int64_t jump = (int64_t)tape_draw(&s->tape, TAPE_CLOCK, 2 * s->options.clock_jump_s + 1) - s->options.clock_jump_s;

    if (s->options.clock_resets)
        return UNIX_START_MS * 1000ull;
    return UNIX_START_MS * 1000ull + s->now_us / 1000 + (uint64_t)(jump * 1000);
}

static uint64_t running_wall_ms(void *ctx)
{
    const struct cs_member *m = ctx;

    return (uint64_t)(m->wall_offset_ms + (int64_t)(m->sim->now_us / 1000));
}

/* The dates of leases have a clock of their own, which is right. ttl_cluster_sim has the wrong ones. */
static struct clock_reading read_clocks(void *ctx)
{
    struct cs_member *m = ctx;

    return (struct clock_reading){(uint64_t)m->life << 8 | (m->place + 1), cs_member_ms(m) + 1,
                                  UNIX_START_MS * 1000ull + m->sim->now_us / 1000};
}

static bool peer_clock(void *ctx, uint64_t peer, struct peer_clock *out)
{
    const struct clock_reading now = read_clocks(ctx);

    *out = (struct peer_clock){now.uptime_ms, now.unix_ms, 0};
    return cs_net_connected_ms(ctx, peer) > 0;
}

static void open_node(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct node_options n = {
        .member_id = m->booted.member_id,
        .cluster_id = m->booted.cluster_id,
        .incarnation = m->incarnation,
        .name = m->join.wrong_name != NULL ? m->join.wrong_name : m->name,
        .unique_name = s->options.auto_join_ms != 0,
        .client_urls = m->urls,
        .client_url_count = 1,
        .unix_ms = wall_ms(m),
        .seed = s->seed * 104729 + m->place * 13 + m->life,
        .now_ms = cs_member_ms(m),
        .request_bytes_max = 1 << 20,
        .inflight_bytes_max = 1 << 20,
        .quota_bytes = quota_of(s),
        .compact_at_quota = cs_quota_compacts(s),
        .strict_reconfig_check = !s->options.unchecked_changes,
        .max_learners = 2,
        .request_timeout_ms = CS_REQUEST_MS,
        .watch_progress_ms = 3000,
        .watch_fragment_bytes = s->options.fragment_bytes,
        .auto_compact_ms = s->options.auto_compact_ms,
        .auto_compact_revisions = s->options.auto_compact_revisions,
        .compaction_batch = 20,
        .compaction_pause_ms = 10,
        .raft = m->booted.raft,
        .untrusted = m->booted.untrusted,
        .repairing = m->booted.repairing,
        .stage = m->booted.stage,
        .post = post,
        .send = cs_net_send,
        .ask = cs_net_ask,
        .call_witness = s->has_witness ? cs_witness_call : NULL,
        .send_db = cs_format_send_db,
        .knows = cs_format_knows,
        .may_be_copy = cs_join_may_be_copy,
        .connected_ms = cs_net_connected_ms,
        .members = cs_net_members,
        .fresh_ms = fresh_ms,
        .wall_ms = running_wall_ms,
        .read_clocks = read_clocks,
        .peer_clock = peer_clock,
        .can_rejoin = s->options.auto_join_ms != 0,
        .ready = ready,
        .ended = ended,
        .ctx = m,
    };
    err_t err;

    if (s->options.auto_compact_ms > 0 || s->options.auto_compact_revisions > 0)
        n.auto_compact = s->options.auto_compact_ms > 0 ? AUTO_COMPACT_PERIODIC : AUTO_COMPACT_REVISION;
    m->wall_offset_ms = (int64_t)n.unix_ms - (int64_t)(s->now_us / 1000);
    n.raft.tracer = s->tracing ? &m->tracer : NULL;
    m->trusted = !m->booted.untrusted;
    err = node_new(&n, m->booted.first, &m->node);
    CS_CHECK(s, "S4 start", err == OK, "%s: node: %s", m->name, err_text(err));
    m->booted.first = NULL;
    m->booted.raft.entries = (struct raft_entries){0};
}

/* If the WAL continues after the database, it may have lost a longer tail, which a deposed leader had sent. */
static void note_start_ahead(struct cs_member *m)
{
    const struct applied_run *state = m->booted.first;

    if (m->written_index == 0 || (state->applied_index <= m->written_index && state->term <= m->written_term))
        return;
    cs_cover(m->sim, CS_COVER_STARTED_AHEAD);
    m->written_index = state->applied_index;
    m->written_term = state->term;
}

/* What it told others before is what it knows after. */
static void check_promises(struct cs_member *m)
{
    struct raft_status st;

    node_raft_status(m->node, &st);
    CS_CHECK(m->sim, "R3 vote",
             m->wiped || (m->from_image && m->voted_term == 0) || st.term > m->voted_term ||
                 (st.term == m->voted_term && st.vote == m->voted_for),
             "%s voted for %" PRIx64 " in term %" PRIu64 ", and starts with %" PRIx64 " in term %" PRIu64, m->name,
             m->voted_for, m->voted_term, st.vote, st.term);
    CS_CHECK(m->sim, "R3 log", st.last_index >= m->written_index,
             "%s synced its log up to %" PRIu64 ", and starts with %" PRIu64, m->name, m->written_index, st.last_index);
    CS_CHECK(m->sim, "R3 members", st.commit >= m->conf_index,
             "%s applied the membership change %" PRIu64 ", and starts with commit index %" PRIu64, m->name,
             m->conf_index, st.commit);
}

/* Only damage takes the tables away; and then the log gives them back, or the leader. */
static void check_tables(struct cs_member *m)
{
    CS_CHECK(m->sim, "S4 start", m->rotten || !m->booted.repairing, "%s has tables that do not reach its log", m->name);
    if (!m->rotten || m->booted.repairing)
        return;
    m->rotten = false;
    cs_cover(m->sim, CS_COVER_REPAIRED);
    if (kv_view_applied_index(node_view(m->node)) > 0)
        cs_cover(m->sim, CS_COVER_REPAIRED_BY_LEADER);
}

void cs_member_start(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct boot_options o = cs_member_boot_options(m);
    struct arena arena = {0};
    struct existing_cluster there;
    struct initial_cluster initial = first_members(s, &arena);
    char report[512];
    bool fresh;
    err_t err = boot_is_fresh(&o, &fresh);

    CS_CHECK(s, "S4 start", err == OK, "%s: %s", m->name, err_text(err));
    m->life++;
    o.initial = &initial;
    m->listed = fresh ? (1u << s->options.members) - 1 : 0;
    if (fresh && s->options.auto_join_ms != 0) {
        if (!cs_join_decided(m, &o)) {
            arena_deinit(&arena);
            return;
        }
        m->listed = o.join == NULL ? 0 : places_of(s, o.join);
    } else if (fresh && m->place >= s->options.members) {
        if (!existing(s, &arena, m, &there, &initial)) { /* nobody to ask: later */
            arena_deinit(&arena);
            cs_schedule(s, CS_START, 500000, m);
            return;
        }
        o.join = &there;
        m->listed = places_of(s, &there);
    }
    o.storage_format = cs_format_draw(m);
    o.space = cs_space_open(m);
    err = boot_open(&o, report, sizeof report, &m->booted);
    arena_deinit(&arena);
    /* Nobody can give others for damaged tables to a member that has met nobody. */
    if (err == ERR_CORRUPT && (m->damaged || (m->rotten && m->met_ever == 0))) {
        cs_loss_found(m, report);
        return;
    }
    CS_CHECK(s, "S4 start", err == OK, "%s does not start: %s (%s)", m->name, report, err_text(err));
    CS_CHECK(s, "S4 start", m->id == 0 || m->id == m->booted.member_id, "%s has another id after a start", m->name);
    m->id = m->booted.member_id;
    m->up = true;
    m->fatal = m->sync_failed = m->closing = m->ready = false;
    m->cut_short = false;
    m->started_us = s->now_us;
    m->done_us = m->seen_index = m->leader_term = 0;
    m->seen_rev = m->answered_rev = 0;
    memset(m->met, 0, sizeof m->met);
    note_start_ahead(m);
    open_node(m);
    cs_format_started(m);
    cs_space_started(m);
    if (s->options.auto_join_ms != 0)
        cs_join_started(m);
    if (s->images != NULL)
        cs_admission_start(m);
    cs_loops_open(m);
    check_promises(m);
    check_tables(m);
    kv_store_check(m->booted.store);
    CS_TRACE(s, "%s starts: applied %" PRIu64 ", revision %" PRId64 "%s", m->name,
             kv_view_applied_index(node_view(m->node)), kv_view_revision(node_view(m->node)),
             m->booted.untrusted ? ", untrusted" : "");
    cs_member_observe(m);
    cs_net_links(s);
    cs_schedule(s, CS_PREPARE, PREPARE_MS * 1000, m);
    cs_member_touch(m);
}

/* --- end ---------------------------------------------------------------------------------------------------------- */

static void free_works(struct list *works)
{
    LIST_EACH_SAFE(it, next, works) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
}

static void end_thread(struct cs_thread *t)
{
    free_works(&t->posted);
    *t = (struct cs_thread){0};
    list_init(&t->posted);
}

static void close_node(struct cs_member *m, bool clean)
{
    struct cs *s = m->sim;

    cs_image_closes(m);
    m->up = false;
    disk_memory_faults(m->disk)->shortage = OK;
    cs_load_forget(s, m);
    cs_live_forget(m);
    cs_watch_forget(s, m);
    cs_conf_forget(s, m);
    cs_join_forget(m);
    cs_loops_close(m);
    cs_net_forget_questions(m);
    cs_net_exited(m);
    if (m->transferring)
        node_transfer_forget(&m->transfer);
    m->transferring = false;
    end_thread(&m->storage);
    end_thread(&m->wal);
    free_works(&m->finished);
    m->booted.may_trim_wal = node_is_alone(m->node);
    node_free(m->node);
    m->node = NULL;
    boot_close(&m->booted, clean);
    heap_remove(&s->events, &m->timer->at);
    heap_remove(&s->events, &m->turn->at);
    m->paused_until_us = 0;
    m->life++; /* what is under way for it is void */
    for (uint32_t i = 0; i < s->member_count; i++)
        s->members[i].met[m->place] = false;
    cs_net_links(s);
}

static void stage_runs(struct cs_member *m, struct cs_thread *t);

void cs_member_crash(struct cs_member *m, bool power_loss)
{
    struct cs *s = m->sim;

    CS_TRACE(s, "%s %s at applied %" PRIu64, m->name, power_loss ? "loses power" : "is killed",
             kv_view_applied_index(node_view(m->node)));
    cs_cover(s, CS_COVER_CRASHES);
    if (m->cut_short && m->wal.is_scheduled && tape_draw(&s->tape, TAPE_FAULT, 2) == 1)
        stage_runs(m, &m->wal);
    if (m->cut_short && m->storage.is_scheduled && tape_draw(&s->tape, TAPE_FAULT, 2) == 1)
        stage_runs(m, &m->storage);
    close_node(m, false);
    *disk_memory_faults(m->disk) = (struct disk_memory_faults){0};
    if (power_loss) {
        cs_cover(s, CS_COVER_POWER_LOSSES);
        disk_memory_crash(m->disk);
    }
}

/* What is posted is done first, as the server's stage thread does. */
void cs_member_stop(struct cs_member *m)
{
    CS_TRACE(m->sim, "%s stops", m->name);
    close_node(m, true);
    *disk_memory_faults(m->disk) = (struct disk_memory_faults){0};
}

/* Its directory is gone, and somebody starts it again as if nothing had happened. */
void cs_member_wipe(struct cs_member *m)
{
    cs_member_crash(m, true);
    disk_destroy(m->disk);
    m->disk = disk_memory_new(m->sim->seed * 37 + m->place);
    m->tables.disk = m->disk;
    m->incarnation += 0x100;
    m->wiped = m->known; /* else it has promised nothing to anybody */
    m->forgot = m->forgot || m->promised;
    m->written_index = m->conf_index = 0;
    make_directories(m);
    cs_cover(m->sim, CS_COVER_WIPED);
    CS_TRACE(m->sim, "%s loses its directory", m->name);
}

void cs_member_deinit(struct cs_member *m)
{
    if (m->up)
        close_node(m, false);
    cs_join_forget(m);
    if (m->timer != NULL)
        heap_remove(&m->sim->events, &m->timer->at);
    cluster_info_unref(m->cluster);
    mem_free(m->timer);
    mem_free(m->turn);
    disk_destroy(m->disk);
}

/* --- what it shows ------------------------------------------------------------------------------------------------ */

static void compare_change(struct cs_member *m, const struct kv_change *c, const struct cs_change *want,
                           struct arena *a)
{
    struct cs *s = m->sim;
    struct cs_version *v = &want->of->items[want->at];
    uint64_t record = cs_value(c->record);
    Mvccpb__KeyValue *kv;

    CS_CHECK(s, "S2 history", cs_key_of(c->key) == want->key && c->tombstone == v->deleted,
             "%s shows another change at revision %" PRId64 ".%" PRId64, m->name, c->main, c->sub);
    if (v->deleted || v->record == record) /* the same bytes as on another member, where they were right */
        return;
    kv = (Mvccpb__KeyValue *)pb_decode(&mvccpb__key_value__descriptor, a, c->record);
    CS_CHECK(s, "S2 history",
             kv != NULL && kv->create_revision == v->create && kv->version == v->version && kv->lease == v->lease &&
                 kv->mod_revision == v->rev && cs_value(pb_bytes(kv->value)) == v->value,
             "%s shows another pair at revision %" PRId64 ".%" PRId64, m->name, c->main, c->sub);
    v->record = record;
    arena_reset(a);
}

static void compare_history(struct cs_member *m, struct kv_view *view, int64_t from, int64_t to)
{
    struct cs *s = m->sim;
    struct kv_history *h;
    struct kv_change c;
    struct arena a = {0};
    int64_t rev = from - 1;
    const struct cs_change *want = NULL;
    size_t count = 0, at = 0;
    err_t err = kv_history_open(view, from, &h);

    CS_CHECK(s, "S2 history", err == OK, "%s: history from %" PRId64 ": %s", m->name, from, err_text(err));
    while ((err = kv_history_next(h, &c)) == OK && c.main <= to) {
        if (at == count) {
            want = cs_model_changes(&s->model, ++rev, &count);
            at = 0;
        }
        CS_CHECK(s, "S2 history", c.main == rev && want != NULL && at < count,
                 "%s shows revision %" PRId64 ", not %" PRId64, m->name, c.main, rev);
        compare_change(m, &c, &want[at++], &a);
    }
    CS_CHECK(s, "S2 history",
             (err == ERR_NOT_FOUND || (err == OK && kv_view_revision(view) > to)) && rev == to && at == count,
             "%s: history ends at %" PRId64 ", not %" PRId64 ": %s", m->name, rev, to, err_text(err));
    kv_history_close(h);
    arena_deinit(&a);
    s->totals->cover[CS_COVER_REVISIONS_COMPARED] += (uint64_t)(to - from + 1);
}

static uint64_t hash_member(const struct member_info *row)
{
    uint64_t h = cs_hash(row->id, row->name, strlen(row->name)) + row->is_learner + row->incarnation;

    for (size_t i = 0; i < row->peer_url_count; i++)
        h = cs_hash(h, row->peer_urls[i], strlen(row->peer_urls[i]));
    return h;
}

/* Who belongs to the cluster is the same for all who have applied as much. */
static void compare_members(struct cs_member *m, struct cs_commit *c, uint64_t index)
{
    const struct cluster_info *now = node_cluster(m->node);

    if (m->cluster != now) {
        cluster_info_unref(m->cluster);
        m->cluster = cluster_info_ref((struct cluster_info *)(uintptr_t)now);
        m->members_hash = cs_hash(1, now->removed, now->removed_count * sizeof *now->removed);
        for (size_t i = 0; i < now->member_count; i++)
            m->members_hash = m->members_hash * 31 + hash_member(&now->members[i]);
    }
    if (c->members == 0)
        c->members = m->members_hash;
    CS_CHECK(m->sim, "S3 members", c->members == m->members_hash, "%s shows other members at index %" PRIu64, m->name,
             index);
}

void cs_member_observe(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct kv_view *view = node_view(m->node);
    uint64_t index = kv_view_applied_index(view);
    int64_t rev = kv_view_revision(view), compact_rev = kv_view_compact_rev(view), from;
    struct cs_commit *c;

    if (index == m->seen_index || m->forked)
        return;
    CS_CHECK(s, "R8 order", index > m->seen_index && index <= s->model.commit_count,
             "%s shows index %" PRIu64 " after %" PRIu64 "; %zu are committed", m->name, index, m->seen_index,
             s->model.commit_count);
    c = &s->model.commits[index - 1];
    cs_quota_compare(m, c);
    compare_members(m, c, index);
    cs_users_compare(m, &c->users, index);
    CS_CHECK(s, "S1 revision", rev == c->rev && kv_view_term(view) == c->term,
             "%s is at revision %" PRId64 ", term %" PRIu64 " after index %" PRIu64 ", not %" PRId64 ", %" PRIu64,
             m->name, rev, kv_view_term(view), index, c->rev, c->term);
    CS_CHECK(s, "S5 compaction", compact_rev <= s->model.compact_rev,
             "%s compacted to %" PRId64 ", asked for was %" PRId64, m->name, compact_rev, s->model.compact_rev);
    from = m->seen_rev + 1 > compact_rev ? m->seen_rev + 1 : compact_rev;
    from = from < 2 ? 2 : from;
    if (from <= rev)
        compare_history(m, view, from, rev);
    for (uint64_t i = m->seen_index; i < index; i++)
        if (s->model.commits[i].is_conf_change)
            m->conf_index = i + 1;
    m->seen_index = index;
    m->seen_rev = rev;
}

/* Every key at the lowest revision that can be read. */
static void compare_compacted(struct cs_member *m)
{
    struct kv_view *view = node_view(m->node);
    int64_t rev = kv_view_compact_rev(view);
    struct arena a = {0};

    for (int key = 0; key < CS_KEYS && rev > 0; key++) {
        const struct cs_version *v = cs_model_get(&m->sim->model, key, rev);
        uint8_t name[CS_KEY_BYTES];
        struct kv_pair p;
        err_t err;
        cs_key_name(key, name);
        err = kv_view_get(view, bytes_of(name, sizeof name), rev, &a, &p);
        CS_CHECK(m->sim, "S5 compaction",
                 v == NULL ? err == ERR_NOT_FOUND : err == OK && p.mod_rev == v->rev && cs_value(p.value) == v->value,
                 "%s has key %d wrong at its compact revision %" PRId64 ": %s", m->name, key, rev, err_text(err));
    }
    arena_deinit(&a);
}

void cs_member_look_through(struct cs_member *m)
{
    m->seen_index = 0;
    m->seen_rev = 0;
    cs_member_observe(m);
    compare_compacted(m);
    cs_times_check(m);
}

void cs_member_check_alone(struct cs_member *m)
{
    const struct raft_conf *conf = &m->booted.first->conf;
    struct raft *raft;

    CS_CHECK(m->sim, "F1 alone",
             conf->voter_count == 1 && conf->learner_count == 0 && conf->voters[0] == m->id && !m->booted.untrusted,
             "%s is not alone after a forced start", m->name);
    kv_store_check(m->booted.store);
    CS_CHECK(m->sim, "F1 alone", raft_open(&m->booted.raft, &raft) == OK, "%s: raft does not start", m->name);
    m->booted.raft.entries = (struct raft_entries){0};
    raft_close(raft);
}

/* It has what the model has up to `index`. */
static void check_kept(struct cs_member *m, uint64_t index)
{
    const struct applied_run *first = m->booted.first;
    int64_t from = kv_view_compact_rev(first->view), to = m->sim->model.commits[index - 1].rev;

    CS_CHECK(m->sim, "F2 kept", first->applied_index >= index, "%s was at index %" PRIu64 ", and is forced at %" PRIu64,
             m->name, index, first->applied_index);
    from = from < 2 ? 2 : from;
    if (from <= to)
        compare_history(m, first->view, from, to);
}

/* Twice; the power goes after each start. With --auto-join others may have joined in between, so only the first acts. */
void cs_member_force(struct cs_member *m, uint64_t index)
{
    const bool auto_join = m->sim->options.auto_join_ms != 0;

    for (int start = 0; start < 2; start++) {
        struct boot_options o = cs_member_boot_options(m);
        char report[512] = "";
        err_t err;

        o.force_new_cluster = true;
        err = force_once_check(&o, auto_join, false, report, sizeof report);
        CS_CHECK(m->sim, "F3 forced once", o.force_new_cluster == (start == 0 || !auto_join),
                 "%s is %sforced at start %d", m->name, o.force_new_cluster ? "" : "not ", start + 1);
        o.catch_up = !o.force_new_cluster;
        if (err == OK)
            err = boot_open(&o, report, sizeof report, &m->booted);
        if (err == OK && o.force_new_cluster && auto_join)
            err = force_once_record(m->disk);
        CS_CHECK(m->sim, "F1 alone", err == OK, "%s is not forced: %s (%s)", m->name, report, err_text(err));
        check_kept(m, index);
        cs_member_check_alone(m);
        boot_close(&m->booted, false);
        disk_memory_crash(m->disk);
    }
}

static void note_leader(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct raft_status st;

    node_raft_status(m->node, &st);
    if (st.role != RAFT_LEADER || st.term == m->leader_term || m->forked)
        return;
    cs_image_leads(m);
    if (s->finished)
        return;
    m->leader_term = st.term;
    s->led_us = s->now_us;
    if (st.term >= s->term_cap) {
        size_t cap = 2 * (size_t)st.term + 64;
        s->terms = mem_realloc_array(s->terms, cap, sizeof *s->terms);
        memset(s->terms + s->term_cap, 0, (cap - s->term_cap) * sizeof *s->terms);
        s->term_cap = cap;
    }
    CS_CHECK(s, "R1 one leader", s->terms[st.term].leader == 0 || s->terms[st.term].leader == m->id,
             "%s leads in term %" PRIu64 ", as another did", m->name, st.term);
    if (!node_is_alone(m->node)) /* a sole voter leads before its term is durable */
        s->terms[st.term].leader = m->id;
    cs_cover(s, CS_COVER_LEADERS);
    CS_TRACE(s, "%s leads in term %" PRIu64, m->name, st.term);
}

/* --- events ------------------------------------------------------------------------------------------------------- */

static void wake(struct cs_member *m)
{
    struct cs *s = m->sim;

    if (m->turn->at.place != 0)
        return;
    m->turn->life = m->life;
    heap_set(&s->events, &m->turn->at, s->now_us + tape_exponential(&s->tape, TAPE_CLOCK, s->options.turn_us));
}

static void set_timer(struct cs_member *m)
{
    struct cs *s = m->sim;
    uint64_t deadline_ms = node_deadline_ms(m->node), at;

    if (m->timer->at.place != 0 && m->timer_ms == deadline_ms)
        return;
    at = real_us(m, deadline_ms);
    m->timer_ms = deadline_ms;
    m->timer->life = m->life;
    if (at == UINT64_MAX)
        heap_remove(&s->events, &m->timer->at);
    else
        heap_set(&s->events, &m->timer->at, at > s->now_us ? at : s->now_us + 100);
}

static void turn(struct cs_member *m)
{
    bool more = node_idle(m->node, cs_member_ms(m));

    node_turn(m->node, cs_member_ms(m));
    cs_loops_publish(m);
    cs_loops_settle(m);
    note_leader(m);
    cs_quota_turn(m);
    cs_times_appended(m);
    if (m->closing)
        return;
    if (more)
        wake(m);
    set_timer(m);
}

void cs_member_touch(struct cs_member *m)
{
    struct cs *s = m->sim;

    if (!m->up)
        return;
    cs_times_appended(m);
    node_check(m->node);
    note_leader(m);
    if (m->closing)
        return;
    CS_CHECK(s, "B1 queues", node_works_out(m->node) < WORKS_OUT_CAP, "%s has %zu works under way", m->name,
             node_works_out(m->node));
    if (s->options.turn_us == 0) {
        turn(m);
    } else {
        wake(m);
        set_timer(m);
    }
}

/* What is durable, and so may have been applied, when the stage has run. */
static void note_done(struct cs_member *m, struct cs_thread *t, struct list *done)
{
    LIST_EACH(it, done) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);

        t->has_failed |= w->err != OK;
        if (t->has_failed) { /* nor does anything behind it count; and a tail that one of them replaces may be gone */
            if (w->append.count > 0 && w->append.items[0].index <= m->written_index)
                m->written_index = w->append.items[0].index - 1;
            continue;
        }
        if (w->kind != STAGE_RAFT || m->forked)
            continue;
        if (w->run != NULL)
            cs_image_applied(m->sim, w->run);
        if (w->synced_index != 0)
            cs_cover(m->sim, CS_COVER_APPLIED_AHEAD);
        if (w->has_rest)
            cs_cover(m->sim, CS_COVER_SPLIT_WORKS);
        if (w->restore) {
            m->written_index = w->snapshot.index;
            m->written_term = w->snapshot.term;
        }
        if (w->append.count > 0) {
            m->written_index = w->append.items[w->append.count - 1].index;
            m->written_term = w->append.items[w->append.count - 1].term;
        }
        for (size_t i = 0; i < w->apply.count; i++)
            cs_model_entry(m->sim, &w->apply.items[i]);
        for (size_t i = 0; i < w->append.count; i++)
            if (w->append.items[i].index <= w->commit_on_persist)
                cs_model_entry(m->sim, &w->append.items[i]);
    }
}

/* What the server does on its loop, where there is no more to do than to apply a little. */
static bool stage_runs_brief(struct cs_member *m, struct cs_thread *t, struct list *batch, struct list *done)
{
    if (t->has_more || t->has_failed || m->closing || m->forked || stage_disk(m->booted.stage).level >= DISK_FULL ||
        tape_chance(&m->sim->tape, TAPE_DISK, 500000))
        return false;
    LIST_EACH(it, batch) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        if (w->kind != STAGE_RAFT || w->write_number != 0)
            return false;
        /* The model judges the answers, so it needs the entries first. It may lack earlier ones that the stage holds
         * after a passing error. The stage then refuses, and note_done() checks the order. */
        for (size_t i = 0; i < w->apply.count && w->apply.items[i].index <= m->sim->model.commit_count + 1; i++)
            cs_model_entry(m->sim, &w->apply.items[i]);
    }
    return stage_run_brief(m->booted.stage, batch, done, &t->has_more);
}

/* What is posted during a slow fsync waits for the next. */
static void take_batch(struct cs_thread *t, struct list *batch)
{
    while (!list_empty(&t->posted)) {
        struct list *const it = t->posted.next;

        list_remove(it);
        list_add_tail(batch, it);
        if (it == t->sync_last)
            break;
    }
    t->sync_last = NULL;
}

static bool has_conf_change(const struct list *done)
{
    LIST_EACH(it, done)
        if (stage_work_of(it)->run != NULL && stage_work_of(it)->run->conf_changed)
            return true;
    return false;
}

/* The membership change is durable here, and neither the node nor the others know of that. */
static void crash_after_change(struct cs_member *m, const struct list *done)
{
    struct cs *s = m->sim;

    if (s->options.crash_in_step != 0 && !s->healing && m->ready && has_conf_change(done) &&
        tape_draw(&s->tape, TAPE_FAULT, 4) == 3)
        close_soon(m, CS_CRASH, 0);
}

/* RocksDB flushes at any time. Most often, that is while the WAL lacks the term of the applied entries too. */
static void crash_while_ahead(struct cs_member *m, const struct list *done)
{
    struct cs *s = m->sim;
    const struct stage_work *w = list_empty(done) ? NULL : stage_work_of(done->prev);

    if (w == NULL || w->synced_index == 0 || w->run == NULL || m->storage.has_failed || m->storage.has_more ||
        s->healing || s->options.crash_ms == 0 ||
        tape_draw(&s->tape, TAPE_FAULT, w->run->term > m->written_term ? 2 : 300) != 1)
        return;
    if (kv_store_flush(m->booted.store) == OK)
        close_soon(m, CS_CRASH, 0);
}

static void stage_runs(struct cs_member *m, struct cs_thread *t)
{
    struct cs *s = m->sim;
    struct list batch, done;
    uint64_t report_us;

    list_init(&batch);
    list_init(&done);
    t->is_scheduled = false;
    if (!t->has_more)
        take_batch(t, &batch);
    if (!m->sync_failed && !s->healing && tape_chance(&s->tape, TAPE_DISK, s->options.crash_in_sync)) {
        disk_memory_faults(m->disk)->fail_sync = m->sync_failed = true;
        cs_cover(s, CS_COVER_CRASHES_IN_SYNC);
    }
    if (t == &m->wal)
        t->has_more = stage_run_wal(m->booted.stage, &batch, &done);
    else if (!stage_runs_brief(m, t, &batch, &done))
        t->has_more = stage_run(m->booted.stage, &batch, &done);
    note_done(m, t, &done);
    crash_after_change(m, &done);
    crash_while_ahead(m, &done);
    list_move_all(&m->finished, &done);
    report_us = s->now_us + tape_exponential(&s->tape, TAPE_DISK, s->options.report_us);
    if (report_us < m->done_us)
        report_us = m->done_us;
    m->done_us = report_us;
    if (!list_empty(&m->finished))
        cs_schedule(s, CS_STAGE_DONE, report_us - s->now_us, m);
    schedule_run(m, t);
}

static void stage_done(struct cs_member *m)
{
    while (!list_empty(&m->finished) && !m->closing) {
        struct list *it = m->finished.next;
        list_remove(it);
        node_done(m->node, cs_member_ms(m), LIST_ENTRY(it, struct stage_work, link));
        cs_member_observe(m);
    }
    cs_loops_publish(m);
    if (!m->closing && m->sim->options.turn_us != 0)
        node_turn(m->node, cs_member_ms(m));
}

static void prepare(struct cs_member *m)
{
    bool more = false;
    err_t err = raft_log_prepare(stage_log(m->booted.stage), 4096, &more);

    if (err != OK && !err_passes(err))
        fatal(m, err, "zeroing ahead failed");
    else
        cs_schedule(m->sim, CS_PREPARE, err == OK && more ? 1000 : PREPARE_MS * 1000, m);
}

/* Or its loop would come round for nothing, again and again. */
static void check_deadline(struct cs_member *m)
{
    CS_CHECK(m->sim, "LV3 deadline", m->closing || node_deadline_ms(m->node) > cs_member_ms(m),
             "%s has been woken, and wants to be woken at once", m->name);
}

void cs_member_event(struct cs_member *m, struct cs_event *e)
{
    switch (e->kind) {
    case CS_TURN:
        turn(m);
        return;
    case CS_TIMER:
        node_timeout(m->node, cs_member_ms(m));
        check_deadline(m);
        break;
    case CS_STAGE_RUN:
    case CS_WAL_RUN:
        stage_runs(m, e->kind == CS_WAL_RUN ? &m->wal : &m->storage);
        return;
    case CS_STAGE_DONE:
        stage_done(m);
        break;
    case CS_WITNESSED:
        cs_witness_respond(m, e);
        break;
    case CS_ADMISSION:
        cs_admission_tick(m);
        break;
    case CS_PREPARE:
        prepare(m);
        break;
    case CS_LOOP_TURN:
    case CS_LOOP_MAILBOX:
        if (!cs_loops_event(m, e))
            return;
        break;
    default:
        cs_net_event(m, e);
        break;
    }
    cs_member_touch(m);
}

uint64_t cs_member_kept_index(const struct cs_member *m)
{
    const uint64_t applied = kv_view_applied_index(node_view(m->node));
    struct raft_status st;

    node_raft_status(m->node, &st);
    return st.persisted < applied ? st.persisted : applied;
}

bool cs_member_serves(const struct cs_member *m)
{
    return m->up && m->ready && !m->closing && !m->gone && !m->forked;
}

struct cs_member *cs_member_by_id(struct cs *s, uint64_t id)
{
    for (uint32_t i = 0; i < s->member_count; i++)
        if (s->members[i].id == id)
            return &s->members[i];
    return NULL;
}

struct cs_member *cs_leader(struct cs *s)
{
    struct cs_member *best = NULL;
    uint64_t term = 0;

    for (uint32_t i = 0; i < s->member_count; i++) {
        struct raft_status st;
        if (!s->members[i].up || s->members[i].forked)
            continue;
        node_raft_status(s->members[i].node, &st);
        if (st.role == RAFT_LEADER && st.term >= term) {
            best = &s->members[i];
            term = st.term;
        }
    }
    return best;
}
