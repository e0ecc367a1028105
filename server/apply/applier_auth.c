/* Users and roles in the state machine: applies the entries of the Auth service, and checks the permissions of every
 * other entry's author against the auth state at that entry (docs/etcd/raft-wire.md 5.2). The result decides what is
 * stored, so it must be the same on every member. */
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/apply/applier_private.h"
#include "server/apply/rights.h"
#include "server/auth/auth_change.h"

static struct txn_outcome outcome(enum status status)
{
    return (struct txn_outcome){OK, status};
}

static struct auth_caller author_of(const Internalpb__InternalRaftRequest *q)
{
    if (q->header == NULL)
        return (struct auth_caller){0};
    return (struct auth_caller){pb_bytes(q->header->username), q->header->auth_revision};
}

/* --- permission checks -------------------------------------------------------------------------------------------- */

/* Checks a request that accesses keys against its author's permissions. */
static struct txn_outcome check_keys(struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    struct rights r = {.auth_revision = a->auth->revision, .store = a->o.store};
    struct auth_caller author = author_of(q);
    enum status status;

    if (q->put == NULL && q->delete_range == NULL && q->txn == NULL && q->lease_revoke == NULL)
        return outcome(STATUS_OK); /* checked when it arrived; it affects no other user's keys */
    if (MUTANT(RIGHTS_AS_ASKED) && author.revision != 0)
        author.revision = a->auth->revision;
    status = auth_check_user(a->auth, author, &r.user);
    if (status != STATUS_OK)
        return outcome(status);
    if (q->put != NULL)
        return rights_put(&r, q->put);
    if (q->txn != NULL)
        return rights_txn(&r, q->txn);
    return q->delete_range != NULL ? rights_delete(&r, q->delete_range) : rights_lease(&r, q->lease_revoke->id);
}

static bool is_for_root(enum request_kind kind)
{
    return request_is_auth(kind) && kind != REQUEST_AUTHENTICATE && kind != REQUEST_AUTH_STATUS &&
           kind != REQUEST_AUTH_USER_GET && kind != REQUEST_AUTH_ROLE_GET;
}

struct txn_outcome applier_auth_check(struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    if (!a->auth->enabled || MUTANT(RIGHTS_IGNORED))
        return outcome(STATUS_OK);
    if (is_for_root(request_kind_of(q)))
        return outcome(auth_check_root(a->auth, author_of(q)));
    return check_keys(a, q);
}

/* --- changes -------------------------------------------------------------------------------------------------------- */

static void put_row(void *ctx, struct bytes key, struct bytes value)
{
    struct applier *a = ctx;

    if (!MUTANT(USER_ROW_LOST))
        kv_run_meta_put(a->o.store, KV_META_AUTH, key, value);
}

static void remove_row(void *ctx, struct bytes key)
{
    struct applier *a = ctx;
    kv_run_meta_delete(a->o.store, KV_META_AUTH, key);
}

/* STATUS_OK: `next` is the state after the request, which is `s` itself if nothing changes. */
static enum status change(struct auth_state *s, const Internalpb__InternalRaftRequest *q, struct auth_state **next)
{
    switch (request_kind_of(q)) {
    case REQUEST_AUTH_ENABLE:
        return auth_change_enable(s, next);
    case REQUEST_AUTH_DISABLE:
        return auth_change_disable(s, next);
    case REQUEST_AUTH_USER_ADD:
        return auth_change_user_add(s, q->auth_user_add, next);
    case REQUEST_AUTH_USER_DELETE:
        return auth_change_user_delete(s, q->auth_user_delete, next);
    case REQUEST_AUTH_USER_CHANGE_PASSWORD:
        return auth_change_password(s, q->auth_user_change_password, next);
    case REQUEST_AUTH_USER_GRANT_ROLE:
        return auth_change_user_grant_role(s, q->auth_user_grant_role, next);
    case REQUEST_AUTH_USER_REVOKE_ROLE:
        return auth_change_user_revoke_role(s, q->auth_user_revoke_role, next);
    case REQUEST_AUTH_ROLE_ADD:
        return auth_change_role_add(s, q->auth_role_add, next);
    case REQUEST_AUTH_ROLE_DELETE:
        return auth_change_role_delete(s, q->auth_role_delete, next);
    case REQUEST_AUTH_ROLE_GRANT_PERMISSION:
        return auth_change_role_grant_permission(s, q->auth_role_grant_permission, next);
    case REQUEST_AUTH_ROLE_REVOKE_PERMISSION:
        return auth_change_role_revoke_permission(s, q->auth_role_revoke_permission, next);
    default: /* a read-only request that etcd replicates; no client waits for it here */
        *next = auth_state_ref(s);
        return STATUS_OK;
    }
}

/* --- logins ------------------------------------------------------------------------------------------------------- */

/* The index of the previous entry, as in etcd, so that a token is valid on all members of a mixed cluster. */
static uint64_t token_index(const struct applier *const a)
{
    return a->entry->index - 1;
}

/* The token gets the auth revision at which the password was checked, if the proposer gave one. */
static void add_token(struct applier *a, const Internalpb__InternalAuthenticateRequest *q, uint64_t checked)
{
    struct applied_run *run = a->run;
    char *user;

    if (memchr(q->name.data, '\0', q->name.len) != NULL)
        return; /* such a user can log in only at etcd, and the token is valid only there */
    user = mem_zalloc(q->name.len + 1);
    memcpy(user, q->name.data, q->name.len);
    run->tokens = mem_realloc_array(run->tokens, run->token_count + 1, sizeof *run->tokens);
    run->tokens[run->token_count++] = (struct issued_token){
        .letters = mem_strdup(q->simple_token),
        .user = user,
        .index = token_index(a),
        .auth_revision = checked != 0 && checked < a->auth->revision ? checked : a->auth->revision,
    };
}

/* The proposer has checked the password. */
static struct txn_outcome authenticate(struct applier *a, const Internalpb__InternalAuthenticateRequest *q,
                                       uint64_t checked)
{
    Etcdserverpb__AuthenticateResponse reply = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;
    const struct auth_user *u = auth_state_user(a->auth, pb_bytes(q->name));
    char token[128];

    if (!a->auth->enabled)
        return outcome(STATUS_AUTH_OFF);
    if (u == NULL)
        return outcome(STATUS_AUTH_FAILED);
    if (q->simple_token[0] != '\0') /* else it is a JWT, which needs no state */
        add_token(a, q, checked);
    snprintf(token, sizeof token, "%s.%llu", q->simple_token, (unsigned long long)token_index(a));
    reply.header = applier_pb_header(a, kv_run_revision(a->o.store));
    reply.token = token;
    pb_encode(&reply.base, &a->run->replies);
    return outcome(STATUS_OK);
}

struct txn_outcome applier_auth(struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    struct auth_state *next;
    enum status status;
    bool changed;

    if (q->authenticate != NULL)
        return authenticate(a, q->authenticate, author_of(q).revision);
    status = change(a->auth, q, &next);
    if (status != STATUS_OK)
        return outcome(status);
    auth_state_diff(a->auth, next, &(struct auth_rows){put_row, remove_row, a});
    changed = next != a->auth;
    a->auth_changed = a->auth_changed || changed;
    auth_state_unref(a->auth);
    a->auth = next;
    if (changed)
        applier_auth_log(a, q);
    applier_reply_header(a, kv_run_revision(a->o.store));
    return outcome(STATUS_OK);
}
