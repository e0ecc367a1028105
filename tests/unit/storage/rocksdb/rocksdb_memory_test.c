#include <criterion/criterion.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/rocksdb/rocksdb_memory.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

enum { MIB = 1 << 20, ROWS = 12000 };

TestSuite(rocksdb_memory, .fini = leak_check);

/* --- the block cache, with simulated time --------------------------------------------------------------- */

static void expect_cache(const struct kv_blocks *c, size_t mib)
{
    cr_expect_eq(c->bytes, mib * MIB, "%zu MiB, wanted %zu", c->bytes / MIB, mib);
}

/* Adds enough misses to trigger kv_blocks_judge(). */
static void read_many(struct kv_blocks *c, uint64_t now_ms)
{
    while (!kv_blocks_add(c, 100, 100))
        ;
    kv_blocks_judge(c, now_ms);
}

Test(rocksdb_memory, a_cache_grows_while_many_blocks_are_read)
{
    struct kv_blocks c = {0};

    kv_blocks_init(&c, 50 * MIB, 0);
    expect_cache(&c, 4);
    read_many(&c, 999);
    expect_cache(&c, 8);
    read_many(&c, 1999); /* it took a second */
    expect_cache(&c, 8);
    cr_expect_not(kv_blocks_add(&c, 0, 1000000), "found in the cache");
    for (uint64_t now = 2000; now < 2010; now++)
        read_many(&c, now);
    expect_cache(&c, 50);
    kv_blocks_deinit(&c);
}

Test(rocksdb_memory, a_cache_shrinks_while_few_blocks_are_asked_for)
{
    struct kv_blocks c = {0};

    kv_blocks_init(&c, 16 * MIB, 0);
    read_many(&c, 1);
    read_many(&c, 2);
    expect_cache(&c, 16);
    cr_expect_not(kv_blocks_are_due(&c, 29999));
    cr_expect(kv_blocks_are_due(&c, 30000));
    kv_blocks_add(&c, 0, 60000);
    kv_blocks_tend(&c, 0, 30000);
    expect_cache(&c, 16);
    for (uint64_t now = 60000; now < 200000; now += 30000)
        kv_blocks_tend(&c, 0, now);
    expect_cache(&c, 4);
    kv_blocks_deinit(&c);
}

Test(rocksdb_memory, a_cache_gives_up_what_indexes_take)
{
    struct kv_blocks c = {0};

    kv_blocks_init(&c, 64 * MIB, 0);
    for (uint64_t now = 0; now < 10; now++)
        read_many(&c, now);
    expect_cache(&c, 64);
    kv_blocks_add(&c, 0, 1000000);
    kv_blocks_tend(&c, 14 * MIB, 30000);
    expect_cache(&c, 50);
    read_many(&c, 30001);
    expect_cache(&c, 50);
    kv_blocks_tend(&c, 1000 * MIB, 60000);
    expect_cache(&c, 4);
    kv_blocks_deinit(&c);
}

/* --- write buffers -------------------------------------------------------------------------------------- */

/* Writes 1 MiB, or nothing, in each tenth of a second, and calls kv_buffers_judge() each time. */
static uint64_t write_for(struct kv_buffers *w, uint64_t now_ms, unsigned tenths, bool much)
{
    while (tenths-- > 0) {
        now_ms += 100;
        atomic_fetch_add(&w->written, much ? MIB : 0);
        w->bytes = kv_buffers_judge(w, 0, now_ms);
    }
    return now_ms;
}

Test(rocksdb_memory, write_buffers_are_large_while_much_is_written)
{
    struct kv_buffers w = {0};
    uint64_t now;

    kv_buffers_init(&w, 16 * MIB, 0);
    cr_expect_eq(w.bytes, 4 * MIB);
    now = write_for(&w, 0, 20, true);
    cr_expect_eq(w.bytes, 4 * MIB, "a short burst");
    now = write_for(&w, now, 10, true);
    cr_expect_eq(w.bytes, 16 * MIB);
    now = write_for(&w, now, 290, false);
    cr_expect_eq(w.bytes, 16 * MIB, "a pause");
    write_for(&w, now, 20, false);
    cr_expect_eq(w.bytes, 4 * MIB);
}

Test(rocksdb_memory, write_buffers_of_many_rows_grow_at_a_lower_rate)
{
    for (uint64_t table_bytes = MIB; table_bytes <= 32 * MIB; table_bytes *= 32) {
        struct kv_buffers w = {0};

        kv_buffers_init(&w, 16 * MIB, 0);
        for (uint64_t now_ms = 1000; now_ms <= 5000; now_ms += 1000) {
            atomic_fetch_add(&w.written, MIB);
            w.bytes = kv_buffers_judge(&w, table_bytes, now_ms);
        }
        cr_expect_eq(w.bytes, table_bytes == MIB ? 4 * MIB : 16 * MIB);
    }
}

Test(rocksdb_memory, small_write_buffers_stay_as_they_are)
{
    struct kv_buffers w = {0};
    uint64_t now;

    kv_buffers_init(&w, MIB, 0);
    now = write_for(&w, 0, 50, true);
    cr_expect_eq(w.bytes, MIB);
    write_for(&w, now, 400, false);
    cr_expect_eq(w.bytes, MIB);
}

