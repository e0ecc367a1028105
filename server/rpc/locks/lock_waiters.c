#include "server/rpc/locks/lock_waiters.h"

#include "base/mem.h"
#include "server/rpc/caller.h"
#include "server/rpc/locks/dropped_locks.h"
#include "server/rpc/locks/inner.h"
#include "server/rpc/locks/oldest.h"
#include "watch/watch_hub.h"

enum phase { GRANT, ENTER, NEWS, LOOK, WAIT, CHECK, LEAVE, DONE };

struct place {
    struct rpc_job job; /* listed while there is something to do */
    struct rpc_server *server;
    struct grpc_call *call; /* NULL: the caller is gone, and the place is in server->leaving */
    struct list link;
    struct list entering;     /* in server->entering, until ENTER has a result */
    struct lock_request want; /* its strings point into the buffers below */
    struct buf key;           /* NAME/, then LEASE */
    size_t prefix_len;        /* of it, with the slash */
    struct buf value;         /* until it is written, or known to be written */
    enum phase phase;
    bool made;       /* this call created the key, or took it over from the call that did */
    bool waited;     /* an older key was seen */
    bool contested;  /* another call, here or on another member, may still delete the key */
    int64_t created; /* the key's create revision */
    Etcdserverpb__ResponseHeader entered;
    struct node_request request; /* GRANT, ENTER, NEWS, LEAVE */
    struct node_read read;       /* CHECK */
    struct oldest older;         /* LOOK */
    struct watch_stream *watch;  /* WAIT */
    uint64_t heard;              /* responses of the watch; the first one confirms its creation */
    struct lease_waiter lease_ended;
    struct rpc_waiter changes;
};

struct dropped_lock { /* what LEAVE needs of a place */
    struct dropped_lock *next;
    struct buf key;
    size_t prefix_len;
    int64_t lease, created;
    bool made;
};

/* --- lifetime --------------------------------------------------------------------------------- */

static void place_free(struct place *p)
{
    list_remove(&p->job.link);
    list_remove(&p->link);
    list_remove(&p->entering);
    list_remove(&p->lease_ended.link);
    buf_deinit(&p->value);
    buf_deinit(&p->key);
    mem_free(p);
}

/* The call has its response, or it is gone and its key needs no cleanup. */
static void end(struct place *p)
{
    p->phase = DONE;
    if (p->call == NULL)
        place_free(p);
}

static bool is_abandoned(const struct place *p)
{
    return p->call == NULL || grpc_call_finished(p->call);
}

static void wake(struct place *p)
{
    if (!list_empty(&p->job.link))
        return;
    list_add_tail(&p->server->jobs, &p->job.link);
    runtime_wake(p->server->o.runtime);
}

static struct bytes prefix_of(const struct place *p)
{
    return bytes_of(p->key.data, p->prefix_len);
}

/* --- leaving ---------------------------------------------------------------------------------- */

static void hand_over(const struct place *const from, struct place *const to)
{
    to->made = to->made || from->made;
    to->contested = to->contested || from->contested || !from->made;
    to->created = from->created;
}

/* Finds a call that is entering with the same key. It will find the key, and a deletion would be applied after that. */
static struct place *heir_of(const struct place *const p)
{
    LIST_EACH(it, &p->server->entering) {
        struct place *const other = LIST_ENTRY(it, struct place, entering);

        if (bytes_eq(buf_bytes(&other->key), buf_bytes(&p->key)))
            return other;
    }
    return NULL;
}

/* Deletes the key unless a caller may have been told that it holds the lock through it: see lock_waiters.h. */
static Etcdserverpb__TxnRequest *deletion(const struct place *p, struct arena *arena)
{
    struct bytes key = buf_bytes(&p->key);
    Etcdserverpb__TxnRequest *q = inner_if_created(arena, key, p->created), *guard;
    Etcdserverpb__Compare *c;
    struct buf range_end = {0};

    if (p->made) {
        guard = inner_if_created(arena, key, 0);
        c = guard->compare[0];
        c->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION;
        c->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
        c->version = 1;
        inner_then(guard, inner_delete(arena, key));
    } else { /* if no key is older, nothing; else delete */
        guard = inner_if_created(arena, prefix_of(p), p->created - 1);
        c = guard->compare[0];
        c->result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER;
        c->range_end = pb_binary(arena_copy(arena, oldest_range(prefix_of(p), &range_end).end));
        inner_else(guard, inner_delete(arena, key));
        buf_deinit(&range_end);
    }
    inner_then(q, inner_txn(arena, guard));
    return q;
}

