/* lessor -- the timers of the leases, which run on the leader, and the rule that ties them to the replicated rows.
 *
 * Which leases exist, their keys and their rows are replicated state. A row may have a checkpoint, which is the time that
 * was left, and with it a clock reading. Such a lease is dated: its row says when it ends. The timers are local, in the
 * monotonic milliseconds that come in with every call.
 *
 * The rule: no acknowledged renewal outlasts the row. So a new leader ends a dated lease at its date. It gives an undated
 * lease its TTL, as etcd does, and then dates it, so that this happens only once.
 *
 *                       per-key                        long                            short
 *   grant               dated                          dated                           never dated
 *   renewal             a later date, with slack       the date is removed             nothing is written
 *   takeover, dated     ends at its date               likewise, but after the grace
 *   takeover, undated   its TTL, and a date            likewise                        its TTL
 *
 * A lease is short up to LEASE_SHORT_TTL_S. In a lone store (node_is_lone_store()), only its own sessions are short, and
 * there is no grace, because no client can have been waiting to renew.
 *
 * lessor.c has the timers, and lessor_rows.c the rule. node_checkpoint.c appends the checkpoints that the rule asks for.
 *
 * Invariants:
 *   1. A renewal reports only the time that the row, and every checkpoint in flight, would leave after a takeover.
 *   2. A dated lease has a checkpoint, so every release removes the date before it renews the lease.
 *   3. A date only ever shortens the timer that etcd would start. */
#ifndef ORLOP_SERVER_NODE_LESSOR_H
#define ORLOP_SERVER_NODE_LESSOR_H

#include "base/heap.h"
#include "base/list.h"
#include "base/u64_map.h"
#include "server/apply/clock_reading.h"

enum {
    LEASE_SHORT_TTL_S = 60,
    LEASE_GRACE_MS = 60 * 1000, /* for the holder of a long lease to reach a new leader */
    /* A renewal waits this long for the log. A session with the shortest TTL, 2 s, needs a response within a second. */
    LEASE_RENEWAL_WAIT_MS = 400,
    LEASE_REVOKE_RETRY_MS = 7000,
    /* A per-key lease is dated at its grant, and its TTL starts with its key. A longer delay is worth a checkpoint. */
    LEASE_DATE_LAG_MS = 200,
    LEASE_KEYS_UNCOUNTED = UINT16_MAX,
};

struct lessor { /* init with zeroes */
    struct u64_map leases, waiters;
    struct heap by_expiry;
    int64_t *queue; /* a stack of the leases that need a checkpoint; it may also name others */
    size_t queue_count, queue_cap;
    uint64_t attached_count; /* of all keys that were ever attached */
};

/* Somebody who waits for a lease. Embed; `gone` may free it. */
struct lease_waiter {
    struct list link;
    void (*gone)(struct lease_waiter *w);
};

/* What the rule needs to know of the present. */
struct lease_time {
    uint64_t now_ms;
    /* By the latest clock of a majority (node_clocks.h). Zeroed: dates do not count now. */
    struct clock_reading clocks;
    uint64_t ahead_ms;  /* how far that clock is ahead of this machine's, */
    uint64_t behind_ms; /* and how far the earliest clock of a majority is behind this machine's */
    bool is_lone;
    uint64_t election_ms; /* for so long, an earlier leader may have gone on renewing; 0: there is no other voter */
};

/* --- timers ----------------------------------------------------------------------------------- */

void lessor_deinit(struct lessor *l);
void lessor_grant(struct lessor *l, int64_t id, int64_t ttl, uint64_t now_ms);
/* Gives it its full TTL, even if it has ended. An unknown lease is ignored. */
void lessor_restart(struct lessor *l, int64_t id, uint64_t now_ms);
void lessor_revoked(struct lessor *l, int64_t id); /* wakes its waiters */
/* etcd's takeover: every timer starts at now + extend + TTL, or what an undated checkpoint says. With 1000 leases or more, they
 * are spread so that at most 20,000 a second end. */
