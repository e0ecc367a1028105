/* raft_log -- the raft log on disk, in etcd's WAL format (so that etcd's own tools can dump it).
 *
 * Segments `%016x-%016x.wal` under `dir` (member/wal), zero-filled ahead and recycled: overwriting
 * written blocks costs one flush, growing a file costs a journal commit more. The first segment of
 * a new log is not pre-zeroed, so that a start is quick. raft_log_prepare() does the zeroing in
 * small steps, off the write path. A segment is sized by the write rate and by what the log holds, so
 * that a small store stays small.
 *
 * One raft_log_append() = one gathered write that ends with a state record (all three HardState
 * fields, and in an extra field that etcd skips the number of the write and a CRC-32C of its own) =
 * at most one fdatasync.
 *
 * Recovery may cut at the first bad or zero frame only if (a) no state record found by an 8-byte
 * aligned scan of everything behind it carries a write number two or more above the last good one
 * (when every write is synced; in general: shows that a write after the last good one was durable
 * when it was issued), (b) the frame is torn, not altered (its length is zero, or some 512-byte
 * sector is all zero from its beginning on, or it runs past the end of the never-zeroed first
 * segment), and (c) the last index is at least the persisted applied index and the last state's
 * commit (or sure_index is). It then zeroes to the segment's end and syncs. Anything else is ERR_CORRUPT, with file
 * and offset in `report`, and the member must stop.
 *
 * A segment to be reused is completely zeroed again and synced, then renamed and its directory synced, before its first
 * append: in this format a zero length is the end, and old frames would read as corruption.
 *
 * An append whose error passes (err_passes()) has added nothing, and may be repeated. After any other error the log is
 * unusable, and the member stops. */
#ifndef ORLOP_STORAGE_RAFT_LOG_H
#define ORLOP_STORAGE_RAFT_LOG_H

#include "base/logger.h"
#include "proto/raft_state.h"
#include "storage/disk/disk.h"

struct raft_log;

/* The log's own view of entries; storage does not know raft. Same layout of meaning as
 * raftpb.Entry. */
struct raft_log_entry {
    uint64_t term, index;
    uint32_t type;
    struct bytes data;
};

struct raft_log_snapshot { /* a WAL snapshot record: the log may be read from here on */
    uint64_t index, term;
    struct raft_conf conf;
};

struct raft_log_write;

struct raft_log_options {
    struct disk *disk;              /* borrowed, outlives the log */
    const char *dir;                /* "member/wal" */
    uint64_t segment_bytes;         /* of the largest segments; 0 = 64,000,000, and 7 halvings */
    unsigned halvings;              /* how often that may be halved for a short log */
    uint64_t member_id, cluster_id; /* create: written; open: compared when not 0 (ERR_CONFIG) */
    bool unsafe_no_sync;            /* --unsafe-no-fsync */
    size_t segments_kept;           /* raft_log_trim() leaves at least this many, needed or not */
    /* open: how many of the entries at or below the applied index to return too, for lagging followers; 0: none */
    uint64_t keep_entries, keep_bytes;
    /* open: the log need only reach this index, although the database is ahead, because the missing entries were never
     * synced. 0: the applied index */
    uint64_t sure_index;
    uint64_t (*now_ns)(void); /* for the statistics and the write rate; NULL: no times, and a high rate */
    /* create: the log is created with this write in it; or NULL */
    const struct raft_log_write *first;
    struct logger *logger;
};

struct raft_log_recovered {
    uint64_t member_id, cluster_id;
    struct raft_hard_state state;
    struct raft_log_snapshot snapshot; /* newest record at or below the applied index */
    /* The log continues from this record, its newest, and not from the applied index: a received snapshot's database is
     * not in place yet, or the database is lost. Finish the swap (kv_snapshot.h) and open the log again; `entries` is
     * empty. */
    bool restore_pending;
    struct raft_log_snapshot restore;
    /* Contiguous, starting after `before_index`: the applied index, or less with keep_entries. Their data points into
     * `storage`. */
    struct raft_log_entry *entries;
    size_t entry_count;
    /* term 0: not in the log (only when it is the applied index), or 0 */
    uint64_t before_index, before_term;
    struct buf storage;         /* owns the bytes */
    uint64_t last_index;        /* 0: no entry and no snapshot */
    uint64_t next_write_number; /* pass numbers from here on */
    char report[512];           /* on ERR_CORRUPT: the problem, file and offset */
};
void raft_log_recovered_deinit(struct raft_log_recovered *r);