static void keep_for_next_run(struct place *p)
{
    struct dropped_locks *all = p->server->o.dropped_locks;
    struct dropped_lock *d = mem_alloc(sizeof *d);

    *d = (struct dropped_lock){all->first, buf_take(&p->key), p->prefix_len, p->want.lease, p->created, p->made};
    all->first = d;
}

static void end_leaving(struct place *p, enum status status)
{
    if (status == STATUS_STOPPED)
        keep_for_next_run(p);
    end(p);
}

static void leave(struct place *p)
{
    struct place *const heir = heir_of(p);
    struct arena arena = {0};
    Etcdserverpb__TxnRequest *q;
    enum status status;

    if (heir != NULL) {
        hand_over(p, heir);
        end(p);
        return;
    }
    q = deletion(p, &arena);
    p->phase = LEAVE;
    p->request.by = auth_member; /* even if the caller's token or permission is gone */
    status = inner_propose_txn(p->server, &p->request, q, true);
    arena_deinit(&arena);
    if (status != STATUS_OK)
        end_leaving(p, status);
}

/* Whether the proposal may have been applied, or may be applied later. */
static bool is_open(enum status status)
{
    return status == STATUS_TIMEOUT || status == STATUS_TIMEOUT_LEADER_LOST || status == STATUS_TIMEOUT_CONNECTION ||
           status == STATUS_DEADLINE;
}

static bool lease_lives(const struct place *p)
{
    int64_t ttl, remaining_ms;

    return lessor_get(node_lessor(p->server->node), p->want.lease, 0, &ttl, &remaining_ms);
}

static void left(struct place *p, enum status status)
{
    if (is_open(status) && lease_lives(p))
        leave(p);
    else
        end_leaving(p, status);
}

static void lease_ended(struct lease_waiter *w)
{
    struct place *p = LIST_ENTRY(w, struct place, lease_ended);

    node_forget(p->server->node, &p->request);
    end(p);
}

/* The client gets a timeout, but the entry may still be applied. */
static void wait_for_late_entry(struct place *p, enum status status)
{
    if (!is_abandoned(p))
        inner_refuse(p->call, status);
    if (!lease_lives(p)) {
        end(p);
        return;
    }
    node_await_late(p->server->node, &p->request);
    lessor_wait(node_lessor(p->server->node), p->want.lease, &p->lease_ended);
}

/* If the lease held the lock before this call arrived, it keeps the lock. */
static void abandon(struct place *p)
{
    if (p->made || p->waited || (p->contested && p->created != 0))
        leave(p);
    else
        end(p);
}

static void give_up(struct place *p, enum status status)
{
    if (p->call != NULL)
        inner_refuse(p->call, status);
    abandon(p);
}

/* --- acquiring -------------------------------------------------------------------------------- */

static void tell(struct place *p, Etcdserverpb__ResponseHeader *header)
{
    struct lock_acquired turn = {.name = bytes_of(p->key.data, p->prefix_len - 1),
                                 .key = buf_bytes(&p->key),
                                 .lease = p->want.lease,
                                 .created = p->created,
                                 .header = header,
                                 .entered = &p->entered};

    if (is_abandoned(p)) { /* its deadline expired first */
        abandon(p);
        return;
    }
    p->server->told[p->server->told_count++ % ARRAY_LEN(p->server->told)] = p->created;
    p->want.told(p->call, &turn);
    end(p);
}

