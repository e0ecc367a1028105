/* Requests of ours: a queue per endpoint, at most PEER_PARALLEL_MAX connections, which are kept for
 * a while. One to each peer is kept for good.
 *
 * A connection that has answered before may be closed by the other side just as we use it again:
 * such a call is tried once more on a new one. A peer with several URLs is tried at each.
 *
 * A peer that we cannot dial opens the connections itself, with POST /orlop/reverse. After the response the two ends
 * swap roles. So every request works in both directions as long as either member can dial, as Raft's messages do. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/encoding/rfc3339.h"
#include "base/json/read.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "raft/raft_codec.h"
#include "server/peers/peers_private.h"

enum {
    PROBE_TIMEOUT_MS = 3000,
    SUSPEND_MS_MIN = 100, /* less may be a pause between two readings of the clocks */
    PROBE_BYTES_MAX = 1024,
    POST_SMALL_BYTES = 4096, /* any usable link carries that well within the timeout */
    POST_ANSWER_BYTES_MAX = 64 * 1024,
    ANSWER_KEEP_BYTES = 1 << 20, /* of a connection's memory for them, while it is there */
    HANDSHAKE_MS = 10,           /* beyond its two round trips */
    SHARING_CALLS_MAX = 4,
    TAIL_LOW_BYTES = 256 * 1024,
};

static void pump(struct peer_endpoint *e);

/* --- calls --------------------------------------------------------------------------------------------------------------- */

static const char *copy_string(struct arena *a, const char *s)
{
    return s == NULL ? NULL : (const char *)arena_copy(a, bytes_of(s, strlen(s) + 1)).data;
}

static struct peer_call *new_call(const struct peers *p, const struct peers_request *request)
{
    struct peer_call *call = mem_zalloc(sizeof *call);
    struct arena *a = &call->arena;

    call->request = *request;
    call->request.url = NULL;
    call->request.method = copy_string(a, request->method);
    call->request.path = copy_string(a, request->path);
    call->request.content_type = copy_string(a, request->content_type);
    call->request.headers = copy_string(a, request->headers);
    call->request.body = arena_copy(a, request->body);
    if (call->request.response_bytes_max == 0)
        call->request.response_bytes_max = PEER_REQUEST_BYTES_MAX;
    call->tail_left = request->tail_bytes;
    call->created_ms = peers_now(p);
    call->deadline_ms = peers_now(p) + request->timeout_ms;
    return call;
}

/* The call is in no list and with no connection. */
static void end_call(struct peer_call *call, const struct peers_response *response)
{
    call->request.done(call->request.ctx, response);
    arena_deinit(&call->arena);
    mem_free(call);
}

static void fail_later(struct peers *p, struct peer_call *call, const char *why)
{
    call->failure = copy_string(&call->arena, why);
    list_add_tail(&p->failed, &call->link);
    runtime_wake(p->r);
}

void requests_deliver_failed(struct peers *p)
{
    struct list batch;

    list_init(&batch); /* what fails meanwhile has its turn later, unless it is the last one */
    list_move_all(&batch, &p->failed);
    while (!list_empty(&batch)) {
        struct peer_call *call = LIST_ENTRY(batch.next, struct peer_call, link);
        struct peers_response none = {.error = call->failure};
        list_remove(&call->link);
        end_call(call, &none);
    }
    if (p->closing && !list_empty(&p->failed))
        requests_deliver_failed(p);
}

/* --- connections ------------------------------------------------------------------------------------------------------------ */

static void release_conn(struct grave *g)
{
    struct request_conn *c = LIST_ENTRY(g, struct request_conn, grave);

    http_reader_deinit(&c->http);
    buf_deinit(&c->body);
    mem_free(c);
}

static bool is_patient(const struct peer_call *call)
{
    return !call->request.urgent && !call->request.unqueued;
}

static void attach_call(struct request_conn *c, struct peer_call *call)
{
    c->call = call;
    c->e->patient += is_patient(call);
    c->e->unqueued += call->request.unqueued;
}

static struct peer_call *detach_call(struct request_conn *c)
{
    struct peer_call *call = c->call;

