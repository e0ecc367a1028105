/* tls_wire -- what a TLS session has from its socket, and for it.
 *
 * OpenSSL's own memory BIOs never shrink, and wipe all they have ever held after each use: a small
 * answer behind a large one costs as much. Here large buffers go when they are empty. */
#ifndef ORLOP_BASE_TLS_WIRE_H
#define ORLOP_BASE_TLS_WIRE_H

#include <openssl/bio.h>

#include "base/buf.h"

struct tls_wire {       /* zeroed: nothing to free */
    BIO_METHOD *method; /* must outlive the BIO */
    struct buf in, out;
    size_t in_at;
};

/* For SSL_set_bio(), both ways, which takes it. `w` stays where it is, and is freed after the
 * session. NULL: OpenSSL refuses. */
BIO *tls_wire_open(struct tls_wire *w);
void tls_wire_deinit(struct tls_wire *w);

/* Copies what came from the socket. */
void tls_wire_receive(struct tls_wire *w, struct bytes in);
/* What w->out had is sent. */
void tls_wire_sent(struct tls_wire *w);

#endif
