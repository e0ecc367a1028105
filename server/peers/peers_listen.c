/* Accepted connections of peers: the checks of docs/etcd/raft-wire.md 8.3 in etcd's order, then
 *
 *   READING ──stream GET──► STREAM        endless: only we speak
 *      │ ▲ └─everything else─► HANDLED    until the handler answers; the socket is not read
 *      │ └───── answer ─────────┘
 *      └──/raft, /raft/probing, refusals: answered at once
 *
 * A request of a process that is not admitted yet waits in HANDLED too, so that a restart loses no message. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/descriptors.h"
#include "raft/raft_codec.h"
#include "server/net/codec/http_head.h"
#include "server/net/http/http_private.h"
#include "server/net/http/route_table.h"
#include "server/net/tls/tls_peer.h"
#include "server/peers/peers_private.h"

enum {
    REFUSED_BODY_BYTES_MAX = 1024 * 1024, /* read and thrown away */
    /* of requests behind one that waits; we send none so early, nor does etcd */
    REST_BYTES_MAX = 256 * 1024,
    UNREAD_BYTES_MAX = 256 * 1024, /* of earlier answers; then the connection ends behind this one */
    ADMISSION_WAIT_MS = 3000,      /* less than the caller's timeouts */
    BODY_KEEP_BYTES = 64 * 1024,
    GUEST_BODY_BYTES_MAX = 1024,
    POST_BODY_BYTES_MAX = PEER_MESSAGE_BYTES_MAX,
};

static const char text_plain[] = "text/plain; charset=utf-8", text_json[] = "application/json";

static void feed(struct inbound *in, struct bytes bytes);

/* --- ends --------------------------------------------------------------------------------------------------------------- */

static void release_inbound(struct grave *g)
{
    struct inbound *in = LIST_ENTRY(g, struct inbound, grave);

    http_reader_deinit(&in->http);
    buf_deinit(&in->body);
    buf_deinit(&in->rest);
    mem_free(in);
}

/* Whatever it was doing; the link is the caller's. */
static void forget(struct inbound *in, const char *why)
{
    struct peers *p = in->p;

    if (in->state == INBOUND_STREAM) {
        struct peer *peer = in->peer;
        peer->out[in->kind] = NULL;
        if (in->l->out.messages > 0)
            peers_lost(peer);
        log_debug(p->logger, "peers: closed a stream to a peer", F_ID("peer-id", peer->id),
                  F_STR("stream", in->kind == PEER_STREAM_MESSAGE ? "message" : "msgapp"), F_STR("reason", why));
    }
    if (in->request != NULL) {
        struct inbound_request *ir = in->request;
        ir->in = NULL; /* the handler will answer into the void */
        in->request = NULL;
        p->handled_count--;
        if (in->state == INBOUND_READING) { /* it has had a part of the body */
            p->o.on.upload(p->o.ctx, &ir->request, (struct bytes){0});
            arena_deinit(&ir->arena);
            mem_free(ir);
        }
    }
    in->state = INBOUND_CLOSED;
    in->l = NULL;
    p->body_bytes -= in->body.len;
    list_remove(&in->link);
    p->inbound_count--;
    peers_bury(p, &in->grave, release_inbound);
}

void inbound_close(struct inbound *in, const char *why)
{
    struct peer_link *l = in->l;

    if (in->state == INBOUND_CLOSED)
        return;
    forget(in, why);
    peer_link_close(l);
}

/* After what is queued is written. */
static void finish(struct inbound *in)
{
    struct peer_link *l = in->l;

    forget(in, "refused");
    peer_link_finish(l);
}

static void on_closed(struct peer_link *l, const char *why)
{
    forget(l->owner, why);
}

/* --- answers --------------------------------------------------------------------------------------------------------------- */

static void append_date(struct buf *out)
{
    char text[HTTP_DATE_BYTES];

    http_date(text);
    buf_printf(out, "Date: %s\r\n", text);
}

static bool speaks_http_1_0(const struct inbound *in)
{
    return in->http.message.major == 1 && in->http.message.minor == 0;
}

static void append_status(struct inbound *in, struct buf *out, int status, bool with_cluster)
{
    buf_printf(out, "HTTP/1.%d %d %s\r\n", speaks_http_1_0(in) ? 0 : 1, status, http_status_text(status));
    if (with_cluster && in->p->cluster_id != 0)
        buf_printf(out, "X-Etcd-Cluster-ID: %llx\r\n", (unsigned long long)in->p->cluster_id);
    append_date(out);
}

