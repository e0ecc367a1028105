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
    w->fault_ms = tape_draw(t, TAPE_OPTIONS, 2) == 1 ? 5000 : 0;
}

void witness_model_deinit(struct witness_model *w)
{
    mem_free(w->witnesses);
    mem_free(w->flights);
    mem_free(w->pulses);
}

void witness_model_create(struct witness_model *w, uint64_t id)
{
    w->witnesses = mem_realloc_array(w->witnesses, w->witness_count + 1, sizeof *w->witnesses);
    w->witnesses[w->witness_count++] = (struct model_witness){.id = id};
}

struct witness_pulse *witness_model_pulse(struct witness_model *w, uint64_t member)
{
    for (size_t i = 0; i < w->pulse_count; i++)
        if (w->pulses[i].member == member)
            return &w->pulses[i].pulse;
    w->pulses = mem_realloc_array(w->pulses, w->pulse_count + 1, sizeof *w->pulses);
    w->pulses[w->pulse_count] = (struct model_pulse){.member = member};
    return &w->pulses[w->pulse_count++].pulse;
}

/* To the members, this is the same as a rollback of both disks to a moment without a claim. The lost future
 * comes after all that the store knows; an earlier position would be a rollback of the store itself. */
static void move_ahead(struct witness_model *w, struct tape *t, struct model_witness *at, uint64_t owner)
{
    uint64_t term = at->newest.term, index = at->newest.index;

    for (size_t i = 0; i < w->pulse_count; i++) {
        term = max_u64(term, w->pulses[i].pulse.term);
        index = max_u64(index, w->pulses[i].pulse.index);
    }
    term += 1 + tape_draw(t, TAPE_FAULT, 20);
    index += 1 + tape_draw(t, TAPE_FAULT, 2000);
    at->ahead = true;
    at->newest = (struct witness_record){at->newest.version + 1, term, owner, index};
    for (size_t i = 0; i < w->pulse_count; i++)
        w->pulses[i].pulse = (struct witness_pulse){at->newest.term, at->newest.index, 1};
}

const char *witness_model_fault(struct witness_model *w, struct tape *t)
{
    const uint32_t kind = tape_draw(t, TAPE_FAULT, 4);
    struct model_witness *at;
    uint64_t member;

    w->unmounted = 0;
    if (w->witness_count == 0 || w->pulse_count == 0)
        return "is left alone";
    at = &w->witnesses[w->witness_count - 1];
    member = w->pulses[tape_draw(t, TAPE_FAULT, (uint32_t)w->pulse_count)].member;
    if (kind == 0) {
        w->unmounted = member;
        return "is unmounted on one member";
    }
    if (kind == 1 && at->newest.index != WITNESS_CLAIMED) {
        move_ahead(w, t, at, member);
        return "is ahead of both disks";
    }
    if (kind != 3) {
        at->lost = at->revoked = true;
        return "is retired by a recovery, or its record is overwritten by a second winner";
    }
    for (size_t i = 0; i < w->witness_count; i++)
        w->witnesses[i] =
            (struct model_witness){.id = w->witnesses[i].id, .lost = true, .newest = w->witnesses[i].newest};
    w->pulse_count = 0;
    return "is emptied";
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
    return 1 + w->distance_us + min_u64(tape_exponential(t, TAPE_NET, faults ? w->delay_us : FAST_US), TIMEOUT_US);
}

size_t witness_model_call(struct witness_model *w, struct tape *t, uint64_t caller, const struct witness_call *call,
                          bool faults)
{
    struct witness_flight f = {.caller = caller, .call = *call, .result.state = WITNESS_UNREACHABLE};

    if (!faults)
        w->unmounted = 0;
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

static void exchange_pulses(struct witness_model *w, struct witness_flight *f)
{
    if (f->call.pulse.term != 0)
        *witness_model_pulse(w, f->caller) = f->call.pulse;
    for (size_t i = 0; i < 2; i++)
        f->result.pulses[i] = *witness_model_pulse(w, f->call.voters[i]);
}

bool witness_model_land(struct witness_model *w, size_t flight)
{
    struct witness_flight *f = &w->flights[flight];
    const bool by_raft = f->call.op == WITNESS_READ || f->call.op == WITNESS_WRITE, apart = f->caller == w->unmounted;
    struct model_witness *at;
    bool adds;

    f->landed = true;
    if (f->dropped)
        return false;
    f->result = (struct witness_result){.state = WITNESS_READY, .record = f->call.record};
    if (f->call.op == WITNESS_CREATE) {
        witness_model_create(w, f->call.witness);
        witness_model_find(w, f->call.witness)->lost = apart;
    }
    if (by_raft && !apart)
        exchange_pulses(w, f);
    if (f->call.witness == 0)
        return false;
    at = witness_model_find(w, f->call.witness);
    assert(at != NULL);
    if (f->call.op == WITNESS_RETIRE && !apart && !at->lost)
        at->lost = at->revoked = true;
    if (by_raft && (at->lost || apart)) {
        f->result.state = WITNESS_LOST;
        f->result.revoked = at->revoked && !apart && f->call.record.version > (f->call.op == WITNESS_WRITE);
        return false;
    }
    adds = f->call.op == WITNESS_WRITE && f->call.record.version == at->newest.version + 1;
    if (adds)
        at->newest = f->call.record;
    if (!f->stale || f->call.op != WITNESS_READ)
        f->result.record = at->newest;
    return adds;
}

bool witness_model_is_claimed(const struct witness_model *w, uint64_t id, uint64_t owner, uint64_t term)
{
    const struct model_witness *at = witness_model_find(w, id);

    return at != NULL && at->newest.owner == owner && at->newest.term == term && at->newest.index == WITNESS_CLAIMED;
}
