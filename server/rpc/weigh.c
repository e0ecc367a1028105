/* Writes that could need more memory than there is (server/apply/weight.h). Of nearly all the size of the store alone says that they do
 * not; the keys of the others are read by a thread of the pool first. */
#include "base/mem.h"
#include "server/apply/weight.h"
#include "server/rpc/caller.h"

struct weighing {
    struct rpc_server *server;
    struct arena arena;
    struct key_write write; /* without what is decoded */
    struct buf parts;       /* struct weight_part */
    uint64_t bytes, bytes_max;
};

static void walk(const struct key_write *w, const struct weight_walk *by)
{
    if (w->kind == REQUEST_TXN)
        weight_walk_txn(by, (const Etcdserverpb__TxnRequest *)w->decoded);
    else
        weight_walk_delete(by, (const Etcdserverpb__DeleteRangeRequest *)w->decoded);
}

static bool wants_prev_events(struct rpc_server *s)
{
    return watch_hub_demand(node_watch_hub(s->node)) == WATCH_EVENTS_WITH_PREV;
}

/* --- at a glance ----------------------------------------------------------------------------------------------- */

struct glance {
    struct rpc_server *server;
    uint64_t bytes;
};

static void add_bound(void *ctx, const struct weight_part *p)
{
    struct glance *const g = ctx;

    g->bytes += weight_bound(rpc_view(g->server), p, g->server->o.request_bytes_max);
}

bool weigh_is_light(struct rpc_server *s, const struct key_write *w)
{
    struct glance g = {.server = s};

    walk(w, &(struct weight_walk){.prev_events = wants_prev_events(s), .each = add_bound, .ctx = &g});
    return g.bytes <= s->o.write_bytes_max;
}

/* --- key by key ------------------------------------------------------------------------------------------------ */

static void keep_part(void *ctx, const struct weight_part *p)
{
    struct weighing *const w = ctx;
    struct weight_part kept = *p;

    kept.range = (struct kv_range){arena_copy(&w->arena, p->range.key), arena_copy(&w->arena, p->range.end)};
    buf_append(&w->parts, &kept, sizeof kept);
}

static void read_parts(struct rpc_offload *o)
{
    struct weighing *const w = o->ctx;
    struct weight_part p;

    for (size_t at = 0; at < w->parts.len && o->err == OK; at += sizeof p) {
        memcpy(&p, w->parts.data + at, sizeof p);
        o->err = weight_add(o->view, &p, w->bytes_max, &w->bytes);
    }
}

static void judge(struct rpc_offload *o)
{
    const struct weighing *const w = o->ctx;

    if (w->bytes > w->bytes_max)
        rpc_finish(o->call, STATUS_WRITE_TOO_LARGE);
    else
        rpc_propose(o->call, o->server, w->write.kind, w->write.message, w->write.cost, false);
}

static size_t held_bytes(const struct weighing *const w)
{
    return GRPC_CALL_BYTES + w->arena.bytes + w->parts.len;
}

static void weighing_free(void *ctx)
{
    struct weighing *const w = ctx;

    w->server->weighing_bytes -= held_bytes(w);
    arena_deinit(&w->arena);
    buf_deinit(&w->parts);
    mem_free(w);
}

void weigh_and_propose(struct grpc_call *call, struct rpc_server *s, const struct key_write *write)
{
    struct weight_walk by = {.prev_events = wants_prev_events(s), .each = keep_part};
    struct weighing *w;

    if (rpc_user(call, s, &by.user) != STATUS_OK) { /* who is refused, and how, is settled as for any write */
        rpc_propose(call, s, write->kind, write->message, write->cost, false);
        return;
    }
    if (s->weighing_bytes > s->o.weighing_bytes_max) {
        rpc_finish(call, STATUS_TOO_MANY_REQUESTS);
        return;
    }
    by.ctx = w = mem_zalloc(sizeof *w);
    w->server = s;
    w->write =
        (struct key_write){.kind = write->kind, .message = arena_copy(&w->arena, write->message), .cost = write->cost};
    w->bytes_max = s->o.write_bytes_max;
    walk(write, &by);
    s->weighing_bytes += held_bytes(w);
    rpc_offload(
        call, s,
        &(struct rpc_offload){
            .work = read_parts, .answer = judge, .view = kv_view_ref(rpc_view(s)), .ctx = w, .free = weighing_free});
}