static void check(struct place *p)
{
    struct arena arena = {0};
    struct kv_pair own;
    err_t err = kv_view_get(node_view(p->server->node), buf_bytes(&p->key), 0, &arena, &own);

    if (err == OK && own.create_rev == p->created) {
        tell(p, rpc_header(p->call, p->server));
    } else if (err == OK || err == ERR_NOT_FOUND) {
        grpc_call_finish(p->call, GRPC_UNKNOWN, p->want.lost);
        end(p);
    } else {
        give_up(p, status_of_err(err));
    }
    arena_deinit(&arena);
}

static void ask_for_check(struct place *p);

static void read_done(struct node_read *read, enum status status)
{
    struct place *p = LIST_ENTRY(read, struct place, read);

    if (status == STATUS_OK)
        check(p);
    else if (status == STATUS_LEADER_CHANGED) /* not a reason to lose the place in the queue */
        ask_for_check(p);
    else
        give_up(p, status);
}

/* The key may have been deleted with its lease during the wait. */
static void ask_for_check(struct place *p)
{
    p->phase = CHECK;
    if (node_reads_now(p->server->node)) {
        check(p);
        return;
    }
    p->read.done = read_done;
    node_read(p->server->node, &p->read);
}

/* --- waiting for older keys ------------------------------------------------------------------- */

static void heard(void *ctx, struct bytes response)
{
    struct place *p = ctx;

    (void)response; /* the key was deleted, or its history compacted: search again in either case */
    if (++p->heard > 1)
        wake(p);
}

static bool never_full(void *ctx)
{
    (void)ctx;
    return false;
}

static void wait_for(struct place *p, struct bytes key, int64_t seen_rev)
{
    struct watch_sink sink = {.send = heard, .full = never_full, .ctx = p};
    struct watch_create w = {.key = key, .start_rev = seen_rev + 1, .no_put = true};

    p->phase = WAIT;
    p->waited = true;
    p->heard = 0;
    buf_deinit(&p->value); /* the wait may be long */
    p->watch = watch_stream_open(node_watch_hub(p->server->node), &sink, node_now_ms(p->server->node));
    watch_stream_create(p->watch, &w);
}

static void stop_waiting(struct place *p)
{
    if (p->watch != NULL)
        watch_stream_close(p->watch);
    p->watch = NULL;
}

/* The newest view has this call's key, and so all older keys. */
static void look(struct place *p)
{
    err_t err = OK;
    bool done = false;

    if (p->phase != LOOK)
        err = oldest_start(&p->older, node_view(p->server->node), prefix_of(p), 0, p->created);
    p->phase = LOOK;
    if (err == OK)
        err = oldest_step(&p->older, &done);
    if (err == OK && !done) {
        wake(p);
        return;
    }
    if (err != OK)
        give_up(p, status_of_err(err));
    else if (p->older.created != 0)
        wait_for(p, buf_bytes(&p->older.key), p->older.rev);
    else if (p->waited)
        ask_for_check(p);
    else
        tell(p, &p->entered);
    oldest_deinit(&p->older);
}

/* --- entering --------------------------------------------------------------------------------- */

/* Writes the key again: with the new value, or unchanged as a fence. */
static void say_news(struct place *p)
{
    struct arena arena = {0};
    Etcdserverpb__TxnRequest *q = inner_if_created(&arena, buf_bytes(&p->key), p->created);
    Etcdserverpb__RequestOp *put = inner_put(&arena, buf_bytes(&p->key), buf_bytes(&p->value), p->want.lease);
    enum status status;

    put->request_put->ignore_value = !p->want.news;
    inner_then(q, put);
    p->phase = NEWS;
    inner_act_for(p->call, p->server, &p->request);
    status = inner_propose_txn(p->server, &p->request, q, false);
    arena_deinit(&arena);
    if (status != STATUS_OK)
        give_up(p, status);
}

static void enter(struct place *p);

static void said(struct place *p, const Etcdserverpb__TxnResponse *reply)
{
    const bool made = p->made;

    p->made = false; /* its version is no longer 1 */
    if (is_abandoned(p)) {
        p->contested = p->contested || made; /* no other call would delete it */
        abandon(p);
    } else if (reply->succeeded) {
        look(p);
    } else { /* the deletion came before the fence */
        enter(p);
    }
}