    c->call = NULL;
    if (call == NULL)
        return NULL;
    c->e->patient -= is_patient(call);
    c->e->unqueued -= call->request.unqueued;
    return call;
}

/* Takes the connection off its endpoint; gives the call it had, if any. */
static struct peer_call *drop_conn(struct request_conn *c)
{
    struct peer_call *call = detach_call(c);

    c->l = NULL;
    list_remove(&c->link);
    c->e->conn_count--;
    c->e->reversed_count -= c->reversed;
    if (c->e->peer != NULL && call != NULL && call->request.urgent && call->request.body.len == 0 && !c->reused &&
        !c->answering)
        c->e->peer->dial_fails = true;
    peers_bury(c->e->p, &c->grave, release_conn);
    return call;
}

static void requeue(struct peer_endpoint *e, struct peer_call *call)
{
    struct list *first = e->waiting.next;

    list_add_tail(first, &call->link); /* in front of all */
    e->waiting_count++;
}

/* The connection of a call is gone. */
static void call_failed(struct peer_endpoint *e, struct peer_call *call, bool again, const char *why)
{
    if (again) {
        requeue(e, call);
        return;
    }
    e->posts -= call->is_post;
    fail_later(e->p, call, why);
}

static void on_closed(struct peer_link *l, const char *why)
{
    struct request_conn *c = l->owner;
    struct peer_endpoint *e = c->e;
    bool answered = c->answering, reused = c->reused, opened = l->state == LINK_OPEN;
    struct peer_call *call = drop_conn(c);

    if (call == NULL)
        return;
    /* what was sent of it is gone */
    answered = answered || call->tail_left < call->request.tail_bytes;
    if (!opened && e->url_count > 0)
        e->url_at = (e->url_at + 1) % e->url_count;
    if (!opened)
        call->tries++;
    call_failed(e, call, !answered && (opened ? reused && !call->at_most_once : call->tries < e->url_count), why);
    pump(e);
}

static void close_conn(struct request_conn *c, const char *why)
{
    struct peer_link *l = c->l;
    struct peer_endpoint *e = c->e;
    struct peer_call *call = drop_conn(c);

    peer_link_close(l);
    if (call != NULL)
        call_failed(e, call, false, why);
}

/* --- writing -------------------------------------------------------------------------------------------------------------------- */

static void write_call(struct request_conn *c)
{
    struct peers *p = c->e->p;
    const struct peers_request *r = &c->call->request;
    struct buf text = {0};

    buf_printf(&text, "%s %s HTTP/1.1\r\nHost: ", r->method, r->path);
    peers_append_host(&text, &c->l->url);
    buf_append_str(&text, "\r\n");
    peers_append_headers(p, c->e->peer == NULL ? 0 : c->e->peer->id, &text);
    if (r->content_type != NULL)
        buf_printf(&text, "Content-Type: %s\r\n", r->content_type);
    if (r->headers != NULL)
        buf_append_str(&text, r->headers);
    if (r->body.len > 0 || strcmp(r->method, "GET") != 0)
        buf_printf(&text, "Content-Length: %llu\r\n", (unsigned long long)(r->body.len + r->tail_bytes));
    buf_append_str(&text, "\r\n");
    peer_out_copy(&c->l->out, buf_bytes(&text));
    peer_out_copy(&c->l->out, r->body);
    buf_deinit(&text);
    if (c->e->peer != NULL)
        c->e->peer->stats.sent_bytes += r->body.len;
    c->call->sent_ns = runtime_fresh_ns();
    peer_link_dirty(c->l);
}

static bool pull_tail(struct request_conn *c)
{
    struct peer_call *call = c->call;
    struct buf piece = {0};
    bool any;

    if (call == NULL || call->tail_left == 0 || call->sent_ns == 0 || c->l->state != LINK_OPEN ||
        c->l->out.bytes > TAIL_LOW_BYTES)
        return false;
    call->request.tail(call->request.ctx, &piece);
    any = piece.len > 0;
    assert(piece.len <= call->tail_left);
    call->tail_left -= piece.len;
    peer_out_copy(&c->l->out, buf_bytes(&piece));
    if (any)
        peer_link_dirty(c->l);
    buf_deinit(&piece);
    return any;
}

