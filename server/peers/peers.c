#include "server/peers/peers_private.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/period.h"
#include "base/url.h"
#include "server/net/listener.h"
#include "server/net/tls/tls.h"

enum {
    TIMEOUT_MS = 5000,
    DIAL_EXTRA_MS = 1000,
    ROUND_TRIP_FIRST_NS = 100000,
    ROUND_TRIP_BUCKETS = 16,
};

uint64_t peers_now(const struct peers *p)
{
    return uv_now(&p->r->loop);
}

/* --- graves ----------------------------------------------------------------------------------------------------------- */

void peers_bury(struct peers *p, struct grave *g, void (*release)(struct grave *g))
{
    g->release = release;
    list_add_tail(&p->graves, &g->link);
    runtime_wake(p->r);
}

static void empty_graves(struct peers *p)
{
    while (!list_empty(&p->graves)) {
        struct grave *g = LIST_ENTRY(p->graves.next, struct grave, link);

        list_remove(&g->link);
        g->release(g);
    }
}

/* --- members ---------------------------------------------------------------------------------------------------------- */

struct peer *peers_find(const struct peers *p, uint64_t id)
{
    return id == 0 ? NULL : u64_map_get(&p->by_id, id);
}

static void insert_sorted(struct peers *p, struct peer *peer)
{
    struct list *at = &p->peers;

    LIST_EACH(it, &p->peers) {
        if (LIST_ENTRY(it, struct peer, link)->id > peer->id) {
            at = it;
            break;
        }
    }
    list_add_tail(at, &peer->link); /* in front of `at` */
}

static struct histogram *round_trips_of(struct peers *p, uint64_t id)
{
    struct histogram *h = u64_map_get(&p->round_trips, id);

    if (h != NULL)
        return h;
    h = arena_zalloc(&p->memory, sizeof *h);
    histogram_init(h, ROUND_TRIP_FIRST_NS, ROUND_TRIP_BUCKETS, HISTOGRAM_SECONDS);
    u64_map_set(&p->round_trips, id, h);
    return h;
}

static struct peer *add_peer(struct peers *p, uint64_t id, bool remote)
{
    struct peer *peer = mem_zalloc(sizeof *peer);

    peer->p = p;
    peer->id = id;
    peer->remote = remote;
    peer->stats.id = peer->admission.id = id;
    if (p->o.on.own != NULL)
        peer->admission.record = p->o.on.recall(p->o.ctx, id);
    admission_saved(&peer->admission, &peer->admission.record);
    endpoint_init(&peer->endpoint, p, peer);
    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++)
        stream_in_init(&peer->in[kind], peer, (enum peer_stream_kind)kind);
    insert_sorted(p, peer);
    u64_map_set(&p->by_id, id, peer);
    p->remote_count += remote;
    net_timer_set(p->r, &p->timer, peers_now(p));
    return peer;
}

static void release_peer(struct grave *g)
{
    struct peer *peer = LIST_ENTRY(g, struct peer, grave);

    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++) {
        http_reader_deinit(&peer->in[kind].http);
        peer_stream_decoder_deinit(&peer->in[kind].decoder);
        buf_deinit(&peer->in[kind].refusal);
    }
    mem_free(peer->endpoint.urls);
    mem_free(peer);
}

static void drop_streams(struct peer *peer, const char *why)
{
    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++) {
        stream_in_drop(&peer->in[kind], why);
        if (peer->out[kind] != NULL)
            inbound_close(peer->out[kind], why);
    }
}

static void drop_peer(struct peer *peer, const char *why)
{
    struct peers *p = peer->p;

    peer->gone = true;
    drop_streams(peer, why);
    endpoint_deinit(&peer->endpoint, why);
    list_remove(&peer->link);
    u64_map_remove(&p->by_id, peer->id);
    p->remote_count -= peer->remote;
    peers_bury(p, &peer->grave, release_peer);
}

static bool parse_dialable(const struct peers *const p, const char *const text, struct peer_url *const out)
{
    return peer_url_parse(text, out) && (!out->secure || p->tls != NULL);
}

