#include "server/rpc/rpc_private.h"

static void send_status(struct grpc_call *call, Grpc__Health__V1__HealthCheckResponse__ServingStatus status)
{
    Grpc__Health__V1__HealthCheckResponse reply = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;

    reply.status = status;
    grpc_call_send(call, pb_encode_arena(&reply.base, grpc_call_arena(call)));
}

void health_check(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Grpc__Health__V1__HealthCheckRequest *q = (Grpc__Health__V1__HealthCheckRequest *)rpc_decode(
        call, &grpc__health__v1__health_check_request__descriptor, message);

    (void)s;
    if (q == NULL)
        return;
    if (q->service[0] != '\0') {
        rpc_finish(call, STATUS_UNKNOWN_HEALTH_SERVICE);
        return;
    }
    send_status(call, GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING);
    grpc_call_finish(call, GRPC_OK, "");
}

void health_list(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Grpc__Health__V1__HealthListResponse reply = GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__INIT;
    Grpc__Health__V1__HealthListEntry entry = GRPC__HEALTH__V1__HEALTH_LIST_ENTRY__INIT, *entries = &entry;
    Grpc__Health__V1__HealthCheckResponse serving = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;

    (void)s;
    if (rpc_decode(call, &grpc__health__v1__health_list_request__descriptor, message) == NULL)
        return;
    serving.status = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
    entry.value = &serving;
    reply.n_statuses = 1;
    reply.statuses = &entries;
    rpc_reply_pb(call, &reply.base);
}

/* The status of this server does not change while it serves; the stream stays open until one side ends it. */
void health_watch(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Grpc__Health__V1__HealthCheckRequest *q = (Grpc__Health__V1__HealthCheckRequest *)rpc_decode(
        call, &grpc__health__v1__health_check_request__descriptor, message);

    (void)s;
    if (q != NULL)
        send_status(call, q->service[0] == '\0'
                              ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING
                              : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN);
}
