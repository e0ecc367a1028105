/* write_turns -- limits the writes in flight by their memory and their work, and lets clients take turns beyond that.
 *
 * The log is first in, first out, so a write waits for all the work that was proposed before it. That work is kept to a
 * few milliseconds, and the rest waits here, where the order can be fair. Cheap and costly writes have separate lanes:
 * a cheap write never waits here for a costly one, and only one write that exceeds the window is in flight at a time. */
#ifndef ORLOP_SERVER_RPC_WRITE_TURNS_H
#define ORLOP_SERVER_RPC_WRITE_TURNS_H

#include "server/net/grpc/grpc.h"

struct rpc_server;

struct write_turns { /* zeroed, apart from memory.limit */
    struct memory_account memory;
    struct write_lane {
        struct fair_queue waiting;
        uint64_t work_us;  /* in flight */
        uint64_t paced_us; /* until when its writes have used up the pacer's limit (pacer.h) */
        uint64_t moved_ms; /* when it last had no waiting write, or one was applied */
    } lanes[2];
    size_t first_lane;   /* gets memory first; they alternate */
    bool lacks_memory;   /* a write waits for it, and no other may pass */
    uint64_t started;    /* the number of turns so far */
    uint64_t latency_us; /* of a cheap write that was alone */
};

struct write_turn { /* zeroed: none. Its holder passes it on with write_turn_move() */
    struct write_lane *lane;
    uint64_t work_us;
    size_t bytes;
    uint64_t alone_as, started_ms; /* .started, if no other write was in flight; else 0 */
};

typedef void write_handler(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct write_turn *turn);

/* Calls `handle` once there is memory for a response. A turn that the handler leaves in *turn is released. */
void write_turns_admit(struct grpc_call *call, struct bytes message, write_handler *handle);
/* For the handler. False: the write waits, and `again` is then called with a copy of the message and with its turn. */
bool write_turn_take(struct grpc_call *call, struct rpc_server *s, struct write_turn *turn, struct bytes message,
                     uint64_t work_us, write_handler *again);
void write_turn_charge(struct rpc_server *s, struct write_turn *turn, size_t bytes); /* more memory */
struct write_turn write_turn_move(struct write_turn *turn);
void write_turn_applied(struct rpc_server *s, const struct write_turn *turn);
void write_turn_release(struct rpc_server *s, struct write_turn *turn); /* none is fine */

void write_turns_step(struct rpc_server *s); /* in every loop iteration */
void write_turns_deinit(struct write_turns *t);

#endif
