#include "tests/sim/cluster_sim_model.h"

#include <string.h>

#include "base/mem.h"
#include "server/apply/txn_check.h"
#include "tests/sim/cluster_sim.h"

uint64_t cs_hash(uint64_t h, const void *data, size_t len)
{
    const uint8_t *p = data;

    h ^= 0xcbf29ce484222325u;
    for (; len >= 8; p += 8, len -= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        h = (h ^ word) * 0x9e3779b97f4a7c15u;
        h ^= h >> 32;
    }
    for (; len > 0; p++, len--)
        h = (h ^ *p) * 0x100000001b3u;
    return h ^ h >> 29;
}

void cs_key_name(int key, uint8_t out[CS_KEY_BYTES])
{
    out[0] = 'k';
    out[1] = (uint8_t)('0' + key / 10);
    out[2] = (uint8_t)('0' + key % 10);
}

int cs_key_of(struct bytes name)
{
    int key;

    if (name.len != CS_KEY_BYTES || name.data[0] != 'k' || name.data[1] < '0' || name.data[2] < '0')
        return -1;
    key = (name.data[1] - '0') * 10 + name.data[2] - '0';
    return key < CS_KEYS ? key : -1;
}

void cs_model_init(struct cs_model *m)
{
    m->rev = 1;
    m->compact_rev = -1;
    m->users.revision = 1;
}

void cs_model_deinit(struct cs_model *m)
{
    mem_free(m->commits);
    mem_free(m->changes);
    mem_free(m->first_change);
    mem_free(m->made_us);
    for (size_t i = 0; i < CS_KEYS; i++)
        mem_free(m->keys[i].items);
    u64_map_deinit(&m->appended);
    u64_map_deinit(&m->requests);
    u64_map_deinit(&m->leases);
    u64_map_deinit(&m->alarms);
    u64_map_deinit(&m->quota_alarms);
    arena_deinit(&m->arena);
}

const struct cs_commit *cs_model_request(const struct cs_model *m, uint64_t request_id, uint64_t *index)
{
    *index = request_id == 0 ? 0 : (uint64_t)(uintptr_t)u64_map_get(&m->requests, request_id);
    return *index == 0 ? NULL : &m->commits[*index - 1];
}

const struct cs_version *cs_model_get(const struct cs_model *m, int key, int64_t rev)
{
    const struct cs_key *k = &m->keys[key];
    size_t low = 0, high = k->count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (k->items[middle].rev <= rev)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 || k->items[low - 1].deleted ? NULL : &k->items[low - 1];
}

const struct cs_change *cs_model_changes(const struct cs_model *m, int64_t rev, size_t *count)
{
    size_t from, to;

    *count = 0;
    if (rev < 2 || rev > m->rev)
        return NULL;
    from = m->first_change[rev];
    to = rev == m->rev ? m->change_count : m->first_change[rev + 1];
    *count = to - from;
    return m->changes + from;
}

/* --- changes ------------------------------------------------------------------------------------------------------ */

struct step { /* one entry */
    struct cs *sim;
    struct cs_model *m;
    struct cs_commit *commit;
};

static const struct cs_version *newest(const struct cs_model *m, int key)
{
    const struct cs_key *k = &m->keys[key];
    return k->count == 0 || k->items[k->count - 1].deleted ? NULL : &k->items[k->count - 1];
}

static void change(struct step *t, int key, struct cs_version v)
{
    struct cs_model *m = t->m;
    struct cs_key *k = &m->keys[key];

    if (!t->commit->changed) {
        t->commit->changed = true;
        m->rev++;
        if ((size_t)m->rev + 1 >= m->rev_cap) {
            m->rev_cap = m->rev_cap == 0 ? 1024 : 2 * m->rev_cap;
            m->first_change = mem_realloc_array(m->first_change, m->rev_cap, sizeof *m->first_change);
            m->made_us = mem_realloc_array(m->made_us, m->rev_cap, sizeof *m->made_us);
        }
        m->made_us[m->rev] = t->sim->now_us;
        m->first_change[m->rev] = m->change_count;
    }
    if (k->count == k->cap) {
        k->cap = k->cap == 0 ? 64 : 2 * k->cap;
        k->items = mem_realloc_array(k->items, k->cap, sizeof *k->items);
    }
    if (m->change_count == m->change_cap) {
        m->change_cap = m->change_cap == 0 ? 1024 : 2 * m->change_cap;
        m->changes = mem_realloc_array(m->changes, m->change_cap, sizeof *m->changes);
    }
    v.rev = m->rev;
    if (v.create == 0)
        v.create = m->rev;
    k->items[k->count] = v;
    m->changes[m->change_count++] = (struct cs_change){key, k, k->count++};
}

static int key_of(struct step *t, ProtobufCBinaryData name)
{
    int key = cs_key_of(pb_bytes(name));

    CS_CHECK(t->sim, "workload", key >= 0, "an entry with a key nobody wrote");
    return key;
}

