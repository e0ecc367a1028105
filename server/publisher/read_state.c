#include "server/publisher/read_state.h"

#include "base/mem.h"
#include "server/node/node.h"

struct read_state *read_state_new(struct node *node, bool leaderless)
{
    struct read_state *s = mem_alloc(sizeof *s);

    *s = (struct read_state){.view = kv_view_ref(node_view(node)),
                             .auth = auth_state_ref((struct auth_state *)(uintptr_t)node_auth(node)),
                             .header = node_header(node),
                             .reads_now = node_reads_now(node),
                             .has_leader = node_has_leader(node),
                             .stalled = node_is_stalled(node),
                             .leaderless = leaderless};
    atomic_init(&s->refs, 1);
    return s;
}

/* `auth` and `header`, except its leader, change only together with the view. */
bool read_state_is_current(const struct read_state *s, struct node *node, bool leaderless)
{
    return s->view == node_view(node) && s->reads_now == node_reads_now(node) &&
           s->header.leader_id == node_header(node).leader_id && s->stalled == node_is_stalled(node) &&
           s->has_leader == node_has_leader(node) && s->leaderless == leaderless;
}

struct read_state *read_state_ref(struct read_state *s)
{
    if (s != NULL)
        atomic_fetch_add(&s->refs, 1);
    return s;
}

void read_state_unref(struct read_state *s)
{
    if (s == NULL || atomic_fetch_sub(&s->refs, 1) != 1)
        return;
    kv_view_unref(s->view);
    auth_state_unref(s->auth);
    mem_free(s);
}
