/* What lessor.c and lessor_rows.c share. */
#ifndef ORLOP_SERVER_NODE_LESSOR_PRIVATE_H
#define ORLOP_SERVER_NODE_LESSOR_PRIVATE_H

#include "server/node/lessor.h"

enum { LEASE_TTL_BITS = 48, LEASE_CHECKPOINT_BITS = 44 }; /* enough for the milliseconds of the largest TTL */

/* There may be millions, so it is kept small. */
struct lease {
    /* key: when to look at it next = the end, or the next try of a revocation; tie: its ID */
    struct heap_entry entry;
    int64_t ttl : LEASE_TTL_BITS;
    uint64_t key_count : 16; /* it stays at LEASE_KEYS_UNCOUNTED once it gets there */
    uint64_t expires_ms;
    /* Its row: */
    struct clock_reading date;
    uint64_t checkpoint_ms : LEASE_CHECKPOINT_BITS;
    /* Since the last takeover: */
    uint64_t in_flight : 16; /* its checkpoints that are appended, and not applied yet */
    bool is_queued : 1;      /* it needs another one */
    bool is_renewing : 1;    /* a renewal has arrived in time and waits for the log, so the lease does not expire */
    bool was_renewed : 1;
};

struct lease_waiters { /* exists from the first wait for a lease, or the first renewal that waits for the log */
    struct list end;
    uint64_t renewing_since_ms;
};

static inline struct lease *lease_find(const struct lessor *l, int64_t id)
{
    return u64_map_get(&l->leases, (uint64_t)id);
}

static inline struct lease *lease_at(const struct lessor *l, size_t position)
{
    return LIST_ENTRY(l->by_expiry.slots[position], struct lease, entry);
}

static inline int64_t lease_id(const struct lease *lease)
{
    return (int64_t)lease->entry.tie;
}

static inline uint64_t lease_ttl_ms(const struct lease *lease)
{
    return (uint64_t)lease->ttl * 1000;
}

static inline bool lease_is_dated(const struct lease *lease)
{
    return lease->date.uptime_ms != 0;
}

/* What a takeover gives it, unless it follows the date. */
static inline uint64_t lease_agreed_ms(const struct lease *lease)
{
    return lease->checkpoint_ms != 0 && !lease_is_dated(lease) ? (uint64_t)lease->checkpoint_ms : lease_ttl_ms(lease);
}

struct lease_waiters *lease_waiters_of(struct lessor *l, const struct lease *lease);
void lease_set_end(struct lessor *l, struct lease *lease, uint64_t at_ms);
void lessor_sort(struct lessor *l); /* after the keys of the entries were changed in place */

#endif
