/* k3s_elections -- the leader elections of k3s's controllers.
 *
 * On SQLite k3s holds none. On any etcd it renews four Leases every two seconds, and exits if it cannot. So a cluster's
 * only server gets long periods. The elections stay on: a server that joins later obeys the duration in each Lease.
 *
 * Three of the Leases have a new holder at each start, which would wait until the old one has expired. So those of this
 * host's previous k3s are deleted first. A holder is HOSTNAME_UUID, and each server records its host name in
 * SHARED_K3S_HOST, because two servers may have the same. After `init --recover`, so are those of any host that have not
 * been renewed since, because their cluster is lost. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_K3S_ELECTIONS_H
#define ORLOP_CMD_ORLOPCTL_K3S_K3S_ELECTIONS_H

#include "cmd/orlopctl/host/setup.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

/* Before each start of k3s. Without a response of the cluster, the periods are k3s's own. */
void k3s_elections_prepare(struct ctl *c, struct managed *m, const struct k3s *k, bool cluster_responds);
void k3s_elections_note_recovery(struct shared_state *state, int64_t revision); /* of the recovered data */
void k3s_elections_remove(struct setup *s); /* the settings, and this server's record in s->m.shared */
/* The server whose k3s has last started with the long periods; NULL: none. */
const char *k3s_elections_slow_server(const struct managed *m);

#endif
