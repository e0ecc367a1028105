/* The two streams that we read from each peer. Each one is dialled for itself:
 *
 *   waiting ──redial_at──► dialling ──200──► up
 *      ▲                      │               │
 *      └── any failure ───────┴───────────────┘   100 ms later, at the peer's next URL
 *
 * When the peer closes an established stream, it is dialled again at once, with a backoff from 1 ms.
 * That shows whether the peer's process is still there. */
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/net/tls/tls.h"
#include "server/peers/peers_private.h"

enum { REFUSAL_BYTES_MAX = 512, TLS_REDIAL_MS = 500 };

static const char *stream_name(const struct stream_in *s)
{
    return s->kind == PEER_STREAM_MESSAGE ? "message" : "msgapp";
}

static bool is_briefly_unknown(struct stream_in *s)
{
    const uint64_t now = peers_now(s->peer->p);

    if (s->http.message.status != 404)
        s->unknown_until_ms = 0;
    else if (s->unknown_until_ms == 0)
        s->unknown_until_ms = now + UNKNOWN_GRACE_MS;
    return now < s->unknown_until_ms;
}

/* The same trouble again and again is said once. */
static void say(struct stream_in *s, const char *why)
{
    if (strncmp(s->said, why, sizeof s->said - 1) == 0)
        return;
    snprintf(s->said, sizeof s->said, "%s", why);
    log_warn(s->peer->p->logger, "peers: cannot open a stream from a peer; retrying",
             F_ID("remote-peer-id", s->peer->id), F_STR("stream", stream_name(s)), F_STR("error", why));
}

/* TLS handshakes run on the event loops of both members, so a refused certificate or stream must not be tried ten times a second.
 * The limit is below the election timeout, for which a founder listens for its old cluster (server/join/joiner.h). */
static uint64_t backoff_ms_max(const struct stream_in *s)
{
    const bool cost_handshake = s->l->url.secure && s->l->state >= LINK_HANDSHAKE;

    return cost_handshake ? max_u64(REDIAL_MS, min_u64(s->peer->p->o.election_ms / 2, TLS_REDIAL_MS)) : REDIAL_MS;
}

static void schedule_redial(struct stream_in *s, bool hung_up)
{
    const uint64_t now = peers_now(s->peer->p);

    if (s->up) /* a peer that closes each stream at once must not cause a busy loop */
        s->backoff_ms = hung_up && now >= s->up_since_ms + REDIAL_MS ? 0 : REDIAL_MS;
    s->redial_at_ms = now + s->backoff_ms;
    s->backoff_ms = min_u64(2 * s->backoff_ms + 1, backoff_ms_max(s));
}

static bool has_streams(const struct peer *peer)
{
    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++)
        if (peer->in[kind].up || peer->out[kind] != NULL)
            return true;
    return false;
}

static void went_down(struct stream_in *s, const char *why)
{
    struct peer *peer = s->peer;
    struct peer_endpoint *e = &peer->endpoint;
    const bool was_up = s->up, hung_up = s->l->hung_up;

    schedule_redial(s, hung_up);
    s->l = NULL;
    s->up = false;
    if (peer->p->closing)
        return; /* nobody is to blame */
    if (was_up) {
        log_warn(peer->p->logger, "lost TCP streaming connection with remote peer",
                 F_STR("stream-reader-type", stream_name(s)), F_ID("local-member-id", peer->p->id),
                 F_ID("remote-peer-id", peer->id), F_STR("error", why));
        peers_update_active(peer, why);
    } else {
        if (e->url_count > 0)
            e->url_at = (e->url_at + 1) % e->url_count;
        peer->dial_fails |= s->http.message.status == 0;
        if (!is_briefly_unknown(s))
            say(s, why);
        if (hung_up && peer->stats.disconnects > 0 && !has_streams(peer))
            peers_down(peer, why);
    }
    if (!peer->gone)
        peers_tick_by(peer->p, s->redial_at_ms);
}

