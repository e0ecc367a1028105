/* memory_account -- bytes in use against a limit: the one type that everything charged to the memory budget is counted in.
 *
 * An account never allocates or blocks. Its user decides what happens at the limit: wait, shrink or refuse. The limits come
 * from server/config/memory_budget.h. Any thread may read an account. */
#ifndef ORLOP_BASE_MEMORY_ACCOUNT_H
#define ORLOP_BASE_MEMORY_ACCOUNT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct memory_account {
    _Atomic int64_t used;
    int64_t limit;
};

static inline int64_t memory_used(const struct memory_account *a)
{
    return atomic_load_explicit(&a->used, memory_order_relaxed);
}

/* For an account that only one thread changes. Negative `bytes` release. */
static inline void memory_charge(struct memory_account *a, int64_t bytes)
{
    atomic_store_explicit(&a->used, memory_used(a) + bytes, memory_order_relaxed);
}

/* For an account that several threads change. */
static inline void memory_charge_shared(struct memory_account *a, int64_t bytes)
{
    atomic_fetch_add_explicit(&a->used, bytes, memory_order_relaxed);
}

/* An empty account admits any size, so that a charge above the limit runs alone and does not wait for ever. */
static inline bool memory_admits(const struct memory_account *a, size_t bytes)
{
    return memory_used(a) == 0 || memory_used(a) + (int64_t)bytes <= a->limit;
}

static inline bool memory_is_over(const struct memory_account *a)
{
    return memory_used(a) > a->limit;
}

/* Whether more than this many eighths of the limit are in use. */
static inline bool memory_is_above(const struct memory_account *a, int eighths)
{
    return memory_used(a) > a->limit / 8 * eighths;
}

#endif
