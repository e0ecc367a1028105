#include "server/rpc/caller.h"

#include "base/os/clock.h"
#include "server/auth/jwt.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/rpc/locks/inner.h"

/* --- authentication ----------------------------------------------------------------------------------------------- */

static struct bytes without_scheme(struct bytes token)
{
    static const struct bytes scheme = {(const uint8_t *)"Bearer ", 7};

    if (bytes_start_with(token, scheme))
        token = bytes_of(token.data + scheme.len, token.len - scheme.len);
    return token;
}

struct bytes rpc_token(const struct grpc_call *call)
{
    struct bytes token = grpc_call_metadata(call, "token");

    return without_scheme(token.data != NULL ? token : grpc_call_metadata(call, "authorization"));
}

/* For a simple token. Empty: it is not valid. */
static struct bytes user_of_token(struct rpc_server *s, struct bytes token)
{
    return rpc_on_io_loop(s) ? rpc_io_loop_user(s, token) : node_token_user(s->node, token);
}

/* .name empty: the token is not valid. `call`: the call that sent it, or NULL. */
static struct auth_caller caller_of_token(const struct grpc_call *call, struct rpc_server *s, struct bytes token)
{
    struct jwt_claims claims = {0};

    if (s->o.jwt == NULL) {
        claims = (struct jwt_claims){.user = user_of_token(s, token), .revision = rpc_auth(s)->revision};
    } else {
        jwt_refresh(s->o.jwt, rpc_server_now_ms(s));
        if (!jwt_verify(s->o.jwt, token, clock_unix_s(), &claims))
            return (struct auth_caller){0};
        claims.revision = auth_token_revision(rpc_auth(s), claims.revision);
    }
    if (call != NULL && claims.user.len > 0)
        known_caller_note(call, s, token, &claims);
    return (struct auth_caller){claims.user, claims.revision};
}

bool rpc_knows_token(const struct grpc_call *call, struct rpc_server *s)
{
    const struct rpc_identity *known;
    struct rpc_identity id = {0};
    struct bytes token;

    if (!rpc_auth(s)->enabled || s->o.jwt != NULL)
        return true;
    known = known_caller_find(call, s);
    if (known == NULL) {
        token = rpc_token(call);
        if (token.data == NULL)
            return true;
        id.who = caller_of_token(call, s, token);
        if (id.who.name.len == 0) {
            rpc_io_loop_prefetch_token(s, token);
            return false;
        }
    }
    s->admitted.call = call;
    s->admitted.id = known == NULL ? id : *known;
    return true;
}

bool rpc_may_know_token(const struct grpc_call *call, const struct rpc_server *s)
{
    return rpc_token(call).data == NULL || s->o.jwt != NULL || s->o.token_ttl_ms >= IO_LOOP_TOKEN_TTL_MIN_MS;
}

bool rpc_must_ask(const struct grpc_call *call, struct rpc_server *s)
{
    struct bytes token = rpc_token(call);

    if (!rpc_on_io_loop(s))
        return false;
    return rpc_auth(s)->enabled && token.data != NULL && s->o.jwt == NULL && user_of_token(s, token).len == 0;
}

void rpc_ask(const struct grpc_call *call, struct rpc_server *s, bool newest, struct node_read *r)
{
    if (rpc_on_io_loop(s))
        rpc_io_loop_ask(s, s->o.jwt == NULL ? rpc_token(call) : (struct bytes){0}, newest, r);
    else
        node_read(s->node, r);
}

bool rpc_look(struct rpc_server *s)
{
    if (!rpc_on_io_loop(s))
        return true;
    rpc_io_loop_refresh(s);
    return s->io_loop.read_state != NULL;
}

/* The caller that a verified certificate names. .name empty: none. */
static struct auth_caller caller_of_certificate(const struct rpc_server *s, struct bytes name)
{
    /* A log entry would cut a name at a zero byte, giving another name. */
    if (!s->o.certificate_users || name.len == 0 || memchr(name.data, '\0', name.len) != NULL)
        return (struct auth_caller){0};
    return (struct auth_caller){name, rpc_auth(s)->revision};
}

/* A JSON web token is revoked when its user gets a new password or is deleted, and when authentication is disabled.
 * The state machine cannot check this for requests of root: etcd would apply them. */
static enum status check_token_owner(const struct auth_state *auth, struct auth_caller who)
{
    const struct auth_user *user;

    if (who.name.len == 0)
        return STATUS_AUTH_BAD_TOKEN;
    if (who.revision >= auth->revision)
        return STATUS_OK;
    user = auth_state_user(auth, who.name);
    if (user == NULL || who.revision < user->password_since || who.revision < auth->disabled_since)
        return STATUS_AUTH_OLD_REVISION;
    return STATUS_OK;
}

