#include "admin/managed/settings_record.h"

#include <criterion/criterion.h>

#include "base/err.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

#define ACCESS  SHARED_SETTING "AWS_ACCESS_KEY_ID"
#define SECRET  SHARED_SETTING "AWS_SECRET_ACCESS_KEY"
#define SESSION SHARED_SETTING "AWS_SESSION_TOKEN"

static struct arena arena;

static void finish(void)
{
    arena_deinit(&arena);
    leak_check();
}

TestSuite(settings_record, .fini = finish);

static struct shared_state founded(void)
{
    struct shared_state s = shared_new(&arena);

    shared_set(&s, SHARED_BACKUP_KEYS, "<first>\n");
    return s;
}

/* Each change has its number in every value. Only the odd ones have a session token. */
static void change(struct shared_state *s, unsigned number)
{
    const char *text = text_printf(&arena, "%u", number);

    shared_set(s, ACCESS, text);
    shared_set(s, SECRET, text);
    shared_set(s, SESSION, number % 2 == 1 ? text : "");
    shared_set(s, SHARED_BACKUP_KEYS, text_printf(&arena, "<%u>\n%s", number, s->backup_keys));
    settings_stamp(s, 2, (uint16_t)number);
}

static void expect_one_record(const struct shared_state *s)
{
    const char *number = shared_get(s, ACCESS);

    if (*number == '\0')
        return;
    cr_assert_str_eq(shared_get(s, SECRET), number);
    cr_assert_str_eq(shared_get(s, SESSION), strchr("13579", number[strlen(number) - 1]) != NULL ? number : "");
    cr_assert_not_null(text_after(s->backup_keys, text_printf(&arena, "<%s>", number)));
}

Test(settings_record, any_merges_keep_whole_records_and_every_key)
{
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct shared_state hosts[] = {founded(), founded(), founded()};
        unsigned changes = 0;
        struct prng random;

        prng_init(&random, seed);
        for (int i = 0; i < 30; i++) {
            struct shared_state *one = &hosts[prng_next(&random) % 3];

            if (prng_next(&random) % 3 == 0)
                change(one, ++changes);
            else
                shared_merge(one, &hosts[prng_next(&random) % 3]);
            expect_one_record(one);
        }
        for (size_t i = 0; i < 9; i++)
            shared_merge(&hosts[(i + 1) % 3], &hosts[i % 3]);
        cr_assert_str_eq(shared_encode(&hosts[0]), shared_encode(&hosts[1]));
        cr_assert_str_eq(shared_encode(&hosts[0]), shared_encode(&hosts[2]));
        while (changes > 0)
            cr_assert_not_null(strstr(hosts->backup_keys, text_printf(&arena, "<%u>", changes--)));
    }
}

Test(settings_record, the_change_of_a_later_leader_wins)
{
    struct shared_state deposed = founded(), elected = founded();

    shared_set(&deposed, SHARED_WITNESS, "file:///witness");
    settings_stamp(&deposed, 4, UINT16_MAX);
    shared_set(&elected, SHARED_BACKUP_DELAY, "5s");
    settings_stamp(&elected, 5, 0);
    shared_merge(&deposed, &elected);
    cr_assert_str_eq(shared_encode(&deposed), shared_encode(&elected));
}

Test(settings_record, a_correction_applies_to_one_host_until_the_next_change)
{
    struct shared_state s = founded(), wanted, others, effective;

    change(&s, 1);
    others = shared_copy(&arena, &s);
    wanted = shared_copy(&arena, &s);
    shared_set(&wanted, SECRET, "corrected");
    shared_set(&wanted, SESSION, "");
    settings_correct(&s, "a", &wanted);
    effective = settings_effective(&arena, &s, "a");
    cr_assert_str_eq(settings_s3_variables(&arena, &effective),
                     "AWS_ACCESS_KEY_ID=1\nAWS_SECRET_ACCESS_KEY=corrected\n");
    effective = settings_effective(&arena, &s, "b");
    expect_one_record(&effective);
    cr_assert(settings_are_corrected(&s, "a") && !settings_are_corrected(&s, "b"));
    change(&others, 2);
    shared_merge(&s, &others);
    cr_assert_not(settings_are_corrected(&s, "a"));
}

Test(settings_record, only_the_witness_needs_a_restart)
{
    struct shared_state s = founded();
    const char *before = settings_restart_digest(&s);

    shared_set(&s, SHARED_BACKUP_TARGET, "s3://bucket");
    shared_set(&s, SHARED_BACKUP_DELAY, "5s");
    shared_set(&s, SHARED_K3S_TOKEN, "token");
    change(&s, 1);
    cr_assert_str_eq(settings_restart_digest(&s), before);
    shared_set(&s, SHARED_WITNESS, "s3://bucket");
    cr_assert_str_neq(settings_restart_digest(&s), before);
}

Test(settings_record, the_longest_retention_is_adopted_until_one_is_set)
{
    const uint64_t day_ms = 86400000;
    struct arena a = {0};
    struct shared_state s = shared_new(&a);

    settings_stamp(&s, 1, 0);
    cr_expect_null(settings_retention_to_adopt(&s, 7 * day_ms));
    cr_expect_eq(settings_retention_ms(&s, day_ms, true), day_ms);
    shared_set(&s, SHARED_BACKUP_RETENTION, settings_retention_to_adopt(&s, 90 * day_ms));
    cr_expect_null(settings_retention_to_adopt(&s, 90 * day_ms));
    cr_expect_str_eq(settings_retention_to_adopt(&s, 365 * day_ms), "365d");
    cr_expect_eq(settings_retention_ms(&s, day_ms, true), 90 * day_ms);
    shared_set(&s, SHARED_BACKUP_RETENTION, "3d");
    settings_stamp(&s, 1, 0);
    cr_expect_null(settings_retention_to_adopt(&s, 365 * day_ms));
    cr_expect_eq(settings_retention_ms(&s, 7 * day_ms, false), 3 * day_ms);
    cr_expect_eq(settings_retention_ms(&s, 7 * day_ms, true), 7 * day_ms);
    shared_set(&s, SHARED_BACKUP_RETENTION, "a while");
    cr_expect_gt(settings_retention_ms(&s, 7 * day_ms, false), 36500 * day_ms);
    arena_deinit(&a);
}
