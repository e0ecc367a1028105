#include "server/node/lessor.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"

struct lease_waiters {
    struct list end;
    bool is_stale; /* the lease is in lessor.stale, or was taken from there */
    /* If it is stale: what was left when the renewal arrived. No checkpoint that a restart may find says less. */
    uint64_t assured_ms;
};

/* There may be millions, so it is kept small. */
struct lease {
    /* key: when to look at it next = the end, or the next try of a revocation; tie: its ID */
    struct heap_entry entry;
    int64_t ttl;
    uint64_t checkpoint_ms : 62; /* the time that a next leader would give it; 0: the TTL */
    bool is_backdated : 1, expects_renewals : 1;
    uint64_t expires_ms;
    struct lease_waiters *waiters; /* NULL: there never was one */
};

/* A million are gone within a minute, and there is time for others. */
static const uint64_t spread_per_second = 20000;
enum { SPREAD_FROM = 1000 };

static struct lease *lease_of(struct heap_entry *e)
{
    return LIST_ENTRY(e, struct lease, entry);
}

static int64_t id_of(const struct lease *lease)
{
    return (int64_t)lease->entry.tie;
}

static struct lease_waiters *waiters_of(struct lease *lease)
{
    assert(lease != NULL);
    if (lease->waiters == NULL) {
        lease->waiters = mem_zalloc(sizeof *lease->waiters);
        list_init(&lease->waiters->end);
    }
    return lease->waiters;
}

/* A renewal has arrived in time and waits for the log, so the lease does not expire. */
static bool is_being_renewed(const struct lease *lease)
{
    return lease->waiters != NULL && lease->waiters->is_stale;
}

static void lease_free(struct lease *lease)
{
    mem_free(lease->waiters);
    mem_free(lease);
}

static struct lease *find(const struct lessor *l, int64_t id)
{
    return u64_map_get(&l->leases, (uint64_t)id);
}

static void set_end(struct lessor *l, struct lease *lease, uint64_t at_ms)
{
    lease->expires_ms = at_ms;
    heap_set(&l->by_expiry, &lease->entry, at_ms);
}

void lessor_deinit(struct lessor *l)
{
    struct heap_entry *e;

    while ((e = heap_min(&l->by_expiry)) != NULL) {
        heap_remove(&l->by_expiry, e);
        lease_free(lease_of(e));
    }
    heap_deinit(&l->by_expiry);
    mem_free(l->stale);
    u64_map_deinit(&l->leases);
}

void lessor_grant(struct lessor *l, int64_t id, int64_t ttl, uint64_t now_ms)
{
    struct lease *lease = mem_zalloc(sizeof *lease);

    assert(find(l, id) == NULL);
    lease->ttl = ttl;
    lease->entry.tie = (uint64_t)id;
    u64_map_set(&l->leases, (uint64_t)id, lease);
    set_end(l, lease, now_ms + (uint64_t)ttl * 1000);
}

void lessor_restart(struct lessor *l, int64_t id, uint64_t now_ms)
{
    struct lease *lease = find(l, id);

    if (lease != NULL)
        set_end(l, lease, now_ms + (uint64_t)lease->ttl * 1000);
}

static void wake(struct list *waiters)
{
    struct list woken;

    list_init(&woken);
    list_move_all(&woken, waiters); /* some come back at once */
    while (!list_empty(&woken)) {
        struct lease_waiter *w = LIST_ENTRY(woken.next, struct lease_waiter, link);
        list_remove(&w->link);
        w->gone(w);
    }
}

void lessor_revoked(struct lessor *l, int64_t id)
{
    struct lease *lease = u64_map_remove(&l->leases, (uint64_t)id);

    if (lease == NULL)
        return;
    heap_remove(&l->by_expiry, &lease->entry);
    if (lease->waiters != NULL)
        wake(&lease->waiters->end);
    lease_free(lease);
}

static int by_key(const void *a, const void *b)
{
    const struct heap_entry *x = *(struct heap_entry *const *)a, *y = *(struct heap_entry *const *)b;

    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    return (x->tie > y->tie) - (x->tie < y->tie);
}

/* The entries, soonest first; a sorted array is a heap too. */
static void sort_entries(struct lessor *l)
{
    if (l->by_expiry.count > 1)
        qsort(l->by_expiry.slots, l->by_expiry.count, sizeof *l->by_expiry.slots, by_key);
    for (size_t i = 0; i < l->by_expiry.count; i++)
        l->by_expiry.slots[i]->place = i + 1;
}