void lessor_promote(struct lessor *l, uint64_t now_ms, uint64_t extend_ms);
/* Until it is gone. It must exist. */
void lessor_wait(struct lessor *l, int64_t id, struct lease_waiter *w);

/* false: unknown. *remaining_ms is negative after the end. */
bool lessor_get(const struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl, int64_t *remaining_ms);
struct expiry_limits {
    size_t leases;
    uint64_t further_keys; /* beyond the first of each lease; the last lease may exceed this */
    /* What a lease with LEASE_KEYS_UNCOUNTED takes of those; it may stop at `max`. NULL: nothing. */
    uint64_t (*count)(void *ctx, int64_t id, uint64_t max);
    void *ctx;
};
/* Leases that have ended, and that were not taken in the last LEASE_REVOKE_RETRY_MS. */
size_t lessor_take_expired(struct lessor *l, uint64_t now_ms, struct expiry_limits max, int64_t *ids);
/* When the next one ends, UINT64_MAX: none. */
uint64_t lessor_next_ms(const struct lessor *l);

/* They ignore an unknown lease. */
void lessor_keys_attached(struct lessor *l, int64_t id, size_t count);
void lessor_key_detached(struct lessor *l, int64_t id);
size_t lessor_key_count(const struct lessor *l, int64_t id); /* at most LEASE_KEYS_UNCOUNTED */

size_t lessor_count(const struct lessor *l);
/* All ids, soonest end first, into `ids` (room for lessor_count()). */
void lessor_list(const struct lessor *l, int64_t *ids);

/* --- rows ------------------------------------------------------------------------------------- */

/* Whether a grant with this ID and TTL gets a date. */
bool lease_takes_date(int64_t id, int64_t ttl, bool is_lone);
/* `checkpoint_ms` 0: it has none. */
void lessor_set_row(struct lessor *l, int64_t id, uint64_t checkpoint_ms, const struct clock_reading *date);
void lessor_checkpoint_applied(struct lessor *l, int64_t id, uint64_t now_ms);
bool lessor_is_dated(const struct lessor *l, int64_t id);
/* After lessor_promote(), or a suspend: shortens the timers to the dates. */
void lessor_follow_dates(struct lessor *l, const struct lease_time *t);

enum lease_renewal { LEASE_RENEWED, LEASE_UNKNOWN, LEASE_NOT_NOW };
/* LEASE_RENEWED: *ttl is the granted one or, once the renewal has waited for the log, what the row assures.
 * LEASE_NOT_NOW: it has ended and will be revoked, or its row must change first. In that case it does not expire
 * meanwhile. Ask again with the same `arrived_ms` when entries were applied, or after LEASE_RENEWAL_WAIT_MS.
 * Only a dated lease needs more of `t` than now_ms. */
enum lease_renewal lessor_renew(struct lessor *l, int64_t id, uint64_t arrived_ms, const struct lease_time *t,
                                int64_t *ttl);

/* Which leases get a checkpoint from their timers. */
enum lease_review {
    REVIEW_DATES,   /* those that lack a date, or whose date another start would misjudge */
    REVIEW_ALL,     /* and every dated one */
    REVIEW_DRIFTED, /* etcd's periodic checkpoints: the undated ones that a takeover would extend by minutes */
};
void lessor_review(struct lessor *l, enum lease_review which, const struct lease_time *t);
void lessor_review_one(struct lessor *l, int64_t id, enum lease_review which, const struct lease_time *t);
/* No more renewals are expected, so the next review dates the renewed leases too. */
void lessor_forget_renewals(struct lessor *l);

struct lease_checkpoint {
    int64_t id;
    uint64_t left_ms; /* 0: the checkpoint and the date are removed */
    bool is_dated;
    int64_t ahead_ms; /* how far the reading of its date lies after the present */
};
/* False: none is needed. The caller must append it in this term; it is in flight until it is applied. */
bool lessor_take_checkpoint(struct lessor *l, const struct lease_time *t, struct lease_checkpoint *out);

#endif
