/* Does the certificate of a member that connects belong to the address it comes from? */
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/mem.h"
#include "base/os/resolve.h"
#include "server/net/tls/tls_peer.h"
#include "server/net/tls/tls_private.h"

enum { ADDRESS_BYTES = 16, REVERSE_BYTES = 8192 };

struct address {
    int family;
    uint8_t raw[ADDRESS_BYTES];
    size_t len;
};

struct tls_address_question {
    struct address from;
    char **names;
    size_t name_count;
};

/* IPv4 in IPv6 counts as IPv4. */
static bool address_of(const struct sockaddr *a, struct address *out)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

    if (a->sa_family == AF_INET) {
        *out = (struct address){.family = AF_INET, .len = 4};
        memcpy(out->raw, &((const struct sockaddr_in *)(const void *)a)->sin_addr, 4);
        return true;
    }
    if (a->sa_family != AF_INET6)
        return false;
    *out = (struct address){.family = AF_INET6, .len = 16};
    memcpy(out->raw, &((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16);
    if (memcmp(out->raw, mapped, sizeof mapped) == 0) {
        memmove(out->raw, out->raw + 12, 4);
        out->family = AF_INET;
        out->len = 4;
    }
    return true;
}

static bool same_address(const struct address *a, const uint8_t *raw, size_t len)
{
    return a->len == len && memcmp(a->raw, raw, len) == 0;
}

static bool remote_address(int fd, struct address *out)
{
    struct sockaddr_storage a = {0};
    socklen_t len = sizeof a;

    return getpeername(fd, (struct sockaddr *)&a, &len) == 0 && address_of((const struct sockaddr *)&a, out);
}

enum tls_address tls_peer_check_address(const struct tls_session *s, const struct tls_context *t, int fd)
{
    X509 *leaf = SSL_get0_peer_certificate(s->ssl);
    GENERAL_NAMES *names;
    struct address from;
    bool any = false, dns = false, fits = false;

    if (t->options.skip_address_check || leaf == NULL)
        return TLS_ADDRESS_FITS;
    names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    if (!remote_address(fd, &from)) {
        GENERAL_NAMES_free(names);
        return TLS_ADDRESS_WRONG;
    }
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        any |= name->type == GEN_IPADD || name->type == GEN_DNS;
        dns |= name->type == GEN_DNS;
        if (name->type == GEN_IPADD)
            fits |= same_address(&from, ASN1_STRING_get0_data(name->d.iPAddress),
                                 (size_t)ASN1_STRING_length(name->d.iPAddress));
    }
    GENERAL_NAMES_free(names);
    return fits || !any ? TLS_ADDRESS_FITS : dns ? TLS_ADDRESS_ASK : TLS_ADDRESS_WRONG;
}

static void append_address(const uint8_t *raw, size_t len, struct buf *out)
{
    char text[INET6_ADDRSTRLEN];
    const bool valid =
        (len == 4 || len == 16) && inet_ntop(len == 4 ? AF_INET : AF_INET6, raw, text, sizeof text) != NULL;

    buf_printf(out, " %s", valid ? text : "?");
}

void tls_peer_address_error(const struct tls_session *s, int fd, char *out, size_t size)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(SSL_get0_peer_certificate(s->ssl), NID_subject_alt_name, NULL, NULL);
    struct address from = {0};
    struct buf text = {0};

    (void)remote_address(fd, &from);
    buf_append_str(&text, "tls: the peer's certificate is not valid for its address");
    append_address(from.raw, from.len, &text);
    buf_append_str(&text, "; add that address to the certificate, which is valid for");
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_IPADD)
            append_address(ASN1_STRING_get0_data(name->d.iPAddress), (size_t)ASN1_STRING_length(name->d.iPAddress),
                           &text);
        else if (name->type == GEN_DNS)
            buf_printf(&text, " %.*s", ASN1_STRING_length(name->d.dNSName), ASN1_STRING_get0_data(name->d.dNSName));
    }
    snprintf(out, size, "%.*s", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
    GENERAL_NAMES_free(names);
}

struct tls_address_question *tls_peer_question(const struct tls_session *s, int fd)
{
    struct tls_address_question *q = mem_zalloc(sizeof *q);
    GENERAL_NAMES *names = X509_get_ext_d2i(SSL_get0_peer_certificate(s->ssl), NID_subject_alt_name, NULL, NULL);

    if (!remote_address(fd, &q->from))
        q->from = (struct address){0}; /* fits nothing */
    q->names = mem_zalloc(((size_t)sk_GENERAL_NAME_num(names) + 1) * sizeof *q->names);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        struct bytes text;
        char *copy;

        if (name->type != GEN_DNS)
            continue;
        text = bytes_of(ASN1_STRING_get0_data(name->d.dNSName), (size_t)ASN1_STRING_length(name->d.dNSName));
        copy = mem_alloc(text.len + 1);
        memcpy(copy, text.data, text.len);
        copy[text.len] = '\0';
        q->names[q->name_count++] = copy;
    }
    GENERAL_NAMES_free(names);
    return q;
}

static bool resolves_to(const char *name, const struct address *from)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *list = NULL;
    bool fits = false;

    if (resolve(name, NULL, &hints, &list) != 0)
        return false;
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        struct address one;
        fits |= address_of(a->ai_addr, &one) && same_address(from, one.raw, one.len);
    }
    freeaddrinfo(list);
    return fits;
}

/* As etcd compares them here: before ".example.org" there may be several labels, as in
 * a-0.etcd.example.org. */
static bool name_fits(const char *pattern, const char *name)
{
    size_t len = strlen(name), tail = strlen(pattern) - 1;

    if (strncmp(pattern, "*.", 2) != 0)
        return strcmp(pattern, name) == 0;
    return len >= tail && strcmp(name + len - tail, pattern + 1) == 0;
}

static bool is_named(const struct tls_address_question *q, const char *name)
{
    for (size_t i = 0; i < q->name_count; i++) {
        if (name_fits(q->names[i], name))
            return true;
    }
    return false;
}

bool tls_peer_resolve(struct tls_address_question *q)
{
    char memory[REVERSE_BYTES];
    struct hostent entry, *found = NULL;
    int error;
    bool fits;

    if (q->from.len == 0)
        return false;
    for (size_t i = 0; i < q->name_count; i++) {
        if (strchr(q->names[i], '*') == NULL && resolves_to(q->names[i], &q->from))
            return true;
    }
    if (gethostbyaddr_r(q->from.raw, (socklen_t)q->from.len, q->from.family, &entry, memory, sizeof memory, &found,
                        &error) != 0 ||
        found == NULL)
        return false;
    fits = is_named(q, found->h_name);
    for (char **other = found->h_aliases; *other != NULL && !fits; other++)
        fits = is_named(q, *other);
    return fits;
}

void tls_peer_question_free(struct tls_address_question *q)
{
    if (q == NULL)
        return;
    for (size_t i = 0; i < q->name_count; i++)
        mem_free(q->names[i]);
    mem_free(q->names);
    mem_free(q);
}
