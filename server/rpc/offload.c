#include <unistd.h>

#include "base/mem.h"
#include "server/rpc/rpc_private.h"

/* What takes a processor for long goes in turns: half of the processors, and never more than half
 * of the pool. When many wait, a connection may add only its first. */
enum { TURNS_MAX = 2, TURNS_WAITING_MAX = 1000 };

struct offload_state {
    struct rpc_state state;
    struct rpc_offload *o;
};

static void offload_free(struct rpc_offload *o)
{
    kv_view_unref(o->view);
    if (o->free != NULL)
        o->free(o->ctx);
    mem_free(o);
}

static void work(void *ctx)
{
    struct rpc_offload *o = ctx;
    const uint64_t started_ns = runtime_fresh_ns();

    o->work(o);
    o->took_ns = runtime_fresh_ns() - started_ns;
}

static void after(void *ctx);

static bool has_turn(const struct rpc_server *s)
{
    long half = sysconf(_SC_NPROCESSORS_ONLN) / 2;

    return s->turns_taken == 0 || (s->turns_taken < TURNS_MAX && half > 0 && s->turns_taken < (size_t)half);
}

static void give_turns(struct rpc_server *s)
{
    struct list *first;

    while ((first = fair_queue_first(&s->turns)) != NULL && has_turn(s)) {
        struct rpc_offload *o = LIST_ENTRY(first, struct rpc_offload, link);

        list_remove(&o->link);
        s->turns_waiting--;
        if (o->call == NULL) {
            offload_free(o); /* nobody waits for it any more */
            continue;
        }
        s->turns_taken++;
        runtime_offload(s->o.runtime, work, after, o);
    }
}

static void after(void *ctx)
{
    struct rpc_offload *o = ctx;
    struct rpc_server *s = o->server;
    bool in_turn = o->in_turn;

    if (in_turn)
        fair_queue_charge(&s->turns, o->turn, o->took_ns);
    if (o->call != NULL) {
        client_account_add(grpc_call_client(o->call), CLIENT_WORK_US, (int64_t)(o->took_ns / 1000));
        grpc_call_set_state(o->call, NULL);
        if (o->err != OK)
            rpc_finish(o->call, status_of_err(o->err));
        else
            o->answer(o);
    }
    offload_free(o);
    s->turns_taken -= in_turn;
    give_turns(s);
}

void rpc_offload(struct grpc_call *call, struct rpc_server *s, const struct rpc_offload *what)
{
    struct rpc_offload *o = mem_alloc(sizeof *o);
    struct offload_state *state = arena_alloc(grpc_call_arena(call), sizeof *state);

    *o = *what;
    o->server = s;
    o->turn = client_account_key(grpc_call_client(call));
    if (o->in_turn && s->turns_waiting >= TURNS_WAITING_MAX &&
        (fair_queue_has(&s->turns, o->turn) || s->turns_waiting >= 2 * TURNS_WAITING_MAX)) {
        offload_free(o);
        rpc_finish(call, STATUS_TOO_MANY_REQUESTS);
        return;
    }
    o->call = call;
    state->state.kind = RPC_STATE_OFFLOAD;
    state->o = o;
    grpc_call_set_state(call, &state->state);
    if (o->in_turn) {
        fair_queue_add(&s->turns, o->turn, &o->link);
        s->turns_waiting++;
        give_turns(s);
    } else {
        runtime_offload(s->o.runtime, work, after, o);
    }
}

void rpc_offload_closed(struct rpc_state *state)
{
    LIST_ENTRY(state, struct offload_state, state)->o->call = NULL;
}
