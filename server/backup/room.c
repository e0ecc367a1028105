#include "server/backup/room.h"

#include "base/min.h"

enum { STEP_BYTES_MAX = 2 * BACKUP_SEGMENT_BYTES }; /* the tables may store a value twice */

static uint64_t free_bytes(const struct backup_restore *r)
{
    uint64_t bytes;

    return r->place->disk->ops->free_bytes(r->place->disk, &bytes) == OK ? bytes : UINT64_MAX;
}

/* A replay makes garbage faster than the tables' background work removes it. */
static void return_garbage(const struct backup_restore *r)
{
    struct kv_store_status status;

    kv_store_status(r->store, &status);
    r->tables->ops->settle(r->tables, &(struct kv_sizes){.history_bytes = (uint64_t)status.db_bytes,
                                                         .latest_value_bytes = (uint64_t)status.latest_value_bytes,
                                                         .disk_is_full = true});
}

/* Only a flush shows how much space the write buffers take. So near the limit, each segment is flushed. */
err_t backup_room_check(const struct backup_restore *r, bool goes_on)
{
    const struct kv_backend_ops *ops = r->tables->ops;
    const uint64_t before = r->reserve_bytes == 0 || ops->space_needs == NULL ? UINT64_MAX : free_bytes(r);
    uint64_t step_bytes;
    err_t err;

    if (before == UINT64_MAX || before >= r->reserve_bytes + ops->space_needs(r->tables).margin_bytes + STEP_BYTES_MAX)
        return OK;
    err = kv_store_flush(r->store);
    if (err != OK)
        return err;
    step_bytes = goes_on ? min_u64(sub_or_zero(before, free_bytes(r)), STEP_BYTES_MAX) : 0;
    return_garbage(r);
    return free_bytes(r) >= r->reserve_bytes + step_bytes ? OK : ERR_NO_SPACE;
}
