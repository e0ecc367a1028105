#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "tests/sim/cluster_sim.h"

enum {
    HEAL_MS = 25000,   /* clients go on for this long: everything must come back in it */
    GOAL_MS = 20000,   /* and then everybody must be where everybody is */
    PRELUDE_MS = 6000, /* of passing faults, before the lasting ones */
    LOOK_MS = 200,
    WAKE_US = 20000,
    EVENTS_PER_SECOND_MAX = 400000,
    EVENT_BYTES_KEPT = 16384,
};

/* --- telling ------------------------------------------------------------------------------------------------------ */

void cs_line(struct cs *s, const char *format, ...)
{
    char text[SEEDS_LINE_BYTES];
    size_t at;
    va_list args;

    if (s->lines == NULL)
        s->lines = mem_zalloc(CS_TRACE_LINES * sizeof *s->lines);
    at = (size_t)snprintf(text, sizeof text, "%6" PRIu64 ".%03" PRIu64 "  ", s->now_us / 1000, s->now_us % 1000);
    va_start(args, format);
    vsnprintf(text + at, sizeof text - at, format, args);
    va_end(args);
    if (s->trace_all)
        puts(text);
    memcpy(s->lines[s->line_count++ % CS_TRACE_LINES], text, sizeof text);
}

_Noreturn void cs_fail(struct cs *s, const char *check, const char *format, ...)
{
    va_list args;

    snprintf(s->failure, sizeof s->failure, "%s", check);
    va_start(args, format);
    vsnprintf(s->reason, sizeof s->reason, format, args);
    va_end(args);
    siglongjmp(s->failed, 1);
}

void cs_note(struct cs *s, uint64_t what)
{
    s->hash = (s->hash ^ what) * 0x9e3779b97f4a7c15u;
    s->hash ^= s->hash >> 31;
}

/* --- events ------------------------------------------------------------------------------------------------------- */

struct cs_event *cs_schedule(struct cs *s, enum cs_event_kind kind, uint64_t delay_us, const struct cs_member *m)
{
    struct cs_event *e = s->free_events;

    if (e == NULL)
        e = mem_zalloc(sizeof *e);
    else
        s->free_events = e->next;
    e->kind = kind;
    e->place = m == NULL ? CS_NOBODY : m->place;
    e->life = m == NULL ? 0 : m->life;
    e->at.tie = s->order++;
    heap_set(&s->events, &e->at, s->now_us + delay_us);
    return e;
}

static void event_over(struct cs *s, struct cs_event *e)
{
    if (e->keep)
        return;
    if (e->bytes.cap > EVENT_BYTES_KEPT)
        buf_deinit(&e->bytes);
    buf_clear(&e->bytes);
    *e = (struct cs_event){.bytes = e->bytes, .next = s->free_events};
    s->free_events = e;
}

static void restart_later(struct cs *s, struct cs_member *m, uint64_t ms)
{
    cs_schedule(s, CS_START, ms * 1000, m);
}

static void life_event(struct cs *s, struct cs_member *m, struct cs_event *e)
{
    switch (e->kind) {
    case CS_START:
        if (!m->up && !m->gone && m->join.joiner == NULL) {
            cs_cover(s, CS_COVER_RESTARTS);
            cs_member_start(m);
        }
        break;
    case CS_CRASH:
        cs_member_crash(m, true);
        restart_later(s, m, 50);
        break;
    case CS_REBOOT:
        cs_member_stop(m);
        restart_later(s, m, 10);
        break;
    default: /* CS_STOP_REMOVED */
        cs_member_stop(m);
        cs_cover(s, CS_COVER_STOPPED_REMOVED);
        break;
    }
}

static bool is_life_event(enum cs_event_kind kind)
{
    return kind == CS_START || kind == CS_CRASH || kind == CS_REBOOT || kind == CS_STOP_REMOVED;
}

static void goal(struct cs *s);

