#include "server/config/memory_budget.h"

#include "base/min.h"

enum {
    /* More would write fewer and larger files, and be read again by a start after a crash. */
    WRITE_BUFFER_MAX = 16 << 20,
    BLOCK_CACHE_MIN = 4 << 20,
    LOG_TAIL_MAX = 32 << 20,
    REQUESTS_AT_ONCE = 4,        /* a connection may have a quarter of what all may */
    CONNECTION_BYTES = 20 << 10, /* with its socket in the kernel */
    TLS_CONNECTION_BYTES = 48 << 10,
};

static const uint64_t budget_default_max = 1 << 30;

uint64_t memory_budget_default(const struct memory_limit *limit)
{
    uint64_t budget = min_u64(limit->machine_bytes / 4, budget_default_max);

    if (limit->group_bytes < limit->machine_bytes)
        budget = min_u64(limit->group_bytes / 4 * 3, budget_default_max);
    return budget < MEMORY_BUDGET_MIN ? MEMORY_BUDGET_MIN : budget;
}

uint64_t memory_budget_page_cache(const struct memory_limit *limit, uint64_t budget)
{
    const uint64_t all = min_u64(limit->machine_bytes, limit->group_bytes);

    return all > budget ? (all - budget) / 2 : 0;
}

uint64_t memory_budget_half(const struct memory_limit *limit, const uint64_t given)
{
    return min_u64(given == 0 ? UINT64_MAX : given, min_u64(limit->machine_bytes, limit->group_bytes)) / 2;
}

uint64_t memory_budget_connections(const struct memory_limit *const limit, const bool tls)
{
    return memory_budget_half(limit, 0) / (tls ? TLS_CONNECTION_BYTES : CONNECTION_BYTES);
}

static size_t within(uint64_t share, size_t min, size_t max)
{
    return share < min ? min : (size_t)min_u64(share, max);
}

struct memory_shares memory_budget_shares(uint64_t budget, size_t request_bytes_max)
{
    return (struct memory_shares){
        .block_cache = within(budget / 16, BLOCK_CACHE_MIN, SIZE_MAX),
        .write_buffer = within(budget / 48, 0, WRITE_BUFFER_MAX),
        .heads = budget / 64,
        .log_tail = within(budget / 32, 0, LOG_TAIL_MAX),
        .proposals = within(budget / 16, min_u64(budget / 8, request_bytes_max), SIZE_MAX),
        .run = budget / 16,
        .requests = within(budget / 16, REQUESTS_AT_ONCE * request_bytes_max, SIZE_MAX),
        .answers = budget / 4,
        .held_answer = budget / 16,
        .catch_up = budget / 64,
        .peer_bodies = budget / 64,
        .peer_queue = budget / 4,
    };
}
