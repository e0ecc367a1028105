/* lessor -- the clocks of the leases, on the loop of the member that leads.
 *
 * Which leases exist and which keys hang on them is replicated state (applier, store). Here is only
 * when each one ends, in monotonic milliseconds that come in with every call. A lease is never
 * reported as expired early; after a start (or a change of leader) each one gets its full TTL and
 * an election timeout more.
 *
 * Unless the members have agreed on a checkpoint: what was left of it some time ago. A renewal then
 * waits until that is cleared, or the next leader would end the lease too early. */
#ifndef ORLOP_SERVER_NODE_LESSOR_H
#define ORLOP_SERVER_NODE_LESSOR_H

#include "base/heap.h"
#include "base/list.h"
#include "base/u64_map.h"

struct lessor { /* init with zeroes */
    struct u64_map leases;
    struct heap by_expiry;
    int64_t *stale; /* ids whose checkpoints hold up a renewal */
    size_t stale_count, stale_cap;
};

/* Somebody who waits for a lease. Embed; `gone` may free it. */
struct lease_waiter {
    struct list link;
    void (*gone)(struct lease_waiter *w);
};

struct lease_left {
    int64_t id;
    uint64_t left_ms;
    bool expects_renewals;
};

enum { LEASE_REVOKE_RETRY_MS = 7000 };

void lessor_deinit(struct lessor *l);
void lessor_grant(struct lessor *l, int64_t id, int64_t ttl, uint64_t now_ms);
void lessor_restart(struct lessor *l, int64_t id,
                    uint64_t now_ms);              /* its full TTL, even if it has ended; unknown: ignored */
void lessor_revoked(struct lessor *l, int64_t id); /* wakes its waiters */
/* Starts every clock anew at now + extend + TTL, or what its checkpoint says; with 1000 leases or
 * more, spread so that at most 20,000 a second end. */
void lessor_promote(struct lessor *l, uint64_t now_ms, uint64_t extend_ms);
/* After a grant or a checkpoint from before the start: the lease's date (node_checkpoint.h) is so old. */
void lessor_backdate(struct lessor *l, int64_t id, uint64_t now_ms, uint64_t age_ms);
/* As lessor_promote(), but the backdated leases keep their ends, and nothing is extended or spread. */
void lessor_resume(struct lessor *l, uint64_t now_ms);

enum lease_renewal { LEASE_RENEWED, LEASE_UNKNOWN, LEASE_NOT_NOW };
/* LEASE_NOT_NOW: it has ended and will be revoked, or its checkpoint must be cleared. In that case it does not
 * expire meanwhile, and *ttl is what even a restart would leave it. Ask again when more entries are applied.
 * LEASE_RENEWED: *ttl is the granted one. */
enum lease_renewal lessor_renew(struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl);
/* A lease expects renewals from its first one. Its checkpoints then have no date, so they do not run out. */
void lessor_expect_renewals(struct lessor *l, int64_t id);
void lessor_expect_no_renewals(struct lessor *l); /* of any lease */
/* until it is gone; it must exist */
void lessor_wait(struct lessor *l, int64_t id, struct lease_waiter *w);

/* What the members agree on; 0: the full TTL. */
void lessor_checkpoint(struct lessor *l, int64_t id, uint64_t left_ms);
bool lessor_has_stale(const struct lessor *l);
/* Checkpoints that must be cleared, up to `max` ids; and what was taken in vain is to be taken
 * again. */
size_t lessor_take_stale(struct lessor *l, int64_t *ids, size_t max);
void lessor_give_stale(struct lessor *l, const int64_t *ids, size_t count);
/* Leases that have run for `drift_ms` since the last checkpoint or renewal, and have more than that
 * left. With `drift_ms` 0, all that lessor_left() accepts. *at: 0 at first, goes on from there. */
size_t lessor_drifted(const struct lessor *l, uint64_t now_ms, uint64_t drift_ms, size_t *at, struct lease_left *out,
                      size_t max);
/* For a checkpoint of one lease. False: it is unknown, or a renewal waits for the log. */
bool lessor_left(const struct lessor *l, int64_t id, uint64_t now_ms, struct lease_left *out);

/* false: unknown. *remaining_ms is negative after the end. */
bool lessor_get(const struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl, int64_t *remaining_ms);

/* Up to `max` leases that have ended and whose revocation was not asked for in the last 7 s; marks
 * them as asked. */
size_t lessor_take_expired(struct lessor *l, uint64_t now_ms, int64_t *ids, size_t max);
/* When the next one ends, UINT64_MAX: none. */
uint64_t lessor_next_ms(const struct lessor *l);

size_t lessor_count(const struct lessor *l);
/* All ids, soonest end first, into `ids` (room for lessor_count()). */
void lessor_list(const struct lessor *l, int64_t *ids);

#endif
