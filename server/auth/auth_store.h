/* auth_store -- an immutable snapshot of the auth state: users, roles and permissions.
 *
 *   rows of etcd's auth buckets ──auth_state_load()──► state ──auth_change.h──► next state ──auth_state_diff()──► rows
 *
 * A state is reference-counted. The next state shares every user and role that did not change, and any thread may read
 * a state that it holds. A user's permissions are computed once, when one of its roles changes, as a union of sorted
 * intervals. So a check is one binary search for the user and one for the range.
 *
 * Rows are etcd's, byte for byte (docs/etcd/etcd-files.md 2.1). */
#ifndef ORLOP_SERVER_AUTH_AUTH_STORE_H
#define ORLOP_SERVER_AUTH_AUTH_STORE_H

#include "base/status.h"
#include "server/auth/auth_set.h"
#include "server/auth/key_spans.h"

struct auth_role {
    struct auth_item item;
    Authpb__Role *m;
    struct key_spans keys[2]; /* [enum auth_right]; its users point into them */
};

enum auth_right { AUTH_READ, AUTH_WRITE };

struct auth_user {
    struct auth_item item;
    Authpb__User *m;
    bool is_root;             /* has the role root: may do everything */
    uint64_t password_since;  /* the auth revision that set the password, or at which it was loaded */
    struct key_spans keys[2]; /* [enum auth_right] */
};

struct auth_state {
    atomic_uint refs;
    bool enabled;
    uint64_t revision;       /* as in etcd, it starts at 1 */
    uint64_t disabled_since; /* revision of the last AuthDisable in this process: older tokens are invalid */
    uint64_t quota_changes;  /* how many of the newest revisions only set or removed a quota, in this process */
    struct auth_set users, roles;
};

struct auth_state *auth_state_new(void); /* disabled and without users, as in a new cluster */
struct auth_state *auth_state_ref(struct auth_state *s);
void auth_state_unref(struct auth_state *s); /* NULL is fine; any thread */

/* Adds one row of KV_META_AUTH to a state that is not shared yet. Rows must come in key order. ERR_CORRUPT: the row is
 * invalid. */
MUST_CHECK err_t auth_state_load(struct auth_state *s, struct bytes key, struct bytes value);
/* Emits the row changes that turn `from` into `to`. */
void auth_state_diff(const struct auth_state *from, const struct auth_state *to, const struct auth_rows *rows);

/* NULL: not found. */
const struct auth_user *auth_state_user(const struct auth_state *s, struct bytes name);
const struct auth_role *auth_state_role(const struct auth_state *s, struct bytes name);

/* Whether the user may read or write every key of the range, given as in the API. */
bool auth_user_may(const struct auth_user *u, enum auth_right right, struct bytes key, struct bytes end);

/* The identity that a request runs as: from a token, a client certificate, or the header of a log entry. */
struct auth_caller {
    struct bytes name;
    uint64_t revision; /* the auth revision at which it was authenticated; 0: anonymous */
};
/* Quota rules are roles (admin/quota/quota_rule.h), but a token outlasts a change of them. */
static inline uint64_t auth_token_revision(const struct auth_state *s, uint64_t issued)
{
    return issued < s->revision && s->revision - issued <= s->quota_changes ? s->revision : issued;
}
extern const struct auth_caller auth_member; /* the member's own requests: root at any auth revision */
/* For requests that only root may make. STATUS_OK while authentication is disabled. */
enum status auth_check_root(const struct auth_state *s, struct auth_caller who);
/* For requests that need key permissions: finds the caller's user. Authentication must be enabled. */
enum status auth_check_user(const struct auth_state *s, struct auth_caller who, const struct auth_user **out);

#endif
