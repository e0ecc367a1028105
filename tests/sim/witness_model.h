/* witness_model -- the store behind raft/witness.h, for both simulators.
 *
 * A call takes effect at one moment and gets its response at another, in either order: it may be lost, or land after
 * its caller has timed out or crashed. Reads may be stale. */
#ifndef ORLOP_TESTS_SIM_WITNESS_MODEL_H
#define ORLOP_TESTS_SIM_WITNESS_MODEL_H

#include "raft/witness.h"
#include "tests/sim/tape.h"

struct model_witness {
    uint64_t id;
    bool lost;
    struct witness_record newest; /* when it was lost, if it was */
};

struct witness_flight {
    struct witness_call call;
    struct witness_result result;
    uint64_t effect_us, response_us; /* after the call */
    bool dropped, stale, landed;
};

struct witness_model {
    uint32_t delay_us, failures; /* a mean; per million */
    uint32_t empty_ms;           /* mean time until the store is emptied; 0: never */
    struct model_witness *witnesses;
    struct witness_flight *flights;
    size_t witness_count, flight_count;
};

void witness_model_draw(struct witness_model *w, struct tape *t);
void witness_model_deinit(struct witness_model *w);
void witness_model_create(struct witness_model *w, uint64_t id);
void witness_model_empty(struct witness_model *w);
struct model_witness *witness_model_find(const struct witness_model *w, uint64_t id); /* NULL: it never existed */
/* Returns the number of its flight. Without `faults` it is fast and succeeds. */
size_t witness_model_call(struct witness_model *w, struct tape *t, const struct witness_call *call, bool faults);
bool witness_model_land(struct witness_model *w, size_t flight); /* true: it has added a record */
bool witness_model_is_claimed(const struct witness_model *w, uint64_t id, uint64_t owner, uint64_t term);

#endif
