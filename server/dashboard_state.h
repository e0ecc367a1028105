/* dashboard_state -- what the dashboard shows of this member and its cluster, as one object of
 * JSON. */
#ifndef ORLOP_SERVER_DASHBOARD_STATE_H
#define ORLOP_SERVER_DASHBOARD_STATE_H

#include "server/config/config.h"
#include "server/dashboard/hour.h"
#include "server/dashboard/slow_calls.h"
#include "server/dashboard_cluster.h"
#include "server/peers/peers.h"
#include "server/server_boot.h"

struct auth_user;
struct server_backup;
struct usage;

struct dashboard_facts { /* all borrowed */
    const struct config *config;
    const struct runtime *runtime;
    struct node *node;
    const struct server_store *store;
    struct peers *peers;
    const struct server_backup *backup; /* NULL: there is none */
    struct usage *usage;                /* NULL: nobody counts it */
    /* Filled in by server_dashboard.c: */
    uint64_t started_ms;
    const struct hour *hour, *cluster_hour;
    const struct dashboard_cluster *cluster;
    struct slow_calls *slow;
    bool shows_keys; /* this listener may show keys at all */
};

/* `user` is the viewer; NULL: authentication is off. */
void dashboard_state(const struct dashboard_facts *f, const struct auth_user *user, struct buf *out);

#endif
