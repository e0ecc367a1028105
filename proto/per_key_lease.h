/* per_key_lease -- the IDs of the leases that a client grants for one put with a TTL. orlop.h reserves them. The leader may revoke
 * such a lease once it has no key (server/node/node_key_leases.c). */
#ifndef ORLOP_PROTO_PER_KEY_LEASE_H
#define ORLOP_PROTO_PER_KEY_LEASE_H

#include <stdbool.h>
#include <stdint.h>

/* They begin with these three bytes. */
enum { PER_KEY_LEASE_PREFIX = 0x6f7274, PER_KEY_LEASE_PREFIX_BYTES = 3, PER_KEY_LEASE_SHIFT = 40 };

static inline bool lease_id_is_per_key(int64_t id)
{
    return (uint64_t)id >> PER_KEY_LEASE_SHIFT == PER_KEY_LEASE_PREFIX;
}

/* Only the lowest bits of `number` count. */
static inline int64_t per_key_lease_id(uint64_t number)
{
    return (int64_t)((uint64_t)PER_KEY_LEASE_PREFIX << PER_KEY_LEASE_SHIFT |
                     number % (UINT64_C(1) << PER_KEY_LEASE_SHIFT));
}

#endif
