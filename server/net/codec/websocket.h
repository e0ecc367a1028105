/* websocket -- the server side of RFC 6455 over buffers: converts between frames and messages. */
#ifndef ORLOP_SERVER_NET_WEBSOCKET_H
#define ORLOP_SERVER_NET_WEBSOCKET_H

#include "base/buf.h"

enum { WEBSOCKET_ACCEPT_BYTES = 29, WEBSOCKET_NORMAL = 1000 /* a close status */ };

/* The Sec-WebSocket-Accept value for the client's key, as a string. */
void websocket_accept(struct bytes key, char out[WEBSOCKET_ACCEPT_BYTES]);

void websocket_append_text(struct buf *out, struct bytes text);
void websocket_append_close(struct buf *out, unsigned status);

struct websocket { /* zeroed except for the limit */
    size_t message_bytes_max;
    struct buf in;      /* not parsed yet */
    struct buf message; /* the last message returned, or the start of the next */
    bool begun, told;
};

enum websocket_event {
    WEBSOCKET_WAITS,   /* for more input */
    WEBSOCKET_MESSAGE, /* `message` has it until the next call */
    WEBSOCKET_ENDS,    /* close the connection once `out` is sent */
};

void websocket_deinit(struct websocket *w);
void websocket_input(struct websocket *w, struct bytes in);
/* Parses the next event. Any reply, such as a pong, is appended to `out`. */
enum websocket_event websocket_next(struct websocket *w, struct buf *out);

#endif
