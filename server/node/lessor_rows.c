/* The rule of lessor.h: what a row assures, when a timer follows it, and what is written into it. */
#include <assert.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/apply/ids.h"
#include "server/node/lessor_private.h"

enum {
    /* A clock may move by CLOCK_READING_SKEW_MS unnoticed. A leader of release 0.14.0 may be that far from its majority. */
    OTHER_CLOCK_MS = 2 * CLOCK_READING_SKEW_MS,
    SLACK_MS_MIN = 1000,
    SLACK_MS_MAX = 60 * 1000,
    DRIFT_MS = 300 * 1000, /* etcd lets a takeover extend a lease by this much; less is not worth an entry */
};

static bool dates_count(const struct lease_time *t)
{
    return t->clocks.uptime_ms != 0;
}

/* The next run revokes a lone store's sessions anyway. */
bool lease_takes_date(int64_t id, int64_t ttl, bool is_lone)
{
    if (lease_id_is_per_key(id) || MUTANT(SHORT_LEASE_DATED))
        return true;
    return is_lone ? !lease_id_is_session(id) : ttl > LEASE_SHORT_TTL_S;
}

/* A date would make each further renewal of a long lease write again. */
static bool wants_date(const struct lease *lease, const struct lease_time *t)
{
    const bool expects_renewals =
        lease->was_renewed && !lease_id_is_per_key(lease_id(lease)) && !MUTANT(RENEWED_LEASE_DATED);

    return lease_takes_date(lease_id(lease), lease->ttl, t->is_lone) && !expects_renewals;
}

/* How far a renewed per-key date lies beyond the timer. Renewals within that time write nothing. */
static uint64_t slack_ms(const struct lease *lease)
{
    return max_u64(SLACK_MS_MIN, min_u64(lease_ttl_ms(lease) / 10, SLACK_MS_MAX));
}

/* --- reading a row ---------------------------------------------------------------------------- */

void lessor_set_row(struct lessor *l, int64_t id, uint64_t checkpoint_ms, const struct clock_reading *date)
{
    struct lease *lease = lease_find(l, id);

    lease->checkpoint_ms = checkpoint_ms & ((UINT64_C(1) << LEASE_CHECKPOINT_BITS) - 1);
    lease->date = *date;
}

void lessor_checkpoint_applied(struct lessor *l, int64_t id, uint64_t now_ms)
{
    struct lease *lease = lease_find(l, id);

    if (lease->in_flight > 0)
        lease->in_flight--;
    /* The renewal takes effect now, however long it has waited behind other writes. */
    if (lease->is_renewing && lease->in_flight == 0 && !lease->is_queued) {
        lease->is_renewing = false;
        lease_set_end(l, lease, now_ms + lease_ttl_ms(lease));
    }
}

bool lessor_is_dated(const struct lessor *l, int64_t id)
{
    const struct lease *lease = lease_find(l, id);

    return lease != NULL && lease_is_dated(lease);
}

/* The least and the most time that can have passed since the reading of its date. */
static struct clock_progress age_of(const struct lease *lease, const struct lease_time *t)
{
    struct clock_progress age = clock_reading_progress(&lease->date, &t->clocks);

    age.least_ms -= (int64_t)(t->ahead_ms + (MUTANT(EARLIER_CLOCK_IGNORED) ? 0 : t->behind_ms));
    if (!t->is_lone && !clock_reading_has_same_boot(&lease->date, &t->clocks) && !MUTANT(OTHER_CLOCK_TRUSTED)) {
        age.least_ms -= OTHER_CLOCK_MS;
        age.most_ms += OTHER_CLOCK_MS;
    }
    return age;
}

static uint64_t left_at_age_ms(const struct lease *lease, int64_t age_ms)
{
    return age_ms < 0 ? (uint64_t)lease->checkpoint_ms + (uint64_t)-age_ms
                      : sub_or_zero(lease->checkpoint_ms, (uint64_t)age_ms);
}

/* A clock that has gone back, or says nothing, leaves the checkpoint as it is. */
static uint64_t latest_left_ms(const struct lease *lease, const struct lease_time *t)
{
    const struct clock_progress age = age_of(lease, t);
    const bool has_booted = lease->date.boot != 0 && t->clocks.boot != 0;
    const uint64_t max_ms = lease->checkpoint_ms + t->election_ms;

    if (age.is_known)
        return min_u64(left_at_age_ms(lease, age.least_ms), max_ms);
    /* With a wall clock that is set, the data may have moved to a machine that was running already. */
    if (has_booted && (t->clocks.unix_ms == 0 || MUTANT(FOREIGN_UPTIME_COUNTS)) && !MUTANT(TIME_SINCE_BOOT_IGNORED))
        return sub_or_zero(lease->checkpoint_ms, t->clocks.uptime_ms);
    return max_ms;
}