/* Then the call that created the key has ended, and will not delete it. */
static bool was_told_here(const struct place *p)
{
    for (size_t i = 0; i < ARRAY_LEN(p->server->told); i++)
        if (p->server->told[i] == p->created)
            return true;
    return false;
}

/* The existing key of this call; NULL: the call created it. */
static const Mvccpb__KeyValue *found(const Etcdserverpb__TxnResponse *reply)
{
    return reply->succeeded ? NULL : reply->responses[0]->response_range->kvs[0];
}

static void entered(struct place *p, const Etcdserverpb__TxnResponse *reply)
{
    const Mvccpb__KeyValue *own = found(reply);

    p->entered = *reply->header;
    p->made = own == NULL || (p->made && own->create_revision == p->created);
    p->created = own == NULL ? reply->header->revision : own->create_revision;
    p->contested = own != NULL && (p->contested || !p->made) && !was_told_here(p);
    if (is_abandoned(p))
        abandon(p);
    else if (own != NULL && ((p->contested && own->version == 1) ||
                             (p->want.news && !bytes_eq(pb_bytes(own->value), buf_bytes(&p->value)))))
        say_news(p);
    else
        look(p);
}

static void enter(struct place *p)
{
    struct arena arena = {0};
    Etcdserverpb__TxnRequest *q;
    struct kv_range all;
    struct buf range_end = {0};
    enum status status;

    p->key.len = p->prefix_len;
    buf_printf(&p->key, "%llx", (unsigned long long)p->want.lease);
    all = oldest_range(prefix_of(p), &range_end);
    q = inner_if_created(&arena, buf_bytes(&p->key), 0);
    inner_then(q, inner_put(&arena, buf_bytes(&p->key), buf_bytes(&p->value), p->want.lease));
    inner_then(q, inner_count(&arena, all)); /* requires read permission for the whole queue */
    inner_else(q, inner_get(&arena, buf_bytes(&p->key)));
    inner_else(q, inner_count(&arena, all));
    p->phase = ENTER;
    inner_act_for(p->call, p->server, &p->request);
    status = inner_propose_txn(p->server, &p->request, q, false);
    arena_deinit(&arena);
    buf_deinit(&range_end);
    if (status == STATUS_OK)
        list_add_tail(&p->server->entering, &p->entering);
    else
        give_up(p, status);
}

static void granted(struct place *p)
{
    if (is_abandoned(p))
        end(p);
    else
        enter(p);
}

/* The reply was encoded by this member, so decoding cannot fail. */
static void take_txn(struct place *p, struct bytes reply)
{
    struct arena arena = {0};
    const Etcdserverpb__TxnResponse *r =
        (Etcdserverpb__TxnResponse *)pb_decode(&etcdserverpb__txn_response__descriptor, &arena, reply);

    if (p->phase == ENTER)
        entered(p, r);
    else
        said(p, r);
    arena_deinit(&arena);
}

static void write_done(struct node_request *request, enum status status, struct bytes reply)
{
    struct place *p = LIST_ENTRY(request, struct place, request);

    list_remove(&p->lease_ended.link);
    list_remove(&p->entering);
    if (p->phase == LEAVE)
        left(p, status);
    else if (p->phase == ENTER && is_open(status))
        wait_for_late_entry(p, status);
    else if (status != STATUS_OK)
        give_up(p, status);
    else if (p->phase == GRANT)
        granted(p);
    else
        take_txn(p, reply);
}

static enum status identify(struct node_request *request)
{
    const struct place *p = LIST_ENTRY(request, struct place, request);

    return is_abandoned(p) ? STATUS_OK : rpc_caller(p->call, p->server, &request->by);
}

/* --- the call --------------------------------------------------------------------------------- */

