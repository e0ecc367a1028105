/* Requests with passwords: logins and new passwords. Passwords are hashed on the thread pool, a few at a time, so that
 * a burst of logins does not slow other requests. No password enters the Raft log or the log output. */
#include <sys/random.h>

#include "base/base64.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "server/auth/auth_change.h"
#include "server/auth/auth_log_name.h"
#include "server/auth/jwt.h"
#include "server/auth/password.h"
#include "server/rpc/services/auth.h"

enum { TOKEN_LETTERS = 16 };

struct secret {                /* one call's data for the thread pool */
    ProtobufCMessage *request; /* in the call's arena: valid only while the call exists */
    char *password;
    unsigned cost;
    char hash[PASSWORD_HASH_SIZE]; /* the result, or the stored hash for a login; "": there is none */
    bool fits;
    char *user;
    uint64_t revision;        /* the auth revision at which the password was checked */
    struct jwt_signer signer; /* .key NULL: no JWT is needed */
    struct buf token;
};

static struct secret *secret_new(const struct rpc_server *s, ProtobufCMessage *request, const char *user,
                                 const char *password)
{
    struct secret *p = mem_zalloc(sizeof *p);

    p->request = request;
    p->password = mem_strdup(password);
    p->user = mem_strdup(user);
    p->cost = s->o.bcrypt_cost;
    return p;
}

static void secret_free(void *ctx)
{
    struct secret *p = ctx;

    password_forget(p->password);
    mem_free(p->user);
    jwt_key_unref(p->signer.key);
    buf_deinit(&p->token);
    mem_free(p);
}

/* --- new passwords ------------------------------------------------------------------------------------------------- */

static void hash_work(struct rpc_offload *o)
{
    struct secret *p = o->ctx;
    o->err = password_hash(p->password, p->cost, p->hash);
}

/* The hash in base64, as a log entry stores it. Allocated in the call's arena. */
static char *hash_text(struct grpc_call *call, const struct secret *p)
{
    struct bytes hash = bytes_str(p->hash);
    char *text = arena_zalloc(grpc_call_arena(call), base64_text_bytes(hash.len) + 1);

    base64_encode(hash, (uint8_t *)text);
    return text;
}

static void hash_password(struct grpc_call *call, struct rpc_server *s, ProtobufCMessage *request, const char *password,
                          void (*answer)(struct rpc_offload *o))
{
    struct rpc_offload o = {.work = hash_work, .answer = answer, .in_turn = true, .free = secret_free};

    if (strlen(password) > PASSWORD_BYTES_MAX) {
        rpc_finish(call, STATUS_AUTH_PASSWORD_TOO_LONG);
        return;
    }
    o.ctx = secret_new(s, request, "", password);
    rpc_offload(call, s, &o);
}

static char no_text[] = "";

static void propose_user(struct grpc_call *call, struct rpc_server *s, Etcdserverpb__AuthUserAddRequest *q, char *hash)
{
    q->password = no_text;
    q->hashedpassword = hash;
    rpc_propose(call, s, REQUEST_AUTH_USER_ADD, pb_encode_arena(&q->base, grpc_call_arena(call)));
}

static void user_hashed(struct rpc_offload *o)
{
    const struct secret *p = o->ctx;
    propose_user(o->call, o->server, (Etcdserverpb__AuthUserAddRequest *)p->request, hash_text(o->call, p));
}

void auth_user_add(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__AuthUserAddRequest *q = (Etcdserverpb__AuthUserAddRequest *)auth_decode(
        call, &etcdserverpb__auth_user_add_request__descriptor, &message);

    if (q == NULL)
        return;
    if (q->options != NULL && q->options->no_password)
        propose_user(call, s, q, no_text);
    else
        hash_password(call, s, &q->base, q->password, user_hashed);
}

static void propose_password(struct grpc_call *call, struct rpc_server *s,
                             Etcdserverpb__AuthUserChangePasswordRequest *q, char *hash)
{
    q->password = no_text;
    q->hashedpassword = hash;
    rpc_propose(call, s, REQUEST_AUTH_USER_CHANGE_PASSWORD, pb_encode_arena(&q->base, grpc_call_arena(call)));
}

static void password_hashed(struct rpc_offload *o)
{
    const struct secret *p = o->ctx;
    propose_password(o->call, o->server, (Etcdserverpb__AuthUserChangePasswordRequest *)p->request,
                     hash_text(o->call, p));
}

/* Older members would apply a hash that is not base64, and others refuse it, so it stays out of the log. */
static void propose_hash(struct grpc_call *call, struct rpc_server *s, Etcdserverpb__AuthUserChangePasswordRequest *q)
{
    ProtobufCBinaryData hash;

    if (auth_decode_hash(bytes_str(q->hashedpassword), grpc_call_arena(call), &hash))
        propose_password(call, s, q, q->hashedpassword);
    else
        rpc_finish(call, STATUS_AUTH_NO_PASSWORD);
}

