/* certificate_copies -- compares the issued and revoked certificates of the shared state with their copies in the store.
 * Pure.
 *
 * The shared state decides, because it changes without a quorum. The copies (admin/access/certificate_role.h) reach the
 * backup, and so inform a member whose shared state is older than its data, as after a recovery from an old file. */
#ifndef ORLOP_SERVER_MANAGED_CERTIFICATE_COPIES_H
#define ORLOP_SERVER_MANAGED_CERTIFICATE_COPIES_H

#include "admin/managed/shared_state.h"
#include "server/auth/auth_store.h"

/* Without authentication any client can add roles, and the shared state must stay below SHARED_BYTES_MAX. */
enum { REVOCATIONS_TAKEN_MAX = 8192, ISSUED_TAKEN_MAX = 4096 };

/* A role that the store lacks, in the state's arena. NULL: it has all. */
const char *certificate_copies_missing_role(const struct shared_state *s, const struct auth_state *store);
/* A partial state to merge into `s`, with the revocations of the store for which `s` has no entry. It lets `s` grow to
 * REVOCATIONS_TAKEN_MAX of them. */
struct shared_state revocations_of_store(const struct shared_state *s, const struct auth_state *store);
/* A copy of `s` with the issued certificates of the store, likewise limited. While authentication is enabled, none
 * stays ISSUED_OPEN. */
struct shared_state issued_of_store(const struct shared_state *s, const struct auth_state *store);

#endif
