/* What open calls hold. One that waits keeps its request, a stream its watchers, and no queue knows of either. */
#include "server/net/conn.h"
#include "server/net/grpc_private.h"

enum {
    CONNECTION_SHARE = 2,
    TELL_BYTES = 64 * 1024, /* loops add to the common count in such steps: it stays in the cache of each */
};

const char grpc_too_much_held[] = "orlop: open calls and watchers hold too much of this member's memory";

static void hold(struct grpc_call *const call, const size_t bytes)
{
    struct runtime *const r = call->r;
    const int64_t more = (int64_t)bytes - (int64_t)call->held_bytes;

    call->held_bytes = bytes;
    if (call->c != NULL)
        call->c->held_bytes += more;
    r->held_untold += more;
    if (r->options.held != NULL && (r->held_untold > TELL_BYTES || r->held_untold < -TELL_BYTES)) {
        atomic_fetch_add_explicit(&r->options.held->bytes, r->held_untold, memory_order_relaxed);
        r->held_untold = 0;
    }
}

void grpc_call_keeps(struct grpc_call *const call, const size_t bytes)
{
    hold(call, GRPC_CALL_BYTES + call->arena.bytes + call->collected_bytes + bytes);
}

void grpc_call_release(struct grpc_call *const call)
{
    hold(call, 0);
}

bool grpc_call_may_keep_more(const struct grpc_call *const call)
{
    const struct held_memory *const all = call->r->options.held;

    return all == NULL || (atomic_load_explicit(&all->bytes, memory_order_relaxed) <= all->bytes_max &&
                           (call->c == NULL || call->c->held_bytes <= all->bytes_max / CONNECTION_SHARE));
}

bool grpc_call_fits(struct grpc_call *const call)
{
    if (grpc_call_may_keep_more(call))
        return true;
    grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED, grpc_too_much_held);
    return false;
}

bool grpc_call_collects(struct grpc_call *const call, const uint64_t bytes)
{
    const struct held_memory *const all = call->r->options.held;

    if (!grpc_call_admit(call)) /* it will be unread as a whole */
        return false;
    if (all != NULL && (int64_t)bytes > all->bytes_max - atomic_load_explicit(&all->bytes, memory_order_relaxed)) {
        grpc_call_finish(
            call, GRPC_RESOURCE_EXHAUSTED,
            "orlop: this member has no room for so large an answer as JSON; ask for fewer keys at a time, or use gRPC");
        return false;
    }
    hold(call, call->held_bytes - call->collected_bytes + bytes);
    call->collected_bytes = bytes;
    return true;
}
