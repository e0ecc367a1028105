#include "server/node/disk_policy.h"

#include "base/min.h"
#include "base/mutant.h"

enum {
    ROOM_PART = 4, /* for the writes in flight: a value may be in the WAL and in two column families */
    IN_FLIGHT_BYTES_MIN = 4 << 20,
    /* Of the free space that is left. A tombstone's key is stored three times, and the compaction writes it as often again.
     * RocksDB may rewrite all the older keys meanwhile. */
    TOMBSTONES_PART = 8,
    TOMBSTONE_BYTES_MIN = 1 << 20,
};

static bool tombstones_need_compaction(const struct disk_facts *f)
{
    return f->disk.level >= DISK_FULL && f->tombstone_bytes >= TOMBSTONE_BYTES_MIN &&
           f->tombstone_bytes > f->disk.usable_bytes / TOMBSTONES_PART;
}

/* The level rises only after writes have reached the disk, so those in flight must fit into the room that is left. */
static bool exceeds_room(const struct disk_facts *f, struct disk_write w)
{
    return w.adds_data && w.in_flight_bytes > 0 &&
           w.in_flight_bytes + w.bytes > max_u64(IN_FLIGHT_BYTES_MIN, f->disk.room_bytes / ROOM_PART);
}

/* A member that applies ahead of its WAL can respond to the writes of clients that are still moving. */
static bool can_respond(const struct disk_facts *f)
{
    return f->disk.level < DISK_BLOCKED || (f->outruns_disk && !f->disk.holds_batch);
}

static enum status admit_to_margin(const struct disk_facts *f, struct disk_write w)
{
    if (f->disk.level >= DISK_EXHAUSTED)
        return STATUS_NO_DISK_SPACE;
    if (!w.adds_data || MUTANT(PUTS_TAKE_MARGIN))
        return tombstones_need_compaction(f) ? STATUS_DISK_NEEDS_COMPACTION : STATUS_OK;
    return f->disk.level == DISK_FULL ? STATUS_DISK_FULL : STATUS_QUORUM_DISK_FULL;
}

static enum status admit(const struct disk_facts *f, struct disk_write w)
{
    if (f->disk.shortage != OK)
        return status_of_err(f->disk.shortage);
    if (f->others == OTHERS_LACK_ROOM)
        return admit_to_margin(f, w);
    if (!can_respond(f))
        return STATUS_DISK_FULL_USE_OTHERS;
    return exceeds_room(f, w) ? STATUS_TOO_MANY_REQUESTS : STATUS_OK;
}

/* The clients stay away until the disk is no longer full, so that a little free space does not move them back and forth.
 * They also wait until the member has caught up, because it may need a snapshot, which closes every connection. */
static bool sends_clients_away(const struct disk_facts *f)
{
    if (f->disk.level == DISK_HAS_ROOM)
        return f->sent_clients_away && f->lacks_entries;
    return (f->sent_clients_away || f->disk.level == DISK_BLOCKED) && f->others == OTHERS_HAVE_ROOM;
}

struct disk_verdict disk_policy_judge(const struct disk_facts *f, struct disk_write write)
{
    struct disk_verdict v = {.status = admit(f, write), .sends_clients_away = sends_clients_away(f)};

    /* A member that still has a leader and its clients serves reads. */
    if (v.sends_clients_away || (f->disk.level >= DISK_EXHAUSTED && f->cannot_read))
        v.readiness = DISK_NOT_READY;
    else if (f->disk.level >= DISK_FULL)
        v.readiness = DISK_IMPAIRED;
    return v;
}
