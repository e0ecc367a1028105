#include "server/net/conn/connection_memory.h"

#include "base/min.h"

enum { MEASURE_EVERY_MS = 100, PEAK_LASTS_MS = 10000 };

/* The resident size lags both ways. A connection is charged before its handshake allocates anything, hence the upper bound.
 * The memory of a closed one stays resident for some seconds, hence the recent peak. */
static int64_t measure(struct connection_memory *m, uint64_t now_ms)
{
    const uint64_t budget = (uint64_t)m->budget_bytes, usable = budget / 16 * 15;
    const uint64_t used = (uint64_t)memory_used(&m->account);
    const uint64_t idle = usable - min_u64(m->resident_bytes() ?: usable, usable);

    if (used >= m->peak_bytes || now_ms >= m->peak_ms + PEAK_LASTS_MS) {
        m->peak_bytes = used;
        m->peak_ms = now_ms;
    }
    return (int64_t)max_u64(min_u64(max_u64(used + idle, m->peak_bytes), budget / 4 * 3),
                            (uint64_t)m->guaranteed_bytes);
}

int64_t connection_memory_limit(struct connection_memory *m, uint64_t now_ms)
{
    if (m->account.limit == 0 || now_ms >= m->measured_ms + MEASURE_EVERY_MS) {
        m->account.limit = measure(m, now_ms);
        m->measured_ms = now_ms;
    }
    return m->account.limit;
}

bool connection_memory_is_full(struct connection_memory *m, uint64_t now_ms, int64_t extra_bytes)
{
    const int64_t used = memory_used(&m->account) - extra_bytes;

    return used >= m->guaranteed_bytes && used >= connection_memory_limit(m, now_ms);
}
