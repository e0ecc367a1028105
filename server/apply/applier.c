#include "server/apply/applier.h"

#include <assert.h>
#include <stdio.h>

#include "base/failpoint.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "base/u64_map.h"
#include "server/apply/applier_private.h"
#include "server/apply/events.h"
#include "server/apply/ids.h"
#include "server/apply/txn.h"
#include "server/apply/txn_check.h"
#include "server/apply/v2_request.h"
#include "storage/kv/kv_origin.h"

enum {
    RUN_BYTES_DEFAULT = 16 << 20,
    ENDING_LEASES_MAX = 4096, /* that the store is told of before a run */
};

/* --- results ------------------------------------------------------------------------------------------------ */

static bool is_ours(const struct applier *a, uint64_t request_id)
{
    return request_id >> 48 == (a->o.member_id & 0xffff);
}

void applier_add_result(struct applier *a, uint64_t request_id, enum status status, size_t reply_at)
{
    struct applied_run *run = a->run;

    if (!is_ours(a, request_id)) {
        run->replies.len = reply_at;
        return;
    }
    if (run->result_count == a->result_cap) {
        a->result_cap = a->result_cap == 0 ? 8 : 2 * a->result_cap; /* a lone write costs no more than it needs */
        run->results = mem_realloc_array(run->results, a->result_cap, sizeof *run->results);
    }
    run->results[run->result_count++] = (struct applied_result){
        .request_id = request_id, .status = status, .reply_at = reply_at, .reply_len = run->replies.len - reply_at};
}

static void add_lease_change(struct applier *a, struct lease_change change)
{
    struct applied_run *run = a->run;

    if ((run->lease_count & (run->lease_count + 1)) == 0) /* grows at 0, 1, 3, 7, ... */
        run->leases = mem_realloc_array(run->leases, 2 * run->lease_count + 1, sizeof *run->leases);
    run->leases[run->lease_count++] = change;
}

static struct wire_header header_at(const struct applier *a, int64_t revision)
{
    return (struct wire_header){a->o.cluster_id, a->o.member_id, revision, a->entry->term,
                                atomic_load_explicit(&a->leader_id, memory_order_relaxed)};
}

Etcdserverpb__ResponseHeader *applier_pb_header(struct applier *a, int64_t revision)
{
    Etcdserverpb__ResponseHeader *h = arena_alloc(&a->arena, sizeof *h);

    *h = pb_of_header(header_at(a, revision));
    return h;
}

void applier_reply_header(struct applier *a, int64_t revision)
{
    struct wire_header h = header_at(a, revision);
    wire_append_header(&a->run->replies, WIRE_TAG(1), &h);
}

/* --- key space ----------------------------------------------------------------------------------------------- */

static bool lease_exists(void *ctx, int64_t id)
{
    struct applier *a = ctx;
    return u64_map_get_number(&a->leases, (uint64_t)id) != 0;
}

static void note_key_moved(void *ctx, int64_t from, int64_t to)
{
    if (from != 0)
        add_lease_change(ctx, (struct lease_change){.kind = LEASE_KEY_DETACHED, .id = from});
    if (to != 0)
        add_lease_change(ctx, (struct lease_change){.kind = LEASE_KEY_ATTACHED, .id = to});
}

static struct txn_env env_of(struct applier *a, struct kv_txn *txn)
{
    kv_txn_begin(a->o.store, txn);
    txn->lease_changed = note_key_moved;
    txn->ctx = a;
    return (struct txn_env){
        .txn = txn, .arena = &a->arena, .events = &a->events, .lease_exists = lease_exists, .ctx = a};
}

static void end_txn(struct applier *a, struct kv_txn *txn, const struct txn_env *env)
{
    kv_txn_end(txn);
    a->run->put_count += env->put_count;
    a->run->put_bytes += env->put_bytes;
    a->run->delete_count += env->delete_count;
}

