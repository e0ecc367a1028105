/* The auth state of the newest view, and the tokens of logged-in users. */
#include "server/auth/auth_tokens.h"
#include "server/node/node_private.h"

struct users {
    struct auth_state *state;
    struct auth_tokens tokens;
};

static struct users *users_of(const struct node *n)
{
    return n->parts[PART_USERS];
}

const struct auth_state *node_auth(const struct node *n)
{
    return users_of(n)->state;
}

struct auth_tokens *node_tokens(struct node *n)
{
    return &users_of(n)->tokens;
}

struct bytes node_token_user(struct node *n, struct bytes token)
{
    /* Reads the clock, because the node's last event may be long ago. */
    return auth_tokens_find(node_tokens(n), token, node_auth(n), node_fresh_ms(n));
}

/* --- the part ---------------------------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    users_of(n)->state = auth_state_ref(first->auth);
    auth_tokens_init(&users_of(n)->tokens, n->o.token_ttl_ms);
}

static void applied(struct node *n, const struct applied_run *run)
{
    struct users *u = users_of(n);

    /* Until it is ready, the member replays its WAL or catches up. Those logins are of any age, and their tokens may
     * have expired. */
    for (size_t i = 0; i < run->token_count && n->life >= LIFE_READY; i++) {
        const struct issued_token *t = &run->tokens[i];
        auth_tokens_add(&u->tokens, t->letters, t->index, t->user, t->auth_revision, n->now_ms);
    }
    if (run->auth == NULL)
        return;
    auth_state_unref(u->state);
    u->state = auth_state_ref(run->auth);
    if (n->o.users_changed != NULL)
        n->o.users_changed(n->o.ctx);
}

static void deinit(struct node *n)
{
    auth_tokens_deinit(&users_of(n)->tokens);
    auth_state_unref(users_of(n)->state);
}

const struct node_part node_users_part = {
    .bytes = sizeof(struct users),
    .init = init,
    .applied = applied,
    .deinit = deinit,
};
