/* The operation READ_SOURCE verifies a snapshot or a stopped member, and sends its newest state.
 *
 * A snapshot has its records in revision order. An external sort of their keys finds the newest record of each. Its
 * values are neither sorted nor copied: a pair says where the file has them. */
#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/encoding/text.h"
#include "base/os/scratch_dir.h"
#include "base/u64_map.h"
#include "base/version.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/k3s/zip.h"
#include "cmd/orloputl/snapshot_input.h"
#include "cmd/orloputl/status.h"
#include "server/builder/access.h"
#include "server/builder/lease_date.h"
#include "storage/disk/disk_posix.h"
#include "storage/kv/kv_row.h"
#include "storage/kv/kv_sort.h"

enum { SORT_BYTES = 16 << 20, RECORDS_BETWEEN_PROGRESS = 4096 };

struct record {
    struct kv_version version;
    uint64_t value_at;
    uint32_t value_crc;
};

struct index {
    struct utl *u;
    struct disk *disk;
    struct bytes prefix;     /* of the keys that are wanted */
    struct kv_sort *records; /* key -> its struct record, or nothing for a tombstone */
    uint64_t record_count;
    struct u64_map lease_ttls, lease_ends; /* by ID */
    bool has_corrupt_alarm;
};

static err_t scratch_failed(const struct index *x, err_t err)
{
    return utl_fail(x->u, err, "cannot use a temporary file in %s: %s; set TMPDIR to another directory", scratch_dir(),
                    err_text(err));
}

static err_t send_state(const struct index *x, int64_t revision, bool is_short)
{
    Orloputl__State state = {.moments = CALL_FIRST_MOMENT, .revision = revision, .is_short = is_short};

    return utl_send(x->u, (Orloputl__Result){.state = &state});
}

static err_t send_pair(struct index *x, Orloputl__Pair pair)
{
    err_t err;

    pair.lease_ttl = pair.lease == 0 ? 0 : (int64_t)u64_map_get_number(&x->lease_ttls, (uint64_t)pair.lease);
    pair.lease_end = pair.lease == 0 ? 0 : (int64_t)u64_map_get_number(&x->lease_ends, (uint64_t)pair.lease);
    err = utl_send(x->u, (Orloputl__Result){.pair = &pair});
    return err == OK ? OK : scratch_failed(x, err);
}

static err_t take_lease(void *ctx, struct bytes, struct bytes row)
{
    struct index *x = ctx;
    const struct lease_date date = lease_date_of_row(row);

    if (date.id != 0 && date.ttl_s > 0)
        u64_map_set_number(&x->lease_ttls, (uint64_t)date.id, (uint64_t)date.ttl_s);
    if (date.id != 0 && date.end_unix_ms != 0)
        u64_map_set_number(&x->lease_ends, (uint64_t)date.id, (uint64_t)lease_date_end_unix_s(date));
    return OK;
}

/* --- a snapshot ------------------------------------------------------------------------------- */

static err_t take_record(struct index *x, const struct bbolt_item *i)
{
    const bool is_tombstone = i->key.len == KV_TOMBSTONE_REVISION_BYTES;
    struct record record;
    struct bytes key, value;
    struct kv_version v;
    err_t err = kv_record_decode(i->value, &key, &v, &value);

    assert(err == OK); /* the walk has checked it */
    if (!bytes_start_with(key, x->prefix))
        return OK;
    record = (struct record){v, value.len == 0 ? 0 : i->value_at + (uint64_t)(value.data - i->value.data),
                             crc32c_update(0, value.data, value.len)};
    x->record_count++;
    err = kv_sort_put(x->records, key, bytes_of(&record, is_tombstone ? 0 : sizeof record), (struct bytes){0});
    return err == OK ? OK : scratch_failed(x, err);
}

static bool is_corrupt_alarm(struct arena *arena, struct bytes alarm)
{
    const Etcdserverpb__AlarmMember *m =
        (Etcdserverpb__AlarmMember *)pb_decode(&etcdserverpb__alarm_member__descriptor, arena, alarm);

    return m != NULL && m->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
}