static void dispatch_member(struct cs *s, struct cs_event *e)
{
    struct cs_member *m = &s->members[e->place];

    if (e->life != m->life || (!m->up && e->kind != CS_START) || (m->closing && !is_life_event(e->kind))) {
        cs_net_void(s, e);
        event_over(s, e);
        return;
    }
    if (m->up && m->paused_until_us > s->now_us) {
        /* Whoever wakes up need not look at the clock first, nor at what the network brought. */
        heap_set(&s->events, &e->at,
                 m->paused_until_us + (e->kind == CS_TIMER     ? tape_draw(&s->tape, TAPE_CLOCK, WAKE_US)
                                       : e->kind == CS_DELIVER ? m->wakes_deaf_us
                                                               : 0));
        return;
    }
    cs_note(s, e->at.key * 32 + e->kind);
    if (is_life_event(e->kind))
        life_event(s, m, e);
    else
        cs_member_event(m, e);
    event_over(s, e);
}

static void dispatch(struct cs *s, struct cs_event *e)
{
    if (e->place != CS_NOBODY) {
        dispatch_member(s, e);
        return;
    }
    switch (e->kind) {
    case CS_CLIENT:
        cs_client_event(s, e);
        break;
    case CS_GIVE_UP:
        cs_client_gives_up(s, e);
        break;
    case CS_NEXT_CHANGE:
        cs_conf_event(s);
        break;
    case CS_SERVICE:
        cs_services_event(s);
        break;
    case CS_WATCHER:
        cs_watch_event(s, e);
        break;
    case CS_FAULT:
        cs_fault_event(s, e);
        break;
    case CS_JOIN_TICK:
    case CS_JOIN_ASKED:
    case CS_JOIN_ANSWERED:
    case CS_JOIN_FAULT:
        cs_join_event(s, e);
        break;
    case CS_CALM:
        cs_calm_event(s, e);
        break;
    case CS_WITNESS_LANDS:
    case CS_WITNESS_FAULT:
        cs_witness_event(s, e);
        break;
    case CS_IMAGE:
        cs_image_event(s, e);
        break;
    case CS_LIVE:
        cs_live_event(s);
        break;
    case CS_LASTING:
        cs_lasting_event(s, e);
        break;
    case CS_VERDICT:
        cs_verdict_event(s);
        break;
    case CS_HEAL:
        s->finished = !s->liveness && s->images == NULL && cs_loss_of_all_but_one(s);
        if (!s->finished)
            cs_heal(s);
        if (s->liveness)
            cs_live_start(s);
        break;
    default:
        goal(s);
        break;
    }
    event_over(s, e);
}

/* --- healing ------------------------------------------------------------------------------------------------------ */

static bool is_part_of(struct cs *s, const struct cs_member *m)
{
    struct cs_member *leader = cs_leader(s);
    return leader != NULL && !m->forked && cluster_info_member(node_cluster(leader->node), m->id) != NULL;
}

static const char *not_there(struct cs *s)
{
    static char text[160];
    struct cs_member *leader = cs_leader(s);
    uint64_t index = s->model.commit_count;

    if (leader == NULL)
        return "nobody leads";
    if (s->options.auto_join_ms != 0 && cs_join_not_there(s, leader) != NULL)
        return cs_join_not_there(s, leader);
    if (cs_conf_is_busy(s))
        return "a membership change has no response";
    if (s->lost != NULL)
        return "a member is lost and not replaced";
    for (uint32_t i = 0; i < s->member_count; i++) {
        struct cs_member *m = &s->members[i];
        if (m->id == 0 || m->wiped || m == s->lost || !is_part_of(s, m))
            continue;
        snprintf(text, sizeof text, "%s is %s at index %" PRIu64 " of %" PRIu64, m->name, m->up ? "up" : "down",
                 m->up ? kv_view_applied_index(node_view(m->node)) : 0, index);
        if (!m->up || !m->ready || kv_view_applied_index(node_view(m->node)) != index)
            return text;
    }
    if (!cs_witness_stands_by(s))
        return "the witness is not ready for both voters";
    if (!cs_watch_complete(s)) {
        for (uint32_t i = 0; i < CS_WATCHERS; i++)
            if (s->watchers[i].next_rev <= s->model.rev)
                snprintf(text, sizeof text, "watcher %u on %s waits for revision %" PRId64 " of %" PRId64, i,
                         s->members[s->watchers[i].at].name, s->watchers[i].next_rev, s->model.rev);
        return text;
    }
    for (uint32_t i = 0; i < CS_CLIENTS; i++)
        if (s->clients[i].busy) {
            snprintf(text, sizeof text, "client %u waits at %s", i, s->members[s->clients[i].at].name);
            return text;
        }
    return NULL;
}