static void next_request(struct inbound *in)
{
    struct buf rest;

    in->state = INBOUND_READING;
    in->refused = 0;
    in->has_responded = true;
    in->since_ms = peers_now(in->p);
    in->p->body_bytes -= in->body.len;
    buf_clear(&in->body);
    if (in->body.cap > BODY_KEEP_BYTES)
        buf_deinit(&in->body);
    http_reader_next(&in->http);
    peer_link_pause(in->l, false);
    if (in->feeding || in->rest.len == 0)
        return; /* feed() goes on by itself */
    rest = buf_take(&in->rest);
    feed(in, buf_bytes(&rest));
    buf_deinit(&rest);
}

/* `block`: where the body lies; or NULL. */
static void answer_from(struct inbound *in, int status, const char *type, const char *headers, struct raft_block *block,
                        struct bytes body, bool with_cluster)
{
    bool keep = http_reader_is_complete(&in->http) && in->http.message.keep_alive &&
                in->l->out.bytes <= UNREAD_BYTES_MAX && !tls_peer_is_guest(in->l->tls);
    struct buf head = {0};

    append_status(in, &head, status, with_cluster);
    if (type != NULL && type[0] != '\0')
        buf_printf(&head, "Content-Type: %s\r\n", type);
    buf_append_str(&head, headers);
    if (status != 204)
        buf_printf(&head, "Content-Length: %zu\r\n", body.len);
    if (!keep || speaks_http_1_0(in))
        buf_append_str(&head, keep ? "Connection: keep-alive\r\n" : "Connection: close\r\n");
    buf_append_str(&head, "\r\n");
    peer_out_copy(&in->l->out, buf_bytes(&head));
    if (status != 204 && !http_reader_method_is(&in->http, "HEAD"))
        peer_out_refer(&in->l->out, block, body);
    buf_deinit(&head);
    peer_link_dirty(in->l);
    if (keep)
        next_request(in);
    else
        finish(in);
}

static void answer(struct inbound *in, int status, const char *type, const char *headers, struct bytes body,
                   bool with_cluster)
{
    answer_from(in, status, type, headers, NULL, body, with_cluster);
}

#define ALLOW(method) "Allow: " method "\r\nX-Content-Type-Options: nosniff\r\n"

static void answer_refused(struct inbound *in)
{
    const char *headers = in->refused == 405 ? (in->route == ROUTE_STREAM ? ALLOW("GET") : ALLOW("POST")) : "";

    answer(in, in->refused, in->refused_type, headers, bytes_str(in->refused_text), !in->refused_plain);
}

/* Said when the request is whole, so that the connection can stay. */
static void refuse(struct inbound *in, int status, const char *text)
{
    in->refused = status;
    in->refused_text = text;
    in->refused_type = text_plain;
    in->refused_plain = status == 405;
}

/* --- checks, in etcd's order -------------------------------------------------------------------------------------------------- */

static bool version_at_most(uint32_t major, uint32_t minor, uint32_t than_major, uint32_t than_minor)
{
    return major < than_major || (major == than_major && minor <= than_minor);
}

/* A version that is not said counts as 2.0.0, the time before it was. */
static bool versions_fit(const struct inbound *in)
{
    uint32_t major, minor, min_major, min_minor, our_major = 3, our_minor = 0;
    struct bytes said = http_reader_header(&in->http, "x-server-version");
    struct bytes min = http_reader_header(&in->http, "x-min-cluster-version");

    if (said.len == 0 || !peer_parse_version(said, &major, &minor))
        return false;
    if (min.len == 0)
        min = BYTES_LIT("2.0.0");
    if (!peer_parse_version(min, &min_major, &min_minor))
        return false;
    (void)peer_parse_version(bytes_str(in->p->o.cluster_version), &our_major, &our_minor);
    return version_at_most(our_major, our_minor, major, minor) &&
           version_at_most(min_major, min_minor, in->p->own_major, in->p->own_minor);
}

static bool cluster_fits(const struct inbound *in)
{
    uint64_t id;

    return peer_parse_hex(http_reader_header(&in->http, "x-etcd-cluster-id"), &id) && id == in->p->cluster_id;
}

