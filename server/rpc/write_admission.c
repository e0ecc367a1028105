/* write_admission -- rejects a write that would need too much memory, before it is proposed (server/apply/write_estimate.h).
 *
 * For nearly every write an upper bound from the size of the store is enough. For the others a pool thread reads the keys first.
 *
 * The expiry of a lease deletes all its keys and cannot be rejected, so the puts on a lease are limited instead. A lease is checked
 * whenever its hash bucket has grown by 1/LEASE_STEPS of the limit, and on every put that grows it once it was found
 * full. A check reads all keys of the lease, so that verdict is reused until the lease loses a key, for up to VERDICT_MS. */
#include "base/mem.h"
#include "base/min.h"
#include "server/apply/write_estimate.h"
#include "server/rpc/caller.h"

enum { LEASE_STEPS = 16 };   /* in write_bytes_max */
enum { EPOCH_NONE = 1 };     /* of a verdict that is not reused */
enum { VERDICT_MS = 10000 }; /* smaller values, and fewer leases, make room too */

struct estimated_lease {
    struct write_estimate_part part; /* .added_bytes: how much all puts of the write grow it */
    uint64_t epoch;                  /* of the view that is read */
    uint64_t own_bytes;              /* what the keys of the write take on it, without any other */
    bool is_full;
};

struct admission {
    struct rpc_server *server;
    struct arena arena;
    struct key_write write; /* without what is decoded */
    struct write_turn turn;
    struct buf parts; /* struct write_estimate_part */
    struct u64_map by_lease;
    struct buf leases; /* pointers to struct estimated_lease, which are in the arena */
    uint64_t bytes, bytes_max;
};

static void walk(const struct key_write *w, const struct write_estimate_walk *by)
{
    if (w->kind == REQUEST_TXN)
        write_estimate_walk_txn(by, (const Etcdserverpb__TxnRequest *)w->decoded);
    else if (w->kind == REQUEST_PUT)
        write_estimate_walk_put(by, (const Etcdserverpb__PutRequest *)w->decoded);
    else
        write_estimate_walk_delete(by, (const Etcdserverpb__DeleteRangeRequest *)w->decoded);
}

/* Leases take half of their memory from this share. */
static uint64_t write_bytes_max(const struct rpc_server *s)
{
    return s->o.write_bytes_max - node_lease_bytes(s->node) / 2;
}

static uint64_t *bucket_of(struct rpc_server *s, int64_t lease)
{
    return &s->leases.added[kv_lease_bucket(lease)];
}

static bool was_full(const struct rpc_server *s, int64_t lease)
{
    return u64_map_get_number(&s->leases.full, (uint64_t)lease) != 0;
}

static bool lease_is_due(struct rpc_server *s, int64_t lease)
{
    return *bucket_of(s, lease) > s->o.write_bytes_max / LEASE_STEPS || was_full(s, lease);
}

/* Grows with time, and whenever the lease loses a key. EPOCH_NONE: the view does not show the last such loss yet. */
static uint64_t epoch_of(struct rpc_server *s, int64_t lease)
{
    const int64_t detached_rev = kv_lease_detached_rev(rpc_view(s), lease);

    if (detached_rev > kv_view_revision(rpc_view(s)))
        return EPOCH_NONE;
    return EPOCH_NONE + 1 + (uint64_t)detached_rev + node_now_ms(s->node) / VERDICT_MS;
}

static bool wants_prev_events(struct rpc_server *s)
{
    return watch_hub_demand(node_watch_hub(s->node)) == WATCH_EVENTS_WITH_PREV;
}

/* --- the upper bound ---------------------------------------------------------------------------------------------- */

struct bound {
    struct rpc_server *server;
    uint64_t bytes, leased_bytes;
    bool lease_is_due;
};

static void add_bound(void *ctx, const struct write_estimate_part *p)
{
    struct bound *const g = ctx;

    if (p->lease == 0) {
        g->bytes += write_estimate_bound(rpc_view(g->server), p, g->server->o.request_bytes_max);
        return;
    }
    g->leased_bytes += p->added_bytes;
    *bucket_of(g->server, p->lease) += p->added_bytes;
    g->lease_is_due = g->lease_is_due || lease_is_due(g->server, p->lease);
}

bool write_admission_is_small(struct rpc_server *s, const struct key_write *w)
{
    struct bound g = {.server = s};

    walk(w, &(struct write_estimate_walk){.prev_events = wants_prev_events(s), .each = add_bound, .ctx = &g});
    /* This bounds the keys in flight, which no estimate includes. */
    write_turn_charge(s, w->turn, clamp_size(g.leased_bytes));
    return g.bytes <= write_bytes_max(s) && !g.lease_is_due;
}

/* --- key by key ------------------------------------------------------------------------------------------------ */

static void keep_lease(struct admission *const w, const struct write_estimate_part *p)
{
    struct estimated_lease *l = u64_map_get(&w->by_lease, (uint64_t)p->lease);
    uint64_t growth;

    if (!lease_is_due(w->server, p->lease))
        return;
    growth = write_estimate_growth(rpc_view(w->server), p);
    if (l != NULL) {
        l->part.added_bytes += growth;
        l->own_bytes += p->added_bytes;
    } else if (growth > 0 || !was_full(w->server, p->lease)) {
        l = arena_zalloc(&w->arena, sizeof *l);
        l->part = *p;
        l->part.range = (struct kv_range){0};
        l->part.added_bytes = growth;
        l->own_bytes = p->added_bytes;
        l->epoch = epoch_of(w->server, p->lease);
        u64_map_set(&w->by_lease, (uint64_t)p->lease, l);
        buf_append(&w->leases, &l, sizeof(void *));
    }
}

