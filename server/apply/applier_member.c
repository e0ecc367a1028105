/* The cluster's own entries: configuration changes (docs/etcd/raft-wire.md 4), what members publish, the cluster version.
 *
 * Every check looks only at the entry and at what entries before it left behind, so all members decide alike. The one limit that
 * is a flag (learners) travels in the entry; an entry of an etcd member does not carry it, then our own flag counts, and
 * etcd's rule that the flag be the same everywhere. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/version.h"
#include "server/apply/applier_private.h"
#include "server/apply/bootstrap.h"
#include "server/apply/conf_change.h"
#include "server/apply/member_json.h"
#include "storage/kv/kv_origin.h"

const struct bytes incarnation_key_prefix = {(const uint8_t *)"incarnation/", 12};
const struct bytes recovered_key = {(const uint8_t *)"recovered", 9};

/* --- rows ------------------------------------------------------------------------------------------------------ */

static struct member_row *member_find(struct applier *a, uint64_t id)
{
    for (size_t i = 0; i < a->member_count; i++)
        if (a->members[i].id == id)
            return &a->members[i];
    return NULL;
}

/* Keeps the encoded row, sorted by id. */
static struct member_row *member_remember(struct applier *a, uint64_t id, struct bytes row)
{
    struct member_row *m = member_find(a, id);
    size_t at = 0;

    if (m == NULL) {
        a->members = mem_realloc_array(a->members, a->member_count + 1, sizeof *a->members);
        while (at < a->member_count && a->members[at].id < id)
            at++;
        memmove(a->members + at + 1, a->members + at, (a->member_count - at) * sizeof *a->members);
        a->member_count++;
        m = &a->members[at];
        *m = (struct member_row){.id = id};
    }
    buf_clear(&m->row);
    buf_append_bytes(&m->row, row);
    a->cluster_changed = true;
    return m;
}

/* No entry's result depends on these rows: etcd and older releases do not keep them. */
static void set_barred(struct applier *a, const char *name, bool barred)
{
    struct buf *names = &a->barred_names, key = {0};
    uint8_t *found = barred_name_find(names, name);
    const size_t len = strlen(name) + 1;

    if (name[0] == '\0' || barred == (found != NULL))
        return;
    buf_printf(&key, KV_BARRED_NAME_PREFIX "%s", name);
    if (barred) {
        kv_run_meta_put(a->o.store, KV_META_CLUSTER, buf_bytes(&key), (struct bytes){0});
        buf_append(names, name, len);
    } else {
        kv_run_meta_delete(a->o.store, KV_META_CLUSTER, buf_bytes(&key));
        names->len -= len;
        memmove(found, found + len, (size_t)(names->data + names->len - found));
    }
    buf_deinit(&key);
}

void applier_set_recovered(struct applier *a, bool recovered)
{
    if (recovered)
        kv_run_meta_put(a->o.store, KV_META_CLUSTER, recovered_key, (struct bytes){0});
    else if (a->recovered)
        kv_run_meta_delete(a->o.store, KV_META_CLUSTER, recovered_key);
    a->recovered = recovered;
    a->cluster_changed = true;
}

static void member_store(struct applier *a, const Etcdserverpb__Member *m)
{
    struct bytes row = pb_encode_arena(&m->base, &a->arena);
    uint8_t key[8];

    be64_encode(key, m->id);
    if (!MUTANT(CONF_ROW_LOST))
        kv_run_meta_put(a->o.store, KV_META_MEMBER, bytes_of(key, 8), row);
    member_remember(a, m->id, row);
    set_barred(a, m->name, false);
}

static struct bytes incarnation_key(struct applier *a, uint64_t id)
{
    uint8_t *key = arena_alloc(&a->arena, incarnation_key_prefix.len + 8);

    memcpy(key, incarnation_key_prefix.data, incarnation_key_prefix.len);
    be64_encode(key + incarnation_key_prefix.len, id);
    return bytes_of(key, incarnation_key_prefix.len + 8);
}

static void incarnation_store(struct applier *a, struct member_row *m, uint64_t incarnation)
{
    uint8_t value[8];

    be64_encode(value, incarnation);
    kv_run_meta_put(a->o.store, KV_META_CLUSTER, incarnation_key(a, m->id), bytes_of(value, 8));
    m->incarnation = incarnation;
}

static void removed_remember(struct applier *a, uint64_t id)
{
    size_t at = a->removed_count;

    a->removed = mem_realloc_array(a->removed, a->removed_count + 1, sizeof *a->removed);
    for (; at > 0 && a->removed[at - 1] > id; at--)
        a->removed[at] = a->removed[at - 1];
    a->removed[at] = id;
    a->removed_count++;
}

