/* The queue of locks and elections, on a fake node that applies an entry when the test says so. It tests what happens
 * to the key of a caller that cancels at the worst moment. tests/etcd/conformance covers the services' responses. */
#include "server/rpc/caller.h"
#include "server/rpc/locks/dropped_locks.h"
#include "server/rpc/locks/lock_waiters.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/apply/applier.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(lock_waiters, .fini = leak_check);

enum { MEMBER = 0x10, ENTRIES_MAX = 32 };

struct grpc_call {
    struct arena arena;
    struct rpc_job *job;
    bool finished;
    enum grpc_code code;
    char text[160];
};

struct entry {
    struct node_request *request; /* NULL: no request waits for it */
    uint64_t id;
    struct raft_block *block;
};

struct node {
    struct kv_backend *backend;
    struct kv_store *store;
    struct applier *applier;
    struct applied_run *first;
    struct kv_view *view;
    struct watch_hub *hub;
    struct lessor lessor;
    struct entry entries[ENTRIES_MAX];
    size_t proposed, applied;
    bool stopped;
};

struct world {
    struct node node;
    struct rpc_server server;
    struct dropped_locks dropped;
};

/* --- the fakes -------------------------------------------------------------------------------- */

struct arena *grpc_call_arena(struct grpc_call *c)
{
    return &c->arena;
}

bool grpc_call_finished(const struct grpc_call *c)
{
    return c->finished;
}

void grpc_call_finish(struct grpc_call *c, enum grpc_code code, const char *text)
{
    cr_assert_not(c->finished);
    c->finished = true;
    c->code = code;
    snprintf(c->text, sizeof c->text, "%s", text);
}

void grpc_call_fail(struct grpc_call *c, enum grpc_code code, enum status cause)
{
    grpc_call_finish(c, code, status_text(cause));
}

void rpc_job_start(struct rpc_server *s, struct grpc_call *c, struct rpc_job *job)
{
    job->call = c;
    c->job = job;
    list_add_tail(&s->jobs, &job->link);
}

bool write_quota_allows_put(struct grpc_call *call, struct rpc_server *s, struct bytes key, struct bytes value)
{
    (void)call, (void)s, (void)key, (void)value;
    return true;
}

void rpc_await_changes(struct grpc_call *call, struct rpc_waiter *w)
{
    w->call = call;
    list_init(&w->link);
}

Etcdserverpb__ResponseHeader *rpc_header(struct grpc_call *c, struct rpc_server *s)
{
    Etcdserverpb__ResponseHeader *h = arena_alloc(&c->arena, sizeof *h);

    etcdserverpb__response_header__init(h);
    h->revision = kv_view_revision(s->node->view);
    return h;
}

enum status rpc_caller(struct grpc_call *c, struct rpc_server *s, struct auth_caller *out)
{
    (void)c, (void)s;
    *out = (struct auth_caller){0}; /* authentication is off */
    return STATUS_OK;
}

void runtime_wake(struct runtime *r)
{
    (void)r;
}

struct kv_view *node_view(const struct node *n)
{
    return n->view;
}

struct lessor *node_lessor(struct node *n)
{
    return &n->lessor;
}

struct watch_hub *node_watch_hub(struct node *n)
{
    return n->hub;
}

uint64_t node_now_ms(const struct node *n)
{
    (void)n;
    return 1000;
}

bool node_reads_now(const struct node *n)
{
    (void)n;
    return true;
}

void node_read(struct node *n, struct node_read *r)
{
    (void)n, (void)r;
    cr_assert_fail("a sole voter reads at once");
}

void node_read_forget(struct node_read *r)
{
    (void)r;
}

int64_t node_next_lease_id(struct node *n)
{
    return (int64_t)(0x100 + n->proposed);
}

enum status node_propose(struct node *n, struct node_request *r, enum request_kind kind, struct bytes body,
                         int64_t cost, bool reserve)
{
    struct entry *e = &n->entries[n->proposed];

    (void)cost, (void)reserve;
    if (n->stopped)
        return STATUS_STOPPED;
    cr_assert_lt(n->proposed, ENTRIES_MAX);
    r->id = (uint64_t)MEMBER << 48 | ++n->proposed;
    *e = (struct entry){r, r->id, request_encode(&(struct request_header){.id = r->id}, kind, body)};
    return STATUS_OK;
}

