#include "server/apply/clock_reading.h"

#include <stdlib.h>

#include "base/encoding/varint.h"
#include "base/min.h"
#include "base/mutant.h"
#include "proto/wire.h"

enum { ENVELOPE_FIELD = 2005 };

uint64_t clock_reading_elapsed_ms(const struct clock_reading *then, const struct clock_reading *now)
{
    const bool is_same_boot = then->boot != 0 && then->boot == now->boot;
    const bool is_other_boot = then->boot != 0 && now->boot != 0 && !is_same_boot;
    const bool knows_dates = then->unix_ms != 0 && now->unix_ms != 0;

    /* Another time namespace can show a shorter uptime. */
    if (is_same_boot && now->uptime_ms >= then->uptime_ms && !MUTANT(UPTIME_IGNORED))
        return now->uptime_ms - then->uptime_ms;
    /* A wall clock that has not gone back outranks a longer uptime. The data may have moved to a machine that was running
     * already, and a container can have a boot ID of its own with the host's uptime. */
    if (knows_dates && now->unix_ms + CLOCK_READING_SKEW_MS >= then->unix_ms)
        return max_u64(sub_or_zero(now->unix_ms, then->unix_ms), MUTANT(FOREIGN_UPTIME_COUNTS) ? now->uptime_ms : 0);
    return is_other_boot && !MUTANT(TIME_SINCE_BOOT_IGNORED) ? now->uptime_ms : 0;
}

static int64_t offset_ms(const struct clock_reading *r)
{
    return r->unix_ms == 0 ? 0 : (int64_t)(r->unix_ms - r->uptime_ms);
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

struct raft_block *clock_reading_attach(struct bytes envelope, const struct clock_reading *r)
{
    const uint64_t tag = WIRE_TAG(ENVELOPE_FIELD);
    struct raft_block *block = raft_block_new(envelope.len + wire_varint_bytes(tag) + 1 + CLOCK_READING_BYTES);

    memcpy(block->data, envelope.data, envelope.len);
    clock_reading_encode(r, varint_put(varint_put(block->data + envelope.len, tag), CLOCK_READING_BYTES));
    return block;
}
