/* rivals -- a member looks for other clusters at the peer URLs that its --initial-cluster lists.
 *
 * A member with data ignores that list. So members that once ran alone, and then get the same list, remain separate
 * clusters, and Raft never connects them. A sole member therefore keeps requesting GET /members, which etcd and every
 * release serve. A peer that waits to join refuses it, so whoever responds is in another cluster, or is a copy.
 *
 * A member of a larger cluster asks only the listed peers that are neither members nor removed by an operator, so a
 * complete cluster sends nothing. Its member list may be behind, so it needs evidence: another cluster ID, or a member
 * list that conflicts with its own.
 *
 * This only reports. Which data to keep is the operator's decision. */
#ifndef ORLOP_SERVER_DRIVERS_HEALTH_RIVALS_H
#define ORLOP_SERVER_DRIVERS_HEALTH_RIVALS_H

#include "admin/health/report.h"
#include "server/config/config.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct rivals;

struct rivals_options { /* all borrowed */
    const struct config *config;
    const struct node *node;
    struct peers *peers;
    struct logger *logger;
    uint64_t cluster_id;
    bool is_embedded;
};

struct rivals *rivals_new(const struct rivals_options *o);
void rivals_free(struct rivals *r);                    /* after the transport has closed */
void rivals_sample(struct rivals *r, uint64_t now_ms); /* every few seconds */
void rivals_report(const struct rivals *r, struct report *out);

#endif
