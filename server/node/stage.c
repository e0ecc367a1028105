#include "server/node/stage.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/apply/request.h"
#include "server/node/stage_private.h"
#include "server/node/unsynced.h"

enum {
    /* Of stage_run_brief(): tens of microseconds */
    BRIEF_ENTRIES_MAX = 8,
    BRIEF_BYTES_MAX = 16 << 10,
    /* A compaction that removed less gives its space back with the next flush that comes by itself. */
    REMOVED_BYTES_MIN = 64 << 20,
    CONVERTED_BYTES_MIN = 16 << 20, /* the same for the live data of a conversion */
    /* Of flush_age_ms() */
    MINUTE_MS = 60 * 1000,
    FLUSH_BYTES_PER_MINUTE = 1000 * 1000,
    FLUSH_MINUTES_MAX = 60,
};

static void note_term(struct stage *s, uint64_t index, uint64_t term)
{
    if (s->term_count > 0 && s->terms[s->term_count - 1].term == term)
        return;
    s->terms = mem_realloc_array(s->terms, s->term_count + 1, sizeof *s->terms);
    s->terms[s->term_count++] = (struct term_start){index, term};
}

static uint64_t term_of(const struct stage *s, uint64_t index)
{
    uint64_t term = 0;

    for (size_t i = 0; i < s->term_count && s->terms[i].index <= index; i++)
        term = s->terms[i].term;
    return term;
}

struct stage *stage_new(const struct stage_options *o)
{
    struct stage *s = mem_zalloc(sizeof *s);
    struct kv_store_status status;
    struct raft_log_stats log;

    s->o = *o;
    raft_log_stats(o->log, &log);
    s->wal.synced_index = log.last_index;
    for (enum stage_holder who = 0; who < STAGE_HOLDERS; who++)
        stage_hold_log(s, who, UINT64_MAX);
    list_init(&s->held);
    list_init(&s->wal.held);
    kv_store_status(o->store, &status);
    s->applied_index = status.applied_index;
    s->wal.log_number = o->next_write_number - 1;
    s->wal.state = o->state;
    s->tidied_rev = status.removed_rev;
    note_term(s, status.applied_index, status.term);
    stage_space_init(s);
    /* The next record usually waits for the next flush. On a full disk, that may need the space which the record frees. */
    s->wal.snapshot_index =
        min_u64(status.applied_index, stage_disk(s).level >= DISK_FULL ? log.snapshot_index : UINT64_MAX);
    histogram_init(&s->stats.wal_write_seconds, 1000000, 14, HISTOGRAM_SECONDS);
    histogram_init(&s->stats.fsync_seconds, 1000000, 14, HISTOGRAM_SECONDS);
    histogram_init(&s->stats.backend_commit_seconds, 1000000, 14, HISTOGRAM_SECONDS);
    histogram_init(&s->stats.compaction_step_ms, 1000000, 13, HISTOGRAM_MILLISECONDS);
    return s;
}

void stage_work_free(struct stage_work *w)
{
    raft_entries_deinit(&w->append);
    raft_entries_deinit(&w->apply);
    applied_run_free(w->run);
    applied_run_free(w->trim.state);
    kv_view_unref(w->compacted);
    mem_free(w);
}

void stage_free(struct stage *s)
{
    if (s == NULL)
        return;
    list_move_all(&s->held, &s->wal.held);
    LIST_EACH_SAFE(it, next, &s->held)
        stage_work_free(stage_work_of(it));
    applier_close(s->o.applier);
    raft_log_close(s->o.log);
    arena_deinit(&s->wal.arena);
    mem_free(s->terms);
    mem_free(s->wal.log_entries);
    committed_deinit(&s->committed);
    mem_free(s);
}

void stage_hold_log(struct stage *s, enum stage_holder who, uint64_t index)
{
    atomic_store_explicit(&s->holds[who], index, memory_order_relaxed);
}

void stage_set_backed_up(struct stage *s, bool is_backed_up)
{
    atomic_store_explicit(&s->is_backed_up, is_backed_up, memory_order_relaxed);
}

void stage_set_may_keep_garbage(struct stage *s, bool may_keep)
{
    atomic_store_explicit(&s->may_keep_garbage, may_keep, memory_order_relaxed);
}

