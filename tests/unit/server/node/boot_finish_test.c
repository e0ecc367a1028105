/* When a clean stop runs the last round of maintenance. */
#include "server/node/stage_private.h"
#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(boot_finish, .fini = leak_check);

static bool is_flushed(const struct booted *b)
{
    struct kv_store_status status;
    uint64_t persisted;

    kv_store_status(b->store, &status);
    cr_assert_eq(kv_store_persisted_index(b->store, &persisted), OK);
    return persisted == status.applied_index;
}

Test(boot_finish, a_run_that_has_only_read_skips_it_unless_the_disk_is_full)
{
    static const struct {
        const char *name;
        bool has_only_read;
        enum disk_space_level level;
        bool flushes;
    } rows[] = {
        {"writes", false, DISK_SPACE_OK, true},
        {"reads", true, DISK_SPACE_OK, false},
        {"reads on a full disk", true, DISK_SPACE_FULL, true},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct rig *g = rig_new(1);
        struct booted *b = &g->place.b;

        cr_assert_not(is_flushed(b), "a start adds entries");
        b->has_only_read = rows[i].has_only_read;
        b->stage->space.level = rows[i].level;
        boot_finish(b);
        cr_expect_eq(is_flushed(b), rows[i].flushes, "%s", rows[i].name);
        rig_free(g);
    }
}
