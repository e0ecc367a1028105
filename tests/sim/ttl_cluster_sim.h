/* ttl_cluster_sim -- the TTLs of three real members (server/node/lessor.h), whose machines have clocks of their own.
 *
 * Members stop, are killed and boot, hand the leadership over, are cut off, and have slow disks. A right clock is off by up
 * to 450 ms, or in half of the runs by up to 25 s. One machine's clock may be wrong by an hour, all clocks may step
 * together, and they may be corrected one by one. A member may run release 0.13.0, which applies dates and does not follow
 * them, or 0.14.0, which tolerates only a second. One may join as an etcd, which renews without removing dates.
 *
 * The model (ttl_cluster_sim_leases.c) has the earliest and the latest end of each lease, in true time. It checks:
 *
 *   1. No leader's timer ends before an acknowledged request was sent plus the reported TTL, and no lease is gone by then.
 *      So revoking a keyless lease deletes no key either.
 *   2. With agreeing clocks, an unrenewed per-key or long lease ends by its date, plus the last takeover's allowance. An
 *      undated one is dated by the first leader that commits.
 *   3. A new leader leaves a long lease its grace.
 *   4. Nothing is ever written for a short lease.
 *   5. Dates count under a leader whose clock is right, and a leader that has never used them leaves them to the next.
 *
 * The command line is that of seeds.h. */
#ifndef ORLOP_TESTS_SIM_TTL_CLUSTER_SIM_H
#define ORLOP_TESTS_SIM_TTL_CLUSTER_SIM_H

#include "tests/sim/small_sim.h"
#include "tests/sim/ttl_member.h"

enum { LEASES = 12, SKEW_MS = 450, WIDE_SKEW_MS = 25000, PROBE_ERROR_MS = 40, ASKS_MAX = 128 };

enum {
    COVER_TAKEOVER,
    COVER_WRONG_CLOCK,
    COVER_STEP,
    COVER_ETCD,
    COVER_EXPIRED,
    COVER_KEYLESS,
    COVER_SHORT_RENEWAL,
    COVER_DATE_FOLLOWED,
};

struct machine {
    struct ttl_member member;
    struct sim *sim;
    enum { RUNS_ORLOP, RUNS_0_14, RUNS_0_13, RUNS_ETCD } program;
    uint64_t id, boot, boot_ms;
    int64_t skew_ms;
    uint64_t step_ms; /* how far its wall clock has stepped */
    bool has_wrong_clock, is_cut_off;
    uint64_t disk_ms, disk_due_ms; /* how long its disk takes, and when it completes what is posted; 0: nothing is */
    struct peer_clock peers[TTL_MEMBERS_MAX];
    struct {
        uint64_t id;
        int http_status;
    } asks[ASKS_MAX];
    size_t ask_count;
};

struct lease {
    struct sim *sim;
    enum { FREE, GRANTING, LIVE } state;
    enum { PER_KEY, LONG, SHORT } kind;
    int64_t id, ttl_s;
    struct machine *at; /* that has the call in flight; NULL: there is none */
    enum { GRANT, PUT, DELETE, RENEW } call;
    struct node_request request;
    struct lease_call renewal;
    uint64_t asked_ms;
    bool has_key;                     /* as far as its client knows */
    bool has_key_at[TTL_MEMBERS_MAX]; /* as far as each member has applied */
    bool is_gone;
    uint64_t earliest_ms, latest_ms;
    uint64_t corrected_ms; /* its date may allow for clocks that differed by this much more */
    bool may_be_undated;   /* so the next takeover can move its latest end */
    bool is_open;          /* a call may take effect at any time until the cluster is calm */
    bool was_renewed;      /* under the present leader */
    bool was_dated;        /* at its takeover */
};

struct sim {
    struct tape *tape;
    struct seeds_totals *totals;
    uint64_t now_ms;    /* true time */
    uint64_t spread_ms; /* between the earliest and the latest right clock */
    bool is_correcting; /* some clocks have stepped, and the others will */
    struct machine machines[TTL_MEMBERS_MAX];
    struct list in_transit;
    struct lease leases[LEASES];
    int64_t lease_count;
    uint64_t term, led_ms; /* of the last takeover */
    bool may_remove_dates; /* that leader has used them, or has an etcd member */
    uint64_t calm_ms;      /* since then, there was no fault and no takeover */
};

#define EACH_LEASE(l, s)  for (struct lease *l = (s)->leases; l < (s)->leases + LEASES; l++)
#define EACH_MEMBER(m, s) for (struct machine *m = (s)->machines; m < (s)->machines + TTL_MEMBERS_MAX; m++)

static inline uint32_t draw(struct sim *s, uint32_t bound)
{
    return tape_draw(s->tape, TAPE_LOAD, bound);
}

/* For some time, all members have run this release, with right clocks and without a fault. */
bool sim_is_calm(const struct sim *s);

void leases_use(struct sim *s);              /* one client's call */
void leases_forget_calls(struct machine *m); /* it is about to go down */
void leases_observe(struct ttl_member *member, const struct lease_change *change);
void leases_doubt_dates(struct sim *s); /* they may be removed, or not be written */
void leases_check(struct sim *s);       /* after each step */

#endif