static struct txn_outcome apply_put(struct applier *a, const Etcdserverpb__PutRequest *q)
{
    struct kv_txn txn;
    struct txn_env env = env_of(a, &txn);
    const struct kv_pair *prev;
    struct txn_outcome o = txn_put(&env, q, &prev);

    end_txn(a, &txn, &env);
    if (o.err != OK || o.status != STATUS_OK)
        return o;
    applier_reply_header(a, txn.main);
    if (prev != NULL) {
        struct wire_kv kv = wire_of_pair(prev);
        wire_append_kv(&a->run->replies, WIRE_TAG(2), &kv);
    }
    return o;
}

static struct txn_outcome apply_delete_range(struct applier *a, const Etcdserverpb__DeleteRangeRequest *q)
{
    struct kv_txn txn;
    struct txn_env env = env_of(a, &txn);
    struct kv_pairs deleted;
    struct txn_outcome o = txn_delete_range(&env, q, &deleted);

    end_txn(a, &txn, &env);
    if (o.err != OK || o.status != STATUS_OK)
        return o;
    applier_reply_header(a, kv_txn_rev(&txn));
    wire_append_uint(&a->run->replies, 2, deleted.count);
    for (size_t i = 0; i < deleted.count && q->prev_kv; i++) {
        struct wire_kv kv = wire_of_pair(&deleted.items[i]);
        wire_append_kv(&a->run->replies, WIRE_TAG(3), &kv);
    }
    return o;
}

static struct txn_outcome apply_txn(struct applier *a, const Etcdserverpb__TxnRequest *q)
{
    struct kv_txn txn;
    struct txn_env env = env_of(a, &txn);
    Etcdserverpb__TxnResponse *reply = NULL;
    struct txn_outcome o = txn_run(&env, q, &reply);

    end_txn(a, &txn, &env);
    if (o.err != OK || o.status != STATUS_OK)
        return o;
    a->run->txn_count++;
    reply->header = applier_pb_header(a, kv_txn_rev(&txn));
    pb_encode(&reply->base, &a->run->replies);
    return o;
}

static struct txn_outcome apply_compaction(struct applier *a, int64_t revision)
{
    bool again = a->entry->index <= a->o.replay_index;
    err_t err = again ? kv_run_compact_again(a->o.store, revision) : kv_run_compact(a->o.store, revision);

    if (err == ERR_COMPACTED || err == ERR_FUTURE_REV)
        return (struct txn_outcome){OK, status_of_err(err)};
    if (err == OK)
        err = revision_times_prune(&a->revision_times);
    if (err != OK)
        return (struct txn_outcome){err, STATUS_OK};
    a->run->compacted_to = revision;
    applier_reply_header(a, kv_run_revision(a->o.store));
    return (struct txn_outcome){OK, STATUS_OK};
}

static struct txn_outcome apply_revision_bump(struct applier *a, const Internalpb__RevisionBumpRequest *q)
{
    if (q->raised_from != 0) {
        kv_raise_put(a->o.store,
                     (struct kv_raise){(uint64_t)q->raised_from, (uint64_t)kv_run_revision(a->o.store) + q->amount});
    } else {
        applier_set_recovered(a, !MUTANT(RECOVERY_NOT_RECORDED));
        applier_record_origin(a, a->entry->index, q->amount);
    }
    kv_run_bump(a->o.store, q->amount);
    return apply_compaction(a, kv_run_revision(a->o.store));
}

/* --- leases --------------------------------------------------------------------------------------------------- */

#define DATED_BIT (UINT64_C(1) << 63)

uint64_t applier_lease_value(int64_t ttl, bool is_dated)
{
    return min_u64((uint64_t)ttl + 1, DATED_BIT - 1) | (is_dated ? DATED_BIT : 0);
}

/* -1: there is no such lease. */
static int64_t ttl_of_value(uint64_t value)
{
    return (int64_t)(value & ~DATED_BIT) - 1;
}

