/* auto_join -- the state of --auto-join that outlives a restart of the member inside its process.
 *
 * A member whose directory is empty, corrupt or removed starts without a node, and runs a joiner
 * (server_auto_join.h). Once that has decided, server_run() returns SERVER_RESTART, and the next server_start()
 * boots with the outcome. */
#ifndef ORLOP_SERVER_AUTO_JOIN_H
#define ORLOP_SERVER_AUTO_JOIN_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

struct data_dir;
struct joiner;

/* Data for a new cluster. The first two functions run on a pool thread. */
struct auto_join_source {
    /* True: `proposal` must be equal on all initial members; empty means an empty cluster. False: wait, and show `why`.
     * Called again every few seconds until the members agree. *cluster_id: see joiner_propose(). */
    bool (*propose)(void *ctx, struct buf *proposal, uint64_t *cluster_id, char *why, size_t why_size);
    /* After all have agreed on a proposal that is not empty: fills the open directory, the WAL last. It must keep the
     * incarnation and member/peers. */
    err_t (*restore)(void *ctx, struct bytes proposal, struct data_dir *dir, char *report, size_t report_size);
    /* When the member stops waiting, whatever the outcome. It runs on the main thread, and `dir` is still locked. */
    void (*abandon)(void *ctx, struct data_dir *dir);
    void *ctx;
};

struct auto_join {
    /* set by the host */
    const struct auto_join_source *source;            /* NULL: new clusters are empty */
    void (*notify)(void *ctx, const char *waits_for); /* on changes, and every 30 s; NULL text: the wait is over */
    void *ctx;
    /* the member's; zero at first */
    uint64_t nonce;
    bool has_served;
    uint64_t removed_id, removed_from; /* the member and cluster IDs of a directory that was found to be removed */
    struct joiner *decided;            /* for the next boot; NULL: none */
    uint64_t decided_incarnation;
    struct arena memory; /* what `decided` borrows */
};

void auto_join_forget(struct auto_join *a); /* frees the decision; also when the process ends */

#endif
