/* server -- one running member: storage, consensus, services and listeners, put together.
 *
 * main() runs one; the embedding library and tests may run several in one process: nothing here is
 * global, and signals are the host's. A fatal error stops the member (no further acknowledgement)
 * and ends server_run() with SERVER_FATAL; the host decides what becomes of the process. */
#ifndef ORLOP_SERVER_SERVER_H
#define ORLOP_SERVER_SERVER_H

#include <sys/types.h>

#include "base/err.h"
#include "base/logger.h"

struct auto_join;       /* server/auto_join.h */
struct config;          /* server/config/config.h */
struct embedded_calls;  /* server/net/grpc/embedded_calls.h */
struct publisher;       /* server/publisher/publisher.h */
struct recover_attempt; /* server/server_recover.h */
struct snapshot_stats;  /* server/metrics/snapshot_stats.h */
struct server;

struct server_options {
    const struct config *config; /* borrowed for the member's life */
    struct logger *logger;       /* borrowed */
    mode_t socket_mode;          /* of unix:// listeners; 0: what the umask makes of it */
    /* on the loop's thread, once, after `ready to serve client requests`; may be NULL */
    void (*ready)(void *ctx);
    void (*thread)(void *ctx); /* before the member's own second thread works; may be NULL */
    void *ctx;
    struct snapshot_stats *snapshots; /* borrowed; the same one when the member starts again */
    struct auto_join *auto_join;      /* likewise; NULL: --auto-join is refused */
    struct recover_attempt *recover;  /* likewise; NULL: `orlopctl recover` is not served */
    /* For callers inside the process; borrowed, NULL: there are none. Served once the member is
     * ready. */
    struct embedded_calls *embedded;
    struct publisher *publisher;
    bool reopened; /* server_reopens() of the previous run in this process */
};

/* Binds the listeners, recovers or bootstraps. On error `report` holds a sentence for people. Logs
 * its progress. */
MUST_CHECK err_t server_start(const struct server_options *o, char *report, size_t report_size, struct server **out);

enum { SERVER_STOPPED = 0, SERVER_FATAL = -1, SERVER_RESTART = -2 };
/* Runs until stopped. SERVER_RESTART: a snapshot was received, the tables are damaged, or --auto-join or `recover` has
 * decided; close the member and start it again to go on. */
int server_run(struct server *s);
/* After server_run(): it ended only to reopen the database. */
bool server_reopens(const struct server *s);
/* from any thread, before server_run() returns; hands the lead over first */
void server_stop(struct server *s);
struct server_socket {
    int fd; /* listens at `url`; both are borrowed until `done`, and `url` for the member's life */
    const char *url;
    /* On the member's thread, at the latest in server_close(). `error` is NULL unless the socket cannot be served. */
    void (*done)(void *ctx, const char *error);
    void *ctx;
};
/* Also serves clients on a socket of the host. From any thread, before server_close(), and not again before `done`. */
void server_adopt_socket(struct server *s, const struct server_socket *socket);
/* before server_run(): it needs no other member to serve */
bool server_is_alone(struct server *s);
/* after SERVER_FATAL: what made it stop; lives as long as the member */
const char *server_why(struct server *s);
/* after server_run() returned, or instead of it; NULL is fine */
void server_close(struct server *s);

#endif
