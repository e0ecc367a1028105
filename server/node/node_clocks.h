/* node_clocks -- what the leader knows of the voters' wall clocks, and so whether the dates of leases (lessor.h) count.
 *
 * Dates count while the leader's clock is set, and a majority of the voters is within CLOCKS_NEAR_MS of it. A date is
 * written by the latest clock of such a majority, and read by the earliest clock of one. Any two majorities share a
 * member, so a reader never takes more time for passed than has. A peer's clock is measured against this machine's
 * uptime, so a step of the leader's own clock shows at once.
 *
 * A leader of release 0.14.0 uses its own clock, and only while a majority is within CLOCK_READING_SKEW_MS of it. */
#ifndef ORLOP_SERVER_NODE_NODE_CLOCKS_H
#define ORLOP_SERVER_NODE_NODE_CLOCKS_H

#include "server/node/node.h"

enum { CLOCKS_NEAR_MS = 60 * 1000 };

/* The Unix time, if a majority of the voters agrees with it within CLOCK_READING_SKEW_MS. 0: none does, or this member is
 * not the leader. */
uint64_t node_agreed_unix_ms(struct node *n);

struct clock_dissent {
    struct clock_reading own;
    bool is_outvoted;  /* so many voters are measured to be far from this clock that no majority can be near it */
    bool is_far_ahead; /* of some voter's */
};
struct clock_dissent node_clock_dissent(const struct node *n);

/* Its program is its only client, and it is the only voter. */
bool node_is_lone_store(const struct node *n);
/* Such a member would renew a lease without removing its date. */
bool node_has_etcd_member(const struct node *n);
/* Dates always count in a lone store, and never beside an etcd member. */
struct lease_time node_lease_time(const struct node *n);

#endif
