#include <stdio.h>

#include "base/json/read.h"
#include "base/mem.h"
#include "proto/pb.h"
#include "server/apply/applier_private.h"

static char **copy_strings(char **items, size_t count)
{
    char **copy = mem_alloc((count + 1) * sizeof *copy);

    for (size_t i = 0; i < count; i++)
        copy[i] = mem_strdup(items[i]);
    return copy;
}

static struct member_info info_of_row(const struct member_row *row)
{
    struct arena arena = {0};
    struct member_info info = {.id = row->id};
    Etcdserverpb__Member *m =
        (Etcdserverpb__Member *)pb_decode(&etcdserverpb__member__descriptor, &arena, buf_bytes(&row->row));

    if (m != NULL) { /* checked when it was loaded or stored */
        info.name = mem_strdup(m->name);
        info.peer_urls = copy_strings(m->peerurls, m->n_peerurls);
        info.peer_url_count = m->n_peerurls;
        info.client_urls = copy_strings(m->clienturls, m->n_clienturls);
        info.client_url_count = m->n_clienturls;
        info.is_learner = m->islearner;
        info.incarnation = row->incarnation;
    }
    arena_deinit(&arena);
    return info;
}

struct cluster_info *applier_cluster_info(struct applier *a)
{
    struct cluster_info *c = mem_zalloc(sizeof *c);

    c->refs = 1;
    c->alarm_count = a->alarm_count;
    c->alarms = mem_alloc(a->alarm_count * sizeof *c->alarms);
    if (a->alarm_count > 0)
        memcpy(c->alarms, a->alarms, a->alarm_count * sizeof *c->alarms);
    c->member_count = a->member_count;
    c->members = mem_alloc(a->member_count * sizeof *c->members);
    for (size_t i = 0; i < a->member_count; i++)
        c->members[i] = info_of_row(&a->members[i]);
    c->removed_count = a->removed_count;
    c->removed = mem_alloc((a->removed_count + 1) * sizeof *c->removed);
    if (a->removed_count > 0)
        memcpy(c->removed, a->removed, a->removed_count * sizeof *c->removed);
    buf_append_bytes(&c->barred_names, buf_bytes(&a->barred_names));
    c->recovered = a->recovered;
    c->retired_witness = a->conf.witness == 0 ? a->witness.id : 0;
    memcpy(c->cluster_version, a->cluster_version, sizeof c->cluster_version);
    c->downgrade = a->downgrade;
    return c;
}

struct applied_run *applier_state(struct applier *a)
{
    struct applied_run *state = mem_zalloc(sizeof *state);

    state->cluster = applier_cluster_info(a);
    state->auth = auth_state_ref(a->auth);
    state->conf = a->conf;
    state->removed_self = applier_was_removed(a, a->o.member_id);
    return state;
}

/* --- loading --------------------------------------------------------------------------------------------------- */

struct load {
    struct applier *a;
    struct applied_run *first;
    size_t lease_cap;
    bool damaged;
};

static bool load_lease(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;
    struct arena arena = {0};
    Internalpb__Lease *row = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, &arena, value);

    if (row == NULL || key.len != 8 || row->id == 0 || (uint64_t)row->id != be64_decode(key.data) || row->ttl < 0) {
        l->damaged = true;
    } else {
        struct applied_run *run = l->first;
        if (run->lease_count == l->lease_cap) {
            l->lease_cap = l->lease_cap == 0 ? 64 : 2 * l->lease_cap;
            run->leases = mem_realloc_array(run->leases, l->lease_cap, sizeof *run->leases);
        }
        run->leases[run->lease_count++] = (struct lease_change){
            LEASE_GRANTED, row->id, row->ttl, applier_checkpoint_ms(row->ttl, row->remainingttl, row->rounding_ms),
            clock_reading_decode(pb_bytes(row->clock_reading))};
        u64_map_set_number(&l->a->leases, (uint64_t)row->id, applier_lease_value(row->ttl, row->clock_reading.len > 0));
        l->a->mark.digests[STATE_LEASES] += state_mark_lease(row->id, row->ttl);
    }
    arena_deinit(&arena);
    return !l->damaged;
}

