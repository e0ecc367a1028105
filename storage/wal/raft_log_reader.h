/* raft_log_reader -- a window over one segment of the raft log. Only raft_log*.c include this. */
#ifndef ORLOP_STORAGE_RAFT_LOG_READER_H
#define ORLOP_STORAGE_RAFT_LOG_READER_H

#include "storage/wal/raft_log_private.h"

struct raft_log_reader {
    struct disk *disk;
    struct disk_file *file;
    struct segment segment;
    uint64_t bytes; /* length of the file */
    struct buf window;
    uint64_t window_at;
};

err_t raft_log_reader_open(struct raft_log_reader *r, const struct raft_log *l, struct segment s);
void raft_log_reader_close(struct raft_log_reader *r); /* a zeroed one is fine */
/* Borrows `len` bytes at `at`, both inside the file, until the next call. */
err_t raft_log_reader_view(struct raft_log_reader *r, uint64_t at, size_t len, const uint8_t **out);

bool raft_log_all_zero(const uint8_t *p, size_t len);
/* Is there nothing in some sector of these `len` bytes at `at`? Then it never reached the disk.
 * What stands behind them in their last sector was written with them, or later: it shows that the
 * sector came. */
MUST_CHECK err_t raft_log_sector_missing(struct raft_log_reader *r, uint64_t at, uint64_t len, bool *missing);

struct raft_log_rest {
    bool dirty;           /* it has something else than zeros */
    bool has_later_write; /* then `mark` is that write's, and `at` the offset of its state record */
    struct state_mark mark;
    uint64_t at;
};
/* Searches the segment from `at` on for a write that was issued when one after write `number` was durable. That proves
 * a bad frame at `at` to be corrupt, and not torn: rule (a) of raft_log.h. */
MUST_CHECK err_t raft_log_scan_rest(struct raft_log_reader *r, uint64_t at, uint64_t number, struct raft_log_rest *out);

/* Entries on their way to a caller: their data is copied into one buffer that may still move. */
struct raft_log_entries {
    /* data.data is an offset into `storage` until raft_log_entries_settle() */
    struct raft_log_entry *items;
    size_t count, cap;
    struct buf storage;
};
/* copies the data */
void raft_log_entries_add(struct raft_log_entries *e, const struct raft_log_entry *entry);
void raft_log_entries_push(struct raft_log_entries *e,
                           /* its data is in `storage` already */
                           const struct raft_log_entry *entry);
void raft_log_entries_settle(struct raft_log_entries *e);

#endif
