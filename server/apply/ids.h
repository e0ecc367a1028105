/* ids -- member, cluster, request and lease ids, derived as etcd derives them (docs/etcd/behaviour.md 0.5). */
#ifndef ORLOP_SERVER_APPLY_IDS_H
#define ORLOP_SERVER_APPLY_IDS_H

#include "base/bytes.h"
#include "proto/per_key_lease.h"

/* SHA-1 of the sorted peer URLs, concatenated, and the token; first 8 bytes. Sorts `urls` in place. */
uint64_t member_id_of(const char **urls, size_t count, const char *token);
/* SHA-1 of the member ids, ascending, 8 bytes each. Sorts `ids` in place. */
uint64_t cluster_id_of(uint64_t *ids, size_t count);

/* Request ids: 16 bits of the member id, then a 48-bit number that is counted up. It begins at a random place: etcd begins at
 * the time of the start, but a clock without a battery shows the same one at each start, and a request of the life before
 * would be taken for one of this life. */
struct id_source {
    uint64_t prefix, suffix;
};
void id_source_init(struct id_source *s, uint64_t member_id, uint64_t seed);
uint64_t id_source_next(struct id_source *s);
/* A request id with the top bit cleared; never 0, and never that of a per-key lease. */
int64_t id_source_next_lease(struct id_source *s);

/* The sessions of a private embedded store have the IDs that begin with these four bytes, which orlop.h reserves too. */
enum { SESSION_LEASE_PREFIX = 0x6f726c70, SESSION_LEASE_SHIFT = 32 };
static inline bool lease_id_is_session(int64_t id)
{
    return (uint64_t)id >> SESSION_LEASE_SHIFT == SESSION_LEASE_PREFIX;
}

#endif
