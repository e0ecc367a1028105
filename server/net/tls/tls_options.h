/* tls_options -- the TLS settings of a listener, or of the connections between members. */
#ifndef ORLOP_SERVER_NET_TLS_OPTIONS_H
#define ORLOP_SERVER_NET_TLS_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

struct tls_options {
    const char *cert_file, *key_file, *trusted_ca_file, *crl_file;
    bool client_cert_auth;
    /* The fields up to skip_address_check are for peer connections, which a member also dials. */
    bool peer;                                      /* no HTTP/2 and no session tickets; can dial */
    const char *client_cert_file, *client_key_file; /* presented when dialing; NULL: cert_file, key_file */
    /* A client that asks for this server name is a guest: it is not asked for a certificate. Static; NULL: none is. */
    const char *guest_name;
    bool dials_as_guest;            /* it asks for that name */
    bool skip_verify;               /* do not verify the dialed peer: self-signed certificates (--peer-auto-tls) */
    bool skip_address_check;        /* an accepted certificate's names need not match its source address */
    const char *const *allowed_cns; /* the remote certificate's CN must be one of them; empty: any */
    size_t allowed_cn_count;
    const char *const *allowed_hostnames; /* one of them must be in the client's certificate; empty: any */
    size_t allowed_hostname_count;
    const char *const *cipher_suites; /* Go/IANA names as etcd takes them; NULL: defaults */
    size_t cipher_suite_count;
    const char *min_version, *max_version; /* "TLS1.2", "TLS1.3", "" */
};

#endif
