#include "cmd/orlopctl/round.h"

struct round round_begin(struct ctl *c)
{
    const struct round r = {
        .kept = c->arena, .client = c->client, .stores = c->stores, .user = c->user, .token = c->token};

    c->arena = (struct arena){0};
    return r;
}

void round_end(struct ctl *c, struct round *r)
{
    if (c->client != r->client || c->stores != r->stores || c->user != r->user || c->token != r->token)
        arena_join(&r->kept, &c->arena);
    arena_deinit(&c->arena);
    c->arena = r->kept;
}