static uint64_t agreed_ms(const struct lease *lease)
{
    return lease->checkpoint_ms != 0 ? (uint64_t)lease->checkpoint_ms : (uint64_t)lease->ttl * 1000;
}

void lessor_promote(struct lessor *l, uint64_t now_ms, uint64_t extend_ms)
{
    uint64_t slot_us = 0;

    for (size_t i = 0; i < l->by_expiry.count; i++) {
        struct lease *lease = lease_of(l->by_expiry.slots[i]);
        lease->expires_ms = lease->entry.key = now_ms + extend_ms + agreed_ms(lease);
    }
    sort_entries(l);
    if (l->by_expiry.count < SPREAD_FROM)
        return;
    for (size_t i = 0; i < l->by_expiry.count; i++) { /* keeps the order, so the heap stays one */
        struct lease *lease = lease_of(l->by_expiry.slots[i]);
        uint64_t end_us = lease->expires_ms * 1000;
        slot_us = end_us > slot_us ? end_us : slot_us;
        lease->expires_ms = lease->entry.key = (slot_us + 999) / 1000;
        slot_us += 1000000 / spread_per_second + 1;
    }
}

void lessor_backdate(struct lessor *l, int64_t id, uint64_t now_ms, uint64_t age_ms)
{
    struct lease *lease = find(l, id);

    lease->is_backdated = true;
    set_end(l, lease, now_ms + sub_or_zero(agreed_ms(lease), age_ms));
}

void lessor_resume(struct lessor *l, uint64_t now_ms)
{
    for (size_t i = 0; i < l->by_expiry.count; i++) {
        struct lease *lease = lease_of(l->by_expiry.slots[i]);

        if (!lease->is_backdated || MUTANT(CLOSED_TIME_IGNORED))
            lease->expires_ms = lease->entry.key = now_ms + agreed_ms(lease);
    }
    sort_entries(l);
}

/* --- renewals --------------------------------------------------------------------------------- */

void lessor_expect_renewals(struct lessor *l, int64_t id)
{
    find(l, id)->expects_renewals = true;
}

void lessor_expect_no_renewals(struct lessor *l)
{
    for (size_t i = 0; i < l->by_expiry.count; i++)
        lease_of(l->by_expiry.slots[i])->expects_renewals = false;
}

/* A date would end the lease at the old time, so a renewal of a dated lease is assured of nothing. */
static void await_clearing(struct lessor *l, struct lease *lease, uint64_t now_ms)
{
    const bool may_be_dated = !lease->expects_renewals && !MUTANT(RENEWAL_OUTLASTS_DATE);
    const int64_t id = id_of(lease);

    waiters_of(lease)->assured_ms = may_be_dated ? 0 : min_u64(lease->expires_ms - now_ms, lease->checkpoint_ms);
    lessor_give_stale(l, &id, 1);
}

enum lease_renewal lessor_renew(struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl)
{
    struct lease *lease = find(l, id);

    if (lease == NULL)
        return LEASE_UNKNOWN;
    if (lease->expires_ms <= now_ms && !is_being_renewed(lease))
        return LEASE_NOT_NOW;
    if (lease->checkpoint_ms != 0 && !is_being_renewed(lease))
        await_clearing(l, lease, now_ms);
    lease->expects_renewals = true;
    set_end(l, lease, now_ms + (uint64_t)lease->ttl * 1000);
    if (lease->checkpoint_ms != 0) {
        *ttl = (int64_t)(lease->waiters->assured_ms / 1000);
        return LEASE_NOT_NOW;
    }
    *ttl = lease->ttl;
    return LEASE_RENEWED;
}

void lessor_wait(struct lessor *l, int64_t id, struct lease_waiter *w)
{
    list_add_tail(&waiters_of(find(l, id))->end, &w->link);
}

/* --- checkpoints ------------------------------------------------------------------------------ */

void lessor_checkpoint(struct lessor *l, int64_t id, uint64_t left_ms)
{
    struct lease *lease = find(l, id);

    if (lease == NULL)
        return;
    lease->checkpoint_ms = left_ms & UINT64_MAX >> 2;
    lease->is_backdated = false;
    if (left_ms == 0 && lease->waiters != NULL) {
        lease->waiters->is_stale = false;
        lease->waiters->assured_ms = 0;
    }
}