/* One that is of no use here does not hide the others: a cluster that moves to TLS has both kinds for a while. */
static size_t parse_urls(const struct peers *const p, const uint64_t id, const char *const *const urls,
                         const size_t count, struct peer_url *const out)
{
    size_t good = 0;

    for (size_t i = 0; i < count; i++) {
        if (parse_dialable(p, urls[i], &out[good]))
            good++;
        else if (id != p->id)
            log_warn(p->logger, "peers: cannot dial a member's URL; https requires --peer-cert-file or --peer-auto-tls",
                     F_ID("remote-peer-id", id), F_STR("url", urls[i]));
    }
    return good;
}

static bool same_urls(const struct peer_endpoint *e, const struct peer_url *urls, size_t count)
{
    if (e->url_count != count)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (e->urls[i].secure != urls[i].secure || strcmp(e->urls[i].host, urls[i].host) != 0 ||
            strcmp(e->urls[i].port, urls[i].port) != 0 || strcmp(e->urls[i].path, urls[i].path) != 0)
            return false;
    }
    return true;
}

err_t peers_set(struct peers *p, uint64_t id, const char *const *urls, size_t count)
{
    struct peer *peer = peers_find(p, id);
    struct peer_url *const parsed = mem_zalloc((count + 1) * sizeof *parsed);
    const size_t good = parse_urls(p, id, urls, count, parsed);

    if (id == 0 || good == 0) {
        mem_free(parsed);
        return ERR_CONFIG;
    }
    u64_map_remove(&p->removed_ids, id);
    if (id == p->id || (peer != NULL && !peer->remote && same_urls(&peer->endpoint, parsed, good))) {
        mem_free(parsed);
        return OK;
    }
    if (peer == NULL) {
        peer = add_peer(p, id, false);
        log_info(p->logger, "added remote peer", F_ID("local-member-id", p->id), F_ID("remote-peer-id", id),
                 F_STRS("remote-peer-urls", urls, count));
    } else {
        drop_streams(peer, "its URLs changed");
        p->remote_count -= peer->remote;
        peer->remote = false;
    }
    peer->round_trips = round_trips_of(p, id);
    endpoint_set_urls(&peer->endpoint, parsed, good);
    net_timer_set(p->r, &p->timer, peers_now(p));
    return OK;
}

void peers_set_hint(struct peers *p, uint64_t id, const char *url)
{
    struct peer *peer = peers_find(p, id);

    if (peer != NULL)
        peer->has_hint = parse_dialable(p, url, &peer->hint) && !same_urls(&peer->endpoint, &peer->hint, 1);
}

void peers_remove(struct peers *p, uint64_t id)
{
    struct peer *peer = peers_find(p, id);

    if (id == 0)
        return;
    u64_map_set(&p->removed_ids, id, p);
    if (peer == NULL)
        return;
    log_info(p->logger, "removed remote peer", F_ID("local-member-id", p->id), F_ID("removed-remote-peer-id", id));
    drop_peer(peer, "the member was removed");
}

void peers_reset(struct peers *p)
{
    while (!list_empty(&p->peers))
        drop_peer(LIST_ENTRY(p->peers.next, struct peer, link), "the membership was replaced");
    u64_map_deinit(&p->removed_ids);
    p->removed_ids = (struct u64_map){0};
}

void peers_set_recovered(struct peers *p, bool recovered)
{
    p->recovered = recovered;
}

bool peers_is_removed(const struct peers *p, uint64_t id)
{
    return id != 0 && u64_map_get(&p->removed_ids, id) != NULL;
}

void peers_learn_remote(struct peers *p, uint64_t id, struct bytes urls)
{
    enum { URLS_MAX = 8 };
    struct peer *peer;
    struct peer_url *parsed;
    size_t count = 0;
    const uint8_t *at = urls.data, *end = urls.data + urls.len;

    if (id == 0 || id == p->id || peers_find(p, id) != NULL || peers_is_removed(p, id) ||
        p->remote_count >= REMOTES_MAX)
        return;
    parsed = mem_zalloc(URLS_MAX * sizeof *parsed);
    while (at < end && count < URLS_MAX) {
        const uint8_t *comma = memchr(at, ',', (size_t)(end - at));
        size_t len = (size_t)((comma == NULL ? end : comma) - at);
        char text[PEER_HOST_BYTES + 32];

        if (len < sizeof text) {
            memcpy(text, at, len);
            text[len] = '\0';
            /* Nobody outside says which socket of this machine we speak to. */
            count += parse_dialable(p, text, &parsed[count]) && parsed[count].path[0] == '\0';
        }
        at += len + 1;
    }
    if (count == 0) {
        mem_free(parsed);
        return;
    }
    peer = add_peer(p, id, !p->dial_callers);
    if (p->dial_callers)
        peer->round_trips = round_trips_of(p, id);
    endpoint_set_urls(&peer->endpoint, parsed, count);
}