static void keep_part(void *ctx, const struct write_estimate_part *p)
{
    struct admission *const w = ctx;
    struct write_estimate_part kept = *p;

    if (p->lease != 0) {
        keep_lease(w, p);
        return;
    }
    kept.range = (struct kv_range){arena_copy(&w->arena, p->range.key), arena_copy(&w->arena, p->range.end)};
    buf_append(&w->parts, &kept, sizeof kept);
}

static struct estimated_lease *lease_at(const struct admission *w, size_t i)
{
    return ((struct estimated_lease *const *)(const void *)w->leases.data)[i];
}

static void read_parts(struct rpc_offload *o)
{
    struct admission *const w = o->ctx;
    struct write_estimate_part p;

    for (size_t at = 0; at < w->parts.len && o->err == OK; at += sizeof p) {
        memcpy(&p, w->parts.data + at, sizeof p);
        o->err = write_estimate_add(o->view, &p, w->bytes_max, &w->bytes);
    }
    for (size_t i = 0; i < w->by_lease.count && o->err == OK; i++) {
        struct estimated_lease *const l = lease_at(w, i);
        uint64_t bytes = l->part.added_bytes;

        o->err = write_estimate_add(o->view, &l->part, w->bytes_max, &bytes);
        l->is_full = bytes > w->bytes_max;
    }
}

/* True: the write grows a lease that is full. */
static bool note_leases(struct rpc_server *s, const struct admission *w)
{
    bool any = false;

    for (size_t i = 0; i < w->by_lease.count; i++) {
        const struct estimated_lease *const l = lease_at(w, i);
        const bool for_all = l->part.added_bytes <= w->bytes_max / LEASE_STEPS; /* else a smaller put may fit */

        if (l->is_full)
            u64_map_set_number(&s->leases.full, (uint64_t)l->part.lease, for_all ? l->epoch : EPOCH_NONE);
        else
            u64_map_remove_number(&s->leases.full, (uint64_t)l->part.lease);
        any = any || (l->is_full && l->part.added_bytes > 0);
    }
    return any;
}

static bool has_full_lease(const struct admission *w)
{
    for (size_t i = 0; i < w->by_lease.count; i++) {
        const struct estimated_lease *const l = lease_at(w, i);

        if (l->epoch != EPOCH_NONE && u64_map_get_number(&w->server->leases.full, (uint64_t)l->part.lease) == l->epoch)
            return true;
    }
    return false;
}

/* The lease is not to blame then, and the member is not overloaded. */
static bool fits_no_lease(const struct admission *w)
{
    for (size_t i = 0; i < w->by_lease.count; i++) {
        const struct estimated_lease *const l = lease_at(w, i);

        if (l->is_full && l->part.added_bytes > 0 && l->own_bytes > w->bytes_max)
            return true;
    }
    return false;
}

static void judge(struct rpc_offload *o)
{
    struct admission *const w = o->ctx;

    if (fits_no_lease(w))
        grpc_call_finish(
            o->call, GRPC_RESOURCE_EXHAUSTED,
            "orlop: this write needs more memory than this member has for one, because its keys have a TTL or "
            "lease and must expire together; write less data with it, or raise --memory-budget");
    else if (note_leases(o->server, w))
        rpc_finish(o->call, STATUS_LEASE_TOO_LARGE);
    else if (w->bytes > w->bytes_max)
        rpc_finish(o->call, STATUS_WRITE_TOO_LARGE);
    else
        rpc_propose_write(o->call, o->server, w->write.kind, w->write.message, w->write.cost, &w->turn);
}

/* Charged apart from the call, which it outlives if the client cancels. */
static int64_t held_bytes(const struct admission *const w)
{
    return (int64_t)(sizeof *w + w->arena.bytes + w->parts.len);
}

static void admission_free(void *ctx)
{
    struct admission *const w = ctx;

    memory_charge(&w->server->writes.memory, -held_bytes(w));
    write_turn_release(w->server, &w->turn);
    arena_deinit(&w->arena);
    buf_deinit(&w->parts);
    buf_deinit(&w->leases);
    u64_map_deinit(&w->by_lease);
    mem_free(w);
}

void write_admission_check_and_propose(struct grpc_call *call, struct rpc_server *s, const struct key_write *write)
{
    struct write_estimate_walk by = {.prev_events = wants_prev_events(s), .each = keep_part};
    struct admission *w;

    /* The normal path reports these errors. */
    if (write->message.len > s->o.request_bytes_max || rpc_user(call, s, &by.user) != STATUS_OK) {
        rpc_propose_write(call, s, write->kind, write->message, write->cost, write->turn);
        return;
    }
    by.ctx = w = mem_zalloc(sizeof *w);
    w->server = s;
    w->write =
        (struct key_write){.kind = write->kind, .message = arena_copy(&w->arena, write->message), .cost = write->cost};
    w->turn = write_turn_move(write->turn);
    w->bytes_max = write_bytes_max(s);
    walk(write, &by);
    for (size_t i = 0; i < w->by_lease.count; i++)
        *bucket_of(s, lease_at(w, i)->part.lease) = 0;
    memory_charge(&s->writes.memory, held_bytes(w));
    if (has_full_lease(w)) {
        admission_free(w);
        rpc_finish(call, STATUS_LEASE_TOO_LARGE);
        return;
    }
    rpc_offload(
        call, s,
        &(struct rpc_offload){
            .work = read_parts, .answer = judge, .view = kv_view_ref(rpc_view(s)), .ctx = w, .free = admission_free});
}