void stage_set_prev_ranges(struct stage *s, struct watch_prev_ranges *ranges)
{
    applier_set_prev_ranges(s->o.applier, ranges);
}

void stage_set_format_plan(struct stage *s, struct format_plan plan)
{
    s->format_plan = plan;
}

struct format_plan stage_format_plan(const struct stage *s)
{
    return s->format_plan;
}

struct raft_log *stage_log(struct stage *s)
{
    return s->o.log;
}

const struct kv_place *stage_place(const struct stage *s)
{
    return s->o.place;
}

struct kv_backend *stage_tables(const struct stage *s)
{
    return s->o.tables;
}

struct stage_stats *stage_stats(struct stage *s)
{
    return &s->stats;
}

struct applying stage_applying(const struct stage *s)
{
    return applier_applying(s->o.applier);
}

struct request_times *stage_apply_times(struct stage *s)
{
    return applier_times(s->o.applier);
}

void stage_fail(const struct stage *s, struct stage_work *w, err_t err, const char *what)
{
    struct raft_log_stats stats = {0};

    if (w->lane == LANE_BOTH)
        raft_log_stats(s->o.log, &stats);
    w->err = err;
    w->first_log_index = stats.first_index;
    if (w->report[0] == '\0' && err == ERR_NOT_FOUND && s->o.files.check != NULL)
        (void)s->o.files.check(s->o.files.ctx, w->report, sizeof w->report); /* a write can notice first */
    if (w->report[0] == '\0')
        snprintf(w->report, sizeof w->report, "%s: %s", what, err_text(err));
}

/* --- applying ------------------------------------------------------------------------------------------------ */

static void note_run(struct stage *s, const struct committed *c, uint64_t took_ns)
{
    for (size_t i = 0; i < c->count; i++) {
        note_term(s, c->entries[i].index, c->entries[i].term);
        if (c->entries[i].type != RAFT_ENTRY_NORMAL)
            s->conf_index = c->entries[i].index;
    }
    s->applied_index = c->entries[c->count - 1].index;
    histogram_observe(&s->stats.backend_commit_seconds, took_ns);
    if (s->o.limits.slow_apply_ns != 0 && took_ns > s->o.limits.slow_apply_ns) {
        atomic_fetch_add_explicit(&s->stats.slow_applies, 1, memory_order_relaxed);
        log_warn(s->o.logger, "apply request took too long", F_NS("took", (int64_t)took_ns),
                 F_NS("expected-duration", (int64_t)s->o.limits.slow_apply_ns), F_UINT("entries", c->count));
    }
}

static void take_run(const struct stage *s, struct stage_work *w, struct applied_run *run)
{
    assert(w->run == NULL);
    w->run = run;
    if (run->err != OK) {
        snprintf(w->report, sizeof w->report, "%s", run->report);
        stage_fail(s, w, run->err, "apply");
    }
}

/* Takes `run`, which ends with the work `last`. Not OK: its commit is held. */
static err_t take_or_hold_run(struct stage *s, struct stage_work *last, struct applied_run *run)
{
    const err_t err = run->is_open ? run->err : OK;

    s->run_held = run->is_open ? last : NULL;
    if (run->is_open)
        applied_run_free(run);
    else
        take_run(s, last, run);
    return err;
}

static bool has_relaxed_writes(const struct stage *s)
{
    return s->has_wal && s->wal.unsynced;
}

/* Inside a run. */
static void note_lead_over_wal(struct stage *s, const struct committed *c)
{
    const uint64_t applied = c->entries[c->count - 1].index;

    if (has_relaxed_writes(s))
        unsynced_note(s->o.store, applied, s->wal.synced_index);
    else if (c->synced_index != 0 && c->synced_index < applied && !MUTANT(AHEAD_NOT_NOTED))
        unsynced_note(s->o.store, applied, c->synced_index);
}

static struct applied_run *run_entries(struct stage *s, struct committed *c)
{
    const struct applied_run *results = applier_prepare(s->o.applier, c->entries, c->count, c->watch_demand);

