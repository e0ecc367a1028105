#include "server/rpc/known_caller.h"

#include "base/os/clock.h"
#include "server/rpc/rpc_private.h"

/* Stored in the connection's note. Everything is borrowed from the state that `generation` stands for. */
struct known_caller {
    uint64_t generation; /* 0: nothing is cached */
    struct rpc_identity id;
    struct auth_token *token; /* a simple token, or else: */
    struct jwt_life life;
};
static_assert(sizeof(struct known_caller) <= GRPC_NOTE_BYTES, "a note has room for it");

void known_callers_forget(struct known_callers *k)
{
    auth_state_unref(k->users);
    k->users = NULL;
}

/* NULL: JSON web tokens are in use. */
static struct auth_tokens *simple_tokens(struct rpc_server *s)
{
    if (s->o.jwt != NULL)
        return NULL;
    return rpc_on_io_loop(s) ? &s->io_loop.tokens.known : node_tokens(s->node);
}

static uint64_t generation(struct rpc_server *s, const struct auth_tokens *t)
{
    struct known_callers *k = &s->callers;
    const struct auth_state *users = rpc_auth(s);
    uint64_t tokens = t == NULL ? jwt_generation(s->o.jwt) : t->generation;

    if (users != k->users || tokens != k->tokens) {
        auth_state_unref(k->users);
        *k = (struct known_callers){k->generation + 1, auth_state_ref((struct auth_state *)(uintptr_t)users), tokens};
    }
    return k->generation;
}

static bool lives(struct rpc_server *s, struct auth_tokens *t, const struct known_caller *k)
{
    return t == NULL ? jwt_lives(k->life, clock_unix_s()) : auth_tokens_use(t, k->token, rpc_server_now_ms(s));
}

const struct rpc_identity *known_caller_find(const struct grpc_call *call, struct rpc_server *s)
{
    const struct known_caller *k = grpc_call_token_note(call);
    struct auth_tokens *t;

    if (k == NULL || k->generation == 0)
        return NULL;
    t = simple_tokens(s);
    if (t == NULL)
        jwt_refresh(s->o.jwt, rpc_server_now_ms(s));
    if (k->generation != generation(s, t) || !lives(s, t, k))
        return NULL;
    return &k->id;
}

void known_caller_note(const struct grpc_call *call, struct rpc_server *s, struct bytes token,
                       const struct jwt_claims *claims)
{
    struct known_caller *k = grpc_call_token_note(call);
    struct known_caller fresh = {.id.who = {claims->user, claims->revision}, .life = claims->life};
    struct auth_tokens *t = simple_tokens(s);

    if (k == NULL || auth_check_user(rpc_auth(s), fresh.id.who, &fresh.id.user) != STATUS_OK)
        return;
    fresh.token = t == NULL ? NULL : auth_tokens_get(t, token, rpc_auth(s), rpc_server_now_ms(s));
    if (t != NULL && fresh.token == NULL)
        return;
    fresh.id.who.name = fresh.id.user->item.name;
    fresh.generation = generation(s, t);
    *k = fresh;
}
