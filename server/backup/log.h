/* backup_log -- a stretch of the raft log as one object of a backup, with the times that entries do
 * not carry.
 *
 *   "orloplog"            8 bytes
 *   records               { index u64, term or time u64, revision u64, type u32, length u32 }, then that many bytes
 *   SHA-256 of all above  32 bytes
 *
 * Little-endian. A mark is a record that says: at this time (unix, milliseconds) the entry `index`
 * was the newest applied one, and `revision` the newest revision. A mark whose index and time are
 * UINT64_MAX, which older releases pass over, holds the leader's minimum lease TTL instead of a
 * revision: it decides what the following lease grants store. */
#ifndef ORLOP_SERVER_BACKUP_LOG_H
#define ORLOP_SERVER_BACKUP_LOG_H

#include "base/buf.h"
#include "base/err.h"
#include "storage/wal/raft_log.h"

#define BACKUP_LOG_MARK UINT32_MAX /* in entry.type */

struct backup_mark {
    uint64_t unix_ms, index;
    int64_t revision;
};

void backup_log_begin(struct buf *b);
void backup_log_add(struct buf *b, const struct raft_log_entry *e);
void backup_log_add_mark(struct buf *b, const struct backup_mark *m);
void backup_log_add_lease_min_ttl(struct buf *b, int64_t seconds);
void backup_log_end(struct buf *b); /* 32 more bytes: cut them off to go on adding */
enum { BACKUP_LOG_END_BYTES = 32 };
/* Of one with the entries [first, last]; none when first > last. */
uint64_t backup_log_bytes_min(uint64_t first, uint64_t last);

struct backup_log_item {
    bool is_mark;
    struct raft_log_entry entry; /* borrows from the object */
    struct backup_mark mark;
    bool is_setting; /* neither entry nor mark */
    int64_t lease_min_ttl;
};
/* Checks the whole object; *rest is then what backup_log_next() takes from. ERR_CORRUPT. */
MUST_CHECK err_t backup_log_open(struct bytes object, struct bytes *rest);
/* ERR_NOT_FOUND: the end. ERR_CORRUPT. */
MUST_CHECK err_t backup_log_next(struct bytes *rest, struct backup_log_item *out);

/* Tells an entry from any other one of its index: a request carries an id that no other cluster
 * makes. 0: it holds none, and tells nothing. */
uint64_t backup_entry_hash(const struct raft_log_entry *e);

#endif
