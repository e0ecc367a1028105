/* watch -- a watch that outlives its connections.
 *
 * `next` is the revision from which events are still owed. A new stream, to whatever member, starts
 * there, so that nothing is lost and nothing comes twice: for that a revision is handed out whole
 * or not at all, also when the server cut it into fragments. Revisions without events count, too:
 * the server is asked now and then how far it has come, or a quiet watch would find its `next`
 * compacted after a lost connection. */
#include "base/mem.h"
#include "base/status.h"
#include "client/orlop_private.h"
#include "client/watch_history.h"
#include "proto/wire_next.h"

enum { ASK_PROGRESS_MS = 60 * 1000 };

struct watch {
    int64_t next;     /* 0: from now on */
    bool asked;       /* by the user, how far the server is; not answered yet */
    struct buf held;  /* events of a revision that has not come whole, as fields of the message */
    bool interrupted; /* an attempt has failed */
    struct buf cause; /* of the last failure */
    struct watch_history history;
};

struct notice { /* what a WatchResponse says beside its events */
    int64_t cluster_id, revision, compact_revision, last_event;
    bool created, canceled, fragment;
    struct bytes reason;
};

/* --- asking ----------------------------------------------------------------------------------- */

static void send(struct orlop_stream *s, Etcdserverpb__WatchRequest *m)
{
    struct buf message = {0};

    pb_encode(&m->base, &message);
    if (s->call == NULL)
        run_begin_call(s, s->request->kind->path, buf_bytes(&message), false);
    else
        s->client->transport->send(s->call, buf_bytes(&message), false);
    buf_deinit(&message);
}

/* etcd would watch the key "\0" for an empty one, and report a compaction for a negative revision. NULL: it is valid. */
static const char *find_mistake(const Etcdserverpb__WatchCreateRequest *create)
{
    if (create->key.len == 0 && create->range_end.len == 0)
        return "the key of a watch is empty: for all keys, watch the empty prefix";
    return create->start_revision < 0 ? "the revision of a watch must not be negative" : NULL;
}

static void start(struct orlop_stream *s)
{
    struct watch *w = s->state;
    Etcdserverpb__WatchRequest m = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create = s->request->m.watch;
    const char *mistake = find_mistake(&create);

    if (mistake != NULL) {
        run_end(s, reply_error(ORLOP_INVALID_ARGUMENT, bytes_str(mistake)));
        return;
    }
    if (!run_authorise(s))
        return;
    if (w->next != 0)
        create.start_revision = w->next;
    create.progress_notify = true;
    create.fragment = true;
    m.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    m.create_request = &create;
    send(s, &m);
}

static void ask_later(struct orlop_stream *s)
{
    uint64_t ms = s->request->progress_ms;

    client_timer_set(s->client->loop, &s->timer, client_now_ms() + (ms != 0 ? ms : ASK_PROGRESS_MS));
}

static void ask_now(struct orlop_stream *s)
{
    Etcdserverpb__WatchRequest m = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;

    m.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    m.progress_request = &progress;
    send(s, &m);
    ask_later(s);
}

static void ask_progress(struct client_timer *t)
{
    ask_now(LIST_ENTRY(t, struct orlop_stream, timer));
}

void watch_ask_progress(struct orlop_stream *s)
{
    struct watch *w = s->state;

    w->asked = true;
    if (s->call != NULL && w->next != 0) /* else when it stands */
        ask_now(s);
}

bool watch_was_interrupted(const struct orlop_stream *s)
{
    const struct watch *w = s->state;

    return w->interrupted;
}

