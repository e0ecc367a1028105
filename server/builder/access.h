/* access -- the part of a store that a restore does not take back: users, roles, the authentication switch, and which
 * leases still run. Quota rules and the records of certificates are roles.
 *
 *   the newest state ──access_of_view(), access_of_file()──► access ──access_choose()──► access ──access_write()──► store
 *                                                                       (access_choice.h)
 *
 * Leases count only from a state that descends from the restored point. A lease that both have takes its row from that
 * state. One that only that state has is not added: its keys are gone, and its holder learns that from its loss. One that
 * only the point has has ended, with the exception of access_spare_leases(). No local clock is read. */
#ifndef ORLOP_SERVER_BUILDER_ACCESS_H
#define ORLOP_SERVER_BUILDER_ACCESS_H

#include "base/u64_map.h"
#include "server/auth/auth_store.h"
#include "server/builder/task.h"
#include "storage/kv/kv_store.h"

struct access {              /* zeroed: it changes nothing in a store */
    struct auth_state *auth; /* NULL: the store keeps its own */
    bool has_leases;         /* false: likewise */
    struct u64_map leases;   /* ID -> its row, as a struct bytes in the arena */
    uint64_t unix_ms;        /* when the state had them */
    struct arena arena;
};

/* An error of `each` ends the visit, and is returned. */
err_t access_visit_table(struct kv_view *view, enum kv_meta table,
                         err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);
MUST_CHECK err_t access_auth_of_view(struct kv_view *view, struct auth_state **out);
MUST_CHECK err_t access_of_view(struct kv_view *view, uint64_t unix_ms, struct access *out);
/* The file is dated by its last change. */
MUST_CHECK err_t access_of_file(struct task *task, const char *snapshot, struct access *out);
void access_deinit(struct access *a);

/* Adds the per-key leases of the restored point whose dates had not passed in the newest state. A member revokes such a
 * lease when its key is rewritten or deleted, so its absence does not show that the TTL has run out. */
err_t access_spare_leases(struct access *a, struct kv_view *restored);

struct access_effect {   /* of access_write() */
    uint64_t ended_keys; /* whose lease has ended */
    uint64_t digest;     /* of the changed rows; 0: there are none */
};
MUST_CHECK err_t access_effect_on(const struct access *a, struct kv_view *view, struct access_effect *out);
/* Deleting the keys of ended leases takes up to `revisions_max` revisions, or one if that is 0. It does not flush. */
MUST_CHECK err_t access_write(const struct access *a, struct kv_store *store, int64_t revisions_max,
                              uint64_t *ended_keys);

#endif
