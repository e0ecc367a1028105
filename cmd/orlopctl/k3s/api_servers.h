/* api_servers -- makes sure that no API server of k3s writes to the cluster, before its data is taken or replaced. */
#ifndef ORLOP_CMD_ORLOPCTL_K3S_API_SERVERS_H
#define ORLOP_CMD_ORLOPCTL_K3S_API_SERVERS_H

#include "cmd/orlopctl/host/setup.h"

/* Both end the program if one runs. `harm` completes "k3s still runs, and". The first waits until one that has just been
 * stopped no longer counts. */
void api_servers_await_none(struct setup *s, const char *harm);
void api_servers_require_none(struct setup *s, const char *harm);

#endif
