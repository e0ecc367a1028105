/* peers -- etcd's peer transport: how the members of a cluster talk (docs/etcd/raft-wire.md 8).
 *
 *   we                                                      peer
 *   GET /raft/stream/message/<us> ─────────────────────────►    it writes its messages for us into the answer's body
 *   GET /raft/stream/msgapp/<us>  ─────────────────────────►    and its appends into this one
 *        ◄───────────────────────── its two GETs                we write ours for it into these
 *   POST /raft ────────────────────────────────────────────►    one message, while there is no stream to write to
 *   POST /raft/snapshot ───────────────────────────────────►    etcd's backend file: a body that is never held whole
 *   GET /raft/probing, everything else ────────────────────►    round trips, forwarded requests, snapshot chunks
 *        ◄───────────────────────── POST /orlop/reverse         if we cannot dial it: our requests use this connection
 *
 * HTTP/1.1, plain or TLS, all on the loop of one runtime. What was sent during a turn of the loop
 * leaves in one writev per connection when the turn settles; large entries are never copied, their
 * blocks are held until the kernel has them.
 *
 * Nothing is promised: a message arrives or does not. A full queue (PEER_MESSAGES_MAX,
 * `queue_bytes_max`) or a broken connection drops messages and says `unreachable`, raft sends
 * again. Bytes of peers are hostile: lengths are bounded before anything is allocated, memory grows
 * only as bytes arrive, and whoever breaks a rule loses its connection.
 *
 * Life:   peers_open()  sockets are bound, peers_request() by URL works; who connects waits in the kernel
 *         peers_start() identity is known: the listeners serve, peers are dialled
 *         peers_close() everything is dropped, `done` of what was asked is called
 *
 * All functions and callbacks are for the loop's thread. Callbacks come from the loop, never from
 * inside a function of this header, except where said. */
#ifndef ORLOP_SERVER_PEERS_PEERS_H
#define ORLOP_SERVER_PEERS_PEERS_H

#include "base/buf.h"
#include "base/histogram.h"
#include "base/os/peer_address.h"
#include "raft/admission.h"
#include "server/net/loop/runtime.h"
#include "server/net/tls/tls_options.h"

struct peers;
struct tls_session;

enum {
    PEER_MESSAGES_MAX = 4096,                  /* waiting for one stream, as etcd has it */
    PEER_QUEUE_BYTES_MAX = 64 * 1024 * 1024,   /* likewise in bytes, unless the options say less */
    PEER_MESSAGE_BYTES_MAX = 64 * 1024 * 1024, /* of one received message */
    PEER_REQUEST_BYTES_MAX = 4 * 1024 * 1024,  /* body of a request for the handler */
    PEER_PARALLEL_MAX = 4,                     /* requests to one peer at the same time */
    PEER_REQUESTS_MAX = 256,                   /* of us, waiting for one peer */
    /* POST /raft, waiting for one peer, as etcd has it */
    PEER_POSTS_MAX = 64,
    PEER_RECEIVED_REQUESTS_MAX = 512, /* with the handler, over all connections */
};

/* --- requests of peers for the handler -------------------------------------------------------------------------- */

struct peer_request {
    struct bytes method, path, query, body; /* path as it was sent; all borrowed until the answer */
    struct bytes authorization;             /* header; or empty */
    /* X-Etcd-Cluster-ID as it was sent; or empty. Checked by nobody yet */
    struct bytes cluster_id;
    /* X-Server-From; 0: not said. Not proven by anything but TLS */
    uint64_t from;
    struct bytes peer_urls; /* X-PeerURLs; or empty */
    void *handler_state;    /* the handler's own */
};
/* The caller's session, or NULL without TLS. Only inside peers_callbacks.handle, and before the answer. */
struct tls_session *peer_request_tls(struct peer_request *r);
void peer_request_address(struct peer_request *r, char out[PEER_ADDRESS_BYTES]); /* "": the caller is gone */
/* After peers_callbacks.upload said to wait. */
void peer_request_resume(struct peer_request *r);
/* Answers and ends the request; at once or later, exactly once. If the connection is gone by then:
 * into the void. X-Etcd-Cluster-ID and Content-Length are added, `headers` are more lines ("Name:
 * value\r\n"...), or "". */
void peer_request_reply(struct peer_request *r, int status, const char *content_type, const char *headers,
                        struct bytes body);
/* The same for a large one: `body` lies in `block`, which is held until the kernel has it, and not
 * copied. */
void peer_request_reply_block(struct peer_request *r, int status, const char *content_type, struct raft_block *block,
                              struct bytes body);

/* --- the transport ------------------------------------------------------------------------------------------------ */