void stream_in_drop(struct stream_in *s, const char *why)
{
    struct peer_link *l = s->l;

    if (l == NULL)
        return;
    went_down(s, why);
    peer_link_close(l);
}

static void on_closed(struct peer_link *l, const char *why)
{
    went_down(l->owner, why);
}

/* --- messages ------------------------------------------------------------------------------------------------------------ */

/* A follower hands on what others asked of the leader; everything else a member says in its own
 * name. */
static bool may_be_from_others(enum raft_message_type type)
{
    return type == RAFT_MSG_PROP || type == RAFT_MSG_READ_INDEX || type == RAFT_MSG_TRANSFER_LEADER;
}

static bool on_message(void *ctx, struct raft_message *m)
{
    struct stream_in *s = ctx;
    struct peer *peer = s->peer;
    struct peers *p = peer->p;

    if (m->to != p->id || m->from == 0 || (m->from != peer->id && !may_be_from_others(m->type))) {
        peer->stats.received_failures++;
        stream_in_drop(s, m->to != p->id ? "received a message addressed to another member"
                                         : "received a message with another member's ID as its sender");
        return false;
    }
    (void)peers_deliver(p, m);
    return s->l != NULL && !peer->gone;
}

/* --- the answer to our GET -------------------------------------------------------------------------------------------------- */

/* Versions we can read: our own and later ones, and those before that we know. */
static bool version_known(const struct peers *p, const struct http_reader *h)
{
    uint32_t major, minor;

    if (!peer_parse_version(http_reader_header(h, "x-server-version"), &major, &minor))
        return false;
    if (major > p->own_major || (major == p->own_major && minor >= p->own_minor))
        return true;
    return major == 3 || (major == 2 && minor >= 1 && minor <= 3);
}

static bool admit(struct peer *peer, const struct http_reader *h, bool at_url)
{
    const struct admission_process process = peers_process_of(peer, h);

    peers_meet(peer, &process, at_url);
    if (peers_verdict(peer, &process) != ADMISSION_GRANTED)
        return false;
    peers_note_admitted(peer, h);
    peers_note_response(peer, h);
    return true;
}

static bool on_head(struct http_reader *h)
{
    struct stream_in *s = h->owner;
    struct peer *peer = s->peer;
    struct peers *p = peer->p;
    uint64_t cluster = 0;
    const char *why = NULL;

    if (h->message.status != 200)
        return true; /* its body says why */
    if (!version_known(p, h))
        why = "the peer's version is not supported";
    else if (!peer_parse_hex(http_reader_header(h, "x-etcd-cluster-id"), &cluster) || cluster != p->cluster_id)
        why = "cluster ID mismatch";
    else if (!peers_note_identity(p, peer->id, h))
        why = "incarnation mismatch";
    else if (!admit(peer, h, !s->at_hint))
        why = "the peer has lost entries, and the other voters have not confirmed it yet";
    if (why != NULL) {
        stream_in_drop(s, why);
        return false;
    }
    s->up = true;
    s->up_since_ms = peers_now(p);
    peer->down = false;
    s->said[0] = '\0';
    s->unknown_until_ms = 0;
    s->decoder =
        (struct peer_stream_decoder){.kind = s->kind, .from = peer->id, .to = p->id, .message = on_message, .ctx = s};
    log_info(p->logger, "established TCP streaming connection with remote peer",
             F_STR("stream-reader-type", stream_name(s)), F_ID("local-member-id", p->id),
             F_ID("remote-peer-id", peer->id));
    peers_update_active(peer, "");
    return true;
}

static bool on_body(struct http_reader *h, struct bytes part)
{
    struct stream_in *s = h->owner;
    const char *why = "";
    size_t room = REFUSAL_BYTES_MAX - s->refusal.len;
    err_t err;

    if (!s->up) {
        buf_append(&s->refusal, part.data, part.len < room ? part.len : room);
        return true;
    }
    peers_received(s->peer, part.len);
    s->timed_out = false;
    err = peer_stream_decode(&s->decoder, part, &why);
    if (err != OK && err != ERR_STOPPED) {
        s->peer->stats.received_failures++;
        stream_in_drop(s, why);
    }
    return s->l != NULL;
}