static void forget_lease(struct applier *a, int64_t id)
{
    const int64_t ttl = ttl_of_value(u64_map_remove_number(&a->leases, (uint64_t)id));

    a->mark.digests[STATE_LEASES] -= state_mark_lease(id, ttl);
}

static const int64_t lease_ttl_max = 9000000000;

uint64_t applier_checkpoint_ms(int64_t ttl, int64_t remaining_ttl, uint32_t rounding_ms)
{
    if (remaining_ttl <= 0 || remaining_ttl > ttl || rounding_ms >= 1000 || (remaining_ttl == ttl && rounding_ms == 0))
        return 0;
    return (uint64_t)remaining_ttl * 1000 - rounding_ms;
}

/* For a grant or a checkpoint. */
static void store_lease(struct applier *a, struct lease_change change)
{
    Internalpb__Lease row = INTERNALPB__LEASE__INIT;
    uint8_t key[8], date[CLOCK_READING_BYTES];

    if (change.checkpoint_ms == 0)
        change.date = (struct clock_reading){0};
    row.id = change.id;
    row.ttl = change.ttl;
    row.remainingttl = (int64_t)((change.checkpoint_ms + 999) / 1000);
    row.rounding_ms = (uint32_t)((uint64_t)row.remainingttl * 1000 - change.checkpoint_ms);
    row.clock_reading = pb_binary(clock_reading_encode(&change.date, date));
    be64_encode(key, (uint64_t)change.id);
    if (!MUTANT(LEASE_ROW_LOST))
        kv_run_meta_put(a->o.store, KV_META_LEASE, bytes_of(key, 8), pb_encode_arena(&row.base, &a->arena));
    u64_map_set_number(&a->leases, (uint64_t)change.id, applier_lease_value(change.ttl, change.date.uptime_ms != 0));
    add_lease_change(a, change);
}

/* The leases are listed first, because storing one changes the map. */
void applier_drop_dates(struct applier *a)
{
    struct u64_map_slot *dated = arena_alloc(&a->arena, (a->leases.count + 1) * sizeof *dated);
    size_t count = 0;

    for (size_t i = 0; i < a->leases.cap; i++)
        if (a->leases.slots[i].id != 0 && (a->leases.slots[i].value & DATED_BIT) != 0)
            dated[count++] = a->leases.slots[i];
    for (size_t i = 0; i < count; i++)
        store_lease(a, (struct lease_change){.kind = LEASE_DATE_DROPPED,
                                             .id = (int64_t)dated[i].id,
                                             .ttl = ttl_of_value(dated[i].value)});
}

/* The minimum lets a lease outlast an election, which a lone store never has. Members may differ in it (state_mark.c). */
static int64_t min_ttl(const struct applier *a, int64_t id)
{
    return a->o.keeps_ttls && a->member_count == 1 && lease_id_is_per_key(id) ? 1 : a->o.lease_min_ttl;
}

static struct txn_outcome apply_lease_grant(struct applier *a, const Etcdserverpb__LeaseGrantRequest *q,
                                            struct clock_reading date)
{
    int64_t ttl = q->ttl < min_ttl(a, q->id) ? min_ttl(a, q->id) : q->ttl;
    /* A date needs a checkpoint, and the full TTL would be none. */
    const uint64_t checkpoint_ms = date.uptime_ms != 0 && ttl > 0 ? (uint64_t)ttl * 1000 - 1 : 0;

    if (q->id == 0)
        return (struct txn_outcome){OK, STATUS_LEASE_NOT_FOUND};
    if (q->ttl > lease_ttl_max)
        return (struct txn_outcome){OK, STATUS_LEASE_TTL_TOO_LARGE};
    if (lease_exists(a, q->id))
        return (struct txn_outcome){OK, STATUS_LEASE_EXISTS};
    store_lease(a, (struct lease_change){LEASE_GRANTED, q->id, ttl, checkpoint_ms, date});
    a->mark.digests[STATE_LEASES] += state_mark_lease(q->id, ttl);
    applier_reply_header(a, kv_run_revision(a->o.store));
    wire_append_uint(&a->run->replies, 2, (uint64_t)q->id);
    wire_append_uint(&a->run->replies, 3, (uint64_t)ttl);
    return (struct txn_outcome){OK, STATUS_OK};
}

