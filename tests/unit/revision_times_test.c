#include <criterion/criterion.h>

#include "server/revision_times.h"
#include "tests/unit/leak_check.h"

TestSuite(revision_times, .fini = leak_check);

Test(revision_times, no_change_after_a_time_is_at_or_before_its_revision)
{
    static const struct {
        int64_t unix_s, want;
    } times[] = {{100, 0}, {101, 3}, {105, 3}, {106, 7}, {115, 7}, {116, 9}, {1000, 9}};
    struct revision_times t = {0};

    revision_times_note(&t, 100000, 3);
    revision_times_note(&t, 105999, 7);
    revision_times_note(&t, 110500, 7); /* nothing was written */
    revision_times_note(&t, 90000, 8);  /* the clock was set back */
    revision_times_note(&t, 115001, 9);
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++)
        cr_expect_eq(revision_times_at(&t, times[i].unix_s), times[i].want, "at %ld", (long)times[i].unix_s);
    revision_times_deinit(&t);
}

Test(revision_times, nothing_was_before_the_first_write)
{
    struct revision_times t = {0};

    cr_expect_eq(revision_times_at(&t, 5), 0);
    revision_times_note(&t, 100000, 1);
    cr_expect_eq(revision_times_at(&t, 5), 1);
    revision_times_deinit(&t);
}

Test(revision_times, memory_is_bounded_and_the_newest_stay)
{
    struct revision_times t = {0};

    for (int64_t i = 1; i <= 3 * REVISION_TIMES_MAX; i++)
        revision_times_note(&t, (uint64_t)i * 1000 - 1, i);
    cr_expect_leq(t.cap, REVISION_TIMES_MAX);
    cr_expect_eq(revision_times_at(&t, 1), 0);
    for (int64_t i = 0; i < REVISION_TIMES_MAX / 2; i++)
        cr_assert_eq(revision_times_at(&t, 3 * REVISION_TIMES_MAX - i), 3 * REVISION_TIMES_MAX - i);
    revision_times_deinit(&t);
}