static bool load_alarm(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;
    struct applier *a = l->a;

    if (key.len != 12) {
        l->damaged = true;
        return false;
    }
    a->alarms = mem_realloc_array(a->alarms, a->alarm_count + 1, sizeof *a->alarms);
    a->alarms[a->alarm_count++] =
        (struct alarm){be64_decode(key.data), be32_decode(key.data + 8), bytes_eq(value, BYTES_LIT(KV_ALARM_BY_QUOTA))};
    return true;
}

static bool load_member(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;
    struct applier *a = l->a;
    struct arena arena = {0};
    struct member_row *m;

    if (key.len != 8 || pb_decode(&etcdserverpb__member__descriptor, &arena, value) == NULL) {
        l->damaged = true;
    } else { /* rows come in order of the id */
        a->members = mem_realloc_array(a->members, a->member_count + 1, sizeof *a->members);
        m = &a->members[a->member_count++];
        *m = (struct member_row){.id = be64_decode(key.data)};
        buf_append_bytes(&m->row, value);
    }
    arena_deinit(&arena);
    return !l->damaged;
}

static bool load_removed(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;
    struct applier *a = l->a;

    (void)value;
    if (key.len != 8) {
        l->damaged = true;
        return false;
    }
    a->removed = mem_realloc_array(a->removed, a->removed_count + 1, sizeof *a->removed);
    a->removed[a->removed_count++] = be64_decode(key.data);
    return true;
}

static bool same_ids(const uint64_t *ids, size_t count, const uint64_t *others, size_t other_count)
{
    return count == other_count && (count == 0 || memcmp(ids, others, count * sizeof *ids) == 0);
}

/* The stored configuration is for those who read the tables without us; it must say what the members say. */
static bool load_conf(struct applier *a, struct bytes value)
{
    struct arena arena = {0};
    Raftpb__ConfState *s = (Raftpb__ConfState *)pb_decode(&raftpb__conf_state__descriptor, &arena, value);
    bool fits = s != NULL && applier_derive_conf(a, &a->conf) &&
                same_ids(s->voters, s->n_voters, a->conf.voters, a->conf.voter_count) &&
                same_ids(s->learners, s->n_learners, a->conf.learners, a->conf.learner_count);

    arena_deinit(&arena);
    return fits;
}

static bool load_incarnation(struct applier *a, struct bytes id, struct bytes value)
{
    if (id.len != 8 || value.len != 8)
        return false;
    for (size_t i = 0; i < a->member_count; i++)
        if (a->members[i].id == be64_decode(id.data))
            a->members[i].incarnation = be64_decode(value.data);
    return true;
}

/* {"target-version":"3.6.0","enabled":true}, as it was written here */
static void load_downgrade(struct applier *a, struct bytes value)
{
    struct json_object *json = json_read(value);
    const char *target = json_as_text(json_get(json, "target-version"));

    a->downgrade = (struct downgrade_info){.enabled = json_is_true(json_get(json, "enabled"))};
    snprintf(a->downgrade.target, sizeof a->downgrade.target, "%s", target == NULL ? "" : target);
    json_read_free(json);
}

static void load_barred_name(struct applier *a, struct bytes key)
{
    const size_t skipped = sizeof KV_BARRED_NAME_PREFIX - 1;

    buf_append(&a->barred_names, key.data + skipped, key.len - skipped);
    buf_append_byte(&a->barred_names, 0);
}

static bool load_cluster(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;
    struct applier *a = l->a;

    if (bytes_eq(key, BYTES_LIT("clusterVersion")))
        snprintf(a->cluster_version, sizeof a->cluster_version, "%.*s", (int)value.len, (const char *)value.data);
    else if (bytes_eq(key, BYTES_LIT("downgrade")))
        load_downgrade(a, value);
    else if (bytes_eq(key, BYTES_LIT("confState")))
        l->damaged = !load_conf(a, value);
    else if (bytes_eq(key, BYTES_LIT(KV_WITNESS_KEY)))
        l->damaged = !applier_witness_load(a, value);
    else if (bytes_eq(key, recovered_key))
        a->recovered = true;
    else if (bytes_start_with(key, BYTES_LIT(KV_BARRED_NAME_PREFIX)))
        load_barred_name(a, key);
    else if (bytes_start_with(key, incarnation_key_prefix))
        l->damaged = !load_incarnation(
            a, bytes_of(key.data + incarnation_key_prefix.len, key.len - incarnation_key_prefix.len), value);
    return !l->damaged;
}

