/* node_readiness -- should clients be sent to this member? /readyz asks this, and then makes a linearizable read.
 *
 * A member is not ready if its commits hang, if no new client can connect, or if it sends its clients away.
 *
 * Other faults are partial: a full disk, failing lease renewals, and links that lose large messages. If most members share
 * one, taking them out of service would turn it into an outage. So a member with a partial fault asks the other voters, and
 * is not ready only while at least half of all voters say that they are sound. etcd never says so. */
#ifndef ORLOP_SERVER_NODE_HEALTH_NODE_READINESS_H
#define ORLOP_SERVER_NODE_HEALTH_NODE_READINESS_H

#include "admin/health/report.h"
#include "server/node/node.h"

enum { READINESS_REASON_BYTES = 2 * REPORT_ERROR_BYTES };

bool node_readiness_fails(const struct node *n, char why[READINESS_REASON_BYTES]);
/* For a gateway, which makes no read, and compares the members itself. So it also fails if the member knows that a read
 * would not succeed, and for any partial fault. */
bool node_readiness_fails_now(const struct node *n, char why[READINESS_REASON_BYTES]);

enum others_room node_others_room(const struct node *n);

/* Its disk is exhausted, or has completed no write for an election timeout. It may still serve, but it completes no quorum. */
bool node_cannot_store(const struct node *n);
/* A revision that its WAL is known to reach. The view is further while the member applies ahead of its WAL. */
int64_t node_synced_revision(const struct node *n);
/* A write of the last few seconds has taken a quarter of a second or more. */
bool node_wal_is_slow(const struct node *n);
/* The kind and size of the request that writes wait for, while applying it uses CPU time. NULL: any wait is the disk's. */
const char *node_long_request(const struct node *n);

#endif
