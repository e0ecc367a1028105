#include "server/apply/revision_raise.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(revision_raise, .fini = leak_check);

#define NOW_MS INT64_C(1800000000000)
#define CLOCK  (NOW_MS * 10)
#define BUMP   ((int64_t)REVISION_BUMP_OF_RESTORE)

Test(revision_raise, a_restore_gets_its_bump_and_then_rises_to_the_clock)
{
    static const struct {
        const char *name;
        int64_t revision, bump;
        uint64_t unix_ms;
        int64_t result;
    } rows[] = {
        {"no time", 5, BUMP, 0, 5 + BUMP},
        {"no bump", 5, 0, 0, 5},
        {"an ordinary store", 5, BUMP, NOW_MS, CLOCK},
        {"a clock of 1970", CLOCK, BUMP, 60000, CLOCK + BUMP},
        {"a store that has just risen", CLOCK, BUMP, NOW_MS, CLOCK + BUMP},
        {"a second later", CLOCK, BUMP, NOW_MS + 1000, CLOCK + BUMP + 5000},
        {"a week later", CLOCK, BUMP, NOW_MS + 604800000, CLOCK + 6048000000},
        {"a bump past another history", 5, CLOCK - 5 + BUMP, NOW_MS, CLOCK + BUMP},
        {"the factor of 0.12.0", NOW_MS * 1000 - 9 * BUMP, BUMP, NOW_MS, NOW_MS * 1000},
        {"a bump past a history with that factor", 5, NOW_MS * 1000 - 9 * BUMP, NOW_MS, NOW_MS * 1000},
        {"the largest revision", INT64_MAX - BUMP, BUMP, UINT64_MAX, INT64_MAX},
    };
    int64_t added;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cr_assert_eq(revision_raise_restored(rows[i].revision, rows[i].bump, rows[i].unix_ms, &added), OK, "%s",
                     rows[i].name);
        cr_expect_eq(rows[i].revision + added, rows[i].result, "%s: %lld", rows[i].name,
                     (long long)(rows[i].revision + added));
    }
    cr_expect_eq(revision_raise_restored(2, INT64_MAX - 1, 0, &added), ERR_TOO_LARGE);
}

Test(revision_raise, a_later_restore_of_the_same_data_passes_4000_writes_a_second)
{
    struct prng random;

    prng_init(&random, 1);
    for (int i = 0; i < 100000; i++) {
        const int64_t revision = CLOCK - (int64_t)(prng_next(&random) % (4 * BUMP));
        const uint64_t later_ms = 1 + prng_next(&random) % (i % 2 == 0 ? 1000 : 400000000);
        const int64_t first = revision_raise(revision + BUMP, BUMP, NOW_MS);

        cr_assert_geq(first, revision + BUMP);
        cr_assert_gt(revision_raise(revision + BUMP, BUMP, NOW_MS + later_ms), first + 4 * (int64_t)later_ms);
    }
}
