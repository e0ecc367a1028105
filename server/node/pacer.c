#include "server/node/pacer.h"

#include <assert.h>

#include "base/min.h"

enum {
    FULL = 100,
    HALF = FULL / 2,
    DELAY_TARGET_MS = 10,
    /* Of the pressure, in one step. It settles where one step in ten has a slow write. */
    RISE = 18,
    FALL = 2,
    FALL_WITHOUT_WRITES = 10,
    LIMITING_BACKLOG = 40,
    BACKLOG_PER_HALVING = 10,   /* of the write limit, so that a machine of any speed finds its rate */
    WRITE_US_PER_MS_MAX = 1024, /* a whole core; the lowest limit is 1/64 of it */
    GATHER_MS_MIN = 3,
    GATHER_MS_MAX = 8,
    GATHER_FULL_PRESSURE = 25,
    GATHER_RATE_MIN = 4000,
    GATHER_KEEPS_PERCENT = 92, /* of the rate */
    STEPS_PER_TRIAL = 60,
    STEPS_TO_CONFIRM = 10,   /* a change, which one slow fsync may have caused */
    PAUSE_NS_MAX = 40000000, /* beyond the work's own time, which may have been a wait for the network */
};

static unsigned next_delay_pressure(unsigned now, const struct pacer_input *in)
{
    const uint64_t steps = max_u64(1, in->elapsed_ms / PACER_STEP_MS);

    if (in->write_delay_ms > DELAY_TARGET_MS)
        return (unsigned)min_u64(now + RISE, FULL);
    return now - (unsigned)min_u64(now, steps * (in->has_writes ? FALL : FALL_WITHOUT_WRITES));
}

static uint64_t write_limit(unsigned backlog)
{
    const unsigned excess = backlog - LIMITING_BACKLOG;
    uint64_t limit;

    if (backlog <= LIMITING_BACKLOG)
        return 0;
    limit = WRITE_US_PER_MS_MAX >> excess / BACKLOG_PER_HALVING;
    return limit - limit / 2 * (excess % BACKLOG_PER_HALVING) / BACKLOG_PER_HALVING;
}

static void choose_gathering(struct pacer *p, const struct pacer_input *in)
{
    const uint64_t rate = in->is_concurrent ? 1000 * in->proposals / max_u64(in->elapsed_ms, 1) : 0;

    if (p->steps == STEPS_PER_TRIAL) {
        const uint64_t with = p->gathers ? rate : p->rate, without = p->gathers ? p->rate : rate;
        const bool tried = p->gathers;

        p->gathers = with * FULL >= without * GATHER_KEEPS_PERCENT;
        p->steps = p->gathers == tried ? STEPS_PER_TRIAL - STEPS_TO_CONFIRM : 0;
        return;
    }
    p->rate = !in->has_writes ? 0 : (3 * p->rate + rate) / 4;
    p->steps = p->rate < GATHER_RATE_MIN ? 0 : p->steps + 1;
    p->gathers = p->steps > 0 && p->gathers != (p->steps == STEPS_PER_TRIAL);
}

void pacer_step(struct pacer *p, const struct pacer_input *in)
{
    const unsigned base = in->has_writes ? FULL : 0;
    unsigned lower_half;

    assert(in->backlog_percent <= FULL);
    p->delay_pressure = next_delay_pressure(p->delay_pressure, in);
    p->pressure = (unsigned)max_u64(p->delay_pressure, min_u64(in->backlog_percent * FULL / LIMITING_BACKLOG, FULL));
    lower_half = (unsigned)min_u64(p->pressure, HALF);
    p->pause_percent[PACER_OPTIONAL] = base + 14 * FULL * lower_half / HALF;
    p->pause_percent[PACER_REMOVAL] = base + 3 * FULL * (p->pressure - lower_half) / HALF;
    p->write_us_per_ms = write_limit(in->backlog_percent);
    choose_gathering(p, in);
}

uint64_t pacer_gather_ms(const struct pacer *p)
{
    const uint64_t ms = GATHER_MS_MIN + (GATHER_MS_MAX - GATHER_MS_MIN) * p->pressure / GATHER_FULL_PRESSURE;

    return p->gathers ? min_u64(ms, GATHER_MS_MAX) : 0;
}

uint64_t pacer_pause_ms(const struct pacer *p, enum pacer_class class, uint64_t took_ns)
{
    return (min_u64(took_ns * p->pause_percent[class] / FULL, took_ns + PAUSE_NS_MAX) + 999999) / 1000000;
}

bool pacer_is_idle(const struct pacer *p)
{
    return p->pause_percent[PACER_OPTIONAL] == 0;
}