void peers_dial_callers(struct peers *p)
{
    p->dial_callers = true;
}

/* --- what happens to peers -------------------------------------------------------------------------------------------- */

void peers_lost(struct peer *peer)
{
    peer->stats.sent_failures++;
    peer->lost = true;
    peer->p->any_lost = true;
    runtime_wake(peer->p->r);
}

void peers_down(struct peer *peer, const char *why)
{
    if (peer->down)
        return;
    log_warn(peer->p->logger, "peers: a peer closed all its connections: it has stopped, or is reopening its database",
             F_ID("remote-peer-id", peer->id), F_STR("reason", why));
    peer->down = peer->down_due = peer->p->any_down = true;
    runtime_wake(peer->p->r);
}

void peers_we_are_removed(struct peers *p, struct bytes refusal)
{
    p->say_recovered |=
        refusal.len > 0 && memmem(refusal.data, refusal.len, PEERS_RECOVERED, strlen(PEERS_RECOVERED)) != NULL;
    p->say_removed = true;
    runtime_wake(p->r);
}

void peers_received(struct peer *peer, size_t bytes)
{
    peer->stats.received_bytes += bytes;
    peer->stats.last_received_ms = peers_now(peer->p);
}

void peers_update_active(struct peer *peer, const char *why)
{
    bool active = peer->in[PEER_STREAM_MESSAGE].up || peer->in[PEER_STREAM_APPEND].up;
    struct peer_stats *s = &peer->stats;

    if (active == s->active)
        return;
    s->active = active;
    s->active_since_ms = active ? peers_now(peer->p) : 0;
    if (active) {
        log_info(peer->p->logger, "peer became active", F_ID("peer-id", peer->id));
        peer->probe_at_ms = 0; /* a leader dates no lease until it knows the peers' clocks */
        peers_tick_by(peer->p, peers_now(peer->p));
    } else {
        s->disconnects++;
        log_warn(peer->p->logger, "peer became inactive (message send to peer failed)", F_ID("peer-id", peer->id),
                 F_STR("error", why));
    }
}

void peers_append_headers(const struct peers *p, uint64_t to, struct buf *out)
{
    const uint64_t expected = to == 0 || p->o.on.expected == NULL ? 0 : p->o.on.expected(p->o.ctx, to);

    buf_append_bytes(out, buf_bytes(&p->request_headers));
    if (expected != 0)
        buf_printf(out, "X-Orlop-Expected-Incarnation: %llx\r\n", (unsigned long long)expected);
    peers_append_process(p, out);
}

void peers_append_response_headers(const struct peers *p, const struct peer *peer, struct buf *out)
{
    buf_append_bytes(out, buf_bytes(&p->stream_headers));
    peers_append_process(p, out);
    if (peer != NULL && peer->dial_fails && peer->admission.admitted)
        buf_append_str(out, "X-Orlop-Cannot-Dial: 1\r\n");
}

void peers_note_response(struct peer *peer, const struct http_reader *h)
{
    peer->cannot_dial_us = http_reader_header(h, "x-orlop-cannot-dial").len > 0;
    if (peer->cannot_dial_us)
        peers_tick_by(peer->p, peers_now(peer->p));
}

void peers_announce(struct peers *p)
{
    LIST_EACH(it, &p->peers) {
        LIST_ENTRY(it, struct peer, link)->probe_at_ms = 0;
        peers_tick_by(p, peers_now(p));
    }
}

