/* stage -- the part of a member that touches the disk: the WAL, the database, and their maintenance.
 *
 * The loop posts work, and a thread runs everything that is waiting as one batch. In a cluster, the WAL has a thread of its
 * own, so a slow fsync does not delay committed entries. A sole voter uses only the storage thread: one append with one
 * sync, then one run of the state machine. The simulators call the same functions on one thread.
 *
 * Results come back before the batch's maintenance runs, and all else in order. A run that becomes too large ends early:
 * the works up to there come back, and the next run has the others.
 *
 * Only committed entries are applied. For a sole voter the append's own sync commits them (raft.h, commit_on_persist);
 * all others come in `apply`. Relaxed writes of a sole voter are applied before their sync, and whatever else a batch
 * holds makes them durable first. unsynced.h has the recovery of a database that is ahead of the WAL. */
#ifndef ORLOP_SERVER_NODE_STAGE_H
#define ORLOP_SERVER_NODE_STAGE_H

#include "base/histogram.h"
#include "base/list.h"
#include "server/apply/applier.h"
#include "server/apply/relaxed.h"
#include "server/node/disk_policy.h"
#include "storage/disk/disk_space.h"
#include "storage/format/format_change.h"
#include "storage/snapshot/kv_snapshot.h"
#include "storage/wal/raft_log.h"

struct stage;

/* What a work item uses. Nothing is locked: node_work.c never lets LANE_BOTH and LANE_WAL overlap. */
enum stage_lane { LANE_BOTH, LANE_DATABASE, LANE_WAL, LANE_NEITHER, LANE_COUNT };

/* A flushed state of the database, up to which the WAL may be trimmed. */
struct stage_trim {
    uint64_t index, term, db_bytes;
    struct applied_run *state; /* the membership at that index; NULL: there can be no new snapshot record */
};

struct stage_work {
    struct list link; /* first: the runtime knows no more of it */
    enum { STAGE_RAFT, STAGE_COMPACT, STAGE_MAINTAIN, STAGE_TRIM, STAGE_SYNC, STAGE_CALL } kind;
    enum stage_lane lane;
    uint64_t posted_ms;
    /* STAGE_RAFT */
    struct raft_entries append;
    struct raft_hard_state hard_state;
    uint64_t write_number; /* 0: no write. STAGE_SYNC: this one is durable when it comes back */
    bool must_sync;
    uint64_t commit_on_persist;
    struct raft_entries apply;
    size_t apply_bytes;    /* the memory of `apply`, with this item */
    uint64_t synced_index; /* of the WAL, if `apply` goes beyond it; else 0 */
    int watch_demand;
    bool restore; /* a received snapshot's record, alone in its write: `snapshot` */
    /* STAGE_COMPACT */
    size_t rows_max;
    /* STAGE_MAINTAIN */
    uint64_t now_ms;
    bool upgrade_format; /* every member accepts storage format 2, so change to it */
    bool postpones;      /* whatever syncs files on this thread, and can wait */
    /* STAGE_TRIM. STAGE_MAINTAIN fills it in, and uses it too, unless it sets `leaves_trim` */
    struct stage_trim trim;
    bool leaves_trim;
    /* STAGE_CALL: any other work for the stage's thread; `called` comes on the loop, from
     * node_done() */
    void (*call)(void *ctx);
    void (*called)(void *ctx);
    void *call_ctx;
    /* results */
    /* of this and all works before it in the batch that had none; or NULL */
    struct applied_run *run;
    bool has_rest;    /* the run ended among its entries: the others come back in a work of their own */
    uint64_t took_ns; /* of upkeep */
    bool compact_done, compact_advanced;
    int64_t removed_bytes;     /* by this compaction step */
    struct kv_view *compacted; /* after that step, or a conversion: the newest view, which pins no removed rows */
    bool compact_found;        /* there was something to do, if only to say that it is done */
    bool unsynced;             /* the write is in the log, and applied, but not durable: relaxed.h */
    err_t err;                 /* not OK: the member must stop, or boot again if it passes */
    /* with an error in LANE_BOTH: 1 when the log has all that the tables are made of */
    uint64_t first_log_index;
    /* large, rarely of use, and last: a write leaves their memory alone */
    struct raft_log_snapshot snapshot;
    char report[256];
};

static inline struct stage_work *stage_work_of(struct list *const link)
{
    return LIST_ENTRY(link, struct stage_work, link);
}

struct stage_limits {
    /* entries behind the newest snapshot record, after which there is another and the log is
     * trimmed */
    uint64_t snapshot_count;
    uint64_t trim_bytes;        /* the same happens earlier if it frees this much; 0: never */
    uint64_t catchup_entries;   /* that stay in it even so, while its disk has room */
    uint64_t catchup_bytes_max; /* of those entries; 0: no limit */
    bool catchup_needs_peers;   /* none of them stay in a cluster of one member */
    size_t segments_kept;       /* WAL segments that stay even so (--max-wals) */
    uint64_t flush_entries;     /* flush the tables when a crash would replay more than this */
    uint64_t slow_apply_ns;     /* a run that takes longer is worth a warning; 0: none is */
    /* what a sole voter acknowledges before the sync */
    struct relaxed_prefixes relaxed;
};

