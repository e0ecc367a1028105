/* Carries out raft/admission.h. Every request, and the responses to streams and probes, describe their process:
 *
 *   X-Orlop-Run: RUN
 *   X-Orlop-Log: LAST-TERM LAST-INDEX APPLIED-TERM APPLIED-INDEX FLAGS     all in hex
 *   X-Orlop-Voters: ID...
 *
 * POST /orlop/confirm takes a member ID and a run, and returns the voter's ID, its term, and the term and index of its
 * last entry, as 8 bytes big-endian each.
 *
 * etcd sends none of these headers, and is always admitted. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/peers/peers_private.h"

enum {
    FLAG_READY = 1,
    FLAG_WAS_REFUSED = 2,
    RESPONSE_BYTES_MAX = 1024,
    CONFIRM_TIMEOUT_MS = 3000,
    ABSENT_MS = 5000,          /* a process that waits for admission calls more often than this */
    WAIT_LOGGED_MS = 3000,     /* fencing is quicker while all voters run */
    COPY_REPORTED_MS = 120000, /* a refused copy exits, and its supervisor may start it again much later */
};

/* NULL: this transport admits everybody. */
static const struct raft *own_raft(const struct peers *p, struct admission_process *own)
{
    return p->o.on.own == NULL || p->closing ? NULL : p->o.on.own(p->o.ctx, own);
}

static const struct raft *raft_of(const struct peers *p)
{
    return own_raft(p, &(struct admission_process){0});
}

/* --- headers --- */

void peers_append_process(const struct peers *p, struct buf *out)
{
    struct admission_process own = {0};
    const struct raft *raft = own_raft(p, &own);

    if (raft == NULL)
        return;
    admission_describe_log(raft, &own);
    buf_printf(out, "X-Orlop-Log: %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %x\r\n", own.last.term,
               own.last.index, own.applied.term, own.applied.index,
               (own.ready ? FLAG_READY : 0u) | (own.was_refused ? FLAG_WAS_REFUSED : 0u));
    buf_append_str(out, "X-Orlop-Voters:");
    for (size_t i = 0; i < own.voters.count; i++)
        buf_printf(out, " %" PRIx64, own.voters.ids[i]);
    buf_append_str(out, "\r\n");
}

/* None if the list is malformed, because a part of it would make the quorum too small. */
static struct admission_voters parse_voters(struct bytes text)
{
    struct admission_voters voters = {0};

    for (size_t start = 0, end = 0; start < text.len; start = ++end) {
        while (end < text.len && text.data[end] != ' ')
            end++;
        if (voters.count == RAFT_VOTERS_MAX ||
            !peer_parse_hex(bytes_of(text.data + start, end - start), &voters.ids[voters.count++]))
            return (struct admission_voters){0};
    }
    return voters;
}

struct admission_process peers_process_of(const struct peer *peer, const struct http_reader *h)
{
    struct admission_process process = {0};
    char text[96];
    unsigned flags;

    if (peer == NULL || peer->remote || raft_of(peer->p) == NULL ||
        !peer_parse_hex(http_reader_header(h, "x-orlop-run"), &process.run))
        return (struct admission_process){0};
    if (!bytes_to_str(http_reader_header(h, "x-orlop-log"), text, sizeof text) ||
        sscanf(text, "%16" SCNx64 " %16" SCNx64 " %16" SCNx64 " %16" SCNx64 " %8x", &process.last.term,
               &process.last.index, &process.applied.term, &process.applied.index, &flags) != 5)
        return (struct admission_process){0};
    process.voters = parse_voters(http_reader_header(h, "x-orlop-voters"));
    process.ready = (flags & FLAG_READY) != 0;
    process.was_refused = (flags & FLAG_WAS_REFUSED) != 0;
    return process;
}

/* --- decisions --- */

enum admission_verdict peers_verdict(const struct peer *peer, const struct admission_process *process)
{
    if (peer == NULL || process->run == 0)
        return ADMISSION_GRANTED;
    return admission_verdict(&peer->admission, process);
}

bool peers_is_fencing(const struct peer *peer)
{
    return peer->admission.current.run != 0 && !peer->admission.admitted;
}

static void disconnect_predecessor(struct peer *peer)
{
    static const char why[] = "another process has taken its place";

    for (int kind = 0; kind < PEER_STREAM_KINDS; kind++) {
        if (peer->in[kind].up)
            stream_in_drop(&peer->in[kind], why);
        if (peer->out[kind] != NULL)
            inbound_close(peer->out[kind], why);
    }
    endpoint_close_used(&peer->endpoint);
}