/* A peer can restart so quickly that no connection to it is ever refused. */
static void note_run(struct peer *peer, const struct http_reader *h)
{
    uint64_t run_id = 0;

    if (!peer_parse_hex(http_reader_header(h, "x-orlop-run"), &run_id))
        run_id = 0;
    if (peer->run_id != 0 && run_id != 0 && run_id != peer->run_id)
        peers_down(peer, "it has restarted or reopened its database");
    peer->run_id = run_id;
}

bool peers_note_identity(struct peers *p, uint64_t id, const struct http_reader *h)
{
    struct bytes incarnation = http_reader_header(h, "x-orlop-incarnation"),
                 expects = http_reader_header(h, "x-orlop-expected-incarnation"),
                 said = http_reader_header(h, "x-orlop-capabilities");
    uint64_t number = 0, expected = 0;

    if (expects.len > 0 && !peer_parse_hex(expects, &expected))
        return false;
    if (incarnation.len > 0 && !peer_parse_hex(incarnation, &number))
        return false;
    if (said.len >= CAPABILITIES_BYTES || (said.len > 0 && memchr(said.data, '\0', said.len) != NULL))
        return false;
    return p->o.on.identity == NULL || p->o.on.identity(p->o.ctx, id, number, expected);
}

void peers_note_admitted(struct peer *peer, const struct http_reader *h)
{
    note_run(peer, h);
    if (!peer_parse_hex(http_reader_header(h, "x-orlop-incarnation"), &peer->stats.incarnation))
        peer->stats.incarnation = 0;
    if (!bytes_to_str(http_reader_header(h, "x-orlop-capabilities"), peer->capabilities, sizeof peer->capabilities))
        peer->capabilities[0] = '\0';
}

bool peers_deliver(struct peers *p, struct raft_message *m)
{
    const struct peer *peer = peers_find(p, m->from);

    return (peer != NULL && admission_drops(&peer->admission, m)) || p->o.on.receive(p->o.ctx, m);
}

/* --- sending ------------------------------------------------------------------------------------------------------------ */

static void send_one(struct peers *p, const struct raft_message *m)
{
    struct peer *peer = peers_find(p, m->to);
    struct inbound *out;

    if (peer == NULL || admission_drops(&peer->admission, m))
        return;
    if (peers_is_fencing(peer) || m->type == RAFT_MSG_SNAP) {
        peers_lost(peer);
        return;
    }
    out = peer->out[m->type == RAFT_MSG_APP ? PEER_STREAM_APPEND : PEER_STREAM_MESSAGE];
    if (out == NULL)
        request_post(peer, m);
    else if (inbound_has_room(out))
        inbound_send(out, m);
    else
        peers_lost(peer);
}

void peers_send(struct peers *p, struct raft_messages *messages)
{
    for (size_t i = 0; i < messages->count; i++)
        send_one(p, &messages->items[i]);
    raft_messages_deinit(messages);
}

/* --- the end of a turn ---------------------------------------------------------------------------------------------------- */

static void report_lost(struct peers *p)
{
    while (p->any_lost && !p->closing) {
        uint64_t ids[64];
        size_t count = 0;

        p->any_lost = false;
        LIST_EACH(it, &p->peers) { /* the callback may change the list */
            struct peer *peer = LIST_ENTRY(it, struct peer, link);
            if (!peer->lost)
                continue;
            if (count == ARRAY_LEN(ids)) {
                p->any_lost = true;
                break;
            }
            peer->lost = false;
            ids[count++] = peer->id;
        }
        for (size_t i = 0; i < count; i++)
            p->o.on.peer_unreachable(p->o.ctx, ids[i]);
        if (count < ARRAY_LEN(ids))
            break; /* what is lost by now is said in the next turn */
    }
}

static struct peer *next_down(const struct peers *p)
{
    LIST_EACH(it, &p->peers)
        if (LIST_ENTRY(it, struct peer, link)->down_due)
            return LIST_ENTRY(it, struct peer, link);
    return NULL;
}

static void report_down(struct peers *p)
{
    while (p->any_down && p->o.on.down != NULL) {
        struct peer *peer = next_down(p); /* the callback may change the list */

        if (peer == NULL)
            break;
        peer->down_due = false;
        p->o.on.down(p->o.ctx, peer->id);
    }
    p->any_down = false;
}

