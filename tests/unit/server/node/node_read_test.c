/* Linearizable reads on a follower that is behind its leader. */
#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_read, .fini = leak_check);

enum { TERM = 2 };

static unsigned served;

static void done(struct node_read *r, enum status status)
{
    (void)r;
    served += status == STATUS_OK;
}

Test(node_read, a_read_does_not_wait_for_the_index_of_a_later_one)
{
    struct rig *g = rig_new(3);
    struct node_read reads[] = {{.done = done}, {.done = done}};

    rig_append(g, TERM, true);
    rig_settle(g);
    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        node_read(g->n, &reads[i]);
        rig_settle(g);
        rig_confirm_read(g, TERM, g->n->status.commit + 1 + i);
    }
    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        cr_expect_eq(served, i);
        rig_append(g, TERM, true);
        rig_settle(g);
    }
    cr_expect_eq(served, ARRAY_LEN(reads));
    rig_free(g);
}
