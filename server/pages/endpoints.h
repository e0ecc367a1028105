/* endpoints -- the HTTP pages beside gRPC: /version, /health, /livez, /readyz, /metrics,
 * /debug/vars, and our own, such as /orlop/revision.
 *
 * What they say about the member they ask through a struct of functions, so that this file knows
 * HTTP and nothing else. Everything runs on the loop's thread. A page that needs a read waits for
 * it; a client that went away meanwhile costs nothing but that read. */
#ifndef ORLOP_SERVER_ENDPOINTS_H
#define ORLOP_SERVER_ENDPOINTS_H

#include "server/metrics/metrics.h"
#include "server/net/http/http.h"

struct endpoints;
struct endpoint_read;

enum { ENDPOINT_ALARM_NOSPACE = 1, ENDPOINT_ALARM_CORRUPT = 2, ENDPOINT_ALARM_OTHER = 4, ENDPOINT_DISK_FULL = 8 };

struct endpoint_facts {
    unsigned (*alarms)(
        /* active ones, of any member; and whether this one refuses writes for want of disk space */
        void *ctx);
    bool (*has_leader)(void *ctx);
    bool (*is_learner)(void *ctx);
    const char *(*cluster_version)(void *ctx); /* NULL: not decided yet */
    const char *(*storage_version)(void *ctx); /* NULL: unknown */
    /* Reads one key like a Range; ends in endpoint_read_done(), at once or later, exactly once,
     * within the server's request timeout. */
    void (*read)(void *ctx, bool serializable, struct endpoint_read *r);
    void (*raft_status)(void *ctx, struct buf *out);     /* a JSON object */
    void (*revision)(void *ctx, struct http_request *r); /* responds to GET /orlop/revision, now or later */
    /* `client`: for a client listener, which everybody may reach who has keys here */
    void (*metrics)(void *ctx, bool client, struct buf *out);
    /* Pages that etcd does not have. False: this is none. NULL: there are none. */
    bool (*own)(void *ctx, bool client, struct http_request *r);
    /* Why --auto-join keeps the member from being ready; NULL: it does not. The function may be NULL too. */
    const char *(*waits_for)(void *ctx);
    void *ctx;
};

struct endpoint_options {
    struct endpoint_facts facts;
    struct metrics *metrics; /* borrowed: results are counted there */
    /* Handles /v3/ and /v3beta/; NULL: they are unknown paths. */
    void (*gateway)(void *ctx, struct http_request *r);
    void *gateway_ctx;
};

struct endpoints *endpoints_new(const struct endpoint_options *o);
/* No request may be open, no read under way. NULL is fine. */
void endpoints_free(struct endpoints *e);

/* The pages of a client listener; of --listen-metrics-urls. */
struct http_options endpoints_client(struct endpoints *e);
struct http_options endpoints_metrics(struct endpoints *e);
/* For a member that serves no clients yet: it is alive, and every other page says what it waits for. */
struct http_options endpoints_probes(struct endpoints *e);

/* `error`: the text of a failure, or NULL. */
void endpoint_read_done(struct endpoint_read *r, const char *error);

#endif
