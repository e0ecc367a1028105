/* server_check -- compares the data of all members, etcd's too, with HashKV (docs/etcd/behaviour.md 5.6).
 *
 * The leader compares the current revision every --corrupt-check-time. With the feature gate CompactHashCheck it also
 * compares the newest compaction every --compact-hash-check-time. Only hashes of equal revision and compact revision are
 * comparable. A member that differs from the majority gets a CORRUPT alarm. With the gate InitialCorruptCheck, a member
 * compares itself with the others before it serves clients.
 *
 * Without any flag, every member also runs the scans that its consistency check asks for (node_compare.h). Their
 * interval grows with the size of the store. */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_CHECK_H
#define ORLOP_SERVER_DRIVERS_SERVER_CHECK_H

#include "server/config/config.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct server_check;

struct server_check_options { /* all borrowed */
    const struct config *config;
    struct runtime *runtime;
    struct peers *peers;
    struct node *node;
    struct logger *logger;
};

struct server_check *server_check_new(const struct server_check_options *o);
/* Compares this member with those that respond. `done` runs on the loop, or at once if there is nothing to compare. */
void server_check_first(struct server_check *c, void (*done)(void *ctx, bool differs), void *ctx);
/* Starts no more rounds, and drops the results of the current one. The node may then be freed. Accepts NULL. */
void server_check_stop(struct server_check *c); /* a round under way then has no result */
void server_check_free(struct server_check *c);

#endif