/* The smallest range that holds these keys, which are in ascending order. */
static struct kv_range range_around(const struct bytes *keys, size_t count, struct arena *arena)
{
    const struct bytes last = keys[count - 1];
    uint8_t *const end = arena_zalloc(arena, last.len + 1);

    memcpy(end, last.data, last.len);
    return (struct kv_range){keys[0], bytes_of(end, last.len + 1)};
}

/* All keys of the lease go in one revision, in key order. */
static err_t delete_lease_keys(struct applier *a, int64_t id)
{
    struct kv_txn txn;
    struct bytes *keys;
    size_t count;
    bool wants_prev;
    err_t err = kv_run_lease_keys(a->o.store, id, &a->arena, &keys, &count);

    if (err != OK || count == 0)
        return err;
    wants_prev = event_recorder_wants_deleted(&a->events, range_around(keys, count, &a->arena));
    kv_txn_begin(a->o.store, &txn);
    if (!wants_prev)
        err = kv_txn_remember_keys(&txn, keys, count, &a->arena);
    if (MUTANT(LEASE_KEY_STAYS) && count > 1)
        count--;
    for (size_t i = 0; i < count && err == OK; i++) {
        struct kv_pair pair, *const prev = wants_prev ? &pair : NULL;

        err = kv_txn_delete(&txn, keys[i], &a->arena, prev);
        if (err == OK)
            event_recorder_delete(&a->events, keys[i], prev, txn.main);
    }
    kv_txn_end(&txn);
    return err == ERR_NOT_FOUND ? ERR_CORRUPT : err; /* a row without its key */
}

static struct txn_outcome apply_lease_revoke(struct applier *a, const Etcdserverpb__LeaseRevokeRequest *q)
{
    uint8_t key[8];
    err_t err;

    if (!lease_exists(a, q->id))
        return (struct txn_outcome){OK, STATUS_LEASE_NOT_FOUND};
    err = delete_lease_keys(a, q->id);
    if (err != OK)
        return (struct txn_outcome){err, STATUS_OK};
    be64_encode(key, (uint64_t)q->id);
    kv_run_meta_delete(a->o.store, KV_META_LEASE, bytes_of(key, 8));
    forget_lease(a, q->id);
    add_lease_change(a, (struct lease_change){.kind = LEASE_REVOKED, .id = q->id});
    applier_reply_header(a, kv_run_revision(a->o.store));
    return (struct txn_outcome){OK, STATUS_OK};
}

/* Those that are gone by now are passed over. */
static struct txn_outcome apply_lease_checkpoint(struct applier *a, const Etcdserverpb__LeaseCheckpointRequest *q,
                                                 struct clock_reading date)
{
    for (size_t i = 0; i < q->n_checkpoints; i++) {
        const Etcdserverpb__LeaseCheckpoint *c = q->checkpoints[i];
        const int64_t ttl = ttl_of_value(u64_map_get_number(&a->leases, (uint64_t)c->id));
        const uint64_t left_ms = applier_checkpoint_ms(ttl, c->remaining_ttl, c->rounding_ms);

        if (ttl >= 0)
            store_lease(a, (struct lease_change){LEASE_CHECKPOINTED, c->id, ttl, left_ms,
                                                 c->undated ? (struct clock_reading){0} : date});
    }
    applier_reply_header(a, kv_run_revision(a->o.store));
    return (struct txn_outcome){OK, STATUS_OK};
}

/* --- alarms ----------------------------------------------------------------------------------------------------- */

static bool alarm_active(const struct applier *a, uint32_t type)
{
    for (size_t i = 0; i < a->alarm_count; i++)
        if (a->alarms[i].type == type)
            return true;
    return false;
}

