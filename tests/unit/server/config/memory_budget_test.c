#include "server/config/memory_budget.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/err.h"
#include "base/value.h"
#include "tests/unit/support/leak_check.h"

TestSuite(memory_budget, .fini = leak_check);

#define MIB ((uint64_t)1 << 20)

static struct memory_shares shares_of(uint64_t budget)
{
    return memory_budget_shares((struct memory_budget){budget, budget}, 1536 << 10);
}

Test(memory_budget, the_shares_add_up_to_at_most_the_budget)
{
    for (uint64_t budget = MEMORY_BUDGET_FULL; budget <= 65536 * MIB; budget += budget / 50) {
        const struct memory_shares given = shares_of(budget);
        const struct memory_budget of_machine = memory_budget_of(&(struct memory_limit){2 * budget, UINT64_MAX}, 0);
        const struct memory_shares by_default = memory_budget_shares(of_machine, 1536 << 10);

        cr_expect_leq(memory_shares_total(&given), budget, "%llu MiB", (unsigned long long)(budget / MIB));
        cr_expect_leq(memory_shares_total(&by_default), of_machine.bytes, "%llu MiB",
                      (unsigned long long)(budget / MIB));
    }
}

Test(memory_budget, the_smallest_has_room_for_the_largest_request)
{
    cr_expect_geq(shares_of(MEMORY_BUDGET_MIN).proposals, 1536 << 10);
    cr_expect_geq(shares_of(MEMORY_BUDGET_MIN).clients, 1536 << 10);
}

Test(memory_budget, the_key_limit_does_not_matter_from_one_gib_on)
{
    cr_expect_eq(shares_of(MEMORY_BUDGET_MIN).key_bytes, 4 << 10);
    cr_expect_eq(shares_of(64 * MIB).key_bytes, 16 << 10);
    cr_expect_gt(shares_of(1024 * MIB).key_bytes, 1536 << 10);
}

Test(memory_budget, half_of_what_it_leaves_may_be_read_ahead)
{
    const struct memory_limit machine = {9000 * MIB, UINT64_MAX}, group = {9000 * MIB, 128 * MIB};

    cr_expect_eq(memory_budget_page_cache(&machine, memory_budget_of(&machine, 1000 * MIB)), 4000 * MIB);
    cr_expect_eq(memory_budget_page_cache(&group, memory_budget_of(&group, 0)), 16 * MIB);
    cr_expect_eq(memory_budget_page_cache(&group, memory_budget_of(&group, 1000 * MIB)), 0);
}

Test(memory_budget, it_follows_from_what_there_is)
{
    static const struct {
        uint64_t machine, group, budget, cache_basis;
    } rows[] = {
        {65536, UINT64_MAX / MIB, 32768, 1024}, /* the machine is shared */
        {2048, UINT64_MAX / MIB, 1024, 512},
        {65536, 512, 384, 384}, /* the cgroup is not shared */
        {65536, 4096, 3072, 1024},
        {65536, 64, 48, 48},
        {65536, 4, 16, 16},
        {2048, 4096, 1024, 512}, /* a cgroup's limit may exceed the machine's memory */
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct memory_limit limit = {rows[i].machine * MIB, rows[i].group * MIB};

        cr_expect_eq(memory_budget_of(&limit, 0).bytes, rows[i].budget * MIB, "row %zu", i);
        cr_expect_eq(memory_budget_of(&limit, 0).cache_basis, rows[i].cache_basis * MIB, "row %zu", i);
    }
}

/* --- sizes --------------------------------------------------------------------------------------- */

Test(memory_budget, sizes_have_units_or_none)
{
    static const struct {
        const char *text;
        int64_t bytes;
    } rows[] = {{"0", 0},
                {"512", 512},
                {"512B", 512},
                {"3KiB", 3 << 10},
                {"512MiB", 512 << 20},
                {"2GiB", (int64_t)2 << 30},
                {"1TiB", (int64_t)1 << 40},
                {"256Mi", 256 << 20},
                {"5 MiB", 5 << 20},
                {"1gib", 1 << 30},
                {"1.5GiB", 3 << 29},
                {"0.25Ki", 256},
                {"5M", 5000000},
                {"5mb", 5000000},
                {"2k", 2000},
                {"010kB", 10000},
                {"0x10MiB", 16 << 20},
                {"0x1b", 27}};
    static const char *const wrong[] = {"",
                                        "MiB",
                                        " MiB",
                                        "512m",
                                        "5iB",
                                        "5MiBB",
                                        "1.5",
                                        "1.5B",
                                        "1.GiB",
                                        ".GiB",
                                        "1.2.3GiB",
                                        "-1.5GiB",
                                        "1,5GiB",
                                        "1.1234567TiB",
                                        "9000000TiB",
                                        "9000000.5TiB",
                                        "99999999999999999999"};
    int64_t bytes = -1;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cr_expect_null(value_parse_size(rows[i].text, &bytes), "%s", rows[i].text);
        cr_expect_eq(bytes, rows[i].bytes, "%s", rows[i].text);
    }
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        cr_expect_not_null(value_parse_size(wrong[i], &bytes), "%s", wrong[i]);
}