/* /raft/stream/<kind>/<hex id of the one who asks> */
static bool parse_stream_path(struct inbound *in, struct bytes path, uint64_t *id)
{
    static const struct {
        struct bytes prefix;
        enum peer_stream_kind kind;
    } kinds[] = {
        {BYTES_LIT("/raft/stream/message/"), PEER_STREAM_MESSAGE},
        {BYTES_LIT("/raft/stream/msgapp/"), PEER_STREAM_APPEND},
    };

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (!bytes_start_with(path, kinds[i].prefix))
            continue;
        in->kind = kinds[i].kind;
        return peer_parse_hex(bytes_of(path.data + kinds[i].prefix.len, path.len - kinds[i].prefix.len), id);
    }
    return false;
}

static bool introduce(struct inbound *in)
{
    struct peer *peer = peers_find(in->p, in->from);

    if (!peers_note_identity(in->p, in->from, &in->http))
        return false;
    if (in->route == ROUTE_CONFIRM)
        return true; /* members that were rolled back together confirm each other */
    in->introduced = true;
    in->caller = peers_process_of(peer, &in->http);
    peers_meet(peer, &in->caller, false);
    return true;
}

/* Neither side knows another incarnation. So a refusal means only that this member cannot store the new one now. */
static bool is_first_meeting(const struct inbound *in)
{
    const struct peers *p = in->p;
    uint64_t ours;

    return p->o.on.expected != NULL && p->o.on.expected(p->o.ctx, in->from) == 0 &&
           (!peer_parse_hex(http_reader_header(&in->http, "x-orlop-expected-incarnation"), &ours) ||
            ours == p->incarnation);
}

static enum admission_verdict verdict_on(const struct inbound *in)
{
    return peers_verdict(peers_find(in->p, in->from), &in->caller);
}

static void check_admission(struct inbound *in)
{
    struct peer *peer = peers_find(in->p, in->from);

    if (in->refused != 0 || !in->introduced || peer == NULL)
        return;
    switch (verdict_on(in)) {
    case ADMISSION_GRANTED:
        peers_note_admitted(peer, &in->http);
        break;
    case ADMISSION_PENDING:
        refuse(in, 503, "this process may be a copy of the member; waiting for the other voters to confirm it\n");
        break;
    case ADMISSION_COPY:
        peers_note_copy(peer, in);
        refuse(in, 409, PEERS_COPY "\n");
        break;
    }
}

static void check_stream(struct inbound *in, struct bytes path)
{
    struct peers *p = in->p;
    uint64_t id = 0, to = 0;
    struct peer *peer;

    if (!http_reader_method_is(&in->http, "GET"))
        refuse(in, 405, "Method Not Allowed\n");
    else if (!versions_fit(in))
        refuse(in, 412, "incompatible version\n");
    else if (!cluster_fits(in))
        refuse(in, 412, "cluster ID mismatch\n");
    else if (!parse_stream_path(in, path, &id))
        refuse(in, 404, "invalid path\n");
    if (in->refused)
        return;
    in->from = id;
    peer = peers_find(p, id);
    if (peers_is_removed(p, id)) {
        refuse(in, 410,
               p->recovered ? "the member was removed, and " PEERS_RECOVERED "\n" : "the member was removed\n");
    } else if (peer == NULL || peer->remote) {
        peers_learn_remote(p, id, http_reader_header(&in->http, "x-peerurls"));
        peers_note_stranger(p, id, true, http_reader_header(&in->http, "x-peerurls"));
        refuse(in, 404, "unknown member\n");
    } else if (!peer_parse_hex(http_reader_header(&in->http, "x-raft-to"), &to) || to != p->id) {
        refuse(in, 412, "to field mismatch\n");
    } else if (!introduce(in)) {
        if (!is_first_meeting(in))
            peers_note_stranger(p, id, false, http_reader_header(&in->http, "x-peerurls"));
        refuse(in, 412, "incarnation mismatch\n");
    }
}

static void check_post(struct inbound *in)
{
    struct peers *p = in->p;

    if (!http_reader_method_is(&in->http, "POST"))
        refuse(in, 405, "Method Not Allowed\n");
    else if (!versions_fit(in))
        refuse(in, 412, "incompatible version\n");
    else if (!cluster_fits(in))
        refuse(in, 412, "cluster ID mismatch\n");
    else if (peers_is_removed(p, in->from)) {
        refuse(in, 403,
               p->recovered ? "{\"message\":\"the member was removed, and " PEERS_RECOVERED "\"}\n"
                            : "{\"message\":\"the member has been permanently removed from the cluster\"}\n");
        in->refused_type = text_json;
    } else if (in->from != 0 && !introduce(in)) {
        refuse(in, 412, "incarnation mismatch\n");
    }
}

