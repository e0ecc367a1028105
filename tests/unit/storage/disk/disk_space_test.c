#include <criterion/criterion.h>

#include "storage/disk/disk_space.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(disk_space, .fini = leak_check);

enum { LOW = 1000, RESERVE = 4000, CAPACITY = 100000 };

static uint64_t free_of(struct disk *d)
{
    uint64_t bytes;

    cr_assert_eq(d->ops->free_bytes(d, &bytes), OK);
    return bytes;
}

static struct disk *small_disk(void)
{
    struct disk *d = disk_memory_new(1);

    disk_memory_faults(d)->capacity_bytes = CAPACITY;
    return d;
}

static struct disk_space open_space(struct disk *d)
{
    struct disk_space s;

    cr_assert_eq(disk_space_init(&s, d, "reserve", LOW, RESERVE), OK);
    return s;
}

/* Somebody else takes or gives back all but `bytes`. */
static void leave_free(struct disk *d, uint64_t bytes)
{
    disk_memory_faults(d)->capacity_bytes += bytes - free_of(d);
    cr_assert_eq(free_of(d), bytes);
}

Test(disk_space, the_deleted_reserve_is_space_for_deletes_but_not_for_puts)
{
    struct disk *d = small_disk();
    struct disk_space s = open_space(d);

    cr_expect_eq(s.level, DISK_SPACE_OK);
    cr_expect_eq(s.held, 0u, "a start makes no file");
    disk_space_tend(&s);
    cr_expect_eq(s.held, RESERVE);
    cr_expect_eq(free_of(d), CAPACITY - RESERVE);

    leave_free(d, LOW);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_OK);
    leave_free(d, LOW - 1);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_EXHAUSTED);
    cr_expect_eq(s.held, 0u);
    cr_expect_eq(free_of(d), LOW - 1 + RESERVE, "what is under way has this");
    cr_expect_eq(disk_space_usable(&s), RESERVE - 1u);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL);

    leave_free(d, LOW - 1);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_EXHAUSTED);
    leave_free(d, LOW);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL);
    leave_free(d, LOW + RESERVE - 1);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL, "its own reserve is no new space");
    leave_free(d, CAPACITY);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL, "looking ends nothing");
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_OK);
    cr_expect_eq(s.held, RESERVE);
    disk_destroy(d);
}

static uint64_t some_bytes(void *ctx)
{
    return *(const uint64_t *)ctx;
}

Test(disk_space, a_disk_is_full_while_its_margin_is_still_free)
{
    struct disk *d = small_disk();
    struct disk_space s = open_space(d);
    uint64_t margin = 20000;

    s.margin_bytes = some_bytes;
    s.ctx = &margin;
    disk_space_tend(&s);
    leave_free(d, LOW + margin + 1);
    disk_space_look(&s);
    cr_expect_eq(disk_space_room(&s), 1u);

    margin -= 5000; /* a flush has written that much of it */
    leave_free(d, LOW + margin);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_OK);

    leave_free(d, LOW + margin - 1);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL);
    cr_expect_eq(s.held, RESERVE, "the reserve is for an exhausted disk");
    cr_expect_eq(disk_space_shortfall(&s), LOW / 4 + 1u);
    leave_free(d, LOW + margin + LOW / 4 - 1);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL);

    leave_free(d, 0);
    disk_space_look(&s);
    cr_expect_eq(s.level, DISK_SPACE_EXHAUSTED);
    leave_free(d, LOW + margin);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_FULL);
    cr_expect_eq(s.held, 0u, "a new reserve would take the margin");
    leave_free(d, LOW + margin + LOW / 4);
    disk_space_tend(&s);
    cr_expect_eq(s.level, DISK_SPACE_OK);
    disk_destroy(d);
}

Test(disk_space, the_reserve_follows_what_would_have_to_be_written)
{
    const uint64_t megabyte = 1 << 20, least = 3 * megabyte / 2;
    struct disk *d = small_disk();
    struct disk_space s;
    uint64_t data = 0;

    disk_memory_faults(d)->capacity_bytes = 1000 * megabyte;
    cr_assert_eq(disk_space_init(&s, d, "reserve", LOW, 64 * megabyte), OK);
    s.data_bytes = some_bytes;
    s.ctx = &data;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least);
    data = least / 8;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least, "not yet worth a new file");
    data = least / 4;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least + data);
    data = 16 * megabyte;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least + data);
    data = 1000 * megabyte;
    disk_space_tend(&s);
    cr_expect_eq(s.held, 64 * megabyte);
    data = 48 * megabyte;
    disk_space_tend(&s);
    cr_expect_eq(s.held, 64 * megabyte, "not yet worth shrinking");
    data = 32 * megabyte;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least + data);
    data = 0;
    disk_space_tend(&s);
    cr_expect_eq(s.held, least);
    cr_expect_eq(free_of(d), 1000 * megabyte - least);
    disk_destroy(d);
}

Test(disk_space, a_write_that_found_no_space_gives_the_reserve_up)
{
    struct disk *d = small_disk();
    struct disk_space s = open_space(d);

    disk_space_tend(&s);
    disk_space_hit(&s);
    cr_expect_eq(s.level, DISK_SPACE_EXHAUSTED);
    cr_expect_eq(free_of(d), CAPACITY);
    disk_space_tend(&s); /* another file system, perhaps: here there is room */
    cr_expect_eq(s.level, DISK_SPACE_OK);
    disk_destroy(d);
}

Test(disk_space, the_reserve_of_an_earlier_life_is_taken_over_or_given_up)
{
    struct disk *d = small_disk();
    struct disk_space s = open_space(d);

    disk_space_tend(&s);
    s = open_space(d);
    cr_expect_eq(s.held, RESERVE);
    cr_expect_eq(s.level, DISK_SPACE_OK);
    leave_free(d, 0);
    s = open_space(d);
    cr_expect_eq(s.level, DISK_SPACE_EXHAUSTED);
    cr_expect_eq(s.given_up, RESERVE);
    cr_expect_eq(free_of(d), RESERVE);
    disk_destroy(d);
}

Test(disk_space, a_small_disk_gives_an_eighth_and_grows_with_it)
{
    struct disk *d = small_disk();
    struct disk_space s = open_space(d);

    leave_free(d, 8000);
    disk_space_tend(&s);
    cr_expect_eq(s.held, 1000u);
    leave_free(d, 14000); /* an eighth of it all is 1875: not yet worth a new file */
    disk_space_tend(&s);
    cr_expect_eq(s.held, 1000u);
    leave_free(d, 50000);
    disk_space_tend(&s);
    cr_expect_eq(s.held, RESERVE);
    leave_free(d, LOW + 100);
    disk_space_tend(&s);
    cr_expect_eq(s.held, RESERVE, "kept as long as it can be");
    cr_expect_eq(s.level, DISK_SPACE_OK);
    disk_destroy(d);
}
