/* Operations on the database's files as a whole: flush, checkpoints, verification. */
#include "storage/rocksdb/rocksdb_private.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "storage/disk/dir_files.h"
#include "storage/rocksdb/kv_copy.h"
#include "storage/rocksdb/kv_table_file.h"

static const struct bytes flush_key = {(const uint8_t *)"flush", 5};

static void compact_family(struct rocksdb_backend *b, int family, struct bytes lower, struct bytes upper)
{
    rocksdb_compact_range_cf_opt(b->db, b->families[family], b->compact_options,
                                 lower.len > 0 ? (const char *)lower.data : NULL, lower.len,
                                 upper.len > 0 ? (const char *)upper.data : NULL, upper.len);
}

static err_t write_flush_count(struct rocksdb_backend *b, uint8_t count[8])
{
    rocksdb_writebatch_t *const writes = rocksdb_writebatch_create();
    err_t err;

    be64_encode(count, ++b->flush_count);
    rocksdb_writebatch_put_cf(writes, b->families[FAMILY_FLUSH], (const char *)flush_key.data, flush_key.len,
                              (const char *)count, 8);
    err = kv_rocksdb_try_write(b, "flush", writes);
    if (err == ERR_BUSY)
        err = kv_rocksdb_write_after_stall(b, "flush", writes);
    rocksdb_writebatch_destroy(writes);
    return err;
}

static err_t check_may_write_files(struct rocksdb_backend *b)
{
    return b->is_frozen ? ERR_REOPEN : kv_rocksdb_check_path(b);
}

bool kv_rocksdb_may_do_upkeep(struct rocksdb_backend *b)
{
    return !b->is_frozen && kv_dir_locate(&b->dir) == KV_DIR_IN_PLACE;
}

/* ERR_NOT_FOUND: the flush has failed, which a manual compaction does not report. */
static err_t flush_once(struct rocksdb_backend *b)
{
    struct buf persisted = {0};
    uint8_t count[8];
    err_t err = check_may_write_files(b) ?: write_flush_count(b, count);

    if (err != OK)
        return err;
    compact_family(b, FAMILY_FLUSH, (struct bytes){0}, (struct bytes){0});
    err = kv_rocksdb_get_with(b, b->persisted_options, FAMILY_FLUSH, flush_key, &persisted);
    if (err == OK && !bytes_eq(buf_bytes(&persisted), bytes_of(count, sizeof count)))
        err = ERR_NOT_FOUND;
    buf_deinit(&persisted);
    return err;
}

/* The second attempt gets the error of a failed flush, from its write. */
err_t kv_rocksdb_flush(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    err_t err;

    pthread_mutex_lock(&b->flush_lock);
    err = flush_once(b);
    if (err == ERR_NOT_FOUND)
        err = flush_once(b);
    pthread_mutex_unlock(&b->flush_lock);
    return err == ERR_NOT_FOUND ? ERR_REOPEN : err;
}

static void flush_and_merge(void *ctx)
{
    struct rocksdb_backend *b = ctx;

    b->flush_err = kv_rocksdb_flush(&b->base);
    if (b->flush_err == OK)
        kv_rocksdb_merge(b, false);
}

/* A flush takes a tenth of a second, or a whole second on a busy machine, and clients are waiting for the writer. */
err_t kv_rocksdb_flush_soon(struct kv_backend *base)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    err_t err;

    if (!kv_rocksdb_may_do_upkeep(b)) /* it would fail; meanwhile the WAL keeps the writes */
        return OK;
    kv_rocksdb_tend_level0(b);
    if (job_is_running(&b->flusher))
        return OK;
    err = b->flush_err;
    b->flush_err = OK;
    return err != OK || job_start(&b->flusher, "flush", flush_and_merge, b) ? err : kv_rocksdb_flush(base);
}

