/* server_usage -- has usage by prefix counted (server/usage/usage.h): in short steps on the stage's
 * thread, with pauses between them, so that writes hardly notice. */
#ifndef ORLOP_SERVER_SERVER_USAGE_H
#define ORLOP_SERVER_SERVER_USAGE_H

#include "server/net/loop/runtime.h"
#include "server/node/node.h"
#include "server/usage/usage.h"

struct server_usage;

struct server_usage_options { /* all borrowed */
    struct usage *usage;
    struct runtime *runtime;
    struct node *node;
    struct kv_store *store;
    struct logger *logger;
};

struct server_usage *server_usage_start(const struct server_usage_options *o);
/* The loop has ended, the runtime is still there. NULL is fine. */
void server_usage_stop(struct server_usage *u);

#endif