void lessor_give_stale(struct lessor *l, const int64_t *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct lease *lease = find(l, ids[i]);

        if (lease == NULL || lease->checkpoint_ms == 0)
            continue;
        if (l->stale_count == l->stale_cap) {
            l->stale_cap = l->stale_cap == 0 ? 16 : 2 * l->stale_cap;
            l->stale = mem_realloc_array(l->stale, l->stale_cap, sizeof *l->stale);
        }
        waiters_of(lease)->is_stale = true;
        l->stale[l->stale_count++] = ids[i];
    }
}

bool lessor_has_stale(const struct lessor *l)
{
    return l->stale_count > 0;
}

size_t lessor_take_stale(struct lessor *l, int64_t *ids, size_t max)
{
    size_t count = l->stale_count < max ? l->stale_count : max;

    l->stale_count -= count;
    if (count > 0)
        memcpy(ids, l->stale + l->stale_count, count * sizeof *ids);
    return count;
}

/* Both 0 and the full TTL would clear the checkpoint, and so renew the lease. */
static bool get_left(const struct lease *lease, uint64_t now_ms, struct lease_left *out)
{
    const uint64_t left_ms = max_u64(sub_or_zero(lease->expires_ms, now_ms), 1);

    if (is_being_renewed(lease) || lease->ttl == 0)
        return false; /* the renewal would overtake the checkpoint, or there is no time to keep */
    *out =
        (struct lease_left){id_of(lease), min_u64(left_ms, (uint64_t)lease->ttl * 1000 - 1), lease->expects_renewals};
    return true;
}

bool lessor_left(const struct lessor *l, int64_t id, uint64_t now_ms, struct lease_left *out)
{
    const struct lease *lease = find(l, id);

    return lease != NULL && get_left(lease, now_ms, out);
}

size_t lessor_drifted(const struct lessor *l, uint64_t now_ms, uint64_t drift_ms, size_t *at, struct lease_left *out,
                      size_t max)
{
    size_t count = 0;

    for (; *at < l->by_expiry.count && count < max; ++*at) {
        const struct lease *lease = lease_of(l->by_expiry.slots[*at]);
        struct lease_left left;

        if (get_left(lease, now_ms, &left) && left.left_ms > drift_ms &&
            sub_or_zero(agreed_ms(lease), left.left_ms) >= drift_ms)
            out[count++] = left;
    }
    return count;
}

bool lessor_get(const struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl, int64_t *remaining_ms)
{
    const struct lease *lease = find(l, id);

    if (lease == NULL)
        return false;
    *ttl = lease->ttl;
    *remaining_ms = (int64_t)(lease->expires_ms - now_ms);
    return true;
}

size_t lessor_take_expired(struct lessor *l, uint64_t now_ms, int64_t *ids, size_t max)
{
    struct heap_entry *e;
    size_t n = 0;

    while (n < max && (e = heap_min(&l->by_expiry)) != NULL && e->key <= now_ms) {
        if (is_being_renewed(lease_of(e)) && !MUTANT(WAITING_RENEWAL_EXPIRES)) {
            set_end(l, lease_of(e), now_ms + (uint64_t)lease_of(e)->ttl * 1000);
            continue;
        }
        if (!MUTANT(LEASE_FORGOTTEN) || id_of(lease_of(e)) % 8 != 0)
            ids[n++] = id_of(lease_of(e));
        heap_set(&l->by_expiry, e, now_ms + LEASE_REVOKE_RETRY_MS);
    }
    return n;
}

uint64_t lessor_next_ms(const struct lessor *l)
{
    const struct heap_entry *e = heap_min(&l->by_expiry);
    return e == NULL ? UINT64_MAX : e->key;
}

size_t lessor_count(const struct lessor *l)
{
    return l->by_expiry.count;
}

struct id_and_end {
    uint64_t expires_ms;
    int64_t id;
};

static int by_end(const void *a, const void *b)
{
    const struct id_and_end *x = a, *y = b;

    if (x->expires_ms != y->expires_ms)
        return x->expires_ms < y->expires_ms ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

void lessor_list(const struct lessor *l, int64_t *ids)
{
    size_t count = l->by_expiry.count;
    struct id_and_end *all = mem_alloc(count * sizeof *all);

    for (size_t i = 0; i < count; i++) {
        const struct lease *lease = lease_of(l->by_expiry.slots[i]);
        all[i] = (struct id_and_end){lease->expires_ms, id_of(lease)};
    }
    if (count > 1)
        qsort(all, count, sizeof *all, by_end);
    for (size_t i = 0; i < count; i++)
        ids[i] = all[i].id;
    mem_free(all);
}