err_t kv_rocksdb_load_flush_count(struct rocksdb_backend *b)
{
    struct buf value = {0};
    err_t err = kv_rocksdb_get_with(b, b->read_options, FAMILY_FLUSH, flush_key, &value);

    if (err == OK && value.len == 8)
        b->flush_count = be64_decode(value.data);
    buf_deinit(&value);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* --- checkpoints --------------------------------------------------------------------------------------- */

bool kv_rocksdb_link_refused(const char *text)
{
    const int number = kv_fault_errno(text);

    return number == EPERM || number == EMLINK || number == EXDEV || strstr(text, "Not implemented") != NULL;
}

/* *refused: the file system does not allow the hard links, which is not an error. */
static err_t link_checkpoint(struct rocksdb_backend *b, const char *path, bool *refused)
{
    char *text = NULL;
    rocksdb_checkpoint_t *c = rocksdb_checkpoint_object_create(b->db, &text);

    *refused = false;
    if (text != NULL)
        return kv_rocksdb_take_error(b, "checkpoint", text);
    rocksdb_checkpoint_create(c, path, 0, &text);
    rocksdb_checkpoint_object_destroy(c);
    *refused = text != NULL && kv_rocksdb_link_refused(text);
    if (!*refused)
        return kv_rocksdb_take_error(b, "checkpoint", text);
    rocksdb_free(text);
    return OK;
}

/* RocksDB 9 removed the `force` parameter, which was never needed. */
typedef void enable_with_force(rocksdb_t *db, unsigned char force, char **text);
typedef void enable_without(rocksdb_t *db, char **text);

static inline void call_with_force(enable_with_force *enable, rocksdb_t *db, char **text)
{
    enable(db, 0, text);
}

static inline void call_without(enable_without *enable, rocksdb_t *db, char **text)
{
    enable(db, text);
}

static void enable_file_deletions(rocksdb_t *db, char **text)
{
    _Generic(&rocksdb_enable_file_deletions, enable_with_force *: call_with_force, enable_without *: call_without)(
        rocksdb_enable_file_deletions, db, text);
}

static err_t copy_checkpoint(struct rocksdb_backend *b, const char *path)
{
    struct disk *d = disk_posix_new(b->dir.own.path);
    char *text = NULL;
    err_t err;

    if (d == NULL)
        return ERR_IO;
    rocksdb_disable_file_deletions(b->db, &text);
    err = kv_rocksdb_take_error(b, "disable file deletions", text);
    if (err == OK) {
        err = kv_rocksdb_flush(&b->base);
        if (err == OK)
            err = kv_copy_tables(d, path);
        text = NULL;
        enable_file_deletions(b->db, &text);
        if (err == OK)
            err = kv_rocksdb_take_error(b, "enable file deletions", text);
        else
            rocksdb_free(text);
    }
    disk_destroy(d);
    return err;
}

err_t kv_rocksdb_checkpoint(struct kv_backend *base, const char *name, bool copy)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);
    char path[DIR_PATH_MAX];
    bool refused = copy;
    err_t err = check_may_write_files(b) ?: dir_path(b->dir.parent.path, name, path);

    if (err == OK && !copy)
        err = link_checkpoint(b, path, &refused);
    if (err == OK && refused)
        err = copy_checkpoint(b, path);
    return err;
}

err_t kv_rocksdb_compact_tables(struct kv_backend *base, enum kv_table t, struct bytes lower, struct bytes upper)
{
    struct rocksdb_backend *b = kv_rocksdb_self(base);

    if (b->is_frozen)
        return ERR_REOPEN;
    compact_family(b, (int)t, lower, upper);
    return OK;
}

/* Reading every row verifies the data blocks. */
static err_t verify_rows(struct rocksdb_backend *b, int family, char *report, size_t report_size)
{
    struct kv_iter *i = kv_rocksdb_family_iter(b, NULL, family, (struct bytes){0}, (struct bytes){0}, false);
    struct kv_fault_place place;
    char *text, words[DIR_PATH_MAX + 128];
    err_t err = OK;

    for (kv_rocksdb_iter_seek(i, (struct bytes){0}); kv_rocksdb_iter_valid(i); kv_rocksdb_iter_next(i))
        ;
    text = kv_rocksdb_iter_error_text(i);
    kv_rocksdb_iter_free(i);
    if (text != NULL) {
        kv_fault_words(text, words, sizeof words);
        snprintf(report, report_size, "table %s: %s", kv_rocksdb_families[family], words);
        err = kv_fault_kind(text, &place);
        rocksdb_free(text);
    }
    return err;
}

/* Verifies the other blocks. RocksDB would carry on without a corrupt filter, for example. */
static err_t verify_files(struct rocksdb_backend *b, char *report, size_t report_size)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(b->db);
    char path[DIR_PATH_MAX];
    err_t err = OK;

    for (int i = 0; err == OK && i < rocksdb_livefiles_count(files); i++) {
        snprintf(path, sizeof path, "%s%s", b->dir.own.path, rocksdb_livefiles_name(files, i));
        err = kv_table_file_check(path, report, report_size);
    }
    rocksdb_livefiles_destroy(files);
    return err;
}

/* A compaction must not delete a file between its listing and its check. A read-only database refuses the call, and
 * has no compactions. */
static err_t verify_pinned_files(struct rocksdb_backend *b, char *report, size_t report_size)
{
    char *text = NULL;
    err_t err;

    rocksdb_disable_file_deletions(b->db, &text);
    err = verify_files(b, report, report_size);
    if (text == NULL)
        enable_file_deletions(b->db, &text);
    rocksdb_free(text);
    return err;
}

err_t kv_rocksdb_verify(struct kv_backend *base, const struct kv_revisions *only, char *report, size_t report_size)
{
    err_t err;

    if (only != NULL)
        return kv_rocksdb_verify_records(kv_rocksdb_self(base), *only);
    err = verify_pinned_files(kv_rocksdb_self(base), report, report_size);
    for (int f = 0; err == OK && f < FAMILY_COUNT; f++)
        err = verify_rows(kv_rocksdb_self(base), f, report, report_size);
    if (err != OK)
        kv_dir_name_files(&kv_rocksdb_self(base)->dir, report, report_size);
    return err;
}
