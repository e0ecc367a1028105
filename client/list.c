/* list -- a get of any size, a piece at a time, all of one revision.
 *
 * The first piece is a small Range, or is read on the caller's thread (local_get.h). It is the whole answer most of the
 * time, and fixes the revision. The rest comes by RangeStream, or by more such pages where the server does not know it.
 * A call that fails after it has brought pairs is continued after the last of them, at the same revision: the connection
 * may be lost, and a server ends a stream that is read too slowly. Only an order by key can be cut: a get with
 * another one has one answer.
 *
 * A reader that waits for the first piece of an embedded store also reads the others on its own thread, each when it asks for
 * it. Nothing can end a read from the disk, so one with a time limit reads only memory, and leaves the rest to the member.
 * For an event loop the member sends them all: the loop then runs its other tasks between two pieces, and a compaction cannot
 * overtake the scan before it meets a piece that is not in memory.
 *
 * A server sizes a piece by its number of pairs, so large values after small ones can make it huge. Such a piece is
 * refused before it is received, and asked for again in smaller ones.
 *
 * A later call may reach another store that has the same revision. Its cluster ID shows that, or the number of pairs. */
#include "base/min.h"
#include "base/status.h"
#include "client/local_get.h"
#include "client/turns.h"
#include "proto/wire.h"

enum {
    FIRST_PAGE = 10,
    PAGE_BYTES_WANTED = 1024 * 1024,
    PIECE_BYTES_MAX = 16 * 1024 * 1024, /* a first page of the largest values that etcd accepts by default */
    PAGE_SHRINK = 8,                    /* after a page above that */
    STARVED_MS = 2000,
};

struct pieces {
    Etcdserverpb__RangeRequest next; /* what is still missing; the bound that moves lives in `key` */
    struct buf key;
    int64_t count, page;
    int64_t cluster_id, received;
    bool whole, no_stream, streaming;
    bool is_reading; /* a thread is in read_page() */
    bool more;       /* the last piece was not the last */
    bool advanced;   /* the last call has brought pairs */
    struct orlop_stream *stream;
    struct client_timer overdue; /* set while the reader waits */
    struct orlop_reply *failure; /* of the last attempt since a piece came; NULL: none */
};

static bool can_be_cut(const Etcdserverpb__RangeRequest *m)
{
    return m->range_end.len > 0 && !m->count_only && m->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY;
}

