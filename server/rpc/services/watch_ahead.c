#include "server/rpc/services/watch_ahead.h"

#include "server/rpc/caller.h"

static void catch_up(struct watch_ahead *a)
{
    a->asks_again = false;
    rpc_ask(a->call, grpc_call_server_ctx(a->call), true, &a->read);
}

static void judge(struct node_read *read, enum status status)
{
    struct watch_ahead *a = LIST_ENTRY(read, struct watch_ahead, read);

    if (grpc_call_finished(a->call))
        return;
    if (status == STATUS_TIMEOUT || status == STATUS_LEADER_CHANGED || (status == STATUS_OK && a->asks_again))
        catch_up(a);
    else if (status == STATUS_OK)
        watch_stream_end_far_ahead(a->stream);
    else
        rpc_finish(a->call, status);
}

void watch_ahead_init(struct watch_ahead *a, struct grpc_call *call, struct watch_stream *stream)
{
    *a = (struct watch_ahead){.call = call, .stream = stream, .read.done = judge};
    list_init(&a->read.link);
}

void watch_ahead_deinit(struct watch_ahead *a)
{
    node_read_forget(&a->read);
}

void watch_ahead_note_created(struct watch_ahead *a, int64_t start_rev)
{
    const struct rpc_server *s = grpc_call_server_ctx(a->call);

    if (s->o.managed_id == NULL || !watch_stream_is_far_ahead(a->stream, start_rev))
        return;
    if (list_empty(&a->read.link))
        catch_up(a);
    else
        a->asks_again = true;
}
