/* change_index -- the changes that the dashboard has read from the backup, in memory that all of its processes share.
 *
 * One process at a time, the reader, appends to it, and any may look at it. Its size is fixed: once it is full, it forgets
 * the oldest changes, and takes no older ones.
 *
 *        floor_ms        from_ms                          to_ms, last_revision
 *   ────────┼───────────────┼──────────── complete ─────────┼───────────────►
 *            being read                                       being read
 *
 * The locks are record locks, so those of a process end with it, however it ends. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_INDEX_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_INDEX_H

#include <stdalign.h>
#include <stdatomic.h>

#include "base/bytes.h"
#include "cmd/orlopctl/restore/undo/object.h"

enum { CHANGE_INDEX_BYTES = 64 << 20 }; /* about 270,000 changes of one field */

enum change_type { CHANGE_CREATED, CHANGE_CHANGED, CHANGE_DELETED, CHANGE_TYPE_COUNT };

/* Kubernetes deletes an object with finalizers or a grace period in several steps. The first sets its deletionTimestamp. */
enum change_step {
    CHANGE_STEP_NONE,
    CHANGE_BEGINS_DELETION,
    CHANGE_CONTINUES_DELETION, /* or ends it */
    CHANGE_DELETES_AT_ONCE,
    CHANGE_STEP_UNKNOWN, /* the object cannot be read */
};

struct change {
    uint64_t unix_ms;
    int64_t revision;
    int64_t update_revision; /* of the key's previous write; 0: there is none, or it created the key */
    enum change_type type;
    enum change_step step;
    bool is_expiry;
    size_t prefix_len; /* of its cluster, in `key`; 0: it is no Kubernetes object */
    struct bytes key;
    struct bytes details; /* JSON members, from change_summary.h */
};

static inline struct object_name change_object_name(const struct change *c)
{
    return c->prefix_len == 0 ? (struct object_name){0} : object_name_of(bytes_of(c->key.data, c->prefix_len), c->key);
}

struct change_notes {   /* each has a message per line */
    char periods[1024]; /* what the backup lacks of the times that were read */
    char target[1024];  /* the warnings of the last run about the backup */
    char problem[256];  /* why the last run may have missed the newest changes */
};

struct change_index {
    int lock_fd;
    int errors_fd; /* the reader's standard error */
    size_t bytes_max;
    _Atomic size_t used_bytes;
    _Atomic uint64_t floor_ms, from_ms, to_ms; /* 0: none */
    _Atomic int64_t last_revision;

    /* From the page. */
    _Atomic uint64_t wanted_from_ms;
    _Atomic uint64_t seen_ms; /* the monotonic time of its last request */
    atomic_bool is_cancelled;

    /* From the reader. */
    atomic_bool has_begun, is_done; /* its last run */
    atomic_bool has_oldest;         /* the backup begins at `from_ms` */
    _Atomic uint64_t reading_from_ms, reading_to_ms, reached_ms;
    struct change_notes notes; /* under CHANGE_LOCK_DATA */

    alignas(struct change) uint8_t records[];
};

enum change_lock {
    CHANGE_LOCK_READER,
    CHANGE_LOCK_NEXT_READER,
    CHANGE_LOCK_DATA, /* for all but appending */
};

struct change_index *change_index_new(size_t bytes_max); /* for the life of the process; NULL: see errno */
bool change_index_lock(struct change_index *x, enum change_lock lock, bool waits);
void change_index_unlock(struct change_index *x, enum change_lock lock);
bool change_index_is_read(const struct change_index *x); /* another process has one of the first two locks */

/* For the reader. These take the lock of the data themselves. */
void change_index_add(struct change_index *x, struct change change); /* copies */
void change_index_drop_incomplete(struct change_index *x);

/* The change after `previous`, in no order of time; NULL begins and ends. Hold the lock of the data meanwhile. */
const struct change *change_index_next(const struct change_index *x, const struct change *previous);
bool change_index_is_complete(const struct change_index *x, const struct change *change);

#endif