static bool load_auth(void *ctx, struct bytes key, struct bytes value)
{
    struct load *l = ctx;

    l->damaged = auth_state_load(l->a->auth, key, value) != OK;
    return !l->damaged;
}

static err_t load_all(struct load *l, struct kv_view *v)
{
    static const struct {
        enum kv_meta table;
        bool (*each)(void *, struct bytes, struct bytes);
    } tables[] = {
        {KV_META_LEASE, load_lease},     {KV_META_ALARM, load_alarm},     {KV_META_MEMBER, load_member},
        {KV_META_REMOVED, load_removed}, {KV_META_CLUSTER, load_cluster}, {KV_META_AUTH, load_auth},
    };

    for (size_t i = 0; i < ARRAY_LEN(tables); i++) {
        err_t err = kv_view_meta_scan(v, tables[i].table, (struct bytes){0}, tables[i].each, l);
        if (err != OK)
            return err;
        if (l->damaged)
            return ERR_CORRUPT;
    }
    return OK;
}

struct state_mark applier_mark(struct applier *a, int64_t revision, int64_t compact_rev, uint64_t chain)
{
    if (a->marked_auth_revision != a->auth->revision || a->marked_auth_enabled != a->auth->enabled) {
        state_mark_set_users(&a->mark, a->auth);
        a->marked_auth_revision = a->auth->revision;
        a->marked_auth_enabled = a->auth->enabled;
    }
    a->mark.index = a->applied_index;
    state_mark_set_keys(&a->mark, revision, compact_rev, chain);
    return a->mark;
}

struct state_mark applier_mark_of_view(struct applier *a, const struct kv_view *v)
{
    return applier_mark(a, kv_view_revision(v), kv_view_compact_rev(v), kv_view_chain(v));
}

err_t applier_open(const struct applier_options *o, struct applier **out, struct applied_run **first)
{
    struct applier *a = mem_zalloc(sizeof *a);
    struct applied_run *run = mem_zalloc(sizeof *run);
    struct load load = {.a = a, .first = run};
    err_t err;

    a->o = *o;
    a->auth = auth_state_new();
    request_times_init(&a->times, 100000, 20);
    run->view = kv_store_view(o->store);
    err = load_all(&load, run->view);
    if (err == OK)
        err = revision_times_open(&a->revision_times, o->store, run->view);
    if (err != OK) {
        applied_run_free(run);
        applier_close(a);
        return err;
    }
    a->applied_index = run->applied_index = kv_view_applied_index(run->view);
    a->applied_term = run->term = kv_view_term(run->view);
    run->leader_id = &a->leader_id;
    a->revision = kv_view_revision(run->view);
    a->db_bytes = kv_view_db_bytes(run->view);
    run->cluster = applier_cluster_info(a);
    run->auth = auth_state_ref(a->auth);
    run->end_mark = applier_mark_of_view(a, run->view);
    run->conf = a->conf;
    run->removed_self = applier_was_removed(a, o->member_id);
    *out = a;
    *first = run;
    return OK;
}

void applier_close(struct applier *a)
{
    if (a == NULL)
        return;
    applied_run_free(a->run);
    u64_map_deinit(&a->leases);
    mem_free(a->alarms);
    for (size_t i = 0; i < a->member_count; i++)
        buf_deinit(&a->members[i].row);
    mem_free(a->members);
    mem_free(a->removed);
    buf_deinit(&a->barred_names);
    auth_state_unref(a->auth);
    arena_deinit(&a->arena);
    event_recorder_deinit(&a->events);
    mem_free(a);
}
