/* raft_log_salvage -- reads what is intact of a WAL that recovery refuses (raft_log.h), and changes nothing.
 *
 * A record's checksum continues that of the record before it, so a bad frame breaks the chain. Reading resumes at the
 * next segment, or at the next state record, which has a checksum of its own (raft_log_frame.h). A block that the disk
 * cannot read counts as zeros.
 *
 * Invariants:
 *   1. The entries follow the database without a gap, and their terms do not decrease.
 *   2. A part that cannot be read may have replaced uncommitted entries before it. So the first entry after it counts only
 *      if its predecessor is committed, or has the same term. */
#ifndef ORLOP_STORAGE_RAFT_LOG_SALVAGE_H
#define ORLOP_STORAGE_RAFT_LOG_SALVAGE_H

#include "storage/wal/raft_log.h"

struct raft_log_salvaged {
    uint64_t member_id, cluster_id; /* 0: no segment's head is intact */
    uint64_t last_index, last_term; /* the highest that any intact record names, or the database's */
    struct raft_log_entry *entries; /* their data points into `storage` */
    size_t entry_count;
    struct buf storage;
};

/* `index` and `term` are those of the last entry that the database has applied. A missing directory has no entries. */
MUST_CHECK err_t raft_log_salvage(struct disk *d, const char *dir, uint64_t index, uint64_t term,
                                  struct raft_log_salvaged *out);
void raft_log_salvaged_deinit(struct raft_log_salvaged *s);

#endif