static size_t alarm_find(const struct applier *a, struct alarm alarm)
{
    size_t i;

    for (i = 0; i < a->alarm_count; i++)
        if (a->alarms[i].member_id == alarm.member_id && a->alarms[i].type == alarm.type)
            break;
    return i;
}

static struct bytes alarm_key(uint8_t key[12], struct alarm alarm)
{
    be64_encode(key, alarm.member_id);
    be32_encode(key + 8, alarm.type);
    return bytes_of(key, 12);
}

static void reply_alarm(struct applier *a, struct alarm alarm)
{
    struct buf one = {0};

    wire_append_uint(&one, 1, alarm.member_id);
    wire_append_uint(&one, 2, alarm.type);
    wire_append_bytes(&a->run->replies, WIRE_TAG(2), buf_bytes(&one));
    buf_deinit(&one);
}

static void alarm_add(struct applier *a, struct alarm alarm)
{
    a->alarms = mem_realloc_array(a->alarms, a->alarm_count + 1, sizeof *a->alarms);
    a->alarms[a->alarm_count++] = alarm;
}

/* An operator's request takes over the quota's alarm, but not the other way round. */
static void alarm_activate(struct applier *a, struct alarm alarm)
{
    const size_t at = alarm_find(a, alarm);
    const bool marked = alarm.by_quota && !MUTANT(ALARM_ORIGIN_LOST);
    uint8_t key[12];

    reply_alarm(a, alarm);
    if (at == a->alarm_count)
        alarm_add(a, alarm);
    else if (a->alarms[at].by_quota && !alarm.by_quota)
        a->alarms[at] = alarm;
    else
        return;
    if (!MUTANT(ALARM_ROW_LOST))
        kv_run_meta_put(a->o.store, KV_META_ALARM, alarm_key(key, alarm), bytes_str(marked ? KV_ALARM_BY_QUOTA : ""));
    a->cluster_changed = true;
}

static void alarm_deactivate(struct applier *a, struct alarm alarm)
{
    size_t at = alarm_find(a, alarm);
    uint8_t key[12];

    if (at == a->alarm_count)
        return;
    a->alarms[at] = a->alarms[--a->alarm_count];
    kv_run_meta_delete(a->o.store, KV_META_ALARM, alarm_key(key, alarm));
    a->cluster_changed = true;
    reply_alarm(a, alarm);
}

static struct txn_outcome apply_alarm(struct applier *a, const Etcdserverpb__AlarmRequest *q, bool by_quota)
{
    struct alarm alarm = {q->memberid, (uint32_t)q->alarm, by_quota};

    applier_reply_header(a, kv_run_revision(a->o.store));
    switch (q->action) {
    case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET:
        for (size_t i = 0; i < a->alarm_count; i++)
            if (alarm.type == 0 || a->alarms[i].type == alarm.type)
                reply_alarm(a, a->alarms[i]);
        break;
    case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE:
        if (alarm.type != 0)
            alarm_activate(a, alarm);
        break;
    case ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE:
        alarm_deactivate(a, alarm);
        break;
    default:
        return (struct txn_outcome){OK, STATUS_UNKNOWN_ALARM_ACTION};
    }
    return (struct txn_outcome){OK, STATUS_OK};
}

/* --- one entry ---------------------------------------------------------------------------------------------------- */

static int64_t cost_of(const Internalpb__InternalRaftRequest *q)
{
    if (q->put != NULL)
        return put_cost(q->put);
    if (q->txn != NULL)
        return txn_cost(q->txn);
    return q->lease_grant != NULL ? LEASE_GRANT_COST : 0;
}

static bool changes_keys(const Internalpb__InternalRaftRequest *q)
{
    return q->put != NULL || q->range != NULL || q->delete_range != NULL || q->txn != NULL || q->compaction != NULL ||
           q->lease_grant != NULL || q->lease_revoke != NULL;
}

