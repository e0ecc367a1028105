#include "server/backup/replay.h"

/* A segment's first record gives the minimum lease TTL. The logs of older releases lack it, and get that of the default
 * election timeout. */
enum { DEFAULT_MIN_TTL = 2 };

static err_t open_applier(struct backup_replay *p, int64_t lease_min_ttl)
{
    const struct applier_options o = {.store = p->store,
                                      .cluster_id = p->cluster,
                                      .quota_bytes = INT64_MAX,
                                      .lease_min_ttl = lease_min_ttl,
                                      .max_learners = 1,
                                      .replay_index = UINT64_MAX,
                                      .run_bytes_max = p->run_bytes_max};
    struct applied_run *first = NULL;
    err_t err;

    backup_replay_close(p);
    p->lease_min_ttl = lease_min_ttl;
    err = applier_open(&o, &p->applier, &first);
    applied_run_free(first);
    return err;
}

err_t backup_replay_open(struct backup_replay *p)
{
    return open_applier(p, DEFAULT_MIN_TTL);
}

void backup_replay_close(struct backup_replay *p)
{
    applier_close(p->applier);
    p->applier = NULL;
}

err_t backup_replay_apply(struct backup_replay *p)
{
    const size_t count = p->count;

    p->count = 0;
    return applier_run_all(p->applier, p->batch, count, p->report, p->report_size);
}

err_t backup_replay_add(struct backup_replay *p, const struct raft_log_entry *e, uint64_t index)
{
    p->batch[p->count++] =
        (struct raft_entry){.term = e->term, .index = index, .type = (enum raft_entry_type)e->type, .data = e->data};
    return p->count == BACKUP_REPLAY_BATCH ? backup_replay_apply(p) : OK;
}

/* It is the first record of a segment, so no entry waits in the batch. */
static err_t take_setting(struct backup_replay *p, int64_t lease_min_ttl)
{
    return lease_min_ttl != p->lease_min_ttl && lease_min_ttl >= 0 && lease_min_ttl <= INT32_MAX
               ? open_applier(p, lease_min_ttl)
               : OK;
}

err_t backup_replay_log(struct backup_replay *p, struct bytes records,
                        err_t (*each)(void *ctx, const struct backup_log_item *item), void *ctx)
{
    struct backup_log_item item;
    err_t err = OK;

    while (err == OK && (err = backup_log_next(&records, &item)) == OK)
        err = item.is_setting ? take_setting(p, item.lease_min_ttl) : each(ctx, &item);
    return err == ERR_NOT_FOUND ? backup_replay_apply(p) : err;
}
