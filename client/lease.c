/* lease -- renews a lease: three times in its life, by a short call each time, so that nothing is
 * kept open between them. A session is a lease that is granted first, and revoked in the end. */

#include "base/os/clock.h"
#include "base/status.h"
#include "client/orlop_private.h"

enum { FIRST_ATTEMPT_MS = 5000, ATTEMPT_MIN_MS = 1000 };

struct renewal {
    uint64_t asked_ms;
    uint64_t ends_ms; /* the lease may be gone after this; 0: not known yet */
    uint64_t ttl_ms;
    /* The same two moments by clock_uptime_ms(): the loop's clock stands still while the machine is suspended. */
    uint64_t asked_boot_ms, ends_boot_ms;
    bool answered;
    struct buf obstacle; /* why the last attempt failed */
    int64_t own;         /* the lease of a session, once it is there; 0: none, or it is somebody else's */
};

static void note_request(struct renewal *r)
{
    r->asked_ms = client_now_ms();
    r->asked_boot_ms = clock_uptime_ms();
}

static bool may_have_expired(const struct renewal *r)
{
    return r->ends_ms != 0 && (client_now_ms() >= r->ends_ms || clock_uptime_ms() >= r->ends_boot_ms);
}

/* How long one attempt may take: a third of the lease's life, and not beyond its end. */
static uint64_t patience(const struct orlop_stream *s, uint64_t now)
{
    const struct renewal *r = s->state;
    const uint64_t call_ms = s->client->call_timeout_ms;
    uint64_t third = r->ttl_ms / 3 > ATTEMPT_MIN_MS ? r->ttl_ms / 3 : ATTEMPT_MIN_MS;

    if (r->ends_ms == 0)
        return s->retry_until_ms != 0 && call_ms < FIRST_ATTEMPT_MS ? call_ms : FIRST_ATTEMPT_MS;
    return now < r->ends_ms && r->ends_ms - now < third ? r->ends_ms - now : third;
}

static void end_lost(struct orlop_stream *s)
{
    const struct renewal *r = s->state;
    struct buf text = {0};
    struct orlop_reply *reply;

    buf_append_str(&text, TEXT_LEASE_NOT_RENEWED);
    if (r->obstacle.len > 0)
        buf_append_str(&text, ": ");
    buf_append_bytes(&text, buf_bytes(&r->obstacle));
    reply = reply_error(ORLOP_NOT_FOUND, buf_bytes(&text));
    buf_deinit(&text);
    run_end(s, reply);
}

/* After a pause of the process, a reader may look before the loop has run its timers. */
static void expire(struct orlop_stream *s)
{
    if (!may_have_expired(s->state))
        return;
    run_drop_answers(s); /* they say that it lives */
    end_lost(s);
}

static void end_unasked(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);
    struct renewal *r = s->state;

    buf_clear(&r->obstacle);
    buf_append_str(&r->obstacle, "no response to the authentication request");
    end_lost(s);
}

/* True: it may ask. Else it waits for a token, but not for longer than the lease lives. */
static bool authorise(struct orlop_stream *s)
{
    const struct renewal *r = s->state;

    if (run_authorise(s))
        return true;
    if (r->ends_ms != 0 && (s->deadline_ms == 0 || r->ends_ms < s->deadline_ms)) {
        s->timer.due = end_unasked;
        client_timer_set(s->client->loop, &s->timer, r->ends_ms);
    }
    return false;
}

static void renew(struct orlop_stream *s)
{
    struct buf message = {0};
    struct renewal *r = s->state;
    uint64_t now = client_now_ms();

    expire(s);
    if (s->ended || !authorise(s))
        return;
    run_cancel_call(s); /* one that was answered and has not ended */
    r->answered = false;
    note_request(r);
    s->attempt_ms = patience(s, now);
    request_encode(s->request, &message);
    run_begin_call(s, s->request->kind->path, buf_bytes(&message), true);
    buf_deinit(&message);
}

static void renew_again(struct client_timer *t)
{
    renew(LIST_ENTRY(t, struct orlop_stream, timer));
}

/* A member has confirmed the lease. False: the first confirmation took so long that it proves nothing,
 * and the member is asked again before the user is told. */
static bool lives(struct orlop_stream *s, int64_t ttl)
{
    struct renewal *r = s->state;

    r->answered = true;
    r->ttl_ms = (uint64_t)ttl * 1000;
    s->failures = 0;
    s->timer.due = renew_again;
    client_timer_set(s->client->loop, &s->timer, r->asked_ms + r->ttl_ms / 3);
    if (r->ends_ms == 0 && clock_uptime_ms() - r->asked_boot_ms > r->ttl_ms - r->ttl_ms / 3)
        return false;
    r->ends_ms = r->asked_ms + r->ttl_ms; /* the member counts from a later moment */
    r->ends_boot_ms = r->asked_boot_ms + r->ttl_ms;
    buf_clear(&r->obstacle);
    s->lasting = true;
    if (r->own != 0)
        s->deadline_ms = 0; /* a session's deadline is for its first answer */
    return true;
}

static struct orlop_reply *read_renewal(const struct orlop_stream *s, struct bytes m)
{
    struct orlop_reply *reply = reply_new(s->request->kind->answer, m);

