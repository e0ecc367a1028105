/* `orloputl snapshot index` verifies a source (admin/managed/data_source.h), and writes proto/snapshot_index.h to
 * standard output.
 *
 * A snapshot has its records in revision order. An external sort of their keys finds the newest record of each. A
 * member's values have no place in a file, so they are written out first. */
#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "base/encoding/text.h"
#include "base/os/scratch_dir.h"
#include "base/u64_map.h"
#include "base/version.h"
#include "cmd/orloputl/damaged.h"
#include "cmd/orloputl/k3s/zip.h"
#include "cmd/orloputl/snapshot_input.h"
#include "cmd/orloputl/status.h"
#include "proto/pb.h"
#include "proto/snapshot_index.h"
#include "storage/disk/disk_posix.h"
#include "storage/kv/kv_row.h"
#include "storage/kv/kv_sort.h"

#define OUTPUT_PATH "/proc/self/fd/1" /* orlopctl's file has no name */
enum { SORT_BYTES = 16 << 20, RECORDS_BETWEEN_PROGRESS = 4096 };

struct index {
    struct utl *u;
    struct disk *disk;
    struct bytes prefix;     /* of the keys that are wanted */
    struct kv_sort *records; /* key -> its entry, or nothing for a tombstone */
    uint64_t record_count;
    struct u64_map lease_ttls; /* by ID */
    bool has_corrupt_alarm;
    struct snapshot_index_trailer trailer;
};

static err_t scratch_failed(const struct index *x, err_t err)
{
    return utl_fail(x->u, err, "cannot use a temporary file in %s: %s; set TMPDIR to another directory", scratch_dir(),
                    err_text(err));
}

static err_t write_bytes(const struct index *x, struct bytes b)
{
    return b.len == 0 || fwrite(b.data, 1, b.len, stdout) == b.len ? OK : scratch_failed(x, err_of_errno(errno));
}

/* `entry` is empty for a tombstone. */
static err_t add_record(struct index *x, struct bytes key, struct bytes entry)
{
    const err_t err = kv_sort_put(x->records, key, entry, (struct bytes){0});

    x->record_count++;
    return err == OK ? OK : scratch_failed(x, err);
}

static void note_lease(struct index *x, int64_t id, int64_t ttl)
{
    if (id != 0 && ttl > 0)
        u64_map_set_number(&x->lease_ttls, (uint64_t)id, (uint64_t)ttl);
}

/* --- a snapshot ------------------------------------------------------------------------------- */

static err_t take_record(struct index *x, const struct bbolt_item *i)
{
    const bool is_tombstone = i->key.len == KV_TOMBSTONE_REVISION_BYTES;
    struct snapshot_index_entry entry;
    struct bytes key, value;
    struct kv_version v;
    const err_t err = kv_record_decode(i->value, &key, &v, &value);

    assert(err == OK); /* the walk has checked it */
    if (!bytes_start_with(key, x->prefix))
        return OK;
    entry = (struct snapshot_index_entry){
        .create_revision = v.create,
        .mod_revision = v.main,
        .version = v.version,
        .lease = v.lease,
        .value_at = value.len == 0 ? 0 : i->value_at + (uint64_t)(value.data - i->value.data),
        .key_len = key.len,
        .value_len = v.value_len,
        .value_crc = crc32c_update(0, value.data, value.len),
    };
    return add_record(x, key, bytes_of(&entry, is_tombstone ? 0 : sizeof entry));
}

static bool is_corrupt_alarm(struct arena *arena, struct bytes alarm)
{
    const Etcdserverpb__AlarmMember *m =
        (Etcdserverpb__AlarmMember *)pb_decode(&etcdserverpb__alarm_member__descriptor, arena, alarm);

    return m != NULL && m->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT;
}

static void take_lease(struct index *x, struct bytes row)
{
    struct arena arena = {0};
    const Internalpb__Lease *lease = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, &arena, row);

    if (lease != NULL)
        note_lease(x, lease->id, lease->ttl);
    arena_deinit(&arena);
}

