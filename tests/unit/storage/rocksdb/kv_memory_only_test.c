#include "storage/kv/kv_memory_only.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "storage/kv/kv_backend.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_memory_only, .fini = leak_check);

enum { FILES = 40 }; /* more than RocksDB opens at its start */

static struct kv_backend *open_tables(const char *path)
{
    const struct rocksdb_backend_options o = {
        .path = path, .cache_bytes = 8 << 20, .write_buffer_bytes = 4 << 20, .create = true};
    char report[256] = "";
    struct kv_backend *b = NULL;

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b), OK, "%s", report);
    return b;
}

static struct bytes key_of(int file, char key[16])
{
    snprintf(key, 16, "k%02d", file);
    return bytes_str(key);
}

static void add_file(struct kv_backend *b, struct bytes key)
{
    struct kv_bulk *f = b->ops->bulk_new(b, KV_LATEST);

    cr_assert_eq(b->ops->bulk_put(f, key, BYTES_LIT("value")), OK);
    cr_assert_eq(b->ops->bulk_finish(f), OK);
    b->ops->bulk_free(f);
}

/* A get and an iterator must agree. */
static void expect_read(struct kv_backend *b, struct kv_snapshot *snap, struct bytes key, bool memory_only, err_t err)
{
    struct buf value = {0};
    struct kv_iter *i;

    kv_memory_only_set(memory_only);
    cr_expect_eq(b->ops->get(b, snap, KV_LATEST, key, &value), err, "%s", key.data);
    cr_expect(err != OK || bytes_eq(buf_bytes(&value), BYTES_LIT("value")));
    i = b->ops->iter_new(b, snap, KV_LATEST, key, (struct bytes){0});
    b->ops->iter_seek(i, key);
    cr_expect(b->ops->iter_valid(i) == (err == OK) && b->ops->iter_error(i) == err, "%s", key.data);
    b->ops->iter_free(i);
    kv_memory_only_set(false);
    buf_deinit(&value);
}

Test(kv_memory_only, a_row_in_a_file_is_busy_until_it_is_cached)
{
    char path[] = "/tmp/kv_memory_only-XXXXXX", key[16];
    struct kv_backend *b = open_tables(temp_dir_make(path));
    struct kv_snapshot *snap;

    for (int file = 0; file < FILES; file++)
        add_file(b, key_of(file, key));
    b->ops->close(b);
    b = open_tables(path);
    snap = b->ops->snapshot(b);
    for (int file = 0; file < FILES; file++) {
        expect_read(b, snap, key_of(file, key), true, ERR_BUSY);
        expect_read(b, snap, key_of(file, key), false, OK);
        expect_read(b, snap, key_of(file, key), true, OK);
    }
    cr_expect_not(b->ops->is_damaged(b));
    b->ops->snapshot_free(b, snap);
    b->ops->close(b);
    temp_dir_remove(path);
}
