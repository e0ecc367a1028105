/* auth_store -- who there is, and who may do what: the state of authentication at one moment.
 *
 *   rows of etcd's auth buckets ──auth_state_load()──► state ──auth_change.h──► next state ──auth_state_diff()──► rows
 *
 * A state is immutable and counted. The next one shares every user and role that did not change,
 * and any thread may look at a state that it holds. What a user may do is worked out once, when one
 * of its roles changes: the union of its permissions as sorted intervals. So a check is a binary
 * search for the user and one for the range.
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
    uint64_t revision;       /* as etcd counts: 1 at first */
    uint64_t disabled_since; /* the one that turned authentication off last in this process: older tokens are void */
    struct auth_set users, roles;
};

struct auth_state *auth_state_new(void); /* off, without users, as a new cluster has it */
struct auth_state *auth_state_ref(struct auth_state *s);
void auth_state_unref(struct auth_state *s); /* NULL is fine; any thread */

/* Takes one row of KV_META_AUTH, in their order, into a state that nobody else has yet.
 * ERR_CORRUPT. */
MUST_CHECK err_t auth_state_load(struct auth_state *s, struct bytes key, struct bytes value);
/* The rows that make the tables of `from` those of `to`. */
void auth_state_diff(const struct auth_state *from, const struct auth_state *to, const struct auth_rows *rows);

/* NULL: there is none. */
const struct auth_user *auth_state_user(const struct auth_state *s, struct bytes name);
const struct auth_role *auth_state_role(const struct auth_state *s, struct bytes name);

/* Whether the user may read or write every key of the range, given as in the API. */
bool auth_user_may(const struct auth_user *u, enum auth_right right, struct bytes key, struct bytes end);

/* On whose behalf something is done: what a token or a certificate proves, and what an entry of the
 * log says. */
struct auth_caller {
    struct bytes name;
    uint64_t revision; /* of the state that this was proven by; 0: it is nobody */
};
extern const struct auth_caller auth_member; /* what a member does by itself: as root, whatever has changed since */
/* For what only root may do. OK while authentication is off. */
enum status auth_check_root(const struct auth_state *s, struct auth_caller who);
/* For what needs rights to keys: the user that has them. Authentication is on. */
enum status auth_check_user(const struct auth_state *s, struct auth_caller who, const struct auth_user **out);

#endif
