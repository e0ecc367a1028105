/* node_life: the transitions between lifecycle states. */
#include <criterion/criterion.h>

#include "base/err.h"
#include "server/node/node_life.h"

Test(node_life, goes_forward_only_and_ends_once)
{
    static const struct {
        const char *name;
        enum node_life now, next, after;
    } rows[] = {
        {"accepted by others", LIFE_UNTRUSTED, LIFE_STARTING, LIFE_STARTING},
        {"accepted once more", LIFE_READY, LIFE_STARTING, LIFE_READY},
        {"accepted when all is over", LIFE_RESTORING, LIFE_STARTING, LIFE_RESTORING},
        {"alone, with nobody to accept it", LIFE_UNTRUSTED, LIFE_READY, LIFE_READY},
        {"a snapshot for one that starts", LIFE_STARTING, LIFE_RESTORING, LIFE_RESTORING},
        {"a snapshot for one that repairs, untrusted still", LIFE_UNTRUSTED, LIFE_RESTORING, LIFE_RESTORING},
        {"damage", LIFE_READY, LIFE_DAMAGED, LIFE_DAMAGED},
        {"damage found twice", LIFE_DAMAGED, LIFE_DAMAGED, LIFE_DAMAGED},
        {"damage before others accept it: raft must not speak", LIFE_UNTRUSTED, LIFE_DAMAGED, LIFE_FAILED},
        {"damage behind a snapshot's record: raft is over", LIFE_RESTORING, LIFE_DAMAGED, LIFE_FAILED},
        {"a snapshot behind damage", LIFE_DAMAGED, LIFE_RESTORING, LIFE_FAILED},
        {"a failure while a snapshot is recorded", LIFE_RESTORING, LIFE_FAILED, LIFE_FAILED},
        {"stopped after a failure", LIFE_FAILED, LIFE_STOPPED, LIFE_STOPPED},
        {"a failure after the stop", LIFE_STOPPED, LIFE_FAILED, LIFE_STOPPED},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(life_after(rows[i].now, rows[i].next), rows[i].after, "%s", rows[i].name);
}