static struct bytes path_of(const struct http_reader *h)
{
    struct bytes target = http_target_path(http_reader_target(h));
    const uint8_t *query = target.len == 0 ? NULL : memchr(target.data, '?', target.len);

    return query == NULL ? target : bytes_of(target.data, (size_t)(query - target.data));
}

/* False: the request breaks HTTP's own rules, or its body will not come; it was answered. */
static bool check_http(struct inbound *in)
{
    const struct http_reader *h = &in->http;
    size_t hosts = http_reader_header_count(h, "host");
    enum http_expectation expects = http_reader_expectation(h);

    if (hosts > 1 || (hosts == 0 && !speaks_http_1_0(in)) || !http_is_host(http_reader_header(h, "host")))
        refuse(in, 400, "exactly one valid Host header is required\n");
    else if (http_reader_header_count(h, "origin") > 0) /* only a browser sends one, and this port has no pages */
        refuse(in, 403, "the peer port takes no requests from web pages\n");
    else if (expects == HTTP_EXPECTS_TOO_MUCH)
        refuse(in, 417, "only Expect: 100-continue is supported\n");
    if (in->refused != 0) {
        answer_refused(in);
        return false;
    }
    if (expects ==
        HTTP_EXPECTS_CONTINUE) { /* whatever comes of the request: a body that is read keeps the connection */
        peer_out_copy(&in->l->out, http_continue);
        peer_link_dirty(in->l);
    }
    return true;
}

/* A caller without a certificate gets one small request, and nothing that it says about itself is believed. */
static bool check_guest(struct inbound *in, struct bytes path)
{
    in->route = ROUTE_OTHER;
    in->body_max = GUEST_BODY_BYTES_MAX;
    if (route_find(ON_PEER, http_reader_method(&in->http), path)->rule == FOR_TOKEN)
        return true;
    answer(in, 403, text_plain, "", BYTES_LIT("a peer certificate is required\n"), false);
    return false;
}

/* These requests must get through between members that do not admit each other. */
static bool compares_histories(enum route_id route)
{
    return route == ROUTE_LINEAGE || route == ROUTE_MANAGED_MERGE;
}

static bool on_head(struct http_reader *h)
{
    struct inbound *in = h->owner;
    struct bytes path = path_of(h);
    const enum route_id route = route_find(ON_PEER, http_reader_method(h), path)->id;

    in->from = in->caller.run = 0;
    in->introduced = false;
    if (tls_peer_is_guest(in->l->tls))
        return check_guest(in, path);
    in->l->is_of_peer |= cluster_fits(in);
    (void)peer_parse_hex(http_reader_header(h, "x-server-from"), &in->from);
    in->since_ms = peers_now(in->p);
    in->body_max = PEER_REQUEST_BYTES_MAX;
    in->discarded = 0;
    if (!check_http(in))
        return false;
    if (!in->p->started) {
        in->route = ROUTE_OTHER;
    } else if (route == ROUTE_RAFT_STREAMS || route == ROUTE_RAFT_STREAM) {
        in->route = ROUTE_STREAM;
        check_stream(in, path);
    } else if (route == ROUTE_RAFT_POST) {
        in->route = ROUTE_POST;
        in->body_max = POST_BODY_BYTES_MAX;
        check_post(in);
    } else if (route == ROUTE_RAFT_SNAPSHOT) {
        in->route = ROUTE_UPLOAD;
        check_post(in);
        check_admission(in); /* its body is passed on as it arrives */
    } else if (route == ROUTE_RAFT_CONFIRM || route == ROUTE_RAFT_REVERSE) {
        in->route = route == ROUTE_RAFT_CONFIRM ? ROUTE_CONFIRM : ROUTE_REVERSE;
        check_post(in);
    } else if (route == ROUTE_RAFT_PROBING) {
        in->route = ROUTE_PROBING;
    } else if (bytes_eq(path, BYTES_LIT("*"))) {
        in->route = ROUTE_SERVER;
    } else {
        in->route = ROUTE_OTHER;
        if (in->from != 0 && peers_find(in->p, in->from) != NULL && !compares_histories(route) && !introduce(in))
            refuse(in, 412, "incarnation mismatch\n");
    }
    return true;
}