static bool is_descending(const Etcdserverpb__RangeRequest *m)
{
    return m->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

static bool is_filtered(const Etcdserverpb__RangeRequest *m)
{
    return m->min_mod_revision != 0 || m->max_mod_revision != 0 || m->min_create_revision != 0 ||
           m->max_create_revision != 0;
}

static bool is_unread_stream(const struct orlop_stream *s)
{
    const struct pieces *p = s->state;

    return s->runner == &run_list && s->call != NULL && p->advanced && p->more && !list_empty(&s->answers);
}

/* A server holds back the streams of a connection that leaves much unread. A program that reads several lists in turn would
 * then wait for ever, so the unread ones give up their calls. They continue when they are read. */
static void cancel_unread_streams(struct client_timer *t)
{
    struct orlop_stream *starved = LIST_ENTRY(t, struct orlop_stream, timer);

    if (starved->call == NULL || !list_empty(&starved->answers))
        return;
    LIST_EACH(it, &starved->client->streams)
        if (is_unread_stream(LIST_ENTRY(it, struct orlop_stream, link)))
            run_cancel_call(LIST_ENTRY(it, struct orlop_stream, link));
}

static void expect_piece(struct orlop_stream *s)
{
    const uint64_t wait_ms = s->retry_until_ms == 0 ? STARVED_MS : min_u64(STARVED_MS, s->client->call_timeout_ms / 2);

    s->timer.due = cancel_unread_streams;
    client_timer_set(s->client->loop, &s->timer, client_now_ms() + wait_ms);
}

/* Takes `failure`, which may be NULL. */
static void set_failure(struct pieces *p, struct orlop_reply *failure)
{
    orlop_reply_free(p->failure);
    p->failure = failure;
}

static struct orlop_reply *timeout_error(struct transport *t)
{
    struct buf text = {0};
    struct orlop_reply *reply;

    buf_append_str(&text, TEXT_DEADLINE ": the server sent no page of the scan within the client's timeout");
    if (t->explain != NULL)
        t->explain(t, &(struct client_status){.code = GRPC_DEADLINE_EXCEEDED}, &text);
    reply = reply_error(ORLOP_DEADLINE_EXCEEDED, buf_bytes(&text));
    buf_deinit(&text);
    return reply;
}

/* The error of an attempt says more than the timeout does. */
static void time_out(struct client_timer *t)
{
    struct pieces *p = LIST_ENTRY(t, struct pieces, overdue);
    struct orlop_stream *s = p->stream;
    struct orlop_reply *failure = p->failure;

    if (s->ended || s->paused)
        return;
    p->failure = NULL;
    run_end(s, failure != NULL ? failure : timeout_error(s->client->transport));
}

/* A request with a timeout of its own has no retry_until_ms. After the last piece there is nothing to wait for. */
static void awaited(struct orlop_stream *s)
{
    struct pieces *p = s->state;

    if (s->retry_until_ms == 0 || client_timer_is_set(&p->overdue) || (s->heard && !p->more))
        return;
    s->retry_until_ms = client_now_ms() + s->client->call_timeout_ms;
    p->stream = s;
    p->overdue.due = time_out;
    client_timer_set(s->client->loop, &p->overdue, s->retry_until_ms);
}

static void ask(struct orlop_stream *s)
{
    struct pieces *p = s->state;
    Etcdserverpb__RangeRequest m = p->next;
    struct buf message = {0};

    if (!run_authorise(s))
        return;
    expect_piece(s);
    p->advanced = false;
    p->streaming = p->more && !p->no_stream && !p->whole;
    if (!p->streaming && !p->whole && (m.limit == 0 || m.limit > p->page))
        m.limit = p->page;
    s->message_bytes_max = p->whole || (!p->streaming && m.limit == 1) ? 0 : PIECE_BYTES_MAX;
    pb_encode(&m.base, &message);
    run_begin_call(s, p->streaming ? "/etcdserverpb.KV/RangeStream" : s->request->kind->path, buf_bytes(&message),
                   true);
    buf_deinit(&message);
}

/* As the server does it for a stream: pages grow until they are worth the way, and shrink when
 * pairs are large. */
static void fit_page(struct pieces *p, size_t bytes)
{
    if (bytes < PAGE_BYTES_WANTED / 2)
        p->page *= 2;
    else if (bytes > 2 * PAGE_BYTES_WANTED && p->page > 1)
        p->page /= 2;
}

/* Remembers where the next piece begins. */
static void go_behind(struct pieces *p, const struct orlop_reply *reply)
{
    const struct orlop_kv *last = &reply->kvs[reply->kv_count - 1];

    buf_clear(&p->key);
    buf_append(&p->key, last->key.data, last->key.len);
    if (is_descending(&p->next)) {
        p->next.range_end = pb_binary(buf_bytes(&p->key));
    } else {
        buf_append_byte(&p->key, 0);
        p->next.key = pb_binary(buf_bytes(&p->key));
    }
    if (p->next.limit > 0) {
        p->next.limit -= (int64_t)reply->kv_count;
        p->more = p->more && p->next.limit > 0;
    }
}

/* A RangeStreamResponse holds a RangeResponse, whose header comes with the last one only. */
static struct bytes unwrap(struct bytes m, bool *last)
{
    struct bytes inner = {0}, left;
    struct wire_field f;
    const char *why;

    while (m.len > 0 && wire_read_field(&m, &f, &why) == OK)
        if (f.number == 1)
            inner = f.bytes;
    for (left = inner; left.len > 0 && wire_read_field(&left, &f, &why) == OK;)
        *last |= f.number == 1;
    return inner;
}

/* `reply` follows the first one. A store that was wiped and filled again can keep its cluster ID. The count ignores filters. */
static bool is_from_another_store(const struct orlop_stream *s, const struct orlop_reply *reply, bool is_last)
{
    const struct pieces *p = s->state;
    const Etcdserverpb__RangeRequest *asked = &s->request->m.range;
    const int64_t cluster_id = reply->numbers[ORLOP_CLUSTER_ID]; /* 0: it has no header */
    const int64_t expected = asked->limit > 0 && asked->limit < p->count ? asked->limit : p->count;

    if (cluster_id != 0 && cluster_id != p->cluster_id)
        return true;
    return is_last && !is_filtered(asked) && p->received + (int64_t)reply->kv_count != expected;
}

static struct orlop_reply *store_replaced(void)
{
    return reply_error(ORLOP_OUT_OF_RANGE, BYTES_LIT(TEXT_STORE_REPLACED ", so the get cannot resume; discard its "
                                                                         "pairs and read again"));
}

/* Once pairs have come, only another store can lack their revision. */
static struct orlop_reply *failure_of(const struct pieces *p, const struct client_status *status)
{
    const bool lacks_revision = status->reason == REASON_FUTURE_REVISION;

    return p->received > 0 && lacks_revision ? store_replaced() : run_failure(status);
}

/* Takes a piece of `bytes`. `last`: it ends a stream. */
static void accept_piece(struct orlop_stream *s, struct orlop_reply *reply, size_t bytes, bool last)
{
    struct pieces *p = s->state;

    if (p->received == 0) {
        p->cluster_id = reply->numbers[ORLOP_CLUSTER_ID];
    } else if (is_from_another_store(s, reply, p->streaming ? last : !reply->more)) {
        orlop_reply_free(reply);
        run_end(s, store_replaced());
        return;
    }
    p->received += (int64_t)reply->kv_count;
    if (s->call != NULL)
        expect_piece(s);
    client_timer_clear(s->client->loop, &p->overdue);
    set_failure(p, NULL);
    s->failures = 0;
    p->advanced |= reply->kv_count > 0;
    if (p->next.revision <= 0)
        p->next.revision = reply->numbers[ORLOP_HEADER_REVISION];
    if (p->count == 0)
        p->count = reply->count;
    p->more = p->streaming ? !last : reply->more && !p->whole;
    if (reply->kv_count > 0 && !p->whole)
        go_behind(p, reply);
    if (!p->streaming)
        fit_page(p, bytes);
    reply->more = p->whole ? reply->more : p->more;
    reply->count = p->count;
    reply->numbers[ORLOP_HEADER_REVISION] = p->next.revision;
    run_answer(s, reply);
}

static void message(struct orlop_stream *s, struct bytes m)
{
    const struct pieces *p = s->state;
    struct orlop_reply *reply;
    bool last = false;

    if (p->streaming)
        m = unwrap(m, &last);
    reply = run_read_message(s, m);
    if (reply->code == ORLOP_OK)
        accept_piece(s, reply, m.len, last);
    else
        run_end(s, reply);
}

/* Takes a piece that was read on the caller's thread. */
static void accept_local(struct orlop_stream *s, struct orlop_reply *piece)
{
    const struct pieces *p = s->state;

    accept_piece(s, piece, 0, false);
    if (p->more && !s->ended)
        return;
    local_get_end_scan(s->request);
    run_end(s, NULL);
}

static void start(struct orlop_stream *s)
{
    struct pieces *p = s->state;
    struct orlop_reply *head = s->request->head;

    if (p->page == 0) {
        p->next = s->request->m.range;
        p->page = FIRST_PAGE;
        p->whole = !can_be_cut(&p->next);
        p->no_stream = is_filtered(&p->next) || is_descending(&p->next);
        if (p->next.limit < 0) /* means no limit, and to RangeStream also one chunk */
            p->next.limit = 0;
    }
    s->request->head = NULL;
    if (head != NULL)
        accept_local(s, head);
    else
        ask(s);
}

/* The reader may have taken any time, so the time for retries begins again. */
static void ask_for_more(struct orlop_stream *s)
{
    if (s->retry_until_ms != 0)
        s->retry_until_ms = client_now_ms() + s->client->call_timeout_ms;
    ask(s);
}

/* Without the lock meanwhile. A cancellation then frees what the stream holds, so this thread has the scan and its own key. */
static struct orlop_reply *read_page(struct orlop_stream *s, bool memory_only)
{
    struct pieces *p = s->state;
    struct transport_scan *scan = s->request->scan;
    Etcdserverpb__RangeRequest rest = p->next;
    struct orlop_reply *page;
    struct buf key = {0};

    buf_append_bytes(&key, pb_bytes(rest.key));
    rest.key = pb_binary(buf_bytes(&key));
    s->request->scan = NULL;
    p->is_reading = true;
    pthread_mutex_unlock(&s->client->lock);
    page = local_get_page(s->request, scan, &rest, memory_only);
    handle_lock(s->client);
    p->is_reading = false;
    s->request->scan = scan;
    handle_wake_sleepers(s->client, s);
    buf_deinit(&key);
    return page;
}

static void read_next_here(struct orlop_stream *s, uint64_t until_ms)
{
    const struct pieces *p = s->state;
    const bool has_time_limit = until_ms != UINT64_MAX || s->deadline_ms != 0 || s->retry_until_ms != 0;
    struct orlop_reply *page = read_page(s, has_time_limit);

    if (page != NULL && !s->ended) {
        page->more &= p->received + (int64_t)page->kv_count != p->count;
        accept_local(s, page);
        return;
    }
    orlop_reply_free(page);
    local_get_end_scan(s->request);
    if (!s->ended)
        ask_for_more(s);
}

static void read_on_this_thread(struct orlop_stream *s, bool waits, uint64_t until_ms)
{
    const bool is_first = !list_empty(&s->answers);

    if (is_first && !waits) {
        local_get_end_scan(s->request);
    } else if (!is_first && run_left_ms(s) == 0) {
        local_get_end_scan(s->request);
        run_end(s, reply_error(ORLOP_DEADLINE_EXCEEDED, BYTES_LIT(TEXT_DEADLINE)));
    } else if (!is_first) {
        read_next_here(s, until_ms);
    }
}

void list_read_here(struct orlop_stream *s, bool waits, uint64_t until_ms)
{
    const struct pieces *p = s->state;

    if (s->runner != &run_list)
        return;
    turns_begin_wait(s);
    while (p->is_reading && !s->ended && !turns_has_passed(until_ms))
        turns_sleep_until(s->client, s, until_ms, false);
    if (s->request->scan != NULL && !s->ended)
        read_on_this_thread(s, waits, until_ms);
    turns_end_wait(s);
}

void list_wake_reader(struct orlop_stream *s)
{
    if (s->request->scan != NULL)
        handle_wake_sleepers(s->client, s);
}

static void drained(struct orlop_stream *s)
{
    struct pieces *p = s->state;

    if (s->request->scan != NULL)
        list_wake_reader(s);
    else if (s->call != NULL)
        expect_piece(s);
    else if (p->more)
        ask_for_more(s);
}

static void closed(struct orlop_stream *s, const struct client_status *status)
{
    struct pieces *p = s->state;
    /* If the cause lasts, the next call brings no pairs, and its error ends the list. */
    const bool goes_on = status->code == GRPC_OK || (p->advanced && !status->permanent && run_left_ms(s) > 0);

    if (goes_on && !p->more) {
        run_end(s, NULL);
    } else if (goes_on) {
        if (s->sink != NULL || list_empty(&s->answers))
            ask_for_more(s);
    } else if (status->code == ORLOP_UNIMPLEMENTED && p->streaming) {
        p->no_stream = true;
        ask(s);
    } else if (status->reason == REASON_RESPONSE_TOO_LARGE && s->message_bytes_max != 0) {
        p->no_stream |= p->streaming;
        p->page = (p->page + PAGE_SHRINK - 1) / PAGE_SHRINK;
        ask(s);
    } else if (run_again(s, status, true)) {
        set_failure(p, run_failure(status));
    } else {
        run_end(s, failure_of(p, status));
    }
}

static void stop(struct orlop_stream *s)
{
    struct pieces *p = s->state;

    client_timer_clear(s->client->loop, &p->overdue);
    set_failure(p, NULL);
    buf_deinit(&p->key);
    local_get_end_scan(s->request);
}

const struct runner run_list = {.state_bytes = sizeof(struct pieces),
                                .start = start,
                                .message = message,
                                .closed = closed,
                                .drained = drained,
                                .awaited = awaited,
                                .stop = stop};