/* --bump-revision leaves an empty record, which belongs to no key. */
static err_t take_item(void *ctx, const struct bbolt_item *i)
{
    struct index *x = ctx;

    if (bytes_eq(i->bucket, BYTES_LIT("alarm")))
        x->has_corrupt_alarm |= is_corrupt_alarm(&x->u->task.arena, i->key);
    if (bytes_eq(i->bucket, BYTES_LIT("lease")))
        take_lease(x, i->value);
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

static err_t read_snapshot(struct index *x, const char *path)
{
    struct utl_file_status status;
    err_t err = utl_read_status(x->u, x->disk, path, &(struct utl_file_visitor){take_item, x}, &status);

    if (err == OK)
        err = snapshot_input_check_hash(x->u, x->disk, path);
    if (err == OK)
        err = check_version(x->u, &status);
    if (err == OK)
        x->trailer.revision = status.store_revision;
    return err;
}

static err_t read_zipped(struct index *x, const char *path)
{
    err_t err;

    task_progress_begin(&x->u->task, "extracting");
    err = zip_extract(x->u, path, STDOUT_FILENO);
    task_progress_end(&x->u->task);
    if (err != OK)
        return err == ERR_NO_SPACE ? scratch_failed(x, err) : err;
    x->trailer.extracted_bytes = (uint64_t)lseek(STDOUT_FILENO, 0, SEEK_CUR);
    disk_posix_show_as(x->disk, OUTPUT_PATH, path);
    return read_snapshot(x, path);
}

/* --- a member --------------------------------------------------------------------------------- */

static err_t take_pair(struct index *x, const struct kv_pair *p)
{
    const struct snapshot_index_entry entry = {
        .create_revision = p->create_rev,
        .mod_revision = p->mod_rev,
        .version = p->version,
        .lease = p->lease,
        .value_at = x->trailer.extracted_bytes,
        .key_len = p->key.len,
        .value_len = (uint32_t)p->value.len,
        .value_crc = crc32c_update(0, p->value.data, p->value.len),
    };
    const struct bytes value = line_has(&x->u->line, "keys-only") ? (struct bytes){0} : p->value;

    x->trailer.extracted_bytes += value.len;
    return write_bytes(x, value) ?: add_record(x, p->key, bytes_of(&entry, sizeof entry));
}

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
        err = take_pair(x, &pair);
        if (err == OK && x->record_count % RECORDS_BETWEEN_PROGRESS == 0)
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
    const err_t err = m->booted.tables->ops->verify(m->booted.tables, NULL, task->report, sizeof task->report);

    if (err != OK)
        return err;
    if (state->applied_index == 0)
        return utl_fail(x->u, ERR_NOT_FOUND, "the member in %s has not received any data: read that of another member",
                        source->path);
    x->trailer.is_short = member_source_warn_if_short(x->u, source, m);
    for (size_t i = 0; i < state->cluster->alarm_count; i++)
        x->has_corrupt_alarm |= state->cluster->alarms[i].type == ALARM_CORRUPT;
    for (size_t i = 0; i < state->lease_count; i++)
        note_lease(x, state->leases[i].id, state->leases[i].ttl);
    x->trailer.revision = kv_view_revision(state->view);
    return read_pairs(x, source, state->view);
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

/* --- writing ---------------------------------------------------------------------------------- */

/* The newest record of a key comes first. */
static err_t write_next(struct index *x, struct buf *previous_key)
{
    struct snapshot_index_entry complete;
    struct bytes key, entry;
    err_t err = kv_sort_next(x->records, &key, &entry);

    if (err != OK)
        return scratch_failed(x, err);
    if (bytes_eq(key, buf_bytes(previous_key)))
        return OK;
    buf_clear(previous_key);
    buf_append_bytes(previous_key, key);
    if (entry.len == 0)
        return OK;
    x->trailer.entry_count++;
    memcpy(&complete, entry.data, sizeof complete);
    if (complete.lease != 0)
        complete.lease_ttl = (int64_t)u64_map_get_number(&x->lease_ttls, (uint64_t)complete.lease);
    err = write_bytes(x, bytes_of(&complete, sizeof complete));
    return err == OK ? write_bytes(x, key) : err;
}

static err_t write_index(struct index *x)
{
    struct buf previous_key = {0};
    err_t err = OK;

    task_progress_begin(&x->u->task, "sorting");
    for (uint64_t i = 0; err == OK && i < x->record_count; i++) {
        err = write_next(x, &previous_key);
        if (err == OK && i % RECORDS_BETWEEN_PROGRESS == 0)
            err = task_progress(&x->u->task, i, x->record_count);
    }
    task_progress_end(&x->u->task);
    buf_deinit(&previous_key);
    if (err == OK)
        err = write_bytes(x, bytes_of(&x->trailer, sizeof x->trailer));
    return err == OK && fflush(stdout) != 0 ? scratch_failed(x, err_of_errno(errno)) : err;
}

/* --- the command ------------------------------------------------------------------------------ */

static err_t read_source(struct index *x)
{
    struct data_source source;
    err_t err = utl_find_source(x->u, x->u->line.args[0], &source);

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
    struct index x = {.u = u,
                      .disk = disk_posix_new("."),
                      .prefix = bytes_str(line_text(&u->line, "prefix")),
                      .trailer.magic = SNAPSHOT_INDEX_MAGIC};
    err_t err;

    if (x.disk == NULL)
        return utl_fail(u, err_of_errno(errno), "cannot open the working directory: %s; change to another one",
                        strerror(errno));
    x.records = kv_sort_new(x.disk, scratch, SORT_BYTES);
    err = read_source(&x);
    if (err == OK)
        err = write_index(&x);
    kv_sort_free(x.records);
    u64_map_deinit(&x.lease_ttls);
    disk_destroy(x.disk);
    return err;
}

err_t utl_index(struct utl *u)
{
    struct output_file scratch = {0}; /* a private directory, because other users can write to $TMPDIR */
    struct stat st;
    err_t err;

    if (fstat(STDOUT_FILENO, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size != 0)
        return utl_misused(u, "snapshot index writes binary data for orlopctl: redirect its output to an empty file");
    err = output_dir_begin(u, text_printf(&u->task.arena, "%s.index", utl_scratch_path(u)), &scratch);
    if (err == OK)
        err = index_source(u, text_printf(&u->task.arena, "%s/keys", scratch.part));
    output_file_deinit(&scratch);
    return err;
}
