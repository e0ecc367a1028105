/* Which files of `history` are rewritten. */
#include <criterion/criterion.h>
#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "base/prng.h"
#include "storage/kv/kv_backend.h"
#include "storage/kv/kv_row.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

enum { ROW_BYTES = 32 << 10, ROWS_PER_FILE = 128, FILES = 24, ROWS = FILES * ROWS_PER_FILE };

static char directory[] = "/tmp/orlop-history-XXXXXX";
static struct kv_backend *tables;
static struct kv_sizes sizes;
static bool is_deleted[ROWS];
static int last_flushed; /* the number of the newest file before any deletion */
static unsigned free_mib = 4096;
static size_t file_bytes;

/* Replaces the C library's, so that the machine's own free space does not matter. */
int fstatvfs(int fd, struct statvfs *out)
{
    (void)fd;
    *out = (struct statvfs){.f_bsize = 1 << 20, .f_frsize = 1 << 20, .f_blocks = 8192, .f_bavail = free_mib};
    return 0;
}

static struct bytes key_of(int row, uint8_t key[KV_TOMBSTONE_REVISION_BYTES])
{
    return kv_revision_encode(row + 1, 0, false, key);
}

static void open_tables(void)
{
    const struct rocksdb_backend_options o = {.path = directory,
                                              .cache_bytes = 1 << 20,
                                              .write_buffer_bytes = 8 << 20,
                                              .file_bytes = file_bytes,
                                              .create = true};
    char report[256] = "";

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &tables), OK, "%s", report);
}

static void tidy(void)
{
    cr_assert_eq(tables->ops->tidy(tables, &sizes), OK);
}

static uint64_t level0_files(void)
{
    struct kv_backlog backlog;

    tables->ops->backlog(tables, &backlog);
    return backlog.level0_files;
}

/* Of the files with records that are not newer than `number_max`. */
static int count_files(int number_max, int *newest)
{
    DIR *const dir = opendir(directory);
    struct stat st;
    int count = 0;

    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        const int number = atoi(e->d_name);

        if (number == 0 || fstatat(dirfd(dir), e->d_name, &st, 0) != 0 || st.st_size < ROW_BYTES)
            continue;
        count += number <= number_max;
        if (newest != NULL && number > *newest)
            *newest = number;
    }
    closedir(dir);
    return count;
}

static void write_and_flush(struct kv_batch *w)
{
    cr_assert_eq(tables->ops->write(tables, w), OK);
    tables->ops->batch_free(w);
    cr_assert_eq(tables->ops->flush(tables), OK);
}

static void fill(void)
{
    static uint64_t value[ROW_BYTES / 8];
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct prng random;

    prng_init(&random, 1);
    temp_dir_make(directory);
    open_tables();
    sizes.history_bytes = (uint64_t)ROWS * ROW_BYTES;
    for (int row = 0; row < ROWS;) {
        struct kv_batch *w = tables->ops->batch_new(tables);

        do {
            for (size_t i = 0; i < ARRAY_LEN(value); i++)
                value[i] = prng_next(&random);
            tables->ops->batch_put(w, KV_HISTORY, key_of(row, key), bytes_of(value, sizeof value));
        } while (++row % ROWS_PER_FILE != 0);
        write_and_flush(w);
        UNTIL_BY(tidy(), level0_files() < 4);
    }
    cr_assert_eq(count_files(INT32_MAX, &last_flushed), FILES, "new files are moved, not merged");
}

static void check_rows_and_close(void)
{
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];
    struct buf value = {0};

    for (int row = 0; row < ROWS; row++, buf_clear(&value))
        cr_assert_eq(tables->ops->get(tables, NULL, KV_HISTORY, key_of(row, key), &value),
                     is_deleted[row] ? ERR_NOT_FOUND : OK);
    buf_deinit(&value);
    tables->ops->close(tables);
    temp_dir_remove(directory);
}

TestSuite(rocksdb_history, .fini = leak_check);

/* A tenth of the older half, and nine tenths of the newer. */
static void delete_rows(void)
{
    struct kv_batch *w = tables->ops->batch_new(tables);
    uint8_t key[KV_TOMBSTONE_REVISION_BYTES];

    for (int row = 0; row < ROWS; row++) {
        is_deleted[row] = (row % 10 == 0) == (row < ROWS / 2);
        if (!is_deleted[row])
            continue;
        tables->ops->batch_delete(w, KV_HISTORY, key_of(row, key));
        sizes.history_bytes -= ROW_BYTES;
    }
    write_and_flush(w);
}

static void expect_only_the_newer_half_rewritten(void)
{
    UNTIL_BY(tidy(), tables->ops->disk_bytes(tables) < (uint64_t)ROWS * ROW_BYTES / 3 * 2);
    cr_expect_geq(count_files(last_flushed, NULL), FILES / 3);
    check_rows_and_close();
}

Test(rocksdb_history, files_with_little_garbage_stay)
{
    fill();
    delete_rows();
    expect_only_the_newer_half_rewritten();
}

/* The garbage is 48 MiB. */
Test(rocksdb_history, some_garbage_stays_until_its_space_is_asked_for)
{
    fill();
    sizes.may_keep_garbage = true;
    delete_rows();
    for (int i = 0; i < 10; i++) {
        tidy();
        let_pass_ms(50); /* for a compaction that must not come */
    }
    cr_expect_eq(count_files(last_flushed, NULL), FILES);
    sizes.may_keep_garbage = false;
    expect_only_the_newer_half_rewritten();
}

Test(rocksdb_history, less_garbage_stays_on_a_disk_with_little_space)
{
    free_mib = 256;
    fill();
    sizes.may_keep_garbage = true;
    delete_rows();
    expect_only_the_newer_half_rewritten();
}

Test(rocksdb_history, garbage_is_found_after_a_restart)
{
    fill();
    delete_rows();
    tables->ops->close(tables);
    open_tables();
    expect_only_the_newer_half_rewritten();
}

Test(rocksdb_history, nothing_is_rewritten_while_a_snapshot_pins_the_garbage)
{
    struct kv_snapshot *snapshot;

    fill();
    snapshot = tables->ops->snapshot(tables);
    delete_rows();
    for (int i = 0; i < 10; i++) {
        tidy();
        let_pass_ms(50); /* for a compaction that must not come */
    }
    cr_expect_eq(count_files(last_flushed, NULL), FILES);
    tables->ops->snapshot_free(tables, snapshot);
    expect_only_the_newer_half_rewritten();
}

/* As an older release leaves them, and as a small store has them. At this size, RocksDB 7 ends some files between a row
 * and its deletion. */
Test(rocksdb_history, garbage_that_was_pinned_during_a_compaction_is_freed)
{
    struct kv_snapshot *snapshot;

    file_bytes = 8 << 20;
    fill();
    snapshot = tables->ops->snapshot(tables);
    delete_rows();
    cr_assert_eq(tables->ops->compact_tables(tables, KV_HISTORY, (struct bytes){0}, (struct bytes){0}), OK);
    tables->ops->snapshot_free(tables, snapshot);
    UNTIL_BY(tidy(), tables->ops->disk_bytes(tables) < (uint64_t)ROWS * ROW_BYTES / 3 * 2);
    check_rows_and_close();
}
