/* The rewrites of the last round of maintenance, and how long it waits for them. */
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <sys/statvfs.h>

#include "base/prng.h"
#include "storage/kv/kv_backend.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

enum { ROW_BYTES = 32 << 10, ROWS = 768, SETTLE_MS = 2000, HANG_MS = 10 * SETTLE_MS };

static char directory[] = "/tmp/orlop-merge-XXXXXX";
static struct kv_backend *tables;
static atomic_bool hangs, has_timed_out;

/* Replaces the C library's. A rewrite begins with this call, so it can be held here. */
int fstatvfs(int fd, struct statvfs *out)
{
    const uint64_t end_ms = monotonic_ms() + HANG_MS;

    (void)fd;
    while (hangs && !has_timed_out) {
        let_pass_ms(1);
        has_timed_out = monotonic_ms() > end_ms;
    }
    *out = (struct statvfs){.f_bsize = 1 << 20, .f_frsize = 1 << 20, .f_blocks = 8192, .f_bavail = 4096};
    return 0;
}

static void open_tables(void)
{
    const struct rocksdb_backend_options o = {
        .path = directory, .cache_bytes = 1 << 20, .write_buffer_bytes = 64 << 20, .create = true};
    char report[256] = "";

    temp_dir_make(directory);
    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &tables), OK, "%s", report);
}

static void close_tables(void)
{
    tables->ops->close(tables);
    temp_dir_remove(directory);
    leak_check();
}

TestSuite(rocksdb_merge, .init = open_tables, .fini = close_tables);

static void write_rows(bool deletes)
{
    static uint64_t value[ROW_BYTES / 8];
    struct kv_batch *w = tables->ops->batch_new(tables);
    struct prng random;

    prng_init(&random, 1);
    for (uint32_t row = 0; row < ROWS; row++) {
        for (size_t i = 0; i < ARRAY_LEN(value); i++)
            value[i] = prng_next(&random);
        if (deletes)
            tables->ops->batch_delete(w, KV_LATEST, bytes_of(&row, sizeof row));
        else
            tables->ops->batch_put(w, KV_LATEST, bytes_of(&row, sizeof row), bytes_of(value, sizeof value));
    }
    cr_assert_eq(tables->ops->write(tables, w), OK);
    tables->ops->batch_free(w);
    cr_assert_eq(tables->ops->flush(tables), OK);
}

/* On a busy machine the rewrite outlasts the wait, and goes on until the close. */
Test(rocksdb_merge, the_last_round_frees_the_deleted_rows_of_latest)
{
    write_rows(false);
    write_rows(true);
    cr_assert_geq(tables->ops->disk_bytes(tables), (uint64_t)ROWS * ROW_BYTES);
    tables->ops->settle(tables, &(struct kv_sizes){0});
    UNTIL(tables->ops->disk_bytes(tables) < (uint64_t)ROWS * ROW_BYTES / 4);
}

Test(rocksdb_merge, the_last_round_waits_two_seconds_for_a_rewrite_that_hangs)
{
    static const char *const rewrites[] = {"its own", "one that had begun before"};

    hangs = true;
    for (size_t i = 0; i < ARRAY_LEN(rewrites); i++) {
        const uint64_t began_ms = monotonic_ms();

        tables->ops->settle(tables, &(struct kv_sizes){.may_keep_garbage = true});
        cr_expect_geq(monotonic_ms() - began_ms + 1, SETTLE_MS, "it does not wait for %s", rewrites[i]);
        cr_expect_not(has_timed_out, "it waits too long for %s", rewrites[i]);
    }
    hangs = false;
}