    if (results->err == OK && results->applied_index < c->entries[c->count - 1].index)
        committed_cut(c, &s->held, results->applied_index);
    if (results->err == OK)
        note_lead_over_wal(s, c);
    return applier_commit(s->o.applier);
}

/* The commit index otherwise reaches the WAL with the next entry. A member that crashed before then would start with
 * the old voters, and wait for one that has been removed. */
static err_t persist_commit_of_conf_change(struct stage *s, const struct committed *c)
{
    uint64_t index = 0;

    for (size_t i = 0; i < c->count; i++)
        if (c->entries[i].type != RAFT_ENTRY_NORMAL)
            index = c->entries[i].index;
    if (index == 0 || MUTANT(CONF_COMMIT_LOST))
        return OK;
    assert(s->has_wal);
    return stage_wal_persist_commit(s, index);
}

/* Not OK: the run is held, after a passing error or because it would have to wait (ERR_BUSY), or else the WAL has failed.
 * `later` gets the works behind a run that has ended early. */
static err_t apply_held(struct stage *s, struct list *later)
{
    struct committed *const c = &s->committed;
    struct stage_work *const held = s->run_held;
    uint64_t start;
    err_t err = held != NULL ? take_or_hold_run(s, held, applier_commit(s->o.applier)) : OK;

    if (err != OK || (held != NULL && held->err != OK))
        return err;
    committed_gather(c, &s->held, s->applied_index);
    err = persist_commit_of_conf_change(s, c);
    if (err != OK)
        return err;
    start = stage_now_ns(s);
    if (c->count > 0) {
        struct applied_run *const run = run_entries(s, c); /* it may change c->last */

        err = take_or_hold_run(s, c->last, run);
        note_run(s, c, stage_now_ns(s) - start);
    }
    while (err == OK && c->cut && c->last->link.next != &s->held) {
        struct list *const it = c->last->link.next;
        list_remove(it);
        list_add_tail(later, it);
    }
    return err;
}

/* --- upkeep ---------------------------------------------------------------------------------------------------- */

uint64_t stage_applied_index(const struct stage *s)
{
    return s->applied_index;
}

static struct kv_sizes sizes_of(const struct stage *s, const struct kv_store_status *status)
{
    return (struct kv_sizes){.history_bytes = (uint64_t)status->db_bytes,
                             .latest_value_bytes = (uint64_t)status->latest_value_bytes,
                             .disk_is_full = stage_disk(s).level >= DISK_FULL,
                             .may_keep_garbage = s->may_keep_garbage};
}

/* Files that were rewritten in the middle of a compaction would have to be rewritten again. But the next one may begin
 * as soon as one ends, and with half of the margin gone it may not end without that space. */
static err_t tidy(struct stage *s)
{
    const struct disk_state space = stage_disk(s);
    struct kv_store_status status;
    struct kv_sizes sizes;

    kv_store_status(s->o.store, &status);
    if (status.compacting && status.removed_rev == s->tidied_rev && space.usable_bytes >= space.margin_bytes / 2)
        return s->o.tables->ops->tidy(s->o.tables, NULL);
    s->tidied_rev = status.removed_rev;
    sizes = sizes_of(s, &status);
    return s->o.tables->ops->tidy(s->o.tables, &sizes);
}

/* The flush at the end makes the result durable, and lets tidy() see the copies that were dropped. */
static err_t tend_format(struct stage *s, struct stage_work *w)
{
    struct kv_store_status status;
    bool done;
    err_t err = w->upgrade_format && !w->postpones ? format_change_upgrade(s->o.disk, s->o.store, s->o.logger) : OK;

    kv_store_status(s->o.store, &status);
    if (err != OK || !status.converting)
        return err;
    err = kv_convert_step(s->o.store, &done);
    if (err != OK || !done)
        return err;
    w->compacted = kv_store_view(s->o.store);
    log_info0(s->o.logger, "converted the database to storage format 2");
    return status.db_bytes_in_use >= CONVERTED_BYTES_MIN ? s->o.tables->ops->flush_soon(s->o.tables) : OK;
}