static void compare_stores(struct cs *s)
{
    uint32_t first = 0, first_kv = 0;
    bool any = false;

    for (uint32_t i = 0; i < s->member_count; i++) {
        struct cs_member *m = &s->members[i];
        uint32_t hash, hash_kv;
        int64_t compact_rev, hash_rev;
        err_t err, err_kv;
        if (!m->up || m->wiped || !is_part_of(s, m))
            continue;
        kv_store_check(m->booted.store);
        cs_member_look_through(m);
        err = kv_view_hash(node_view(m->node), &hash);
        err_kv = kv_view_hash_kv(node_view(m->node), 0, &hash_kv, &compact_rev, &hash_rev);
        CS_CHECK(s, "S3 hash", err == OK && err_kv == OK, "%s: %s, %s", m->name, err_text(err), err_text(err_kv));
        CS_CHECK(s, "S3 hash", !any || hash_kv == first_kv, "HashKV of %s differs", m->name);
        cs_note(s, hash_kv);
        first_kv = hash_kv;
        first = hash;
        any = true;
    }
    (void)first;
}

static void goal(struct cs *s)
{
    const char *why = not_there(s);

    if (why != NULL && s->options.auto_join_ms != 0 && cs_join_cannot_heal(s)) {
        cs_cover(s, CS_COVER_AUTO_WAITING);
        s->finished = true;
        return;
    }
    if (why != NULL && cs_image_cannot_heal(s)) {
        cs_cover(s, CS_COVER_IMAGE_NO_QUORUM);
        s->finished = true;
        return;
    }
    for (uint32_t i = 0; why != NULL && s->images != NULL && i < s->member_count; i++)
        if (s->members[i].up)
            cs_admission_trace(&s->members[i]);
    if (why != NULL && cs_conf_recall_removed(s)) {
        cs_heal_within(s, s->now_us);
        return;
    }
    CS_CHECK(s, "LV1 heals", why == NULL || s->now_us < s->heal_us + GOAL_MS * 1000,
             "%u ms after the last fault, %u ms after the last request: %s", HEAL_MS + GOAL_MS, GOAL_MS, why);
    if (why != NULL) {
        cs_schedule(s, CS_GOAL, LOOK_MS * 1000, NULL);
        return;
    }
    compare_stores(s);
    cs_leases_end(s);
    cs_cover(s, CS_COVER_HEALED);
    cs_calm_start(s);
}

/* --- one seed ----------------------------------------------------------------------------------------------------- */

static uint32_t maybe(struct cs *s, uint32_t low, uint32_t high)
{
    if (tape_draw(&s->tape, TAPE_OPTIONS, 3) == 0)
        return 0;
    return (uint32_t)tape_between(&s->tape, TAPE_OPTIONS, low, high);
}

static uint32_t between(struct cs *s, uint32_t low, uint32_t high)
{
    return (uint32_t)tape_between(&s->tape, TAPE_OPTIONS, low, high);
}

/* Mostly 3 members, at times the others. */
static uint32_t draw_members(struct cs *s)
{
    static const uint8_t counts[] = {3, 3, 3, 3, 3, 5, 5, 1, 2, 4, 7};
    return counts[tape_draw(&s->tape, TAPE_OPTIONS, ARRAY_LEN(counts))];
}

/* Some clusters are busy, most are not. */
static uint32_t draw_think_ms(struct cs *s)
{
    static const uint32_t most[] = {120, 600, 600, 3000};
    return between(s, 5, most[tape_draw(&s->tape, TAPE_OPTIONS, ARRAY_LEN(most))]);
}

/* A leader change ends every membership change, and the strict check refuses them on new connections. So only under
 * a stable leader do changes wait for each other, or time out. */