void lessor_follow_dates(struct lessor *l, const struct lease_time *t)
{
    assert(dates_count(t));
    for (size_t i = 0; i < l->by_expiry.count && !MUTANT(CLOSED_TIME_IGNORED); i++) {
        struct lease *lease = lease_at(l, i);
        const bool has_grace = !t->is_lone && !lease_id_is_per_key(lease_id(lease)) && !MUTANT(NO_GRACE);
        uint64_t left_ms;

        if (!lease_is_dated(lease) || lease->is_renewing)
            continue;
        left_ms = max_u64(latest_left_ms(lease, t), t->election_ms + (has_grace ? LEASE_GRACE_MS : 0));
        if (left_ms < sub_or_zero(lease->expires_ms, t->now_ms))
            lease->expires_ms = lease->entry.key = t->now_ms + left_ms;
    }
    lessor_sort(l);
}

/* --- renewals --------------------------------------------------------------------------------- */

static void enqueue(struct lessor *l, struct lease *lease)
{
    if (l->queue_count == l->queue_cap) {
        l->queue_cap = l->queue_cap == 0 ? 16 : 2 * l->queue_cap;
        l->queue = mem_realloc_array(l->queue, l->queue_cap, sizeof *l->queue);
    }
    lease->is_queued = true;
    l->queue[l->queue_count++] = lease_id(lease);
}

/* No takeover would end the lease within so much time from now. UINT64_MAX: it would give the full TTL. */
static uint64_t assured_ms(const struct lease *lease, const struct lease_time *t)
{
    /* A renewal's own checkpoint is the last one in flight, and only lengthens the row. */
    const bool may_be_shortened = lease->in_flight > (lease->is_renewing && !lease->is_queued ? 1 : 0);
    struct clock_progress age;

    if (may_be_shortened && !MUTANT(RENEWAL_OVERTAKES_DATE))
        return 0;
    if (lease->checkpoint_ms == 0)
        return UINT64_MAX;
    if (!lease_is_dated(lease))
        return lease->checkpoint_ms;
    age = age_of(lease, t);
    if (!dates_count(t) || !age.is_known)
        return 0;
    /* As in latest_left_ms(). A checkpoint of the full TTL lacks a millisecond. */
    return min_u64(left_at_age_ms(lease, age.most_ms), (uint64_t)lease->checkpoint_ms + 1 + t->election_ms);
}

/* A renewal is judged by its arrival. Judged by the present, it could need another write after each slow one. */
enum lease_renewal lessor_renew(struct lessor *l, int64_t id, uint64_t arrived_ms, const struct lease_time *t,
                                int64_t *ttl)
{
    struct lease *lease = lease_find(l, id);
    struct lease_waiters *waiters;
    uint64_t assured;

    if (lease == NULL)
        return LEASE_UNKNOWN;
    if (lease->expires_ms <= t->now_ms && !lease->is_renewing)
        return LEASE_NOT_NOW;
    lease_set_end(l, lease, t->now_ms + lease_ttl_ms(lease));
    lease->was_renewed = true;
    assured = assured_ms(lease, t);
    if (assured >= sub_or_zero(arrived_ms + lease_ttl_ms(lease), t->now_ms)) {
        *ttl = lease->ttl;
        return LEASE_RENEWED;
    }
    waiters = lease_waiters_of(l, lease);
    if (!lease->is_renewing) {
        lease->is_renewing = true;
        waiters->renewing_since_ms = t->now_ms;
        enqueue(l, lease);
    }
    if (t->now_ms < waiters->renewing_since_ms + LEASE_RENEWAL_WAIT_MS || assured < 1000)
        return LEASE_NOT_NOW;
    *ttl = MUTANT(RENEWAL_OUTLASTS_DATE) ? lease->ttl : (int64_t)(assured / 1000);
    return LEASE_RENEWED;
}

void lessor_forget_renewals(struct lessor *l)
{
    for (size_t i = 0; i < l->by_expiry.count; i++)
        lease_at(l, i)->was_renewed = false;
}

/* --- writing a row ---------------------------------------------------------------------------- */