bool requests_pull(struct peers *p)
{
    bool any = false;

    LIST_EACH(it, &p->peers) {
        LIST_EACH(conn, &LIST_ENTRY(it, struct peer, link)->endpoint.conns) {
            any = pull_tail(LIST_ENTRY(conn, struct request_conn, link)) || any;
        }
    }
    return any;
}

static void on_opened(struct peer_link *l)
{
    struct request_conn *c = l->owner;

    if (c->call != NULL)
        write_call(c);
}

/* --- answers ---------------------------------------------------------------------------------------------------------------------- */

static bool on_head(struct http_reader *h)
{
    struct request_conn *c = h->owner;

    c->answering = true;
    return c->call != NULL;
}

static bool on_body(struct http_reader *h, struct bytes part)
{
    struct request_conn *c = h->owner;

    if (c->body.len + part.len > c->call->request.response_bytes_max) {
        struct peer_endpoint *e = c->e;
        close_conn(c, "the response exceeds the size limit");
        pump(e);
        return false;
    }
    if (c->call->request.is_transfer)
        c->e->transferred_ms = peers_now(c->e->p);
    buf_append_bytes(&c->body, part);
    return true;
}

static void on_complete(struct http_reader *h)
{
    struct request_conn *c = h->owner;
    struct peer_endpoint *e = c->e;
    struct peer_call *call = c->call;
    struct peer_link *l = c->l;
    struct peers_response response = {.status = h->message.status,
                                      .error = "",
                                      .body = buf_bytes(&c->body),
                                      .elapsed_ns = runtime_fresh_ns() - call->sent_ns};
    bool keep = h->message.keep_alive && !call->request.own_connection;

    (void)peer_parse_hex(http_reader_header(h, "x-etcd-cluster-id"), &response.cluster_id);
    (void)peer_parse_hex(http_reader_header(h, "x-server-from"), &response.from);
    response.run = peers_meet_by_probe(e->peer, h, !c->reused);
    if (response.run != 0)
        peers_note_response(e->peer, h);
    detach_call(c);
    e->posts -= call->is_post;
    if (keep) {
        c->reused = true;
        c->answering = false;
        c->idle_since_ms = peers_now(e->p);
        http_reader_next(h);
    } else {
        drop_conn(c);
        peer_link_close(l);
    }
    pump(e);
    end_call(call, &response); /* it may change anything, but `c` lives until the turn settles */
    buf_clear(&c->body);
    if (c->body.cap > ANSWER_KEEP_BYTES)
        buf_deinit(&c->body);
}

static void on_reversed(struct request_conn *c, struct bytes rest)
{
    struct peer_link *l = c->l;

    end_call(drop_conn(c), &(struct peers_response){.status = 204, .error = ""});
    pump(c->e);
    inbound_adopt(c->e->peer, l, rest);
}

static const struct http_reader_ops http_ops = {.head = on_head, .body = on_body};

static void on_input(struct peer_link *l, struct bytes bytes)
{
    struct request_conn *c = l->owner;
    struct peer_endpoint *e = c->e;
    const enum http_read result = c->call == NULL ? HTTP_READ_MALFORMED : http_reader_feed(&c->http, &bytes);

    if (result == HTTP_READ_COMPLETE && c->call->reverses && c->http.message.status == 204) {
        on_reversed(c, bytes);
    } else if (result == HTTP_READ_COMPLETE) {
        on_complete(&c->http);
    } else if (result != HTTP_READ_MORE && result != HTTP_READ_STOPPED && c->l == l) { /* unsolicited, or not HTTP */
        close_conn(c, "the response is not HTTP");
        pump(e);
    }
}

static const struct peer_link_ops link_ops = {.opened = on_opened, .input = on_input, .closed = on_closed};

/* --- the queue ---------------------------------------------------------------------------------------------------------------------- */

/* Something else may respond at the URL of a peer that we cannot dial. */
static bool uses_reversed(const struct peer_endpoint *e)
{
    return e->reversed_count > 0 && e->peer->dial_fails;
}