/* Open files stay writable after they are deleted, so maintenance asks whether a restart would still find them. */
struct stage_files {
    err_t (*check)(void *ctx, char *report, size_t report_size); /* NULL: never. An error stops the member */
    void *ctx;
};

struct stage_options {
    struct raft_log *log;         /* taken */
    uint64_t next_write_number;   /* of the log, from recovery */
    struct raft_hard_state state; /* the newest in the log */
    struct kv_store *store;       /* borrowed */
    struct applier *applier;      /* taken */
    struct disk *disk;            /* borrowed */
    struct kv_backend *tables;    /* borrowed: the store's */
    /* borrowed: where the tables are, for snapshots; NULL: none are sent or received */
    const struct kv_place *place;
    const char *snap_dir; /* for the .snap file */
    uint64_t member_id;
    struct stage_limits limits;
    struct disk_space *space; /* borrowed; NULL: nobody looks after it */
    struct stage_files files;
    struct logger *logger;
    /* for the histograms and the warning about slow applies; NULL: none */
    uint64_t (*now_ns)(void);
};

struct stage *stage_new(const struct stage_options *o);
/* The last round of maintenance, at a clean stop or exit: flushes the database, and returns disk space. A store whose runs are shorter
 * than the interval of maintenance, or of flushes, has no other. Call it while nothing runs, or in a STAGE_CALL of LANE_BOTH. */
void stage_finish(struct stage *s, bool trims_wal);
void stage_free(struct stage *s); /* closes log and applier */

uint64_t stage_applied_index(const struct stage *s); /* while nothing runs */
/* After a passing error (err_passes()) works are held, and every later call tries them again; maintenance comes back undone.
 * True: call it again when `done` was looked at, without new items. */
bool stage_run(struct stage *s, struct list *items, struct list *done);
/* The same for the works of LANE_WAL, if they have a thread of their own. */
bool stage_run_wal(struct stage *s, struct list *items, struct list *done);
/* On the loop, while no stage_run() is under way or due: a few entries that touch few keys are
 * quicker applied than handed over. Waits for no file to be written. False: nothing was taken; else
 * `more` is what stage_run() returned. */
bool stage_run_brief(struct stage *s, struct list *items, struct list *done, bool *more);
struct disk_state stage_disk(const struct stage *s); /* any thread */
/* Any thread: keeps the entries after `index` for a reader, while they fit in STAGE_HOLD_SEGMENTS of the largest
 * segments (1 GB by default). A follower may hold the size of the database in addition. UINT64_MAX ends the hold. */
enum { STAGE_HOLD_SEGMENTS = 16 };
enum stage_holder {
    STAGE_HOLD_BACKUP, /* the last seconds */
    STAGE_HOLD_UPLOAD, /* all that the backup target may lack; ignored while the WAL's disk is short of space */
    STAGE_HOLD_FOLLOWER,
    STAGE_HOLDERS
};
void stage_hold_log(struct stage *s, enum stage_holder who, uint64_t index);
/* Any thread. While a backup has the recent writes, a flush by age protects nothing more, and is made only hourly. */
void stage_set_backed_up(struct stage *s, bool is_backed_up);
/* Any thread. See struct kv_sizes. It is false after a start. */
void stage_set_may_keep_garbage(struct stage *s, bool may_keep);
/* Before anything runs. See applier_set_prev_ranges(). */
void stage_set_prev_ranges(struct stage *s, struct watch_prev_ranges *ranges);
void stage_set_format_plan(struct stage *s, struct format_plan plan); /* before anything runs */
struct format_plan stage_format_plan(const struct stage *s);          /* any thread */
struct raft_log *stage_log(struct stage *s);
const struct kv_place *stage_place(const struct stage *s);
struct kv_backend *stage_tables(const struct stage *s);
/* From inside a STAGE_CALL that may use the WAL: a record in the log that it may be read from here on, where it leads up
 * to. Its entries stay. In one write with a state whose commit is at or above it. Only a passing error
 * leaves all as it was. */
MUST_CHECK err_t stage_record_snapshot(struct stage *s, const struct raft_log_snapshot *at);
void stage_work_free(struct stage_work *w);

struct stage_stats { /* counters by relaxed atomics inside */
    struct histogram wal_write_seconds, fsync_seconds, backend_commit_seconds, compaction_step_ms;
    _Atomic uint64_t wal_bytes, slow_applies, compacted_keys;
    _Atomic uint64_t sync_latency_us; /* a moving average of the WAL's syncs */
};
struct stage_stats *stage_stats(struct stage *s);
struct request_times *stage_apply_times(struct stage *s); /* the applier's */
struct applying stage_applying(const struct stage *s);    /* likewise */

#endif