bool raft_log_is_segment_name(const char *name);
/* Whether `dir` holds a segment; a missing directory holds none. */
MUST_CHECK err_t raft_log_exists(struct disk *d, const char *dir, bool *out);
/* A new log in a missing directory or one without a segment (else ERR_EXISTS): its first segment is written under a
 * temporary name, synced and renamed. */
MUST_CHECK err_t raft_log_create(const struct raft_log_options *o, struct raft_log **out);
/* ERR_NOT_FOUND: no log there. Reads entries above `applied_index` (the state machine's persisted
 * one) and those to keep; rules (a) to (c) above. rec->report is filled on ERR_CORRUPT; *out and
 * the rest are set on OK only. */
MUST_CHECK err_t raft_log_open(const struct raft_log_options *o, uint64_t applied_index, struct raft_log_recovered *rec,
                               struct raft_log **out);
void raft_log_close(struct raft_log *l); /* NULL is fine */

struct raft_log_write {
    /* contiguous; an index at or below the last one truncates first */
    const struct raft_log_entry *entries;
    size_t entry_count;
    struct raft_hard_state state; /* always written, last */
    /* Or NULL. A record whose index and term match an entry of the log, or lie below its first one, only marks where
     * reading may begin. Any other record empties the log, which then continues after it. */
    const struct raft_log_snapshot *snapshot;
    /* the snapshot was received, and may empty the log; a record for the local database that would do so is a bug */
    bool restore;
    uint64_t number; /* previous + 1 */
    bool sync;
};
/* One append. On OK with `sync` everything up to here is durable. */
MUST_CHECK err_t raft_log_append(struct raft_log *l, const struct raft_log_write *w);

/* Makes durable what was written without `sync`. */
MUST_CHECK err_t raft_log_sync(struct raft_log *l);

/* Releases whole segments that hold only entries at or below `index` (if a newer snapshot record exists), except the
 * newest `segments_kept`. They are queued for recycling. */
MUST_CHECK err_t raft_log_trim(struct raft_log *l, uint64_t index);
/* The bytes that raft_log_trim() would release after a snapshot record at or above `index`. */
uint64_t raft_log_trimmable_bytes(const struct raft_log *l, uint64_t index);
/* The free space of the log's disk; UINT64_MAX if the disk cannot tell. */
uint64_t raft_log_free_bytes(const struct raft_log *l);

/* Preallocates or recycles segments, writing at most about `bytes_max` bytes per call; *more tells whether work is
 * left. After an error that passes, such as that of a nearly full disk, the log continues without a prepared segment; try
 * again later. Any other error is final. May run on another thread than append, one call at a time. */
MUST_CHECK err_t raft_log_prepare(struct raft_log *l, size_t bytes_max, bool *more);
/* Before a close, and not during raft_log_prepare(): deletes the trimmed segments, which otherwise wait for that. */
MUST_CHECK err_t raft_log_delete_trimmed(struct raft_log *l);
/* Whether raft_log_prepare() has anything to do. Any thread may ask, and never waits for the disk. */
bool raft_log_needs_prepare(struct raft_log *l);

/* Reads entries [from, to) back, at most bytes_max of data but at least one. */
MUST_CHECK err_t raft_log_read(struct raft_log *l, uint64_t from, uint64_t to, size_t bytes_max, struct buf *storage,
                               struct raft_log_entry **entries, size_t *count);

/* 0: not known, or beyond the end */
uint64_t raft_log_term(const struct raft_log *l, uint64_t index);

struct raft_log_stats {
    uint64_t first_index, last_index; /* readable range */
    uint64_t snapshot_index;          /* of the newest snapshot record */
    uint64_t bytes_written;           /* by append, since open */
    uint64_t write_ns, sync_ns;       /* what append took for writing and for syncing, since open */
    uint64_t segment_count, segment_bytes_max;
    uint64_t live_bytes; /* written to the existing segments */
};
void raft_log_stats(const struct raft_log *l, struct raft_log_stats *out);
uint64_t raft_log_live_bytes(const struct raft_log *l); /* any thread */

/* member/snap/<term>-<index>.snap, from which etcd's log dumper starts: written and synced before
 * the WAL snapshot record of the same index. Removes older ones. `members_json` is the v2
 * membership JSON of docs/etcd/etcd-files.md 7.3. */
MUST_CHECK err_t snap_file_write(struct disk *d, const char *dir, const struct raft_log_snapshot *s,
                                 struct bytes members_json);

#endif
