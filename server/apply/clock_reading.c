#include "server/apply/clock_reading.h"

#include <stdlib.h>

#include "base/encoding/varint.h"
#include "base/min.h"
#include "base/mutant.h"
#include "proto/wire.h"

enum { ENVELOPE_FIELD = 2005 };

bool clock_reading_has_same_boot(const struct clock_reading *a, const struct clock_reading *b)
{
    return a->boot != 0 && a->boot == b->boot;
}

/* Readings come from disks and peers. Within this range, no sum of a difference and a TTL overflows. */
static int64_t difference_ms(uint64_t then_ms, uint64_t now_ms)
{
    const uint64_t max_ms = UINT64_C(1) << 60;

    return (int64_t)min_u64(now_ms, max_ms) - (int64_t)min_u64(then_ms, max_ms);
}

struct clock_progress clock_reading_progress(const struct clock_reading *then, const struct clock_reading *now)
{
    const bool has_wall = then->unix_ms != 0 && now->unix_ms != 0;
    const int64_t by_wall = difference_ms(then->unix_ms, now->unix_ms);
    const int64_t by_uptime = difference_ms(then->uptime_ms, now->uptime_ms);

    if (!clock_reading_has_same_boot(then, now) || MUTANT(UPTIME_IGNORED))
        return has_wall ? (struct clock_progress){true, by_wall, by_wall} : (struct clock_progress){0};
    if (!has_wall)
        return (struct clock_progress){true, by_uptime, by_uptime};
    return by_wall < by_uptime ? (struct clock_progress){true, by_wall, by_uptime}
                               : (struct clock_progress){true, by_uptime, by_wall};
}

struct clock_reading clock_reading_moved(const struct clock_reading *r, int64_t ms)
{
    const uint64_t back_ms = ms < 0 ? (uint64_t)-ms : 0;
    const uint64_t unix_ms = r->unix_ms > back_ms ? r->unix_ms + (uint64_t)ms : 0;

    if (r->uptime_ms <= back_ms)
        return (struct clock_reading){.uptime_ms = 1, .unix_ms = unix_ms};
    return (struct clock_reading){r->boot, r->uptime_ms + (uint64_t)ms, unix_ms};
}

static int64_t offset_ms(const struct clock_reading *r)
{
    return r->unix_ms == 0 ? 0 : difference_ms(r->uptime_ms, r->unix_ms);
}

bool clock_reading_has_stepped(const struct clock_reading *then, const struct clock_reading *now)
{
    return llabs(offset_ms(now) - offset_ms(then)) > CLOCK_READING_SKEW_MS;
}

struct bytes clock_reading_encode(const struct clock_reading *r, uint8_t out[CLOCK_READING_BYTES])
{
    be64_encode(out, r->boot);
    be64_encode(out + 8, r->uptime_ms);
    be64_encode(out + 16, r->unix_ms);
    return bytes_of(out, r->uptime_ms == 0 ? 0 : CLOCK_READING_BYTES);
}

struct clock_reading clock_reading_decode(struct bytes field)
{
    if (field.len != CLOCK_READING_BYTES)
        return (struct clock_reading){0};
    return (struct clock_reading){be64_decode(field.data), be64_decode(field.data + 8), be64_decode(field.data + 16)};
}

void clock_reading_attach(struct raft_block **block, struct bytes envelope, const struct clock_reading *r)
{
    const uint64_t tag = WIRE_TAG(ENVELOPE_FIELD);
    struct raft_block *dated = raft_block_new(envelope.len + wire_varint_bytes(tag) + 1 + CLOCK_READING_BYTES);

    memcpy(dated->data, envelope.data, envelope.len);
    clock_reading_encode(r, varint_put(varint_put(dated->data + envelope.len, tag), CLOCK_READING_BYTES));
    raft_block_unref(*block);
    *block = dated;
}
