/* cert_access -- the user and the roles behind a client certificate.
 *
 *   the user NAME has roles                        it keeps them
 *   --all-keys                                     the role root
 *   --prefix                                       the role cert:NAME, with those prefixes
 *   neither, with k3s or with authentication       the role cert:NAME, with NAME/
 *   neither, otherwise                             no user
 *
 * Only authentication confines a certificate, so --prefix and the default of k3s enable it. Before that, root, k3s and
 * the holders of valid certificates get the role root. A holder that has roles already keeps them. One whose
 * certificate was confined, or has existed while authentication was enabled, gets none.
 *
 * A user without a role counts as new, because an interrupted command may have left it so. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_CERT_ACCESS_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_CERT_ACCESS_H

#include "admin/managed/issued.h"
#include "cmd/orlopctl/host/local.h"

#define HOLDER_OF_ALL_KEYS "all keys" /* its certificates are all ISSUED_OPEN */
#define HOLDER_OF_USER     "user"

void cert_access_check_flags(struct ctl *c); /* --prefix and --all-keys */
/* `holders` has the names of the valid certificates as keys, with one of the two values above. Returns the lines
 * that describe the access. Ends the program on an error; a refusal comes before any change. */
const char *cert_access_grant(struct ctl *c, const struct managed *m, const char *name, struct variables holders,
                              enum issued_access *access);

#endif
