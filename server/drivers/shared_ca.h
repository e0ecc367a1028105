/* shared_ca -- tells members from clients when the peer port accepts the certificates of both.
 *
 * That is so if the peers' CA also signs client certificates, and --peer-cert-allowed-cn and -hostname are not set.
 * While authentication is enabled, --auto-join and `orlopctl recover` then serve only a certificate that
 *
 *   - has a member's name as its common name, or the common name of this member's own certificate, or
 *   - is valid for the host of a member's peer URL, and does not name a user without the root role.
 *
 * Members are those of --initial-cluster, and of the member list now or at an earlier request: a replacement removes
 * the old member before it adds the new one. The other routes of the peer port are not guarded, because a wrong guess
 * there would stop replication. `doctor` asks for the flags instead. */
#ifndef ORLOP_SERVER_DRIVERS_SHARED_CA_H
#define ORLOP_SERVER_DRIVERS_SHARED_CA_H

#include "base/os/file_stamp.h"
#include "server/config/config.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

struct shared_ca { /* set the first two, which are borrowed, and zero the rest */
    const struct config *config;
    struct logger *logger;
    struct file_stamp stamps[2]; /* of the CA files that `is_shared` describes */
    bool is_shared;
    struct buf members; /* names and hosts, each followed by a zero byte */
    struct log_limit refusals;
};

void shared_ca_deinit(struct shared_ca *s);
bool shared_ca_admits_clients(struct shared_ca *s); /* the peer port accepts a client's certificate */
/* True: the caller may be a client, and must not be served; this is logged. Call it as the request arrives. */
bool shared_ca_refuses(struct shared_ca *s, const struct node *node, uint64_t now_ms, struct peer_request *r);

#endif