static struct entry *entry_of(struct node *n, uint64_t id)
{
    return &n->entries[(id & 0xff) - 1];
}

void node_forget(struct node *n, struct node_request *r)
{
    entry_of(n, r->id)->request = NULL;
}

void node_await_late(struct node *n, struct node_request *r)
{
    entry_of(n, r->id)->request = r;
}

static int64_t source_revision(void *ctx)
{
    return kv_view_revision(((struct node *)ctx)->view);
}

static int64_t source_compact_rev(void *ctx)
{
    (void)ctx;
    return -1;
}

/* --- the world -------------------------------------------------------------------------------- */

static struct world *world_new(void)
{
    struct world *w = mem_zalloc(sizeof *w);
    struct node *n = &w->node;
    struct kv_store_options store = {.backend = n->backend = memory_backend_new(1)};
    struct applier_options o = {.member_id = MEMBER, .quota_bytes = INT64_MAX, .lease_min_ttl = 2};
    struct watch_hub_options hub = {
        .source = {.revision = source_revision, .compact_rev = source_compact_rev, .ctx = n}};
    char report[256];

    cr_assert_eq(kv_store_open(&store, report, sizeof report, &n->store), OK);
    o.store = n->store;
    cr_assert_eq(applier_open(&o, &n->applier, &n->first), OK);
    n->view = kv_view_ref(n->first->view);
    n->hub = watch_hub_new(&hub);
    w->server = (struct rpc_server){.node = n, .o.txn_ops_max = 128, .o.dropped_locks = &w->dropped};
    list_init(&w->server.jobs);
    list_init(&w->server.entering);
    list_init(&w->server.leaving);
    return w;
}

static void world_free(struct world *w)
{
    struct node *n = &w->node;

    n->stopped = true;
    for (size_t i = 0; i < n->proposed; i++) {
        struct node_request *r = n->entries[i].request;
        n->entries[i].request = NULL;
        if (r != NULL)
            r->done(r, STATUS_STOPPED, (struct bytes){0});
        raft_block_unref(n->entries[i].block);
    }
    cr_expect(list_empty(&w->server.leaving) && list_empty(&w->server.jobs));
    dropped_locks_deinit(&w->dropped);
    watch_hub_free(n->hub);
    lessor_deinit(&n->lessor);
    kv_view_unref(n->view);
    applied_run_free(n->first);
    applier_close(n->applier);
    kv_store_close(n->store);
    n->backend->ops->close(n->backend);
    mem_free(w);
}

static void take_leases(struct node *n, const struct applied_run *run)
{
    for (size_t i = 0; i < run->lease_count; i++)
        if (run->leases[i].kind == LEASE_GRANTED)
            lessor_grant(&n->lessor, run->leases[i].id, run->leases[i].ttl, 1000);
        else if (run->leases[i].kind == LEASE_REVOKED)
            lessor_revoked(&n->lessor, run->leases[i].id);
}

/* Applies the next entry of the log, and completes its request if that still waits. Then runs all pending jobs. */
static void apply_one(struct world *w)
{
    struct node *n = &w->node;
    struct entry *e = &n->entries[n->applied++];
    struct raft_entry entry = {.term = 1, .index = n->applied, .data = bytes_of(e->block->data, e->block->len)};
    struct applied_run *run;
    struct node_request *r = e->request;

    cr_assert_leq(n->applied, n->proposed);
    run = applier_run(n->applier, &entry, 1, watch_hub_demand(n->hub));
    cr_assert_eq(run->err, OK, "%s", run->report);
    kv_view_unref(n->view);
    n->view = kv_view_ref(run->view);
    take_leases(n, run);
    if (run->events != NULL)
        watch_hub_notify(n->hub, run->events);
    e->request = NULL;
    if (r != NULL)
        r->done(r, run->results[0].status,
                bytes_of(run->replies.data + run->results[0].reply_at, run->results[0].reply_len));
    applied_run_free(run);
    LIST_EACH_SAFE(it, next, &w->server.jobs) {
        struct rpc_job *job = LIST_ENTRY(it, struct rpc_job, link);
        job->slice(job);
    }
}