static bool on_flush(struct net_flusher *f)
{
    struct peers *p = LIST_ENTRY(f, struct peers, flusher);
    bool again;

    if (p->say_removed && !p->removed_said) {
        p->removed_said = true;
        p->o.on.removed(p->o.ctx, p->say_recovered);
    }
    report_lost(p);
    report_down(p);
    requests_deliver_failed(p);
    inbounds_resume(p);
    again = requests_pull(p);
    again = peer_links_flush(&p->links) || again;
    empty_graves(p);
    return again || p->any_lost || p->any_down || !list_empty(&p->failed);
}

/* --- time ------------------------------------------------------------------------------------------------------------------ */

/* A stream that carries heartbeats needs none. */
static uint64_t keep_alive_due_ms(const struct peer_link *l)
{
    return period_next_ms(l->last_written_ms + TICK_MS / 2, KEEP_ALIVE_MS);
}

/* True: the peer is still connecting. */
static bool peer_tick(struct peer *peer)
{
    uint64_t now = peers_now(peer->p);
    bool connecting = false;

    if (!peer->remote) {
        for (int kind = 0; kind < PEER_STREAM_KINDS; kind++) {
            stream_in_tick(&peer->in[kind]);
            connecting |= !peer->in[kind].up;
        }
        if (now >= peer->probe_at_ms && !peer->probing) {
            peer->probe_at_ms = period_next_ms(now, PROBE_MS); /* together with the keep-alives */
            request_probe(peer);
        }
        peers_admission_tick(peer);
        connecting |= peers_is_fencing(peer);
        request_reversals(peer);
    }
    peers_ask_to_confirm(peer); /* a remote one can be a voter that this member does not list yet */
    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++)
        if (peer->out[kind] != NULL && now >= keep_alive_due_ms(peer->out[kind]->l))
            inbound_keep_alive(peer->out[kind]);
    endpoint_tick(&peer->endpoint);
    return connecting;
}

void peers_arm(struct peers *p)
{
    peers_tick_by(p, peers_now(p) + TICK_MS);
}

bool peers_is_due(struct peers *p, uint64_t at_ms)
{
    if (peers_now(p) < at_ms)
        peers_tick_by(p, at_ms);
    return peers_now(p) >= at_ms;
}

void peers_tick_by(struct peers *p, uint64_t at_ms)
{
    if (p->timer.entry.place == 0 || at_ms < p->timer.entry.key)
        net_timer_set(p->r, &p->timer, at_ms);
}

static void on_tick(struct net_timer *t)
{
    struct peers *p = LIST_ENTRY(t, struct peers, timer);
    bool connecting = false;

    peer_links_tick(&p->links);
    inbounds_tick(p);
    if (p->started) {
        LIST_EACH_SAFE(it, next, &p->peers)
            connecting |= peer_tick(LIST_ENTRY(it, struct peer, link));
    }
    endpoints_tick(p);
    if (list_empty(&p->peers) && list_empty(&p->links.all) && list_empty(&p->endpoints))
        return; /* a member alone need not wake up for this */
    peers_tick_by(p, period_next_ms(peers_now(p), connecting ? TICK_CONNECTING_MS : TICK_MS));
}

/* --- life ------------------------------------------------------------------------------------------------------------------ */

static const char *copy_string(struct arena *a, const char *s)
{
    return (const char *)arena_copy(a, bytes_of(s, strlen(s) + 1)).data;
}

static void copy_options(struct peers *p, const struct peers_options *o)
{
    const char **advertised = arena_alloc(&p->memory, (o->advertised_count + 1) * sizeof *advertised);

    p->o = *o;
    for (size_t i = 0; i < o->advertised_count; i++)
        advertised[i] = copy_string(&p->memory, o->advertised_urls[i]);
    p->o.advertised_urls = advertised;
    p->o.version = copy_string(&p->memory, o->version);
    p->o.cluster_version = copy_string(&p->memory, o->cluster_version);
    p->o.listen_urls = NULL;
    p->o.tls = NULL;
    if (p->o.read_timeout_ms == 0)
        p->o.read_timeout_ms = TIMEOUT_MS;
    if (p->o.write_timeout_ms == 0)
        p->o.write_timeout_ms = TIMEOUT_MS;
    if (p->o.body_bytes_max == 0)
        p->o.body_bytes_max = BODY_BYTES_MAX;
    if (p->o.queue_bytes_max == 0 || p->o.queue_bytes_max > PEER_QUEUE_BYTES_MAX)
        p->o.queue_bytes_max = PEER_QUEUE_BYTES_MAX;
}

