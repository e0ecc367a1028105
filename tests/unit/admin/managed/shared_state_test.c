#include "admin/managed/shared_state.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(shared_state, .fini = leak_check);

static const char format_1[] = "orlop-cluster 1\nid 1 a%20b%0A\ntoken/x 2\n"
                               "sha256 27449e4479a7ca6f15e28b2ad197409f033754e5e206d8fbe5450355af37d496\n";

Test(shared_state, format_1_is_read_whole_or_not_at_all)
{
    struct arena a = {0};
    struct shared_state s;

    cr_assert_null(shared_decode(&a, format_1, &s));
    cr_assert_str_eq(s.id, "a b\n");
    cr_assert_str_eq(shared_encode(&s), format_1);
    for (size_t i = 0; i + 1 < strlen(format_1); i++) {
        char *changed = text_printf(&a, "%s", format_1);

        changed[i] ^= 1;
        cr_assert_not_null(shared_decode(&a, changed, &s), "byte %zu", i);
        changed[i] = '\0';
        cr_assert_not_null(shared_decode(&a, changed, &s), "length %zu", i);
    }
    arena_deinit(&a);
}

Test(shared_state, copies_converge_and_a_removal_stays)
{
    static const char *const words[] = {"a", SHARED_ID, SHARED_MEMBERS, ""};
    struct arena a = {0};
    struct shared_state copies[3] = {shared_new(&a), shared_new(&a), shared_new(&a)};
    struct prng random;

    prng_init(&random, 1);
    shared_set(&copies[0], "token", "valid");
    shared_merge(&copies[1], &copies[0]);
    shared_set(&copies[1], "token", "");
    for (int round = 0; round < 100; round++) {
        for (int i = 0; i < 6; i++)
            shared_set(&copies[prng_below(&random, 3)], words[prng_below(&random, 3)], words[prng_below(&random, 4)]);
        for (int i = round; i < round + 4; i++)
            shared_merge(&copies[(i + 1) % 3], &copies[i % 3]);
        cr_assert_str_eq(shared_encode(&copies[0]), shared_encode(&copies[1]));
        cr_assert_str_eq(shared_encode(&copies[0]), shared_encode(&copies[2]));
        shared_check(&copies[round % 3]);
        cr_assert_str_empty(shared_get(&copies[0], "token"));
    }
    arena_deinit(&a);
}
