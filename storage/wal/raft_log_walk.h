/* raft_log_walk -- reads a log in etcd's format from its first segment to its last, and changes
 * nothing.
 *
 * For logs that are no part of a running member: etcd's own, to be imported, and ours, to be
 * checked. Recovery (raft_log.h) reads ours much more strictly, because its state records allow
 * that, and settles what it finds.
 *
 * Records come in the order they were written: an entry replaces an earlier one of its index and
 * all behind it. The end is the end of the last segment, or a torn write there; anything else that
 * cannot be read is damage. */
#ifndef ORLOP_STORAGE_RAFT_LOG_WALK_H
#define ORLOP_STORAGE_RAFT_LOG_WALK_H

#include "storage/wal/raft_log.h"

struct raft_log_walk;

struct raft_log_item {
    enum { LOG_ITEM_ENTRY, LOG_ITEM_STATE, LOG_ITEM_SNAPSHOT } kind;
    union {
        struct raft_log_entry entry; /* borrows until the next call */
        struct raft_hard_state state;
        struct raft_log_snapshot snapshot;
    };
};

/* `dir` and the disk are borrowed. ERR_NOT_FOUND: there is no log. */
MUST_CHECK err_t raft_log_walk_new(struct disk *disk, const char *dir, struct raft_log_walk **out);
void raft_log_walk_free(struct raft_log_walk *w); /* NULL is fine */
/* ERR_NOT_FOUND: the end. Otherwise raft_log_walk_report() says what is wrong, with file and
 * offset. */
MUST_CHECK err_t raft_log_walk_next(struct raft_log_walk *w, struct raft_log_item *out);
const char *raft_log_walk_report(const struct raft_log_walk *w);
/* After the end: whether the last segment lacks the zeros with which etcd preallocates it. */
bool raft_log_walk_is_short(const struct raft_log_walk *w);
/* Whose log it is: known once there was a record. */
void raft_log_walk_ids(const struct raft_log_walk *w, uint64_t *member_id, uint64_t *cluster_id);
/* in segments' bytes */
void raft_log_walk_progress(const struct raft_log_walk *w, uint64_t *done, uint64_t *total);

#endif