void watch_give_up(struct orlop_stream *s)
{
    const struct watch *w = s->state;
    struct buf text = {0};

    buf_append_str(&text, TEXT_WATCH_NOT_CREATED);
    if (w->cause.len > 0)
        buf_append_str(&text, ": ");
    buf_append_bytes(&text, buf_bytes(&w->cause));
    buf_append_byte(&text, 0);
    run_abort(s, ORLOP_DEADLINE_EXCEEDED, (const char *)text.data);
    buf_deinit(&text);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* The number of one field of a message; 0 when it is not there. */
static int64_t number_in(struct bytes in, uint64_t number)
{
    struct wire_field f;

    while (in.len > 0 && wire_next(&in, &f))
        if (f.number == number)
            return (int64_t)f.value;
    return 0;
}

static int64_t event_revision(struct bytes event)
{
    struct wire_field f;

    while (event.len > 0 && wire_next(&event, &f))
        if (f.number == 2)
            return number_in(f.bytes, 3);
    return 0;
}

static bool read_notice(struct notice *n, struct bytes in)
{
    struct wire_field f;
    struct bytes last_event = {0};

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        switch (f.number) {
        case 1:
            n->cluster_id = number_in(f.bytes, 1);
            n->revision = number_in(f.bytes, 3);
            break;
        case 3:
            n->created = f.value != 0;
            break;
        case 4:
            n->canceled = f.value != 0;
            break;
        case 5:
            n->compact_revision = (int64_t)f.value;
            break;
        case 6:
            n->reason = f.bytes;
            break;
        case 7:
            n->fragment = f.value != 0;
            break;
        case 11:
            last_event = f.bytes;
            break;
        }
    }
    n->last_event = event_revision(last_event);
    return true;
}

/* Moves the fields of `in` to `out`, except for the events of revision `held_revision`, which are held. Returns the
 * revision of the last event that it has moved; 0: there is none. */
static int64_t hold_back(struct watch *w, int64_t held_revision, struct bytes in, struct buf *out)
{
    const uint8_t *unmoved = in.data, *field = in.data;
    int64_t last = 0;
    struct wire_field f;

    for (; in.len > 0 && wire_next(&in, &f); field = in.data) {
        const int64_t revision = f.number == 11 ? event_revision(f.bytes) : 0;

        if (revision != 0 && revision == held_revision) {
            buf_append(out, unmoved, (size_t)(field - unmoved));
            buf_append(&w->held, field, (size_t)(in.data - field));
            unmoved = in.data;
        } else if (revision != 0) {
            last = revision;
        }
    }
    buf_append(out, unmoved, (size_t)(field - unmoved));
    return last;
}

/* Puts what was held before the events of this part. Of a fragment, the events of the last revision
 * are held: the next part may bring more of them. The result is a message again; returns the
 * revision of its last event, 0: there is none. */
static int64_t join_parts(struct watch *w, const struct notice *n, struct bytes in, struct buf *out)
{
    struct buf held = buf_take(&w->held);
    const int64_t held_revision = n->fragment ? n->last_event : 0;
    const int64_t last_held = hold_back(w, held_revision, buf_bytes(&held), out);
    const int64_t last = hold_back(w, held_revision, in, out);

    buf_deinit(&held);
    return last != 0 ? last : last_held;
}

/* --- how it ends ------------------------------------------------------------------------------ */

/* A refusal is text: "rpc error: code = PermissionDenied desc = etcdserver: permission denied", or
 * the bare reason. */
static struct client_status refusal(const struct notice *n)
{
    static const struct {
        const char *text;
        uint32_t code;
    } known[] = {
        {"rpc error: code = PermissionDenied desc = ", ORLOP_PERMISSION_DENIED},
        {"rpc error: code = Unauthenticated desc = ", ORLOP_UNAUTHENTICATED},
        {"rpc error: code = InvalidArgument desc = ", ORLOP_INVALID_ARGUMENT},
        {"mvcc: watcher range is empty", ORLOP_INVALID_ARGUMENT},
    };
    struct client_status status = {.code = ORLOP_UNKNOWN, .text = n->reason};

    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        struct bytes start = bytes_str(known[i].text);
        if (n->reason.len < start.len || memcmp(n->reason.data, start.data, start.len) != 0)
            continue;
        status.code = known[i].code;
        if (n->reason.len > start.len)
            status.text = bytes_of(n->reason.data + start.len, n->reason.len - start.len);
    }
    status.reason = reason_in(status.text);
    if (status.reason == REASON_COMPACTED)
        status.code = ORLOP_OUT_OF_RANGE;
    if (status.text.len == 0)
        status.text = BYTES_LIT("the server cancelled the watch");
    return status;
}