static bool lease_is_there(struct step *t, const Etcdserverpb__PutRequest *q)
{
    return q->lease == 0 || u64_map_get(&t->m->leases, (uint64_t)q->lease) != NULL;
}

static void put(struct step *t, const Etcdserverpb__PutRequest *q)
{
    int key = key_of(t, q->key);
    const struct cs_version *before = newest(t->m, key);

    change(t, key,
           (struct cs_version){.create = before == NULL ? 0 : before->create,
                               .version = before == NULL ? 1 : before->version + 1,
                               .lease = q->lease,
                               .value = cs_value(pb_bytes(q->value))});
}

static int64_t delete_range(struct step *t, const Etcdserverpb__DeleteRangeRequest *q)
{
    int first = key_of(t, q->key), end = q->range_end.len == 0 ? first + 1 : CS_KEYS;
    int64_t count = 0;

    if (q->range_end.len > 0 && cs_key_of(pb_bytes(q->range_end)) >= 0)
        end = cs_key_of(pb_bytes(q->range_end));
    for (int key = first; key < end; key++) {
        if (newest(t->m, key) == NULL)
            continue;
        change(t, key, (struct cs_version){.deleted = true});
        count++;
    }
    return count;
}

static int64_t compared(const struct cs_version *v, const Etcdserverpb__Compare *c, int64_t *want)
{
    switch (c->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        *want = c->version;
        return v == NULL ? 0 : v->version;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        *want = c->create_revision;
        return v == NULL ? 0 : v->create;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        *want = c->lease;
        return v == NULL ? 0 : v->lease;
    default:
        *want = c->mod_revision;
        return v == NULL ? 0 : v->rev;
    }
}

static bool holds(struct step *t, const Etcdserverpb__Compare *c)
{
    int64_t want, have = compared(newest(t->m, key_of(t, c->key)), c, &want);

    switch (c->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return have > want;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return have < want;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL:
        return have != want;
    default:
        return have == want;
    }
}

static void txn(struct step *t, const Etcdserverpb__TxnRequest *q)
{
    Etcdserverpb__RequestOp *const *ops;
    size_t count;
    bool yes = true;

    for (size_t i = 0; i < q->n_compare; i++)
        yes = holds(t, q->compare[i]) && yes;
    t->commit->succeeded = yes;
    count = yes ? q->n_success : q->n_failure;
    ops = yes ? q->success : q->failure;
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT &&
            !lease_is_there(t, ops[i]->request_put)) {
            t->commit->status = STATUS_LEASE_NOT_FOUND; /* and nothing of it happens */
            return;
        }
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            put(t, ops[i]->request_put);
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            t->commit->deleted += delete_range(t, ops[i]->request_delete_range);
    }
}

static void revoke(struct step *t, int64_t id)
{
    bool existed = u64_map_remove(&t->m->leases, (uint64_t)id) != NULL;

    cs_lease_revoked(t->sim, id, existed);
    if (!existed) {
        t->commit->status = STATUS_LEASE_NOT_FOUND;
        return;
    }
    for (int key = 0; key < CS_KEYS; key++) {
        const struct cs_version *v = newest(t->m, key);
        if (v == NULL || v->lease != id)
            continue;
        change(t, key, (struct cs_version){.deleted = true});
        cs_cover(t->sim, CS_COVER_LEASE_KEYS_GONE);
    }
}

/* The leader's own compaction keeps what is young. */
static void check_retention(struct step *t, int64_t rev)
{
    const struct cs *s = t->sim;
    uint64_t age_us = rev > 1 && rev <= t->m->rev ? s->now_us - t->m->made_us[rev] : 0;

    if (cs_asked_compaction(s, t->commit->request_id) || cs_quota_explains_compaction(t->sim))
        return;
    cs_cover(t->sim, CS_COVER_AUTO_COMPACTIONS);
    if (s->options.auto_compact_ms == 0)
        CS_CHECK(t->sim, "S5 retention",
                 s->options.auto_compact_revisions > 0 && rev <= t->m->rev - s->options.auto_compact_revisions,
                 "revision %" PRId64 " of %" PRId64 " is compacted by nobody's wish", rev, t->m->rev);
    else /* by a clock that may be fast */
        CS_CHECK(t->sim, "S5 retention", rev < 2 || age_us > (uint64_t)s->options.auto_compact_ms * 940,
                 "revision %" PRId64 " is compacted after %" PRIu64 " us", rev, age_us);
}

static void compact(struct step *t, int64_t rev)
{
    check_retention(t, rev);
    if (rev <= t->m->compact_rev) {
        t->commit->status = STATUS_COMPACTED;
    } else if (rev > t->m->rev) {
        t->commit->status = STATUS_FUTURE_REV;
    } else {
        t->m->compact_rev = rev;
        cs_cover(t->sim, CS_COVER_COMPACTIONS);
    }
}

static bool takes_space(const Internalpb__InternalRaftRequest *q)
{
    return q->put != NULL || q->lease_grant != NULL || (q->txn != NULL && txn_cost(q->txn) > 0);
}

