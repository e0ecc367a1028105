#include "server/net/grpc/grpc_loop.h"

#include <assert.h>

#include "base/mem.h"
#include "server/net/grpc/grpc_private.h"
#include "server/net/grpc/h2.h"

enum { CALLS_MAX = 131072 }; /* open at once on all loops; one that waits costs 1 KiB here and in nghttp2 */

static_assert((int)GRPC_QUEUE_HIGH == (int)CONN_QUEUE_HIGH && (int)GRPC_QUEUE_LOW == (int)CONN_QUEUE_LOW,
              "handlers apply the same marks to streams of HTTP/1");

static void free_loop(struct runtime_part *part)
{
    struct grpc_loop *g = LIST_ENTRY(part, struct grpc_loop, part);

    h2_loop_deinit(g);
    grpc_calls_free(g);
    if (g->inside != NULL)
        client_account_close(g->inside);
    mem_free(g->method_stats);
    mem_free(g);
}

static const struct runtime_part_ops loop_ops = {.free = free_loop};

const struct grpc_loop *grpc_loop_find(const struct runtime *r)
{
    const struct runtime_part *part = runtime_find_part(r, &loop_ops);

    return part == NULL ? NULL : LIST_ENTRY(part, const struct grpc_loop, part);
}

struct grpc_loop *grpc_loop_of(struct runtime *r)
{
    struct runtime_part *part = runtime_find_part(r, &loop_ops);
    struct grpc_loop *g;

    if (part != NULL)
        return LIST_ENTRY(part, struct grpc_loop, part);
    (void)conn_loop_of(r); /* first, so that waiting calls get released memory before new requests do */
    g = mem_zalloc(sizeof *g);
    g->r = r;
    g->calls_max = CALLS_MAX / (r->options.loops == 0 ? 1 : r->options.loops);
    h2_loop_init(g);
    grpc_waits_init(g);
    runtime_add_part(r, &g->part, &loop_ops);
    return g;
}

void grpc_loop_share_methods(struct grpc_loop *g, const struct grpc_options *o)
{
    if (g->methods == NULL) {
        g->methods = o->methods;
        g->method_count = o->method_count;
        g->method_stats = mem_zalloc(o->method_count * sizeof *g->method_stats);
    }
    assert(g->methods == o->methods && g->method_count == o->method_count);
}
