/* server_managed -- drives the keeper (server/managed/keeper.h), and serves the peer routes of --managed-dir.
 *
 * One job at a time stores the state, renews the derived files, and looks at the host's address. */
#ifndef ORLOP_SERVER_DRIVERS_MANAGED_SERVER_MANAGED_H
#define ORLOP_SERVER_DRIVERS_MANAGED_SERVER_MANAGED_H

#include "admin/managed/managed_dir.h"
#include "server/config/config.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct server_managed;
struct server_tls;

struct managed_inspection {
    const char *start_problem; /* what would be wrong with the flags at the next start; NULL: nothing */
    const char *data_problem;  /* what would keep that start from replacing the data; likewise */
    const char *kept;          /* as in struct managed_message */
};

/* The process's side. It lasts from one reading of the directory to the next. */
struct managed_host {
    struct managed started;
    bool is_vetted; /* see keeper_options */
    /* Reads the directory again, and changes nothing. Called on any thread. */
    struct managed_inspection (*inspect)(const struct managed_host *h, struct arena *a);
    /* Stops the member. Unless it has `failed`, the process then reads the directory again. */
    void (*restart)(struct managed_host *h, bool failed);
};

struct server_managed_options { /* all borrowed */
    struct managed_host *host;
    const struct config *config;
    const struct server_tls *tls;
    struct runtime *runtime;
    struct peers *peers;
    struct logger *logger;
    struct node *node; /* NULL: the member waits, and the rest is not used */
    /* The settings that need no restart. False: they are not in effect yet. */
    bool (*apply)(void *ctx, const struct shared_state *effective);
    void (*vetted)(void *ctx); /* host->is_vetted has become true */
    /* Stops without a transfer of the leadership. It marks the data as retired if the directory has stored the reason. */
    void (*retire)(void *ctx, bool is_stored);
    void *ctx;
};

struct server_managed *server_managed_new(const struct server_managed_options *o); /* NULL without a host */
/* The rest accept NULL. */
bool server_managed_handle(struct server_managed *m, struct peer_request *r); /* false: it is not for this module */
bool server_managed_may_join(const struct server_managed *m);
const char *server_managed_url(const struct server_managed *m, size_t i); /* see keeper_url() */
void server_managed_will_stop(struct server_managed *m); /* no restart elsewhere may count on this member */
void server_managed_stop(struct server_managed *m);      /* it starts no more work */
void server_managed_free(struct server_managed *m);

#endif
