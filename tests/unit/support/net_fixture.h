/* net_fixture -- a server with a small table of methods in a thread of the test, and a peer that
 * speaks raw HTTP/2 to it.
 *
 * The peer writes down what it receives, one line per frame, so that a test compares text:
 *   HEADERS 1 :status=200 content-type=application/grpc
 *   DATA 1 5+3 abc            (5 bytes prefix, 3 of message; "end" at the end of a line is END_STREAM)
 *   RST 1 8
 *   GOAWAY 1 0 graceful_stop
 *   CLOSED */
#ifndef ORLOP_TESTS_NET_FIXTURE_H
#define ORLOP_TESTS_NET_FIXTURE_H

#include <nghttp2/nghttp2.h>

#include "base/buf.h"
#include "server/net/listener.h"
#include "server/net/loop/runtime.h"
#include "server/net/net_stats.h"

struct net_counters {
    int started, messages, half_closed, writable, closed, stage_runs, worker_items, turns, http_gone;
    size_t queued_max;
};

struct net_fixture;

struct net_fixture_options {
    struct net_memory memory;
    const char *scheme; /* "unix" (default), "unixs", "http", "https" */
    const struct tls_options *tls;
    bool no_grpc, no_http;
    bool relayed;         /* the connections are on another loop than the handlers; not for net_fixture_close() */
    uint32_t streams_max; /* 0: unlimited */
    uint64_t keepalive_min_ms, keepalive_interval_ms, keepalive_timeout_ms; /* 0: 5 s, 2 h, 20 s */
    /* one entry each; NULL: "*" */
    const char *cors, *host_whitelist;
};

struct net_fixture *net_fixture_start(const struct net_fixture_options *o);
void net_fixture_stop(struct net_fixture *f); /* abrupt */
/* Graceful: begins; net_fixture_stop() later waits for the end. */
void net_fixture_close(struct net_fixture *f, uint64_t grace_ms);
bool net_fixture_is_closed(struct net_fixture *f); /* the listener says so, now or soon */
const char *net_fixture_url(const struct net_fixture *f);
struct net_counters net_fixture_counters(struct net_fixture *f);
/* Waits patiently until a counter, at `offset` of net_counters, is at least `n`. */
bool net_fixture_wait(struct net_fixture *f, size_t offset, int n);
/* Returns after the loop has made a few more turns. */
void net_fixture_let_loop_turn(struct net_fixture *f);
/* what was logged so far, copied; valid until the next call */
const char *net_fixture_log(struct net_fixture *f);
struct net_stats net_fixture_stats(struct net_fixture *f);
struct grpc_method_stats net_fixture_method_stats(struct net_fixture *f, const char *name);

int net_fixture_dial(const struct net_fixture *f); /* a blocking socket */
/* listens, and never reads: a server that hangs */
int net_silence(char *url, size_t size);

struct header {
    const char *name, *value;
};

struct peer {
    int fd;
    struct ssl_st *tls; /* NULL: cleartext */
    nghttp2_hd_deflater *deflate;
    nghttp2_hd_inflater *inflate;
    struct buf in, text, block; /* block: of headers that go on in the next frame */
    bool block_ends_stream;
    bool show_all, closed; /* show_all: SETTINGS, WINDOW_UPDATE and PING too */
    size_t granted_bytes;  /* by the WINDOW_UPDATEs of all streams */
    unsigned pause_us;     /* after every 64 KiB at most that are read */
};

void peer_open(struct peer *p, int fd);     /* takes fd; sends preface and SETTINGS */
void peer_open_tls(struct peer *p, int fd); /* the same; anybody's certificate will do */
void peer_close(struct peer *p);
void peer_send(struct peer *p, struct bytes b);
/* in pieces the server reads one by one */
void peer_send_slowly(struct peer *p, struct bytes b, size_t chunk);
void peer_frame(struct peer *p, uint8_t type, uint8_t flags, int32_t stream, struct bytes payload);
/* The headers of a call to `path`; `extra` ends with a NULL name and may replace the usual ones. */
void peer_request(struct peer *p, int32_t stream, const char *path, const struct header *extra, bool end);
void peer_message(struct peer *p, int32_t stream, struct bytes message, bool end);
/* Bytes of frames, for tests that send them in their own way. */
void peer_encode_request(struct peer *p, struct buf *out, int32_t stream, const char *path, const struct header *extra,
                         bool end);
void peer_encode_frame(struct buf *out, uint8_t type, uint8_t flags, int32_t stream, struct bytes payload);
/* Reads until the transcript contains `until` or the connection closes, with much patience; gives the
 * whole transcript. */
const char *peer_await(struct peer *p, const char *until);
/* For what should not come: reads no longer than that. */
const char *peer_read(struct peer *p, const char *until, int ms);
void peer_forget(struct peer *p); /* empties the transcript */

#endif
