#include "server/rpc/io/prefetch.h"

#include <sys/resource.h>

#include "base/mem.h"
#include "server/rpc/rpc_private.h"

enum {
    IN_A_ROW = 16,           /* this many handoffs cost as much as one read from a fast disk */
    OUT_MAX = 256,           /* beyond this the loop reads directly, which is backpressure */
    KEY_BYTES_MAX = 4096,    /* longer keys are not prefetched */
    WRITES_PER_SAMPLE = 256, /* the loop cannot see the stage's disk reads, so it samples */
    DISK_NS_MIN = 50000,     /* a faster get did not use the disk, so skip getrusage() */
};

struct prefetch {
    struct rpc_server *server;
    struct prefetch_get get; /* for a write only .view is set */
    int64_t rev;
    bool read_disk;
    size_t key_len;
    uint8_t key[];
};

static long blocks_of_thread(void)
{
    struct rusage used = {0};

    (void)getrusage(RUSAGE_THREAD, &used); /* cannot fail */
    return used.ru_inblock;
}

static void note_disk(struct rpc_server *s)
{
    s->prefetcher.left = IN_A_ROW;
    atomic_fetch_add_explicit(&node_times(s->node)->disk_fetches, 1, memory_order_relaxed);
}

/* --- one prefetch ------------------------------------------------------------------------------------------------- */

/* NULL: the key is cached or too long, or too many prefetches are in flight. */
static struct prefetch *prefetch_new(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g,
                                     struct bytes key, int64_t rev)
{
    struct prefetch *f;

    if (s->prefetcher.out == OUT_MAX || key.len > KEY_BYTES_MAX ||
        kv_view_has_cached(g->view, key, grpc_call_arena(call)))
        return NULL;
    f = mem_alloc(sizeof *f + key.len);
    *f = (struct prefetch){.server = s, .get = *g, .rev = rev, .key_len = key.len};
    memcpy(f->key, key.data, key.len);
    kv_view_ref(g->view);
    s->prefetcher.out++;
    return f;
}

static void prefetch_run(void *ctx)
{
    struct prefetch *const f = ctx;
    const long before = blocks_of_thread();
    struct arena arena = {0};
    struct kv_pair pair;

    if (f->get.q == NULL)
        kv_view_prefetch_for_write(f->get.view, bytes_of(f->key, f->key_len));
    else
        (void)!kv_view_get(f->get.view, bytes_of(f->key, f->key_len), f->rev, &arena, &pair);
    arena_deinit(&arena);
    f->read_disk = blocks_of_thread() != before;
}

static void prefetch_end(void *ctx)
{
    struct prefetch *const f = ctx;
    struct prefetcher *const all = &f->server->prefetcher;

    all->out--;
    if (f->read_disk)
        note_disk(f->server);
    else if (all->left > 0)
        all->left--;
    kv_view_unref(f->get.view);
    mem_free(f);
}

/* --- gets ----------------------------------------------------------------------------------------------------------- */

static void run_for_get(struct rpc_offload *o)
{
    prefetch_run(o->ctx);
}

static void answer_prefetched(struct rpc_offload *o)
{
    const struct prefetch *const f = o->ctx;

    if (grpc_call_has_response_room(o->call))
        f->get.answer(o->call, o->server, &f->get);
    else
        rpc_read(o->call, o->server, true, f->get.again, f->get.q);
}

static void answer_here(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g)
{
    const long before = s->prefetcher.blocks;

    g->answer(call, s, g);
    if (node_clock_ns(s->node) - g->started_ns < DISK_NS_MIN)
        return;
    s->prefetcher.blocks = blocks_of_thread();
    if (s->prefetcher.blocks != before) /* possibly a list's reads; the prefetches will show */
        s->prefetcher.left = IN_A_ROW;
}

void prefetch_for_get(struct grpc_call *call, struct rpc_server *s, const struct prefetch_get *g)
{
    struct prefetch *const f =
        s->prefetcher.left == 0 ? NULL : prefetch_new(call, s, g, pb_bytes(g->q->key), g->q->revision);

    if (f == NULL)
        answer_here(call, s, g);
    else
        rpc_offload(
            call, s,
            &(struct rpc_offload){.work = run_for_get, .answer = answer_prefetched, .ctx = f, .free = prefetch_end});
}

/* --- writes --------------------------------------------------------------------------------------------------------- */

void prefetch_for_write(struct grpc_call *call, struct rpc_server *s, struct bytes key)
{
    struct prefetch *f;

    if (s->prefetcher.left == 0 && ++s->prefetcher.writes % WRITES_PER_SAMPLE != 0)
        return;
    f = prefetch_new(call, s, &(struct prefetch_get){.view = rpc_view(s)}, key, 0);
    if (f != NULL)
        runtime_offload(s->o.runtime, prefetch_run, prefetch_end, f);
}
