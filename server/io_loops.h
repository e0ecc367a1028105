/* io_loops -- the loops beside the member's own that serve clients (--io-threads).
 *
 * Each is a runtime on a thread of its own, with a branch of every client listener (server/net/spread.h). Reads are answered there,
 * from what the member's loop has published (server/rpc/io/read_state.h); everything else goes to that loop through a relay
 * (server/net/relay/relay.h). */
#ifndef ORLOP_SERVER_IO_LOOPS_H
#define ORLOP_SERVER_IO_LOOPS_H

#include "server/net/listener.h"
#include "server/net/loop/runtime.h"
#include "server/net/net_stats.h"
#include "server/rpc/rpc.h"

struct io_loops;

struct io_loops_options {
    size_t count; /* beside the member's own */
    struct runtime *main_loop;
    struct grpc_options grpc; /* of the main loop's listeners */
    struct http_options http;
    struct rpc_options rpc; /* as the main loop's, but for what is a loop's own */
    const char *jwt;        /* options of jwt_open(): each loop judges tokens by itself; NULL: there are none */
    struct logger *logger;
    struct net_memory memory; /* as the main loop's runtime has it */
    /* Calls io_loops_publish() on the main loop, where the others need not wait for the end of its work. */
    void (*publish)(void *ctx);
    void *publish_ctx;
};

/* Also on an error there may be something to free. With a count of 0 *out is NULL, which is fine for all of these. */
MUST_CHECK err_t io_loops_new(const struct io_loops_options *o, struct io_loops **out);
/* Gives `l`, which was opened with `o`, a branch on every loop. Before io_loops_start(). */
MUST_CHECK err_t io_loops_listen(struct io_loops *s, struct listener *l, const struct listener_options *o, char *report,
                                 size_t report_size);
MUST_CHECK err_t io_loops_start(struct io_loops *s, struct node *node);

/* On the main loop, in each turn before anything leaves: what may be read beside it. `node` NULL: nothing. */
void io_loops_publish(struct io_loops *s, struct node *node);
/* On the main loop, before an answer leaves that is ahead of what is published. */
void io_loops_run_late(struct io_loops *s);
/* Likewise, and before metrics are read: counts in the node what was read there. */
void io_loops_note_reads(struct io_loops *s, struct rpc_server *main_loop);

/* On the main loop, after listener_close() of all listeners: closes the branches in the same way and ends the loops. `closed` on
 * the main loop; at once when there are none. */
void io_loops_close(struct io_loops *s, uint64_t grace_ms, void (*closed)(void *ctx), void *ctx);
/* After the main loop has ended, and before what its handlers need goes: ends the threads, and the calls they have there. */
void io_loops_stop(struct io_loops *s);
/* After that and the main loop's runtime: closes the connections. */
void io_loops_free(struct io_loops *s);

/* Adds those of the others to the main loop's. */
void io_loops_add_rpc_stats(const struct io_loops *s, struct rpc_stats *sum);
/* Of all loops, the main loop's included; any thread. */
void io_loops_net_stats(const struct io_loops *s, const struct runtime *main_loop, struct net_stats *out);
/* Likewise, per method; `sum` is zeroed and has as many as there are. */
void io_loops_grpc_stats(const struct io_loops *s, const struct runtime *main_loop, struct grpc_method_stats *sum);

#endif
