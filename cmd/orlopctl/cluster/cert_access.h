/* cert_access -- the user and the roles behind a client certificate.
 *
 * The first row that applies decides:
 *
 *   the user NAME has roles                        it keeps them; a flag that differs from them is refused
 *   --all-keys                                     the role root
 *   --prefix                                       the role cert:NAME, with those prefixes
 *   a valid certificate of NAME opens all keys     the role root
 *   NAME has certificates, and none is valid       refused, because nothing says what they opened
 *   otherwise                                      the role cert:NAME, with NAME/
 *
 * Only authentication confines a certificate, so a user without the role root enables it. Before that, root, k3s and the
 * holders of valid certificates get the role root. A holder that has roles already keeps them. One whose certificate was
 * confined, or has existed while authentication was enabled, gets none.
 *
 * A user without a role counts as new, because an interrupted command may have left it so. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_CERT_ACCESS_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_CERT_ACCESS_H

#include "admin/managed/issued.h"
#include "cmd/orlopctl/host/local.h"

void cert_access_check_flags(struct ctl *c); /* --prefix and --all-keys */
/* Returns the lines that describe the access. Ends the program on an error; a refusal comes before any change. */
const char *cert_access_grant(struct ctl *c, const struct managed *m, const char *name, enum issued_access *access);
/* Before `init --k3s` changes `m`: ends the program if the cluster has no k3s yet, and a valid certificate opens its keys.
 * `may_run` false: it is being recovered. */
void cert_access_check_new_k3s(struct ctl *c, const struct managed *m, bool may_run);

#endif
