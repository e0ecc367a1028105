/* websocket -- the server's side of RFC 6455 as bytes: frames to messages and back. */
#ifndef ORLOP_SERVER_NET_WEBSOCKET_H
#define ORLOP_SERVER_NET_WEBSOCKET_H

#include "base/buf.h"

enum { WEBSOCKET_ACCEPT_BYTES = 29, WEBSOCKET_NORMAL = 1000 /* a status */ };

/* What the server answers to the client's key, as a string. */
void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES]);

void websocket_append_text(struct buf *out, struct bytes text);
void websocket_append_close(struct buf *out, unsigned status);

struct websocket { /* zeroed but for the limit */
    size_t message_bytes_max;
    struct buf in;      /* not taken yet */
    struct buf message; /* the one that was told last, or the beginning of the next */
    bool begun, told;
};

enum websocket_event {
    WEBSOCKET_WAITS,   /* for more input */
    WEBSOCKET_MESSAGE, /* `message` has it until the next call */
    WEBSOCKET_ENDS,    /* once `out` is sent */
};

void websocket_deinit(struct websocket *w);
void websocket_input(struct websocket *w, struct bytes in);
/* The next thing that came. What it is answered with is appended to `out`. */
enum websocket_event websocket_next(struct websocket *w, struct buf *out);

#endif