static struct request_conn *idle_conn(struct peer_endpoint *e)
{
    LIST_EACH(it, &e->conns) {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, link);
        if (c->call == NULL && c->l->state == LINK_OPEN && c->reversed == uses_reversed(e))
            return c;
    }
    return NULL;
}

static struct request_conn *new_conn(struct peer_endpoint *e, struct peer_link *l)
{
    struct request_conn *c = mem_zalloc(sizeof *c);

    c->e = e;
    http_reader_init(&c->http, true, &http_ops, c);
    c->l = l;
    l->ops = &link_ops;
    l->owner = c;
    list_add_tail(&e->conns, &c->link);
    e->conn_count++;
    return c;
}

/* The first that may have a connection: long requests of others must not hold up raft. */
static struct peer_call *next_call(const struct peer_endpoint *e)
{
    LIST_EACH(it, &e->waiting) {
        struct peer_call *call = LIST_ENTRY(it, struct peer_call, link);
        if (!is_patient(call) || e->patient < PEER_PARALLEL_MAX - 1)
            return call;
    }
    return NULL;
}

/* A dial can take seconds, as when name resolution hangs. Its call takes an open connection as soon as one is free. */
static void overtake_dials(struct peer_endpoint *e)
{
    LIST_EACH(it, &e->conns) {
        struct request_conn *dialling = LIST_ENTRY(it, struct request_conn, link), *open;

        if (dialling->call == NULL || dialling->l->state == LINK_OPEN || dialling->call->request.own_connection ||
            (open = idle_conn(e)) == NULL)
            continue;
        attach_call(open, detach_call(dialling));
        dialling->idle_since_ms = peers_now(e->p);
        write_call(open);
    }
}

/* Periodic requests meet now and then. They wait for the kept connection as long as a TLS handshake would take. */
static bool awaits_kept_conn(const struct peer_endpoint *e, const struct peer_call *call)
{
    uint64_t until_ms;

    if (e->peer == NULL || !e->urls[e->url_at].secure || e->conn_count != 1 || !endpoint_is_connected(e) ||
        e->waiting_count > SHARING_CALLS_MAX)
        return false;
    until_ms = call->created_ms + HANDSHAKE_MS + min_u64(2 * e->peer->stats.round_trip_ns / 1000000, REDIAL_MS);
    return !peers_is_due(e->p, until_ms);
}

/* A timeout closes the connection. Posts that leave a long queue just before theirs would each cost a TLS handshake,
 * and a slow peer would complete none. */
static void restart_post_timeout(struct peer_call *call)
{
    if (call->is_post)
        call->deadline_ms = peers_now(call->e->p) + call->request.timeout_ms;
}

static void pump(struct peer_endpoint *e)
{
    struct peer_call *call;

    overtake_dials(e);
    while (e->url_count > 0 && (call = next_call(e)) != NULL) {
        struct request_conn *c = call->request.own_connection ? NULL : idle_conn(e);

        if (c == NULL && !call->request.own_connection &&
            (uses_reversed(e) || e->conn_count - e->reversed_count >= PEER_PARALLEL_MAX + e->unqueued ||
             awaits_kept_conn(e, call)))
            return;
        list_remove(&call->link);
        e->waiting_count--;
        restart_post_timeout(call);
        if (c == NULL) {
            attach_call(new_conn(e, peer_link_dial(&e->p->links, &e->urls[e->url_at], &link_ops, NULL)), call);
        } else {
            attach_call(c, call);
            write_call(c);
        }
    }
}

static void submit(struct peer_endpoint *e, struct peer_call *call)
{
    call->e = e;
    if (e->waiting_count >= PEER_REQUESTS_MAX) {
        fail_later(e->p, call, "too many pending requests for this peer");
        return;
    }
    call->request.unqueued = call->request.unqueued && !uses_reversed(e);
    e->posts += call->is_post;
    list_add_tail(call->request.own_connection ? e->waiting.next : &e->waiting, &call->link); /* it waits for none */
    e->waiting_count++;
    peers_tick_by(e->p, call->deadline_ms);
    pump(e);
}

/* --- endpoints ---------------------------------------------------------------------------------------------------------------------------- */

