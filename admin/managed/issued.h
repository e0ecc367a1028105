/* issued -- the record of a client certificate, in the shared state and as a role in the store.
 *
 *     issued/SERIAL: "UNTIL[,user|,confined] NAME"          0.12.0 skips the mark
 *     orlop-issued:SERIAL:CA:UNTIL[,user|,confined]:NAME    CA tells whether new keys have replaced its issuer */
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
};

struct issued issued_of(const struct shared_entry *e); /* borrows from an entry below SHARED_ISSUED */
void issued_set(struct shared_state *s, const struct issued *i);
void issued_mark_users(struct shared_state *s); /* while authentication is enabled: no record stays ISSUED_OPEN */
const char *issued_state(const struct shared_state *s, const struct issued *i,
                         int64_t now_s); /* "valid", "expired" or "revoked" */

/* The roles for all issued and revoked certificates, in the state's arena. Ends with NULL. */
const char **issued_roles(const struct shared_state *s);
const char *issued_role_tag(const struct shared_state *s); /* CA, as above */
/* False: that is no record of a certificate from the CA with this tag. */
bool issued_parse_role(struct arena *a, struct bytes role, const char *tag, struct issued *out);

#endif
