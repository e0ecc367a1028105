/* backup_log -- a segment of the Raft log as one object of a backup, with the times that entries do not carry.
 *
 *   format 1   "orloplog", the records, SHA-256 of all that
 *   format 3   "orlopzip", format BE32, length of the records BE32, the records as a zlib stream, zero padding, SHA-256
 *              or "orloplz4" and the same with one LZ4 block
 *   a record   { index u64, term or time u64, revision u64, type u32, length u32 }, little-endian, then that many bytes
 *
 * Format 2 is the encryption of either (cipher.h). Format 3 is padded to backup_log_bytes_min(), because every release
 * takes a shorter object for a truncated one.
 *
 * A mark is a record that says: at this time (Unix milliseconds) the entry `index` was the newest applied one, and
 * `revision` the newest revision. The first record is a mark whose index and time are UINT64_MAX, which older releases
 * skip. It holds the leader's minimum lease TTL instead of a revision, which decides what the lease grants store. */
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

enum backup_log_format { BACKUP_LOG_PLAIN = 1, BACKUP_LOG_COMPRESSED = 3 };
enum {
    BACKUP_LOG_BYTES_MAX = 1 << 30, /* a segment is a few MiB, plus one entry of the largest request size */
    BACKUP_SEGMENT_BYTES = 4 << 20, /* a segment with so many bytes of records is complete */
};

/* Both append a record. */
void backup_log_add(struct buf *records, const struct raft_log_entry *e);
void backup_log_add_mark(struct buf *records, const struct backup_mark *m);

struct backup_log_content {
    enum backup_log_format format;
    int64_t lease_min_ttl;
    uint64_t first, last; /* of its entries */
    struct bytes records;
    bool quick; /* format 3 with LZ4, which takes a tenth of the CPU time and compresses less */
};
/* Compresses some 30 MB a second, so keep it off the event loop. */
void backup_log_encode(const struct backup_log_content *c, struct buf *out);
/* Of one with the entries [first, last]; none when first > last. */
uint64_t backup_log_bytes_min(uint64_t first, uint64_t last);

struct backup_log_item {
    bool is_mark;
    struct raft_log_entry entry; /* borrows from the object */
    struct backup_mark mark;
    bool is_setting; /* neither entry nor mark */
    int64_t lease_min_ttl;
};
/* Checks the whole object, and replaces `records` with what backup_log_next() takes from. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK err_t backup_log_decode(struct bytes object, struct buf *records);
/* ERR_NOT_FOUND: the end. ERR_CORRUPT. */
MUST_CHECK err_t backup_log_next(struct bytes *rest, struct backup_log_item *out);

/* Tells an entry from any other one of its index: a request carries an id that no other cluster
 * makes. 0: it holds none, and tells nothing. */
uint64_t backup_entry_hash(const struct raft_log_entry *e);

#endif