static void apply_all(struct world *w)
{
    while (w->node.applied < w->node.proposed)
        apply_one(w);
}

/* Times out the last request. Its entry stays in the log. */
static void time_out(struct world *w)
{
    struct entry *e = &w->node.entries[w->node.proposed - 1];
    struct node_request *r = e->request;

    e->request = NULL;
    r->done(r, STATUS_TIMEOUT, (struct bytes){0});
}

static void nobody_waits(struct node_request *r, enum status status, struct bytes reply)
{
    (void)r, (void)reply;
    cr_expect(status == STATUS_OK || status == STATUS_STOPPED);
}

static struct node_request own = {.done = nobody_waits};

static void grant(struct world *w, int64_t id)
{
    Etcdserverpb__LeaseGrantRequest q = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    struct arena arena = {0};

    q.id = id;
    q.ttl = 60;
    cr_assert_eq(node_propose(&w->node, &own, REQUEST_LEASE_GRANT, pb_encode_arena(&q.base, &arena), 0, false),
                 STATUS_OK);
    arena_deinit(&arena);
    apply_all(w);
}

static void revoke(struct world *w, int64_t id)
{
    Etcdserverpb__LeaseRevokeRequest q = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    struct arena arena = {0};

    q.id = id;
    cr_assert_eq(node_propose(&w->node, &own, REQUEST_LEASE_REVOKE, pb_encode_arena(&q.base, &arena), 0, false),
                 STATUS_OK);
    arena_deinit(&arena);
    apply_all(w);
}

static void told(struct grpc_call *call, const struct lock_acquired *turn)
{
    (void)turn;
    grpc_call_finish(call, GRPC_OK, "");
}

static struct grpc_call *lock_at(struct rpc_server *member, int64_t lease)
{
    struct grpc_call *c = mem_zalloc(sizeof *c);

    lock_waiters_enter(c, member,
                       &(struct lock_request){.name = BYTES_LIT("l"), .lease = lease, .lost = "expired", .told = told});
    return c;
}

static struct grpc_call *lock(struct world *w, int64_t lease)
{
    return lock_at(&w->server, lease);
}

/* A second member on the same log. Its waiters are never woken, as if it hung. */
static void init_hung_member(struct rpc_server *member, struct world *w)
{
    *member = (struct rpc_server){.node = &w->node, .o.txn_ops_max = 128, .o.dropped_locks = &w->dropped};
    list_init(&member->jobs);
    list_init(&member->entering);
    list_init(&member->leaving);
}

static void close_call(struct grpc_call *c)
{
    list_remove(&c->job->link);
    c->job->deinit(c->job);
    arena_deinit(&c->arena);
    mem_free(c);
}

static int64_t keys(struct world *w)
{
    int64_t count;

    cr_assert_eq(kv_view_count(w->node.view, (struct kv_range){BYTES_LIT("l/"), BYTES_LIT("l0")}, 0, &count), OK);
    return count;
}

/* --- tests ------------------------------------------------------------------------------------ */

Test(lock_waiters, turns_come_in_the_order_of_the_keys)
{
    struct world *w = world_new();
    struct grpc_call *first, *second, *third;

    for (int64_t id = 1; id <= 3; id++)
        grant(w, id);
    first = lock(w, 1);
    second = lock(w, 2);
    third = lock(w, 3);
    apply_all(w);
    cr_expect(first->finished && !second->finished && !third->finished);
    revoke(w, 2); /* it keeps waiting, and finds out when its turn comes */
    cr_expect(!second->finished && !third->finished);
    revoke(w, 1);
    cr_expect(second->finished && second->code == GRPC_UNKNOWN);
    cr_expect_str_eq(second->text, "expired");
    cr_expect(third->finished && third->code == GRPC_OK);
    close_call(first);
    close_call(second);
    close_call(third);
    cr_expect_eq(keys(w), 1, "who was told keeps the key");
    world_free(w);
}

