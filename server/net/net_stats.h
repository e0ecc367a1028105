/* net_stats -- the counters of one runtime's connections and gRPC calls. */
#ifndef ORLOP_SERVER_NET_NET_STATS_H
#define ORLOP_SERVER_NET_NET_STATS_H

#include "server/net/grpc/grpc.h"
#include "server/net/loop/runtime.h"

struct net_stats {
    uint64_t client_received_bytes, client_sent_bytes, connections;
};
void runtime_net_stats(const struct runtime *r, struct net_stats *out); /* any thread */
/* Per method in the order of grpc_options.methods, summed over listeners. Unknown methods are not counted. */
const struct grpc_method_stats *runtime_grpc_stats(const struct runtime *r, size_t *count);
/* Adds the counters of `r` to `sum`, which has one element for each method. Any thread. */
void runtime_add_grpc_stats(const struct runtime *r, struct grpc_method_stats *sum);

#endif
