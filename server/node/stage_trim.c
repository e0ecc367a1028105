/* Trims the WAL up to what the database has flushed, and what no follower or backup still needs. */
#include "base/failpoint.h"
#include "base/min.h"
#include "server/etcd/v2_members.h"
#include "server/node/stage_private.h"

enum {
    /* Of upload_hold_yields() */
    UPLOAD_HEADROOM_BYTES_MIN = 256 << 20,
    UPLOAD_HEADROOM_BYTES_MAX = 512 << 20,
    /* Of wal_bytes_max() */
    CATCHUP_BYTES_MIN = 4 << 20,
    CATCHUP_FREE_PART = 4,
};

static err_t write_snapshot_record(struct stage *s, const struct stage_trim *t)
{
    const struct applied_run *const state = t->state;
    struct raft_log_snapshot record = {.index = t->index, .term = t->term};
    struct buf json = {0};
    err_t err;

    record.conf.voter_count = state->conf.voter_count;
    record.conf.learner_count = state->conf.learner_count;
    memcpy(record.conf.voters, state->conf.voters, sizeof state->conf.voters);
    memcpy(record.conf.learners, state->conf.learners, sizeof state->conf.learners);
    v2_members_encode(state->cluster, &json);
    err = snap_file_write(s->o.disk, s->o.snap_dir, &record, buf_bytes(&json));
    buf_deinit(&json);
    if (err != OK)
        return err;
    err = stage_record_snapshot(s, &record);
    if (err == OK)
        log_info(s->o.logger, "saved snapshot to disk", F_UINT("snapshot-index", t->index));
    return err;
}

/* UINT64_MAX if the entries that this holder needs are more than its limit. */
static uint64_t hold_of(const struct stage *s, enum stage_holder who, uint64_t extra_bytes)
{
    const uint64_t hold = atomic_load_explicit(&s->holds[who], memory_order_relaxed);
    struct raft_log_stats stats;
    uint64_t held_bytes;

    raft_log_stats(s->o.log, &stats);
    held_bytes = stats.live_bytes - raft_log_trimmable_bytes(s->o.log, hold);
    return held_bytes <= STAGE_HOLD_SEGMENTS * stats.segment_bytes_max + extra_bytes ? hold : UINT64_MAX;
}

/* On a link that is faster than the writes, less than a snapshot's size is written during its transfer. */
static uint64_t follower_hold(const struct stage *s, const struct stage_trim *t)
{
    return stage_disk(s).level >= DISK_FULL ? UINT64_MAX : hold_of(s, STAGE_HOLD_FOLLOWER, t->db_bytes);
}

/* Beyond the margin of the database, which is usually on the same disk. */
static uint64_t free_bytes(const struct stage *s)
{
    return sub_or_zero(raft_log_free_bytes(s->o.log), stage_disk(s).margin_bytes);
}

static uint64_t wal_bytes_max(const struct stage *s)
{
    return max_u64(CATCHUP_BYTES_MIN, free_bytes(s) / CATCHUP_FREE_PART);
}

static bool is_short_of_space(const struct stage *s)
{
    return raft_log_live_bytes(s->o.log) > wal_bytes_max(s);
}

/* Every member has this hold, so an outage of the target would fill all their disks at once. The headroom is at least
 * 128 MiB more than the free space at which node_quota.c compacts history. A small volume never has that
 * much, so the WAL may still take its part of what is free. */
static bool upload_hold_yields(const struct stage *s, const struct stage_trim *t)
{
    if (hold_of(s, STAGE_HOLD_UPLOAD, 0) >= hold_of(s, STAGE_HOLD_BACKUP, 0))
        return false; /* it costs no space */
    return free_bytes(s) < min_u64(UPLOAD_HEADROOM_BYTES_MIN + t->db_bytes, UPLOAD_HEADROOM_BYTES_MAX) &&
           is_short_of_space(s);
}

/* A member that joins later gets a snapshot, and follower_hold() keeps the entries after it. */
static uint64_t catchup_entries(const struct stage *s, const struct stage_trim *t)
{
    const bool is_alone = t->state != NULL && t->state->conf.voter_count + t->state->conf.learner_count == 1;

    return is_alone && s->o.limits.catchup_needs_peers ? 0 : s->o.limits.catchup_entries;
}

/* Deleting keys does not free the entries for slow followers. So their size is limited, and more so on a disk with little
 * space. */
static uint64_t catchup_index(const struct stage *s, const struct stage_trim *t)
{
    const uint64_t flushed = raft_log_trimmable_bytes(s->o.log, t->index);
    const uint64_t over_disk = sub_or_zero(raft_log_live_bytes(s->o.log), wal_bytes_max(s));
    const uint64_t over_limit = sub_or_zero(flushed, s->o.limits.catchup_bytes_max ?: UINT64_MAX);
    const uint64_t wanted = max_u64(min_u64(over_disk, flushed), over_limit);
    uint64_t kept = min_u64(t->index, catchup_entries(s, t));

    while (raft_log_trimmable_bytes(s->o.log, t->index - kept) < wanted)
        kept /= 2;
    return t->index - kept;
}

/* Entries up to this one are needed neither for recovery, nor by a slow follower, nor by the backup. */
static uint64_t trim_index(const struct stage *s, const struct stage_trim *t)
{
    const uint64_t upload = upload_hold_yields(s, t) ? UINT64_MAX : hold_of(s, STAGE_HOLD_UPLOAD, 0);
    const uint64_t hold = min_u64(min_u64(hold_of(s, STAGE_HOLD_BACKUP, 0), upload), follower_hold(s, t));

    return min_u64(hold, catchup_index(s, t));
}

static bool is_trim_due(const struct stage *s, const struct stage_trim *t, uint64_t index)
{
    const struct stage_limits *const limits = &s->o.limits;
    const uint64_t bytes = raft_log_trimmable_bytes(s->o.log, index);

    if (t->index >= s->wal.snapshot_index + limits->snapshot_count)
        return true;
    if (t->index <= s->wal.snapshot_index || bytes == 0)
        return false;
    return (limits->trim_bytes != 0 && bytes >= limits->trim_bytes) || is_short_of_space(s);
}

static err_t trim(struct stage *s, const struct stage_trim *t)
{
    const uint64_t index = t->state == NULL ? 0 : trim_index(s, t);
    err_t err;

    if (t->state == NULL || !is_trim_due(s, t, index))
        return OK;
    err = write_snapshot_record(s, t);
    if (err != OK || (index == 0 && t->index <= s->o.limits.catchup_entries))
        return err;
    err = raft_log_trim(s->o.log, index);
    FAILPOINT(afterWALTrim);
    return err;
}

/* What an earlier snapshot record covers can go without a flush or a new record, which both need space. */
static err_t trim_yielded(struct stage *s, const struct stage_trim *t)
{
    const uint64_t index = is_short_of_space(s) ? min_u64(trim_index(s, t), s->wal.snapshot_index) : 0;

    return raft_log_trimmable_bytes(s->o.log, index) > 0 ? raft_log_trim(s->o.log, index) : OK;
}

err_t stage_trim_wal(struct stage *s, const struct stage_trim *t)
{
    if (s->wal.restored)
        return OK;
    return trim_yielded(s, t) ?: trim(s, t);
}

bool stage_trim_may_be_due(const struct stage *s, const struct stage_trim *t)
{
    return t->state != NULL || raft_log_live_bytes(s->o.log) > stage_disk(s).room_bytes ||
           s->holds[STAGE_HOLD_UPLOAD] < s->holds[STAGE_HOLD_BACKUP];
}