static void settle(struct peer *peer)
{
    struct peers *p = peer->p;
    struct admission *a = &peer->admission;
    const struct admission_process before = peer->settled;
    struct raft_status status;

    if (raft_of(p) == NULL)
        return;
    peer->settled = a->current;
    if (a->current.run != before.run) {
        peer->log_wait_at_ms = peers_now(p) + WAIT_LOGGED_MS;
        if (before.run != 0)
            disconnect_predecessor(peer);
        if (a->current.was_refused)
            peer->copy_until_ms = 0;
    }
    admission_step(a, raft_of(p));
    raft_status(raft_of(p), &status);
    p->o.on.record(p->o.ctx, peer->id, &a->record,
                   status.leader == 0 || peer->stats.disconnects != peer->settled_disconnects ||
                       a->current.ready != before.ready);
    peer->settled_disconnects = peer->stats.disconnects;
    if (p->any_waiting)
        runtime_wake(p->r);
}

/* --- checks --- */

struct question {
    struct peers *p;
    uint64_t id, run, voter;
    bool dials;
};

static void check(struct peer *peer, bool dials);

static void on_checked(void *ctx, const struct peers_response *r)
{
    const struct question q = *(struct question *)ctx;
    struct peer *peer = peers_find(q.p, q.id);

    mem_free(ctx);
    if (peer == NULL || peer->admission.caller.run != q.run)
        return;
    if (r->run == 0 && q.dials) {
        peer->dial_fails = true;
        if (endpoint_is_connected(&peer->endpoint)) {
            check(peer, false);
            return;
        }
    }
    admission_checked(&peer->admission, r->run);
    settle(peer);
}

/* First at the peer URL. Then on an open connection, which may reach a process that cannot be dialled. */
static void check(struct peer *peer, bool dials)
{
    struct question *q = mem_alloc(sizeof *q);

    *q = (struct question){.p = peer->p, .id = peer->id, .run = peer->admission.caller.run, .dials = dials};
    peers_request(peer->p, &(struct peers_request){.peer = peer->id,
                                                   .method = "GET",
                                                   .path = "/raft/probing",
                                                   .timeout_ms = peer->p->o.election_ms,
                                                   .response_bytes_max = RESPONSE_BYTES_MAX,
                                                   .urgent = true,
                                                   .own_connection = dials,
                                                   .done = on_checked,
                                                   .ctx = q});
}

static void tell_floor(const struct peer *peer)
{
    const struct peers *p = peer->p;

    if (p->o.on.applied != NULL && raft_of(p) != NULL && admission_gives_floor(&peer->admission, raft_of(p)))
        p->o.on.applied(p->o.ctx, peer->admission.current.applied);
}

void peers_meet(struct peer *peer, const struct admission_process *process, bool at_url)
{
    if (process->run == 0)
        return;
    peer->met_ms = peers_now(peer->p);
    if (at_url) {
        peer->dial_fails = false;
        admission_dialled(&peer->admission, process);
    } else if (admission_called(&peer->admission, process)) {
        check(peer, true);
    }
    settle(peer);
    tell_floor(peer);
}

static bool has_header(const struct http_reader *h, const char *name, uint64_t value)
{
    uint64_t found;

    return peer_parse_hex(http_reader_header(h, name), &found) && found == value;
}

uint64_t peers_meet_by_probe(struct peer *peer, const struct http_reader *h, bool at_url)
{
    const struct admission_process process = peers_process_of(peer, h);

    if (process.run == 0 || !has_header(h, "x-server-from", peer->id) ||
        !has_header(h, "x-orlop-incarnation", peer->p->o.on.expected(peer->p->o.ctx, peer->id)))
        return 0;
    peers_meet(peer, &process, at_url);
    return process.run;
}

/* --- fencing --- */

/* Any web server can respond with 404. No stream is opened to a remote peer, but it has named its URL itself. */
static bool is_known_at_url(const struct peer *voter)
{
    return voter->stats.active || voter->remote;
}

static void on_confirmed(void *ctx, const struct peers_response *r)
{
    const struct question q = *(struct question *)ctx;
    struct peer *peer = peers_find(q.p, q.id), *voter = peers_find(q.p, q.voter);
    struct admission_confirmation c = {.voter = q.voter};

    mem_free(ctx);
    if (voter != NULL)
        voter->confirmations_asked -= voter->confirmations_asked > 0;
    if (peer == NULL || voter == NULL)
        return;
    if (r->status == 200 && r->body.len == PEERS_CONFIRMATION_BYTES && be64_decode(r->body.data) == q.voter) {
        c.term = be64_decode(r->body.data + 8);
        c.last = (struct log_position){be64_decode(r->body.data + 16), be64_decode(r->body.data + 24)};
    } else if (r->status != 404 || !is_known_at_url(voter)) {
        return; /* with 404 it is etcd, which would be awaited for ever */
    }
    admission_confirmed(&peer->admission, q.run, &c);
    settle(peer);
}

