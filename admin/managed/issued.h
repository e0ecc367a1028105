/* issued -- the record of a client certificate, in the shared state and as a role in the store.
 *
 *     issued/SERIAL: "UNTIL[,user|,confined] NAME"
 *     orlop-issued:SERIAL:CA:UNTIL[,user|,confined]:NAME    CA tells whether new keys have replaced its issuer
 *     orlop-issued:before:HORIZON:PROOF                     shared_horizon_s(); PROOF needs the CA's key */
#ifndef ORLOP_ADMIN_MANAGED_ISSUED_H
#define ORLOP_ADMIN_MANAGED_ISSUED_H

#include "admin/managed/shared_state.h"

enum issued_access {
    ISSUED_OPEN,     /* it has never been subject to a user's roles */
    ISSUED_USER,     /* it has been, so a user without roles means that it is locked out */
    ISSUED_CONFINED, /* likewise, and it was issued without the role root */
};

struct issued {
    const char *serial, *name;
    int64_t until_s;
    enum issued_access access;
    bool is_revoked;
    uint64_t version; /* of its entry; 0: it has none */
};

struct issued_list { /* sorted by serial number */
    struct issued *items;
    size_t count;
};
#define ISSUED_EACH(i, list) for (const struct issued *i = (list).items; i < (list).items + (list).count; i++)

struct issued_list issued_list(const struct shared_state *s);                  /* in its arena, and borrows from it */
const struct issued *issued_find(struct issued_list list, const char *serial); /* NULL: none */
bool issued_is_valid(const struct issued *i, int64_t now_s);

struct shared_entry issued_entry(struct arena *a, const struct issued *i); /* the next version of its entry */
struct shared_entry issued_revocation(struct arena *a, const char *serial);
void issued_set(struct shared_state *s, const struct issued *i);
void issued_mark_users(struct shared_state *s); /* while authentication is enabled: no record stays ISSUED_OPEN */

/* --- room --- */

enum { ISSUED_BYTES_MAX = SHARED_BYTES_MAX - (256 << 10) }; /* for a new certificate; the rest is for other entries */
/* The size of the state's text once every certificate is revoked. So a revocation of one of them needs no more room. */
size_t issued_state_bytes(const struct shared_state *s);
size_t issued_record_bytes(struct arena *a, const struct issued *i); /* what a new record adds to that */

/* --- roles, in the state's arena --- */

const char *issued_role_tag(const struct shared_state *s); /* CA, as above */
const char *issued_role(struct arena *a, const char *tag, const struct issued *i);
const char *issued_revocation_role(struct arena *a, const char *serial);
const char *issued_horizon_role(const struct shared_state *s, int64_t horizon_s);
/* False: that is no record of a certificate from the CA with this tag. */
bool issued_parse_role(struct arena *a, struct bytes role, const char *tag, struct issued *out);
int64_t issued_parse_horizon_role(const struct shared_state *s, struct bytes role); /* 0: it is none of this CA */

#endif