static void member_remove(struct applier *a, struct member_row *m)
{
    uint64_t id = m->id;
    uint8_t key[8];

    be64_encode(key, id);
    kv_run_meta_delete(a->o.store, KV_META_MEMBER, bytes_of(key, 8));
    kv_run_meta_delete(a->o.store, KV_META_CLUSTER, incarnation_key(a, id));
    kv_run_meta_put(a->o.store, KV_META_REMOVED, bytes_of(key, 8), (struct bytes){0});
    buf_deinit(&m->row);
    memmove(m, m + 1, (size_t)(a->members + a->member_count - (m + 1)) * sizeof *m);
    a->member_count--;
    removed_remember(a, id);
    a->cluster_changed = true;
}

/* A row was encoded here, so it decodes. */
static Etcdserverpb__Member *member_decode(struct applier *a, const struct member_row *row)
{
    Etcdserverpb__Member *m =
        (Etcdserverpb__Member *)pb_decode(&etcdserverpb__member__descriptor, &a->arena, buf_bytes(&row->row));

    assert(m != NULL);
    return m;
}

bool applier_was_removed(const struct applier *a, uint64_t id)
{
    for (size_t i = 0; i < a->removed_count; i++)
        if (a->removed[i] == id)
            return true;
    return false;
}

/* --- the configuration -------------------------------------------------------------------------------------------- */

bool applier_derive_conf(struct applier *a, struct raft_conf *out)
{
    struct raft_conf conf = {0};

    for (size_t i = 0; i < a->member_count; i++) {
        const struct member_row *row = &a->members[i];
        bool learner = member_decode(a, row)->islearner;
        uint32_t *count = learner ? &conf.learner_count : &conf.voter_count;

        if (*count == (learner ? (uint32_t)RAFT_LEARNERS_MAX : (uint32_t)RAFT_VOTERS_MAX))
            return false;
        (learner ? conf.learners : conf.voters)[(*count)++] = row->id; /* rows are sorted, so ids are */
    }
    *out = conf;
    return true;
}

static void conf_store(struct applier *a)
{
    Raftpb__ConfState state = RAFTPB__CONF_STATE__INIT;
    bool fits = applier_derive_conf(a, &a->conf);

    assert(fits); /* checked before the change */
    applier_witness_follow_voters(a);
    state.n_voters = a->conf.voter_count;
    state.voters = a->conf.voters;
    state.n_learners = a->conf.learner_count;
    state.learners = a->conf.learners;
    kv_run_meta_put(a->o.store, KV_META_CLUSTER, BYTES_LIT("confState"), pb_encode_arena(&state.base, &a->arena));
    a->run->conf_changed = true;
    a->run->conf = a->conf;
}

/* --- checks --------------------------------------------------------------------------------------------------------- */

static bool has_url(const Etcdserverpb__Member *m, const char *url)
{
    for (size_t i = 0; i < m->n_peerurls; i++)
        if (strcmp(m->peerurls[i], url) == 0)
            return true;
    return false;
}

/* Does a member other than `m` itself use one of its peer URLs? */
static bool url_taken(struct applier *a, const Etcdserverpb__Member *m)
{
    for (size_t i = 0; i < a->member_count; i++) {
        const Etcdserverpb__Member *other = member_decode(a, &a->members[i]);

        if (other->id == m->id)
            continue;
        for (size_t k = 0; k < m->n_peerurls; k++)
            if (has_url(other, m->peerurls[k]))
                return true;
    }
    return false;
}

static enum status check_add(struct applier *a, const struct member_context *c)
{
    int64_t learners_max = c->max_learners >= 0 ? c->max_learners : a->o.max_learners;

    if (member_find(a, c->member->id) != NULL)
        return STATUS_MEMBER_EXISTS;
    if (url_taken(a, c->member))
        return STATUS_PEER_URL_EXISTS;
    if (c->member->islearner && (int64_t)a->conf.learner_count + 1 > learners_max)
        return STATUS_TOO_MANY_LEARNERS;
    /* Ours alone: etcd has no such limit. */
    if (c->member->islearner ? a->conf.learner_count == RAFT_LEARNERS_MAX : a->conf.voter_count == RAFT_VOTERS_MAX)
        return STATUS_TOO_MANY_MEMBERS;
    return STATUS_OK;
}

static enum status check_promote(struct applier *a, uint64_t id)
{
    const struct member_row *row = member_find(a, id);

    if (row == NULL)
        return STATUS_MEMBER_NOT_FOUND;
    if (!member_decode(a, row)->islearner)
        return STATUS_MEMBER_NOT_LEARNER;
    return a->conf.voter_count == RAFT_VOTERS_MAX ? STATUS_TOO_MANY_MEMBERS : STATUS_OK;
}