struct peers_callbacks {
    /* A message for raft, decoded and checked in form; its `to` is this member, its `from` not 0.
     * The receiver may take the entries (and zero them); what is left is freed. false: raft is not
     * there, the sender hears 500. */
    bool (*receive)(void *ctx, struct raft_message *m);
    /* A message to this peer was lost. At most once per peer and turn. */
    void (*peer_unreachable)(void *ctx, uint64_t id);
    /* The peer's process seems to have exited: all four streams are closed and a new connection was
     * refused or closed without a response, or another process has introduced itself with its ID.
     * Once per outage. A proxy or a firewall can cause this too. NULL: nobody cares. */
    void (*down)(void *ctx, uint64_t id);
    /* A peer says that we were removed from the cluster (410 or 403). Once. `recovered`: see
     * peers_set_recovered(). */
    void (*removed)(void *ctx, bool recovered);
    /* A peer shows who it is: `incarnation` is 0 when it sent none (etcd), and `expected` is the
     * incarnation that it expects of us, or 0. false: it is refused with 412. May be called from
     * peers.c at any request; must not call back into peers. NULL: everybody. */
    bool (*identity)(void *ctx, uint64_t id, uint64_t incarnation, uint64_t expected);
    /* The incarnation that we expect of a peer, sent with every request to it. 0 or NULL: none. */
    uint64_t (*expected)(void *ctx, uint64_t id);
    /* A part of the body of POST /raft/snapshot, which is too large to hold; handle() comes behind
     * the last one. Empty: the connection broke, and the request is gone. false: no more before
     * peer_request_resume(); what was read already still comes. */
    bool (*upload)(void *ctx, struct peer_request *r, struct bytes part);
    /* A request outside of /raft/stream, /raft and /raft/probing. Must be answered. */
    void (*handle)(void *ctx, struct peer_request *r);
    /* Whether this member is the leader, and therefore knows all members. NULL: never. */
    bool (*leads)(void *ctx);
    /* For raft/admission.h: sets `ready` and `was_refused`, and returns this member's Raft. NULL: every process is
     * admitted, and the next three are not called. This and `recall` are called from inside any function. */
    const struct raft *(*own)(void *ctx, struct admission_process *out);
    struct admission_record (*recall)(void *ctx, uint64_t id);
    /* The record may have changed; `soon`: the peer has come or gone. Report each write with peers_record_saved(). */
    void (*record)(void *ctx, uint64_t id, const struct admission_record *record, bool soon);
    void (*refused)(void *ctx); /* a peer says that this process is a copy of the member; may be repeated */
    void (*unknown_to)(void *ctx, uint64_t id); /* the process at that peer's URL does not know us; may be NULL */
    void (*applied)(void *ctx, struct log_position applied); /* see admission_gives_floor(); may be NULL */
};

struct peers_options {
    struct runtime *runtime;
    struct logger *logger;
    const char *const *listen_urls; /* http:// or https:// */
    size_t listen_count;
    const int *listen_sockets;          /* already bound, one for each URL, and duplicated; NULL: they are bound here */
    const char *const *advertised_urls; /* for X-PeerURLs */
    size_t advertised_count;
    const struct tls_options *tls; /* for listening and dialling; NULL: https is not possible */
    const char *local_address;     /* connections are made from it; "": from any */
    bool reuse_port, reuse_address;
    const char *version; /* "3.7.1" */
    /* the lowest cluster version we work with: "3.0.0" */
    const char *cluster_version;
    uint32_t election_ms;                       /* a dial may take 1 s more than this */
    uint32_t read_timeout_ms, write_timeout_ms; /* --raft-*-timeout; 0: 5 s */
    /* Of requests that are being read, over all of them; a single one may have any size. 0: 256 MiB */
    size_t body_bytes_max;
    /* Waiting for one stream; below it a message is taken whatever its size. 0: PEER_QUEUE_BYTES_MAX */
    size_t queue_bytes_max;
    struct peers_callbacks on;
    void *ctx;
};

/* Copies everything. ERR_CONFIG, ERR_IO: `report` says which URL or file and why. */
MUST_CHECK err_t peers_open(const struct peers_options *o, char *report, size_t report_size, struct peers **out);
/* From now on we are `id` of cluster `cluster_id`. `incarnation` 0 and `capabilities` "" are not
 * sent. */
void peers_start(struct peers *p, uint64_t id, uint64_t cluster_id, uint64_t incarnation, const char *capabilities);
/* Instead of peers_start(), for a process that is no member yet: the listeners serve, and handle() gets every request. */
void peers_serve_unnamed(struct peers *p);
/* For a member that does not know who the others are, and whom they know: whoever calls is dialled
 * back, as one of them. */
void peers_dial_callers(struct peers *p);
/* Closes every connection, and fails the open requests. Call it before runtime_drain(). NULL is fine. */
void peers_stop(struct peers *p);
void peers_close(struct peers *p); /* stops, and frees; NULL is fine */

/* Adds a peer and dials it, or replaces its URLs. Own id: ignored. A URL that cannot be dialled from
 * here is left out, with a warning. ERR_CONFIG: none is left; nothing changed. */
MUST_CHECK err_t peers_set(struct peers *p, uint64_t id, const char *const *urls, size_t count);
/* Its streams are also dialled at this URL, to which it may have moved; "": no longer. A process there is admitted
 * like any caller: only if nothing responds at the peer URL. */
