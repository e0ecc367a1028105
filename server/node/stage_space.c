/* The stage's use of disk_space.h: it tells other threads the level, and decides what may be written on a full disk.
 * It also keeps track of the passing errors, of which a lack of space is one. */
#include "server/node/stage_private.h"

enum {
    LOOK_EVERY_NS = 10 * 1000 * 1000,
    /* Of stage_space_wants_flush(), so that a trickle of writes makes few files */
    FLUSH_BYTES_MIN = 4 << 20,
    FLUSH_AGE_MS = 2000,
};

static bool lacks_space(const struct stage *s)
{
    for (enum stage_step step = 0; step < STEP_COUNT; step++)
        if (atomic_load_explicit(&s->shortages[step], memory_order_relaxed) == ERR_NO_SPACE)
            return true;
    return false;
}

static err_t other_shortage(const struct stage *s)
{
    for (enum stage_step step = 0; step < STEP_COUNT; step++) {
        const err_t err = atomic_load_explicit(&s->shortages[step], memory_order_relaxed);

        if (err != OK && err != ERR_NO_SPACE)
            return err;
    }
    return OK;
}

void stage_note_attempt(struct stage *s, enum stage_step step, err_t err)
{
    const err_t shortage = err_passes(err) ? err : OK;

    if (atomic_load_explicit(&s->shortages[step], memory_order_relaxed) != shortage)
        s->shortages[step] = shortage;
}

static enum disk_level level_of(const struct stage *s)
{
    if (s->space.forbids_flush || lacks_space(s))
        return DISK_BLOCKED;
    switch ((enum disk_space_level)s->space.level) {
    case DISK_SPACE_OK:
        return DISK_HAS_ROOM;
    case DISK_SPACE_FULL:
        return DISK_FULL;
    default:
        return DISK_EXHAUSTED;
    }
}

struct disk_state stage_disk(const struct stage *s)
{
    return (struct disk_state){.level = level_of(s),
                               .shortage = other_shortage(s),
                               .holds_batch = s->shortages[STEP_BATCH] != OK,
                               .usable_bytes = s->space.usable_bytes,
                               .room_bytes = s->space.room_bytes,
                               .margin_bytes = s->space.margin_bytes,
                               .shortfall_bytes = s->space.shortfall_bytes};
}

static void set_level(struct stage *s, enum disk_space_level level)
{
    if (s->space.level == level)
        return;
    s->space.level = level;
    if (level == DISK_SPACE_EXHAUSTED)
        log_warn0(s->o.logger, "no space left on the disk of the data directory or of --wal-dir: rejecting writes "
                               "unless a quorum of other "
                               "members has room, still serving reads");
    else if (level == DISK_SPACE_FULL)
        log_warn(
            s->o.logger,
            "the disk of the data directory is full: rejecting puts unless a quorum of other members has room, still "
            "accepting deletes",
            F_UINT("free-bytes", s->o.space->free_bytes), F_UINT("bytes-to-free", s->space.shortfall_bytes));
    else
        log_info0(s->o.logger, "disk space is available again: accepting writes");
}

static void publish(struct stage *s)
{
    s->space.usable_bytes = disk_space_usable(s->o.space);
    s->space.room_bytes = disk_space_room(s->o.space);
    s->space.margin_bytes = s->o.space->margin;
    s->space.shortfall_bytes = disk_space_shortfall(s->o.space);
    set_level(s, s->o.space->level);
    s->space.forbids_flush = !stage_space_allows_flush(s);
}

static struct kv_space_needs needs_of(const struct stage *s)
{
    struct kv_backend *const tables = s->o.tables;

    return tables->ops->space_needs == NULL ? (struct kv_space_needs){0} : tables->ops->space_needs(tables);
}

static uint64_t margin_bytes(void *ctx)
{
    return needs_of(ctx).margin_bytes;
}

/* It measures at once. Otherwise each restart would let puts take some of the margin. */
void stage_space_init(struct stage *s)
{
    s->space.usable_bytes = s->space.room_bytes = UINT64_MAX;
    if (s->o.space == NULL)
        return;
    s->o.space->margin_bytes = margin_bytes;
    s->o.space->ctx = s;
    disk_space_measure(s->o.space);
    publish(s);
}

static void note_no_space(struct stage *s)
{
    if (s->o.space == NULL) {
        set_level(s, DISK_SPACE_EXHAUSTED);
        return;
    }
    disk_space_hit(s->o.space);
    publish(s);
}

/* Writes and other programs can fill a disk between two rounds of maintenance. */
void stage_space_look(struct stage *s)
{
    const uint64_t now = stage_now_ns(s);

    if (lacks_space(s))
        note_no_space(s);
    if (s->o.space == NULL || (now != 0 && now - s->looked_ns < LOOK_EVERY_NS))
        return;
    s->looked_ns = now;
    disk_space_look(s->o.space);
    publish(s);
}

void stage_space_tend(struct stage *s)
{
    if (lacks_space(s))
        return;
    if (s->o.space == NULL) {
        set_level(s, DISK_SPACE_OK);
        return;
    }
    disk_space_tend(s->o.space);
    publish(s);
}

/* Each flush that fails leaves RocksDB with one more partial file. But without any, no space would ever return. */
bool stage_space_allows_flush(const struct stage *s)
{
    const struct disk_space *const space = s->o.space;

    return space == NULL || space->free_bytes >= space->low_bytes ||
           space->free_bytes >= space->low_bytes / 4 + needs_of(s).unflushed_bytes;
}

/* Unflushed writes count twice, in the WAL and in the margin, and their files may be compressed. */
bool stage_space_wants_flush(const struct stage *s, uint64_t unflushed_ms)
{
    return raft_log_live_bytes(s->o.log) > s->space.room_bytes &&
           (unflushed_ms >= FLUSH_AGE_MS || needs_of(s).unflushed_bytes >= FLUSH_BYTES_MIN);
}
