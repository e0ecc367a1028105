#include <criterion/criterion.h>

#include "base/min.h"
#include "server/node/pacer.h"

enum { WORK_NS = 2000000, WORK_MS = 2 };

static void step(struct pacer *p, uint64_t delay_ms, unsigned backlog)
{
    pacer_step(p, &(struct pacer_input){.elapsed_ms = PACER_STEP_MS,
                                        .has_writes = true,
                                        .write_delay_ms = delay_ms,
                                        .backlog_percent = backlog});
}

Test(pacer, an_idle_store_makes_no_pause)
{
    struct pacer p = {0};

    for (int i = 0; i < 100; i++)
        step(&p, 1000, 100);
    pacer_step(&p, &(struct pacer_input){.elapsed_ms = 1000});
    cr_expect(pacer_is_idle(&p));
    cr_expect_eq(pacer_pause_ms(&p, PACER_OPTIONAL, WORK_NS), 0);
    cr_expect_eq(pacer_pause_ms(&p, PACER_REMOVAL, WORK_NS), 0);
    cr_expect_eq(p.write_us_per_ms, 0);
}

Test(pacer, a_backlog_slows_optional_work_then_the_removal_then_writes)
{
    struct pacer p = {0}, worst = {0};
    uint64_t limit = UINT64_MAX;

    step(&worst, 0, 100);
    for (unsigned backlog = 0; backlog <= 100; backlog++) {
        step(&p, 0, backlog);
        if (pacer_pause_ms(&p, PACER_REMOVAL, WORK_NS) > WORK_MS)
            cr_expect_eq(p.pause_percent[PACER_OPTIONAL], worst.pause_percent[PACER_OPTIONAL]);
        if (p.write_us_per_ms == 0)
            continue;
        cr_expect_eq(p.pause_percent[PACER_REMOVAL], worst.pause_percent[PACER_REMOVAL]);
        cr_expect_leq(p.write_us_per_ms, limit);
        limit = p.write_us_per_ms;
    }
    cr_expect_eq(limit, 16);
}

Test(pacer, slow_writes_leave_each_kind_of_work_its_minimum)
{
    struct pacer p = {0};

    for (int i = 0; i < 1000; i++)
        step(&p, 5000, 0);
    cr_expect_eq(pacer_pause_ms(&p, PACER_OPTIONAL, WORK_NS), 15 * WORK_MS);
    cr_expect_eq(pacer_pause_ms(&p, PACER_REMOVAL, WORK_NS), 4 * WORK_MS);
    cr_expect_lt(pacer_pause_ms(&p, PACER_OPTIONAL, 1000000000), 1100, "an upload over a slow link");
    cr_expect_eq(p.write_us_per_ms, 0);
    for (int i = 0; i < 3000 / PACER_STEP_MS; i++)
        step(&p, 1, 0);
    cr_expect_eq(p.pressure, 0);
}

/* Writes add to the backlog, and compactions take from it at the machine's speed. */
Test(pacer, an_overloaded_machine_of_any_speed_keeps_its_rate_without_a_stall)
{
    for (uint64_t speed = 20; speed < 1000; speed *= 2) {
        const uint64_t work_per_percent = 10 * speed;
        uint64_t backlog = 0, admitted = 0;
        struct pacer p = {0};

        for (int i = 0; i < 5000; i++) {
            admitted = p.write_us_per_ms == 0 ? 2 * speed : min_u64(2 * speed, p.write_us_per_ms);
            backlog += admitted - speed;
            cr_assert_lt(backlog / work_per_percent, 100);
            cr_assert_geq(admitted, speed * 9 / 10);
            step(&p, 20, (unsigned)(backlog / work_per_percent));
        }
        cr_expect_leq(admitted, speed * 11 / 10);
    }
}

/* In how many of 1,000 steps it gathers, under a load with these rates. */
static int gathering_steps(struct pacer *p, uint64_t without, uint64_t with, bool is_concurrent)
{
    int count = 0;

    for (int i = 0; i < 1000; i++, count += p->gathers)
        pacer_step(p, &(struct pacer_input){.elapsed_ms = PACER_STEP_MS,
                                            .has_writes = true,
                                            .proposals = (p->gathers ? with : without) * PACER_STEP_MS / 1000,
                                            .is_concurrent = is_concurrent});
    return count;
}

Test(pacer, writes_are_gathered_only_while_that_costs_no_throughput)
{
    struct pacer p = {0};

    cr_expect_eq(gathering_steps(&p, 8000, 333, false), 0, "a lone client");
    cr_expect_eq(gathering_steps(&p, 1000, 1000, true), 0, "a low rate");
    cr_expect_lt(gathering_steps(&p, 16000, 2666, true), 20, "eight clients that wait for their responses");
    cr_expect_gt(gathering_steps(&p, 10000, 10000, true), 900, "independent clients");
    cr_expect_lt(gathering_steps(&p, 30000, 8000, true), 80, "they give way to 24 that wait");
}

static void step_at_rate(struct pacer *p, uint64_t proposals, uint64_t delay_ms)
{
    pacer_step(p, &(struct pacer_input){.elapsed_ms = PACER_STEP_MS,
                                        .has_writes = true,
                                        .proposals = proposals,
                                        .is_concurrent = true,
                                        .write_delay_ms = delay_ms});
}

Test(pacer, a_misleading_trial_is_soon_corrected_and_pressure_gathers_longer)
{
    struct pacer p = {0};

    while (!p.gathers)
        step_at_rate(&p, 500, 1);
    while (p.gathers)
        step_at_rate(&p, 500, 1);
    step_at_rate(&p, 1000, 1);
    cr_assert_eq(pacer_gather_ms(&p), 0);
    for (int i = 0; i < 1000 / PACER_STEP_MS; i++)
        step_at_rate(&p, 500, 1);
    cr_expect_eq(pacer_gather_ms(&p), 3);
    for (int i = 0; i < 10; i++)
        step_at_rate(&p, 500, 30);
    cr_expect_eq(pacer_gather_ms(&p), 8);
}
