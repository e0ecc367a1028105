#include "server/net/net_stats.h"

#include "server/net/conn/conn.h"
#include "server/net/grpc/grpc_loop.h"

/* A loop that has never served gRPC has no methods. */
static const struct grpc_loop *calls_of(const struct runtime *r)
{
    static const struct grpc_loop none;
    const struct grpc_loop *g = grpc_loop_find(r);

    return g == NULL ? &none : g;
}

void runtime_net_stats(const struct runtime *r, struct net_stats *out)
{
    const struct conn_loop *conns = conn_loop_find(r);
    const struct grpc_loop *g = calls_of(r);

    *out = (struct net_stats){.connections = conns == NULL ? 0 : conns->connections};
    for (size_t i = 0; i < g->method_count; i++) {
        out->client_received_bytes += __atomic_load_n(&g->method_stats[i].received_bytes, __ATOMIC_RELAXED);
        out->client_sent_bytes += __atomic_load_n(&g->method_stats[i].sent_bytes, __ATOMIC_RELAXED);
    }
}

const struct grpc_method_stats *runtime_grpc_stats(const struct runtime *r, size_t *count)
{
    const struct grpc_loop *g = calls_of(r);

    *count = g->method_count;
    return g->method_stats;
}

void runtime_add_grpc_stats(const struct runtime *r, struct grpc_method_stats *sum)
{
    enum { COUNTS = offsetof(struct grpc_method_stats, seconds_sum) / sizeof(uint64_t) };
    const struct grpc_loop *g = calls_of(r);

    for (size_t i = 0; i < g->method_count; i++) {
        const uint64_t *from = &g->method_stats[i].started;
        uint64_t *to = &sum[i].started;
        double seconds;

        for (size_t j = 0; j < COUNTS; j++)
            to[j] += __atomic_load_n(&from[j], __ATOMIC_RELAXED);
        __atomic_load(&g->method_stats[i].seconds_sum, &seconds, __ATOMIC_RELAXED);
        sum[i].seconds_sum += seconds;
    }
}