/* --bump-revision leaves an empty record, which belongs to no key. */
static err_t take_item(void *ctx, const struct bbolt_item *i)
{
    struct index *x = ctx;

    if (bytes_eq(i->bucket, BYTES_LIT("alarm")))
        x->has_corrupt_alarm |= is_corrupt_alarm(&x->u->task.arena, i->key);
    if (bytes_eq(i->bucket, BYTES_LIT("lease")))
        return take_lease(x, i->key, i->value);
    return bytes_eq(i->bucket, BYTES_LIT("key")) && i->value.len > 0 ? take_record(x, i) : OK;
}

static err_t check_version(struct utl *u, const struct utl_file_status *s)
{
    unsigned major, minor, own_major, own_minor;

    if (version_parse(s->version, &major, &minor) && version_parse(ETCD_VERSION, &own_major, &own_minor) &&
        (major != own_major || minor > own_minor))
        return utl_fail(u, ERR_VERSION,
                        "%s: it was written by etcd %s; this version of orlop reads files up to etcd %s", s->path,
                        s->version, ETCD_VERSION_SHORT);
    return OK;
}

/* The newest record of a key comes first. */
static err_t send_next(struct index *x, struct buf *previous_key)
{
    struct bytes key, stored;
    struct record r;
    const err_t err = kv_sort_next(x->records, &key, &stored);

    if (err != OK)
        return scratch_failed(x, err);
    if (bytes_eq(key, buf_bytes(previous_key)))
        return OK;
    buf_clear(previous_key);
    buf_append_bytes(previous_key, key);
    if (stored.len == 0)
        return OK;
    memcpy(&r, stored.data, sizeof r);
    return send_pair(x, (Orloputl__Pair){.moments = CALL_FIRST_MOMENT,
                                         .key = pb_binary(key),
                                         .value_len = r.version.value_len,
                                         .value_at = r.value_at,
                                         .value_crc = r.value_crc,
                                         .create_revision = r.version.create,
                                         .mod_revision = r.version.main,
                                         .version = r.version.version,
                                         .lease = r.version.lease});
}

static err_t send_records(struct index *x)
{
    struct buf previous_key = {0};
    err_t err = OK;

    task_progress_begin(&x->u->task, "sorting");
    for (uint64_t i = 0; err == OK && i < x->record_count; i++) {
        err = send_next(x, &previous_key);
        if (err == OK && i % RECORDS_BETWEEN_PROGRESS == 0)
            err = task_progress(&x->u->task, i, x->record_count);
    }
    task_progress_end(&x->u->task);
    buf_deinit(&previous_key);
    return err;
}

static err_t read_snapshot(struct index *x, const char *path)
{
    struct utl_file_status status;
    err_t err = utl_read_status(x->u, x->disk, path, &(struct utl_file_visitor){take_item, x}, &status);

    if (err == OK)
        err = snapshot_input_check_hash(x->u, x->disk, path);
    if (err == OK)
        err = check_version(x->u, &status);
    if (err == OK && status.was_opened_by_etcd)
        u64_map_deinit(&x->lease_ends);
    return err ?: send_state(x, status.store_revision, false) ?: send_records(x);
}

static err_t read_zipped(struct index *x, const char *path)
{
    err_t err;

    task_progress_begin(&x->u->task, "extracting");
    err = zip_extract(x->u, path, x->u->request->extract_fd);
    task_progress_end(&x->u->task);
    if (err != OK)
        return err == ERR_NO_SPACE ? scratch_failed(x, err) : err;
    disk_posix_show_as(x->disk, text_printf(&x->u->task.arena, "/proc/self/fd/%d", x->u->request->extract_fd), path);
    return read_snapshot(x, path);
}

/* --- a member --------------------------------------------------------------------------------- */

/* The range ends before the next prefix, or has no end. */
static struct kv_range range_of(struct arena *a, struct bytes prefix)
{
    uint8_t *end = arena_zalloc(a, prefix.len + 1);
    size_t len = prefix.len;

    while (len > 0 && prefix.data[len - 1] == UINT8_MAX)
        len--;
    if (len == 0)
        return (struct kv_range){prefix, bytes_of(end, 1)};
    memcpy(end, prefix.data, len);
    end[len - 1]++;
    return (struct kv_range){prefix, bytes_of(end, len)};
}

