/* io_loop -- what a loop beside the member's has for its calls, and asks the member for.
 *
 * It reads from what is published (read_state.h). A sole voter's reads are served from that at once. In a cluster the member is asked,
 * once in a turn for all that came, whether what it has published by then is new enough. */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_H
#define ORLOP_SERVER_RPC_IO_LOOP_H

#include "server/rpc/io/io_loop_tokens.h"
#include "server/rpc/io/io_loop_watch.h"
#include "server/rpc/io/read_state.h"

struct grpc_call;
struct relay;
struct rpc_server;

struct rpc_io_loop {
    struct relay *relay;
    struct read_state *read_state; /* within a turn */
    uint64_t read_state_number, ranges, ranges_told;
    struct list arrived; /* struct node_read */
    struct io_loop_tokens tokens;
    bool learning; /* whose token it is that came with a call */
    struct io_loop_watch watch;
};

void rpc_io_loop_open(struct rpc_server *s);
void rpc_io_loop_close(struct rpc_server *s);
/* Sees what is published by now, and so do the watchers. */
void rpc_io_loop_look(struct rpc_server *s);
void rpc_io_loop_let_go(struct rpc_server *s);
void rpc_io_loop_read(struct rpc_server *s, struct node_read *r);
/* At the end of a turn: serves watchers that are behind, asks the member for all reads that came, and tells it what it should know.
 * True: there is more to do. */
bool rpc_io_loop_turn(struct rpc_server *s);

/* Whose simple token it is; empty: the member may know. */
struct bytes rpc_io_loop_user(struct rpc_server *s, struct bytes token);
/* Asks the member, for the next time. */
void rpc_io_loop_learn(struct rpc_server *s, struct bytes token);
/* Likewise, and `r` is done when it has answered. `newest`: with all that the cluster has. */
void rpc_io_loop_ask(struct rpc_server *s, struct bytes token, bool newest, struct node_read *r);

#endif
