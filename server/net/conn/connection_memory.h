/* connection_memory -- how much of the memory budget connections may use.
 *
 * A Kubernetes API server opens one connection for each resource type, so a small cluster has many connections and little
 * else. Beyond a guaranteed amount, connections therefore take the memory that the process does not use, as its resident
 * size shows. When that memory is needed elsewhere, open connections stay, and a new one must replace an idle one. */
#ifndef ORLOP_SERVER_NET_CONN_CONNECTION_MEMORY_H
#define ORLOP_SERVER_NET_CONN_CONNECTION_MEMORY_H

#include "base/memory_account.h"

struct connection_memory { /* set the first three, and zero the rest */
    int64_t guaranteed_bytes, budget_bytes;
    uint64_t (*resident_bytes)(void); /* of the process; 0: unknown */
    struct memory_account account;    /* charged by all loops */
    uint64_t measured_ms;
    uint64_t peak_bytes, peak_ms; /* the highest recent charge */
};

/* Both on the loop that accepts connections. */
int64_t connection_memory_limit(struct connection_memory *m, uint64_t now_ms);
/* Whether the limit, plus `extra_bytes`, is reached. */
bool connection_memory_is_full(struct connection_memory *m, uint64_t now_ms, int64_t extra_bytes);

#endif
