#include "server/publisher/publisher.h"

#include <assert.h>
#include <sched.h>
#include <time.h>

#include "server/node/node.h"
#include "storage/kv/kv_cache.h"

enum {
    DETACH_POLL_NS = 100 * 1000,
    /* The units of readers_and_hits. */
    READER = 1,
    HIT_SHIFT = 16,
    HIT = 1 << HIT_SHIFT,
};

void publisher_init(struct publisher *p)
{
    *p = (struct publisher){0};
    pthread_mutex_init(&p->lock, NULL);
    kept_views_init(&p->kept);
}

void publisher_deinit(struct publisher *p)
{
    assert(p->newest == NULL);
    kept_views_deinit(&p->kept);
    pthread_mutex_destroy(&p->lock);
}

/* --- the seqlock -------------------------------------------------------------------------------------------------- */

/* Fields are stored with release and loaded with acquire, so a reader that saw a new field also sees the changed sequence. */
static void store_field(_Atomic uint64_t *field, uint64_t value)
{
    atomic_store_explicit(field, value, memory_order_release);
}

static uint64_t load_field(const _Atomic uint64_t *field)
{
    return atomic_load_explicit(field, memory_order_acquire);
}

static void seqlock_write(struct publisher *p, const struct read_state *s)
{
    const struct wire_header header = s == NULL ? (struct wire_header){0} : s->header;
    const uint64_t sequence = atomic_load_explicit(&p->sequence, memory_order_relaxed);

    store_field(&p->sequence, sequence + 1);
    store_field(&p->cluster_id, header.cluster_id);
    store_field(&p->member_id, header.member_id);
    store_field(&p->revision, (uint64_t)header.revision);
    store_field(&p->raft_term, header.raft_term);
    store_field(&p->leader_id, header.leader_id);
    store_field(&p->auth_enabled, s != NULL && s->auth->enabled);
    atomic_store_explicit(&p->cache, s != NULL && s->reads_now ? kv_view_cache(s->view) : NULL, memory_order_release);
    atomic_store(&p->sequence, sequence + 2);
}

/* NULL: this caller may not use the cache, or a write is in progress. There is no retry: the slow path takes the mutex. */
static struct kv_cache *seqlock_read(const struct publisher *p, bool as_root, struct wire_header *header)
{
    const uint64_t sequence = atomic_load(&p->sequence);
    struct kv_cache *cache;
    bool allowed;

    *header =
        (struct wire_header){load_field(&p->cluster_id), load_field(&p->member_id), (int64_t)load_field(&p->revision),
                             load_field(&p->raft_term), load_field(&p->leader_id)};
    allowed = as_root || load_field(&p->auth_enabled) == 0;
    cache = atomic_load_explicit(&p->cache, memory_order_acquire);
    return allowed && sequence % 2 == 0 && atomic_load(&p->sequence) == sequence ? cache : NULL;
}

/* --- the main loop ------------------------------------------------------------------------------------------------ */

static void replace(struct publisher *p, struct read_state *next)
{
    struct read_state *const previous = p->newest;

    pthread_mutex_lock(&p->lock);
    p->newest = next;
    seqlock_write(p, next);
    pthread_mutex_unlock(&p->lock);
    read_state_unref(previous);
}

void publisher_attach(struct publisher *p, const struct publisher_source *source)
{
    assert(p->newest == NULL);
    p->source = *source;
}

/* A get that found the old state had counted itself in its slot before. A later one finds no state. */
void publisher_detach(struct publisher *p)
{
    replace(p, NULL);
    for (size_t i = 0; i < PUBLISHER_SLOTS; i++)
        while (atomic_load(&p->slots[i].readers_and_hits) % HIT > 0)
            nanosleep(&(struct timespec){.tv_nsec = DETACH_POLL_NS}, NULL);
    kept_views_drop_before(&p->kept, INT64_MAX);
    p->source = (struct publisher_source){0};
}

static void limit_kept_views(struct publisher *p, struct node *node)
{
    kept_views_drop_stalled(&p->kept, node_clock_ns(node));
    if (node_disk(node).level >= DISK_FULL)
        kept_views_drop_before(&p->kept, kv_view_compact_rev(node_view(node)));
}

/* The main loop is the only writer of `newest`, so it reads the pointer without the mutex. */
bool publisher_update(struct publisher *p, bool stopping)
{
    struct node *const node = p->source.node;
    const bool serves = node != NULL && !stopping && node_is_ready(node) && !node_is_learner(node);
    const bool leaderless = serves && node_leaderless_ms(node) > p->source.leaderless_ms;

    if (node != NULL && p->kept.count > 0)
        limit_kept_views(p, node);
    if (p->newest == NULL ? !serves : serves && read_state_is_current(p->newest, node, leaderless))
        return false;
    replace(p, serves ? read_state_new(node, leaderless) : NULL);
    return true;
}

