/* Ends long-lived calls that this member cannot serve, so that their clients go to another one. */
#include "server/rpc/rpc_private.h"

static bool wants_leader(const struct grpc_call *call)
{
    return bytes_eq(grpc_call_metadata(call, "hasleader"), BYTES_LIT("true"));
}

bool rpc_lacks_leader(const struct grpc_call *call, const struct rpc_server *s)
{
    return wants_leader(call) && !(rpc_on_io_loop(s) ? s->io_loop.read_state->has_leader : node_has_leader(s->node));
}

static bool is_leaderless(const struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.read_state->leaderless : node_leaderless_ms(s->node) > s->o.leaderless_ms;
}

static bool is_stalled(const struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.read_state->stalled : node_is_stalled(s->node);
}

void rpc_wish_leader(struct grpc_call *call, struct rpc_waiter *w)
{
    struct rpc_server *s = grpc_call_server_ctx(call);

    w->call = call;
    list_init(&w->link);
    if (wants_leader(call))
        list_add_tail(&s->leader_wishes, &w->link);
}

void rpc_await_changes(struct grpc_call *call, struct rpc_waiter *w)
{
    struct rpc_server *s = grpc_call_server_ctx(call);

    w->call = call;
    list_add_tail(&s->change_waiters, &w->link);
    if (is_stalled(s))
        rpc_finish(call, STATUS_STALLED);
}

static void end_all(struct list *waiters, enum status status)
{
    while (!list_empty(waiters)) {
        struct rpc_waiter *w = LIST_ENTRY(waiters->next, struct rpc_waiter, link);

        list_remove(&w->link);
        rpc_finish(w->call, status);
    }
}

void rpc_waiters_turn(struct rpc_server *s)
{
    if (is_leaderless(s))
        end_all(&s->leader_wishes, STATUS_NO_LEADER);
    if (is_stalled(s))
        end_all(&s->change_waiters, STATUS_STALLED);
}
