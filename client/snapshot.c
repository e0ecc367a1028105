/* snapshot -- the stream of orlop_snapshot().
 *
 * A member sends its own data, also if it is cut off from the others. So each attempt begins with a linearizable read on
 * that member, after which it has every acknowledged write. */
#include "client/orlop_private.h"

struct snapshot {
    bool is_current; /* the read has succeeded, or is not wanted: the call under way is the download */
    bool began;      /* a chunk was handed out, so no other attempt can follow */
};

static void send_read(struct orlop_stream *s)
{
    struct orlop_request *read = orlop_with(orlop_get(s->client, orlop_str("health")), ORLOP_COUNT_ONLY, 1);
    struct buf message = {0};

    request_encode(read, &message);
    s->attempt_ms = s->client->call_timeout_ms;
    run_begin_call(s, read->kind->path, buf_bytes(&message), true);
    buf_deinit(&message);
    orlop_request_free(read);
}

static void send_download(struct orlop_stream *s)
{
    s->attempt_ms = 0;
    run_begin_call(s, s->request->kind->path, BYTES_LIT(""), true);
}

static void start(struct orlop_stream *s)
{
    struct snapshot *state = s->state;

    state->is_current = s->request->accepts_stale;
    if (!run_authorise(s))
        return;
    if (state->is_current)
        send_download(s);
    else
        send_read(s);
}

static void message(struct orlop_stream *s, struct bytes m)
{
    struct snapshot *state = s->state;

    if (!state->is_current)
        return;
    state->began = true;
    run_answer(s, run_read_message(s, m));
}

/* An error of the connection or the login would also have ended the download, and needs no explanation. */
static struct orlop_reply *read_failure(const struct client_status *status)
{
    struct buf text = {0};
    struct orlop_reply *reply;

    if (status->unprocessed || status->code == GRPC_PERMISSION_DENIED || status->code == GRPC_UNAUTHENTICATED ||
        status->code == GRPC_INVALID_ARGUMENT)
        return run_failure(status);
    buf_append_bytes(&text, status->text);
    buf_append_str(&text, "; the member cannot confirm that it has every write, so it gave no snapshot. Ask a member "
                          "that has a quorum, or take this one's data as it is with `orlopctl snapshot save`");
    reply = reply_error(status->code, buf_bytes(&text));
    buf_deinit(&text);
    return reply;
}

static void closed(struct orlop_stream *s, const struct client_status *status)
{
    struct snapshot *state = s->state;

    if (status->code == GRPC_OK && state->is_current) {
        run_end(s, NULL);
    } else if (status->code == GRPC_OK) {
        state->is_current = true;
        send_download(s);
    } else if (state->began || !run_again(s, status, true)) {
        run_end(s, state->is_current ? run_failure(status) : read_failure(status));
    }
}

const struct runner run_snapshot = {
    .state_bytes = sizeof(struct snapshot), .start = start, .message = message, .closed = closed};
