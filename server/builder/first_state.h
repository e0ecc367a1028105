/* first_state -- turns a restored store into the first state of a new cluster, without rewriting its records.
 *
 * The result has the same hashes as one that went through a snapshot file (struct etcd_db_load_options). */
#ifndef ORLOP_SERVER_BUILDER_FIRST_STATE_H
#define ORLOP_SERVER_BUILDER_FIRST_STATE_H

#include "server/apply/bootstrap.h"
#include "server/builder/access.h"

struct first_state {
    const struct bootstrap *cluster;
    uint64_t source_cluster;     /* 0: the store is new and empty */
    int64_t bump;                /* > 0: the revision is raised by this, and all history is compacted */
    bool leader_rises;           /* as in struct kv_origin */
    const struct access *access; /* replaces that of the store; may be NULL */
    uint64_t dropped_keys;       /* out */
};

/* The result is durable. Afterwards the store can only be closed. */
MUST_CHECK err_t first_state_write(struct kv_store *store, struct first_state *f);

#endif