static void keep_leader_stable(struct cs_options *o)
{
    o->members = 3;
    o->unchecked_changes = false;
    o->conf_ms /= 4;
    o->partition_ms = o->pause_ms = o->full_ms = o->crash_ms = o->transfer_ms = o->reset_ms = 0;
    o->stall = o->crash_in_sync = o->crash_in_step = 0;
}

static void draw_membership(struct cs *s)
{
    struct cs_options *o = &s->options;

    o->unchecked_changes = tape_draw(&s->tape, TAPE_OPTIONS, 2) == 1;
    o->stays_small = tape_draw(&s->tape, TAPE_OPTIONS, 2) == 1;
    if (!o->stays_small && o->conf_ms % 2 == 0 && !s->liveness && !s->has_witness && s->image_use == SEEDS_NO_IMAGES)
        keep_leader_stable(o);
    if (!o->stays_small)
        return;
    o->members = between(s, 1, 2);
    o->conf_ms = between(s, 300, 2000);
    o->think_ms = between(s, 20, 120);
    o->slow_sync_us = maybe(s, 10000, 100000);
    if (tape_draw(&s->tape, TAPE_OPTIONS, 2) == 1) /* so that most changes succeed */
        o->partition_ms = o->pause_ms = o->full_ms = o->loss = o->stall = 0;
}

void cs_options_draw(struct cs *s)
{
    struct cs_options *o = &s->options;

    o->members = draw_members(s);
    o->pre_vote = tape_draw(&s->tape, TAPE_OPTIONS, 4) != 3;
    o->keep_entries = between(s, 1, 300);
    o->snapshot_count = between(s, 1, 200);
    o->catchup_entries = between(s, 0, 60);
    o->flush_entries = between(s, 1, 200);
    o->segment_bytes = between(s, 8, 64) * 1024;
    o->heads_bytes = between(s, 0, 4000);
    o->delay_us = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 ? between(s, 100, 60000) : between(s, 100, 5000);
    o->loss = maybe(s, 1000, 150000);
    o->duplicate = maybe(s, 1000, 200000);
    o->reorder = maybe(s, 1000, 300000);
    o->unreachable_told = maybe(s, 100000, 900000);
    o->disk_us = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 ? between(s, 100, 50000) : between(s, 100, 3000);
    o->report_us = between(s, 10, 2000);
    o->turn_us = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 ? between(s, 10, 1000) : 0;
    o->stall = maybe(s, 10, 2000);
    o->partition_ms = maybe(s, 300, 8000);
    o->one_way = maybe(s, 100000, 500000);
    o->isolate_leader = maybe(s, 100000, 800000);
    o->crash_ms = maybe(s, 1000, 15000);
    o->power_loss = between(s, 200000, 1000000);
    o->crash_in_sync = maybe(s, 10, 1000);
    o->stop_gracefully = maybe(s, 50000, 400000);
    o->pause_ms = maybe(s, 1000, 15000);
    o->full_ms = maybe(s, 1000, 15000);
    o->drift_ppm = maybe(s, 100, 20000);
    o->slow = between(s, 100, 800);
    o->transfer_ms = maybe(s, 1000, 15000);
    o->conf_ms = maybe(s, 1000, 10000);
    o->loss_ms = maybe(s, 1000, 20000);
    if (o->loss_ms != 0 && tape_draw(&s->tape, TAPE_OPTIONS, 2) == 1)
        o->conf_ms = 0; /* only then does it happen: see cluster_sim_fault.c */
    o->think_ms = draw_think_ms(s);
    o->value_max = between(s, 1, 300);
    o->lease_ttl_s = between(s, 1, 8);
    o->compact = maybe(s, 1000, 30000);
    o->watch_block = maybe(s, 10000, 200000);
    o->fragment_bytes = between(s, 300, 3000);
    o->quota_bytes = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 ? between(s, 20000, 200000) : 0;
    switch (tape_draw(&s->tape, TAPE_OPTIONS, 6)) {
    case 4:
        o->auto_compact_revisions = between(s, 10, 1000);
        break;
    case 5:
        o->auto_compact_ms = between(s, 5000, 30000);
        break;
    default:
        break;
    }
    o->clock_jump_s = maybe(s, 1, 24 * 3600);
    o->clock_resets = tape_draw(&s->tape, TAPE_OPTIONS, 6) == 5;
    o->rot_ms = maybe(s, 1000, 10000);
    if (o->rot_ms != 0 && tape_draw(&s->tape, TAPE_OPTIONS, 3) == 2)
        o->conf_ms = o->loss_ms = 0; /* likewise */
    o->users = tape_draw(&s->tape, TAPE_OPTIONS, 3) == 2 ? between(s, 30000, 200000) : 0;
    o->loops = tape_draw(&s->tape, TAPE_OPTIONS, 3);
    o->loop_us = between(s, 5, 3000);
    o->loop_late = maybe(s, 1000, 50000);
    o->run_bytes = maybe(s, 1, 5000);
    if (tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3) {
        o->auto_join_ms = between(s, 300, 5000);
        o->auto_restore = o->auto_join_ms % 3 == 0;
        if (o->auto_join_ms % 7 == 0) /* more sole founders, whose cluster grows */
            o->members = 1;
        o->loses_quorum = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3;
        o->peer_certificates = tape_draw(&s->tape, TAPE_OPTIONS, 3) != 2;
        o->conf_ms = o->loss_ms = o->rot_ms = 0; /* it has its own */
    }
    o->reset_ms = maybe(s, 1000, 10000);
    o->no_failover = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 ? between(s, 1, UINT16_MAX) : 0;
    if (tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3) {
        o->format_held = between(s, 200000, 700000);
        o->keep_entries = between(s, 5, 50); /* so that members need snapshots */
        o->value_max = KV_INLINE_BYTES_MAX * 3 / 2;
    }
    o->crash_in_step = maybe(s, 10, 300);
    o->gives_up = maybe(s, 10000, 300000);
    if (o->conf_ms != 0)
        draw_membership(s);
    if (s->liveness)
        cs_live_options(s);
    if (s->has_witness)
        cs_witness_options(s);
    if (s->image_use != SEEDS_NO_IMAGES)
        cs_image_options(s);
}

