#include "server/shared_view.h"

#include <assert.h>
#include <sched.h>
#include <time.h>

#include "server/node/node.h"
#include "storage/kv/kv_cache.h"

enum {
    CLEAR_PAUSE_NS = 100 * 1000,
    READER = 1, /* of readers_known */
    KNOWN_BITS = 16,
    KNOWN = 1 << KNOWN_BITS,
};

void shared_view_init(struct shared_view *s)
{
    *s = (struct shared_view){0};
    pthread_mutex_init(&s->lock, NULL);
}

void shared_view_deinit(struct shared_view *s)
{
    assert(s->view == NULL);
    pthread_mutex_destroy(&s->lock);
}

/* --- the member ------------------------------------------------------------------------------------------------------- */

/* A number is stored with release and loaded with acquire: whoever has read a new one finds `turn`
 * changed. */
static void set_number(_Atomic uint64_t *to, uint64_t value)
{
    atomic_store_explicit(to, value, memory_order_release);
}

void shared_view_set(struct shared_view *s, struct node *node)
{
    struct wire_header header = node == NULL ? (struct wire_header){0} : node_header(node);
    struct kv_view *view = node == NULL ? NULL : node_view(node), *old;
    uint64_t turn;

    pthread_mutex_lock(&s->lock);
    old = s->view;
    s->view = view == NULL ? NULL : kv_view_ref(view);
    s->node = node;
    turn = atomic_load_explicit(&s->turn, memory_order_relaxed);
    set_number(&s->turn, turn + 1);
    set_number(&s->cluster_id, header.cluster_id);
    set_number(&s->member_id, header.member_id);
    set_number(&s->revision, (uint64_t)header.revision);
    set_number(&s->raft_term, header.raft_term);
    set_number(&s->asks, node != NULL && node_auth(node)->enabled);
    atomic_store_explicit(&s->cache, view == NULL ? NULL : kv_view_cache(view), memory_order_release);
    atomic_store(&s->turn, turn + 2);
    pthread_mutex_unlock(&s->lock);
    kv_view_unref(old);
}

/* Who has come before the view went has said so in `readers`, and who comes later finds none. */
void shared_view_clear(struct shared_view *s)
{
    shared_view_set(s, NULL);
    for (size_t i = 0; i < SHARED_VIEW_PLACES; i++)
        while (atomic_load(&s->places[i].readers_known) % KNOWN > 0)
            nanosleep(&(struct timespec){.tv_nsec = CLEAR_PAUSE_NS}, NULL);
}

struct shared_view_gets shared_view_gets(const struct shared_view *s)
{
    struct shared_view_gets sum = {0};

    for (size_t i = 0; i < SHARED_VIEW_PLACES; i++) {
        sum.known += atomic_load_explicit(&s->places[i].readers_known, memory_order_relaxed) >> KNOWN_BITS;
        sum.looked_up += atomic_load_explicit(&s->places[i].looked_up, memory_order_relaxed);
    }
    return sum;
}

/* --- readers ---------------------------------------------------------------------------------------------------------- */

static uint64_t number(const _Atomic uint64_t *from)
{
    return atomic_load_explicit(from, memory_order_acquire);
}

static bool is_for(const struct shared_view *s, bool by_master)
{
    return by_master || number(&s->asks) == 0;
}

/* NULL: there is no view for whoever asks, or it is just being changed. */
static struct kv_cache *read_numbers(const struct shared_view *s, bool by_master, struct wire_header *header)
{
    uint64_t turn = atomic_load(&s->turn);
    struct kv_cache *cache;
    bool may;

    *header = (struct wire_header){number(&s->cluster_id), number(&s->member_id), (int64_t)number(&s->revision),
                                   number(&s->raft_term)};
    may = is_for(s, by_master);
    cache = atomic_load_explicit(&s->cache, memory_order_acquire);
    return may && turn % 2 == 0 && atomic_load(&s->turn) == turn ? cache : NULL;
}

static err_t look_up(struct shared_view *s, bool by_master, struct bytes key, int64_t rev, struct arena *arena,
                     struct wire_header *header, struct kv_pair *out)
{
    struct kv_view *view;
    struct node *node;
    uint64_t started_ns;
    err_t err;

    pthread_mutex_lock(&s->lock);
    view = s->view == NULL || !is_for(s, by_master) ? NULL : kv_view_ref(s->view);
    node = s->node;
    (void)read_numbers(s, by_master, header);
    pthread_mutex_unlock(&s->lock);
    if (view == NULL)
        return ERR_BUSY;
    started_ns = node_clock_ns(node);
    err = kv_view_get(view, key, rev, arena, out);
    if (err == OK || err == ERR_NOT_FOUND)
        node_note_range(node, started_ns, true, true);
    kv_view_unref(view);
    return err;
}

err_t shared_view_get(struct shared_view *s, bool by_master, struct bytes key, int64_t rev, struct arena *arena,
                      struct wire_header *header, struct kv_pair *out)
{
    size_t place = (unsigned)sched_getcpu() % SHARED_VIEW_PLACES;
    struct kv_cache *cache;
    err_t err;

    atomic_fetch_add(&s->places[place].readers_known, READER);
    cache = read_numbers(s, by_master, header);
    if (rev <= 0 && cache != NULL && kv_cache_get(cache, key, header->revision, arena, out)) {
        atomic_fetch_add(&s->places[place].readers_known, KNOWN - READER);
        return OK;
    }
    err = look_up(s, by_master, key, rev, arena, header, out);
    if (err == OK || err == ERR_NOT_FOUND)
        atomic_fetch_add_explicit(&s->places[place].looked_up, 1, memory_order_relaxed);
    atomic_fetch_sub(&s->places[place].readers_known, READER);
    return err;
}
