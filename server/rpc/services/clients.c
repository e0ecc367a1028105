/* Clients.Disconnect (proto/clients.proto). */
#include "clients.pb-c.h"
#include "server/rpc/rpc_private.h"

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
