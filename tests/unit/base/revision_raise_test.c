#include "base/revision_raise.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "base/version.h"
#include "tests/unit/support/leak_check.h"

TestSuite(revision_raise, .fini = leak_check);

#define NOW_MS (INT64_C(1000) * ORLOP_RELEASE_UNIX_S)
#define CLOCK  (NOW_MS * 10)
#define BUMP   ((int64_t)REVISION_BUMP_OF_RESTORE)

Test(revision_raise, a_restore_rises_to_the_clock_or_else_gets_its_bump)
{
    static const struct {
        const char *name;
        int64_t revision, known, bump;
        uint64_t unix_ms;
        int64_t result;
    } rows[] = {
        {"no time", 5, 5, BUMP, 0, 5 + BUMP},
        {"no bump", 5, 0, 0, 0, 5},
        {"an ordinary store", 5, 5, BUMP, NOW_MS, CLOCK},
        {"an ordinary store in 1970", 5, 5, BUMP, 60000, 5 + BUMP},
        {"a risen store in 1970", CLOCK, CLOCK, BUMP, 60000, CLOCK + BUMP},
        {"a clock that is not ahead", CLOCK, CLOCK, BUMP, NOW_MS, CLOCK + BUMP},
        {"a second later", CLOCK, CLOCK, BUMP, NOW_MS + 1000, CLOCK + 10000},
        {"a week later", CLOCK, CLOCK, BUMP, NOW_MS + 604800000, CLOCK + 6048000000},
        {"a chosen bump that passes the clock", CLOCK, 0, BUMP, NOW_MS + 1000, CLOCK + BUMP},
        {"a chosen bump that does not", CLOCK, 0, 7, NOW_MS + 1000, CLOCK + 10000},
        {"another history behind the clock", 5, CLOCK - 1, CLOCK - 5 + BUMP, NOW_MS, CLOCK},
        {"another history ahead of it", 5, CLOCK + 1, CLOCK - 5 + BUMP, NOW_MS, CLOCK + BUMP},
        {"the factor of 0.12.0", NOW_MS * 1000 - 9, NOW_MS * 1000 - 9, BUMP, NOW_MS, NOW_MS * 1000},
        {"another history with that factor", 5, NOW_MS * 1000 - 9, NOW_MS * 1000 + BUMP, NOW_MS, NOW_MS * 1000},
        {"a chosen bump past that history", 5, 0, NOW_MS * 1000 - 9 * BUMP, NOW_MS, NOW_MS * 1000},
        {"the largest revision", INT64_MAX - BUMP, INT64_MAX - BUMP, BUMP, UINT64_MAX, INT64_MAX},
    };
    int64_t added;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cr_assert_eq(revision_raise_restored(rows[i].revision, rows[i].known, rows[i].bump, rows[i].unix_ms, &added),
                     OK, "%s", rows[i].name);
        cr_expect_eq(rows[i].revision + added, rows[i].result, "%s: %lld", rows[i].name,
                     (long long)(rows[i].revision + added));
    }
    cr_expect_eq(revision_raise_restored(2, 0, INT64_MAX - 1, 0, &added), ERR_TOO_LARGE);
}

Test(revision_raise, restores_and_boots_of_any_earlier_state_pass_every_revision_so_far)
{
    enum { STEPS = 10000 };
    static int64_t states[STEPS] = {1};
    uint64_t unix_ms = NOW_MS;
    struct prng random;

    prng_init(&random, 1);
    for (size_t i = 1; i < STEPS; i++) {
        const int64_t old = states[i - 1 - prng_next(&random) % (i % 2 == 0 || i < 4 ? i : 4)];
        const int64_t raised = revision_raise(old, old + (i % 3 == 0 ? REVISION_BUMP_OF_BOOT : BUMP), unix_ms);
        const uint64_t run_ms = 1 + prng_next(&random) % (prng_next(&random) % 2 == 0 ? 1000 : 400000000);

        cr_assert_gt(raised, states[i - 1]);
        states[i] = raised + (int64_t)(prng_next(&random) % (10 * run_ms));
        unix_ms += run_ms;
    }
}