void endpoint_init(struct peer_endpoint *e, struct peers *p, struct peer *peer)
{
    *e = (struct peer_endpoint){.p = p, .peer = peer};
    list_init(&e->link);
    list_init(&e->waiting);
    list_init(&e->conns);
}

static void endpoint_close_conns(struct peer_endpoint *e)
{
    while (!list_empty(&e->conns))
        close_conn(LIST_ENTRY(e->conns.next, struct request_conn, link), "the connection was closed");
}

void endpoint_close_used(struct peer_endpoint *e)
{
    LIST_EACH_SAFE(it, next, &e->conns)
        if (LIST_ENTRY(it, struct request_conn, link)->reused)
            close_conn(LIST_ENTRY(it, struct request_conn, link), "the peer has restarted");
}

bool endpoint_is_connected(const struct peer_endpoint *e)
{
    LIST_EACH(it, &e->conns)
        if (LIST_ENTRY(it, struct request_conn, link)->reused)
            return true;
    return false;
}

void endpoint_adopt(struct peer_endpoint *e, struct peer_link *l)
{
    struct request_conn *c = new_conn(e, l);

    l->url = e->urls[0]; /* for the Host header */
    c->reversed = c->reused = true;
    c->idle_since_ms = peers_now(e->p);
    e->reversed_count++;
    pump(e);
}

void endpoint_set_urls(struct peer_endpoint *e, struct peer_url *urls, size_t count)
{
    endpoint_close_conns(e);
    mem_free(e->urls);
    e->urls = urls;
    e->url_count = count;
    e->url_at = 0;
    pump(e);
}

void endpoint_deinit(struct peer_endpoint *e, const char *why)
{
    while (!list_empty(&e->waiting)) {
        struct peer_call *call = LIST_ENTRY(e->waiting.next, struct peer_call, link);
        list_remove(&call->link);
        e->waiting_count--;
        call_failed(e, call, false, why);
    }
    endpoint_close_conns(e);
}

/* `l` is NULL while the call waits for a connection. */
static bool is_overdue(struct peer_endpoint *e, struct peer_call *call, struct peer_link *l)
{
    if (call->request.is_transfer && peers_now(e->p) >= call->deadline_ms) {
        const uint64_t sent_ms = l != NULL && l->state == LINK_OPEN ? peer_link_delivered_ms(l) : 0;

        call->deadline_ms = max_u64(sent_ms, e->transferred_ms) + call->request.timeout_ms;
    }
    return peers_is_due(e->p, call->deadline_ms);
}

void endpoint_tick(struct peer_endpoint *e)
{
    static const char late[] = "request timed out";
    uint64_t now = peers_now(e->p);

    LIST_EACH_SAFE(it, next, &e->waiting) {
        struct peer_call *call = LIST_ENTRY(it, struct peer_call, link);
        if (!is_overdue(e, call, NULL))
            continue;
        list_remove(&call->link);
        e->waiting_count--;
        call_failed(e, call, false, late);
    }
    LIST_EACH_SAFE(it, next, &e->conns) {
        struct request_conn *c = LIST_ENTRY(it, struct request_conn, link);
        const bool is_kept = e->peer != NULL && c == idle_conn(e);

        if (c->call != NULL ? is_overdue(e, c->call, c->l) : !is_kept && now - c->idle_since_ms >= IDLE_CONNECTION_MS)
            close_conn(c, late);
    }
    pump(e);
}

static void release_endpoint(struct grave *g)
{
    struct peer_endpoint *e = LIST_ENTRY(g, struct peer_endpoint, grave);

    mem_free(e->urls);
    mem_free(e->name);
    mem_free(e);
}

static void drop_endpoint(struct peer_endpoint *e)
{
    endpoint_deinit(e, "stopping");
    list_remove(&e->link);
    peers_bury(e->p, &e->grave, release_endpoint);
}

void endpoints_tick(struct peers *p)
{
    LIST_EACH_SAFE(it, next, &p->endpoints) {
        struct peer_endpoint *e = LIST_ENTRY(it, struct peer_endpoint, link);
        endpoint_tick(e);
        if (list_empty(&e->waiting) && list_empty(&e->conns))
            drop_endpoint(e);
    }
}