void cs_options_print(const struct cs *s)
{
    const struct cs_options *o = &s->options;

    printf("  members %u%s, keep %u, snapshot every %u, catch-up %u, flush %u, segments %u, runs %u\n", o->members,
           o->pre_vote ? "" : ", no pre-vote", o->keep_entries, o->snapshot_count, o->catchup_entries, o->flush_entries,
           o->segment_bytes, o->run_bytes);
    printf("  delay %u us, loss %u, duplicate %u, reorder %u, disk %u us, stall %u, report %u us\n", o->delay_us,
           o->loss, o->duplicate, o->reorder, o->disk_us, o->stall, o->report_us);
    printf("  partition %u ms (one way %u), crash %u ms (power %u, in sync %u, graceful %u), pause %u ms, full %u ms\n",
           o->partition_ms, o->one_way, o->crash_ms, o->power_loss, o->crash_in_sync, o->stop_gracefully, o->pause_ms,
           o->full_ms);
    if (o->auto_join_ms != 0)
        printf("  auto-join %u ms%s%s\n", o->auto_join_ms, o->loses_quorum ? ", may lose quorum" : "",
               o->peer_certificates ? "" : ", no peer certificates");
    printf("  false reset %u ms, without failover %x\n", o->reset_ms, o->no_failover);
    printf("  crash in a step %u, clients give up %u%s%s\n", o->crash_in_step, o->gives_up,
           o->stays_small ? ", stays small" : "", o->unchecked_changes ? ", unchecked changes" : "");
    if (s->images != NULL)
        printf("  images%s%s\n", o->images_have_memory ? ", with memory" : "", o->several_images ? ", several" : "");
    if (o->format_held != 0)
        printf("  storage format held %u\n", o->format_held);
    printf("  quota %u, auto compaction %u ms, %u revisions, fragments of %u, wall clock jumps %u s%s\n",
           o->quota_bytes, o->auto_compact_ms, o->auto_compact_revisions, o->fragment_bytes, o->clock_jump_s,
           o->clock_resets ? ", and is reset" : "");
    printf("  drift %u ppm, transfer %u ms, membership %u ms, loss %u ms, rot %u ms, think %u ms, ttl %u s, compact "
           "%u, block %u, users %u, loops %u (%u us, late %u)\n",
           o->drift_ppm, o->transfer_ms, o->conf_ms, o->loss_ms, o->rot_ms, o->think_ms, o->lease_ttl_s, o->compact,
           o->watch_block, o->users, o->loops, o->loop_us, o->loop_late);
}