/* --- changes -------------------------------------------------------------------------------------------------------- */

static enum status add(struct applier *a, const struct member_context *c)
{
    enum status status = check_add(a, c);

    if (status == STATUS_OK)
        member_store(a, c->member);
    return status;
}

static enum status promote(struct applier *a, uint64_t id)
{
    enum status status = check_promote(a, id);
    Etcdserverpb__Member *m;

    if (status != STATUS_OK)
        return status;
    m = member_decode(a, member_find(a, id));
    m->islearner = false;
    member_store(a, m);
    return STATUS_OK;
}

static bool is_by_operator(const Raftpb__ConfChange *change)
{
    return !bootstrap_is_forced_removal(change) &&
           (!bytes_eq(pb_bytes(change->context), BYTES_LIT(MEMBER_JSON_REPLACED)) || MUTANT(JOIN_REPLACED_BARRED));
}

static enum status remove_member(struct applier *a, const Raftpb__ConfChange *change)
{
    const uint64_t id = change->node_id;
    struct member_row *row = member_find(a, id);

    if (row == NULL)
        return STATUS_MEMBER_NOT_FOUND;
    if (a->conf.voter_count == 1 && a->conf.voters[0] == id && !MUTANT(LAST_VOTER_REMOVED))
        return STATUS_NOT_ENOUGH_STARTED;
    if (is_by_operator(change))
        set_barred(a, member_decode(a, row)->name, true);
    if (bootstrap_is_forced_removal(change))
        applier_set_recovered(a, false);
    member_remove(a, row);
    if (id == a->o.member_id)
        a->run->removed_self = true;
    return STATUS_OK;
}

/* Only the peer URLs: a learner stays one, whatever the entry says. */
static enum status update(struct applier *a, const Etcdserverpb__Member *with)
{
    const struct member_row *row = member_find(a, with->id);
    Etcdserverpb__Member *m;

    if (row == NULL)
        return STATUS_MEMBER_NOT_FOUND;
    if (url_taken(a, with))
        return STATUS_PEER_URL_EXISTS;
    m = member_decode(a, row);
    m->peerurls = with->peerurls;
    m->n_peerurls = with->n_peerurls;
    member_store(a, m);
    return STATUS_OK;
}

/* --- the answer: all four kinds are header, then (add: the member), then all members --------------------------------- */

static Etcdserverpb__Member **all_members(struct applier *a)
{
    Etcdserverpb__Member **list = arena_alloc(&a->arena, (a->member_count + 1) * sizeof *list);

    for (size_t i = 0; i < a->member_count; i++)
        list[i] = member_decode(a, &a->members[i]);
    return list;
}

static void reply_added(struct applier *a, Etcdserverpb__Member *m)
{
    Etcdserverpb__MemberAddResponse r = ETCDSERVERPB__MEMBER_ADD_RESPONSE__INIT;

    r.header = applier_pb_header(a, 0);
    r.member = m;
    r.members = all_members(a);
    r.n_members = a->member_count;
    pb_encode(&r.base, &a->run->replies);
}

/* Remove, update and promote answer with the same fields. */
static void reply_members(struct applier *a)
{
    Etcdserverpb__MemberRemoveResponse r = ETCDSERVERPB__MEMBER_REMOVE_RESPONSE__INIT;

    r.header = applier_pb_header(a, 0);
    r.members = all_members(a);
    r.n_members = a->member_count;
    pb_encode(&r.base, &a->run->replies);
}

/* --- one configuration entry ------------------------------------------------------------------------------------------- */

static bool is_add(const Raftpb__ConfChange *change, const struct member_context *c)
{
    return (change->type == RAFTPB__CONF_CHANGE__TYPE__ADD_NODE && !c->is_promote) ||
           change->type == RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE;
}

static enum status change_members(struct applier *a, const Raftpb__ConfChange *change, const struct member_context *c)
{
    if (conf_change_witness(change) != 0)
        return applier_witness_set(a, conf_change_witness(change));
    if (applier_was_removed(a, change->node_id))
        return STATUS_MEMBER_NOT_FOUND;
    switch (change->type) {
    case RAFTPB__CONF_CHANGE__TYPE__ADD_NODE:
        return c->is_promote ? promote(a, change->node_id) : add(a, c);
    case RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE:
        return add(a, c);
    case RAFTPB__CONF_CHANGE__TYPE__UPDATE_NODE:
        return update(a, c->member);
    default: /* the caller let nothing else through */
        return remove_member(a, change);
    }
}

/* Everything but a removal carries a member, whose id must be the one the entry speaks of. */
static err_t decode_change(struct applier *a, const struct raft_entry *e, Raftpb__ConfChange **change,
                           struct member_context *context)
{
    Raftpb__ConfChange *c = (Raftpb__ConfChange *)pb_decode(&raftpb__conf_change__descriptor, &a->arena, e->data);

