#include "server/join/join_message.h"

#include <criterion/criterion.h>

#include "tests/unit/support/leak_check.h"

TestSuite(join_message, .fini = leak_check);

/* Takes the message. */
static bool says_shut_out(struct buf *json)
{
    struct arena arena = {0};
    struct join_response r;

    cr_assert(join_response_decode(&arena, buf_bytes(json), &r));
    arena_deinit(&arena);
    buf_deinit(json);
    return r.is_shut_out;
}

Test(join_message, a_removal_does_not_depend_on_the_wording)
{
    for (int is_shut_out = 0; is_shut_out <= 1; is_shut_out++) {
        const struct join_response r = {.from = {.name = "a", .incarnation = 1},
                                        .text = is_shut_out ? "other words" : "was removed from the cluster",
                                        .is_shut_out = is_shut_out};
        struct buf json = {0};

        join_response_encode(&r, NULL, NULL, &json);
        cr_expect_eq(says_shut_out(&json), is_shut_out);
    }
}
