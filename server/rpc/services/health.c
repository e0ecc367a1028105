#include "server/rpc/rpc_private.h"

static Grpc__Health__V1__HealthCheckResponse__ServingStatus status_of(const struct rpc_server *s)
{
    return node_is_stalled(s->node) ? GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__NOT_SERVING
                                    : GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVING;
}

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

    if (q == NULL)
        return;
    if (q->service[0] != '\0') {
        rpc_finish(call, STATUS_UNKNOWN_HEALTH_SERVICE);
        return;
    }
    send_status(call, status_of(s));
    grpc_call_finish(call, GRPC_OK, "");
}

void health_list(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Grpc__Health__V1__HealthListResponse reply = GRPC__HEALTH__V1__HEALTH_LIST_RESPONSE__INIT;
    Grpc__Health__V1__HealthListEntry entry = GRPC__HEALTH__V1__HEALTH_LIST_ENTRY__INIT, *entries = &entry;
    Grpc__Health__V1__HealthCheckResponse serving = GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__INIT;

    if (rpc_decode(call, &grpc__health__v1__health_list_request__descriptor, message) == NULL)
        return;
    serving.status = status_of(s);
    entry.value = &serving;
    reply.n_statuses = 1;
    reply.statuses = &entries;
    rpc_reply_pb(call, &reply.base);
}

static void watch_closed(struct rpc_job *job)
{
    (void)job; /* it is in the call's arena */
}

/* The stream stays open until one side ends it. Its job has no slices, and waits in `health_watches`. */
void health_watch(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Grpc__Health__V1__HealthCheckRequest *q = (Grpc__Health__V1__HealthCheckRequest *)rpc_decode(
        call, &grpc__health__v1__health_check_request__descriptor, message);
    struct rpc_job *job;

    if (q == NULL)
        return;
    if (q->service[0] != '\0') {
        send_status(call, GRPC__HEALTH__V1__HEALTH_CHECK_RESPONSE__SERVING_STATUS__SERVICE_UNKNOWN);
        return;
    }
    health_turn(s);
    job = arena_zalloc(grpc_call_arena(call), sizeof *job);
    job->deinit = watch_closed;
    rpc_job_start(s, call, job);
    list_remove(&job->link);
    list_add_tail(&s->health_watches, &job->link);
    send_status(call, status_of(s));
}

void health_turn(struct rpc_server *s)
{
    if (s->told_not_serving == node_is_stalled(s->node))
        return;
    s->told_not_serving = node_is_stalled(s->node);
    LIST_EACH(it, &s->health_watches)
        send_status(LIST_ENTRY(it, struct rpc_job, link)->call, status_of(s));
}
