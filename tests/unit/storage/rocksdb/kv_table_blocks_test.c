/* On files that RocksDB has written, every block is found, and a changed byte is detected anywhere. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "storage/disk/dir_files.h"
#include "storage/kv/kv_backend.h"
#include "storage/rocksdb/kv_table_blocks.h"
#include "storage/rocksdb/kv_table_file.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(kv_table_blocks, .fini = leak_check);

enum { ROWS = 6000, VALUE_BYTES = 400, READ_BYTES = 100000, FLIPS = 60 };

/* Half of the rows cannot be compressed. */
static void fill(const char *path)
{
    struct rocksdb_backend_options o = {
        .path = path, .cache_bytes = 1 << 20, .write_buffer_bytes = 1 << 20, .create = true};
    char report[256], key[32];
    uint8_t value[VALUE_BYTES] = {0};
    struct kv_backend *b;
    struct kv_batch *w;
    struct prng p;

    prng_init(&p, 1);
    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b), OK, "%s", report);
    w = b->ops->batch_new(b);
    for (int i = 0; i < ROWS; i++) {
        snprintf(key, sizeof key, "/registry/pods/%06d", i);
        for (size_t at = 0; i >= ROWS / 2 && at < sizeof value; at++)
            value[at] = (uint8_t)prng_below(&p, 256);
        b->ops->batch_put(w, i % 2 == 0 ? KV_LATEST : KV_HISTORY, bytes_str(key), bytes_of(value, sizeof value));
    }
    cr_assert_eq(b->ops->write(b, w), OK);
    b->ops->batch_free(w);
    cr_assert_eq(b->ops->flush(b), OK);
    b->ops->close(b);
}

/* OK, or ERR_CORRUPT. *known: the block boundaries were found. */
static err_t read_all(struct disk *d, const char *name, bool *known, uint64_t *bytes)
{
    struct kv_table_blocks *b = NULL;
    struct buf space = {0};
    struct disk_file *f;
    err_t err;

    cr_assert_eq(d->ops->open(d, name, 0, &f), OK);
    cr_assert_eq(d->ops->size(d, f, bytes), OK);
    err = kv_table_blocks_open(d, f, *bytes, &b);
    *known = b != NULL;
    for (uint64_t at = 0; b != NULL && err == OK && at < *bytes;) {
        size_t len = kv_table_blocks_next(b, at, READ_BYTES), got;
        buf_clear(&space);
        cr_assert_eq(d->ops->read(d, f, at, buf_reserve(&space, len), len, &got), OK);
        err = kv_table_blocks_good(b, at, bytes_of(space.data, got)) ? OK : ERR_CORRUPT;
        at += got;
    }
    kv_table_blocks_free(b);
    buf_deinit(&space);
    d->ops->close(d, f);
    return err;
}

static void flip(struct disk *d, const char *name, uint64_t at)
{
    struct disk_file *f;
    uint8_t byte;
    size_t got;

    cr_assert_eq(d->ops->open(d, name, 0, &f), OK);
    cr_assert_eq(d->ops->read(d, f, at, &byte, 1, &got), OK);
    byte ^= 0x10;
    cr_assert_eq(d->ops->write(d, f, at, &(struct bytes){&byte, 1}, 1), OK);
    d->ops->close(d, f);
}

static void check_file(struct disk *d, const char *name, struct prng *p)
{
    uint64_t bytes, unused;
    bool known;

    cr_expect_eq(read_all(d, name, &known, &bytes), OK, "%s", name);
    cr_expect(known, "%s", name);
    for (int i = 0; i < FLIPS; i++) {
        uint64_t at = prng_below(p, (uint32_t)(bytes - KV_TABLE_FOOTER_BYTES));
        flip(d, name, at);
        cr_expect_eq(read_all(d, name, &known, &unused), ERR_CORRUPT, "%s: byte %llu", name, (unsigned long long)at);
        flip(d, name, at);
    }
}

Test(kv_table_blocks, all_are_found_and_checked)
{
    char dir[] = "/tmp/kv_table_blocks-XXXXXX";
    struct buf names = {0};
    struct disk *d;
    struct prng p;
    int tables = 0;

    temp_dir_make(dir);
    fill(dir);
    d = disk_posix_new(dir);
    prng_init(&p, 2);
    cr_assert_eq(d->ops->list(d, ".", &names), OK);
    for (size_t at = 0; at < names.len; at += strlen((char *)names.data + at) + 1) {
        const char *name = (char *)names.data + at;
        if (strstr(name, ".sst") == NULL)
            continue;
        check_file(d, name, &p);
        tables++;
    }
    cr_expect_geq(tables, 2);
    buf_deinit(&names);
    disk_destroy(d);
    temp_dir_remove(dir);
}