/* Whether its author may, as the users stand here. */
static bool is_refused(struct step *t, const Internalpb__InternalRaftRequest *q)
{
    t->commit->status = cs_users_check(t->m, q);
    if (t->commit->status == STATUS_AUTH_OLD_REVISION)
        cs_cover(t->sim, CS_COVER_USERS_MOVED);
    else if (t->commit->status != STATUS_OK)
        cs_cover(t->sim, CS_COVER_USERS_DENIED);
    return t->commit->status != STATUS_OK;
}

static void request(struct step *t, const Internalpb__InternalRaftRequest *q)
{
    if (t->m->alarms.count > 0 && takes_space(q)) {
        t->commit->status = STATUS_NO_SPACE;
    } else if (is_refused(t, q)) {
        return;
    } else if (request_is_auth(request_kind_of(q))) {
        t->commit->status = cs_users_change(&t->m->users, q);
        cs_cover(t->sim, CS_COVER_USERS_CHANGED);
    } else if (q->put != NULL) {
        if (lease_is_there(t, q->put))
            put(t, q->put);
        else
            t->commit->status = STATUS_LEASE_NOT_FOUND;
    } else if (q->delete_range != NULL) {
        t->commit->deleted = delete_range(t, q->delete_range);
    } else if (q->txn != NULL) {
        txn(t, q->txn);
    } else if (q->lease_grant != NULL) {
        if (u64_map_get(&t->m->leases, (uint64_t)q->lease_grant->id) != NULL)
            t->commit->status = STATUS_LEASE_EXISTS;
        else
            u64_map_set(&t->m->leases, (uint64_t)q->lease_grant->id, t->m);
    } else if (q->lease_revoke != NULL) {
        revoke(t, q->lease_revoke->id);
    } else if (q->compaction != NULL) {
        compact(t, q->compaction->revision);
    } else if (q->alarm != NULL) {
        cs_quota_alarm_entry(t->sim, q->alarm, q->by_quota);
    }
}

/* --- entries ------------------------------------------------------------------------------------------------------ */

static void decode(struct step *t, const struct raft_entry *e)
{
    Internalpb__InternalRaftRequest *q = (Internalpb__InternalRaftRequest *)pb_decode(
        &internalpb__internal_raft_request__descriptor, &t->m->arena, e->data);

    CS_CHECK(t->sim, "R8 decode", q != NULL, "entry %" PRIu64 " cannot be decoded", e->index);
    t->commit->request_id = q->header == NULL ? q->id : q->header->id;
    if (t->commit->request_id != 0) {
        CS_CHECK(t->sim, "C2 once", u64_map_get(&t->m->requests, t->commit->request_id) == NULL,
                 "request %" PRIx64 " is committed twice, at %" PRIu64 " and %" PRIu64, t->commit->request_id,
                 (uint64_t)(uintptr_t)u64_map_get(&t->m->requests, t->commit->request_id), e->index);
        cs_load_committed(t->sim, t->commit->request_id, e->term);
        u64_map_set(&t->m->requests, t->commit->request_id, (void *)(uintptr_t)e->index);
    }
    request(t, q);
    arena_reset(&t->m->arena);
}

void cs_model_entry(struct cs *s, const struct raft_entry *e)
{
    struct cs_model *m = &s->model;
    uint64_t hash = cs_hash(e->type, e->data.data, e->data.len);
    struct step t = {s, m, NULL};

    CS_CHECK(s, "R8 order", e->index <= m->commit_count + 1, "entry %" PRIu64 " is applied before %zu", e->index,
             m->commit_count + 1);
    if (e->index <= m->commit_count) {
        const struct cs_commit *c = &m->commits[e->index - 1];
        CS_CHECK(s, "R8 same entry", c->term == e->term && c->hash == hash,
                 "entry %" PRIu64 " of term %" PRIu64 " is another one than that of term %" PRIu64, e->index, e->term,
                 c->term);
        return;
    }
    cs_image_commits(s, e);
    if (m->commit_count == m->commit_cap) {
        m->commit_cap = m->commit_cap == 0 ? 1024 : 2 * m->commit_cap;
        m->commits = mem_realloc_array(m->commits, m->commit_cap, sizeof *m->commits);
    }
    t.commit = &m->commits[m->commit_count++];
    *t.commit = (struct cs_commit){
        .is_conf_change = e->type != RAFT_ENTRY_NORMAL, .term = e->term, .hash = hash, .status = STATUS_OK};
    if (e->type == RAFT_ENTRY_NORMAL && e->data.len > 0)
        decode(&t, e);
    if (e->type == RAFT_ENTRY_CONF_CHANGE)
        cs_conf_committed(s, e->data);
    t.commit->rev = m->rev;
    t.commit->alarms = (uint32_t)m->alarms.count;
    t.commit->quota_alarms = (uint32_t)m->quota_alarms.count;
    t.commit->users = m->users;
    cs_note(s, hash + e->index);
}