    if (reply->code != ORLOP_OK || reply->numbers[ORLOP_TTL] > 0)
        return reply;
    orlop_reply_free(reply);
    return reply_error(ORLOP_NOT_FOUND, bytes_str(status_text(STATUS_LEASE_NOT_FOUND)));
}

static void renewed_once(struct orlop_stream *s, struct bytes m)
{
    run_end(s, read_renewal(s, m));
}

static void message(struct orlop_stream *s, struct bytes m)
{
    struct renewal *r = s->state;
    struct orlop_reply *reply = read_renewal(s, m);
    bool first = r->ends_ms == 0;

    if (reply->code != ORLOP_OK) {
        run_end(s, reply);
        return;
    }
    if (!lives(s, reply->numbers[ORLOP_TTL]) || (r->own != 0 && !first)) { /* of a session, only the end is news */
        orlop_reply_free(reply);
        return;
    }
    orlop_reply_free(run_take_answer(s)); /* one that nobody has read says less than this one */
    run_answer(s, reply);
}

static void closed(struct orlop_stream *s, const struct client_status *status)
{
    struct renewal *r = s->state;
    struct client_status again = *status;
    /* Who it was is known: his password was changed, and the program may soon say the new one. */
    bool stranger =
        (status->code == ORLOP_INVALID_ARGUMENT || status->code == ORLOP_UNAUTHENTICATED) && r->ends_ms == 0;
    bool hopeless = stranger || status->code == ORLOP_PERMISSION_DENIED || status->code == ORLOP_UNIMPLEMENTED ||
                    run_left_ms(s) == 0;

    if (r->answered)
        return; /* the next one is due later */
    buf_clear(&r->obstacle);
    buf_append_bytes(&r->obstacle, status->text);
    if (!hopeless)
        again.code = GRPC_UNAVAILABLE;        /* this member could not, or not in time */
    if (status->permanent && r->ends_ms != 0) /* the code of a lost lease */
        run_end(s, reply_error(ORLOP_NOT_FOUND, status->text));
    else if (!run_again(s, &again, true))
        run_end(s, run_failure(status));
    else if (r->ends_ms != 0 && s->timer.entry.key > r->ends_ms)
        /* who relies on it must know then */
        client_timer_set(s->client->loop, &s->timer, r->ends_ms);
}

static void stop(struct orlop_stream *s)
{
    struct renewal *r = s->state;

    buf_deinit(&r->obstacle);
}

const struct runner run_lease_keep = {.state_bytes = sizeof(struct renewal),
                                      .needs_leader = true,
                                      .start = renew,
                                      .message = message,
                                      .closed = closed,
                                      .expire = expire,
                                      .stop = stop};

const struct runner run_lease_renew = {.state_bytes = sizeof(struct renewal),
                                       .needs_leader = true,
                                       .timed = true,
                                       .start = renew,
                                       .message = renewed_once,
                                       .closed = closed,
                                       .stop = stop};

/* --- sessions --------------------------------------------------------------------------------- */

static void begin_session(struct orlop_stream *s)
{
    struct transport *transport = s->client->transport;
    struct renewal *r = s->state;
    struct buf m = {0};

    if (r->own != 0) {
        renew(s);
        return;
    }
    if (!run_authorise(s))
        return;
    note_request(r);
    if (transport->session_id != NULL) /* for each attempt, because an earlier one may have been applied */
        s->request->m.lease_grant.id = transport->session_id(transport);
    request_encode(s->request, &m);
    run_begin_call(s, s->request->kind->path, buf_bytes(&m), true);
    buf_deinit(&m);
}

static void session_message(struct orlop_stream *s, struct bytes m)
{
    struct renewal *r = s->state;
    struct orlop_reply *reply;
    bool is_confirmed;

    if (r->own != 0) {
        message(s, m);
        return;
    }
    reply = reply_new(s->request->kind->answer, m);
    if (reply->code != ORLOP_OK) {
        run_end(s, reply);
        return;
    }
    r->own = reply->numbers[ORLOP_LEASE_ID];
    orlop_request_free(s->request);
    s->request = orlop_lease_keep(s->client, r->own);
    is_confirmed = lives(s, reply->numbers[ORLOP_TTL]);
    if (s->client->transport->renews_at_once)
        client_timer_set(s->client->loop, &s->timer, r->asked_ms);
    if (is_confirmed)
        run_answer(s, reply);
    else
        orlop_reply_free(reply);
}

static void session_closed(struct orlop_stream *s, const struct client_status *status)
{
    const struct renewal *r = s->state;

    if (r->own != 0)
        closed(s, status);
    else if (!run_again(s, status, true))
        run_end(s, run_failure(status));
}

static void stop_session(struct orlop_stream *s)
{
    const struct renewal *r = s->state;

    if (r->own != 0)
        run_farewell(s->client, orlop_lease_revoke(s->client, r->own));
    stop(s);
}

const struct runner run_session = {.state_bytes = sizeof(struct renewal),
                                   .needs_leader = true,
                                   .timed = true,
                                   .grants = true,
                                   .start = begin_session,
                                   .message = session_message,
                                   .closed = session_closed,
                                   .expire = expire,
                                   .stop = stop_session};