void endpoints_close(struct peers *p)
{
    while (!list_empty(&p->endpoints))
        drop_endpoint(LIST_ENTRY(p->endpoints.next, struct peer_endpoint, link));
}

static struct peer_endpoint *endpoint_of_url(struct peers *p, const char *url)
{
    struct peer_url parsed;
    struct peer_endpoint *e;

    LIST_EACH(it, &p->endpoints) {
        if (strcmp(LIST_ENTRY(it, struct peer_endpoint, link)->name, url) == 0)
            return LIST_ENTRY(it, struct peer_endpoint, link);
    }
    if (!peer_url_parse(url, &parsed) || (parsed.secure && p->tls == NULL))
        return NULL;
    e = mem_zalloc(sizeof *e);
    endpoint_init(e, p, NULL);
    e->name = mem_strdup(url);
    e->urls = mem_zalloc(sizeof *e->urls);
    e->urls[0] = parsed;
    e->url_count = 1;
    list_add_tail(&p->endpoints, &e->link);
    peers_arm(p);
    return e;
}

void peers_request(struct peers *p, const struct peers_request *request)
{
    struct peer_call *call = new_call(p, request);
    struct peer *peer = peers_find(p, request->peer);

    if (request->peer != 0 && peer == NULL) {
        fail_later(p, call, "no such peer");
        return;
    }
    call->e = peer != NULL ? &peer->endpoint : endpoint_of_url(p, request->url);
    if (call->e == NULL)
        fail_later(p, call, "invalid member URL, or https without peer TLS configured");
    else
        submit(call->e, call);
}

/* --- POST /raft ------------------------------------------------------------------------------------------------------------------------------ */

struct posted {
    struct peers *p;
    uint64_t id;
};

static void on_posted(void *ctx, const struct peers_response *response)
{
    struct posted *posted = ctx;
    struct peers *p = posted->p;
    struct peer *peer = peers_find(p, posted->id);

    mem_free(posted);
    if (response->status == 403)
        peers_we_are_removed(p, response->body);
    if (response->status != 204 && peer != NULL)
        peers_lost(peer);
}

void request_post(struct peer *peer, const struct raft_message *m)
{
    struct peer_endpoint *e = &peer->endpoint;
    struct peers *p = peer->p;
    struct posted *posted;
    struct buf body = {0};
    struct peers_request request = {.method = "POST",
                                    .path = "/raft",
                                    .content_type = "application/protobuf",
                                    .timeout_ms = POST_TIMEOUT_MS,
                                    .response_bytes_max = POST_ANSWER_BYTES_MAX,
                                    .done = on_posted};
    struct peer_call *call;

    if (e->posts >= PEER_POSTS_MAX) {
        peers_lost(peer);
        return;
    }
    posted = mem_zalloc(sizeof *posted);
    *posted = (struct posted){p, peer->id};
    raft_message_encode(m, &body);
    request.body = buf_bytes(&body);
    request.is_transfer = body.len > POST_SMALL_BYTES;
    request.ctx = posted;
    call = new_call(p, &request);
    call->is_post = call->request.urgent = true;
    /* The leader may have read it, and would append it twice. */
    call->at_most_once = m->type == RAFT_MSG_PROP || m->type == RAFT_MSG_TERM_PROP;
    buf_deinit(&body);
    submit(e, call);
}

/* --- connections for a peer that cannot dial --- */

static void on_offered(void *ctx, const struct peers_response *response)
{
    struct posted *offer = ctx;
    struct peer *peer = peers_find(offer->p, offer->id);

    mem_free(offer);
    if (peer == NULL)
        return;
    peer->offers -= peer->offers > 0;
    peer->cannot_dial_us &= response->status == 204; /* until it says so again */
}