static void refused(struct stream_in *s)
{
    int status = s->http.message.status;
    struct bytes text = buf_bytes(&s->refusal);
    char why[WHY_BYTES];

    while (text.len > 0 && (text.data[text.len - 1] == '\n' || text.data[text.len - 1] == '\r'))
        text.len--;
    snprintf(why, sizeof why, "the peer rejected the request with status %d: %.*s", status, (int)text.len,
             (const char *)text.data);
    if (status == 410)
        peers_we_are_removed(s->peer->p, text);
    if (status == 404 && s->peer->p->o.on.unknown_to != NULL)
        s->peer->p->o.on.unknown_to(s->peer->p->o.ctx, s->peer->id);
    if (status == 409 && bytes_eq(text, BYTES_LIT(PEERS_COPY)) && s->peer->p->o.on.own != NULL)
        s->peer->p->o.on.refused(s->peer->p->o.ctx);
    stream_in_drop(s, why);
}

static void on_complete(struct http_reader *h)
{
    struct stream_in *s = h->owner;

    if (s->up)
        stream_in_drop(s, "the peer closed the stream");
    else if (s->l != NULL)
        refused(s);
}

static const struct http_reader_ops http_ops = {.head = on_head, .body = on_body};

static void on_input(struct peer_link *l, struct bytes bytes)
{
    struct stream_in *s = l->owner;
    enum http_read result;

    if (http_reader_is_complete(&s->http))
        return;
    result = http_reader_feed(&s->http, &bytes);
    if (result == HTTP_READ_COMPLETE)
        on_complete(&s->http);
    else if (result != HTTP_READ_MORE && result != HTTP_READ_STOPPED && s->l == l)
        stream_in_drop(s, "the response is not HTTP");
}

/* --- dialling ------------------------------------------------------------------------------------------------------------------ */

static void on_opened(struct peer_link *l)
{
    struct stream_in *s = l->owner;
    struct peers *p = s->peer->p;
    struct buf text = {0};

    buf_printf(&text, "GET /raft/stream/%s/%llx HTTP/1.1\r\nHost: ", stream_name(s), (unsigned long long)p->id);
    peers_append_host(&text, &l->url);
    buf_append_str(&text, "\r\n");
    peers_append_headers(p, s->peer->id, &text);
    buf_printf(&text, "X-Raft-To: %llx\r\n\r\n", (unsigned long long)s->peer->id);
    peer_out_copy(&l->out, buf_bytes(&text));
    buf_deinit(&text);
    peer_link_dirty(l);
}

static const struct peer_link_ops link_ops = {.opened = on_opened, .input = on_input, .closed = on_closed};

static void dial(struct stream_in *s)
{
    struct peer_endpoint *e = &s->peer->endpoint;

    buf_clear(&s->refusal);
    http_reader_deinit(&s->http);
    http_reader_init(&s->http, true, &http_ops, s);
    peer_stream_decoder_deinit(&s->decoder);
    s->at_hint = s->peer->has_hint && !s->at_hint;
    s->l = peer_link_dial(&s->peer->p->links, s->at_hint ? &s->peer->hint : &e->urls[e->url_at], &link_ops, s);
}

void stream_in_init(struct stream_in *s, struct peer *peer, enum peer_stream_kind kind)
{
    s->peer = peer;
    s->kind = kind;
    s->backoff_ms = REDIAL_MS;
}

void stream_in_tick(struct stream_in *s)
{
    struct peers *p = s->peer->p;

    if (s->l == NULL) {
        if (peers_is_due(p, s->redial_at_ms) && s->peer->endpoint.url_count > 0)
            dial(s);
    } else if (s->l->state == LINK_OPEN && peers_is_due(p, s->l->last_read_ms + p->o.read_timeout_ms)) {
        s->timed_out = true;
        stream_in_drop(s, "read timed out");
    }
}