/* After every few flushes RocksDB rewrites much of the database. So a larger one waits longer, which bounds that cost. */
static uint64_t flush_age_ms(const struct stage *s)
{
    struct kv_store_status status;
    uint64_t minutes;

    kv_store_status(s->o.store, &status);
    minutes = s->is_backed_up ? FLUSH_MINUTES_MAX : (uint64_t)status.db_bytes / FLUSH_BYTES_PER_MINUTE;
    return MINUTE_MS * (minutes == 0 ? 1 : min_u64(minutes, FLUSH_MINUTES_MAX));
}

/* The count bounds the replay after a crash. The age bounds what a member loses if its WAL is lost too. */
static bool is_flush_due(struct stage *s, uint64_t persisted, uint64_t now_ms)
{
    if (persisted >= s->unflushed.index) {
        s->unflushed.index = s->applied_index;
        s->unflushed.since_ms = now_ms;
    }
    if (s->o.tables->ops->is_flushing != NULL && s->o.tables->ops->is_flushing(s->o.tables))
        return false; /* another flush would add a tiny file to every table */
    return s->applied_index - persisted > s->o.limits.flush_entries ||
           now_ms - s->unflushed.since_ms >= flush_age_ms(s) ||
           (s->applied_index > persisted && stage_space_wants_flush(s, now_ms - s->unflushed.since_ms));
}

/* A snapshot record carries the membership as of its index, and the one at hand is the newest. */
static struct stage_trim plan_trim(struct stage *s, uint64_t index)
{
    struct stage_trim t = {.index = index, .term = term_of(s, index)};
    struct kv_store_status status;

    kv_store_status(s->o.store, &status);
    t.db_bytes = (uint64_t)status.db_bytes;
    if (index > s->wal.snapshot_index && t.term != 0 && index >= s->conf_index)
        t.state = applier_state(s->o.applier);
    return t;
}

static void note_upkeep_result(struct stage *s, struct stage_work *w, enum stage_step step, err_t err)
{
    stage_note_attempt(s, step, err);
    if (err_passes(err))
        stage_space_look(s);
    else if (err != OK)
        stage_fail(s, w, err, step == STEP_COMPACT ? "compaction" : "WAL maintenance");
}

static void trim_wal(struct stage *s, struct stage_work *w)
{
    if (w->lane == LANE_DATABASE)
        w->leaves_trim = stage_trim_may_be_due(s, &w->trim);
    else
        note_upkeep_result(s, w, STEP_TRIM, stage_trim_wal(s, &w->trim));
}

static void maintain(struct stage *s, struct stage_work *w)
{
    uint64_t persisted = 0;
    err_t err;

    stage_space_tend(s);
    if (s->o.tables->ops->postpone_resizing != NULL)
        s->o.tables->ops->postpone_resizing(s->o.tables, w->postpones);
    err = s->o.files.check == NULL ? OK : s->o.files.check(s->o.files.ctx, w->report, sizeof w->report);
    if (err == OK)
        err = kv_store_persisted_index(s->o.store, &persisted);
    if (err == OK && is_flush_due(s, persisted, w->now_ms) && stage_space_allows_flush(s)) {
        err = s->o.tables->ops->flush_soon(s->o.tables);
        if (err == OK)
            err = kv_store_persisted_index(s->o.store, &persisted);
    }
    if (err == OK && stage_disk(s).level == DISK_HAS_ROOM)
        err = tend_format(s, w);
    if (err == OK && s->o.tables->ops->tidy != NULL && stage_space_allows_flush(s))
        err = tidy(s);
    note_upkeep_result(s, w, STEP_MAINTAIN, err);
    if (w->err != OK)
        return;
    w->trim = plan_trim(s, MUTANT(TRIM_BY_APPLIED) ? s->applied_index : persisted);
    trim_wal(s, w);
}

/* A snapshot record may only cover entries that the WAL has. */
static bool has_written_all(const struct stage *s)
{
    struct raft_log_stats log;

    raft_log_stats(s->o.log, &log);
    return s->failed == OK && s->wal.failed == OK && s->run_held == NULL && list_empty(&s->wal.held) &&
           log.last_index >= s->applied_index;
}

