/* What the kernel has of table files after they were opened. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/prng.h"
#include "storage/kv/kv_backend.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/lib/c/until.h"
#include "tests/unit/support/leak_check.h"

enum { MIB = 1 << 20, TABLE_MIB = 24, VALUE_BYTES = 4096, SLACK_MIB = 8, STARTS_MAX = 100 };

static char directory[] = "/var/tmp/orlop-read-ahead-XXXXXX"; /* /tmp may be memory */

static struct kv_backend *open_tables(uint64_t page_cache_mib)
{
    const struct rocksdb_backend_options o = {.path = directory,
                                              .cache_bytes = 4 * MIB,
                                              .write_buffer_bytes = 4 * MIB,
                                              .page_cache_bytes = page_cache_mib * MIB,
                                              .create = true};
    char report[256] = "";
    struct kv_backend *b = NULL;

    cr_assert_eq(rocksdb_backend_open(&o, report, sizeof report, &b), OK, "%s", report);
    return b;
}

static void fill(struct kv_backend *b, enum kv_table t)
{
    struct kv_bulk *const bulk = b->ops->bulk_new(b, t);
    uint64_t value[VALUE_BYTES / sizeof(uint64_t)];
    uint8_t key[8];
    struct prng random;

    prng_init(&random, 1);
    for (uint64_t row = 0; row < TABLE_MIB * MIB / VALUE_BYTES; row++) {
        for (size_t i = 0; i < ARRAY_LEN(value); i++)
            value[i] = prng_next(&random);
        be64_encode(key, row);
        cr_assert_eq(b->ops->bulk_put(bulk, bytes_of(key, sizeof key), bytes_of(value, sizeof value)), OK);
    }
    cr_assert_eq(b->ops->bulk_finish(bulk), OK);
    b->ops->bulk_free(bulk);
}

static uint64_t cached_bytes(int fd)
{
    const size_t bytes = (size_t)lseek(fd, 0, SEEK_END), page_bytes = (size_t)getpagesize();
    uint8_t *const pages = mem_zalloc(bytes / page_bytes + 1);
    void *const map = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
    uint64_t cached = 0;

    cr_assert_eq(mincore(map, bytes, pages), 0);
    for (size_t i = 0; i <= bytes / page_bytes; i++)
        cached += (pages[i] & 1) * page_bytes;
    munmap(map, bytes);
    mem_free(pages);
    return cached;
}

/* Of all table files, after this advice. */
static uint64_t cached_mib(int advice)
{
    char pattern[64];
    glob_t files;
    uint64_t bytes = 0;

    snprintf(pattern, sizeof pattern, "%s/*.sst", directory);
    cr_assert_eq(glob(pattern, 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        const int fd = open(files.gl_pathv[i], O_RDONLY);

        cr_assert_eq(posix_fadvise(fd, 0, 0, advice), 0);
        bytes += cached_bytes(fd);
        close(fd);
    }
    globfree(&files);
    return bytes / MIB;
}

static void make_tables(void)
{
    struct kv_backend *b;

    temp_dir_make(directory);
    b = open_tables(0);
    fill(b, KV_HISTORY);
    fill(b, KV_LATEST);
    b->ops->close(b);
}

static void remove_tables(void)
{
    temp_dir_remove(directory);
    leak_check();
}

TestSuite(read_ahead, .init = make_tables, .fini = remove_tables);

/* A kernel may give pages up at any time, and a disk be slow: then another start reads them. */
static void expect_read(uint64_t allowed_mib, uint64_t wanted_mib)
{
    const uint64_t before_mib = cached_mib(POSIX_FADV_DONTNEED);
    uint64_t mib = 0;

    for (int start = 0; start < STARTS_MAX && mib < wanted_mib; start++) {
        struct kv_backend *const b = open_tables(allowed_mib);

        let_pass_ms(500);
        b->ops->close(b);
        mib = cached_mib(POSIX_FADV_NORMAL);
    }
    cr_expect_geq(mib, wanted_mib);
    cr_expect_leq(mib, before_mib + wanted_mib + SLACK_MIB);
}

Test(read_ahead, the_newest_values_are_read_and_their_history_is_not)
{
    expect_read(1000, TABLE_MIB);
}

Test(read_ahead, no_more_is_read_than_there_is_memory_for)
{
    expect_read(10, 10);
}