static err_t set_local_address(struct peers *p, char *report, size_t report_size)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST};
    const char *text = p->o.local_address;
    int rc;

    p->o.local_address = NULL;
    if (text == NULL || *text == '\0')
        return OK;
    rc = getaddrinfo(text, NULL, &hints, &p->links.local);
    if (rc == 0)
        return OK;
    snprintf(report, report_size, "peers: %s: %s", text, gai_strerror(rc));
    return ERR_CONFIG;
}

static void build_headers(struct peers *p, uint64_t incarnation, const char *capabilities)
{
    struct buf own = {0};

    p->incarnation = incarnation;
    if (p->id != 0)
        buf_printf(&own, "X-Server-From: %llx\r\n", (unsigned long long)p->id);
    buf_printf(&own, "X-Server-Version: %s\r\n", p->o.version);
    if (incarnation != 0)
        buf_printf(&own, "X-Orlop-Incarnation: %llx\r\nX-Orlop-Run: %llx\r\n", (unsigned long long)incarnation,
                   (unsigned long long)runtime_fresh_ns());
    if (capabilities[0] != '\0')
        buf_printf(&own, "X-Orlop-Capabilities: %s\r\n", capabilities);
    buf_clear(&p->stream_headers);
    buf_append_bytes(&p->stream_headers, buf_bytes(&own));
    buf_clear(&p->request_headers);
    buf_append_bytes(&p->request_headers, buf_bytes(&own));
    buf_printf(&p->request_headers, "X-Min-Cluster-Version: %s\r\n", p->o.cluster_version);
    if (p->cluster_id != 0)
        buf_printf(&p->request_headers, "X-Etcd-Cluster-ID: %llx\r\n", (unsigned long long)p->cluster_id);
    if (p->o.advertised_count > 0)
        buf_append_str(&p->request_headers, "X-PeerURLs: ");
    for (size_t i = 0; i < p->o.advertised_count; i++)
        buf_printf(&p->request_headers, "%s%s", i > 0 ? "," : "", p->o.advertised_urls[i]);
    if (p->o.advertised_count > 0)
        buf_append_str(&p->request_headers, "\r\n");
    buf_deinit(&own);
}

static err_t open_listener(struct peers *p, const struct peers_options *o, const char *url, char *report,
                           size_t report_size)
{
    struct peer_listener *pl = &p->listeners[p->listener_count];
    struct listener_options lo = {
        .url = url,
        .tls = url_is_secure(url) ? o->tls : NULL,
        .socket = o->listen_sockets == NULL ? NULL : &o->listen_sockets[p->listener_count],
        .reuse_port = o->reuse_port,
        .reuse_address = o->reuse_address,
        .accepted = inbound_accept,
        .accepted_ctx = pl,
    };
    err_t err;

    *pl = (struct peer_listener){.p = p, .secure = url_is_secure(url)};
    err = listener_open(p->r, &lo, report, report_size, &pl->l);
    p->listener_count += err == OK;
    return err;
}

