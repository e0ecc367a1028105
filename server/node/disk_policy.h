/* disk_policy -- what a member does when disk space is short: which writes it admits, whether it is ready, and whether it
 * sends its clients away. Pure.
 *
 * A full disk takes deletes, but a delete first needs space: it adds a tombstone for each key, and only a compaction
 * removes both. With small values the tombstones are as large as the data. So deletes get only a part of the free space
 * between two compactions, and the rest stays for the compaction.
 *
 * In a cluster, a full member stores the other members' puts all the same. So while a quorum without it has room, it
 * passes its own clients' writes on too. Once it is blocked it may be unable to apply them, and so to respond. It then
 * sends its clients away, because etcd's client takes its connections in turn, and repeats no refused put. */
#ifndef ORLOP_SERVER_NODE_DISK_POLICY_H
#define ORLOP_SERVER_NODE_DISK_POLICY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "base/status.h"

enum disk_level { /* each includes those above it */
                  DISK_HAS_ROOM,
                  DISK_FULL,      /* only the margin of disk_space.h is left */
                  DISK_EXHAUSTED, /* the margin is gone too */
                  DISK_BLOCKED,   /* a write has found no space, or a flush would not fit */
};

/* As the stage publishes it. */
struct disk_state {
    enum disk_level level;
    err_t shortage;   /* a passing error other than ERR_NO_SPACE that has not passed; or OK */
    bool holds_batch; /* applying waits for space, or for the shortage to end */
    uint64_t usable_bytes, room_bytes, margin_bytes, shortfall_bytes; /* as in disk_space.h */
};

/* Otherwise the stage may have to hold a write. */
static inline bool disk_takes_writes(struct disk_state d)
{
    return d.level < DISK_EXHAUSTED && d.shortage == OK;
}

/* Can the voters whose disks are not full store writes? */
enum others_room {
    OTHERS_LACK_ROOM, /* they are no quorum, so puts would take the margins of the full ones */
    OTHERS_ARE_ASKED, /* this member has just become full, and their first answers are on the way */
    OTHERS_HAVE_ROOM,
};

struct disk_facts {
    struct disk_state disk;
    enum others_room others;
    uint64_t tombstone_bytes; /* that deletes have added on a full disk since the last compaction */
    bool outruns_disk;        /* it applies entries ahead of its WAL */
    bool cannot_read;         /* it has no leader, or is stalled */
    bool lacks_entries;       /* the leader has committed entries that its log lacks */
    bool sent_clients_away;   /* the last verdict */
};

struct disk_write {
    bool adds_data;                /* a key or a lease */
    size_t bytes, in_flight_bytes; /* its own, and those of the writes before it */
};

struct disk_verdict {
    enum status status; /* of the write */
    enum {
        DISK_READY,
        DISK_IMPAIRED, /* not ready if the other members are sound (node_readiness.h) */
        DISK_NOT_READY,
    } readiness;
    bool sends_clients_away;
};

/* Only the status depends on `write`. */
struct disk_verdict disk_policy_judge(const struct disk_facts *f, struct disk_write write);

#endif
