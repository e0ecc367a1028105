/* raft_log_private -- an open log, shared by the raft_log*.c files only.
 *
 *   raft_log.c          create, append, trim          raft_log_recover.c  open: finds the end, or the damage
 *   raft_log_prepare.c  zeroes the next segment       raft_log_walk.c     reads segments in order, for tools and recovery
 *   raft_log_read.c     entries for a backup          raft_log_frame.c    records as bytes
 *   raft_log_salvage.c  reads past damage
 *
 *   segments  |  oldest  |   ...   |  last: frames, then zeros  |     spare: retired or new, being zeroed
 *                                     `at` ^
 *
 * In memory stand where entries lie (runs) and of which term they are (spans), never the
 * entries. */
#ifndef ORLOP_STORAGE_RAFT_LOG_PRIVATE_H
#define ORLOP_STORAGE_RAFT_LOG_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "storage/wal/raft_log.h"
#include "storage/wal/raft_log_frame.h"

enum { SEGMENT_BYTES_DEFAULT = 64000000, HALVINGS_DEFAULT = 7, LOG_PATH_MAX = 4096, SEGMENT_NAME_BYTES = 38 };

/* Names beside the segments; etcd's tools ignore *.tmp. */
#define NEW_NAME     "new.tmp"     /* a log under creation */
#define ZEROING_NAME "zeroing.tmp" /* the next segment, partly zeroed */
#define ZEROED_NAME  "zeroed.tmp"  /* the next segment, zeroed whole and synced */

struct segment {
    uint64_t sequence, first_index; /* its name: the first index that was to follow */
    uint64_t bytes;                 /* of frames, once it has a successor */
};

/* Where entries [first, first of the next run or the end of the log) begin on disk, without a gap
 * or a stale entry between them. A run is at most about RUN_BYTES long, or one write. */
struct raft_log_run {
    uint64_t first_index, sequence, at;
};
enum { RUN_BYTES = 64 * 1024 };

/* Entries [first_index, first of the next span or the end of the log] are of this term. The first
 * one may stand for a snapshot the log begins behind. */
struct raft_log_span {
    uint64_t first_index, term;
};

/* The spare segment. raft_log_prepare() works on it, maybe on its own thread; append takes it when
 * it is ready. */
struct spare {
    /* guards all above `file`; the rest belongs to the preparing thread */
    pthread_mutex_t lock;
    enum { SPARE_NONE, SPARE_ZEROING, SPARE_READY } state;
    struct segment *retired; /* trimmed segments, oldest first, to be recycled or removed */
    size_t retired_count, retired_cap;
    size_t retired_kept; /* for recycling, while the next segment can wait: 1, or 0 on a nearly full disk */
    bool early;          /* the next segment can wait: raft_log_note_fill() */
    uint64_t bytes;      /* of the file, when it is ready */
    struct disk_file *file;
    uint64_t zeroed_to;
    uint64_t begun_ns, begun_written; /* the time and the log's bytes_written when the last one was begun */
};

struct raft_log {
    struct disk *disk;
    char *dir;
    uint64_t segment_bytes, member_id, cluster_id;
    unsigned halvings;
    bool no_sync;
    uint64_t (*now_ns)(void); /* or NULL */
    bool failed;              /* for ever */
    struct logger *logger;

    struct segment *segments; /* oldest first; the last one is written to */
    size_t segment_count, segment_cap;
    size_t segments_kept; /* as in the options */
    struct disk_file *file;
    bool zeroed;        /* that file was zeroed whole before its first frame */
    uint64_t limit;     /* where it ends, then; else segment_bytes */
    bool filled_early;  /* what spare.early was told last */
    bool unsynced;      /* it has frames that were not synced */
    bool undone;        /* ... and remains of a write that was taken back */
    bool name_unsynced; /* its directory was not synced since it got its name */
    uint64_t at;        /* where its next frame goes; 0: the head is still to be written */
    uint32_t crc;       /* chain value up to here */

    struct raft_hard_state state; /* the last one written */
    struct state_mark mark;       /* ditto; mark.synced: the last number known durable */
    uint64_t last_index;          /* of the last entry, or of a snapshot record beyond it */
    uint64_t snapshot_index;      /* newest durable snapshot record */
    struct raft_log_run *runs;    /* ascending */
    size_t run_count, run_cap;
    struct raft_log_span *spans; /* ascending; empty: no term is known yet */
    size_t span_count, span_cap;
    uint64_t write_ns, sync_ns;
    uint64_t append_bytes;          /* a moving average */
    uint64_t inner_bytes;           /* of all segments but the last one */
    _Atomic uint64_t live_bytes;    /* of all; the preparing thread reads it */
    _Atomic uint64_t bytes_written; /* likewise */

    struct buf scratch;  /* the frames of one append, but for large data */
    struct bytes *parts; /* the gathered write */
    size_t part_cap;

    struct spare spare;
};

struct raft_log *raft_log_new(const struct raft_log_options *o);
/* What a segment has when it is zeroed ahead: `segment_bytes` halved so many times. The halves are
 * no whole number of sectors, so that no growing file which a power loss cut is taken for one. */
uint64_t raft_log_zeroed_bytes(const struct raft_log *l, unsigned halvings);
bool raft_log_is_zeroed_size(const struct raft_log *l, uint64_t bytes);
/* "<dir>/<name>"; fails on a path that does not fit. */
err_t raft_log_path(const struct raft_log *l, const char *name, char out[LOG_PATH_MAX]);
err_t raft_log_segment_path(const struct raft_log *l, struct segment s, char out[LOG_PATH_MAX]);
bool segment_name_parse(const char *name, struct segment *out);
void segment_name_format(struct segment s, char out[SEGMENT_NAME_BYTES]);
void raft_log_add_segment(struct raft_log *l, struct segment s);
/* Notes that entry `index` lies at `at`: forgets runs from `index` on, then begins a new one if
 * this one is not a continuation worth keeping together. */
void raft_log_note_entry(struct raft_log *l, uint64_t index, uint64_t sequence, uint64_t at);
/* Notes the term of entry `index`, and forgets those behind it. */
void raft_log_note_term(struct raft_log *l, uint64_t index, uint64_t term);
/* Whether a snapshot record empties the log. An entry with its index and term, or one long trimmed,
 * says that the log leads up to it. What no entry of ours leads up to was received: whatever lies
 * behind it belonged to a history that is no more. */
bool raft_log_snapshot_resets(const struct raft_log *l, const struct raft_log_snapshot *s);
void raft_log_reset(struct raft_log *l, const struct raft_log_snapshot *s);
/* After the end moved: tells raft_log_prepare() whether the next segment can wait. */
void raft_log_note_fill(struct raft_log *l);
/* Overwrites [from, to) with zeros. */
err_t raft_log_write_zeros(struct disk *d, struct disk_file *f, uint64_t from, uint64_t to);
/* Syncs a segment with such zeros, and drops it from the page cache (see raft_log.c). */
err_t raft_log_sync_zeros(struct disk *d, struct disk_file *f);
/* Gives a segment that is no longer part of the log to raft_log_prepare(). */
void raft_log_retire(struct raft_log *l, struct segment s);

#endif