static void end_canceled(struct orlop_stream *s, const struct notice *n, struct bytes m)
{
    struct client_status status = refusal(n);
    struct orlop_reply *reply;

    if (n->compact_revision != 0) {
        reply = reply_new(reply_watch, m);
        reply->code = ORLOP_OUT_OF_RANGE;
        reply->reason = REASON_COMPACTED;
        reply->text = status_text(STATUS_COMPACTED);
        run_end(s, reply);
        return;
    }
    run_cancel_call(s);
    if (!run_again(s, &status, false)) /* a token that is too old */
        run_end(s, run_failure(&status));
}

static void created(struct orlop_stream *s, const struct notice *n)
{
    struct watch *w = s->state;

    if (w->interrupted && s->request->no_resume) {
        run_end(s, reply_error(ORLOP_OUT_OF_RANGE, BYTES_LIT("the watch was interrupted")));
        return;
    }
    if (w->next == 0)
        w->next = s->request->m.watch.start_revision != 0 ? s->request->m.watch.start_revision : n->revision + 1;
    run_watch_started(s);
    s->timer.due = ask_progress;
    if (w->asked)
        ask_now(s);
    else
        ask_later(s);
    watch_history_check(&w->history, s, n->cluster_id, n->revision);
}

static void message(struct orlop_stream *s, struct bytes m)
{
    struct watch *w = s->state;
    struct notice n = {0};
    struct orlop_reply *reply;
    struct buf joined = {0};
    bool wanted;

    if (!read_notice(&n, m)) {
        run_end(s, reply_error(ORLOP_INTERNAL, BYTES_LIT("the response is not a valid protobuf message")));
        return;
    }
    if (n.canceled) {
        end_canceled(s, &n, m);
        return;
    }
    s->failures = 0;
    s->lasting = true;
    if (n.created) {
        created(s, &n);
        return;
    }
    watch_history_note_revision(&w->history, n.revision);
    if (n.last_event == 0 && w->held.len == 0) {
        w->next = n.revision >= w->next ? n.revision + 1 : w->next;
        wanted = w->asked || s->request->m.watch.progress_notify;
        w->asked = false;
        if (wanted)
            run_answer(s, reply_new(reply_watch, m));
        return;
    }
    if (n.fragment || w->held.len > 0) {
        n.last_event = join_parts(w, &n, m, &joined);
        if (n.last_event == 0) {
            buf_deinit(&joined);
            return; /* all of it is held */
        }
        reply = reply_in(reply_watch, buf_bytes(&joined), joined);
    } else {
        reply = run_read_message(s, m);
    }
    w->next = n.last_event + 1;
    watch_history_note_events(&w->history, reply);
    run_answer(s, reply);
}

static void closed(struct orlop_stream *s, const struct client_status *status)
{
    struct watch *w = s->state;
    struct client_status again = *status;

    buf_deinit(&w->held);
    w->interrupted = true;
    buf_clear(&w->cause);
    buf_append_bytes(&w->cause, status->text);
    if (status->code == GRPC_OK)
        again = (struct client_status){.code = GRPC_UNAVAILABLE, .text = BYTES_LIT("the server ended the watch")};
    else if (status->code == GRPC_INTERNAL)
        again.code = GRPC_UNAVAILABLE; /* it met a bad connection */
    if (!run_again(s, &again, true))
        run_end(s, run_failure(status->code == GRPC_OK ? &again : status));
}

static void stop(struct orlop_stream *s)
{
    struct watch *w = s->state;

    buf_deinit(&w->held);
    buf_deinit(&w->cause);
    watch_history_deinit(&w->history);
}

const struct runner run_watch = {.state_bytes = sizeof(struct watch),
                                 .needs_leader = true,
                                 .start = start,
                                 .message = message,
                                 .closed = closed,
                                 .stop = stop};
