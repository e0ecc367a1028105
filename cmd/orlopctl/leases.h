/* leases -- which lease a restored or loaded key gets, so that it keeps what is left of its TTL.
 *
 *   its lease                                   the key
 *   still runs in this store                    returns on that lease
 *   has a recorded end that is still to come    gets a new lease for the rest, shared as the old one was
 *   has expired, or its end is unknown          is left out. With --keep-leased it gets a new lease with the granted TTL,
 *                                               or none if that is unknown too
 *
 * Except for `load`, only the end of a per-key lease counts: any other that this store has lost was revoked on purpose.
 * An end is also unknown while this machine's clock is not set. A lease that was revoked after a dump looks like one of
 * another store, because stores with the same name and peer URL have the same cluster ID.
 *
 * A new lease has a new ID, so that a former holder cannot renew it. That of a per-key lease is per-key too. The
 * server is asked once about each lease, and about
 * many at a time. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_LEASES_H
#define ORLOP_CMD_ORLOPCTL_LEASES_H

#include "base/u64_map.h"
#include "cmd/orlopctl/pieces.h"

struct old_lease {
    int64_t id;        /* 0: the key had none */
    int64_t granted_s; /* 0: unknown */
    int64_t ends_s;    /* Unix time; 0: unknown */
};

enum lease_fate { LEASE_NONE, LEASE_RUNS, LEASE_GRANTED_AGAIN, LEASE_DROPPED, LEASE_EXPIRED };

struct leases { /* starts zeroed, except the first two */
    struct ctl *c;
    bool is_load;
    struct u64_map by_old_id;
    uint64_t per_key_number; /* of the next new one; 0: not drawn yet */
    struct arena arena;
};

void leases_check_flags(const struct ctl *c);
void leases_deinit(struct leases *l); /* it can then be used again */

/* Saves round trips: asks about the lease of the pair that `p` has just returned, and about those of the next pairs. */
void leases_look_ahead(struct leases *l, const struct pieces *p);
void leases_look_up(struct leases *l, const struct old_lease *olds, size_t count); /* the same for these */
struct old_lease leases_describe(struct leases *l, int64_t id);                    /* as it is in the store now */
enum lease_fate leases_fate(struct leases *l, const struct old_lease *old);
/* For a key that was rewritten, and now has the lease `present`. Each put with a TTL brings a new lease, and the old one is
 * revoked before its time. So if both are per-key and `old` can give the key no TTL, it returns `present`; otherwise `old`. */
struct old_lease leases_of_rewritten(struct leases *l, struct old_lease old, int64_t present);

/* Grants the new leases that these need. */
void leases_prepare(struct leases *l, const struct old_lease *olds, size_t count);
int64_t leases_id_for(const struct leases *l, const struct old_lease *old); /* after that; 0: none */
/* After a write has found no lease. False: all of these are still there. */
bool leases_check_again(struct leases *l, const struct old_lease *olds, size_t count);

void leases_warn_of_clock(void); /* if it is not set */
/* Prints how many keys have the last two fates. */
void leases_print_counts(uint64_t expired, uint64_t dropped);
void leases_print_skipped(uint64_t count); /* by --skip-leased */

#endif
