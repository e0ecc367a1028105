#include "server/node/lessor_private.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"

/* A million are gone within a minute, and there is time for others. */
static const uint64_t spread_per_second = 20000;
enum { SPREAD_FROM = 1000 };

static struct lease *lease_of(struct heap_entry *e)
{
    return LIST_ENTRY(e, struct lease, entry);
}

struct lease_waiters *lease_waiters_of(struct lessor *l, const struct lease *lease)
{
    struct lease_waiters *w = u64_map_get(&l->waiters, (uint64_t)lease_id(lease));

    if (w == NULL) {
        w = mem_zalloc(sizeof *w);
        list_init(&w->end);
        u64_map_set(&l->waiters, (uint64_t)lease_id(lease), w);
    }
    return w;
}

void lease_set_end(struct lessor *l, struct lease *lease, uint64_t at_ms)
{
    lease->expires_ms = at_ms;
    heap_set(&l->by_expiry, &lease->entry, at_ms);
}

static void free_values(struct u64_map *map)
{
    void *value;
    uint64_t id;

    for (size_t at = 0; (value = u64_map_next(map, &at, &id)) != NULL;)
        mem_free(value);
    u64_map_deinit(map);
}

void lessor_deinit(struct lessor *l)
{
    free_values(&l->leases);
    free_values(&l->waiters);
    heap_deinit(&l->by_expiry);
    mem_free(l->queue);
}

void lessor_grant(struct lessor *l, int64_t id, int64_t ttl, uint64_t now_ms)
{
    struct lease *lease = mem_zalloc(sizeof *lease);

    assert(lease_find(l, id) == NULL);
    lease->ttl = ttl & ((INT64_C(1) << (LEASE_TTL_BITS - 1)) - 1);
    lease->entry.tie = (uint64_t)id;
    u64_map_set(&l->leases, (uint64_t)id, lease);
    lease_set_end(l, lease, now_ms + (uint64_t)ttl * 1000);
}

void lessor_restart(struct lessor *l, int64_t id, uint64_t now_ms)
{
    struct lease *lease = lease_find(l, id);

    if (lease != NULL)
        lease_set_end(l, lease, now_ms + lease_ttl_ms(lease));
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
    struct lease_waiters *waiters = u64_map_remove(&l->waiters, (uint64_t)id);

    if (lease == NULL)
        return;
    heap_remove(&l->by_expiry, &lease->entry);
    if (waiters != NULL)
        wake(&waiters->end);
    mem_free(waiters);
    mem_free(lease);
}

static int by_key(const void *a, const void *b)
{
    const struct heap_entry *x = *(struct heap_entry *const *)a, *y = *(struct heap_entry *const *)b;

    if (x->key != y->key)
        return x->key < y->key ? -1 : 1;
    return (x->tie > y->tie) - (x->tie < y->tie);
}

/* The entries, soonest first; a sorted array is a heap too. */
void lessor_sort(struct lessor *l)
{
    if (l->by_expiry.count > 1)
        qsort(l->by_expiry.slots, l->by_expiry.count, sizeof *l->by_expiry.slots, by_key);
    for (size_t i = 0; i < l->by_expiry.count; i++)
        l->by_expiry.slots[i]->place = i + 1;
}

void lessor_promote(struct lessor *l, uint64_t now_ms, uint64_t extend_ms)
{
    uint64_t slot_us = 0;

    for (size_t i = 0; i < l->by_expiry.count; i++) {
        struct lease *lease = lease_at(l, i);

        lease->expires_ms = lease->entry.key = now_ms + extend_ms + lease_agreed_ms(lease);
        lease->in_flight = 0;
        lease->is_queued = lease->is_renewing = lease->was_renewed = false;
    }
    l->queue_count = 0;
    lessor_sort(l);
    if (l->by_expiry.count < SPREAD_FROM)
        return;
    for (size_t i = 0; i < l->by_expiry.count; i++) { /* keeps the order, so the heap stays one */
        struct lease *lease = lease_at(l, i);
        uint64_t end_us = lease->expires_ms * 1000;
        slot_us = end_us > slot_us ? end_us : slot_us;
        lease->expires_ms = lease->entry.key = (slot_us + 999) / 1000;
        slot_us += 1000000 / spread_per_second + 1;
    }
}

void lessor_wait(struct lessor *l, int64_t id, struct lease_waiter *w)
{
    list_add_tail(&lease_waiters_of(l, lease_find(l, id))->end, &w->link);
}

bool lessor_get(const struct lessor *l, int64_t id, uint64_t now_ms, int64_t *ttl, int64_t *remaining_ms)
{
    const struct lease *lease = lease_find(l, id);

    if (lease == NULL)
        return false;
    *ttl = lease->ttl;
    *remaining_ms = (int64_t)(lease->expires_ms - now_ms);
    return true;
}

size_t lessor_take_expired(struct lessor *l, uint64_t now_ms, struct expiry_limits max, int64_t *ids)
{
    struct heap_entry *e;
    uint64_t further_keys = 0;
    size_t n = 0;

    while (n < max.leases && further_keys < max.further_keys && (e = heap_min(&l->by_expiry)) != NULL &&
           e->key <= now_ms) {
        if (lease_of(e)->is_renewing && !MUTANT(WAITING_RENEWAL_EXPIRES)) {
            lease_set_end(l, lease_of(e), now_ms + lease_ttl_ms(lease_of(e)));
            continue;
        }
        if (!MUTANT(LEASE_FORGOTTEN) || lease_id(lease_of(e)) % 8 != 0)
            ids[n++] = lease_id(lease_of(e));
        if (lease_of(e)->key_count < LEASE_KEYS_UNCOUNTED)
            further_keys += sub_or_zero(lease_of(e)->key_count, 1);
        else if (max.count != NULL)
            further_keys += max.count(max.ctx, lease_id(lease_of(e)), max.further_keys - further_keys);
        heap_set(&l->by_expiry, e, now_ms + LEASE_REVOKE_RETRY_MS);
    }
    return n;
}

uint64_t lessor_next_ms(const struct lessor *l)
{
    const struct heap_entry *e = heap_min(&l->by_expiry);
    return e == NULL ? UINT64_MAX : e->key;
}

void lessor_keys_attached(struct lessor *l, int64_t id, size_t count)
{
    struct lease *lease = lease_find(l, id);

    l->attached_count += count;
    if (lease != NULL)
        lease->key_count = (uint16_t)min_u64(lease->key_count + count, LEASE_KEYS_UNCOUNTED);
}

void lessor_key_detached(struct lessor *l, int64_t id)
{
    struct lease *lease = lease_find(l, id);

    if (lease != NULL && lease->key_count > 0 && lease->key_count < LEASE_KEYS_UNCOUNTED)
        lease->key_count--;
}

size_t lessor_key_count(const struct lessor *l, int64_t id)
{
    const struct lease *lease = lease_find(l, id);

    return lease == NULL ? 0 : lease->key_count;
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
        const struct lease *lease = lease_at(l, i);
        all[i] = (struct id_and_end){lease->expires_ms, lease_id(lease)};
    }
    if (count > 1)
        qsort(all, count, sizeof *all, by_end);
    for (size_t i = 0; i < count; i++)
        ids[i] = all[i].id;
    mem_free(all);
}
