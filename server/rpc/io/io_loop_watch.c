#include "server/rpc/io/io_loop_watch.h"

#include "base/mem.h"
#include "server/apply/event_history.h"
#include "server/rpc/rpc_private.h"
#include "server/rpc/services/watch_rights.h"

enum {
    SLICE_BYTES = 1024 * 1024, /* history read per loop iteration */
    RETRY_MS = 100,            /* after a failed read */
};

struct passed {
    struct list link;
    struct watch_batch *batch;
    size_t bytes;
};

static struct passed *first_of(const struct list *passed)
{
    return list_empty(passed) ? NULL : LIST_ENTRY(passed->next, struct passed, link);
}

/* --- the main loop ------------------------------------------------------------------------------------------------ */

static void drop_all(struct list *passed)
{
    struct passed *p;

    while ((p = first_of(passed)) != NULL) {
        list_remove(&p->link);
        watch_batch_unref(p->batch);
        mem_free(p);
    }
}

/* Moves the oldest batches to `dropped` until `bytes` more fit. */
static void make_room(struct io_loop_watch *w, size_t bytes, struct list *dropped)
{
    struct passed *p;

    while (w->passed_bytes + bytes > PASSED_BYTES_MAX && (p = first_of(&w->passed)) != NULL) {
        w->passed_bytes -= p->bytes;
        list_remove(&p->link);
        list_add_tail(dropped, &p->link);
    }
}

static void pass(struct watch_follower *f, struct watch_batch *batch)
{
    struct io_loop_watch *w = LIST_ENTRY(f, struct io_loop_watch, follower);
    struct passed *p = mem_alloc(sizeof *p);
    struct list dropped;

    list_init(&dropped);
    atomic_fetch_add_explicit(&batch->refs, 1, memory_order_relaxed);
    *p = (struct passed){.batch = batch, .bytes = batch->storage.cap + batch->count * sizeof *batch->events};
    pthread_mutex_lock(&w->lock);
    make_room(w, p->bytes, &dropped);
    w->passed_bytes += p->bytes;
    list_add_tail(&w->passed, &p->link);
    pthread_mutex_unlock(&w->lock);
    drop_all(&dropped);
}

/* Publishes before the main loop notifies its own watchers, which may be thousands. */
static void begin(struct watch_follower *f)
{
    struct publisher *p = LIST_ENTRY(f, struct io_loop_watch, follower)->publisher;

    if (p->source.publish_now != NULL)
        p->source.publish_now(p->source.ctx);
}

bool io_loop_watch_listens(const struct io_loop_watch *w)
{
    return __atomic_load_n(&w->follower.stats.streams, __ATOMIC_RELAXED) > 0;
}

/* --- the hub's store ------------------------------------------------------------------------------------------------ */

static int64_t source_revision(void *ctx)
{
    return ((struct rpc_server *)ctx)->io_loop.watch.rev;
}

static int64_t source_compact_rev(void *ctx)
{
    return ((struct rpc_server *)ctx)->io_loop.watch.compact_rev;
}

static void *source_view(void *ctx)
{
    return rpc_view(ctx);
}

/* --- the I/O loop ------------------------------------------------------------------------------------------------- */

/* Takes the batches up to the revision of the loop's read_state. Later ones stay queued. */
static void take_passed(struct io_loop_watch *w, struct list *out)
{
    struct passed *p;

    pthread_mutex_lock(&w->lock);
    while ((p = first_of(&w->passed)) != NULL && p->batch->last_rev <= w->rev) {
        w->passed_bytes -= p->bytes;
        list_remove(&p->link);
        list_add_tail(out, &p->link);
    }
    pthread_mutex_unlock(&w->lock);
}

static void tell_events(struct io_loop_watch *w)
{
    struct list passed;

    list_init(&passed);
    take_passed(w, &passed);
    LIST_EACH(it, &passed)
        watch_hub_notify(w->hub, LIST_ENTRY(it, struct passed, link)->batch);
    watch_hub_advance(w->hub); /* covers dropped batches */
    drop_all(&passed);
}

void io_loop_watch_look(struct rpc_server *s)
{
    struct io_loop_watch *w = &s->io_loop.watch;
    const struct read_state *read_state = s->io_loop.read_state;

    if (read_state == NULL || w->told == s->io_loop.read_state_number || list_empty(&s->watches))
        return;
    w->told = s->io_loop.read_state_number;
    w->rev = kv_view_revision(read_state->view);
    w->compact_rev = kv_view_compact_rev(read_state->view);
    watch_hub_set_term(w->hub, read_state->header.raft_term);
    watch_hub_set_leader(w->hub, read_state->header.leader_id);
    watch_rights_turn(s); /* first, so that no event follows a revoked permission */
    tell_events(w);
}

/* The last stream has closed: drops the queued batches. */
static void stop_listening(struct io_loop_watch *w)
{
    struct list dropped;

    list_init(&dropped);
    pthread_mutex_lock(&w->lock);
    make_room(w, PASSED_BYTES_MAX + 1, &dropped);
    pthread_mutex_unlock(&w->lock);
    drop_all(&dropped);
}

bool io_loop_watch_turn(struct rpc_server *s, bool *asks)
{
    struct io_loop_watch *w = &s->io_loop.watch;
    uint64_t now_ms = rpc_server_now_ms(s);
    bool listened = w->listens, wanted = w->wants, more;

    *asks = false;
    w->listens = !list_empty(&s->watches);
    if (!w->listens && !listened)
        return false;
    if (now_ms >= w->tick_ms)
        watch_hub_tick(w->hub, now_ms, &w->tick_ms);
    more = watch_hub_behind(w->hub) && watch_hub_step(w->hub, now_ms, SLICE_BYTES);
    w->retry_ms = !more && watch_hub_behind(w->hub) ? now_ms + RETRY_MS : UINT64_MAX;
    watch_follower_note(&w->follower, w->hub);
    w->wants = w->follower.demand > 0;
    *asks = w->wants && !wanted;
    if (!w->listens)
        stop_listening(w);
    return more || !listened; /* look again: a state published before the main loop saw the stream woke no loop */
}

uint64_t io_loop_watch_deadline_ms(const struct io_loop_watch *w)
{
    if (!w->listens)
        return UINT64_MAX;
    return w->tick_ms < w->retry_ms ? w->tick_ms : w->retry_ms;
}

/* --- open and close ----------------------------------------------------------------------------------------------- */

void io_loop_watch_open(struct io_loop_watch *w, struct rpc_server *s, struct watch_hub *main_hub)
{
    const struct watch_source source = {source_revision, source_compact_rev, source_view, &event_history, s};

    *w = (struct io_loop_watch){
        .publisher = s->o.publisher, .follower = {.notify = pass, .begin = begin}, .compact_rev = -1};
    pthread_mutex_init(&w->lock, NULL);
    list_init(&w->passed);
    w->hub = watch_hub_new_beside(main_hub, &source, &w->follower);
}

void io_loop_watch_end(struct io_loop_watch *w)
{
    if (w->hub != NULL)
        watch_follower_end(&w->follower);
}

void io_loop_watch_close(struct io_loop_watch *w)
{
    if (w->hub == NULL)
        return;
    drop_all(&w->passed);
    watch_hub_free(w->hub);
    pthread_mutex_destroy(&w->lock);
}