/* What a handler sees of a request, without its body. NULL: there are too many, and it was
 * answered. */
static struct inbound_request *new_request(struct inbound *in)
{
    struct peers *p = in->p;
    struct bytes path = path_of(&in->http), target = http_target_path(http_reader_target(&in->http));
    struct inbound_request *ir;
    struct peer_request *r;

    if (p->handled_count >= PEER_RECEIVED_REQUESTS_MAX) {
        answer(in, 503, text_plain, "", BYTES_LIT("too many requests\n"), true);
        return NULL;
    }
    ir = mem_zalloc(sizeof *ir);
    ir->in = in;
    r = &ir->request;
    r->method = arena_copy(&ir->arena, http_reader_method(&in->http));
    r->path = arena_copy(&ir->arena, path);
    if (path.len < target.len)
        r->query = arena_copy(&ir->arena, bytes_of(target.data + path.len + 1, target.len - path.len - 1));
    r->authorization = arena_copy(&ir->arena, http_reader_header(&in->http, "authorization"));
    r->cluster_id = arena_copy(&ir->arena, http_reader_header(&in->http, "x-etcd-cluster-id"));
    r->peer_urls = arena_copy(&ir->arena, http_reader_header(&in->http, "x-peerurls"));
    r->from = in->from;
    in->request = ir;
    p->handled_count++;
    return ir;
}

static bool take_upload(struct inbound *in, struct bytes part)
{
    struct peers *p = in->p;

    if (in->request == NULL && new_request(in) == NULL)
        return false;
    if (!p->o.on.upload(p->o.ctx, &in->request->request, part) && in->state == INBOUND_READING)
        peer_link_pause(in->l, true);
    return in->state == INBOUND_READING; /* it may have been answered */
}

struct tls_session *peer_request_tls(struct peer_request *r)
{
    return LIST_ENTRY(r, struct inbound_request, request)->in->l->tls;
}

void peer_request_address(struct peer_request *r, char out[PEER_ADDRESS_BYTES])
{
    const struct inbound *in = LIST_ENTRY(r, struct inbound_request, request)->in;

    out[0] = '\0';
    if (in != NULL)
        peer_address(in->l->fd, out);
}

void peer_request_resume(struct peer_request *r)
{
    struct inbound *in = LIST_ENTRY(r, struct inbound_request, request)->in;

    if (in == NULL || in->state != INBOUND_READING)
        return;
    in->since_ms = peers_now(in->p);
    peer_link_pause(in->l, false);
}

static bool on_body(struct http_reader *h, struct bytes part)
{
    struct inbound *in = h->owner;

    if (!tls_peer_is_guest(in->l->tls))
        in->since_ms = peers_now(in->p);
    if (in->refused != 0) { /* thrown away */
        in->discarded += part.len;
        if (in->discarded <= REFUSED_BODY_BYTES_MAX)
            return true;
        answer_refused(in);
        return false;
    }
    if (in->route == ROUTE_UPLOAD)
        return take_upload(in, part);
    if (in->body.len + part.len > in->body_max) {
        answer(in, 413, text_plain, "", BYTES_LIT("Request Entity Too Large\n"), true);
        return false;
    }
    if (in->p->body_bytes > in->body.len && in->p->body_bytes + part.len > in->p->o.body_bytes_max) {
        answer(in, 503, text_plain, "", BYTES_LIT("too many requests\n"), true);
        return false;
    }
    in->p->body_bytes += part.len;
    buf_append_bytes(&in->body, part);
    return true;
}

/* --- requests ------------------------------------------------------------------------------------------------------------------- */

static void start_stream(struct inbound *in)
{
    struct peers *p = in->p;
    struct peer *peer = peers_find(p, in->from);
    struct buf head = {0};

    if (peer == NULL || peer->remote) { /* it went while the request was read */
        refuse(in, 404, "unknown member\n");
        answer_refused(in);
        return;
    }
    if (peer->out[in->kind] != NULL)
        inbound_close(peer->out[in->kind], "the peer opened a new stream");
    append_status(in, &head, 200, true);
    peers_append_response_headers(p, peer, &head);
    buf_append_str(&head, "Content-Type: application/octet-stream\r\nTransfer-Encoding: chunked\r\n\r\n");
    peer_out_copy(&in->l->out, buf_bytes(&head));
    buf_deinit(&head);
    in->state = INBOUND_STREAM;
    in->peer = peer;
    in->at = (struct peer_stream_position){0};
    peer->out[in->kind] = in;
    peer->down = false;
    inbound_keep_alive(in); /* so that the other side sees at once that this works */
    log_debug(p->logger, "peers: opened a stream to a peer", F_ID("peer-id", peer->id),
              F_STR("stream", in->kind == PEER_STREAM_MESSAGE ? "message" : "msgapp"));
}

