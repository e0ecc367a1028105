#include <criterion/criterion.h>

#include "admin/recovery/newest.h"
#include "base/err.h"

Test(newest, entries_decide_within_a_history_and_the_successor_between_clusters)
{
    static const struct {
        struct newest_candidate data, backup;
        enum newest wanted;
    } rows[] = {
        {{1, {.index = 20, .revision = 10}, false}, {1, {.index = 20, .revision = 10}, false}, NEWEST_BACKUP},
        {{1, {.index = 19, .revision = 9}, false}, {1, {.index = 20, .revision = 10}, false}, NEWEST_BACKUP},
        {{1, {.index = 21, .revision = 11}, false}, {1, {.index = 20, .revision = 10}, false}, NEWEST_DATA},
        {{1, {.index = 21, .revision = 10}, false},
         {1, {.index = 20, .revision = 10}, false},
         NEWEST_DATA}, /* a new user or lease */
        {{1, {.index = 15, .revision = 1000000005}, false},
         {1, {.index = 20, .revision = 10}, false},
         NEWEST_FORKED}, /* put back, and raised */
        {{1, {.index = 30, .revision = 12}, false}, {1, {.index = 20, .revision = 1000000005}, false}, NEWEST_FORKED},
        {{1, {.index = 90, .revision = 1000000005}, true}, {2, {.index = 3, .revision = 10}, false}, NEWEST_BACKUP},
        {{1, {.index = 90, .revision = 80}, true}, {2, {.index = 3, .revision = 10}, true}, NEWEST_BACKUP},
        {{2, {.index = 3, .revision = 10}, false}, {1, {.index = 90, .revision = 1000000005}, true}, NEWEST_DATA},
        {{2, {.index = 90, .revision = 80}, false}, {1, {.index = 3, .revision = 10}, false}, NEWEST_UNRELATED},
        {{2, {.index = 3, .revision = 10}, false}, {1, {.index = 90, .revision = 80}, false}, NEWEST_UNRELATED},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(newest_of(&rows[i].data, &rows[i].backup), rows[i].wanted, "row %zu", i);
}
