/* The reader against files that RocksDB has written: it finds every record without RocksDB's help, and never a wrong one. */
#include "storage/rocksdb/record_reader.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#include "base/prng.h"
#include "storage/kv/kv_backend.h"
#include "storage/kv/kv_row.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

TestSuite(record_reader, .fini = leak_check);

enum { RECORDS = 3000, VALUE_BYTES_MAX = 40000 };

/* Revisions have three records, and gaps between them that make RocksDB shorten its index keys. */
static struct bytes key_of(int i, uint8_t out[KV_TOMBSTONE_REVISION_BYTES])
{
    return kv_revision_encode(2 + i / 3 * 77, (uint32_t)(i % 3 * 130), false, out);
}

/* Of all sizes; every other stretch cannot be compressed. */
static struct bytes value_of(int i)
{
    static uint8_t value[VALUE_BYTES_MAX];
    const size_t len = i % 97 == 0 ? VALUE_BYTES_MAX : i % 5 == 0 ? 4500 : (size_t)(i % 300);
    struct prng p;

    prng_init(&p, (uint64_t)i);
    for (size_t at = 0; at < len; at++)
        value[at] = i / 500 % 2 == 0 ? (uint8_t)prng_next(&p) : (uint8_t)(i + at / 100);
    return bytes_of(value, len);
}

static struct kv_backend *open_at(const char *path, size_t cache_bytes)
{
    const struct rocksdb_backend_options o = {.path = path,
                                              .cache_bytes = cache_bytes,
                                              .record_bytes = 8 << 20,
                                              .write_buffer_bytes = 32 << 20,
                                              .create = true};
    struct kv_backend *b;
    char report[256];

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b), OK, "%s", report);
    return b;
}

static void write_records(struct kv_backend *b, int from, int step, bool deletes)
{
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_batch *w = b->ops->batch_new(b);

    for (int i = from; i < RECORDS; i += step)
        if (deletes)
            b->ops->batch_delete(w, KV_HISTORY, key_of(i, key));
        else
            b->ops->batch_put(w, KV_HISTORY, key_of(i, key), value_of(i));
    cr_assert_eq(b->ops->write(b, w), OK);
    b->ops->batch_free(w);
}

/* The largest SST file is the one of history. */
static struct record_reader *reader_of(const char *directory, size_t bytes_max, char path[512])
{
    struct record_reader *r = record_reader_new(bytes_max, 4);
    off_t largest = 0;
    glob_t found;

