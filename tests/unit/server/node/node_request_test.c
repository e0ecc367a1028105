/* What a member refuses to propose. */
#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_request, .fini = leak_check);

static const uint8_t zeros[1000000];

/* By a client that leaves at once. */
static enum status propose(struct rig *const g, const char *const name, const size_t bytes, const bool reserve)
{
    struct node_request r = {.by = {bytes_str(name), 1}};
    const enum status status = node_propose(g->n, &r, REQUEST_PUT, bytes_of(zeros, bytes), 0, reserve);

    if (status == STATUS_OK)
        node_forget(g->n, &r);
    return status;
}

Test(node_request, a_name_that_is_no_utf8_gets_into_no_entry)
{
    struct rig *const g = rig_new(3);

    cr_expect_eq(propose(g, "J\xc3\xb6rg", 0, false), STATUS_OK);
    cr_expect_eq(propose(g, "J\xf6rg", 0, false), STATUS_AUTH_DENIED);
    cr_expect_eq(propose(g, "J\xf6rg", 0, true), STATUS_AUTH_DENIED);
    rig_free(g);
}

Test(node_request, what_no_member_could_be_sent_is_too_large)
{
    struct rig *const g = rig_new(3);
    const size_t bytes = 61 << 20;
    uint8_t *const large = mem_alloc(bytes);
    struct node_request r = {0};

    g->n->o.request_bytes_max = g->n->o.inflight_bytes_max = 2 * bytes;
    cr_assert_eq(g->n->cluster->member_count, 3);
    cr_expect_eq(node_propose(g->n, &r, REQUEST_PUT, bytes_of(large, bytes), 0, false), STATUS_REQUEST_TOO_LARGE);
    mem_free(large);
    rig_free(g);
}

Test(node_request, of_the_reserve_only_what_is_small_passes_a_full_backlog)
{
    struct rig *const g = rig_new(3); /* without a leader everything stays */
    size_t taken = 0;

    while (taken < 100 && propose(g, "", sizeof zeros, true) == STATUS_OK)
        taken++;
    cr_expect_eq(taken, 9, "%zu", taken); /* the first one beyond 8 MiB */
    cr_expect_eq(propose(g, "", 2000, true), STATUS_TOO_MANY_REQUESTS);
    cr_expect_eq(propose(g, "", 10, false), STATUS_TOO_MANY_REQUESTS);
    cr_expect_eq(propose(g, "", 10, true), STATUS_OK);
    rig_free(g);
}
