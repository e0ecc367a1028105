#include "server/witness/pulses.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/unit/support/backup_target_memory.h"
#include "tests/unit/support/leak_check.h"

TestSuite(pulses, .fini = leak_check);

#define FIRST_NAME(member) "witness/pulse/0000000000000007-000000000000000" #member

static struct pulses members[2];

/* Beat 0 only reads. Returns the other member's beat. */
static uint64_t exchange(struct memory_target *t, size_t who, uint64_t beat)
{
    const struct witness_call call = {.voters = {1 + who, 2 - who}, .pulse = {beat != 0, beat, beat}};
    struct witness_pulse seen[2];

    cr_assert_eq(pulses_exchange(&members[who], &t->base, 7, &call, seen), OK);
    return seen[1].beat;
}

static struct memory_target *versioned_bucket(void)
{
    struct memory_target *t = memory_target_new();

    t->base.versioned = true;
    return t;
}

Test(pulses, the_newest_is_read_after_any_pause_or_restart_and_no_name_collects_versions)
{
    struct memory_target *t = versioned_bucket();
    uint64_t newest[2] = {0}, beat = 0;
    struct prng random;

    prng_init(&random, 1);
    for (int round = 0; round < 2000; round++) {
        const size_t who = (size_t)prng_below(&random, 2);

        if (prng_below(&random, 10) == 0)
            members[who] = (struct pulses){0};
        if (prng_below(&random, 2) == 0)
            cr_assert_eq(exchange(t, who, 0), newest[1 - who]);
        for (uint64_t left = prng_below(&random, 40); left > 0; left--)
            cr_assert_eq(exchange(t, who, newest[who] = ++beat), newest[1 - who]);
        cr_assert_leq(t->count, 6);
        for (size_t i = 0; i < t->count; i++)
            cr_assert_leq(t->objects[i].versions, 8);
    }
    memory_close(&t->base);
}

Test(pulses, a_machine_that_resumes_from_a_snapshot_is_seen_again)
{
    struct memory_target *t = versioned_bucket();
    struct pulses snapshot = {0};

    for (uint64_t beat = 1; beat <= 110; beat++) {
        snapshot = beat == 20 ? members[0] : snapshot;
        members[0] = beat == 100 ? snapshot : members[0];
        exchange(t, 0, beat);
        exchange(t, 1, beat);
    }
    cr_expect_eq(exchange(t, 1, 0), 110);
    memory_close(&t->base);
}

Test(pulses, a_stored_pulse_without_a_serial_is_read)
{
    struct memory_target *t = versioned_bucket();

    cr_assert_eq(backup_target_put_bytes(&t->base, FIRST_NAME(2),
                                         BYTES_LIT("{\"format\":1,\"term\":1,\"index\":5,\"beat\":99}")),
                 OK);
    cr_expect_eq(exchange(t, 0, 42), 99);
    memory_close(&t->base);
}
