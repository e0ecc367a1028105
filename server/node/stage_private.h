/* stage_private -- what stage.c (batches and the database) and the other stage_*.c share. */
#ifndef ORLOP_SERVER_NODE_STAGE_PRIVATE_H
#define ORLOP_SERVER_NODE_STAGE_PRIVATE_H

#include "server/node/committed.h"

struct term_start { /* entries from `index` on have `term` */
    uint64_t index, term;
};

/* What can meet a passing error. Each is tried again within a round of maintenance. */
enum stage_step { STEP_APPEND, STEP_BATCH, STEP_MAINTAIN, STEP_COMPACT, STEP_TRIM, STEP_COUNT };

/* Of the thread that has the WAL now. Only the atomic fields may be read by the other. */
struct stage_wal {
    struct list held; /* of stage_run_wal(): works that wait for a shortage to end, in order */
    err_t failed;
    _Atomic bool restored; /* it continues from a received snapshot, which the database does not have yet */
    uint64_t written;      /* raft's number of the newest write in the log */
    uint64_t log_number;   /* the log's own number of it, counted across restarts */
    struct raft_hard_state state;
    /* relaxed entries were written and not synced: those behind this index */
    bool unsynced;
    uint64_t synced_index;
    _Atomic uint64_t snapshot_index; /* of the newest snapshot record */
    struct log_limit slow_sync_log;
    struct arena arena;                 /* scratch */
    struct raft_log_entry *log_entries; /* scratch of one append */
    size_t log_entry_cap;
};

struct stage {
    struct stage_options o;
    struct stage_stats stats;
    struct format_plan format_plan;
    _Atomic bool is_backed_up, may_keep_garbage;
    struct { /* for other threads */
        _Atomic enum disk_space_level level;
        _Atomic bool forbids_flush;
        _Atomic uint64_t usable_bytes, room_bytes, margin_bytes, shortfall_bytes;
    } space;
    _Atomic err_t shortages[STEP_COUNT];   /* the passing error of each step's last attempt, or OK */
    _Atomic uint64_t holds[STAGE_HOLDERS]; /* stage_hold_log() */
    struct stage_wal wal;
    /* The rest is the storage thread's. */
    struct list held;   /* works that wait for a shortage to end, in order */
    bool has_wal;       /* one of them uses the WAL, so no other thread does */
    uint64_t looked_ns; /* at the room on the disk */
    /* not OK: the first work that failed for good, and this member with it */
    err_t failed;
    /* the applier keeps a run open during a shortage: up to this one of the held works */
    struct stage_work *run_held;
    int64_t removed_bytes; /* by the compaction under way */
    int64_t tidied_rev;
    uint64_t applied_index;
    struct {
        uint64_t index, since_ms;
    } unflushed;              /* the applied index at the first maintenance that found it ahead of the SST files */
    uint64_t conf_index;      /* of the newest configuration entry applied since the start */
    struct term_start *terms; /* ascending; what a snapshot record of an older index needs */
    size_t term_count;
    struct committed committed; /* scratch of one run */
};

static inline uint64_t stage_now_ns(const struct stage *s)
{
    return s->o.now_ns == NULL ? 0 : s->o.now_ns();
}

/* stage.c */
void stage_fail(const struct stage *s, struct stage_work *w, err_t err, const char *what);
/* While works are held, maintenance only causes another attempt. Held, it would pile up. */
void stage_return_maintenance(struct list *held, struct list *done);

/* stage_wal.c, for the thread that has the WAL */
MUST_CHECK err_t stage_wal_append(struct stage *s, struct list *works); /* the writes that it does not have yet */
MUST_CHECK err_t stage_wal_sync(struct stage *s); /* what was acknowledged before its sync becomes durable */
MUST_CHECK err_t stage_wal_persist_commit(struct stage *s, uint64_t index);

/* stage_space.c. The first is for the thread that made the attempt, and the others are for the storage thread. */
void stage_note_attempt(struct stage *s, enum stage_step step, err_t err);
void stage_space_init(struct stage *s);
void stage_space_look(struct stage *s); /* before each batch, and after one that met a shortage */
void stage_space_tend(struct stage *s); /* in maintenance, when nothing on this thread is held */
bool stage_space_allows_flush(const struct stage *s);
bool stage_space_wants_flush(const struct stage *s, uint64_t unflushed_ms);

/* stage_trim.c */
bool stage_trim_may_be_due(const struct stage *s, const struct stage_trim *t); /* any thread */
MUST_CHECK err_t stage_trim_wal(struct stage *s, const struct stage_trim *t);

#endif
