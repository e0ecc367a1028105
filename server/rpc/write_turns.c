#include "server/rpc/write_turns.h"

#include "base/min.h"
#include "server/node/node_pacer.h"
#include "server/rpc/rpc_private.h"

enum {
    WINDOW_US = 6000,       /* of work in flight, in each lane; */
    WINDOW_PER_LATENCY = 4, /* more where a commit is slow, or the storage thread would mostly wait */
    LATENCY_US_MAX = 50000,
    FEW_BYTES = 4 << 20, /* in flight; a third of a second of the largest Kubernetes cluster's writes */
    CHEAP_US = 250,
    ENVELOPE_BYTES = 512, /* the entry's header and the node's record of the request */
    STALL_MS = 10000,
    /* Under the pacer's limit: how far a lane may run ahead, and how long one large write may block it. */
    BURST_US = 10000,
    BLOCK_US_MAX = 100000,
};

struct waiting_write { /* in the call's arena */
    struct rpc_state state;
    struct list link;
    struct grpc_call *call;
    struct fair_key client;
    struct bytes message;
    uint64_t work_us;
    write_handler *handle;
};

static struct waiting_write *waiting_write_new(struct grpc_call *call, struct bytes message, write_handler *handle)
{
    struct waiting_write *w = arena_alloc(grpc_call_arena(call), sizeof *w);

    *w = (struct waiting_write){.call = call, .message = arena_copy(grpc_call_arena(call), message), .handle = handle};
    return w;
}

static void run(struct grpc_call *call, struct bytes message, write_handler *handle, struct write_turn turn)
{
    struct rpc_server *s = grpc_call_server_ctx(call);

    handle(call, s, message, &turn);
    write_turn_release(s, &turn);
}

static void response_has_room(struct grpc_call *call, void *arg)
{
    const struct waiting_write *w = arg;

    run(call, w->message, w->handle, (struct write_turn){0});
}

/* Other clients' unread responses do not hold up the writes of a client that reads its own. */
void write_turns_admit(struct grpc_call *call, struct bytes message, write_handler *handle)
{
    if (grpc_call_has_response_room(call))
        run(call, message, handle, (struct write_turn){0});
    else
        grpc_call_wait_for_response_room(call, response_has_room, waiting_write_new(call, message, handle));
}

/* --- turns ---------------------------------------------------------------------------------------------------- */

/* Under a steady load no write is alone, so only the syncs show that the disk has become slow. But a sync also takes
 * longer with more bytes. If it counted then, a flood would widen its own window, and every client would wait behind it. */
static uint64_t window_us(const struct rpc_server *s)
{
    const uint64_t sync_us = memory_used(&s->writes.memory) < FEW_BYTES ? node_sync_latency_us(s->node) : 0;
    const uint64_t latency_us = max_u64(s->writes.latency_us, sync_us);

    return WINDOW_US + WINDOW_PER_LATENCY * min_u64(latency_us, LATENCY_US_MAX);
}

static bool has_time(struct rpc_server *s, const struct write_lane *lane, uint64_t work_us)
{
    if (node_pacer(s->node)->write_us_per_ms != 0 && lane->paced_us > 1000 * rpc_server_now_ms(s) + BURST_US) {
        node_pacer_note_held_write(s->node);
        return false;
    }
    return lane->work_us == 0 || lane->work_us + work_us <= window_us(s);
}

static bool has_memory(const struct write_turns *t, struct bytes message)
{
    return memory_admits(&t->memory, message.len + ENVELOPE_BYTES);
}

static struct write_turn begin(struct grpc_call *call, struct rpc_server *s, struct write_lane *lane,
                               struct bytes message, uint64_t work_us)
{
    struct write_turns *t = &s->writes;
    struct write_turn turn = {.lane = lane, .work_us = work_us, .started_ms = rpc_server_now_ms(s)};
    const uint64_t limit = node_pacer(s->node)->write_us_per_ms;

    if (limit != 0)
        lane->paced_us =
            max_u64(lane->paced_us, 1000 * turn.started_ms) + min_u64(1000 * work_us / limit, BLOCK_US_MAX);
    t->started++;
    turn.alone_as = memory_used(&t->memory) == 0 && work_us <= CHEAP_US ? t->started : 0;
    t->first_lane = lane == &t->lanes[0];
    lane->work_us += work_us;
    write_turn_charge(s, &turn, message.len + ENVELOPE_BYTES);
    client_account_add(grpc_call_client(call), CLIENT_WORK_US, (int64_t)work_us);
    return turn;
}

