/* io_loop -- serves reads on an I/O loop from the published read_state (server/publisher/publisher.h).
 *
 * On a sole voter the read_state is always recent enough, so a linearizable read is served at once. In a cluster the reads of one
 * loop iteration are batched into one relay_task. The main loop runs a ReadIndex round for it, and the reads are then served from
 * the read_state that is newest by then. The same kind of task looks up unknown tokens (io_loop_tokens.h). */
#ifndef ORLOP_SERVER_RPC_IO_LOOP_H
#define ORLOP_SERVER_RPC_IO_LOOP_H

#include "server/node/node.h"
#include "server/publisher/publisher.h"
#include "server/rpc/io/io_loop_tokens.h"
#include "server/rpc/io/io_loop_watch.h"

struct grpc_call;
struct relay;
struct rpc_server;

struct rpc_io_loop {
    struct relay *relay;
    struct read_state *read_state; /* a reference, held within one loop iteration */
    uint64_t read_state_number;    /* from publisher_refresh() */
    uint64_t ranges, ranges_told;  /* reads served here, and how many of them the main loop has counted */
    struct list arrived;           /* struct node_read: linearizable reads of this iteration */
    struct io_loop_tokens tokens;
    bool learning; /* a token lookup by rpc_io_loop_prefetch_token() is in flight */
    struct io_loop_watch watch;
};

void rpc_io_loop_open(struct rpc_server *s);
void rpc_io_loop_close(struct rpc_server *s);
/* Takes the newest read_state, and delivers the events up to its revision to this loop's watchers. */
void rpc_io_loop_refresh(struct rpc_server *s);
void rpc_io_loop_release(struct rpc_server *s);
/* Adds a linearizable read to this iteration's batch. */
void rpc_io_loop_read(struct rpc_server *s, struct node_read *r);
/* At the end of an iteration: serves watchers that are behind, and sends the batch of reads and the used tokens to the main loop.
 * True: there is more to do. */
bool rpc_io_loop_turn(struct rpc_server *s);

/* The user of a simple token. Empty: not cached here, but the main loop may know it. */
struct bytes rpc_io_loop_user(struct rpc_server *s, struct bytes token);
/* Looks the token up on the main loop, so that it is cached for the next request. */
void rpc_io_loop_prefetch_token(struct rpc_server *s, struct bytes token);
/* Looks the token up, if there is one, and completes `r` with the response. `newest`: after a ReadIndex round. */
void rpc_io_loop_ask(struct rpc_server *s, struct bytes token, bool newest, struct node_read *r);

#endif
