#include "tests/sim/witness_model.h"

#include <assert.h>

#include "base/mem.h"
#include "base/min.h"

enum { FAST_US = 5000, TIMEOUT_US = 1500000, LATE_US = 4000000 };

void witness_model_draw(struct witness_model *w, struct tape *t)
{
    static const uint32_t failures[] = {0, 20000, 200000, 500000};

    w->delay_us = 500u << tape_draw(t, TAPE_OPTIONS, 11);
    w->failures = failures[tape_draw(t, TAPE_OPTIONS, 4)];
    w->empty_ms = tape_draw(t, TAPE_OPTIONS, 3) == 2 ? 10000 : 0;
}

void witness_model_deinit(struct witness_model *w)
{
    mem_free(w->witnesses);
    mem_free(w->flights);
}

void witness_model_create(struct witness_model *w, uint64_t id)
{
    w->witnesses = mem_realloc_array(w->witnesses, w->witness_count + 1, sizeof *w->witnesses);
    w->witnesses[w->witness_count++] = (struct model_witness){.id = id};
}

void witness_model_empty(struct witness_model *w)
{
    for (size_t i = 0; i < w->witness_count; i++)
        w->witnesses[i].lost = true;
}

struct model_witness *witness_model_find(const struct witness_model *w, uint64_t id)
{
    for (size_t i = 0; i < w->witness_count; i++)
        if (w->witnesses[i].id == id)
            return &w->witnesses[i];
    return NULL;
}

static uint64_t draw_delay(const struct witness_model *w, struct tape *t, bool faults)
{
    return 1 + min_u64(tape_exponential(t, TAPE_NET, faults ? w->delay_us : FAST_US), TIMEOUT_US);
}

size_t witness_model_call(struct witness_model *w, struct tape *t, const struct witness_call *call, bool faults)
{
    struct witness_flight f = {.call = *call, .result.state = WITNESS_UNREACHABLE};

    f.effect_us = draw_delay(w, t, faults);
    f.response_us = f.effect_us + draw_delay(w, t, faults);
    f.stale = faults && tape_chance(t, TAPE_NET, w->failures);
    if (faults && tape_chance(t, TAPE_NET, w->failures)) {
        const uint32_t how = tape_draw(t, TAPE_NET, 3);

        f.dropped = how == 0;
        f.response_us = f.effect_us;
        f.effect_us += 1 + (how == 1 ? 0 : tape_draw(t, TAPE_NET, LATE_US));
    }
    w->flights = mem_realloc_array(w->flights, w->flight_count + 1, sizeof *w->flights);
    w->flights[w->flight_count] = f;
    return w->flight_count++;
}

bool witness_model_land(struct witness_model *w, size_t flight)
{
    struct witness_flight *f = &w->flights[flight];
    struct model_witness *at;
    bool adds;

    f->landed = true;
    if (f->dropped)
        return false;
    if (f->call.op == WITNESS_CREATE)
        witness_model_create(w, f->call.witness);
    at = witness_model_find(w, f->call.witness);
    assert(at != NULL);
    at->lost = at->lost || f->call.op == WITNESS_RETIRE;
    adds = !at->lost && f->call.op == WITNESS_WRITE && f->call.record.version == at->newest.version + 1;
    if (adds)
        at->newest = f->call.record;
    f->result.state = at->lost && f->call.op != WITNESS_RETIRE ? WITNESS_LOST : WITNESS_READY;
    f->result.record = at->lost || (f->stale && f->call.op == WITNESS_READ) ? f->call.record : at->newest;
    return adds;
}

bool witness_model_is_claimed(const struct witness_model *w, uint64_t id, uint64_t owner, uint64_t term)
{
    const struct model_witness *at = witness_model_find(w, id);

    return at != NULL && at->newest.owner == owner && at->newest.term == term && at->newest.index == WITNESS_CLAIMED;
}
