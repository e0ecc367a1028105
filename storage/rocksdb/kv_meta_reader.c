#include "storage/rocksdb/kv_meta_reader.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/os/descriptors.h"
#include "storage/rocksdb/rocksdb_private.h"

enum { OPENED_DEFAULT, OPENED_META, OPENED_COUNT };

struct kv_meta_reader {
    struct kv_dir dir;
    rocksdb_t *db;
    rocksdb_column_family_handle_t *families[OPENED_COUNT];
    char *report; /* borrowed */
    size_t report_size;
};

/* Takes `text`, which may be NULL. */
static err_t take_error(const struct kv_meta_reader *r, char *text)
{
    if (text == NULL)
        return OK;
    kv_fault_words(text, r->report, r->report_size);
    kv_dir_name_files(&r->dir, r->report, r->report_size);
    rocksdb_free(text);
    return ERR_CORRUPT;
}

/* A read-only open may leave column families out. Without paranoid checks, it also passes over missing files. */
static err_t open_families(struct kv_meta_reader *r, bool needs_files)
{
    const char *const names[OPENED_COUNT] = {kv_rocksdb_families[FAMILY_FLUSH], kv_rocksdb_families[KV_META]};
    rocksdb_options_t *o = rocksdb_options_create();
    const rocksdb_options_t *const options[OPENED_COUNT] = {o, o};
    char *text = NULL;

    rocksdb_options_set_paranoid_checks(o, needs_files);
    rocksdb_options_set_skip_stats_update_on_db_open(o, 1);
    rocksdb_options_set_max_open_files(o, (int)descriptors_of_process().tables);
    rocksdb_options_set_max_file_opening_threads(o, 1);
    r->db = rocksdb_open_for_read_only_column_families(o, r->dir.own.path, OPENED_COUNT, names, options, r->families, 0,
                                                       &text);
    rocksdb_options_destroy(o);
    return take_error(r, text);
}

static err_t open_reader(struct disk *disk, const char *path, bool needs_files, char *report, size_t report_size,
                         struct kv_meta_reader **out)
{
    struct kv_meta_reader *r = mem_zalloc(sizeof *r);
    const int error = kv_dir_open(&r->dir, disk, path, false);
    err_t err = ERR_CORRUPT;

    r->report = report;
    r->report_size = report_size;
    if (error == 0)
        err = open_families(r, needs_files);
    else
        snprintf(report, report_size, "%s: %s", path, strerror(error));
    if (err == OK)
        *out = r;
    else
        kv_meta_reader_close(r);
    return err;
}

err_t kv_meta_reader_list(struct disk *disk, const char *path, char *report, size_t report_size, struct buf *names)
{
    const rocksdb_livefiles_t *files;
    struct kv_meta_reader *r;
    const err_t err = open_reader(disk, path, false, report, report_size, &r);

    if (err != OK)
        return err;
    files = rocksdb_livefiles(r->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const char *name = rocksdb_livefiles_name(files, i);

        name += *name == '/';
        buf_append(names, name, strlen(name) + 1);
    }
    rocksdb_livefiles_destroy(files);
    kv_meta_reader_close(r);
    return OK;
}

err_t kv_meta_reader_open(struct disk *disk, const char *path, char *report, size_t report_size,
                          struct kv_meta_reader **out)
{
    return open_reader(disk, path, true, report, report_size, out);
}

err_t kv_meta_reader_visit(struct kv_meta_reader *r, enum kv_meta table,
                           err_t (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    const char first = (char)table, end = (char)(table + 1);
    rocksdb_readoptions_t *options = kv_rocksdb_read_options_new();
    rocksdb_iterator_t *rows;
    char *text = NULL;
    err_t err = OK;

    rocksdb_readoptions_set_fill_cache(options, 0);
    rocksdb_readoptions_set_iterate_upper_bound(options, &end, 1);
    rows = rocksdb_create_iterator_cf(r->db, options, r->families[OPENED_META]);
    for (rocksdb_iter_seek(rows, &first, 1); err == OK && rocksdb_iter_valid(rows); rocksdb_iter_next(rows)) {
        size_t key_len, value_len;
        const char *key = rocksdb_iter_key(rows, &key_len), *value = rocksdb_iter_value(rows, &value_len);

        err = each(ctx, bytes_of(key + 1, key_len - 1), bytes_of(value, value_len));
    }
    if (err == OK)
        rocksdb_iter_get_error(rows, &text);
    rocksdb_iter_destroy(rows);
    rocksdb_readoptions_destroy(options);
    return err ?: take_error(r, text);
}

void kv_meta_reader_close(struct kv_meta_reader *r)
{
    if (r == NULL)
        return;
    for (int f = 0; r->db != NULL && f < OPENED_COUNT; f++)
        rocksdb_column_family_handle_destroy(r->families[f]);
    if (r->db != NULL)
        rocksdb_close(r->db);
    kv_dir_close(&r->dir);
    mem_free(r);
}