/* --- indexes and filters -------------------------------------------------------------------------------- */

static char directory[64];

static void make_directory(void)
{
    snprintf(directory, sizeof directory, "/tmp/orlop-rocksdb-memory-XXXXXX");
    temp_dir_make(directory);
}

static void remove_directory(void)
{
    temp_dir_remove(directory);
    leak_check();
}

/* Any database counts as large with a cache of size 0. */
static struct kv_backend *open_tables(size_t cache_bytes)
{
    struct rocksdb_backend_options o = {
        .path = directory, .cache_bytes = cache_bytes, .write_buffer_bytes = 4 * MIB, .create = true};
    char report[256] = "";
    struct kv_backend *b = NULL;

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b), OK, "%s", report);
    return b;
}

static struct bytes row_key(uint32_t i, char key[32])
{
    return bytes_of(key, (size_t)snprintf(key, 32, "/a/key/of/usual/length/%08u", i));
}

static void write_rows(struct kv_backend *b)
{
    struct kv_batch *w = b->ops->batch_new(b);
    char key[32], value[200] = "";

    for (uint32_t i = 0; i < ROWS; i++)
        b->ops->batch_put(w, KV_LATEST, row_key(i, key), bytes_of(value, sizeof value));
    cr_assert_eq(b->ops->write(b, w), OK);
    cr_assert_eq(b->ops->flush(b), OK);
    b->ops->batch_free(w);
}

static void expect_rows(struct kv_backend *b)
{
    struct buf value = {0};
    char key[32];

    for (uint32_t i = 0; i < ROWS; i++)
        cr_assert_eq(b->ops->get(b, NULL, KV_LATEST, row_key(i, key), &value), OK, "row %u", i);
    cr_expect_eq(b->ops->get(b, NULL, KV_LATEST, row_key(ROWS, key), &value), ERR_NOT_FOUND);
    buf_deinit(&value);
}

Test(rocksdb_memory, large_tables_keep_no_indexes_beside_the_cache, .init = make_directory, .fini = remove_directory)
{
    struct kv_backend *b = open_tables(MIB);

    write_rows(b);
    expect_rows(b);
    cr_expect_gt(kv_rocksdb_index_bytes(b), ROWS, "a filter has ten bits for each key");
    b->ops->close(b);
    b = open_tables(0);
    expect_rows(b); /* from the old files */
    cr_assert_eq(b->ops->compact_tables(b, KV_LATEST, (struct bytes){0}, (struct bytes){0}), OK);
    write_rows(b);
    cr_assert_eq(b->ops->compact_tables(b, KV_LATEST, (struct bytes){0}, (struct bytes){0}), OK);
    expect_rows(b);
    cr_expect_lt(kv_rocksdb_index_bytes(b), ROWS / 2);
    b->ops->close(b);
    b = open_tables(MIB);
    expect_rows(b);
    b->ops->close(b);
}

static int open_largest_file(off_t *bytes)
{
    DIR *dir = opendir(directory);
    struct dirent *entry;
    int largest = -1;

    *bytes = 0;
    while ((entry = readdir(dir)) != NULL) {
        struct stat st;
        if (strstr(entry->d_name, ".sst") == NULL || fstatat(dirfd(dir), entry->d_name, &st, 0) != 0 ||
            st.st_size <= *bytes)
            continue;
        close(largest);
        largest = openat(dirfd(dir), entry->d_name, O_RDWR);
        *bytes = st.st_size;
    }
    closedir(dir);
    return largest;
}

static void flip(int fd, off_t at)
{
    uint8_t byte;

    cr_assert_eq(pread(fd, &byte, 1, at), 1);
    byte ^= 0x10;
    cr_assert_eq(pwrite(fd, &byte, 1, at), 1);
}

/* The filter partitions follow the rows, and reading rows does not detect their corruption. */
Test(rocksdb_memory, damage_of_any_piece_is_found, .init = make_directory, .fini = remove_directory)
{
    enum { PLACES = 30 };
    struct kv_backend *b = open_tables(0);
    char report[512];
    off_t bytes;
    int fd;

    write_rows(b);
    cr_assert_eq(b->ops->compact_tables(b, KV_LATEST, (struct bytes){0}, (struct bytes){0}), OK);
    b->ops->close(b);
    fd = open_largest_file(&bytes);
    for (off_t n = 0; n < PLACES; n++) {
        off_t at = bytes - 1 - n * (bytes / 5 / PLACES);
        err_t err;
        flip(fd, at);
        b = NULL;
        err = rocksdb_backend_open(&(struct rocksdb_backend_options){.path = directory, .read_only = true}, report,
                                   sizeof report, &b);
        if (err == OK) {
            err = b->ops->verify(b, NULL, report, sizeof report);
            b->ops->close(b);
        }
        cr_expect_eq(err, ERR_CORRUPT, "byte %lld of %lld: %s", (long long)at, (long long)bytes, err_text(err));
        flip(fd, at);
    }
    close(fd);
}
