/* tls_wire -- the input and output buffers between a TLS session and its socket, as a BIO.
 *
 * OpenSSL's memory BIOs never shrink, and wipe their whole capacity after each use, so a small response after a large
 * one costs as much as the large one. Here a large buffer is freed when it becomes empty. */
#ifndef ORLOP_BASE_TLS_WIRE_H
#define ORLOP_BASE_TLS_WIRE_H

#include <openssl/bio.h>

#include "base/buf.h"

struct tls_wire {       /* zeroed: nothing to free */
    BIO_METHOD *method; /* must outlive the BIO */
    struct buf in, out;
    size_t in_at;
};

/* One BIO for both directions; SSL_set_bio() takes ownership. `w` must not move, and must be freed after the session.
 * NULL: OpenSSL failed. */
BIO *tls_wire_open(struct tls_wire *w);
void tls_wire_deinit(struct tls_wire *w);

/* Copies bytes that were read from the socket. */
void tls_wire_receive(struct tls_wire *w, struct bytes in);
/* Call it when the content of w->out has been sent. */
void tls_wire_sent(struct tls_wire *w);

#endif
