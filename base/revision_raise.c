#include "base/revision_raise.h"

#include <assert.h>

#include "base/min.h"
#include "base/version.h"

enum { REVISIONS_PER_MS = 10, OLD_REVISIONS_PER_MS = 1000 };
#define RISEN_FROM      INT64_C(10000000000000) /* the year 2001 */
#define OLD_FACTOR_FROM INT64_C(1000000000000000)
#define EXACT_MAX       (UINT64_C(1) << 53) /* JSON readers keep numbers exact up to here */

int64_t revision_of_time(uint64_t unix_ms, int64_t known)
{
    const uint64_t factor = known > OLD_FACTOR_FROM ? OLD_REVISIONS_PER_MS : REVISIONS_PER_MS;

    return (int64_t)(min_u64(unix_ms, EXACT_MAX / factor) * factor);
}

bool revision_is_behind_clock(int64_t known, uint64_t unix_ms)
{
    return unix_ms / 1000 >= ORLOP_RELEASE_UNIX_S && revision_of_time(unix_ms, known) > known;
}

bool revision_has_risen(int64_t revision)
{
    return revision >= RISEN_FROM;
}

bool revision_was_raised(uint64_t from, uint64_t to)
{
    return to > from && to - from >= REVISION_BUMP_OF_RESTORE / 2;
}

int64_t revision_raise(int64_t known, int64_t bumped, uint64_t unix_ms)
{
    const int64_t clock = revision_of_time(unix_ms, known);

    assert(known >= 0 && bumped >= 0);
    return revision_is_behind_clock(known, unix_ms) || clock > bumped ? clock : bumped;
}

err_t revision_raise_restored(int64_t revision, int64_t known, int64_t bump, uint64_t unix_ms, int64_t *added)
{
    if (revision < 0 || bump > INT64_MAX - revision)
        return ERR_TOO_LARGE;
    assert(known == 0 || known >= revision);
    *added = revision_raise(known != 0 ? known : revision + bump, revision + bump, unix_ms) - revision;
    return OK;
}
