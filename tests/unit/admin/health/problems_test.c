/* When a finding becomes a problem that is logged and listed. */
#include <criterion/criterion.h>

#include "admin/health/problems.h"
#include "base/err.h"
#include "tests/unit/support/leak_check.h"

TestSuite(problems, .fini = leak_check);

static const struct verdict_member member = {.id = 1, .name = "a"};
static const char entry[] =
    "member_error\0member a: reports an error: x\0Read its log (`journalctl -u orlop` for a service).";
static size_t errors;

static void count_errors(struct logger *l, enum log_level level, const char *caller, const char *msg,
                         const struct log_field *fields, size_t count)
{
    (void)l, (void)caller, (void)msg, (void)fields, (void)count;
    errors += level == LOG_ERROR;
}

Test(problems, one_is_logged_once_it_has_lasted_and_again_after_a_relapse)
{
    static const struct {
        const char *name;
        uint64_t now_s;
        size_t found, listed, errors;
    } steps[] = {
        {"new", 0, 1, 0, 0},           {"gone in time", 8, 0, 0, 0},
        {"new again", 10, 1, 0, 0},    {"not yet", 19, 1, 0, 0},
        {"lasting", 20, 1, 1, 1},      {"a second of its rule", 50, 2, 1, 1},
        {"both lasting", 60, 2, 2, 2}, {"ended", 62, 0, 0, 2},
        {"relapse", 64, 1, 0, 2},      {"lasting relapse", 74, 1, 1, 3},
    };
    struct logger logger = {LOG_INFO, count_errors};
    struct problems problems = {0};

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct arena arena = {0};
        struct verdict v = {.arena = &arena};
        struct buf list = {0};
        struct listed_problem listed[PROBLEMS_MAX];

        VERDICT_ADD(&v, NULL, CONDITION_NO_REPORT);
        for (size_t k = 0; k < steps[i].found; k++)
            VERDICT_ADD(&v, &member, CONDITION_MEMBER_ERROR, .reason = "x");
        problems_note(&problems, steps[i].now_s * 1000, &v, &logger, &list);
        cr_expect_eq(errors, steps[i].errors, "%s", steps[i].name);
        cr_assert_eq(problems_decode(buf_bytes(&list), listed), steps[i].listed, "%s", steps[i].name);
        cr_expect(list.len == 0 || memcmp(list.data, entry, sizeof entry) == 0, "%s", steps[i].name);
        buf_deinit(&list);
        arena_deinit(&arena);
    }
}

Test(problems, the_list_stays_filled_while_one_turns_into_another)
{
    static const struct {
        uint64_t now_s;
        enum condition_id found;
        enum condition_level listed; /* LEVEL_GOOD: none is */
    } steps[] = {
        {0, CONDITION_QUOTA_HIGH, LEVEL_GOOD},    {2, CONDITION_ALARM_NOSPACE, LEVEL_GOOD},
        {4, CONDITION_QUOTA_HIGH, LEVEL_GOOD},    {14, CONDITION_QUOTA_HIGH, LEVEL_WARN},
        {16, CONDITION_ALARM_NOSPACE, LEVEL_BAD}, {18, CONDITION_ALARM_NOSPACE, LEVEL_BAD},
        {20, CONDITION_QUOTA_HIGH, LEVEL_WARN},   {22, CONDITION_ONE_VOTER, LEVEL_GOOD},
        {24, CONDITION_QUOTA_HIGH, LEVEL_GOOD},
    };
    struct logger logger = {LOG_INFO, count_errors};
    struct problems problems = {0};

    for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
        struct arena arena = {0};
        struct verdict v = {.arena = &arena};
        struct buf list = {0};
        struct listed_problem listed[PROBLEMS_MAX];

        VERDICT_ADD(&v, &member, steps[i].found);
        problems_note(&problems, steps[i].now_s * 1000, &v, &logger, &list);
        cr_expect_eq(problems_decode(buf_bytes(&list), listed) == 0 ? LEVEL_GOOD : listed[0].level, steps[i].listed,
                     "step %zu", i);
        buf_deinit(&list);
        arena_deinit(&arena);
    }
}
