/* certificate_copies -- compares the issued and revoked certificates of the shared state with their copies in the store,
 * and decides which to forget. Pure.
 *
 * The shared state decides, because it changes without a quorum. The copies (admin/access/certificate_role.h) reach the
 * backup, and so inform a member whose shared state is older than its data, as after a recovery from an old file.
 *
 * Invariants of the store, which make any backup of it safe:
 *   1. It has the horizon before it loses a role that the horizon replaces.
 *   2. It loses a revocation before the record that tells its expiry. */
#ifndef ORLOP_SERVER_MANAGED_CERTIFICATE_COPIES_H
#define ORLOP_SERVER_MANAGED_CERTIFICATE_COPIES_H

#include "admin/managed/shared_state.h"
#include "server/auth/auth_store.h"

enum {
    /* Without authentication any client can add roles, and a revocation without a record is never forgotten. */
    UNKNOWN_REVOCATIONS_MAX = 8192,
    /* A sole voter agrees with its own wrong clock, and would then lock valid certificates out. So a state that needs no
     * room forgets nothing. */
    RECORDS_KEPT = 1000,
    FORGET_AFTER_S = 30 * 86400,
    ROLE_CHANGES_MAX = 128,
};

struct role_changes { /* in any order */
    struct role_change {
        struct bytes name;
        bool deletes;
    } items[ROLE_CHANGES_MAX];
    size_t count;
};

/* The next changes that make the store agree with `s`. The names are borrowed from the store, or in the state's arena. */
void certificate_copies_changes(const struct shared_state *s, const struct auth_state *store, struct role_changes *out);
/* A partial state to merge into `s`, with what only the store has. If there is no room for all records, those that expire
 * last are taken. While authentication is enabled, none stays ISSUED_OPEN. */
struct shared_state certificate_copies_take(const struct shared_state *s, const struct auth_state *store);
/* The horizon just after the last record that may be forgotten at that time. 0: there is none. */
int64_t certificate_copies_next_horizon_s(const struct shared_state *s, int64_t now_s);

#endif