Test(lock_waiters, a_caller_that_goes_away_leaves_no_key)
{
    struct world *w = world_new();
    struct grpc_call *first, *second, *third;

    for (int64_t id = 1; id <= 3; id++)
        grant(w, id);
    first = lock(w, 1);
    apply_all(w);
    second = lock(w, 2);
    close_call(second); /* while its first transaction is in flight */
    third = lock(w, 3);
    apply_one(w);
    cr_expect_eq(keys(w), 2, "it was put all the same");
    apply_all(w);
    cr_expect_eq(keys(w), 2, "and is gone");
    close_call(third); /* while it waits */
    apply_all(w);
    cr_expect_eq(keys(w), 1);
    close_call(first);
    first = lock(w, 1); /* locks again and cancels: the lock was already held */
    close_call(first);
    apply_all(w);
    cr_expect_eq(keys(w), 1);
    world_free(w);
}

Test(lock_waiters, a_key_that_comes_after_its_time_goes)
{
    struct world *w = world_new();
    struct grpc_call *call;

    grant(w, 1);
    call = lock(w, 1);
    time_out(w);
    cr_expect_str_eq(call->text, "etcdserver: request timed out");
    close_call(call);
    cr_expect_not(list_empty(&w->server.leaving));
    apply_one(w);
    cr_expect_eq(keys(w), 1);
    time_out(w); /* the deletion times out too, and is retried */
    apply_all(w);
    cr_expect_eq(keys(w), 0);
    cr_expect(list_empty(&w->server.leaving));
    world_free(w);
}

Test(lock_waiters, nobody_waits_for_the_key_of_a_lease_that_ended)
{
    struct world *w = world_new();
    struct grpc_call *call;

    grant(w, 1);
    call = lock(w, 1);
    time_out(w);
    close_call(call);
    w->node.applied++; /* the entry was lost; the next index is its own */
    raft_block_unref(w->node.entries[1].block);
    w->node.entries[1] = w->node.entries[0];
    raft_block_ref(w->node.entries[1].block);
    lessor_revoked(&w->node.lessor, 1);
    cr_expect(list_empty(&w->server.leaving));
    world_free(w);
}

Test(lock_waiters, who_comes_again_takes_over)
{
    struct world *w = world_new();
    struct grpc_call *call;

    grant(w, 1);
    call = lock(w, 1);
    close_call(call);
    call = lock(w, 1);
    apply_all(w);
    cr_expect(call->finished && call->code == GRPC_OK);
    cr_expect_eq(keys(w), 1, "what the first one left is not deleted under the second");
    close_call(call);
    cr_expect_eq(keys(w), 1);
    revoke(w, 1);

    grant(w, 2); /* both cancel: the second call must delete the key */
    close_call(lock(w, 2));
    close_call(lock(w, 2));
    apply_all(w);
    cr_expect_eq(keys(w), 0);
    world_free(w);
}

Test(lock_waiters, a_successor_that_goes_away_while_it_writes_its_value_leaves_no_key)
{
    struct world *w = world_new();
    struct grpc_call *holder, *call = mem_zalloc(sizeof *call);

    grant(w, 1);
    grant(w, 2);
    holder = lock(w, 1);
    apply_all(w);
    close_call(lock(w, 2));
    lock_waiters_enter(call, &w->server,
                       &(struct lock_request){.name = BYTES_LIT("l"),
                                              .value = BYTES_LIT("v"),
                                              .news = true,
                                              .lease = 2,
                                              .lost = "expired",
                                              .told = told});
    apply_one(w);
    apply_one(w);
    close_call(call);
    apply_all(w);
    cr_expect_eq(keys(w), 1);
    close_call(holder);
    world_free(w);
}

Test(lock_waiters, repeats_that_go_away_do_not_release_a_lock_that_is_held)
{
    struct world *const w = world_new();
    struct grpc_call *holder, *next;

    grant(w, 1);
    grant(w, 2);
    holder = lock(w, 1);
    next = lock(w, 2);
    apply_all(w);
    close_call(holder);
    close_call(lock(w, 1));
    close_call(lock(w, 1));
    apply_all(w);
    cr_expect_eq(keys(w), 2);
    cr_expect_not(next->finished);
    close_call(next);
    apply_all(w);
    world_free(w);
}

