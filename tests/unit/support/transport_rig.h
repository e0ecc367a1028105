/* liborlop's client over a fake transport: a server that the test scripts. */
#ifndef ORLOP_TESTS_TRANSPORT_RIG_H
#define ORLOP_TESTS_TRANSPORT_RIG_H

#include <criterion/criterion.h>

#include <stdio.h>
#include <unistd.h>

#include "client/orlop_private.h"
#include "proto/wire.h"
#include "tests/lib/c/until.h"

#define S orlop_str

enum { CALLS_MAX = 64 };

struct transport_call {
    struct transport_call_options o;
    struct buf sent; /* the last message */
    int messages;
    char token[32];
    bool half_closed, closed, paused;
};

struct server {
    struct transport transport;
    struct transport_call calls[CALLS_MAX];
    int count;
    bool stopped;
};

static inline struct transport_call *start(struct transport *t, const struct transport_call_options *o)
{
    struct server *f = LIST_ENTRY(t, struct server, transport);
    struct transport_call *call = &f->calls[f->count++];

    cr_assert_lt(f->count, CALLS_MAX);
    call->o = *o;
    snprintf(call->token, sizeof call->token, "%s", o->token == NULL ? "" : o->token);
    return call;
}

static inline void send_message(struct transport_call *call, struct bytes message, bool last)
{
    cr_expect_not(call->half_closed);
    buf_clear(&call->sent);
    buf_append_bytes(&call->sent, message);
    call->messages++;
    call->half_closed = last;
}

static inline void cancel(struct transport_call *call)
{
    cr_expect_not(call->closed, "cancelled after its end");
    call->closed = true;
}

static inline void pause_call(struct transport_call *call, bool on)
{
    call->paused = on;
}

static inline void stop(struct transport *t)
{
    struct server *f = LIST_ENTRY(t, struct server, transport);

    for (int i = 0; i < f->count; i++) {
        cr_expect(f->calls[i].closed, "call %d, %s, was left open", i, f->calls[i].o.path);
        buf_deinit(&f->calls[i].sent);
    }
    f->stopped = true;
}

static inline struct orlop_client *client_of(struct server *f, size_t members, const struct orlop_options *o)
{
    struct orlop_options options = *o;

    *f = (struct server){.transport = {.start = start,
                                       .send = send_message,
                                       .cancel = cancel,
                                       .pause = pause_call,
                                       .stop = stop,
                                       .choices = members}};
    options.own_loop = true;
    return handle_over(&f->transport, &options);
}

/* Steps until call number `n` (from 0) has been started. */
static inline struct transport_call *await(struct orlop_client *c, struct server *f, int n)
{
    cr_assert(f->count > n || EVENTUALLY((orlop_client_step(c), f->count > n)), "there is no call number %d", n);
    return &f->calls[n];
}

static inline void say(struct orlop_client *c, struct transport_call *call, struct bytes message)
{
    handle_enter(c);
    if (!call->closed)
        call->o.message(call->o.ctx, message);
    handle_leave(c);
}

static inline void say_pb(struct orlop_client *c, struct transport_call *call, const ProtobufCMessage *m)
{
    struct buf b = {0};

    pb_encode(m, &b);
    say(c, call, buf_bytes(&b));
    buf_deinit(&b);
}

static inline void hang_up(struct orlop_client *c, struct transport_call *call, uint32_t code, const char *text,
                           bool unprocessed)
{
    struct client_status status = {.code = code, .text = bytes_str(text), .unprocessed = unprocessed};

    handle_enter(c);
    if (!call->closed) {
        call->closed = true;
        call->o.closed(call->o.ctx, &status);
    }
    handle_leave(c);
}

static inline struct orlop_reply *now(struct orlop_stream *s)
{
    return orlop_next(s, 0);
}

static inline void expect_end(struct orlop_stream *s, uint32_t code, const char *text)
{
    struct orlop_reply *r = now(s);

    cr_assert_not_null(r);
    cr_expect_eq(orlop_code(r), code, "%d: %s", orlop_code(r), orlop_text(r));
    cr_expect(strstr(orlop_text(r), text) != NULL, "%s", orlop_text(r));
    orlop_reply_free(r);
    cr_expect_null(now(s));
}

static inline bool holds(struct orlop_bytes b, const char *text)
{
    return bytes_eq(bytes_of(b.data, b.len), bytes_str(text));
}

static inline Etcdserverpb__RangeRequest *asked_range(struct transport_call *call, struct arena *arena)
{
    ProtobufCMessage *m = pb_decode(&etcdserverpb__range_request__descriptor, arena, buf_bytes(&call->sent));

    cr_assert_not_null(m);
    return (Etcdserverpb__RangeRequest *)m;
}

/* A RangeResponse with pairs FIRST.. of "kNNN". */
static inline void say_range(struct orlop_client *c, struct transport_call *call, int first, int n, int64_t count,
                             bool more, bool stream, bool last)
{
    struct buf inner = {0}, m = {0};
    char key[16];

    if (!stream || last)
        wire_append_header(&inner, WIRE_TAG(1), &(struct wire_header){.revision = 50, .raft_term = 2});
    for (int i = 0; i < n; i++) {
        snprintf(key, sizeof key, "k%03d", first + i);
        wire_append_kv(&inner, WIRE_TAG(2),
                       &(struct wire_kv){.key = bytes_str(key), .value = BYTES_LIT("v"), .version = 1});
    }
    wire_append_uint(&inner, 3, more);
    wire_append_uint(&inner, 4, (uint64_t)count);
    if (stream)
        wire_append_bytes(&m, WIRE_TAG(1), buf_bytes(&inner));
    say(c, call, stream ? buf_bytes(&m) : buf_bytes(&inner));
    buf_deinit(&inner);
    buf_deinit(&m);
}

#endif