static void receive_post(struct inbound *in)
{
    struct peers *p = in->p;
    struct raft_message m;
    const char *why = "";
    struct peer *peer = peers_find(p, in->from);
    bool taken;

    if (peer == NULL)
        peers_learn_remote(p, in->from, http_reader_header(&in->http, "x-peerurls"));
    if (raft_message_decode(buf_bytes(&in->body), NULL, &m, &why) != OK) {
        char text[WHY_BYTES];
        if (peer != NULL)
            peer->stats.received_failures++;
        snprintf(text, sizeof text, "error unmarshalling raft message: %s\n", why);
        answer(in, 400, text_plain, "", bytes_str(text), true);
        return;
    }
    if (m.to != p->id) {
        raft_message_deinit(&m);
        /* Not 403: whoever is answered that believes that it was removed, and stops. */
        answer(in, 500, text_plain, "", BYTES_LIT("error processing raft message\n"), true);
        return;
    }
    if (m.from == 0) {
        raft_message_deinit(&m);
        answer(in, 400, text_plain, "", BYTES_LIT("error unmarshalling raft message: missing sender ID\n"), true);
        return;
    }
    if (peer != NULL)
        peers_received(peer, in->body.len);
    taken = peers_deliver(p, &m);
    raft_message_deinit(&m);
    if (in->state == INBOUND_CLOSED)
        return; /* what it caused */
    if (taken)
        answer(in, 204, NULL, "", (struct bytes){0}, true);
    else
        answer(in, 500, text_plain, "", BYTES_LIT("error processing raft message\n"), true);
}

static void answer_probe(struct inbound *in)
{
    struct timespec now;
    struct tm utc;
    char when[32], text[96];
    struct buf body = {0}, headers = {0};
    struct peer *peer = peers_find(in->p, in->from);

    peers_meet_by_probe(peer, &in->http, false);
    now = clock_unix();
    gmtime_r(&now.tv_sec, &utc);
    strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%S", &utc);
    snprintf(text, sizeof text, "%s.%09ldZ", when, now.tv_nsec);
    json_begin_object(&body, NULL);
    json_write_bool(&body, "OK", true);
    json_write_text(&body, "Now", text);
    json_end_object(&body);
    buf_append_byte(&body, '\n');
    if (in->from != 0)
        peers_append_response_headers(in->p, peer, &headers);
    buf_append_byte(&headers, '\0');
    answer(in, 200, text_json, (const char *)headers.data, buf_bytes(&body), false);
    buf_deinit(&headers);
    buf_deinit(&body);
}

static void answer_confirm(struct inbound *in)
{
    uint8_t body[PEERS_CONFIRMATION_BYTES];

    if (peers_confirm(in->p, buf_bytes(&in->body), body))
        answer(in, 200, "application/octet-stream", "", bytes_of(body, sizeof body), true);
    else
        answer(in, 409, text_plain, "", BYTES_LIT("that process is not confirmed\n"), true);
}

static void reverse(struct inbound *in)
{
    struct peer *peer = peers_find(in->p, in->from);
    struct peer_link *l = in->l;

    if (peer == NULL || in->caller.run == 0 || !peer->dial_fails ||
        peer->endpoint.reversed_count >= 2 * PEER_PARALLEL_MAX) {
        answer(in, 409, text_plain, "", BYTES_LIT("no connection is needed\n"), true);
        return;
    }
    peer_out_copy(&l->out, BYTES_LIT("HTTP/1.1 204 No Content\r\n\r\n"));
    peer_link_dirty(l);
    forget(in, "reversed");
    endpoint_adopt(&peer->endpoint, l);
}

static void hand_over(struct inbound *in)
{
    struct peers *p = in->p;
    struct inbound_request *ir = in->request != NULL ? in->request : new_request(in);

    if (ir == NULL)
        return;
    ir->request.body = arena_copy(&ir->arena, buf_bytes(&in->body));
    in->state = INBOUND_HANDLED;
    peer_link_pause(in->l, true);
    p->o.on.handle(p->o.ctx, &ir->request); /* may be answered when this returns */
}

