/* server_private -- one run of a member, shared only by server.c and the files beside this one.
 *
 *   loop        turns, and work for other threads     node_host    the node's options and callbacks
 *   services    RPC, HTTP, peers, backup and others   listeners    the clients' listeners
 *   samples     periodic checks                       preallocate  the WAL's next segment
 *   end         why the run ends                      stop, exit   the phases of a stop, and of an exit without one
 *
 * Functions that take `ctx` are callbacks, and get the server. */
#ifndef ORLOP_SERVER_RUN_SERVER_PRIVATE_H
#define ORLOP_SERVER_RUN_SERVER_PRIVATE_H

#include "server/drivers/health/outcomes.h"
#include "server/drivers/health/path_check.h"
#include "server/drivers/peers/server_recover.h"
#include "server/drivers/server_boot.h"
#include "server/drivers/server_ports.h"
#include "server/drivers/shared_ca.h"
#include "server/net/conn/connection_memory.h"
#include "server/net/listener.h"
#include "server/net/loop/response_memory.h"
#include "server/publisher/publisher.h"
#include "server/server.h"
#include "server/witness/link.h"

/* A stop moves only forward, and may skip phases. */
enum stop_phase {
    STOP_NONE,
    STOP_REMOVED,      /* it serves for a moment more, so that the others receive its last acknowledgements */
    STOP_DRAINING,     /* it serves while gateways move their connections to other members */
    STOP_HANDING_OVER, /* it serves until another member leads */
    STOP_CLOSING,      /* open calls end, and then the backup gets the last writes */
    STOP_PULSING,      /* it waits only for the witness */
    STOP_LOOP_ENDS,
};

/* Of server_prepare_exit(). */
enum exit_phase { EXIT_NONE, EXIT_UPLOADING, EXIT_CHECKPOINTING, EXIT_PREPARED };

enum prepare_phase {
    PREPARE_WAITS, /* for its timer */
    PREPARE_WORKS,
    PREPARE_DONE, /* only the storage thread's work can change that, so no timer runs */
};

struct served {
    struct listener *listener;
    struct server_port port;
};

struct server {
    struct server_options o;
    const struct config *config;
    struct logger *logger;
    struct runtime *runtime;
    struct thread_pool *pool;
    struct memory_account clients;
    struct response_memory responses;
    struct client_accounts *accounts;
    struct connection_memory connections;
    struct client_certificates *certificates;
    struct outcomes outcomes;
    struct server_scrub *scrub;
    struct path_check paths;
    struct rivals *rivals;
    struct server_store store;
    struct node *node; /* exists whenever the loop runs */
    uint64_t boot;     /* as in struct clock_reading */
    struct rpc_server *rpc;
    struct jwt *jwt; /* NULL: simple tokens, or none */
    struct server_http *http;
    struct io_loops *loops;      /* NULL: none */
    struct publisher *publisher; /* o.publisher or own_publisher; NULL: no other thread reads */
    struct publisher own_publisher;
    struct server_peers *peers;
    struct server_backup *backup;       /* NULL: not configured */
    struct server_auto_join *auto_join; /* likewise */
    struct server_managed *managed;     /* likewise */
    struct witness_identity witness_self;
    struct witness_link *witness; /* likewise */
    struct server_check *check;   /* likewise */
    struct tracing *tracing;      /* likewise */
    struct usage *usage;          /* likewise */
    struct slow_calls *slow;      /* likewise */
    struct audit_log *audit;      /* likewise */
    struct prefix_quotas *quotas;
    struct server_usage *counting;
    struct server_recover recover;
    struct shared_ca shared_ca;
    struct served served[SERVER_PORTS_MAX + 1]; /* and an adopted socket */
    size_t served_count, closing;
    struct runtime_timer *timer, *prepare_timer, *stop_timer, *sample_timer, *shortage_timer;
    struct runtime_task stop, adopt, prepare_exit;
    struct server_exit exit;
    enum exit_phase exit_phase;
    bool has_services; /* server_start_services() has run */
    struct server_socket adopted;
    bool serving;         /* clients */
    uint64_t ready_index; /* applied when an embedded member began to serve; 0: it is not embedded, or has not */
    bool untrusted;
    enum stop_phase stop_phase;
    enum prepare_phase prepare_phase;
    atomic_bool is_closed; /* work on pool threads should end, and its results are dropped */
    /* Written by prepare_work() on its thread. Not beside the flags above, which may be loaded together. */
    err_t prepare_err;
    bool prepare_more;
    uint64_t started_ms;
    err_t shortage;        /* the one that was logged last */
    struct server_end end; /* as far as it is known */
};

static inline bool server_is_stopping(const struct server *s)
{
    return s->stop_phase >= STOP_CLOSING;
}

/* loop.c */
void server_post_work(void *ctx, struct stage_work *w);
void server_set_node_timer(struct server *s);
void server_publish(void *ctx);
void server_post_to_pool(void *ctx, struct stage_work *w);
void server_node_timer_fired(void *ctx);
struct net_memory server_net_memory(struct server *s, const struct config *c);
MUST_CHECK err_t server_open_loop(struct server *s);

/* node_host.c */
struct witness_identity server_witness_identity_of(const struct server *s);
uint64_t server_token_ttl_ms(const struct config *c);
MUST_CHECK err_t server_start_node(struct server *s, bool reopened);

/* services.c */
uint64_t server_leaderless_ms(const struct config *c);
MUST_CHECK err_t server_open_services(struct server *s, char *report, size_t size);
void server_start_services(struct server *s);

/* listeners.c */
struct grpc_options server_grpc_options(struct server *s);
MUST_CHECK err_t server_open_listener(struct server *s, struct server_port port, const int *socket, char *report,
                                      size_t size);
void server_serve_probes(void *ctx);
void server_send_clients_away(struct server *s); /* while a full disk calls for that */
void server_serve_clients(struct server *s);
const char *server_refuses_clients(void *ctx);

/* samples.c */
void server_sample(void *ctx);
void server_report_shortage(void *ctx);

/* preallocate.c */
void server_prepare_next(void *ctx);
void server_prepare_if_due(struct server *s);
void server_begin_preparing(struct server *s);

/* end.c */
void server_end_in_shortage(struct server *s, err_t cause, const char *error);
void server_end_with_error(struct server *s, err_t cause, const char *report);
void server_found_other_store(void *ctx, const char *report);
void server_join_refused(void *ctx, const char *error);
void server_found_put_back(void *ctx);
void server_check_clock(struct server *s);
void server_restart_to_recover(void *ctx);
void server_retired_by_restore(void *ctx, bool is_stored);
void server_removed(void *ctx);
void server_node_ended(void *ctx, const struct node_end *end);

/* stop.c */
void server_end_loop(struct server *s);
void server_stop_now(struct server *s);
void server_stop_politely(struct server *s);
void server_advance_stop(struct server *s);
void server_stop_timer_fired(void *ctx);

/* exit.c */
void server_plan_last_maintenance(struct server *s); /* before boot_finish() or boot_close() */
void server_advance_exit(struct server *s);

#endif
