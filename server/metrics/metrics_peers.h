/* metrics_peers -- what the transport between members and the snapshots over it tell, as etcd's
 * etcd_network_* families. */
#ifndef ORLOP_SERVER_METRICS_PEERS_H
#define ORLOP_SERVER_METRICS_PEERS_H

#include "server/metrics/metrics.h"
#include "server/metrics/snapshot_stats.h"
#include "server/peers/peers.h"

/* Just before rendering. The histograms stay borrowed as long as `m` lives. */
void metrics_set_peers(struct metrics *m, uint64_t local_id, const struct peer_stats *peers, size_t count);
void metrics_set_snapshots(struct metrics *m, const struct snapshot_stats *s); /* likewise */

#endif