static void reply(struct peer_request *r, int status, const char *content_type, const char *headers,
                  struct raft_block *block, struct bytes body)
{
    struct inbound_request *ir = LIST_ENTRY(r, struct inbound_request, request);
    struct inbound *in = ir->in;

    if (in != NULL) {
        bool with_cluster = !bytes_eq(r->path, BYTES_LIT("/version"));
        struct peer *peer = peers_find(in->p, in->from);

        in->request = NULL;
        in->p->handled_count--;
        if (block != NULL && peer != NULL)
            peer->endpoint.transferred_ms = peers_now(in->p);
        answer_from(in, status, content_type, headers, block, body, with_cluster);
    }
    arena_deinit(&ir->arena);
    mem_free(ir);
}

void peer_request_reply(struct peer_request *r, int status, const char *content_type, const char *headers,
                        struct bytes body)
{
    reply(r, status, content_type, headers, NULL, body);
}

void peer_request_reply_block(struct peer_request *r, int status, const char *content_type, struct raft_block *block,
                              struct bytes body)
{
    reply(r, status, content_type, "", block, body);
}

static bool must_wait(const struct inbound *in)
{
    const struct peer *peer = peers_find(in->p, in->from);

    return in->refused == 0 && verdict_on(in) == ADMISSION_PENDING &&
           (in->caller.run == peer->admission.current.run || in->caller.run == peer->admission.caller.run) &&
           peers_now(in->p) < in->since_ms + ADMISSION_WAIT_MS;
}

static void on_complete(struct http_reader *h)
{
    struct inbound *in = h->owner;

    if (in->route != ROUTE_UPLOAD && must_wait(in)) {
        in->state = INBOUND_HANDLED;
        in->waiting = in->p->any_waiting = true;
        peer_link_pause(in->l, true);
        return;
    }
    if (in->route != ROUTE_UPLOAD)
        check_admission(in);
    if (in->refused != 0)
        answer_refused(in);
    else if (in->route == ROUTE_STREAM)
        start_stream(in);
    else if (in->route == ROUTE_POST)
        receive_post(in);
    else if (in->route == ROUTE_PROBING)
        answer_probe(in);
    else if (in->route == ROUTE_CONFIRM)
        answer_confirm(in);
    else if (in->route == ROUTE_REVERSE)
        reverse(in);
    else if (in->route == ROUTE_SERVER)
        answer(in, http_reader_method_is(h, "OPTIONS") ? 200 : 400, NULL, "", (struct bytes){0}, false);
    else
        hand_over(in);
}

static struct inbound *next_to_resume(struct peers *p)
{
    p->any_waiting = false;
    LIST_EACH(it, &p->inbounds) {
        struct inbound *in = LIST_ENTRY(it, struct inbound, link);

        p->any_waiting |= in->waiting;
        if (in->waiting && !must_wait(in))
            return in;
    }
    return NULL;
}

void inbounds_resume(struct peers *p)
{
    struct inbound *in;

    while (p->any_waiting && (in = next_to_resume(p)) != NULL) { /* a request may close other connections */
        in->waiting = false;
        in->state = INBOUND_READING;
        peer_link_pause(in->l, false);
        on_complete(&in->http);
    }
}

/* --- input ------------------------------------------------------------------------------------------------------------------------ */

static const struct http_reader_ops http_ops = {.head = on_head, .body = on_body};

static void refuse_garbage(struct inbound *in)
{
    peer_out_copy(&in->l->out, BYTES_LIT("HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"
                                         "Connection: close\r\n\r\n400 Bad Request"));
    peer_link_dirty(in->l);
    finish(in);
}

static void feed(struct inbound *in, struct bytes bytes)
{
    in->feeding = true;
    while (bytes.len > 0 && in->state == INBOUND_READING) {
        const enum http_read result = http_reader_feed(&in->http, &bytes);

        if (result == HTTP_READ_COMPLETE) {
            on_complete(&in->http);
        } else if (result != HTTP_READ_MORE) {
            if (result != HTTP_READ_STOPPED)
                refuse_garbage(in);
            break;
        }
    }
    in->feeding = false;
    if (in->state != INBOUND_HANDLED || bytes.len == 0)
        return; /* what comes behind the head of a stream means nothing */
    if (in->rest.len + bytes.len > REST_BYTES_MAX)
        inbound_close(in, "too many concurrent requests");
    else
        buf_append_bytes(&in->rest, bytes);
}

