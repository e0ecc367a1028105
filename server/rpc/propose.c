/* Proposes the request of a call, and responds with its result. */
#include "base/mem.h"
#include "server/node/node_put_ttl.h"
#include "server/rpc/caller.h"

struct write { /* with a turn it is on the heap and may outlive its call; else it is in the call's arena */
    struct rpc_state state;
    struct node_request request;
    struct rpc_server *server;
    struct grpc_call *call; /* NULL: the client has left */
    enum request_kind kind;
    int64_t cost;
    int64_t ttl; /* of a put that gets a per-key lease; 0: none */
    struct write_turn turn;
};

void rpc_decline_put_ttl(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_UNIMPLEMENTED, "orlop: this member cannot grant a lease with this put; grant it first");
}

/* It has got no lease, or its author has to be identified again, which only an ordinary write can wait for. */
static bool needs_grant_first(const struct write *w, enum status status)
{
    return w->ttl != 0 &&
           (status == STATUS_LEASE_NOT_FOUND || status == STATUS_AUTH_USER_EMPTY || status == STATUS_AUTH_OLD_REVISION);
}

static void end(struct write *w, enum status status, struct bytes reply)
{
    if (w->call != NULL) {
        grpc_call_set_state(w->call, NULL);
        if (status == STATUS_OK)
            rpc_reply(w->call, reply);
        else if (needs_grant_first(w, status))
            rpc_decline_put_ttl(w->call);
        else if (status == STATUS_WRITE_TOO_LARGE) /* the node judges its bytes, so fewer keys may not help */
            grpc_call_finish(w->call, GRPC_RESOURCE_EXHAUSTED,
                             "orlop: this write needs more memory than this member has for one; send less data at a "
                             "time, or raise --memory-budget");
        else
            rpc_finish(w->call, status);
    }
    if (w->turn.lane == NULL)
        return;
    write_turn_release(w->server, &w->turn);
    mem_free(w);
}

static void write_done(struct node_request *request, enum status status, struct bytes reply);

static void propose(struct write *w, struct bytes body)
{
    enum status status;

    w->state.kind = RPC_STATE_WRITE;
    w->request.done = write_done;
    if (w->ttl != 0)
        status = node_propose_put_ttl(w->server->node, &w->request, body, w->ttl, w->cost);
    else
        status = node_propose(w->server->node, &w->request, w->kind, body, w->cost, w->turn.lane == NULL);
    if (status != STATUS_OK)
        end(w, status, (struct bytes){0});
    else
        grpc_call_set_state(w->call, &w->state);
}

static enum status identify(struct node_request *request)
{
    const struct write *w = LIST_ENTRY(request, struct write, request);

    return w->call == NULL ? STATUS_OK : rpc_caller(w->call, w->server, &request->by);
}

static void propose_as_caller(struct write *w, struct bytes body)
{
    const enum status status = identify(&w->request);

    w->request.identify = identify;
    if (status == STATUS_OK)
        propose(w, body);
    else
        end(w, status, (struct bytes){0});
}

static bool is_timeout(enum status status)
{
    return status_code(status) == GRPC_UNAVAILABLE || status == STATUS_DEADLINE;
}

static void write_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct write *w = LIST_ENTRY(request, struct write, request);

    if (w->turn.lane != NULL && !is_timeout(status))
        write_turn_applied(w->server, &w->turn);
    if (w->call != NULL && is_timeout(status))
        client_account_note_open_write(grpc_call_client(w->call));
    end(w, status, reply);
}

void rpc_propose(struct grpc_call *call, struct rpc_server *s, enum request_kind kind, struct bytes body)
{
    struct write *w = arena_alloc(grpc_call_arena(call), sizeof *w);

    *w = (struct write){.server = s, .call = call, .kind = kind};
    propose_as_caller(w, body);
}

void rpc_propose_write(struct grpc_call *call, struct rpc_server *s, enum request_kind kind, struct bytes body,
                       int64_t cost, struct write_turn *turn)
{
    struct write *w = mem_alloc(sizeof *w);

    *w = (struct write){.server = s, .call = call, .kind = kind, .cost = cost, .turn = write_turn_move(turn)};
    propose_as_caller(w, body);
}

void rpc_propose_put_ttl(struct grpc_call *call, struct rpc_server *s, const struct key_write *put, int64_t ttl)
{
    struct write *w = mem_alloc(sizeof *w);

    *w = (struct write){.server = s,
                        .call = call,
                        .kind = put->kind,
                        .cost = put->cost,
                        .ttl = ttl,
                        .turn = write_turn_move(put->turn)};
    propose_as_caller(w, put->message);
}

void rpc_propose_as(struct grpc_call *call, struct rpc_server *s, struct auth_caller who, enum request_kind kind,
                    struct bytes body)
{
    struct write *w = arena_alloc(grpc_call_arena(call), sizeof *w);

    *w = (struct write){.server = s, .call = call, .request.by = who, .kind = kind};
    propose(w, body);
}

/* A write keeps its turn while its entry is in the log. Otherwise a client that gives up early could fill the log without limit. */
void rpc_propose_closed(struct rpc_state *state)
{
    struct write *w = LIST_ENTRY(state, struct write, state);

    client_account_note_open_write(grpc_call_client(w->call));
    w->call = NULL;
    if (w->turn.lane == NULL)
        node_forget(w->server->node, &w->request);
    else if (!node_abandon(w->server->node, &w->request))
        end(w, STATUS_DEADLINE, (struct bytes){0});
}