/* Each start would give such a lease its full TTL again, or take a step of the wall clock for time that has passed. */
static bool is_misdated(const struct lease *lease, const struct lease_time *t)
{
    const struct clock_progress age = clock_reading_progress(&lease->date, &t->clocks);
    const uint64_t ahead_ms_max = slack_ms(lease) + t->election_ms + OTHER_CLOCK_MS;

    if (clock_reading_has_same_boot(&lease->date, &t->clocks) && clock_reading_has_stepped(&lease->date, &t->clocks))
        return !MUTANT(CLOSED_STEP_IGNORED);
    return (!age.is_known || age.least_ms < -(int64_t)ahead_ms_max) && !MUTANT(DATE_AHEAD_KEPT);
}

static bool has_drifted(const struct lease *lease, const struct lease_time *t)
{
    const uint64_t left_ms = sub_or_zero(lease->expires_ms, t->now_ms);

    return !(lease_is_dated(lease) && dates_count(t)) && left_ms > DRIFT_MS &&
           sub_or_zero(lease_agreed_ms(lease), left_ms) >= DRIFT_MS;
}

static bool needs_checkpoint(const struct lease *lease, enum lease_review which, const struct lease_time *t)
{
    if (which == REVIEW_DRIFTED)
        return has_drifted(lease, t);
    if (lease_is_dated(lease) || lease->in_flight > 0)
        return which == REVIEW_ALL || (dates_count(t) && lease->in_flight == 0 && is_misdated(lease, t));
    return dates_count(t) && wants_date(lease, t) && !MUTANT(TAKEOVER_LEAVES_UNDATED);
}

static void review(struct lessor *l, struct lease *lease, enum lease_review which, const struct lease_time *t)
{
    if (!lease->is_queued && lease->ttl > 0 && needs_checkpoint(lease, which, t))
        enqueue(l, lease);
}

void lessor_review(struct lessor *l, enum lease_review which, const struct lease_time *t)
{
    for (size_t i = 0; i < l->by_expiry.count; i++)
        review(l, lease_at(l, i), which, t);
}

void lessor_review_one(struct lessor *l, int64_t id, enum lease_review which, const struct lease_time *t)
{
    struct lease *lease = lease_find(l, id);

    if (lease != NULL)
        review(l, lease, which, t);
}

/* Both 0 and the full TTL would remove the checkpoint. */
static uint64_t as_checkpoint_ms(const struct lease *lease, uint64_t left_ms)
{
    return max_u64(min_u64(left_ms, lease_ttl_ms(lease) - 1), 1);
}

/* Where the clocks differ, it states the same end from an earlier reading. A takeover gives no more than the checkpoint,
 * but a leader of release 0.14.0 would count on more if the reading lay in its future. */
static struct lease_checkpoint dated_checkpoint(const struct lease *lease, uint64_t left_ms, const struct lease_time *t)
{
    const uint64_t spread_ms = sub_or_zero(t->ahead_ms + t->behind_ms, CLOCK_READING_SKEW_MS);
    const uint64_t stated_ms = as_checkpoint_ms(lease, left_ms + spread_ms);

    return (struct lease_checkpoint){lease_id(lease), stated_ms, true,
                                     (int64_t)t->election_ms - (int64_t)(stated_ms - left_ms)};
}

/* It is decided only now, because the lease may have been renewed since it was queued. */
static struct lease_checkpoint checkpoint_of(const struct lease *lease, const struct lease_time *t)
{
    const int64_t id = lease_id(lease);
    const uint64_t left_ms = as_checkpoint_ms(lease, sub_or_zero(lease->expires_ms, t->now_ms));
    const bool gets_date = dates_count(t) && wants_date(lease, t);

    if (lease->is_renewing && gets_date && lease_id_is_per_key(id))
        return (struct lease_checkpoint){id, as_checkpoint_ms(lease, UINT64_MAX), true, (int64_t)slack_ms(lease)};
    if (lease->is_renewing)
        return (struct lease_checkpoint){.id = id};
    if (gets_date)
        return dated_checkpoint(lease, left_ms, t);
    return (struct lease_checkpoint){.id = id,
                                     .left_ms = !lease_is_dated(lease) && has_drifted(lease, t) ? left_ms : 0};
}

bool lessor_take_checkpoint(struct lessor *l, const struct lease_time *t, struct lease_checkpoint *out)
{
    while (l->queue_count > 0) {
        struct lease *lease = lease_find(l, l->queue[--l->queue_count]);

        if (lease == NULL || !lease->is_queued)
            continue;
        lease->is_queued = false;
        *out = checkpoint_of(lease, t);
        if (out->left_ms == 0 && lease->checkpoint_ms == 0 && lease->in_flight == 0 && !lease->is_renewing)
            continue; /* there is nothing to remove */
        lease->in_flight++;
        return true;
    }
    return false;
}