void request_reversals(struct peer *peer)
{
    size_t open = 0;

    if (!peer->cannot_dial_us)
        return;
    LIST_EACH(it, &peer->p->inbounds)
        open += LIST_ENTRY(it, struct inbound, link)->dialled == peer->id;
    for (; open + peer->offers < PEER_PARALLEL_MAX; peer->offers++) {
        struct posted *offer = mem_alloc(sizeof *offer);
        struct peer_call *call = new_call(peer->p, &(struct peers_request){.method = "POST",
                                                                           .path = "/orlop/reverse",
                                                                           .timeout_ms = PROBE_TIMEOUT_MS,
                                                                           .response_bytes_max = PROBE_BYTES_MAX,
                                                                           .urgent = true,
                                                                           .own_connection = true,
                                                                           .done = on_offered,
                                                                           .ctx = offer});

        *offer = (struct posted){peer->p, peer->id};
        call->reverses = true;
        submit(&peer->endpoint, call);
    }
}

/* --- probing ------------------------------------------------------------------------------------------------------------------------------------ */

static bool find_time(struct bytes body, int64_t *ns)
{
    struct json_object *probe = body.len <= PROBE_BYTES_MAX ? json_read(body) : NULL;
    const char *now = json_as_text(json_get(probe, "Now"));
    struct timespec time;
    const bool found = now != NULL && rfc3339_parse(now, &time) && (int64_t)time.tv_sec < INT64_MAX / 1000000000;

    if (found)
        *ns = (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
    json_read_free(probe);
    return found;
}

static void note_clock(struct peer *peer, int64_t difference)
{
    /* The peer read its clock at some time during the round trip, which a pause makes long. */
    const int64_t max = (int64_t)CLOCK_DIFFERENCE_MAX_MS * 1000000 + (int64_t)peer->stats.round_trip_ns / 2;
    bool far = difference > max || difference < -max;

    peer->stats.clock_difference_ns = difference;
    if (far && !peer->stats.clock_differs)
        log_warn(peer->p->logger, "prober found high clock drift", F_ID("remote-peer-id", peer->id),
                 F_NS("clock-drift", difference), F_NS("rtt", (int64_t)peer->stats.round_trip_ns));
    peer->stats.clock_differs = far;
}

/* After a slow probe, the previous measurement says more. */
static void keep_clock(struct peer *peer, int64_t unix_ns)
{
    const uint64_t half_trip_ms = peer->stats.round_trip_ns / 2000000;

    if (half_trip_ms > CLOCK_DIFFERENCE_MAX_MS / 2 || unix_ns < 0)
        return;
    peer->stats.clock.uptime_ms = clock_uptime_ms() - half_trip_ms;
    peer->stats.clock.unix_ms = (uint64_t)unix_ns / 1000000;
    peer->stats.clock.error_ms = half_trip_ms;
}

struct probe {
    struct peers *p;
    uint64_t id;
    int64_t suspended_ms; /* when it was sent */
};

/* The time that this machine has spent suspended. */
static int64_t suspended_ms(void)
{
    return (int64_t)(clock_uptime_ms() - clock_monotonic_ms());
}

static void on_probed(void *ctx, const struct peers_response *response)
{
    struct probe *probe = ctx;
    struct peer *peer = peers_find(probe->p, probe->id);
    /* The round trip does not count a suspend, so the peer's clock would seem to be behind by that time. */
    const bool spans_suspend = suspended_ms() - probe->suspended_ms > SUSPEND_MS_MIN;
    int64_t theirs, ours;

    mem_free(probe);
    if (peer == NULL)
        return;
    peer->probing = false;
    if (response->status != 200)
        return;
    peer->stats.round_trip_ns = response->elapsed_ns;
    histogram_observe(peer->round_trips, response->elapsed_ns);
    ours = (int64_t)clock_unix_ns() - (int64_t)response->elapsed_ns / 2;
    if (spans_suspend || !find_time(response->body, &theirs))
        return;
    note_clock(peer, theirs - ours);
    keep_clock(peer, theirs);
}

void request_probe(struct peer *peer)
{
    struct probe *probe = mem_zalloc(sizeof *probe);
    struct peers_request request = {.method = "GET",
                                    .path = "/raft/probing",
                                    .timeout_ms = PROBE_TIMEOUT_MS,
                                    .response_bytes_max = PROBE_BYTES_MAX,
                                    .urgent = true,
                                    .done = on_probed,
                                    .ctx = probe};

    *probe = (struct probe){peer->p, peer->id, suspended_ms()};
    peer->probing = true;
    submit(&peer->endpoint, new_call(peer->p, &request));
}
