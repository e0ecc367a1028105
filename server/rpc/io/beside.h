/* beside -- what a loop beside the member's has for its calls, and asks the member for.
 *
 * It reads from what is published (published.h). A sole voter's reads are served from that at once. In a cluster the member is asked,
 * once in a turn for all that came, whether what it has published by then is new enough. */
#ifndef ORLOP_SERVER_RPC_BESIDE_H
#define ORLOP_SERVER_RPC_BESIDE_H

#include "server/rpc/io/beside_tokens.h"
#include "server/rpc/io/published.h"
#include "server/rpc/io/watch_beside.h"

struct grpc_call;
struct relay;
struct rpc_server;

struct rpc_beside {
    struct relay *relay;
    struct shown *shown; /* within a turn */
    uint64_t shown_number, ranges, ranges_told;
    struct list arrived; /* struct node_read */
    struct beside_tokens tokens;
    bool learning; /* whose token it is that came with a call */
    struct watch_beside watch;
};

void rpc_beside_open(struct rpc_server *s);
void rpc_beside_close(struct rpc_server *s);
/* Sees what is published by now, and so do the watchers. */
void rpc_beside_look(struct rpc_server *s);
void rpc_beside_let_go(struct rpc_server *s);
void rpc_beside_read(struct rpc_server *s, struct node_read *r);
/* At the end of a turn: serves watchers that are behind, asks the member for all reads that came, and tells it what it should know.
 * True: there is more to do. */
bool rpc_beside_turn(struct rpc_server *s);

/* Whose simple token it is; empty: the member may know. */
struct bytes rpc_beside_user(struct rpc_server *s, struct bytes token);
/* Asks the member, for the next time. */
void rpc_beside_learn(struct rpc_server *s, struct bytes token);
/* Likewise, and `r` is done when it has answered. `newest`: with all that the cluster has. */
void rpc_beside_ask(struct rpc_server *s, struct bytes token, bool newest, struct node_read *r);

#endif