    snprintf(path, 512, "%s/*.sst", directory);
    cr_assert_eq(glob(path, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        const int fd = open(found.gl_pathv[i], O_RDONLY);
        const off_t bytes = lseek(fd, 0, SEEK_END);

        if (bytes > largest)
            snprintf(path, 512, "%s", found.gl_pathv[i]);
        largest = bytes > largest ? bytes : largest;
        close(fd);
    }
    globfree(&found);
    record_reader_set_files(r, &(struct record_reader_file){path, {0, 0}, {UINT64_MAX, 0}}, 1);
    return r;
}

/* Returns how many records it finds, in an order that jumps between blocks. */
static int read_all(struct record_reader *r, uint64_t *read_bytes)
{
    struct record_block *held = NULL;
    int found = 0;

    *read_bytes = 0;
    for (int n = 0; n < RECORDS; n++) {
        const int i = n * 1009 % RECORDS;
        uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
        struct bytes record;

        if (!record_reader_get(r, key_of(i, key), &held, &record, read_bytes))
            continue;
        cr_assert(bytes_eq(record, value_of(i)), "record %d", i);
        found++;
    }
    record_block_unref(held);
    return found;
}

/* A cache of no size asks for an index in two levels. A snapshot keeps a record and its deletion in one file, and where a
 * block ends between the two, the index has sequence numbers. */
Test(record_reader, finds_every_record_in_every_form_of_file)
{
    for (int form = 0; form < 4; form++) {
        char directory[] = "/tmp/record_reader-XXXXXX", path[512];
        struct kv_backend *b;
        struct kv_snapshot *snapshot;
        struct record_reader *r;
        uint64_t read_bytes;

        temp_dir_make(directory);
        b = open_at(directory, form % 2 == 0 ? 8 << 20 : 0);
        write_records(b, 0, 1, false);
        snapshot = b->ops->snapshot(b);
        if (form >= 2)
            write_records(b, 0, 1, true);
        cr_assert_eq(b->ops->flush(b), OK);
        r = reader_of(directory, 1 << 20, path);
        cr_expect_eq(read_all(r, &read_bytes), RECORDS, "form %d", form);
        record_reader_free(r);
        b->ops->snapshot_free(b, snapshot);
        b->ops->close(b);
        temp_dir_remove(directory);
    }
}

static void fill(char *directory)
{
    struct kv_backend *b;

    temp_dir_make(directory);
    b = open_at(directory, 8 << 20);
    write_records(b, 0, 1, false);
    cr_assert_eq(b->ops->flush(b), OK);
    b->ops->close(b);
}

Test(record_reader, caches_what_is_read_again_and_frees_what_is_not)
{
    char directory[] = "/tmp/record_reader-XXXXXX", path[512];
    struct record_reader *r;
    uint64_t first, read_bytes;

    fill(directory);
    r = reader_of(directory, 32 << 20, path);
    read_all(r, &first);
    read_all(r, &read_bytes);
    cr_expect_eq(read_all(r, &read_bytes), RECORDS);
    cr_expect_eq(read_bytes, 0);
    record_reader_age(r);
    record_reader_age(r);
    read_all(r, &read_bytes);
    cr_expect_gt(read_bytes, first / 10);
    record_reader_free(r);
    r = reader_of(directory, 1000, path);
    cr_expect_eq(read_all(r, &read_bytes), 0, "its index does not fit");
    record_reader_free(r);
    temp_dir_remove(directory);
}

static size_t open_descriptors(void)
{
    glob_t found;
    size_t count;

    cr_assert_eq(glob("/proc/self/fd/*", 0, NULL, &found), 0);
    count = found.gl_pathc;
    globfree(&found);
    return count;
}

Test(record_reader, an_obsolete_file_is_closed_only_on_request)
{
    char directory[] = "/tmp/record_reader-XXXXXX", path[512];
    struct record_reader *r;
    uint64_t read_bytes;
    size_t before;

    fill(directory);
    before = open_descriptors();
    r = reader_of(directory, 32 << 20, path);
    cr_expect_eq(read_all(r, &read_bytes), RECORDS);
    record_reader_set_files(r, NULL, 0);
    cr_expect_eq(read_all(r, &read_bytes), 0);
    cr_expect(record_reader_has_obsolete(r) && open_descriptors() == before + 1);
    record_reader_close_obsolete(r);
    cr_expect(!record_reader_has_obsolete(r) && open_descriptors() == before);
    record_reader_free(r);
    temp_dir_remove(directory);
}

static void flip(const char *path, uint64_t at_in_1000)
{
    const int fd = open(path, O_RDWR);
    const off_t at = (lseek(fd, 0, SEEK_END) - 1) * (off_t)at_in_1000 / 1000;
    uint8_t byte;

    cr_assert_eq(pread(fd, &byte, 1, at), 1);
    byte ^= 0x10;
    cr_assert_eq(pwrite(fd, &byte, 1, at), 1);
    close(fd);
}

Test(record_reader, a_corrupt_block_is_a_miss_and_the_backend_reports_it)
{
    static const uint64_t places[] = {0, 300, 700, 950, 1000};
    char directory[] = "/tmp/record_reader-XXXXXX", path[512];
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct kv_record record = {0};
    struct kv_backend *b;

    fill(directory);
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        struct record_reader *r = reader_of(directory, 1 << 20, path);
        uint64_t read_bytes;

        flip(path, places[i]);
        cr_expect_lt(read_all(r, &read_bytes), RECORDS, "%d", (int)places[i]);
        flip(path, places[i]);
        record_reader_free(r);
    }
    flip(path, 0);
    b = open_at(directory, 8 << 20);
    cr_expect_eq(b->ops->get_record(b, NULL, key_of(0, key), &record), ERR_CORRUPT);
    cr_expect(b->ops->is_damaged(b));
    b->ops->release_record(&record);
    b->ops->close(b);
    temp_dir_remove(directory);
}

/* Only the reader counts the bytes of single records. */
Test(record_reader, the_backend_uses_it_below_newer_files_of_deletions)
{
    char directory[] = "/tmp/record_reader-XXXXXX";
    struct kv_record record = {0};
    struct kv_backend *b;

    fill(directory);
    b = open_at(directory, 8 << 20);
    write_records(b, 1, 2, true);
    cr_assert_eq(b->ops->flush(b), OK);
    for (int i = 0; i < RECORDS; i += 100) {
        const uint64_t before = b->work.block_bytes;
        uint8_t key[KV_TOMBSTONE_REVISION_BYTES];

        cr_assert_eq(b->ops->get_record(b, NULL, key_of(i, key), &record), OK);
        cr_assert(bytes_eq(record.bytes, value_of(i)));
        cr_assert(b->work.block_bytes > before && record.copy.len == 0, "record %d", i);
    }
    b->ops->release_record(&record);
    b->ops->close(b);
    temp_dir_remove(directory);
}

static uint64_t fallbacks_of_all(struct kv_backend *b)
{
    struct kv_record record = {0};

    for (int i = 0; i < RECORDS; i++) {
        uint8_t key[KV_TOMBSTONE_REVISION_BYTES];

        cr_assert_eq(b->ops->get_record(b, NULL, key_of(i, key), &record), OK);
        cr_assert(bytes_eq(record.bytes, value_of(i)), "record %d", i);
    }
    b->ops->release_record(&record);
    return b->work.fallbacks;
}

/* If this fails with a new RocksDB, that version writes SST files in a form that record_file.c does not know. */
Test(record_reader, the_backend_falls_back_to_rocksdb_only_before_the_flush)
{
    for (int two_levels = 0; two_levels < 2; two_levels++) {
        char directory[] = "/tmp/record_reader-XXXXXX";
        const size_t cache_bytes = two_levels ? 0 : 8 << 20;
        struct kv_backend *b;

        temp_dir_make(directory);
        b = open_at(directory, cache_bytes);
        write_records(b, 0, 1, false);
        cr_expect_eq(fallbacks_of_all(b), RECORDS);
        cr_assert_eq(b->ops->flush(b), OK);
        b->ops->close(b);
        b = open_at(directory, cache_bytes);
        cr_expect_eq(fallbacks_of_all(b), 0, "two levels: %d", two_levels);
        b->ops->close(b);
        temp_dir_remove(directory);
    }
}