    if (c == NULL)
        return ERR_CORRUPT;
    if ((int)c->type < RAFTPB__CONF_CHANGE__TYPE__ADD_NODE || c->type > RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE)
        return ERR_VERSION;
    *change = c;
    if (c->type == RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE)
        return OK;
    if (!member_json_decode(&a->arena, pb_bytes(c->context), context) || context->member->id != c->node_id)
        return ERR_CORRUPT;
    /* What raft does with the entry is what the row must say. */
    context->member->islearner = c->type == RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE;
    return OK;
}

void applier_record_origin(struct applier *a, uint64_t index, uint64_t bump)
{
    const uint64_t revision = (uint64_t)kv_run_revision(a->o.store);

    kv_origin_put(a->o.store,
                  &(struct kv_origin){KV_ORIGIN_FORCED, a->o.cluster_id, index, revision, revision + bump, false});
}

err_t applier_conf_change(struct applier *a, const struct raft_entry *e)
{
    struct member_context context = {0};
    Raftpb__ConfChange *change;
    size_t reply_at = a->run->replies.len;
    err_t err = decode_change(a, e, &change, &context);
    enum status status;

    if (err != OK)
        return err;
    status = change_members(a, change, &context);
    if (bootstrap_is_forced_removal(change)) {
        revision_times_interrupt(&a->revision_times);
        applier_record_origin(a, e->index, 0);
    }
    if (status == STATUS_OK) {
        conf_store(a);
        if (is_add(change, &context))
            reply_added(a, context.member);
        else
            reply_members(a);
    }
    applier_add_result(a, change->id, status, reply_at);
    return OK;
}

/* --- what members publish ---------------------------------------------------------------------------------------------- */

/* The first incarnation a member publishes is its own for ever: another one under this id comes from a data directory that does
 * not know what the first one promised. */
struct txn_outcome applier_member_attributes(struct applier *a, const Internalpb__ClusterMemberAttrSetRequest *q)
{
    struct member_row *row = member_find(a, q->member_id);
    const Internalpb__Attributes *with = q->member_attributes;
    Etcdserverpb__Member *m;

    if (row == NULL || with == NULL)
        return (struct txn_outcome){OK, STATUS_OK}; /* of a member that was removed meanwhile */
    if (with->incarnation != 0 && row->incarnation != 0 && with->incarnation != row->incarnation)
        return (struct txn_outcome){OK, STATUS_INCARNATION};
    m = member_decode(a, row);
    m->name = with->name;
    m->n_clienturls = with->n_client_urls;
    m->clienturls = with->client_urls;
    member_store(a, m);
    if (with->incarnation != 0 && row->incarnation == 0)
        incarnation_store(a, row, with->incarnation);
    /* It is an etcd, which would renew a lease without removing its date. */
    if (with->incarnation == 0 && !MUTANT(DATED_BESIDE_ETCD))
        applier_drop_dates(a);
    return (struct txn_outcome){OK, STATUS_OK};
}

/* A cluster that speaks a newer version than this program must not be followed (docs/etcd/raft-wire.md 10). */
err_t applier_cluster_version(struct applier *a, const Internalpb__ClusterVersionSetRequest *q)
{
    unsigned major, minor, own_major, own_minor;

    if (!version_parse(q->ver, &major, &minor) || strlen(q->ver) >= sizeof a->cluster_version)
        return ERR_CORRUPT;
    if (!version_parse(ETCD_VERSION, &own_major, &own_minor) || major > own_major ||
        (major == own_major && minor > own_minor))
        return ERR_VERSION;
    snprintf(a->cluster_version, sizeof a->cluster_version, "%s", q->ver);
    kv_run_meta_put(a->o.store, KV_META_CLUSTER, BYTES_LIT("clusterVersion"), bytes_str(a->cluster_version));
    a->cluster_changed = true;
    return OK;
}

void applier_downgrade(struct applier *a, const Internalpb__DowngradeInfoSetRequest *q)
{
    struct buf json = {0};

    a->downgrade = (struct downgrade_info){.enabled = q->enabled};
    if (q->enabled)
        snprintf(a->downgrade.target, sizeof a->downgrade.target, "%.*s", (int)strcspn(q->ver, "\"\\"), q->ver);
    json_begin_object(&json, NULL);
    json_write_text(&json, "target-version", a->downgrade.target);
    json_write_bool(&json, "enabled", q->enabled);
    json_end_object(&json);
    kv_run_meta_put(a->o.store, KV_META_CLUSTER, BYTES_LIT("downgrade"), buf_bytes(&json));
    buf_deinit(&json);
    a->cluster_changed = true;
}
