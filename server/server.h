/* server -- one run of a member: its node, services and listeners, put together. server/start/ drives it:
 *
 *     server_open() ──► server_start() ──► server_run() ──► server_close()
 *
 * Nothing here is global, and signals belong to the host, so one process can run several members. A fatal error stops
 * the member, which then acknowledges nothing more; the host decides what becomes of the process. */
#ifndef ORLOP_SERVER_SERVER_H
#define ORLOP_SERVER_SERVER_H

#include "base/bytes.h"
#include "base/err.h"
#include "base/logger.h"
#include "server/rpc/locks/dropped_locks.h"
#include "server/server_end.h"

struct auto_join;       /* server/drivers/peers/join_link.h */
struct config;          /* server/config/config.h */
struct embedded_calls;  /* server/net/grpc/embedded_calls.h */
struct managed_host;    /* server/drivers/managed/server_managed.h */
struct publisher;       /* server/publisher/publisher.h */
struct recover_attempt; /* server/drivers/peers/server_recover.h */
struct server_ports;    /* server/drivers/server_ports.h */
struct server_store;    /* server/drivers/server_boot.h */
struct server_tls;      /* server/drivers/server_tls.h */
struct snapshot_stats;  /* server/metrics/snapshot_stats.h */
struct server;

enum { SERVER_DRAIN_MS_MAX = 20000 }; /* that a stop waits for gateways to move their connections */

/* What the program around the member provides. All is borrowed for the member's life. */
struct server_host {
    const struct config *config;
    struct logger *logger;
    void (*ready)(void *ctx);  /* on the loop's thread, after `ready to serve client requests`; may be NULL */
    void (*thread)(void *ctx); /* on the storage thread and those of the pool, before they work; may be NULL */
    void *ctx;
    /* For callers inside the process, which are served once the member is ready. NULL: there are none. */
    struct embedded_calls *embedded;
    struct publisher *publisher;
    bool shared;                  /* another process may take the member over at any time */
    bool keeps_ttls;              /* as the only voter, it is a lone store: server/node/lessor.h */
    struct managed_host *managed; /* NULL without --managed-dir */
    /* Every few seconds, on the loop's thread, with a list of admin/health/problems.h. NULL: none are looked for. */
    void (*problems)(void *ctx, struct bytes list);
    void (*failing)(void *ctx, const char *why); /* after a fatal error, before any call ends with it; may be NULL */
    /* On the loop's thread, again and again while a stop waits for gateways. False or NULL: it must not wait. */
    bool (*delay_stop)(void *ctx);
};

struct server_options { /* the pointers are borrowed, and the same for every run in a process */
    struct server_host host;
    const struct server_tls *tls;
    struct server_ports *ports; /* closed as soon as the member begins its last stop */
    struct snapshot_stats *snapshots;
    struct auto_join *auto_join;
    struct recover_attempt *recover;
    struct dropped_locks *dropped_locks;
    /* Every few seconds, on the loop's thread: the shortage of stage_disk(). OK only once the member has served for a while. */
    void (*shortage)(void *ctx, err_t cause);
    /* Asked likewise. True: a cluster's only member ends its run, so that the next one raises the revision. */
    bool (*clock_has_stepped)(void *ctx);
    void *ctx;
    bool has_served; /* an earlier run has */
};

/* Opens everything that needs no node, and so checks the rest of the flags. Serves nothing yet. */
MUST_CHECK err_t server_open(const struct server_options *o, char *report, size_t report_size, struct server **out);
/* Starts the node. Takes `store`, also on error. `reopened`: an earlier run had the same data. */
MUST_CHECK err_t server_start(struct server *s, const struct server_store *store, bool reopened);

/* After server_start(). */
struct server_end server_run(struct server *s);
/* From any thread, before server_close(). A leader first transfers its leadership, and gateways move their
 * connections. */
void server_stop(struct server *s);

struct server_exit {
    uint64_t timeout_ms;     /* of the upload */
    bool freezes;            /* the database afterwards (kv_backend.h) */
    void (*done)(void *ctx); /* on the loop's thread; not called if the member stops first */
    void *ctx;
};
/* The process exits without a stop: completes the backup, stores the TTLs if it keeps them, and ends the backup's
 * other work. The member keeps serving. From any thread, before server_close(), and
 * not again before `done`. */
void server_prepare_exit(struct server *s, const struct server_exit *request);

struct server_socket {
    int fd; /* listens at `url`; both are borrowed until `done`, and `url` for the member's life */
    const char *url;
    /* On the member's thread, at the latest in server_close(). `error` is NULL unless the socket cannot be served. */
    void (*done)(void *ctx, const char *error);
    void *ctx;
    /* Of a shared store: whoever can connect has root access, and waits for the next member when this one stops.
     * Otherwise it is a port on 127.0.0.1, which serves only this process's user and root. */
    bool trusted;
};
/* Also serves clients on a socket of the host. From any thread, before server_close(), and not again before `done`. */
void server_adopt_socket(struct server *s, const struct server_socket *socket);
/* On the loop's thread, between server_start() and server_close(): why the backup may lack acknowledged writes if the run
 * ends now. NULL: it has them all, there is no backup, or other voters continue it. */
const char *server_backup_gap(const struct server *s);
bool server_needs_others(const struct server *s); /* after server_start(): it serves only with other members */
void server_close(struct server *s);              /* accepts NULL */

#endif