/* Without a password, the supplied hash is used. Without that too, no password matches from then on. */
void auth_user_change_password(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    Etcdserverpb__AuthUserChangePasswordRequest *q = (Etcdserverpb__AuthUserChangePasswordRequest *)auth_decode(
        call, &etcdserverpb__auth_user_change_password_request__descriptor, &message);

    if (q == NULL)
        return;
    if (q->password[0] == '\0')
        propose_hash(call, s, q);
    else
        hash_password(call, s, &q->base, q->password, password_hashed);
}

/* --- logins ------------------------------------------------------------------------------------------------------- */

static void login_work(struct rpc_offload *o)
{
    struct secret *p = o->ctx;

    p->fits = password_fits(p->password, bytes_str(p->hash), p->cost);
    if (p->fits && p->signer.key != NULL)
        o->err = jwt_sign(&p->signer, p->user, p->revision, clock_unix_s(), &p->token);
}

/* The random part of a simple token. Its number comes from the entry's index. */
static char *random_letters(struct arena *arena)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    char *out = arena_zalloc(arena, TOKEN_LETTERS + 1);
    uint32_t random[TOKEN_LETTERS];

    if (getrandom(random, sizeof random, 0) != sizeof random)
        return NULL;
    for (size_t i = 0; i < TOKEN_LETTERS; i++)
        out[i] = letters[random[i] % (sizeof letters - 1)];
    return out;
}

/* Every member learns the token from the Raft log. The entry carries the auth revision at which the password was
 * checked, so if the password has changed since, no member accepts the token. */
static void propose_login(struct grpc_call *call, struct rpc_server *s, const struct secret *p)
{
    Internalpb__InternalAuthenticateRequest q = INTERNALPB__INTERNAL_AUTHENTICATE_REQUEST__INIT;

    q.name = pb_binary(bytes_str(p->user));
    q.simple_token = random_letters(grpc_call_arena(call));
    if (q.simple_token == NULL)
        rpc_finish(call, STATUS_STORAGE);
    else
        rpc_propose_as(call, s, (struct auth_caller){bytes_str(p->user), p->revision}, REQUEST_AUTHENTICATE,
                       pb_encode_arena(&q.base, grpc_call_arena(call)));
}

static void answer_token(struct grpc_call *call, struct rpc_server *s, struct secret *p)
{
    Etcdserverpb__AuthenticateResponse r = ETCDSERVERPB__AUTHENTICATE_RESPONSE__INIT;

    buf_append_byte(&p->token, '\0');
    r.header = rpc_header(call, s);
    r.token = (char *)p->token.data;
    rpc_reply_pb(call, &r.base);
}

static void login_checked(struct rpc_offload *o)
{
    struct secret *p = o->ctx;
    char name[AUTH_LOG_NAME_BYTES];

    if (!p->fits) {
        log_warn(o->server->o.logger, "login rejected: invalid user name or password",
                 F_STR("user-name", auth_log_name(bytes_str(p->user), name)));
        rpc_finish(o->call, STATUS_AUTH_FAILED);
    } else if (p->signer.key != NULL) {
        answer_token(o->call, o->server, p);
    } else {
        propose_login(o->call, o->server, p);
    }
}

/* Returns the error if the login fails whatever the password is. */
static enum status refuses_login(const struct rpc_server *s, const struct auth_user *u)
{
    if (!node_auth(s->node)->enabled)
        return STATUS_AUTH_OFF;
    if (u != NULL && u->m->options != NULL && u->m->options->no_password)
        return STATUS_AUTH_NO_PASSWORD;
    if (s->o.jwt == NULL)
        return s->o.simple_tokens ? STATUS_OK : STATUS_AUTH_FAILED;
    jwt_refresh(s->o.jwt, node_now_ms(s->node));
    return jwt_signs(s->o.jwt) ? STATUS_OK : STATUS_AUTH_VERIFY_ONLY;
}

static void login(struct grpc_call *call, struct rpc_server *s, void *request)
{
    const Etcdserverpb__AuthenticateRequest *q = request;
    const struct auth_user *u = auth_state_user(node_auth(s->node), bytes_str(q->name));
    struct rpc_offload o = {.work = login_work, .answer = login_checked, .in_turn = true, .free = secret_free};
    enum status status = refuses_login(s, u);
    struct secret *p;

    if (status != STATUS_OK) {
        rpc_finish(call, status);
        return;
    }
    p = secret_new(s, NULL, q->name, q->password);
    p->revision = node_auth(s->node)->revision;
    if (u != NULL) /* without a hash that fits, the check fails, and takes as long */
        (void)bytes_to_str(pb_bytes(u->m->password), p->hash, sizeof p->hash);
    if (s->o.jwt != NULL)
        p->signer = jwt_signer(s->o.jwt);
    o.ctx = p;
    rpc_offload(call, s, &o);
}

void auth_authenticate(struct grpc_call *call, struct rpc_server *s, struct bytes message)
{
    ProtobufCMessage *q = auth_decode(call, &etcdserverpb__authenticate_request__descriptor, &message);

    if (q != NULL)
        rpc_read(call, s, false, login, q);
}