static struct txn_outcome dispatch(struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    if (q->put != NULL)
        return apply_put(a, q->put);
    if (q->txn != NULL)
        return apply_txn(a, q->txn);
    if (q->delete_range != NULL)
        return apply_delete_range(a, q->delete_range);
    if (q->compaction != NULL)
        return apply_compaction(a, q->compaction->revision);
    if (q->lease_grant != NULL)
        return apply_lease_grant(a, q->lease_grant, clock_reading_decode(pb_bytes(q->clock_reading)));
    if (q->lease_revoke != NULL)
        return apply_lease_revoke(a, q->lease_revoke);
    if (q->lease_checkpoint != NULL)
        return apply_lease_checkpoint(a, q->lease_checkpoint, clock_reading_decode(pb_bytes(q->clock_reading)));
    if (q->alarm != NULL)
        return apply_alarm(a, q->alarm, q->by_quota);
    if (q->cluster_version_set != NULL)
        return (struct txn_outcome){applier_cluster_version(a, q->cluster_version_set), STATUS_OK};
    if (q->cluster_member_attr_set != NULL)
        return applier_member_attributes(a, q->cluster_member_attr_set);
    if (q->downgrade_info_set != NULL) {
        applier_downgrade(a, q->downgrade_info_set);
        return (struct txn_outcome){OK, STATUS_OK};
    }
    if (q->revision_bump != NULL)
        return apply_revision_bump(a, q->revision_bump);
    if (request_is_auth(request_kind_of(q)))
        return applier_auth(a, q);
    if (q->range != NULL || q->downgrade_version_test != NULL)
        return (struct txn_outcome){OK, STATUS_OK}; /* nobody here waits for it, and it changes nothing */
    return (struct txn_outcome){ERR_VERSION, STATUS_OK};
}

/* After a request of that cost was applied. */
static bool is_over_quota(const struct applier *a, int64_t cost)
{
    if (a->o.quota_counts_live_data)
        return kv_run_db_bytes_in_use(a->o.store) >= a->o.quota_bytes;
    return a->db_bytes + a->run_cost + cost >= a->o.quota_bytes;
}

static struct txn_outcome filter_and_dispatch(struct applier *a, const Internalpb__InternalRaftRequest *q)
{
    int64_t cost = cost_of(q);
    struct txn_outcome o;

    if (changes_keys(q) && alarm_active(a, ALARM_CORRUPT))
        return (struct txn_outcome){OK, STATUS_CORRUPT};
    if (cost > 0 && alarm_active(a, ALARM_NOSPACE) && !MUTANT(ALARM_IGNORED))
        return (struct txn_outcome){OK, STATUS_NO_SPACE};
    o = applier_auth_check(a, q);
    if (o.err != OK || o.status != STATUS_OK)
        return o;
    o = dispatch(a, q);
    if (cost > 0) {
        /* Applied all the same: the quota is local and must not decide what members apply. */
        if (is_over_quota(a, cost)) {
            a->run->raise_nospace = true;
            if (o.status == STATUS_OK)
                o.status = STATUS_NO_SPACE;
        }
        a->run_cost += cost;
    }
    return o;
}

static uint64_t now_ns(const struct applier *a)
{
    return a->o.now_ns == NULL ? 0 : a->o.now_ns();
}

static void publish_applying(struct applier *a, struct applying request)
{
    atomic_store_explicit(&a->applying, (uint64_t)request.op << 32 | request.bytes, memory_order_relaxed);
}

struct applying applier_applying(const struct applier *a)
{
    const uint64_t packed = atomic_load_explicit(&a->applying, memory_order_relaxed);

    return (struct applying){(enum request_op)(packed >> 32), (uint32_t)packed};
}

static void note_applied(struct applier *a, struct applying request, bool success, uint64_t ns)
{
    request_times_note(&a->times, request.op, success, ns);
    if (a->slowest.bytes == 0 || ns > a->slowest_ns) {
        a->slowest = request;
        a->slowest_ns = ns;
    }
}

