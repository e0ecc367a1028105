/* The auth state of the newest view, the tokens of logged-in users, and whether the other members support
 * authentication. */
#include "server/auth/auth_tokens.h"
#include "server/node/node_private.h"

enum { WAIT_MS = 3000 }; /* for members that have not connected yet; tools wait for 5 s */

struct users {
    struct auth_state *state;
    struct auth_tokens tokens;
    struct list waiting; /* struct node_users_wait, by deadline */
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

/* If authentication is enabled, every member has applied that entry: a member that could not has stopped. */
bool node_members_know_users(const struct node *n)
{
    return node_auth(n)->enabled || node_members_know(n, CAPABILITY_USERS);
}

void node_await_users(struct node *n, struct node_users_wait *w)
{
    w->deadline_ms = n->now_ms + WAIT_MS;
    list_add_tail(&users_of(n)->waiting, &w->link);
}

void node_users_forget(struct node_users_wait *w)
{
    list_remove(&w->link);
}

static struct node_users_wait *first_waiting(const struct node *n)
{
    const struct list *waiting = &users_of(n)->waiting;

    return list_empty(waiting) ? NULL : LIST_ENTRY(waiting->next, struct node_users_wait, link);
}

/* --- the part ---------------------------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    users_of(n)->state = auth_state_ref(first->auth);
    auth_tokens_init(&users_of(n)->tokens, n->o.token_ttl_ms);
    list_init(&users_of(n)->waiting);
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

static void turn(struct node *n)
{
    struct node_users_wait *w = first_waiting(n);
    bool known = w != NULL && node_members_know_users(n);

    for (; w != NULL && (known || n->now_ms >= w->deadline_ms); w = first_waiting(n)) {
        list_remove(&w->link);
        w->done(w, known);
    }
}

static uint64_t deadline_ms(const struct node *n)
{
    const struct node_users_wait *w = first_waiting(n);

    return w == NULL ? UINT64_MAX : w->deadline_ms;
}

static void stop(struct node *n)
{
    for (struct node_users_wait *w = first_waiting(n); w != NULL; w = first_waiting(n)) {
        list_remove(&w->link);
        w->done(w, false);
    }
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
    .turn = turn,
    .timeout = turn,
    .deadline_ms = deadline_ms,
    .stop = stop,
    .deinit = deinit,
};