static err_t read_pairs(struct index *x, const struct data_source *source, struct kv_view *view)
{
    struct kv_scan *scan = NULL;
    struct kv_pair pair;
    err_t err = OK, scanned = kv_scan_open(view, range_of(&x->u->task.arena, x->prefix), 0, true, &scan);

    while (err == OK && scanned == OK && (scanned = kv_scan_next(scan, &pair)) == OK) {
        err = send_pair(x, utl_pair(&pair, !x->u->request->keys->omits_values));
        if (err == OK && ++x->record_count % RECORDS_BETWEEN_PROGRESS == 0)
            err = task_progress(&x->u->task, 0, 0);
    }
    kv_scan_close(scan);
    if (err != OK || scanned == ERR_NOT_FOUND)
        return err;
    return utl_fail(x->u, scanned, "cannot read the keys in %s: %s", source->path, err_text(scanned));
}

static err_t read_opened(struct index *x, const struct data_source *source, const struct stored_member *m)
{
    const struct applied_run *state = m->booted.first;
    struct task *task = &x->u->task;
    err_t err = m->booted.tables->ops->verify(m->booted.tables, NULL, task->report, sizeof task->report);

    if (err != OK)
        return err;
    if (state->applied_index == 0)
        return utl_fail(x->u, ERR_NOT_FOUND, "the member in %s has not received any data: read that of another member",
                        source->path);
    for (size_t i = 0; i < state->cluster->alarm_count; i++)
        x->has_corrupt_alarm |= state->cluster->alarms[i].type == ALARM_CORRUPT;
    err = access_visit_table(state->view, KV_META_LEASE, take_lease, x);
    if (err != OK)
        return utl_fail(x->u, err, "cannot read the leases in %s: %s", source->path, err_text(err));
    return send_state(x, kv_view_revision(state->view), member_source_warn_if_short(x->u, source, m))
               ?: read_pairs(x, source, state->view);
}

static err_t read_member(struct index *x, const struct data_source *source)
{
    struct damaged d;
    err_t err = damaged_open(x->u, source, DAMAGED_READ, NULL, &d);

    if (err == ERR_LOCKED)
        return utl_fail(x->u, err, "%s. To read a running member, leave out --snapshot",
                        text_printf(&x->u->task.arena, "%s", x->u->task.report));
    if (err != OK)
        return err;
    err = damaged_explain_read(x->u, source, read_opened(x, source, &d.salvage.member));
    damaged_close(&d);
    return err;
}

/* --- the command ------------------------------------------------------------------------------ */

static err_t read_source(struct index *x)
{
    struct data_source source;
    err_t err = utl_find_source(x->u, x->u->options.argument, &source);

    if (err != OK)
        return err;
    if (data_source_is_directory(&source))
        err = read_member(x, &source);
    else
        err = source.kind == DATA_SOURCE_ZIPPED ? read_zipped(x, source.path) : read_snapshot(x, source.path);
    if (err == OK && x->has_corrupt_alarm)
        fprintf(stderr,
                "Warning: the %s has a CORRUPT alarm: the data of its cluster's members differed, and this copy may "
                "be the wrong one.\n",
                data_source_is_directory(&source) ? "member" : "snapshot");
    return err;
}

static err_t index_source(struct utl *u, const char *scratch)
{
    struct index x = {.u = u, .disk = disk_posix_new("."), .prefix = bytes_str(u->request->keys->prefix)};
    err_t err;

    if (x.disk == NULL)
        return utl_fail(u, err_of_errno(errno), "cannot open the working directory: %s; change to another one",
                        strerror(errno));
    x.records = kv_sort_new(x.disk, scratch, SORT_BYTES);
    err = read_source(&x);
    if (err == OK && fflush(u->results) != 0)
        err = scratch_failed(&x, err_of_errno(errno));
    kv_sort_free(x.records);
    u64_map_deinit(&x.lease_ttls);
    u64_map_deinit(&x.lease_ends);
    disk_destroy(x.disk);
    return err;
}

err_t utl_read_source(struct utl *u)
{
    struct output_file scratch = {0}; /* a private directory, because other users can write to $TMPDIR */
    err_t err = output_dir_begin(u, text_printf(&u->task.arena, "%s.index", utl_scratch_path(u)), &scratch);

    if (err == OK)
        err = index_source(u, text_printf(&u->task.arena, "%s/keys", scratch.part));
    output_file_deinit(&scratch);
    return err;
}