void peers_set_hint(struct peers *p, uint64_t id, const char *url);
/* Drops it and remembers that it was removed: it hears 410 and 403 from now on. Also for ids never
 * set. */
void peers_remove(struct peers *p, uint64_t id);
/* Whether those refusals add that the cluster has been recovered from lost quorum. */
void peers_set_recovered(struct peers *p, bool recovered);
/* Drops every peer, and what was remembered of removed ones: before the members of a received
 * snapshot are set. */
void peers_reset(struct peers *p);
void peers_record_saved(struct peers *p, uint64_t id, const struct admission_record *record);
void peers_announce(struct peers *p); /* tells every peer how far this member's log is, before the next probe would */

/* Takes the messages: order is kept per receiver and kind of stream. Messages of type RAFT_MSG_SNAP
 * are not for here (the caller brings snapshots over itself) and count as lost; so does a message
 * to nobody known. */
void peers_send(struct peers *p, struct raft_messages *messages);

/* --- requests to peers ---------------------------------------------------------------------------------------------- */

struct peers_response {
    int status; /* of HTTP; 0: there was no answer, `error` says why */
    const char *error;
    struct bytes body;   /* borrowed for the call */
    uint64_t cluster_id; /* X-Etcd-Cluster-ID; 0: none */
    uint64_t from;       /* X-Server-From; 0: none */
    uint64_t run;        /* of the peer, in a response to a probe; 0: none */
    uint64_t elapsed_ns; /* since the request was written */
};
struct peers_request {
    uint64_t peer;                                      /* a known one; 0: `url` */
    const char *url;                                    /* http://host:port */
    const char *method, *path, *content_type, *headers; /* the last two may be NULL */
    struct bytes body;
    /* The rest of a body that is too large to hold: `tail_bytes` of it, which `tail` appends to
     * `out` piece by piece, from the loop, while little waits to be written. Nothing appended: not
     * yet; it is asked again after runtime_wake(). */
    uint64_t tail_bytes;
    void (*tail)(void *ctx, struct buf *out);
    uint32_t timeout_ms;       /* for all of it, waiting included */
    size_t response_bytes_max; /* 0: PEER_REQUEST_BYTES_MAX */
    bool urgent;               /* a message or a probe: there is always a connection that only these may take */
    bool unqueued;             /* it waits for no other request, if this member can dial; the caller limits them */
    bool own_connection;       /* it opens a new one, and closes it afterwards */
    /* The timeout counts from the last progress: of this request's body, of the response to any transfer from this
     * peer, or of the blocks that the peer fetches from us. So it also covers waiting for those. */
    bool is_transfer;
    /* exactly once, from the loop (or from peers_close()) */
    void (*done)(void *ctx, const struct peers_response *r);
    void *ctx;
};
/* Copies all it needs. Redirects are not followed. */
void peers_request(struct peers *p, const struct peers_request *request);

/* --- what is known about peers ------------------------------------------------------------------------------------ */

struct peer_stats {
    uint64_t id;
    bool active;          /* a stream of ours from it is up */
    bool streams_deliver; /* both are, and neither has stayed silent since it last timed out */
    /* loop time; 0: it is not. etcd's five-second rule looks at this */
    uint64_t active_since_ms;
    /* loop time of its last byte on a stream, or of its last POST; 0: never */
    uint64_t last_received_ms;
    uint64_t round_trip_ns;      /* of the last probe; 0: none yet */
    int64_t clock_difference_ns; /* the peer's clock minus ours, at the last probe */
    bool clock_differs;          /* by more than a second, whatever part of the round trip the response took */
    struct {
        uint64_t uptime_ms; /* of this machine; 0: it was never measured */
        uint64_t unix_ms, error_ms;
    } clock; /* its wall clock, at the last probe that was quick enough to tell */
    uint64_t sent_bytes, received_bytes, sent_failures, received_failures, disconnects;
    uint64_t incarnation;                   /* it showed last; 0: none */
    const char *capabilities;               /* likewise; "" */
    bool writable_message, writable_append; /* it has opened these streams to us */
    /* E(0.0001,2,16); borrowed as long as the transport; NULL: not a member */
    const struct histogram *round_trips;
};
/* In ascending order of ids, at most `max`; the number there are. */
size_t peers_stats(const struct peers *p, struct peer_stats *out, size_t max);
/* false: not known */
bool peers_stats_of(const struct peers *p, uint64_t id, struct peer_stats *out);
/* How many peers have a stream to us up. */
size_t peers_active(const struct peers *p);
/* How many members of another history, with this cluster's ID, have been refused in the last seconds. */
size_t peers_strangers(const struct peers *p);
const char *peers_refused_copy(const struct peers *p);        /* describes one of the last minutes; "": none */
bool peers_awaits_voters(const struct peers *p, uint64_t id); /* it has lost entries, and its fencing is held up */
bool peers_is_removed(const struct peers *p, uint64_t id);

#endif
