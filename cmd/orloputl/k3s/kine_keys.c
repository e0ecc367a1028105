#include "cmd/orloputl/k3s/kine_keys.h"

#include <inttypes.h>

#include "base/encoding/printable.h"
#include "base/mem.h"
#include "server/dir/layout.h"
#include "storage/kv/kv_load.h"
#include "storage/kv/kv_row.h"
#include "storage/kv/kv_sort.h"

enum {
    SORT_BYTES = 16 << 20,
    INDEX_STEP_ROWS = 1000, /* between two checks for a signal */
    MIB = 1 << 20,
    /* An update repeats the key in its condition and in both branches. The rest is for the encoding, and a small change. */
    UPDATE_KEY_COPIES = 3,
    UPDATE_EXTRA_BYTES = 4096,
};
static const int64_t ttl_s_max = 9000000000; /* the longest lease that etcd grants */

struct kine_keys {
    struct import_job *job;
    struct kv_load *load;
    struct kv_sort *records; /* by revision, which is the order that `load` needs */
    struct buf record;
    uint64_t count;
    bool has_bootstrap;
    struct buf largest_key;
    uint64_t largest_update_bytes, oversized_count; /* updates above the server's default limit */
};

static err_t written(const struct kine_keys *keys, err_t err)
{
    return err == OK ? OK : utl_fail(keys->job->u, err, "cannot write the new database: %s", err_text(err));
}

static err_t corrupt(const struct kine_keys *keys, int64_t revision, const char *why)
{
    return utl_fail(keys->job->u, ERR_CORRUPT, "%s is corrupt: the key at revision %" PRId64 " %s. Import a backup",
                    keys->job->source, revision, why);
}

err_t kine_keys_new(struct import_job *job, struct kine_keys **out)
{
    struct kine_keys *keys = mem_zalloc(sizeof *keys);
    err_t err;

    keys->job = job;
    keys->records = kv_sort_new(job->member.disk, DIR_RECORDS_PATH, SORT_BYTES);
    err = written(keys, kv_load_new(job->member.tables, job->member.disk, DIR_ROWS_PATH, &keys->load));
    if (err == OK)
        *out = keys;
    else
        kine_keys_free(keys);
    return err;
}

void kine_keys_free(struct kine_keys *keys)
{
    if (keys == NULL)
        return;
    kv_load_free(keys->load);
    kv_sort_free(keys->records);
    buf_deinit(&keys->record);
    buf_deinit(&keys->largest_key);
    mem_free(keys);
}

static err_t put_message(struct kine_keys *keys, enum kv_meta table, struct bytes key, const ProtobufCMessage *message)
{
    buf_clear(&keys->record);
    pb_encode(message, &keys->record);
    return written(keys, kv_load_meta(keys->load, table, key, buf_bytes(&keys->record)));
}

static err_t put_lease(struct kine_keys *keys, int64_t ttl_s)
{
    Internalpb__Lease lease = INTERNALPB__LEASE__INIT;
    uint8_t id[8];

    lease.id = lease.ttl = ttl_s;
    be64_encode(id, (uint64_t)ttl_s);
    return put_message(keys, KV_META_LEASE, bytes_of(id, sizeof id), &lease.base);
}

static struct kv_version version_of(const struct kine_key *k)
{
    struct kv_version v = {.create = k->create_revision,
                           .main = k->mod_revision,
                           .version = k->version,
                           .value_len = (uint32_t)k->value.len};

    if (v.version <= 0)
        v.version = v.create == v.main ? 1 : 2;
    if (k->ttl_s > 0)
        v.lease = k->ttl_s < ttl_s_max ? k->ttl_s : ttl_s_max;
    return v;
}

/* kine accepts larger writes than etcd and orlop do by default. */
static void note_size(struct kine_keys *keys, const struct kine_key *k)
{
    const uint64_t update_bytes = (uint64_t)k->value.len + UPDATE_KEY_COPIES * k->key.len + UPDATE_EXTRA_BYTES;

    keys->oversized_count += update_bytes > keys->job->max_request_bytes;
    if (update_bytes <= keys->largest_update_bytes)
        return;
    keys->largest_update_bytes = update_bytes;
    buf_clear(&keys->largest_key);
    buf_append_bytes(&keys->largest_key, k->key);
}

static void warn_of_oversized(const struct kine_keys *keys)
{
    const uint64_t limit = (keys->largest_update_bytes / MIB + 2) * MIB;
    struct arena scratch = {0};

    if (keys->oversized_count > 0 && keys->job->u->request != NULL)
        keys->job->result.request_bytes = (int64_t)limit;
    else if (keys->oversized_count > 0)
        buf_printf(&keys->job->warnings,
                   "Warning: %" PRIu64
                   " of the objects may be too large to update under orlop's default request limit. "
                   "The largest is %s. Start orlop with --max-request-bytes=%" PRIu64 ".\n",
                   keys->oversized_count, printable_text(&scratch, buf_bytes(&keys->largest_key)), limit);
    arena_deinit(&scratch);
}

