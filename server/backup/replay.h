/* backup_replay -- applies the logs of a route to a store, with the applier of a member. The caller picks the entries.
 *
 *   backup_replay_log() ──each entry and mark──► the caller ──backup_replay_add()──► a batch ──► the applier */
#ifndef ORLOP_SERVER_BACKUP_REPLAY_H
#define ORLOP_SERVER_BACKUP_REPLAY_H

#include "server/apply/applier.h"
#include "server/backup/log.h"

enum { BACKUP_REPLAY_BATCH = 1000 };

struct backup_replay { /* large; all but the first fields start zeroed */
    struct kv_store *store;
    uint64_t cluster;
    size_t run_bytes_max; /* as in struct applier_options */
    char *report;         /* gets the applier's errors */
    size_t report_size;

    struct applier *applier;
    int64_t lease_min_ttl; /* of the applier */
    struct raft_entry batch[BACKUP_REPLAY_BATCH];
    size_t count;
};

err_t backup_replay_open(struct backup_replay *p);
void backup_replay_close(struct backup_replay *p);
/* Passes the entries and marks of one segment (fetch.h) to `each`, and then applies the batch. */
err_t backup_replay_log(struct backup_replay *p, struct bytes records,
                        err_t (*each)(void *ctx, const struct backup_log_item *item), void *ctx);
/* Borrows the entry until its batch is applied, as a full one is here. The applier accepts no gap in `index`. */
err_t backup_replay_add(struct backup_replay *p, const struct raft_log_entry *e, uint64_t index);
err_t backup_replay_apply(struct backup_replay *p);

#endif
