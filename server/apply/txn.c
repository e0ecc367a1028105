#include "server/apply/txn.h"

#include <assert.h>

#include "base/mutant.h"
#include "server/apply/range.h"
#include "server/apply/touched.h"

static const struct txn_outcome done = {OK, STATUS_OK};

static struct txn_outcome refused(enum status status)
{
    return (struct txn_outcome){OK, status};
}

/* What a client asked for that cannot be is a refusal; everything else is trouble. */
static struct txn_outcome of_err(err_t err)
{
    if (err == OK)
        return done;
    if (err == ERR_COMPACTED || err == ERR_FUTURE_REV || err == ERR_TOO_LARGE)
        return refused(status_of_err(err));
    return (struct txn_outcome){err, STATUS_OK};
}

static bool ok(struct txn_outcome o)
{
    return o.err == OK && o.status == STATUS_OK;
}

Mvccpb__KeyValue *pb_of_pair(struct arena *arena, const struct kv_pair *p)
{
    Mvccpb__KeyValue *kv = arena_alloc(arena, sizeof *kv);

    mvccpb__key_value__init(kv);
    kv->key = pb_binary(p->key);
    kv->value = pb_binary(p->value);
    kv->create_revision = p->create_rev;
    kv->mod_revision = p->mod_rev;
    kv->version = p->version;
    kv->lease = p->lease;
    return kv;
}

/* --- compares ---------------------------------------------------------------------------------------------- */

static int compare_int(int64_t stored, int64_t given)
{
    return (stored > given) - (stored < given);
}

static bool holds(Etcdserverpb__Compare__CompareResult result, int c)
{
    switch (result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return c == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return c > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return c < 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return c != 0;
    default:
        return true; /* an unknown operator holds, as in etcd */
    }
}