static err_t trim_applied(struct stage *s)
{
    const struct stage_trim trim = plan_trim(s, s->applied_index);
    const err_t err = stage_wal_sync(s) ?: stage_trim_wal(s, &trim) ?: raft_log_delete_trimmed(s->o.log);

    applied_run_free(trim.state);
    return err;
}

/* After an error the WAL still has everything, so only the next start takes longer. */
void stage_finish(struct stage *s, bool trims_wal)
{
    struct kv_store_status status;
    struct kv_sizes sizes;

    if (!(MUTANT(LAST_TRIM_UNFLUSHED) && trims_wal) && kv_store_flush(s->o.store) != OK)
        return;
    if (trims_wal && has_written_all(s))
        (void)!trim_applied(s);
    kv_store_status(s->o.store, &status);
    sizes = sizes_of(s, &status);
    if (s->o.tables->ops->settle != NULL)
        s->o.tables->ops->settle(s->o.tables, &sizes);
}

/* Files that are free of what was removed are written from files: the deletions must be in one. */
static err_t end_compaction(struct stage *s)
{
    bool much = s->removed_bytes >= REMOVED_BYTES_MIN;

    s->removed_bytes = 0;
    return much ? s->o.tables->ops->flush_soon(s->o.tables) : OK;
}

static err_t compact(struct stage *s, struct stage_work *w)
{
    struct kv_store_status before, after;
    uint64_t start = stage_now_ns(s);
    err_t err;

    kv_store_status(s->o.store, &before);
    w->compact_found = before.compacting;
    err = kv_compact_step(s->o.store, w->rows_max, &w->compact_done);
    if (err != OK || !before.compacting)
        return err;
    kv_store_status(s->o.store, &after);
    histogram_observe(&s->stats.compaction_step_ms, stage_now_ns(s) - start);
    atomic_fetch_add_explicit(&s->stats.compacted_keys, after.removed_count - before.removed_count,
                              memory_order_relaxed);
    w->compact_advanced = !after.removal_waits;
    w->removed_bytes = before.db_bytes - after.db_bytes;
    s->removed_bytes += w->removed_bytes;
    w->compacted = kv_store_view(s->o.store);
    return w->compact_done ? end_compaction(s) : OK;
}

static void run_upkeep(struct stage *s, struct stage_work *w)
{
    const err_t err = s->has_wal ? stage_wal_sync(s) : OK;

    if (err != OK) {
        stage_fail(s, w, err, "syncing the WAL");
        return;
    }
    switch (w->kind) {
    case STAGE_COMPACT:
        note_upkeep_result(s, w, STEP_COMPACT, s->run_held == NULL && stage_space_allows_flush(s) ? compact(s, w) : OK);
        return;
    case STAGE_TRIM:
        trim_wal(s, w);
        return;
    case STAGE_MAINTAIN:
        if (s->run_held == NULL && !s->wal.restored)
            maintain(s, w);
        return;
    case STAGE_CALL:
        w->call(w->call_ctx);
        return;
    case STAGE_RAFT:
    case STAGE_SYNC:
        return;
    }
}

static void run_timed_upkeep(struct stage *s, struct stage_work *w)
{
    const uint64_t start = stage_now_ns(s);

    run_upkeep(s, w);
    w->took_ns = stage_now_ns(s) - start;
}

/* --- batches ----------------------------------------------------------------------------------------------------- */

#define STOPPED_WRITING "the member has stopped writing"

/* After a failure nothing is done any more: what comes later builds on what was not done. The loop
 * hears of it soon. */
static bool refuse_after_failure(struct stage *s, struct list *done)
{
    if (s->failed == OK)
        return false;
    LIST_EACH(it, &s->held)
        stage_fail(s, stage_work_of(it), s->failed, STOPPED_WRITING);
    list_move_all(done, &s->held);
    return true;
}

static void note_failure(struct stage *s)
{
    LIST_EACH(it, &s->held) {
        if (s->failed == OK)
            s->failed = stage_work_of(it)->err;
    }
}

void stage_return_maintenance(struct list *held, struct list *done)
{
    LIST_EACH_SAFE(it, next, held) {
        if (stage_work_of(it)->kind != STAGE_MAINTAIN && stage_work_of(it)->kind != STAGE_TRIM)
            continue;
        list_remove(it);
        list_add_tail(done, it);
    }
}