static err_t apply_stamp(struct applier *a, struct bytes field)
{
    struct time_stamp stamp;

    if (field.len == 0 || !time_stamp_decode(field, &stamp) || stamp.term != a->entry->term)
        return OK;
    return revision_times_stamp(&a->revision_times, a->entry->index, &stamp);
}

static err_t apply_request(struct applier *a, const struct raft_entry *e)
{
    Internalpb__InternalRaftRequest *q = (Internalpb__InternalRaftRequest *)pb_decode_in_place(
        &internalpb__internal_raft_request__descriptor, &a->arena, e->data);
    size_t reply_at = a->run->replies.len;
    uint64_t request_id, start = now_ns(a);
    struct applying request;
    struct txn_outcome o;

    if (q == NULL)
        q = v2_request_decode(&a->arena, e->data);
    if (q == NULL)
        return ERR_VERSION; /* no damage: what is stored and sent has checksums */
    request_id = q->id != 0 ? q->id : q->header != NULL ? q->header->id : 0;
    request = (struct applying){request_op_of(request_kind_of(q)), (uint32_t)e->data.len};
    publish_applying(a, request);
    o.err = apply_stamp(a, pb_bytes(q->time_stamp));
    if (o.err == OK)
        o = filter_and_dispatch(a, q);
    if (o.err != OK)
        return o.err;
    note_applied(a, request, o.status == STATUS_OK, now_ns(a) - start);
    if (o.status != STATUS_OK)
        a->run->replies.len = reply_at;
    applier_add_result(a, request_id, o.status, reply_at);
    if (q->compaction != NULL && q->compaction->physical && is_ours(a, request_id))
        a->run->results[a->run->result_count - 1].wait_compaction = true;
    return OK;
}

static err_t apply_entry(struct applier *a, const struct raft_entry *e)
{
    const int64_t revision = kv_run_revision(a->o.store);
    err_t err = OK;

    a->entry = e;
    if (e->type == RAFT_ENTRY_CONF_CHANGE)
        FAILPOINT(beforeApplyOneConfChange);
    else if (e->type == RAFT_ENTRY_NORMAL)
        FAILPOINT(beforeApplyOneEntryNormal);
    if (e->type == RAFT_ENTRY_CONF_CHANGE)
        err = applier_conf_change(a, e);
    else if (e->type != RAFT_ENTRY_NORMAL)
        err = ERR_VERSION;
    else if (e->data.len > 0)
        err = apply_request(a, e);
    revision_times_applied(&a->revision_times, e->term, revision);
    arena_reset(&a->arena);
    return err;
}

/* --- runs ---------------------------------------------------------------------------------------------------------- */

static void fail_run(struct applier *a, err_t err, uint64_t index)
{
    a->run->err = err;
    snprintf(a->run->report, sizeof a->run->report, "applying log entry %llu failed: %s", (unsigned long long)index,
             err == ERR_VERSION ? "this version of orlop does not support the request; upgrade this member"
                                : err_text(err));
}

static struct applied_run *take_run(struct applier *a)
{
    struct applied_run *run = a->run;

    a->run = NULL;
    a->slowest = (struct applying){0};
    publish_applying(a, a->slowest);
    return run;
}

/* Their keys are read together. */
static void tell_ending_leases(struct applier *a, const struct raft_entry *entries, size_t count)
{
    int64_t *leases = NULL;
    size_t ending = 0;

    for (size_t i = 0; i < count && ending < ENDING_LEASES_MAX; i++) {
        int64_t lease = entries[i].type == RAFT_ENTRY_NORMAL ? request_ended_lease(entries[i].data) : 0;
        if (lease == 0 || !lease_exists(a, lease))
            continue;
        if (leases == NULL)
            leases = arena_alloc(&a->arena, min_size(count - i, ENDING_LEASES_MAX) * sizeof *leases);
        leases[ending++] = lease;
        publish_applying(a, (struct applying){REQUEST_OP_LEASE_REVOKE, (uint32_t)entries[i].data.len});
    }
    kv_run_end_leases(a->o.store, leases, ending);
    arena_reset(&a->arena);
}

