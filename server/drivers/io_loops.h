/* io_loops -- starts and stops the I/O loops: the event loops that serve clients in addition to the main loop (--io-threads).
 *
 * Each I/O loop is a runtime on its own thread. It has an I/O listener for every client listener, which receives connections from
 * the main loop (server/net/spread.h). It serves reads and watches itself (server/rpc/io/io_loop.h), and forwards all other
 * requests to the main loop (server/net/relay/relay.h). */
#ifndef ORLOP_SERVER_DRIVERS_IO_LOOPS_H
#define ORLOP_SERVER_DRIVERS_IO_LOOPS_H

#include "server/net/listener.h"
#include "server/net/loop/runtime.h"
#include "server/net/net_stats.h"
#include "server/rpc/rpc.h"

struct io_loops;

struct io_loops_options {
    size_t count; /* without the main loop */
    struct runtime *main_loop;
    struct thread_pool *pool; /* the main loop's; borrowed */
    struct grpc_options grpc; /* of the main loop's listeners */
    struct http_options http;
    struct rpc_options rpc; /* the main loop's; each I/O loop replaces the runtime, jwt and publisher */
    const char *jwt;        /* options of jwt_open(): each loop verifies tokens itself; NULL: no JWT */
    struct logger *logger;
    struct net_memory memory;    /* the same as the main loop's */
    struct publisher *publisher; /* borrowed */
};

/* Free *out even after an error. With a count of 0 it is NULL, which every function here accepts. */
MUST_CHECK err_t io_loops_new(const struct io_loops_options *o, struct io_loops **out);
/* Adds an I/O listener on every loop to `l`, which was opened with `o`. Call it before io_loops_start(). */
MUST_CHECK err_t io_loops_listen(struct io_loops *s, struct listener *l, const struct listener_options *o, char *report,
                                 size_t report_size);
MUST_CHECK err_t io_loops_start(struct io_loops *s, struct node *node);

/* On the main loop, after a new read_state was published: wakes the loops that have watch streams. */
void io_loops_wake_watchers(struct io_loops *s);
/* On the main loop, in every iteration and before metrics are read: adds the I/O loops' reads to the node's counter. */
void io_loops_count_reads(struct io_loops *s, struct rpc_server *main_loop);

/* On the main loop, after listener_close() of all listeners: closes the I/O listeners in the same way. Calls `closed` on the
 * main loop, at once if there are no I/O loops. */
void io_loops_close(struct io_loops *s, uint64_t grace_ms, void (*closed)(void *ctx), void *ctx);
/* Joins the threads and ends their relayed calls. Call it after the main loop has ended, before the handlers' state is freed. */
void io_loops_stop(struct io_loops *s);
void io_loops_drain(struct io_loops *s); /* as runtime_drain() */
void io_loops_free(struct io_loops *s);

/* Adds the I/O loops' counters to `sum`. */
void io_loops_add_rpc_stats(const struct io_loops *s, struct rpc_stats *sum);
/* The sum over all loops, including the main loop. On any thread. */
void io_loops_net_stats(const struct io_loops *s, const struct runtime *main_loop, struct net_stats *out);
/* The same per gRPC method. `sum` is a zeroed array with one element for each method. */
void io_loops_grpc_stats(const struct io_loops *s, const struct runtime *main_loop, struct grpc_method_stats *sum);

#endif
