#include "server/builder/first_state.h"

#include "server/builder/offline_run.h"
#include "storage/kv/kv_origin.h"

/* All members start with this state, so they do not differ. An old member's quota alarm clears itself if there is room. */
static void renew_alarm(struct kv_store *store, struct bytes key)
{
    const uint32_t type = key.len == 12 ? be32_decode(key.data + 8) : ETCDSERVERPB__ALARM_TYPE__NONE;

    if (type == ETCDSERVERPB__ALARM_TYPE__CORRUPT)
        kv_run_meta_delete(store, KV_META_ALARM, key);
    else if (type == ETCDSERVERPB__ALARM_TYPE__NOSPACE && be64_decode(key.data) != 0)
        kv_run_meta_put(store, KV_META_ALARM, key, BYTES_LIT(KV_ALARM_BY_QUOTA));
}

static bool is_version(enum kv_meta table, struct bytes key)
{
    return table == KV_META_CLUSTER &&
           (bytes_eq(key, BYTES_LIT("clusterVersion")) || bytes_eq(key, BYTES_LIT("downgrade")));
}

static err_t clear_table(struct kv_store *store, struct kv_view *old, enum kv_meta table)
{
    struct kv_rows *rows = kv_rows_of_meta(old, table, (struct bytes){0});
    struct bytes key, value;
    err_t err;

    while ((err = kv_rows_next(rows, &key, &value)) == OK)
        if (table == KV_META_ALARM)
            renew_alarm(store, key);
        else if (!is_version(table, key))
            kv_run_meta_delete(store, table, key);
    kv_rows_free(rows);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void put_members(struct kv_store *store, const struct bootstrap *b)
{
    struct raft_log_snapshot at = bootstrap_restored(b);
    Raftpb__ConfState conf = RAFTPB__CONF_STATE__INIT;
    struct arena arena = {0};
    uint8_t id[8];

    for (size_t i = 0; i < b->member_count; i++) {
        be64_encode(id, b->members[i]->id);
        kv_run_meta_put(store, KV_META_MEMBER, bytes_of(id, sizeof id), pb_encode_arena(&b->members[i]->base, &arena));
    }
    conf.n_voters = at.conf.voter_count;
    conf.voters = at.conf.voters;
    kv_run_meta_put(store, KV_META_CLUSTER, BYTES_LIT("confState"), pb_encode_arena(&conf.base, &arena));
    arena_deinit(&arena);
}

static err_t replace_cluster(struct kv_store *store, struct kv_view *old, const struct first_state *f)
{
    static const enum kv_meta cleared[] = {KV_META_ALARM, KV_META_MEMBER, KV_META_REMOVED, KV_META_CLUSTER,
                                           KV_META_LOCAL};
    const uint64_t revision = (uint64_t)kv_view_revision(old);
    err_t err = OK;

    kv_run_begin(store);
    for (size_t i = 0; err == OK && i < ARRAY_LEN(cleared); i++)
        err = clear_table(store, old, cleared[i]);
    put_members(store, f->cluster);
    if (f->source_cluster != 0)
        kv_origin_put(store, &(struct kv_origin){KV_ORIGIN_RESTORED, f->source_cluster, kv_view_applied_index(old),
                                                 revision, revision + (uint64_t)f->bump, f->leader_rises});
    return err == OK ? offline_run_commit(store) : err;
}

/* Deletions take revisions of the bump, which are compacted. Without a bump they take one more. */
err_t first_state_write(struct kv_store *store, struct first_state *f)
{
    const struct raft_log_snapshot at = bootstrap_restored(f->cluster);
    struct kv_view *old = kv_store_view(store);
    err_t err = f->access != NULL ? access_write(f->access, store, f->bump, &f->dropped_keys) : OK;
    const int64_t revision = kv_view_revision(old) + (f->bump > 0 ? f->bump : f->dropped_keys > 0);
    const struct kv_load_position position = {
        at.index, at.term, revision, f->bump > 0 ? revision : kv_view_compact_rev(old), kv_view_removed_rev(old)};

    if (err == OK)
        err = replace_cluster(store, old, f);
    kv_view_unref(old);
    return err == OK ? kv_load_move(store, &position, f->bump > 0) : err;
}