static bool slice(struct rpc_job *job)
{
    struct place *p = LIST_ENTRY(job, struct place, job);

    list_remove(&job->link);
    stop_waiting(p);
    if (p->phase == LOOK || p->phase == WAIT)
        look(p);
    return !list_empty(&job->link);
}

static void caller_left(struct rpc_job *job)
{
    struct place *p = LIST_ENTRY(job, struct place, job);
    enum phase phase = p->phase;

    p->call = NULL;
    list_remove(&p->changes.link);
    list_add_tail(&p->server->leaving, &p->link);
    if (phase == DONE) {
        end(p);
    } else if (phase == LOOK || phase == WAIT || phase == CHECK) {
        if (phase == CHECK)
            node_read_forget(&p->read);
        oldest_deinit(&p->older);
        stop_waiting(p);
        abandon(p);
    }
}

/* An earlier call with the same lease is deleting the key. If that deletion fails, it must not be retried. */
static void take_over(struct place *p)
{
    LIST_EACH_SAFE(it, next, &p->server->leaving) {
        struct place *old = LIST_ENTRY(it, struct place, link);

        if (old->phase != LEAVE || old->want.lease != p->want.lease || !bytes_eq(prefix_of(old), prefix_of(p)))
            continue;
        node_forget(p->server->node, &old->request);
        hand_over(old, p);
        p->contested = true; /* that deletion may be applied late */
        place_free(old);
    }
}

static bool quota_allows(struct grpc_call *call, struct rpc_server *s, const struct lock_request *want)
{
    struct buf key = {0};
    bool allows;

    buf_append_bytes(&key, want->name);
    buf_append_byte(&key, '/');
    allows = write_quota_allows_put(call, s, buf_bytes(&key), want->value);
    buf_deinit(&key);
    return allows;
}

static struct place *place_new(struct rpc_server *s)
{
    struct place *p = mem_zalloc(sizeof *p);

    p->job.slice = slice;
    p->job.deinit = caller_left;
    p->server = s;
    p->request.done = write_done;
    p->request.identify = identify;
    p->lease_ended.gone = lease_ended;
    list_init(&p->job.link);
    list_init(&p->link);
    list_init(&p->entering);
    list_init(&p->lease_ended.link);
    return p;
}

void lock_waiters_enter(struct grpc_call *call, struct rpc_server *s, const struct lock_request *want)
{
    struct place *p;
    enum status status;

    if (!quota_allows(call, s, want))
        return;
    p = place_new(s);
    p->call = call;
    p->want = *want;
    buf_append_bytes(&p->key, want->name);
    buf_append_byte(&p->key, '/');
    p->prefix_len = p->key.len;
    buf_append_bytes(&p->value, want->value);
    rpc_job_start(s, call, &p->job);
    list_remove(&p->job.link);
    rpc_await_changes(call, &p->changes);
    if (grpc_call_finished(call)) {
        end(p);
        return;
    }
    if (want->lease != 0) {
        take_over(p);
        enter(p);
        return;
    }
    p->phase = GRANT;
    status = inner_propose_lease(s, &p->request, &p->want.lease);
    if (status != STATUS_OK)
        give_up(p, status);
}

/* --- the next run ----------------------------------------------------------------------------- */

void dropped_locks_delete_keys(struct rpc_server *s)
{
    struct dropped_locks dropped = *s->o.dropped_locks;

    *s->o.dropped_locks = (struct dropped_locks){0};
    for (struct dropped_lock *d = dropped.first; d != NULL; d = d->next) {
        struct place *p = place_new(s);

        p->key = buf_take(&d->key);
        p->prefix_len = d->prefix_len;
        p->want.lease = d->lease;
        p->created = d->created;
        p->made = d->made;
        list_add_tail(&s->leaving, &p->link);
        leave(p);
        runtime_wake(s->o.runtime);
    }
    dropped_locks_deinit(&dropped);
}

void dropped_locks_deinit(struct dropped_locks *all)
{
    while (all->first != NULL) {
        struct dropped_lock *d = all->first;

        all->first = d->next;
        buf_deinit(&d->key);
        mem_free(d);
    }
}
