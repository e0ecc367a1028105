/* The service Clients (proto/clients.proto). */
#include "clients.pb-c.h"
#include "server/node/health/node_readiness.h"
#include "server/rpc/rpc_private.h"

enum { STOP_DELAY_MS = 3000 }; /* a gateway with connections probes twice a second, unless it lacks CPU time */

void clients_disconnect(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    const Orloppb__DisconnectRequest *q =
        (Orloppb__DisconnectRequest *)rpc_decode(call, &orloppb__disconnect_request__descriptor, message);
    Orloppb__DisconnectResponse response = ORLOPPB__DISCONNECT_RESPONSE__INIT;

    (void)s;
    if (q == NULL)
        return;
    response.connections = client_account_disconnect_others(grpc_call_client(call), q->client);
    rpc_reply_pb(call, &response.base);
}

/* Appends a zero byte too. A member has no name before its first start. */
static void list_members(const struct cluster_info *cluster, struct buf *out)
{
    for (const struct member_info *m = cluster->members; m < cluster->members + cluster->member_count; m++)
        if (*m->name != '\0' && m->peer_url_count > 0)
            buf_printf(out, "%s%s=%s", out->len > 0 ? "," : "", m->name, m->peer_urls[0]);
    buf_append_byte(out, 0);
}

void rpc_server_will_stop(struct rpc_server *s)
{
    s->will_stop = true;
}

void clients_probe(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    const Orloppb__ProbeRequest *q =
        (Orloppb__ProbeRequest *)rpc_decode(call, &orloppb__probe_request__descriptor, message);
    Orloppb__ProbeResponse response = ORLOPPB__PROBE_RESPONSE__INIT;
    char why[READINESS_REASON_BYTES];
    struct buf members = {0};

    if (q == NULL)
        return;
    if (q->n_drain_ports > 0)
        client_account_drain_ports(grpc_call_client(call), q->drain_ports, q->n_drain_ports);
    client_account_delay_stop(grpc_call_client(call), q->delays_stop ? rpc_server_now_ms(s) + STOP_DELAY_MS : 0);
    response.is_stopping = s->will_stop;
    if (s->will_stop)
        response.problem = strcpy(why, "orlop: this member is about to stop");
    else if (node_readiness_fails_now(s->node, why))
        response.problem = why;
    if (s->o.managed_id != NULL)
        response.managed_id = (char *)(uintptr_t)s->o.managed_id;
    list_members(node_cluster(s->node), &members);
    response.members = (char *)members.data;
    rpc_reply_pb(call, &response.base);
    buf_deinit(&members);
}