static void on_input(struct peer_link *l, struct bytes bytes)
{
    feed(l->owner, bytes);
}

static const struct peer_link_ops link_ops = {.input = on_input, .closed = on_closed};

static struct inbound *new_inbound(struct peers *p, struct peer_link *l)
{
    struct inbound *in = mem_zalloc(sizeof *in);

    in->p = p;
    in->l = l;
    in->since_ms = peers_now(p);
    l->ops = &link_ops;
    l->owner = in;
    http_reader_init(&in->http, false, &http_ops, in);
    list_add_tail(&p->inbounds, &in->link);
    peers_arm(p);
    p->inbound_count++;
    return in;
}

/* A refused connection has no inbound any more, but keeps its descriptor until the caller closes it. Requests that are
 * with their handler have a limit of their own, and some of etcd's do not name the cluster. */
static bool is_stranger(const struct peer_link *l)
{
    return !l->dialled && !l->is_of_peer &&
           (l->finishing || ((const struct inbound *)l->owner)->state == INBOUND_READING);
}

/* Closing the oldest, instead of refusing the newest, lets a real peer in during a flood. */
static void make_room_for_stranger(struct peers *p)
{
    struct peer_link *oldest = NULL;
    size_t count = 0;

    LIST_EACH(it, &p->links.all) {
        struct peer_link *l = LIST_ENTRY(it, struct peer_link, link);

        if (is_stranger(l) && count++ == 0)
            oldest = l;
    }
    if (oldest == NULL || count < descriptors_of_process().strangers)
        return;
    log_warn_limited(p->logger, &p->crowded_log, peers_now(p),
                     "peers: too many connections to the peer port are not from members; closing the oldest",
                     F_UINT("connections", count), F_STR("advice", "check whether clients use the peer port"));
    if (oldest->finishing)
        peer_link_close(oldest);
    else
        inbound_close(oldest->owner, "too many connections");
}

void inbound_accept(void *ctx, int fd)
{
    struct peer_listener *pl = ctx;
    struct peer_link *l;

    make_room_for_stranger(pl->p);
    if (pl->p->inbound_count >= INBOUND_MAX) {
        close(fd);
        return;
    }
    l = peer_link_accept(&pl->p->links, fd, pl->secure, &link_ops, NULL);
    if (l != NULL)
        new_inbound(pl->p, l);
}

void inbound_adopt(struct peer *peer, struct peer_link *l, struct bytes rest)
{
    struct inbound *in = new_inbound(peer->p, l);

    in->dialled = peer->id;
    feed(in, rest);
}

/* The next request cannot come before the last response has arrived. */
static bool is_idle(struct inbound *in)
{
    const uint64_t now = peers_now(in->p), timeout_ms = in->p->o.read_timeout_ms;

    if (in->state != INBOUND_READING || in->l->state != LINK_OPEN || in->l->read_paused ||
        now < in->since_ms + timeout_ms)
        return false;
    return !in->has_responded || now >= max_u64(in->l->last_written_ms, peer_link_delivered_ms(in->l)) + timeout_ms;
}

/* A connection that sends nothing while it should is closed, as etcd does it. */
void inbounds_tick(struct peers *p)
{
    LIST_EACH_SAFE(it, next, &p->inbounds)
        if (is_idle(LIST_ENTRY(it, struct inbound, link)))
            inbound_close(LIST_ENTRY(it, struct inbound, link), "nothing was sent");
}

/* --- streams that we write ------------------------------------------------------------------------------------------------------------ */

bool inbound_has_room(const struct inbound *in)
{
    const struct peer_out *out = &in->l->out;

    return out->messages < PEER_MESSAGES_MAX && out->bytes < in->p->o.queue_bytes_max;
}

void inbound_send(struct inbound *in, const struct raft_message *m)
{
    in->peer->stats.sent_bytes += peer_stream_encode(in->kind, &in->at, m, &in->l->out);
    peer_link_dirty(in->l);
}

void inbound_keep_alive(struct inbound *in)
{
    if (inbound_has_room(in))
        peer_stream_encode_keep_alive(in->kind, &in->l->out);
    peer_link_dirty(in->l);
}
