/* go_calls -- runs the calls of several goroutines on one thread, so that they share writes and waits.
 *
 * The function is exported for the Go package alone (client/go/groups.go). */
#include "client/callbacks.h"
#include "client/turns.h"

/* The package declares it too. Older packages use newer libraries, so its layout must not change. */
struct go_call {
    struct orlop_request *request; /* until the call has begun */
    struct orlop_stream *pending;  /* from then until it has a reply; as with orlop_try_call() */
    struct orlop_reply *reply;
};

/* Begins the calls that are new, and waits at most `wait_ms` until any has a reply. None of them may have one yet. */
ORLOP_API void orlop_go_calls(struct orlop_client *c, struct go_call *calls, size_t count, int64_t wait_ms);

static bool take_replies(struct go_call *calls, size_t count)
{
    bool has_any = false;

    for (struct go_call *call = calls; call < calls + count; call++) {
        call->reply = turns_take_answer(call->pending);
        has_any |= call->reply != NULL || call->pending->ended;
    }
    return has_any;
}

static void await_any(struct orlop_client *c, struct go_call *calls, size_t count, uint64_t until_ms)
{
    struct orlop_stream *const first = calls[0].pending;

    for (size_t i = 0; i < count; i++)
        calls[i].pending->awaited_with = first;
    turns_begin_wait(first);
    for (bool last = false; !take_replies(calls, count) && !last;) {
        last = turns_has_passed(until_ms);
        turns_wait(c, first, until_ms);
    }
    turns_end_wait(first);
    for (size_t i = 0; i < count; i++)
        calls[i].pending->awaited_with = NULL;
}

void orlop_go_calls(struct orlop_client *c, struct go_call *calls, size_t count, int64_t wait_ms)
{
    MEMORY_OF(c);

    handle_lock(c);
    turns_note_call(c, wait_ms);
    for (struct go_call *call = calls; call < calls + count; call++) {
        if (call->request != NULL)
            *call = (struct go_call){.pending = handle_begin_call(call->request)};
    }
    await_any(c, calls, count, turns_deadline_ms(wait_ms));
    for (struct go_call *call = calls; call < calls + count; call++) {
        call->reply = handle_end_call(call->pending, call->reply);
        if (call->reply != NULL)
            call->pending = NULL;
    }
    if (c->closed == NULL)
        client_loop_flush(c->loop); /* if one call has failed at once, the others are not sent yet */
    callbacks_send_farewells(c);
    turns_pass(c, wait_ms);
    pthread_mutex_unlock(&c->lock);
}