static void ask_voter(const struct peer *peer, struct peer *voter)
{
    struct question *q = mem_alloc(sizeof *q);
    uint8_t body[16];

    *q = (struct question){.p = peer->p, .id = peer->id, .run = peer->admission.current.run, .voter = voter->id};
    be64_encode(body, q->id);
    be64_encode(body + 8, q->run);
    voter->confirmations_asked++;
    peers_request(peer->p, &(struct peers_request){.peer = voter->id,
                                                   .method = "POST",
                                                   .path = "/orlop/confirm",
                                                   .body = bytes_of(body, sizeof body),
                                                   .timeout_ms = CONFIRM_TIMEOUT_MS,
                                                   .response_bytes_max = RESPONSE_BYTES_MAX,
                                                   .urgent = true,
                                                   .done = on_confirmed,
                                                   .ctx = q});
}

bool peers_confirm(struct peers *p, struct bytes request, uint8_t out[PEERS_CONFIRMATION_BYTES])
{
    struct peer *peer = request.len == 16 ? peers_find(p, be64_decode(request.data)) : NULL;
    struct admission_confirmation c;
    bool confirmed;

    if (peer == NULL || peer->remote || raft_of(p) == NULL)
        return false;
    confirmed = admission_confirm(&peer->admission, raft_of(p), be64_decode(request.data + 8), &c);
    settle(peer);
    if (!confirmed)
        return false;
    be64_encode(out, c.voter);
    be64_encode(out + 8, c.term);
    be64_encode(out + 16, c.last.term);
    be64_encode(out + 24, c.last.index);
    return true;
}

void peers_record_saved(struct peers *p, uint64_t id, const struct admission_record *record)
{
    struct peer *peer = peers_find(p, id);

    if (peer == NULL || peer->remote)
        return;
    admission_saved(&peer->admission, record);
    settle(peer);
}

static bool waits_for_fencing(const struct peer *peer)
{
    return peers_is_fencing(peer) && peers_now(peer->p) < peer->met_ms + ABSENT_MS;
}

void peers_admission_tick(struct peer *peer)
{
    struct peers *p = peer->p;

    settle(peer);
    if (waits_for_fencing(peer) && peers_now(p) >= peer->log_wait_at_ms) {
        peer->log_wait_at_ms = UINT64_MAX;
        log_warn(p->logger,
                 "a member is back without entries that it had stored, so it may be a copy: it takes part once the "
                 "other voters confirm that the original is gone",
                 F_ID("remote-peer-id", peer->id), F_STR("advice", "start the other voters, or repair the network"));
    }
}

void peers_ask_to_confirm(struct peer *voter)
{
    struct peers *p = voter->p;

    if (voter->confirmations_asked > 0 || raft_of(p) == NULL)
        return;
    LIST_EACH(it, &p->peers) {
        const struct peer *peer = LIST_ENTRY(it, struct peer, link);

        if (waits_for_fencing(peer) && admission_awaits(&peer->admission, raft_of(p), voter->id))
            ask_voter(peer, voter);
    }
}

/* --- copies --- */

/* A request may be an old one of a run that has ended. Only a caller that knows of its refusal is surely a copy. */
void peers_note_copy(struct peer *peer, const struct inbound *in)
{
    const bool is_new = peers_now(peer->p) >= peer->copy_until_ms;
    char address[PEER_ADDRESS_BYTES], urls[WHY_BYTES], *port;
    struct buf text = {0};

    if (!in->caller.was_refused || *peer_address(in->l->fd, address) == '\0')
        return;
    if ((port = strrchr(address, ':')) != NULL)
        *port = '\0';
    buf_printf(&text, "a copy of member %" PRIx64 " at ", peer->id);
    peers_append_host(&text, &peer->endpoint.urls[0]);
    buf_printf(&text, " was started on %s", address);
    if (bytes_to_str(http_reader_header(&in->http, "x-peerurls"), urls, sizeof urls))
        buf_printf(&text, ", with the peer URL %s", urls);
    snprintf(peer->copy, sizeof peer->copy, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
    peer->copy_until_ms = peers_now(peer->p) + COPY_REPORTED_MS;
    if (is_new)
        log_warn(peer->p->logger, "refused a copy of a member; stop it, and delete its data directory",
                 F_STR("reason", peer->copy));
}

const char *peers_refused_copy(const struct peers *p)
{
    LIST_EACH(it, &p->peers) {
        const struct peer *peer = LIST_ENTRY(it, struct peer, link);

        if (peers_now(p) < peer->copy_until_ms)
            return peer->copy;
    }
    return "";
}

bool peers_awaits_voters(const struct peers *p, uint64_t id)
{
    const struct peer *peer = peers_find(p, id);

    return peer != NULL && waits_for_fencing(peer) && peer->log_wait_at_ms == UINT64_MAX;
}
