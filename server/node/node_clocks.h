/* node_clocks -- whether the leader may trust its wall clock, and with it the dates of leases (lessor.h).
 *
 * The wall clock counts while it is set, and a majority of the voters agrees with it within CLOCK_READING_SKEW_MS. A
 * peer's clock is measured against this machine's uptime, so a step of the leader's own clock shows at once. */
#ifndef ORLOP_SERVER_NODE_NODE_CLOCKS_H
#define ORLOP_SERVER_NODE_NODE_CLOCKS_H

#include "server/node/node.h"

/* The Unix time on which a majority of the voters agrees. 0: there is none, or this member is not the leader. */
uint64_t node_agreed_unix_ms(struct node *n);

/* A lone store: its program is its only client, and it is the only voter. */
bool node_is_lone_store(const struct node *n);
/* Such a member would renew a lease without removing its date. */
bool node_has_etcd_member(const struct node *n);
/* Dates count with an agreed wall clock and no etcd member, and always in a lone store. */
struct lease_time node_lease_time(const struct node *n);

#endif