void cs_heal_within(struct cs *s, uint64_t from_us)
{
    s->heal_us = from_us + HEAL_MS * 1000;
    cs_schedule(s, CS_GOAL, s->heal_us - s->now_us, NULL);
}

static void set_up(struct cs *s, uint64_t seconds)
{
    cs_options_draw(s);
    cs_model_init(&s->model);
    s->now_us = 1000;
    s->faults_end_us = s->now_us + (s->liveness ? between(s, 0, PRELUDE_MS) * 1000 : seconds * 1000000);
    s->live.end_us = s->faults_end_us + seconds * 1000000;
    s->heal_us = UINT64_MAX;
    s->member_count = s->options.members;
    for (uint32_t i = 0; i < s->member_count; i++)
        cs_member_init(s, &s->members[i], i);
    s->members[tape_draw(&s->tape, TAPE_OPTIONS, s->member_count)].slow = s->options.slow;
    if (s->options.auto_join_ms != 0)
        cs_join_set_up(s);
    for (uint32_t i = 0; i < s->member_count && s->options.auto_join_ms == 0; i++)
        cs_member_start(&s->members[i]);
    cs_load_start(s);
    cs_watch_start(s);
    cs_fault_start(s);
    cs_schedule(s, CS_HEAL, s->faults_end_us - s->now_us, NULL);
    if (!s->liveness)
        cs_heal_within(s, s->faults_end_us);
}

static void run(struct cs *s)
{
    uint64_t second = 0, in_second = 0;

    while (!s->finished) {
        struct cs_event *e = (struct cs_event *)(void *)heap_min(&s->events);
        heap_remove(&s->events, &e->at);
        s->now_us = e->at.key > s->now_us ? e->at.key : s->now_us;
        dispatch(s, e);
        if (s->now_us / 1000000 != second) {
            second = s->now_us / 1000000;
            in_second = 0;
        }
        CS_CHECK(s, "LV2 livelock", ++in_second < EVENTS_PER_SECOND_MAX, "%u events in a second",
                 EVENTS_PER_SECOND_MAX);
    }
}

bool cs_run(struct cs *s, uint64_t seconds)
{
    if (sigsetjmp(s->failed, 1) != 0)
        return false;
    set_up(s, seconds);
    run(s);
    s->totals->seeds++;
    s->totals->virtual_us += s->now_us;
    return true;
}

void cs_close(struct cs *s)
{
    size_t at = 0;
    uint64_t id;
    void *vote;

    for (uint32_t i = 0; i < s->member_count; i++)
        cs_member_deinit(&s->members[i]);
    for (struct heap_entry *h = heap_min(&s->events); h != NULL; h = heap_min(&s->events)) {
        heap_remove(&s->events, h);
        event_over(s, (struct cs_event *)(void *)h);
    }
    while (s->free_events != NULL) {
        struct cs_event *e = s->free_events;
        s->free_events = e->next;
        buf_deinit(&e->bytes);
        mem_free(e);
    }
    heap_deinit(&s->events);
    cs_net_close(s);
    while ((vote = u64_map_next(&s->votes, &at, &id)) != NULL)
        mem_free(vote);
    u64_map_deinit(&s->votes);
    u64_map_deinit(&s->abandoned);
    u64_map_deinit(&s->compactions);
    for (uint32_t i = 0; i < CS_WATCHERS; i++)
        buf_deinit(&s->watchers[i].parts);
    cs_image_close(s);
    cs_model_deinit(&s->model);
    witness_model_deinit(&s->witness);
    tape_deinit(&s->tape);
    mem_free(s->terms);
    mem_free(s->lines);
}
