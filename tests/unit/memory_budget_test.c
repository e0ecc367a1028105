#include "server/config/memory_budget.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/err.h"
#include "base/value.h"
#include "tests/unit/leak_check.h"

TestSuite(memory_budget, .fini = leak_check);

#define MIB ((uint64_t)1 << 20)

Test(memory_budget, all_shares_together_leave_a_sixteenth_of_it)
{
    for (uint64_t budget = 64 * MIB; budget <= 65536 * MIB; budget += budget / 5) {
        struct memory_shares s = memory_budget_shares(budget, 1536 << 10);
        uint64_t sum = s.block_cache + 6 * s.write_buffer + s.heads + s.heads / 2 + s.log_tail + 4 * s.proposals +
                       s.requests + s.answers + s.held_answer + s.catch_up + s.peer_bodies;

        cr_expect_leq(sum, budget / 16 * 15, "%llu MiB of %llu", (unsigned long long)(sum / MIB),
                      (unsigned long long)(budget / MIB));
    }
}

Test(memory_budget, the_smallest_has_room_for_the_largest_request)
{
    struct memory_shares s = memory_budget_shares(MEMORY_BUDGET_MIN, 1536 << 10);

    cr_expect_geq(s.proposals, 1536 << 10);
    cr_expect_geq(s.requests / 4, 1536 << 10);
}

Test(memory_budget, half_of_what_it_leaves_may_be_read_ahead)
{
    const struct memory_limit machine = {9000 * MIB, UINT64_MAX}, group = {9000 * MIB, 128 * MIB};

    cr_expect_eq(memory_budget_page_cache(&machine, 1000 * MIB), 4000 * MIB);
    cr_expect_eq(memory_budget_page_cache(&group, 96 * MIB), 16 * MIB);
    cr_expect_eq(memory_budget_page_cache(&group, 1000 * MIB), 0);
}

Test(memory_budget, a_write_has_half_of_it_or_of_all_there_is)
{
    const struct memory_limit machine = {9000 * MIB, UINT64_MAX}, group = {9000 * MIB, 128 * MIB};

    cr_expect_eq(memory_budget_half(&machine, 0), 4500 * MIB);
    cr_expect_eq(memory_budget_half(&machine, 100 * MIB), 50 * MIB);
    cr_expect_eq(memory_budget_half(&group, 0), 64 * MIB);
    cr_expect_eq(memory_budget_half(&group, 1000 * MIB), 64 * MIB);
}

Test(memory_budget, connections_fit_into_half_of_the_group)
{
    const struct memory_limit group = {9000 * MIB, 120 * MIB};

    cr_expect_eq(memory_budget_connections(&group, false), 3072);
    cr_expect_eq(memory_budget_connections(&group, true), 1280);
}

Test(memory_budget, it_follows_from_what_there_is)
{
    static const struct {
        uint64_t machine, group, budget;
    } rows[] = {
        {65536, UINT64_MAX / MIB, 1024}, /* others live on this machine */
        {2048, UINT64_MAX / MIB, 512},
        {65536, 512, 384}, /* nobody else in this group */
        {65536, 64, 48},
        {65536, 4, 16},
        {2048, 4096, 512}, /* a group may have more than there is */
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct memory_limit limit = {rows[i].machine * MIB, rows[i].group * MIB};

        cr_expect_eq(memory_budget_default(&limit), rows[i].budget * MIB, "row %zu", i);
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
                {"1TiB", (int64_t)1 << 40}};
    static const char *const wrong[] = {"",      "MiB",    "5MB",        "5M",
                                        "5 MiB", "1.5GiB", "9000000TiB", "99999999999999999999"};
    int64_t bytes = -1;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        cr_expect_null(value_parse_size(rows[i].text, &bytes), "%s", rows[i].text);
        cr_expect_eq(bytes, rows[i].bytes, "%s", rows[i].text);
    }
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        cr_expect_not_null(value_parse_size(wrong[i], &bytes), "%s", wrong[i]);
}
