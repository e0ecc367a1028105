/* Writes the WAL, on its own thread or on the storage thread. */
#include <assert.h>

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "server/apply/request.h"
#include "server/node/stage_private.h"

/* May its entries be acknowledged before they are synced? Only where nobody else votes: members that
 * forget what they have acknowledged could come to different states. */
static bool is_relaxed(struct stage *s, const struct stage_work *w)
{
    bool relaxed = s->o.limits.relaxed.count > 0 && w->commit_on_persist != 0 && !w->restore &&
                   w->hard_state.term == s->wal.state.term && w->hard_state.vote == s->wal.state.vote;

    for (size_t i = 0; i < w->append.count && relaxed; i++) {
        const struct raft_entry *e = &w->append.items[i];
        relaxed = e->type == RAFT_ENTRY_NORMAL && request_is_relaxed(&s->o.limits.relaxed, e->data, &s->wal.arena);
        arena_reset(&s->wal.arena);
    }
    return relaxed;
}

static size_t gather(struct stage *s, struct list *items, struct raft_log_write *write, bool *any)
{
    size_t n = 0;

    *any = false;
    LIST_EACH(it, items) {
        struct stage_work *w = stage_work_of(it);
        if (w->kind != STAGE_RAFT || w->write_number <= s->wal.written)
            continue;
        if (w->restore) {
            if (*any)
                break; /* alone: stage_wal_append() comes back for it */
            write->snapshot = &w->snapshot;
            write->restore = true;
        }
        if (n > 0 && w->append.count > 0 && w->append.items[0].index != s->wal.log_entries[n - 1].index + 1)
            break; /* a new leader's entries replace a tail: one log write is one run of indexes */
        if (n + w->append.count > s->wal.log_entry_cap) {
            s->wal.log_entry_cap = 2 * (n + w->append.count);
            s->wal.log_entries =
                mem_realloc_array(s->wal.log_entries, s->wal.log_entry_cap, sizeof *s->wal.log_entries);
        }
        for (size_t i = 0; i < w->append.count; i++) {
            const struct raft_entry *e = &w->append.items[i];
            s->wal.log_entries[n++] =
                (struct raft_log_entry){.term = e->term, .index = e->index, .type = (uint32_t)e->type, .data = e->data};
        }
        write->state = w->hard_state;
        write->number = w->write_number;
        write->sync = write->sync || (w->must_sync && !is_relaxed(s, w));
        *any = true;
        if (w->restore)
            break; /* nothing follows a restore but a new start */
    }
    return n;
}

static err_t write_log(struct stage *s, const struct raft_log_write *write)
{
    err_t err = write->restore ? FAILPOINT_ERR(raftBeforeSaveSnap) : FAILPOINT_ERR(raftBeforeSave);

    if (err == OK)
        err = raft_log_append(s->o.log, write);
    if (write->restore)
        FAILPOINT(raftAfterSaveSnap);
    else
        FAILPOINT(raftAfterSave);
    return err;
}

static void note_sync_time(struct stage *s, uint64_t took_ns)
{
    enum { SLOW_SYNC_NS = 1000 * 1000 * 1000 }; /* etcd's threshold */

    histogram_observe(&s->stats.fsync_seconds, took_ns);
    s->stats.sync_latency_us = (7 * s->stats.sync_latency_us + took_ns / 1000) / 8;
    if (took_ns > SLOW_SYNC_NS)
        log_warn_limited(s->o.logger, &s->wal.slow_sync_log, stage_now_ns(s) / 1000000, "slow fdatasync",
                         F_NS("took", (int64_t)took_ns), F_NS("expected-duration", SLOW_SYNC_NS));
}

static void note_sync(struct stage *s, bool synced, uint64_t last_index)
{
    s->wal.unsynced = !synced;
    if (synced)
        s->wal.synced_index = last_index;
}