static bool is_of_raft(const struct stage_work *w)
{
    return w->kind == STAGE_RAFT || w->kind == STAGE_SYNC;
}

/* False: nothing would come back earlier by it. */
static bool give_back(struct stage *s, struct list *done)
{
    size_t writes = 0, others = 0;

    LIST_EACH(it, &s->held) {
        if (is_of_raft(stage_work_of(it)))
            writes++;
        else
            others++;
    }
    if (writes == 0 || others == 0)
        return false;
    LIST_EACH_SAFE(it, next, &s->held) {
        if (!is_of_raft(stage_work_of(it)))
            continue;
        list_remove(it);
        list_add_tail(done, it);
    }
    return true;
}

/* Runs what is held. True: there is more to do. */
static bool run_held_works(struct stage *s, struct list *done)
{
    struct list later;
    err_t err;

    list_init(&later);
    if (refuse_after_failure(s, done))
        return false;
    stage_space_look(s);
    if (s->run_held != NULL && !stage_space_allows_flush(s))
        err = ERR_NO_SPACE;
    else
        err = s->has_wal ? stage_wal_append(s, &s->held) : OK;
    if (err == OK)
        err = apply_held(s, &later);
    if (err == ERR_BUSY)
        return true;
    stage_note_attempt(s, STEP_BATCH, err);
    if (err_passes(err)) {
        stage_space_look(s);
        stage_return_maintenance(&s->held, done);
        return false;
    }
    if (err != OK)
        stage_fail(s, stage_work_of(s->held.next), err, "writing the WAL");
    note_failure(s);
    if (s->failed == OK && !has_relaxed_writes(s) && !s->wal.restored && list_empty(&later) && give_back(s, done))
        return true;
    LIST_EACH(it, &s->held) {
        struct stage_work *w = stage_work_of(it);
        if (w->kind == STAGE_RAFT)
            continue;
        if (s->failed == OK) /* a run that failed is still open in the store */
            run_timed_upkeep(s, w);
        else
            stage_fail(s, w, s->failed, STOPPED_WRITING);
        note_failure(s);
    }
    LIST_EACH(it, &s->held)
        stage_work_of(it)->unsynced = has_relaxed_writes(s) && stage_work_of(it)->kind == STAGE_RAFT;
    list_move_all(done, &s->held);
    list_move_all(&s->held, &later);
    return !list_empty(&s->held);
}

bool stage_run(struct stage *s, struct list *items, struct list *done)
{
    bool more;

    list_move_all(&s->held, items);
    s->has_wal = false;
    LIST_EACH(it, &s->held)
        s->has_wal |= stage_work_of(it)->lane != LANE_DATABASE;
    more = !list_empty(&s->held) && run_held_works(s, done);
    if (s->has_wal && s->failed != OK)
        s->wal.failed = s->failed; /* a write may have been refused, and the next one would leave a gap */
    return more;
}

static bool is_brief(const struct list *items)
{
    size_t entries = 0, bytes = 0;
    struct arena arena = {0};
    bool brief = true;

    LIST_EACH(it, items) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        if (w->kind != STAGE_RAFT || w->write_number != 0)
            return false;
        entries += w->apply.count;
        for (size_t i = 0; i < w->apply.count; i++)
            bytes += w->apply.items[i].data.len;
    }
    if (entries > BRIEF_ENTRIES_MAX || bytes > BRIEF_BYTES_MAX)
        return false;
    LIST_EACH(it, items) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        for (size_t i = 0; brief && i < w->apply.count; i++)
            brief = w->apply.items[i].type == RAFT_ENTRY_NORMAL && request_is_brief(w->apply.items[i].data, &arena);
    }
    arena_deinit(&arena);
    return brief;
}

bool stage_run_brief(struct stage *s, struct list *items, struct list *done, bool *more)
{
    if (!list_empty(&s->held) || !disk_takes_writes(stage_disk(s)) || !is_brief(items))
        return false;
    kv_store_hurry(s->o.store, true);
    *more = stage_run(s, items, done);
    kv_store_hurry(s->o.store, false);
    return true;
}
