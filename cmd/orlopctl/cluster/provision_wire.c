/* How hosts with the same provision file recognise each other, and their cluster. */
#include "cmd/orlopctl/cluster/provision.h"

#include <errno.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/os/thread.h"
#include "cmd/orlopctl/host/address.h"

enum { MAC_BYTES = 32, HEX_LEN = 2 * MAC_BYTES /* of a nonce and of a proof */, BACKLOG = 16 };

static const char *mac(struct arena *a, const char *secret, const char *text)
{
    uint8_t out[MAC_BYTES];

    digest_hmac_sha256(bytes_str(secret), bytes_str(text), out);
    return text_hex(a, bytes_of(out, sizeof out));
}

/* --- the mark of the CA --- */

static const char *mark_of(struct arena *a, const char *secret, EVP_PKEY *key)
{
    unsigned char *der = NULL;
    const int len = i2d_PUBKEY(key, &der);
    const char *mark = mac(a, secret, text_printf(a, "ca %s", text_hex(a, bytes_of(der, len > 0 ? len : 0))));

    OPENSSL_free(der);
    return mark;
}

const char *provision_mark(struct arena *a, const char *secret, const char *ca_key)
{
    BIO *in = BIO_new_mem_buf(ca_key, -1);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, NULL);
    const char *mark = mark_of(a, secret, key);

    EVP_PKEY_free(key);
    BIO_free(in);
    return mark;
}

static bool has_mark(struct arena *a, const char *secret, const X509 *ca)
{
    const X509_NAME *name = X509_get_subject_name(ca);
    const int at = X509_NAME_get_index_by_NID(name, NID_organizationName, -1);
    const ASN1_STRING *mark = at < 0 ? NULL : X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at));

    return mark != NULL && ASN1_STRING_length(mark) == HEX_LEN &&
           CRYPTO_memcmp(ASN1_STRING_get0_data(mark), mark_of(a, secret, X509_get0_pubkey(ca)), HEX_LEN) == 0;
}

bool provision_is_marked(struct arena *a, const char *secret, const char *ca_certificate)
{
    BIO *in = BIO_new_mem_buf(ca_certificate, -1);
    X509 *ca = PEM_read_bio_X509(in, NULL, NULL, NULL);
    const bool is_marked = ca != NULL && has_mark(a, secret, ca);

    X509_free(ca);
    BIO_free(in);
    return is_marked;
}

static const char *marked_digest(struct arena *a, const char *secret, const STACK_OF(X509) * chain)
{
    uint8_t digest[MAC_BYTES];

    for (int i = 0; i < sk_X509_num(chain); i++)
        if (has_mark(a, secret, sk_X509_value(chain, i)) &&
            X509_digest(sk_X509_value(chain, i), EVP_sha256(), digest, NULL) == 1)
            return text_hex(a, bytes_of(digest, sizeof digest));
    return NULL;
}

static int peer_socket(struct arena *a, const char *address, bool binds)
{
    return address_open_socket(address, text_printf(a, "%d", MANAGED_PEER_PORT), binds);
}

/* This handshake verifies nothing and sends nothing. enroll() then verifies the member against the digest. */
const char *provision_find_ca(struct arena *a, const char *secret, const char *address)
{
    const int fd = peer_socket(a, address, false);
    const char *digest = NULL;
    SSL_CTX *context;
    SSL *tls;

    if (fd < 0)
        return NULL;
    context = SSL_CTX_new(TLS_client_method());
    tls = SSL_new(context);
    if (tls != NULL && SSL_set_fd(tls, fd) == 1 && SSL_set_tlsext_host_name(tls, JOIN_SERVER_NAME) == 1 &&
        SSL_connect(tls) == 1)
        digest = marked_digest(a, secret, SSL_get_peer_cert_chain(tls));
    SSL_free(tls);
    SSL_CTX_free(context);
    close(fd);
    return digest;
}

/* --- the proof of emptiness --- */

static const char *proof(struct arena *a, const char *secret, const char *name, const char *nonce)
{
    return mac(a, secret, text_printf(a, "empty %s %s", name, nonce));
}

bool provision_ask_if_empty(struct arena *a, const char *secret, const struct managed_member *server)
{
    const int fd = peer_socket(a, server->address, false);
    const char *nonce = issue_secret(a, MAC_BYTES);
    char response[HEX_LEN];
    bool is_empty;

    if (fd < 0)
        return false;
    is_empty = send(fd, nonce, HEX_LEN, MSG_NOSIGNAL) == HEX_LEN &&
               recv(fd, response, HEX_LEN, MSG_WAITALL) == HEX_LEN &&
               CRYPTO_memcmp(response, proof(a, secret, server->name, nonce), HEX_LEN) == 0;
    close(fd);
    return is_empty;
}

struct prover {
    const struct provision_file *file;
    const char *name;
    int listener;
    pthread_t thread;
};

/* The connection has the timeouts of its listener. */
static void respond(const struct prover *p, int fd)
{
    char nonce[HEX_LEN + 1] = "";
    struct arena a = {0};

    if (recv(fd, nonce, HEX_LEN, MSG_WAITALL) == HEX_LEN && strspn(nonce, "0123456789abcdef") == HEX_LEN &&
        provision_may_found(p->file))
        (void)send(fd, proof(&a, p->file->secret, p->name, nonce), HEX_LEN, MSG_NOSIGNAL);
    arena_deinit(&a);
    close(fd);
}

static void *prove(void *ctx)
{
    const struct prover *p = ctx;

    for (int fd; (fd = accept4(p->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0 || errno != EINVAL /* shut down */;)
        if (fd >= 0)
            respond(p, fd);
    return NULL;
}

struct prover *prover_start(struct ctl *c, const struct provision_file *f, const struct managed_member *self)
{
    struct prover *p = arena_alloc(&c->arena, sizeof *p);

    *p = (struct prover){.file = f, .name = self->name, .listener = peer_socket(&c->arena, self->address, true)};
    if (p->listener < 0 || listen(p->listener, BACKLOG) != 0 || thread_start(&p->thread, prove, p) != OK)
        ctl_fail(CTL_IO, "cannot listen on port %d of %s: %s", MANAGED_PEER_PORT, self->address, strerror(errno));
    return p;
}

void prover_stop(struct prover *p)
{
    if (p == NULL)
        return;
    shutdown(p->listener, SHUT_RDWR);
    pthread_join(p->thread, NULL);
    close(p->listener);
}
