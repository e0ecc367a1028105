/* issue -- creates keys, certificates and revocation lists, as PEM text in an arena. NULL: an input is invalid. */
#ifndef ORLOP_BASE_TLS_ISSUE_H
#define ORLOP_BASE_TLS_ISSUE_H

#include "base/arena.h"

struct issue_request {
    const char *key;
    const char *ca_certificate, *ca_key;    /* NULL: self-signed */
    const char *common_name, *organization; /* either may be NULL */
    enum { ISSUE_CLIENT, ISSUE_CLIENT_AND_SERVER, ISSUE_CA } use;
    const char *const *hosts; /* names and addresses, up to a NULL; or NULL */
    int64_t from_s, until_s;  /* Unix time */
};

const char *issue_secret(struct arena *a, size_t bytes); /* random, in hexadecimal */
const char *issue_key(struct arena *a);                  /* P-256 */
const char *issue_certificate(struct arena *a, const struct issue_request *r);
/* X.509's CRL extension expiredCertsOnCRL: the list may lack the certificates that expired before this time. */
#define ISSUE_CRL_HORIZON_OID "2.5.29.60"
/* `serials` are hexadecimal, up to a NULL. `horizon_s` is for that extension; 0: none. */
const char *issue_crl(struct arena *a, const char *ca_certificate, const char *ca_key, char *const *serials,
                      int64_t horizon_s);

struct issue_facts {
    int64_t until_s;
    const char *serial, *sha256; /* hexadecimal; NULL: it is no certificate */
    bool fits;                   /* it has the key, the CA and the hosts of the request, if one is given */
};
struct issue_facts issue_inspect(struct arena *a, const char *certificate, const struct issue_request *r);

#endif