bool write_turn_take(struct grpc_call *call, struct rpc_server *s, struct write_turn *turn, struct bytes message,
                     uint64_t work_us, write_handler *again)
{
    struct write_turns *t = &s->writes;
    struct write_lane *lane = &t->lanes[work_us > CHEAP_US];
    struct waiting_write *w;

    if (turn->lane != NULL)
        return true;
    if (fair_queue_first(&lane->waiting) == NULL) {
        lane->moved_ms = rpc_server_now_ms(s);
        if (!t->lacks_memory && has_time(s, lane, work_us) && has_memory(t, message)) {
            *turn = begin(call, s, lane, message, work_us);
            return true;
        }
    }
    w = waiting_write_new(call, message, again);
    w->state.kind = RPC_STATE_WRITE_TURN;
    w->client = client_account_key(grpc_call_client(call));
    w->work_us = work_us;
    grpc_call_set_state(call, &w->state);
    fair_queue_add(&lane->waiting, w->client, &w->link);
    return false;
}

void write_turn_closed(struct rpc_state *state)
{
    list_remove(&LIST_ENTRY(state, struct waiting_write, state)->link);
}

void write_turn_charge(struct rpc_server *s, struct write_turn *turn, size_t bytes)
{
    turn->bytes += bytes;
    memory_charge(&s->writes.memory, (int64_t)bytes);
}

struct write_turn write_turn_move(struct write_turn *turn)
{
    const struct write_turn moved = *turn;

    *turn = (struct write_turn){0};
    return moved;
}

/* Only a write that was alone shows the latency of a commit. Any other would let the window grow with its own queue. */
void write_turn_applied(struct rpc_server *s, const struct write_turn *turn)
{
    struct write_turns *t = &s->writes;
    const uint64_t now_ms = node_now_ms(s->node), took_us = min_u64(1000 * (now_ms - turn->started_ms), LATENCY_US_MAX);

    turn->lane->moved_ms = now_ms;
    if (turn->alone_as == t->started)
        t->latency_us = took_us < t->latency_us ? (t->latency_us + took_us) / 2 : (7 * t->latency_us + took_us) / 8;
}

void write_turn_release(struct rpc_server *s, struct write_turn *turn)
{
    if (turn->lane == NULL)
        return;
    turn->lane->work_us -= turn->work_us;
    memory_charge(&s->writes.memory, -(int64_t)turn->bytes);
    *turn = (struct write_turn){0};
}

/* False: its next write waits for memory. */
static bool step_lane(struct rpc_server *s, struct write_lane *lane)
{
    struct list *first;

    while ((first = fair_queue_first(&lane->waiting)) != NULL) {
        struct waiting_write *w = LIST_ENTRY(first, struct waiting_write, link);

        if (!has_time(s, lane, w->work_us))
            return true;
        if (!has_memory(&s->writes, w->message))
            return false;
        list_remove(first);
        grpc_call_set_state(w->call, NULL);
        if (grpc_call_finished(w->call))
            continue;
        fair_queue_charge(&lane->waiting, w->client, 1000 * w->work_us);
        run(w->call, w->message, w->handle, begin(w->call, s, lane, w->message, w->work_us));
    }
    return true;
}

static void fail_if_stalled(struct rpc_server *s, struct write_lane *lane)
{
    const uint64_t moved_ms = max_u64(lane->moved_ms, node_long_write_ms(s->node));
    struct list *first;

    while (rpc_server_now_ms(s) >= moved_ms + STALL_MS && (first = fair_queue_first(&lane->waiting)) != NULL) {
        list_remove(first);
        grpc_call_fail(LIST_ENTRY(first, struct waiting_write, link)->call, GRPC_RESOURCE_EXHAUSTED,
                       STATUS_TOO_MANY_REQUESTS);
    }
}

void write_turns_step(struct rpc_server *s)
{
    struct write_turns *t = &s->writes;
    const size_t first = t->first_lane;

    t->lacks_memory = !step_lane(s, &t->lanes[first]) || !step_lane(s, &t->lanes[!first]);
    fail_if_stalled(s, &t->lanes[0]);
    fail_if_stalled(s, &t->lanes[1]);
}

void write_turns_deinit(struct write_turns *t)
{
    fair_queue_deinit(&t->lanes[0].waiting);
    fair_queue_deinit(&t->lanes[1].waiting);
}
