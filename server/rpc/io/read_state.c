#include "server/rpc/io/read_state.h"

#include "base/mem.h"

void read_state_unref(struct read_state *s)
{
    if (s == NULL || atomic_fetch_sub(&s->refs, 1) != 1)
        return;
    kv_view_unref(s->view);
    auth_state_unref(s->auth);
    mem_free(s);
}

void published_init(struct published *p)
{
    *p = (struct published){0};
    pthread_mutex_init(&p->lock, NULL);
}

void published_deinit(struct published *p)
{
    read_state_unref(p->newest);
    pthread_mutex_destroy(&p->lock);
}

static struct read_state *show(struct node *node, bool forsaken)
{
    struct read_state *s = mem_alloc(sizeof *s);

    *s = (struct read_state){.view = kv_view_ref(node_view(node)),
                             .auth = auth_state_ref((struct auth_state *)(uintptr_t)node_auth(node)),
                             .header = node_header(node),
                             .reads_now = node_reads_now(node),
                             .has_leader = node_has_leader(node),
                             .forsaken = forsaken};
    atomic_init(&s->refs, 1);
    return s;
}

void published_set(struct published *p, struct node *node, bool forsaken)
{
    struct read_state *next = node == NULL ? NULL : show(node, forsaken), *last;

    pthread_mutex_lock(&p->lock);
    last = p->newest;
    p->newest = next;
    atomic_fetch_add(&p->number, 1);
    atomic_store(&p->behind, false);
    pthread_mutex_unlock(&p->lock);
    read_state_unref(last);
}

void published_look(struct published *p, struct read_state **held, uint64_t *number)
{
    struct read_state *last = *held;

    if (last != NULL && atomic_load(&p->number) == *number)
        return;
    pthread_mutex_lock(&p->lock);
    *held = p->newest;
    *number = atomic_load(&p->number);
    if (*held != NULL)
        atomic_fetch_add(&(*held)->refs, 1);
    pthread_mutex_unlock(&p->lock);
    read_state_unref(last);
}