static enum status find_identity(struct grpc_call *call, struct rpc_server *s, struct rpc_identity *out)
{
    const struct rpc_identity *known;
    struct bytes token;

    if (s->admitted.call == call) {
        *out = s->admitted.id;
        return STATUS_OK;
    }
    known = known_caller_find(call, s);
    if (known != NULL) {
        *out = *known;
        return STATUS_OK;
    }
    *out = (struct rpc_identity){0};
    if (embedded_call_is_by_master(call)) {
        /* It has the member's rights. Its revision tells its revocation of a lease from an expiry, in the log. */
        out->who = (struct auth_caller){auth_member.name, auth_member.revision - 1};
        return STATUS_OK;
    }
    token = rpc_token(call);
    if (token.data != NULL) {
        out->who = caller_of_token(call, s, token);
        return check_token_owner(rpc_auth(s), out->who);
    }
    if (grpc_call_metadata(call, "grpcgateway-accept").data == NULL) /* a gateway's certificate is not its caller's */
        out->who = caller_of_certificate(s, grpc_call_tls_common_name(call));
    return STATUS_OK;
}

/* While authentication is on. */
static enum status identify(struct grpc_call *call, struct rpc_server *s, struct rpc_identity *out)
{
    const enum status status = find_identity(call, s, out);

    if (status == STATUS_OK)
        grpc_call_set_user(call, out->who.name);
    return status;
}

enum status rpc_caller(struct grpc_call *call, struct rpc_server *s, struct auth_caller *out)
{
    struct rpc_identity id = {0};
    enum status status = rpc_auth(s)->enabled ? identify(call, s, &id) : STATUS_OK;

    *out = id.who;
    return status;
}

enum status rpc_user(struct grpc_call *call, struct rpc_server *s, const struct auth_user **out)
{
    const struct auth_state *auth = rpc_auth(s);
    struct rpc_identity id;
    enum status status;

    *out = NULL;
    if (!auth->enabled)
        return STATUS_OK;
    status = identify(call, s, &id);
    if (status != STATUS_OK)
        return status;
    if (id.user == NULL)
        return auth_check_user(auth, id.who, out);
    *out = id.user;
    return STATUS_OK;
}

static struct auth_caller caller_of_http(struct rpc_server *s, const struct http_request *r)
{
    const struct bytes token = r->headers[HTTP_AUTHORIZATION];

    return token.data == NULL ? caller_of_certificate(s, http_caller_name(r))
                              : caller_of_token(NULL, s, without_scheme(token));
}

enum status rpc_http_user(struct rpc_server *s, const struct http_request *r, const struct auth_user **out)
{
    *out = NULL;
    return rpc_auth(s)->enabled ? auth_check_user(rpc_auth(s), caller_of_http(s, r), out) : STATUS_OK;
}

enum status rpc_check_root_token(struct rpc_server *s, struct bytes token)
{
    const struct auth_state *auth = rpc_auth(s);
    struct auth_caller who;
    enum status status;

    if (!auth->enabled)
        return STATUS_OK;
    if (token.len == 0)
        return STATUS_AUTH_USER_EMPTY;
    who = caller_of_token(NULL, s, without_scheme(token));
    status = check_token_owner(auth, who);
    return status == STATUS_OK ? auth_check_root(auth, who) : status;
}

/* --- authorization ------------------------------------------------------------------------------------------------ */

/* `http_status` is that of a refusal. */
static enum status judge_route(const struct auth_state *auth, enum route_rule rule, struct auth_caller who,
                               int *http_status)
{
    const struct auth_user *user;
    enum status status;

    if (rule == FOR_ROOT) {
        status = check_token_owner(auth, who);
        *http_status = status == STATUS_OK ? 403 : 401;
        return status == STATUS_OK ? auth_check_root(auth, who) : status;
    }
    assert(rule == FOR_USER || rule == FOR_ALL_KEYS);
    status = auth_check_user(auth, who, &user);
    *http_status = status == STATUS_OK ? 403 : 401;
    if (status == STATUS_OK && rule == FOR_ALL_KEYS &&
        !auth_user_may(user, AUTH_READ, BYTES_LIT("\0"), BYTES_LIT("\0")))
        return STATUS_AUTH_DENIED;
    return status;
}

