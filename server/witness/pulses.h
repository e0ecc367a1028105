/* pulses -- stores and reads the two voters' pulses (raft/witness.h). Calls block.
 *
 *   witness/pulse/<cluster ID>-<member ID>         {"format":1,"term":N,"index":N,"beat":N,"serial":N}
 *   witness/pulse-<cluster ID>-<member ID>/<slot>  the same
 *
 * A member overwrites the first name, with serial 0. A versioned bucket would keep all those versions, so there the
 * pulses are numbered, and every eighth moves to the next slot. The first name then keeps a serial above 0, which sends
 * readers to the slots. They follow from slot to slot, and list only to find their start. Slots are named in descending
 * order, so the newest is listed first, before any delete marker. The last two are kept. A stored
 * pulse without a serial has serial 0. */
#ifndef ORLOP_SERVER_WITNESS_PULSES_H
#define ORLOP_SERVER_WITNESS_PULSES_H

#include "raft/witness.h"
#include "server/backup/target.h"

struct pulses { /* starts zeroed */
    struct pulse_source {
        uint64_t cluster_id, member_id;
        struct witness_pulse pulse; /* the last one seen; all zero: none */
        uint64_t serial;
        unsigned repeats; /* how often it was read again */
    } voters[2];
};

/* Stores the call's pulse, or reads the caller's if it has none. Then reads the other voter's. */
MUST_CHECK err_t pulses_exchange(struct pulses *p, struct backup_target *t, uint64_t cluster_id,
                                 const struct witness_call *call, struct witness_pulse out[2]);

#endif