/* --- readers ------------------------------------------------------------------------------------------------------ */

void publisher_refresh(struct publisher *p, struct read_state **held, uint64_t *sequence)
{
    struct read_state *const previous = *held;

    if (previous != NULL && atomic_load(&p->sequence) == *sequence)
        return;
    pthread_mutex_lock(&p->lock);
    *held = read_state_ref(p->newest);
    *sequence = atomic_load(&p->sequence);
    pthread_mutex_unlock(&p->lock);
    read_state_unref(previous);
}

/* A reference to the newest state. NULL: the caller cannot read it without the main loop. */
static struct read_state *take_readable(struct publisher *p, bool as_root)
{
    struct read_state *s;

    pthread_mutex_lock(&p->lock);
    s = read_state_ref(p->newest);
    pthread_mutex_unlock(&p->lock);
    if (s != NULL && s->reads_now && (as_root || !s->auth->enabled))
        return s;
    read_state_unref(s);
    return NULL;
}

/* The slow path of publisher_get(). */
static err_t look_up(struct publisher *p, bool as_root, struct bytes key, int64_t rev, struct arena *arena,
                     struct wire_header *header, struct kv_pair *out)
{
    struct read_state *const s = take_readable(p, as_root);
    err_t err = ERR_BUSY;

    if (s != NULL) {
        const uint64_t started_ns = node_clock_ns(p->source.node);

        *header = s->header;
        err = kv_view_get(s->view, key, rev, arena, out);
        if (err == OK || err == ERR_NOT_FOUND)
            node_note_range(p->source.node, started_ns, true, true);
    }
    read_state_unref(s);
    return err;
}

err_t publisher_get(struct publisher *p, bool as_root, struct bytes key, int64_t rev, struct arena *arena,
                    struct wire_header *header, struct kv_pair *out)
{
    const size_t slot = (unsigned)sched_getcpu() % PUBLISHER_SLOTS;
    struct kv_cache *cache;
    err_t err;

    atomic_fetch_add(&p->slots[slot].readers_and_hits, READER);
    cache = seqlock_read(p, as_root, header);
    if (rev <= 0 && cache != NULL && kv_cache_get(cache, key, header->revision, arena, out)) {
        atomic_fetch_add(&p->slots[slot].readers_and_hits, HIT - READER);
        return OK;
    }
    err = look_up(p, as_root, key, rev, arena, header, out);
    if (err == OK || err == ERR_NOT_FOUND)
        atomic_fetch_add_explicit(&p->slots[slot].lookups, 1, memory_order_relaxed);
    atomic_fetch_sub(&p->slots[slot].readers_and_hits, READER);
    return err;
}

bool publisher_read_begin(struct publisher *p, bool as_root, struct publisher_read *out)
{
    const size_t slot = (unsigned)sched_getcpu() % PUBLISHER_SLOTS;
    struct read_state *s;

    atomic_fetch_add(&p->slots[slot].readers_and_hits, READER);
    s = take_readable(p, as_root);
    if (s == NULL)
        atomic_fetch_sub(&p->slots[slot].readers_and_hits, READER);
    else
        *out = (struct publisher_read){s, p, slot, node_clock_ns(p->source.node)};
    return s != NULL;
}

bool publisher_read_may_continue(const struct publisher_read *r)
{
    struct publisher *const p = r->publisher;
    bool serves;

    pthread_mutex_lock(&p->lock);
    serves = p->newest != NULL;
    pthread_mutex_unlock(&p->lock);
    return serves;
}

void publisher_read_end(struct publisher_read *r, bool served)
{
    struct publisher *const p = r->publisher;

    if (served) {
        node_note_range(p->source.node, r->started_ns, true, true);
        atomic_fetch_add_explicit(&p->slots[r->slot].lookups, 1, memory_order_relaxed);
    }
    read_state_unref(r->state);
    atomic_fetch_sub(&p->slots[r->slot].readers_and_hits, READER);
}

struct publisher_stats publisher_stats(const struct publisher *p)
{
    struct publisher_stats sum = {0};

    for (size_t i = 0; i < PUBLISHER_SLOTS; i++) {
        sum.cache_hits += atomic_load_explicit(&p->slots[i].readers_and_hits, memory_order_relaxed) >> HIT_SHIFT;
        sum.lookups += atomic_load_explicit(&p->slots[i].lookups, memory_order_relaxed);
    }
    return sum;
}