bool rpc_admit_route(struct rpc_server *s, const struct http_route *route, struct http_request *r,
                     struct grpc_call *call)
{
    const struct client_account *account = call != NULL ? grpc_call_client(call) : http_client_account(r);
    const bool needs_user = route->rule != FOR_ANYONE && route->rule != FOR_SAFE_HOST && route->rule != FOR_RPC;
    char client[CLIENT_NAME_BYTES];
    struct auth_caller who = {0};
    enum status status = STATUS_OK;
    int http_status = 401;

    if (needs_user && rpc_auth(s)->enabled) {
        if (call != NULL)
            status = rpc_caller(call, s, &who);
        else
            who = caller_of_http(s, r);
        if (status == STATUS_OK)
            status = judge_route(rpc_auth(s), route->rule, who, &http_status);
    }
    if (route->audit != AUDIT_NONE)
        rpc_audit_route(s, route,
                        &(struct route_use){.method = r->method,
                                            .path = r->path,
                                            .user = who.name,
                                            .client = bytes_str(client_account_name(account, client)),
                                            .remote = client_account_address(account),
                                            .refusal = status == STATUS_OK ? NULL : status_text(status)});
    if (status != STATUS_OK)
        http_reply(r, http_status, "text/plain; charset=utf-8", "X-Content-Type-Options: nosniff\r\n",
                   bytes_str(status_text(status)));
    return status == STATUS_OK;
}

/* Any authenticated user may list alarms. Only root may change them. */
static enum auth_rule rule_of_alarm(struct bytes message)
{
    struct arena arena = {0};
    const Etcdserverpb__AlarmRequest *q = (const Etcdserverpb__AlarmRequest *)pb_decode_request(
        &etcdserverpb__alarm_request__descriptor, &(struct pb_place){&arena, false}, &message, NULL);
    bool looks = q != NULL && q->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;

    arena_deinit(&arena);
    return looks ? AUTH_USER : AUTH_ROOT;
}

static enum status judge(struct grpc_call *call, struct rpc_server *s, struct bytes message, struct rpc_identity *out)
{
    enum auth_rule rule = ((const struct rpc_row *)grpc_call_method(call)->rpc)->auth;
    const struct auth_state *auth = rpc_auth(s);
    enum status status;

    if (!auth->enabled || rule == AUTH_NONE)
        return STATUS_OK;
    status = identify(call, s, out);
    if (status != STATUS_OK)
        return status;
    if (rule == AUTH_ALARM_ACTION)
        rule = rule_of_alarm(message);
    switch (rule) {
    case AUTH_ROOT:
        return auth_check_root(auth, out->who);
    case AUTH_USER:
    case AUTH_KEYS:
    case AUTH_SELF:
        return out->who.revision == 0 ? STATUS_AUTH_USER_EMPTY : STATUS_OK;
    default: /* AUTH_TOKEN: anonymous calls are allowed, invalid tokens are not */
        return STATUS_OK;
    }
}

bool rpc_users_may_lag(const struct rpc_server *s)
{
    return !rpc_reads_now(s) && (rpc_on_io_loop(s) || node_has_leader(s->node));
}

enum status rpc_judge(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    struct rpc_identity id;

    return judge(call, s, message, &id);
}

/* Remembers the identity for the handler, which looks up the caller again. */
static void handle(struct grpc_call *call, struct rpc_server *s, struct bytes message, const struct rpc_identity *id)
{
    const struct rpc_row *row = grpc_call_method(call)->rpc;

    s->admitted.call = id->who.revision == 0 ? NULL : call;
    s->admitted.id = *id;
    row->handle(call, s, message);
    s->admitted.call = NULL; /* another call may reuse the address */
}

/* Lock and Election act as clients, so a rejected caller gets the error that their inner requests would get. */
static void refuse(struct grpc_call *call, enum status status)
{
    static const char clients[] = "v3";

    if (strncmp(grpc_call_method(call)->service, clients, sizeof clients - 1) == 0)
        inner_refuse(call, status);
    else
        rpc_finish(call, status);
}

static void admit_again(struct grpc_call *call, struct rpc_server *s, void *message)
{
    const struct bytes *kept = message;
    struct rpc_identity id = {0};
    enum status status = judge(call, s, *kept, &id);

    if (status == STATUS_OK)
        handle(call, s, *kept, &id);
    else
        refuse(call, status);
}

void rpc_admit(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    struct rpc_identity id = {0};
    enum status status = judge(call, s, message, &id);
    struct bytes *kept;

    if (status == STATUS_OK) {
        handle(call, s, message, &id);
    } else if (rpc_users_may_lag(s)) {
        kept = arena_alloc(grpc_call_arena(call), sizeof *kept);
        *kept = arena_copy(grpc_call_arena(call), message);
        rpc_read(call, s, false, admit_again, kept);
    } else {
        refuse(call, status);
    }
}
