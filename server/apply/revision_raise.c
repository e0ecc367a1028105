#include "server/apply/revision_raise.h"

#include <assert.h>

#include "base/min.h"

enum { REVISIONS_PER_MS = 10, OLD_REVISIONS_PER_MS = 1000 };
#define OLD_FACTOR_FROM INT64_C(1000000000000000)
#define EXACT_MAX       (UINT64_C(1) << 53) /* JSON readers keep numbers exact up to here */

int64_t revision_of_time(uint64_t unix_ms, int64_t known)
{
    const uint64_t factor = known > OLD_FACTOR_FROM ? OLD_REVISIONS_PER_MS : REVISIONS_PER_MS;

    return (int64_t)(min_u64(unix_ms, EXACT_MAX / factor) * factor);
}

int64_t revision_raise(int64_t bumped, int64_t bump, uint64_t unix_ms)
{
    const int64_t clock = revision_of_time(unix_ms, bumped);
    const int64_t old = bumped - bump;

    assert(bump >= 0 && old >= 0);
    if (clock <= old)
        return bumped;
    return (int64_t)max_u64((uint64_t)clock, (uint64_t)(bumped + (clock - old) / 2));
}

/* A larger bump also passes revisions that the restored data lacks. */
err_t revision_raise_restored(int64_t revision, int64_t bump, uint64_t unix_ms, int64_t *added)
{
    if (revision < 0 || bump > INT64_MAX - revision)
        return ERR_TOO_LARGE;
    *added =
        revision_raise(revision + bump, (int64_t)min_u64((uint64_t)bump, REVISION_BUMP_OF_RESTORE), unix_ms) - revision;
    return OK;
}