/* One append for every work that waits, up to a restore or a replaced tail. */
static err_t append_some(struct stage *s, struct list *items, bool *any)
{
    struct raft_log_write write = {.state = s->wal.state};
    struct raft_log_stats before, after;
    uint64_t raft_number;
    bool relaxed;
    err_t err;

    write.entry_count = gather(s, items, &write, any);
    if (!*any)
        return OK;
    /* A snapshot record may have told the log of a commit before raft heard of it. */
    if (write.state.commit < s->wal.state.commit)
        write.state.commit = s->wal.state.commit;
    relaxed = write.entry_count > 0 && !write.sync;
    if (MUTANT(LOG_NOT_SYNCED))
        write.sync = false;
    raft_number = write.number;
    write.number = s->wal.log_number + 1;
    write.entries = s->wal.log_entries;
    raft_log_stats(s->o.log, &before);
    err = write_log(s, &write);
    if (err != OK)
        return err;
    raft_log_stats(s->o.log, &after);
    s->wal.written = raft_number;
    if (write.restore)
        s->wal.restored = true;
    s->wal.log_number = write.number;
    s->wal.state = write.state;
    if (relaxed || write.sync)
        note_sync(s, !relaxed, after.last_index);
    atomic_fetch_add_explicit(&s->stats.wal_bytes, after.bytes_written - before.bytes_written, memory_order_relaxed);
    histogram_observe(&s->stats.wal_write_seconds, after.write_ns - before.write_ns);
    if (write.sync)
        note_sync_time(s, after.sync_ns - before.sync_ns);
    return OK;
}

err_t stage_wal_sync(struct stage *s)
{
    struct raft_log_stats before, after;
    err_t err;

    if (!s->wal.unsynced)
        return OK;
    raft_log_stats(s->o.log, &before);
    err = raft_log_sync(s->o.log);
    if (err != OK)
        return err;
    raft_log_stats(s->o.log, &after);
    note_sync_time(s, after.sync_ns - before.sync_ns);
    note_sync(s, true, after.last_index);
    return OK;
}

err_t stage_wal_append(struct stage *s, struct list *works)
{
    bool any = true;
    err_t err = s->wal.failed;

    while (err == OK && any)
        err = append_some(s, works, &any);
    return err;
}

err_t stage_wal_persist_commit(struct stage *s, uint64_t index)
{
    struct raft_log_write write = {.state = s->wal.state, .number = s->wal.log_number + 1, .sync = true};
    err_t err;

    if (index <= s->wal.state.commit)
        return raft_log_sync(s->o.log); /* a commit index without entries is written, but not synced */
    write.state.commit = index;
    err = raft_log_append(s->o.log, &write);
    if (err == OK) {
        s->wal.log_number = write.number;
        s->wal.state = write.state;
    }
    return err;
}

err_t stage_record_snapshot(struct stage *s, const struct raft_log_snapshot *record)
{
    struct raft_log_write write = {
        .state = s->wal.state, .snapshot = record, .number = s->wal.log_number + 1, .sync = true};
    err_t err;

    if (write.state.commit < record->index)
        write.state.commit = record->index;
    err = raft_log_append(s->o.log, &write);
    if (err == OK) {
        s->wal.log_number = write.number;
        s->wal.state = write.state;
        s->wal.snapshot_index = record->index;
    }
    return err;
}

static void note_result(struct stage *s, enum stage_step step, err_t err)
{
    stage_note_attempt(s, step, err);
    if (!err_passes(err))
        s->wal.failed = err;
}

static void finish(struct stage *s, struct stage_work *w)
{
    assert(w->lane == LANE_WAL);
    if (s->wal.failed == OK && w->kind == STAGE_CALL)
        w->call(w->call_ctx);
    if (s->wal.failed == OK && w->kind == STAGE_TRIM)
        note_result(s, STEP_TRIM, stage_trim_wal(s, &w->trim));
    if (s->wal.failed != OK)
        stage_fail(s, w, s->wal.failed, "writing the WAL");
}

/* A quorum may wait for them, so they go back before the other works run. False: there is none. */
static bool return_writes(struct stage *s, struct list *done)
{
    bool any = false;

    LIST_EACH_SAFE(it, next, &s->wal.held) {
        if (stage_work_of(it)->kind != STAGE_RAFT)
            continue;
        finish(s, stage_work_of(it));
        list_remove(it);
        list_add_tail(done, it);
        any = true;
    }
    return any;
}

/* The writes go first, so a call or a trim finds every entry that was applied when it was posted. */
bool stage_run_wal(struct stage *s, struct list *items, struct list *done)
{
    err_t err;

    list_move_all(&s->wal.held, items);
    err = stage_wal_append(s, &s->wal.held);
    note_result(s, STEP_APPEND, err);
    if (err_passes(err)) {
        stage_return_maintenance(&s->wal.held, done);
        return false;
    }
    if (return_writes(s, done))
        return !list_empty(&s->wal.held);
    LIST_EACH(it, &s->wal.held)
        finish(s, stage_work_of(it));
    list_move_all(done, &s->wal.held);
    return false;
}
