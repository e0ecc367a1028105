#include "server/builder/lease_date.h"

#include "proto/pb.h"
#include "server/apply/applier.h"

static uint64_t remaining_ms(const Internalpb__Lease *lease)
{
    return applier_checkpoint_ms(lease->ttl, lease->remainingttl, lease->rounding_ms) ?: (uint64_t)lease->ttl * 1000;
}

struct lease_date lease_date_of_row(struct bytes row)
{
    struct arena arena = {0};
    const Internalpb__Lease *lease = (Internalpb__Lease *)pb_decode(&internalpb__lease__descriptor, &arena, row);
    struct lease_date date = {0};

    if (lease != NULL && lease->ttl >= 0) {
        const struct clock_reading reading = clock_reading_decode(pb_bytes(lease->clock_reading));

        date = (struct lease_date){lease->id, lease->ttl, .is_dated = reading.uptime_ms != 0};
        if (date.is_dated && reading.unix_ms != 0)
            date.end_unix_ms = reading.unix_ms + remaining_ms(lease);
    }
    arena_deinit(&arena);
    return date;
}