err_t kine_keys_add(struct kine_keys *keys, const struct kine_key *key)
{
    const struct kv_version v = version_of(key);
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    err_t err;

    if (key->key.len == 0)
        return corrupt(keys, v.main, "has no name");
    if (v.create <= 0 || v.create > v.main)
        return corrupt(keys, v.main, "has an impossible create revision");
    keys->count++;
    note_size(keys, key);
    keys->has_bootstrap |= bytes_start_with(key->key, BYTES_LIT("/bootstrap/"));
    buf_clear(&keys->record);
    kv_record_head(key->key, &v, &keys->record);
    buf_append_bytes(&keys->record, key->value);
    kv_record_tail(&v, &keys->record);
    err = written(keys, kv_sort_put(keys->records, kv_revision_encode(v.main, 0, false, revision),
                                    buf_bytes(&keys->record), (struct bytes){0}));
    return err == OK && v.lease != 0 ? put_lease(keys, v.lease) : err;
}

static err_t load_records(struct kine_keys *keys)
{
    struct bytes revision, record;
    uint64_t done = 0;
    err_t err;

    while ((err = kv_sort_next(keys->records, &revision, &record)) == OK) {
        err = kv_load_record(keys->load, revision, record);
        if (err == ERR_CORRUPT)
            return corrupt(keys, kv_load_revision(keys->load), "shares that revision with another key");
        err = err == OK ? task_progress(&keys->job->u->task, ++done, 2 * keys->count) : written(keys, err);
        if (err != OK)
            return err;
    }
    kv_sort_free(keys->records);
    keys->records = NULL;
    return err == ERR_NOT_FOUND ? OK : written(keys, err);
}

static err_t put_cluster(struct kine_keys *keys, struct raft_conf conf)
{
    const struct bootstrap *cluster = keys->job->cluster;
    Raftpb__ConfState state = RAFTPB__CONF_STATE__INIT;
    uint8_t id[8];
    err_t err;

    state.n_voters = conf.voter_count;
    state.voters = conf.voters;
    err = put_message(keys, KV_META_CLUSTER, BYTES_LIT("confState"), &state.base);
    for (size_t i = 0; err == OK && i < cluster->member_count; i++) {
        be64_encode(id, cluster->members[i]->id);
        err = put_message(keys, KV_META_MEMBER, bytes_of(id, sizeof id), &cluster->members[i]->base);
    }
    return err;
}

static err_t build_index(struct kine_keys *keys, const struct kv_load_position *at)
{
    uint8_t revision[KV_TOMBSTONE_REVISION_BYTES];
    bool more = true;
    /* The empty record of a raised revision, as in a restored snapshot: etcd takes its revision from it. */
    err_t err = written(
        keys, kv_load_record(keys->load, kv_revision_encode(at->revision, 0, false, revision), (struct bytes){0}));

    for (uint64_t done = 0; err == OK && more; done += INDEX_STEP_ROWS) {
        err = written(keys, kv_load_finish(keys->load, at, INDEX_STEP_ROWS, &more));
        if (err == OK)
            err = task_progress(&keys->job->u->task, keys->count + done, 2 * keys->count);
    }
    return err;
}

err_t kine_keys_finish(struct kine_keys *keys, int64_t revision)
{
    struct import_job *job = keys->job;
    const struct raft_log_snapshot start = bootstrap_restored(job->cluster);
    struct kv_load_position at = {.applied_index = start.index, .term = start.term, .removed_rev = -1};
    err_t err;

    if (keys->count == 0)
        return utl_fail(job->u, ERR_NOT_FOUND,
                        "%s holds no keys: it is not the cluster's datastore, or it is a copy without its -wal file",
                        job->source);
    if (revision > INT64_MAX / 2 - job->bump_revision)
        return utl_fail(job->u, ERR_CONFIG, "the revision of %s (%" PRId64 ") is too high to be raised by %" PRId64,
                        job->source, revision, job->bump_revision);
    if (!keys->has_bootstrap)
        buf_printf(&job->warnings, "Warning: %s has no /bootstrap/ key, which every k3s datastore has.\n", job->source);
    warn_of_oversized(keys);
    at.revision = at.compact_rev = revision + job->bump_revision;
    err = load_records(keys);
    if (err == OK && kv_load_revision(keys->load) > revision)
        err = corrupt(keys, kv_load_revision(keys->load), "is newer than the datastore");
    if (err == OK)
        err = put_cluster(keys, start.conf);
    return err == OK ? build_index(keys, &at) : err;
}
