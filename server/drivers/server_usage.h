/* server_usage -- drives the counting of usage by prefix and of the quotas (server/usage/). It runs in short steps on the storage
 * thread, with pauses between them, so that writes are hardly delayed. */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_USAGE_H
#define ORLOP_SERVER_DRIVERS_SERVER_USAGE_H

#include "server/net/loop/runtime.h"
#include "server/node/node.h"
#include "server/usage/prefix_quotas.h"
#include "server/usage/usage.h"

struct server_usage;

struct server_usage_options { /* all borrowed */
    struct usage *usage;      /* NULL: it is not counted */
    struct prefix_quotas *quotas;
    struct runtime *runtime;
    struct node *node;
    struct kv_store *store;
    struct logger *logger;
};

struct server_usage *server_usage_start(const struct server_usage_options *o);
void server_usage_read_rules(struct server_usage *u); /* when the roles have changed */
/* Call it after the loop has ended, before the runtime is freed. NULL is fine. */
void server_usage_free(struct server_usage *u);

#endif