Test(lock_waiters, who_comes_again_and_is_refused_leaves_no_key_behind)
{
    struct world *const w = world_new();
    struct grpc_call *again;
    struct entry *e;

    grant(w, 1);
    close_call(lock(w, 1));
    again = lock(w, 1);
    apply_one(w);
    e = &w->node.entries[w->node.applied];
    e->request->done(e->request, STATUS_AUTH_DENIED, (struct bytes){0});
    e->request = NULL;
    close_call(again);
    apply_all(w);
    cr_expect_eq(keys(w), 0);
    world_free(w);
}

Test(lock_waiters, a_late_cleanup_on_another_member_leaves_a_held_lock_alone)
{
    /* How many calls the hung member has, and whether the lock is already free at the repeated call. */
    static const struct {
        size_t stale;
        bool free;
    } rows[] = {{1, false}, {1, true}, {2, false}, {2, true}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct world *w = world_new();
        struct rpc_server hung;
        struct grpc_call *holder, *stale[2], *again;

        init_hung_member(&hung, w);
        grant(w, 1);
        grant(w, 2);
        holder = lock(w, 1);
        for (size_t n = 0; n < rows[i].stale; n++)
            stale[n] = lock_at(&hung, 2);
        apply_all(w);
        if (rows[i].free)
            revoke(w, 1);
        again = lock(w, 2);
        apply_all(w);
        if (!rows[i].free)
            revoke(w, 1);
        cr_expect(again->finished && again->code == GRPC_OK, "row %zu", i);
        for (size_t n = 0; n < rows[i].stale; n++)
            close_call(stale[n]);
        apply_all(w);
        cr_expect_eq(keys(w), 1, "row %zu", i);
        close_call(again);
        close_call(holder);
        world_free(w);
    }
}

Test(lock_waiters, a_repeated_waiter_that_goes_away_leaves_no_key)
{
    struct world *w = world_new();
    struct rpc_server hung;
    struct grpc_call *holder, *stale, *again;

    init_hung_member(&hung, w);
    grant(w, 1);
    grant(w, 2);
    holder = lock(w, 1);
    stale = lock_at(&hung, 2);
    apply_all(w);
    again = lock(w, 2);
    apply_all(w);
    close_call(stale);
    apply_all(w);
    cr_expect_eq(keys(w), 2, "the second call keeps its place");
    close_call(again);
    apply_all(w);
    cr_expect_eq(keys(w), 1);
    close_call(holder);
    world_free(w);
}

Test(lock_waiters, the_next_run_deletes_a_dropped_key_unless_the_call_was_repeated)
{
    for (int repeated = 0; repeated < 2; repeated++) {
        struct world *w = world_new();
        struct rpc_server other;
        struct grpc_call *holder, *dropped, *again;

        init_hung_member(&other, w);
        grant(w, 1);
        grant(w, 2);
        holder = lock(w, 1);
        dropped = lock(w, 2);
        apply_all(w);
        w->node.stopped = true;
        close_call(dropped);
        w->node.stopped = false;
        again = repeated ? lock_at(&other, 2) : NULL;
        apply_all(w);
        dropped_locks_delete_keys(&w->server);
        apply_all(w);
        cr_expect_eq(keys(w), 1 + repeated);
        if (repeated)
            close_call(again);
        close_call(holder);
        world_free(w);
    }
}

Test(lock_waiters, a_lease_is_granted_to_who_has_none)
{
    struct world *w = world_new();
    struct grpc_call *call = lock(w, 0), *gone = lock(w, 0);

    close_call(gone);
    apply_all(w);
    cr_expect(call->finished && call->code == GRPC_OK);
    cr_expect_eq(keys(w), 1);
    cr_expect_eq(lessor_count(&w->node.lessor), 2, "the other one ends by itself");
    close_call(call);
    world_free(w);
}
