/* server_check -- compares the data of all members by etcd's HashKV, also with members that are an
 * etcd (docs/etcd/behaviour.md 5.6).
 *
 * The leader asks every --corrupt-check-time at the current revision, and with the gate
 * CompactHashCheck every --compact-hash-check-time at the newest compaction, which then leaves a
 * hash in a store of any size. Only hashes of equal revision and compact revision say anything. Who
 * differs from most gets the alarm CORRUPT. With the gate InitialCorruptCheck a member compares
 * itself with the others before it serves anybody.
 *
 * Without any flag, every member also runs the scans that its consistency check asks for
 * (node_compare.h). Their interval grows with the size of the store. */
#ifndef ORLOP_SERVER_SERVER_CHECK_H
#define ORLOP_SERVER_SERVER_CHECK_H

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
/* Compares this member with those that answer; `done` from the loop, or at once when there is
 * nothing to compare. */
void server_check_first(struct server_check *c, void (*done)(void *ctx, bool differs), void *ctx);
/* No round begins any more, and nothing is done with what is under way; behind it the node may go.
 * NULL is fine. */
void server_check_stop(struct server_check *c);
void server_check_free(struct server_check *c); /* after peers_close() and runtime_free() */

#endif