err_t peers_open(const struct peers_options *o, char *report, size_t report_size, struct peers **out)
{
    struct peers *p = mem_zalloc(sizeof *p);
    struct tls_options tls;
    err_t err = OK;

    p->r = o->runtime;
    p->logger = o->logger;
    copy_options(p, o);
    list_init(&p->peers);
    list_init(&p->inbounds);
    list_init(&p->endpoints);
    list_init(&p->failed);
    list_init(&p->graves);
    peer_links_init(&p->links);
    p->flusher.flush = on_flush;
    list_add_tail(&p->r->flushers, &p->flusher.link);
    net_timer_init(p->r, &p->timer, on_tick);
    if (!peer_parse_version(bytes_str(p->o.version), &p->own_major, &p->own_minor)) {
        snprintf(report, report_size, "peers: invalid version %s", p->o.version);
        err = ERR_CONFIG;
    }
    if (err == OK && o->tls != NULL) {
        tls = *o->tls;
        tls.peer = true;
        err = tls_context_new(&tls, p->logger, report, report_size, &p->tls);
    }
    p->links.r = p->r;
    p->links.logger = p->logger;
    p->links.tls = p->tls;
    p->links.dial_timeout_ms = o->election_ms + DIAL_EXTRA_MS;
    p->links.write_timeout_ms = p->o.write_timeout_ms;
    if (err == OK)
        err = set_local_address(p, report, report_size);
    p->listeners = mem_zalloc((o->listen_count + 1) * sizeof *p->listeners);
    for (size_t i = 0; i < o->listen_count && err == OK; i++)
        err = open_listener(p, o, o->listen_urls[i], report, report_size);
    if (err != OK) {
        peers_close(p);
        return err;
    }
    build_headers(p, 0, "");
    *out = p;
    return OK;
}

void peers_serve_unnamed(struct peers *p)
{
    for (size_t i = 0; i < p->listener_count; i++)
        listener_serve(p->listeners[i].l);
    peers_arm(p);
}

void peers_start(struct peers *p, uint64_t id, uint64_t cluster_id, uint64_t incarnation, const char *capabilities)
{
    assert(!p->started && id != 0);
    p->id = id;
    p->cluster_id = cluster_id;
    p->started = true;
    build_headers(p, incarnation, capabilities);
    peers_serve_unnamed(p);
}

void peers_stop(struct peers *p)
{
    if (p == NULL || p->closing)
        return;
    p->closing = true;
    for (size_t i = 0; i < p->listener_count; i++)
        listener_close(p->listeners[i].l, 0, NULL, NULL);
    peers_reset(p);
    endpoints_close(p);
    while (!list_empty(&p->inbounds))
        inbound_close(LIST_ENTRY(p->inbounds.next, struct inbound, link), "stopping");
    requests_deliver_failed(p);
    empty_graves(p);
    peer_links_deinit(&p->links);
    net_timer_off(p->r, &p->timer);
    list_remove(&p->flusher.link);
}

void peers_close(struct peers *p)
{
    if (p == NULL)
        return;
    peers_stop(p);
    tls_context_free(p->tls);
    u64_map_deinit(&p->by_id);
    u64_map_deinit(&p->round_trips);
    buf_deinit(&p->request_headers);
    buf_deinit(&p->stream_headers);
    mem_free(p->listeners);
    arena_deinit(&p->memory);
    mem_free(p);
}

/* --- what is known ------------------------------------------------------------------------------------------------------------ */

static void fill_stats(const struct peer *peer, struct peer_stats *out)
{
    *out = peer->stats;
    out->capabilities = peer->capabilities;
    out->round_trips = peer->round_trips;
    out->streams_deliver = true;
    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++)
        out->streams_deliver &= peer->in[kind].up && !peer->in[kind].timed_out;
    out->writable_message = peer->out[PEER_STREAM_MESSAGE] != NULL;
    out->writable_append = peer->out[PEER_STREAM_APPEND] != NULL;
}

size_t peers_stats(const struct peers *p, struct peer_stats *out, size_t max)
{
    size_t count = 0;

    LIST_EACH(it, &p->peers) {
        const struct peer *peer = LIST_ENTRY(it, struct peer, link);
        if (peer->remote)
            continue;
        if (count < max)
            fill_stats(peer, &out[count]);
        count++;
    }
    return count;
}

bool peers_stats_of(const struct peers *p, uint64_t id, struct peer_stats *out)
{
    const struct peer *peer = peers_find(p, id);

    if (peer == NULL)
        return false;
    fill_stats(peer, out);
    return true;
}

size_t peers_active(const struct peers *p)
{
    size_t count = 0;

    LIST_EACH(it, &p->peers)
        count += LIST_ENTRY(it, struct peer, link)->stats.active;
    return count;
}

void peers_append_host(struct buf *out, const struct peer_url *url)
{
    bool v6 = strchr(url->host, ':') != NULL;

    buf_printf(out, "%s%s%s:%s", v6 ? "[" : "", url->host, v6 ? "]" : "", url->port);
}
