/* release -- the request of orlop_release(): repeated if its outcome is unknown, and given up when the quorum is lost.
 *
 * A member holds a write without a leader until its own timeout of 7 seconds. Programs release their locks as they exit,
 * and when all members stop together the last ones would wait that long. So while the call is pending, small reads ask
 * whether there is a leader. The call itself stays in flight, and an ordinary election or a slow disk does not fail it. */
#include "client/orlop_private.h"

enum { PROBE_MS = 200, LEADERLESS_MS = 1000 /* the default election timeout */ };

struct release {
    struct one_answer call; /* first: the state of run_call */
    struct orlop_stream *stream, *probe;
    struct client_timer timer;
    uint64_t leader_ms; /* when the cluster may last have had a leader */
};

static void probed(void *ctx, struct orlop_stream *probe, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct release *r = s->state;
    const uint64_t now = client_now_ms();

    if (reply->reason != REASON_NO_LEADER)
        r->leader_ms = now;
    orlop_reply_free(reply);
    run_stop(probe);
    r->probe = NULL;
    if (s->ended)
        return;
    if (now - r->leader_ms < LEADERLESS_MS)
        client_timer_set(s->client->loop, &r->timer, now + PROBE_MS);
    else
        run_end(s, reply_error(ORLOP_UNAVAILABLE, BYTES_LIT("the release was not confirmed, because the cluster has no "
                                                            "leader; at the latest, the key expires with its TTL")));
}

/* Without a deadline, a probe asks each member once. */
static void probe(struct client_timer *t)
{
    struct release *r = LIST_ENTRY(t, struct release, timer);
    struct orlop_request *get;

    if (r->stream->ended)
        return;
    get = orlop_with(orlop_get(r->stream->client, (struct orlop_bytes){"", 1}), ORLOP_SERIALIZABLE, 1);
    get->timeout_ms = 0;
    r->probe = run_new(get, &run_leader_call);
    r->probe->sink = probed;
    r->probe->ctx = r->stream;
    run_begin(r->probe);
}

static void start(struct orlop_stream *s)
{
    struct release *r = s->state;

    if (r->stream == NULL) {
        r->stream = s;
        r->leader_ms = client_now_ms();
        r->timer.due = probe;
        client_timer_set(s->client->loop, &r->timer, r->leader_ms + PROBE_MS);
    }
    run_call.start(s);
}

static void message(struct orlop_stream *s, struct bytes m)
{
    run_call.message(s, m);
}

/* After an attempt that may have deleted the key, a missing key is success. */
static void closed(struct orlop_stream *s, const struct client_status *status)
{
    if (!status->unprocessed && (status->code == GRPC_UNAVAILABLE || status->foreign))
        s->request->not_found = NULL;
    run_call.closed(s, status);
}

static void stop(struct orlop_stream *s)
{
    struct release *r = s->state;

    client_timer_clear(s->client->loop, &r->timer);
    if (r->probe != NULL)
        run_stop(r->probe);
    run_call.stop(s);
}

const struct runner run_release = {.state_bytes = sizeof(struct release),
                                   .timed = true,
                                   .start = start,
                                   .message = message,
                                   .closed = closed,
                                   .stop = stop};