/* An entry of a few bytes may find many keys, and a log may have many such entries side by side. */
static bool run_is_full(const struct applier *const a)
{
    const size_t bytes = kv_run_bytes(a->o.store) + a->run->replies.len + a->events.storage.len;

    return a->run->entry_count > 0 && bytes > (a->o.run_bytes_max == 0 ? RUN_BYTES_DEFAULT : a->o.run_bytes_max);
}

void applier_set_prev_ranges(struct applier *a, struct watch_prev_ranges *ranges)
{
    assert(a->events.prev_ranges == NULL);
    a->events.prev_ranges = watch_prev_ranges_ref(ranges);
}

const struct applied_run *applier_prepare(struct applier *a, const struct raft_entry *entries, size_t count,
                                          int watch_demand)
{
    assert(a->run == NULL);
    a->run = mem_alloc(sizeof *a->run);
    memset(a->run, 0, offsetof(struct applied_run, conf));
    a->run->report[0] = '\0';
    a->run->compacted_to = -1;
    a->events.demand = watch_demand;
    kv_run_begin(a->o.store);
    tell_ending_leases(a, entries, count);
    for (size_t i = 0; i < count && !run_is_full(a); i++) {
        err_t err;
        if (entries[i].index <= a->applied_index)
            continue;
        assert(entries[i].index == a->applied_index + 1);
        err = apply_entry(a, &entries[i]);
        if (err != OK) {
            fail_run(a, err, entries[i].index);
            break;
        }
        a->applied_index = entries[i].index;
        a->applied_term = entries[i].term;
        a->run->entry_count++;
        if (a->applied_index % STATE_MARK_EVERY == 0)
            a->run->multiple_mark =
                applier_mark(a, kv_run_revision(a->o.store), kv_run_compact_rev(a->o.store), kv_run_chain(a->o.store));
    }
    revision_times_seal(&a->revision_times);
    publish_applying(a, a->slowest);
    a->run->applied_index = a->applied_index;
    return a->run;
}

struct applied_run *applier_commit(struct applier *a)
{
    struct applied_run *run = a->run;
    struct kv_store_status status;
    err_t err;

    assert(run != NULL);
    if (run->err != OK)
        return take_run(a);
    err = kv_run_commit(a->o.store, a->applied_index, a->applied_term, &run->view);
    if (err_passes(err) || err == ERR_BUSY) {
        run = mem_zalloc(sizeof *run);
        run->err = err;
        run->is_open = true;
        return run;
    }
    if (err != OK) {
        fail_run(a, err, a->applied_index);
        return take_run(a);
    }
    kv_store_status(a->o.store, &status);
    run->term = a->applied_term;
    run->end_mark = applier_mark_of_view(a, run->view);
    run->events = event_recorder_take(&a->events, a->revision + 1, status.revision);
    a->revision = status.revision;
    a->db_bytes = status.db_bytes;
    a->run_cost = 0;
    if (a->cluster_changed)
        run->cluster = applier_cluster_info(a);
    a->cluster_changed = false;
    if (a->auth_changed)
        run->auth = auth_state_ref(a->auth);
    a->auth_changed = false;
    a->result_cap = 0;
    return take_run(a);
}

struct applied_run *applier_run(struct applier *a, const struct raft_entry *entries, size_t count, int watch_demand)
{
    applier_prepare(a, entries, count, watch_demand);
    return applier_commit(a);
}

err_t applier_run_all(struct applier *const a, const struct raft_entry *const entries, const size_t count,
                      char *const report, const size_t size)
{
    err_t err = OK;

    while (err == OK && count > 0 && a->applied_index < entries[count - 1].index) {
        struct applied_run *const run = applier_run(a, entries, count, WATCH_NOTHING);

        err = run->err;
        if (err != OK)
            snprintf(report, size, "%s", run->report);
        applied_run_free(run);
    }
    return err;
}

struct request_times *applier_times(struct applier *a)
{
    return &a->times;
}