/* `p` NULL: there is no such key. An arm of the union that does not fit the target counts as zero. */
static bool compare_pair(const Etcdserverpb__Compare *c, const struct kv_pair *p)
{
    static const struct kv_pair nothing;
    bool given;

    if (p == NULL) {
        if (c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
            return false;
        p = &nothing;
    }
    switch (c->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        given = c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VERSION;
        return holds(c->result, compare_int(p->version, given ? c->version : 0));
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        given = c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
        return holds(c->result, compare_int(p->create_rev, given ? c->create_revision : 0));
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        given = c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
        return holds(c->result, compare_int(p->mod_rev, given ? c->mod_revision : 0));
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE:
        given = c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_VALUE;
        return holds(c->result, bytes_cmp(p->value, given ? pb_bytes(c->value) : (struct bytes){0}));
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        given = c->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_LEASE;
        return holds(c->result, compare_int(p->lease, given ? c->lease : 0));
    default:
        return holds(c->result, 0);
    }
}

/* A view copies the pair, and a transaction may compare many large values. */
static err_t compare_key(const struct reader *r, const Etcdserverpb__Compare *c, bool *result)
{
    struct arena scratch = {0};
    struct kv_pair p;
    bool value = c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE;
    err_t err = reader_get(r, pb_bytes(c->key), value, &scratch, &p);

    if (err == OK || err == ERR_NOT_FOUND)
        *result = compare_pair(c, err == OK ? &p : NULL);
    arena_deinit(&scratch);
    return err == ERR_NOT_FOUND ? OK : err;
}

struct range_compare {
    const Etcdserverpb__Compare *compare;
    bool any, failed;
};

static err_t compare_next(void *ctx, const struct kv_pair *p)
{
    struct range_compare *all = ctx;

    all->any = true;
    all->failed = !compare_pair(all->compare, p);
    return OK;
}

static err_t compare_range(const struct reader *r, const Etcdserverpb__Compare *c, bool *result)
{
    struct range_compare all = {.compare = c};
    const struct kv_visit visit = {.values = c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE,
                                   .each = compare_next,
                                   .ctx = &all,
                                   .enough = &all.failed};
    const err_t err = reader_visit(r, range_of(c->key, c->range_end), 0, visit, NULL);

    if (err == OK)
        *result = all.any ? !all.failed : compare_pair(c, NULL);
    return err;
}

static err_t compare_all(const struct reader *r, const Etcdserverpb__TxnRequest *q, bool *result)
{
    *result = true;
    for (size_t i = 0; i < q->n_compare && *result; i++) {
        const Etcdserverpb__Compare *c = q->compare[i];
        err_t err = c->range_end.len > 0 ? compare_range(r, c, result) : compare_key(r, c, result);
        if (err != OK)
            return err;
    }
    return OK;
}

/* --- the chosen path ----------------------------------------------------------------------------------------
 *
 * All compares, nested ones too, see the state before the transaction. So the path is a tree that is settled before
 * the first op runs. */

struct path {
    bool succeeded;
    Etcdserverpb__RequestOp *const *ops;
    size_t count;
    struct path **nested; /* per op; NULL for ops that are no txn */
};

static err_t choose(const struct reader *r, const Etcdserverpb__TxnRequest *q, struct arena *arena, struct path **out)
{
    struct path *p = arena_zalloc(arena, sizeof *p);
    err_t err = compare_all(r, q, &p->succeeded);

    if (err != OK)
        return err;
    p->ops = p->succeeded ? q->success : q->failure;
    p->count = p->succeeded ? q->n_success : q->n_failure;
    p->nested = arena_zalloc(arena, (p->count + 1) * sizeof *p->nested);
    for (size_t i = 0; i < p->count; i++) {
        if (p->ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            continue;
        err = choose(r, p->ops[i]->request_txn, arena, &p->nested[i]);
        if (err != OK)
            return err;
    }
    *out = p;
    return OK;
}

/* --- checks before anything runs -------------------------------------------------------------------------------- */

static struct txn_outcome check_range(const struct reader *r, const Etcdserverpb__RangeRequest *q)
{
    if (q->revision > reader_revision(r))
        return refused(STATUS_FUTURE_REV);
    if (q->revision != 0 && q->revision < reader_compact_rev(r))
        return refused(STATUS_COMPACTED);
    return done;
}

static struct txn_outcome check_put(struct txn_env *env, const Etcdserverpb__PutRequest *q)
{
    struct kv_pair p;
    err_t err;

    if (q->lease != 0 && !env->lease_exists(env->ctx, q->lease) && !MUTANT(LEASE_UNCHECKED))
        return refused(STATUS_LEASE_NOT_FOUND);
    if (q->ignore_value || q->ignore_lease) {
        err = kv_txn_get(env->txn, pb_bytes(q->key), false, env->arena, &p);
        if (err == ERR_NOT_FOUND)
            return refused(STATUS_KEY_NOT_FOUND);
        if (err != OK)
            return of_err(err);
    }
    return done;
}

/* What the ops of the path so far will delete. */
struct deletes {
    struct touched bounded;
    bool open;              /* one of them has no upper bound */
    struct bytes open_from; /* the lowest start of those */
};

static void note_delete(struct deletes *d, struct kv_range range)
{
    if (range.end.len == 0) {
        touched_add_key(&d->bounded, range.key);
    } else if (!bytes_eq(range.end, BYTES_LIT("\0"))) {
        touched_add_span(&d->bounded, (struct span){range.key, range.end});
    } else if (!d->open || bytes_cmp(range.key, d->open_from) < 0) {
        d->open = true;
        d->open_from = range.key;
    }
}

/* Keeping the value or lease of a key that this very transaction deletes before: there would be nothing to keep when it
 * runs, and then it is too late to refuse. */
static bool keeps_deleted(const struct deletes *d, const Etcdserverpb__PutRequest *q)
{
    const struct bytes key = pb_bytes(q->key);

    if (!q->ignore_value && !q->ignore_lease)
        return false;
    return touched_has(&d->bounded, key) || (d->open && bytes_cmp(key, d->open_from) >= 0);
}

/* env NULL: a transaction of reads. */
static struct txn_outcome check_path(struct txn_env *env, const struct reader *r, const struct path *p,
                                     struct deletes *d)
{
    struct txn_outcome o = done;

    for (size_t i = 0; i < p->count && ok(o); i++) {
        const Etcdserverpb__RequestOp *op = p->ops[i];
        switch (op->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            o = check_range(r, op->request_range);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            o = keeps_deleted(d, op->request_put) ? refused(STATUS_KEY_NOT_FOUND) : check_put(env, op->request_put);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            note_delete(d, range_of(op->request_delete_range->key, op->request_delete_range->range_end));
            break;
        default:
            o = check_path(env, r, p->nested[i], d);
        }
    }
    return o;
}

static struct txn_outcome check_all(struct txn_env *env, const struct reader *r, const struct path *p)
{
    struct txn_outcome o;
    struct deletes d; /* not zeroed: it is large, and every transaction comes here */

    d.bounded.count = 0;
    d.open = false;
    o = check_path(env, r, p, &d);
    touched_deinit(&d.bounded);
    return o;
}

/* --- running ------------------------------------------------------------------------------------------------- */

static struct txn_outcome run_put(struct txn_env *env, const Etcdserverpb__PutRequest *q,
                                  const struct kv_pair **prev_out)
{
    struct kv_pair old, now, *prev = NULL;
    struct bytes value = pb_bytes(q->value);
    int64_t lease = q->lease;
    bool had;
    err_t err;

    *prev_out = NULL;
    if (q->ignore_value || q->ignore_lease) {
        err = kv_txn_get(env->txn, pb_bytes(q->key), q->ignore_value, env->arena, &old);
        if (err != OK)
            return err == ERR_NOT_FOUND ? refused(STATUS_KEY_NOT_FOUND) : of_err(err);
        if (q->ignore_value)
            value = old.value;
        if (q->ignore_lease)
            lease = old.lease;
    }
    if (q->prev_kv || event_recorder_wants_prev(env->events))
        prev = arena_alloc(env->arena, sizeof *prev);
    err = kv_txn_put(env->txn, pb_bytes(q->key), value, lease, env->arena, &now, prev, &had);
    if (err != OK)
        return of_err(err);
    env->put_count++;
    env->put_bytes += q->key.len + value.len;
    event_recorder_put(env->events, &now, had ? prev : NULL);
    if (q->prev_kv && had)
        *prev_out = prev;
    return done;
}

struct txn_outcome txn_put(struct txn_env *env, const Etcdserverpb__PutRequest *q, const struct kv_pair **prev_out)
{
    struct txn_outcome o = check_put(env, q);

    return ok(o) ? run_put(env, q, prev_out) : o;
}

/* Deletes the first `limit` keys of the range, or with 0 all. */
static err_t delete_part(struct txn_env *env, struct kv_range range, size_t limit, bool values, struct arena *arena,
                         struct kv_pairs *deleted)
{
    err_t err = kv_txn_range(env->txn, range, 0, limit, values, arena, deleted, NULL);

    for (size_t i = 0; err == OK && i < deleted->count; i++) {
        struct kv_pair *p = &deleted->items[i];

        kv_txn_remember(env->txn, p);
        err = kv_txn_delete(env->txn, p->key, env->arena, NULL);
        if (err == OK)
            event_recorder_delete(env->events, p->key, values ? p : NULL, env->txn->main);
    }
    return err;
}

/* For a response without the pairs. The parts share their memory, which saves a large delete many page faults. */
static err_t delete_in_parts(struct txn_env *env, struct kv_range rest, size_t *count)
{
    enum { PART_KEYS = 4096 };
    const bool values = event_recorder_wants_deleted(env->events, rest);
    struct arena arena = {0};
    struct kv_pairs part = {0};
    err_t err;

    do {
        if (part.count > 0)
            rest.key = arena_copy(env->arena, part.items[part.count - 1].key);
        arena_reset(&arena);
        err = delete_part(env, rest, PART_KEYS, values, &arena, &part);
        *count += part.count;
    } while (err == OK && part.count == PART_KEYS);
    arena_deinit(&arena);
    return err;
}

struct txn_outcome txn_delete_range(struct txn_env *env, const Etcdserverpb__DeleteRangeRequest *q,
                                    struct kv_pairs *deleted)
{
    const struct kv_range range = range_of(q->key, q->range_end);
    err_t err;

    *deleted = (struct kv_pairs){0};
    err = q->prev_kv ? delete_part(env, range, 0, true, env->arena, deleted)
                     : delete_in_parts(env, range, &deleted->count);
    if (err != OK)
        return of_err(err);
    env->delete_count++;
    return done;
}

static Etcdserverpb__ResponseHeader *inner_header(struct arena *arena, int64_t revision)
{
    Etcdserverpb__ResponseHeader *h = arena_alloc(arena, sizeof *h);

    etcdserverpb__response_header__init(h);
    h->revision = revision;
    return h;
}

static Mvccpb__KeyValue **pb_of_pairs(struct arena *arena, const struct kv_pairs *pairs)
{
    Mvccpb__KeyValue **kvs = arena_alloc(arena, (pairs->count + 1) * sizeof *kvs);

    for (size_t i = 0; i < pairs->count; i++)
        kvs[i] = pb_of_pair(arena, &pairs->items[i]);
    return kvs;
}

static struct txn_outcome run_range_op(const struct reader *r, const Etcdserverpb__RangeRequest *q, size_t bytes_max,
                                       struct arena *arena, Etcdserverpb__ResponseOp *op)
{
    Etcdserverpb__RangeResponse *reply = arena_alloc(arena, sizeof *reply);
    struct range_result result;
    err_t err = range_select(r, q, bytes_max, arena, &result);

    if (err == OK)
        err = range_load_values(r, &result.pairs, bytes_max, arena);
    if (err != OK)
        return of_err(err);
    etcdserverpb__range_response__init(reply);
    reply->header = inner_header(arena, reader_revision(r));
    reply->kvs = pb_of_pairs(arena, &result.pairs);
    reply->n_kvs = result.pairs.count;
    reply->more = result.more;
    reply->count = result.count;
    op->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    op->response_range = reply;
    return done;
}

static struct txn_outcome run_put_op(struct txn_env *env, const Etcdserverpb__PutRequest *q,
                                     Etcdserverpb__ResponseOp *op)
{
    Etcdserverpb__PutResponse *reply = arena_alloc(env->arena, sizeof *reply);
    const struct kv_pair *prev;
    struct txn_outcome o = run_put(env, q, &prev);

    if (!ok(o))
        return o;
    etcdserverpb__put_response__init(reply);
    reply->header = inner_header(env->arena, env->txn->main);
    if (prev != NULL)
        reply->prev_kv = pb_of_pair(env->arena, prev);
    op->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    op->response_put = reply;
    return done;
}

static struct txn_outcome run_delete_op(struct txn_env *env, const Etcdserverpb__DeleteRangeRequest *q,
                                        Etcdserverpb__ResponseOp *op)
{
    Etcdserverpb__DeleteRangeResponse *reply = arena_alloc(env->arena, sizeof *reply);
    struct kv_pairs deleted;
    struct txn_outcome o = txn_delete_range(env, q, &deleted);

    if (!ok(o))
        return o;
    etcdserverpb__delete_range_response__init(reply);
    reply->header = inner_header(env->arena, kv_txn_rev(env->txn));
    reply->deleted = (int64_t)deleted.count;
    if (q->prev_kv) {
        reply->prev_kvs = pb_of_pairs(env->arena, &deleted);
        reply->n_prev_kvs = deleted.count;
    }
    op->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
    op->response_delete_range = reply;
    return done;
}

/* env NULL: a transaction of reads. */
static struct txn_outcome run_path(struct txn_env *env, const struct reader *r, const struct path *p, size_t bytes_max,
                                   struct arena *arena, Etcdserverpb__TxnResponse **out)
{
    Etcdserverpb__TxnResponse *reply = arena_alloc(arena, sizeof *reply);
    struct txn_outcome o = done;

    etcdserverpb__txn_response__init(reply);
    reply->succeeded = p->succeeded;
    reply->header = inner_header(arena, 0);
    reply->n_responses = p->count;
    reply->responses = arena_alloc(arena, (p->count + 1) * sizeof *reply->responses);
    for (size_t i = 0; i < p->count && ok(o); i++) {
        Etcdserverpb__ResponseOp *op = reply->responses[i] = arena_alloc(arena, sizeof *op);
        etcdserverpb__response_op__init(op);
        switch (p->ops[i]->request_case) {
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
            o = run_range_op(r, p->ops[i]->request_range, bytes_max, arena, op);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
            o = run_put_op(env, p->ops[i]->request_put, op);
            break;
        case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
            o = run_delete_op(env, p->ops[i]->request_delete_range, op);
            break;
        default:
            op->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
            o = run_path(env, r, p->nested[i], bytes_max, arena, &op->response_txn);
        }
    }
    *out = reply;
    return o;
}

struct txn_outcome txn_run(struct txn_env *env, const Etcdserverpb__TxnRequest *q, Etcdserverpb__TxnResponse **out)
{
    struct reader r = {.txn = env->txn};
    struct txn_outcome o;
    struct path *p;
    err_t err = choose(&r, q, env->arena, &p);

    if (err != OK)
        return of_err(err);
    o = check_all(env, &r, p);
    if (!ok(o))
        return o;
    return run_path(env, &r, p, 0, env->arena, out);
}

struct txn_outcome txn_read(const struct reader *r, const Etcdserverpb__TxnRequest *q, size_t bytes_max,
                            struct arena *arena, Etcdserverpb__TxnResponse **out)
{
    struct txn_outcome o;
    struct path *p;
    err_t err = choose(r, q, arena, &p);

    if (err != OK)
        return of_err(err);
    o = check_all(NULL, r, p);
    if (!ok(o))
        return o;
    return run_path(NULL, r, p, bytes_max, arena, out);
}
