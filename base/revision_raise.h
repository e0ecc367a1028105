/* revision_raise -- the revision at which a store goes on when its data may have gone back. Pure.
 *
 * Clients may have seen revisions that nothing in the store or its backup shows: those of an earlier restore from the
 * same file, or those that a VM snapshot has undone. Only the clock orders all of these. So the revision rises to Unix
 * milliseconds times 10, and never past that: then every later raise passes every earlier revision, as long as the store
 * averages fewer than 10,000 writes a second. A restore's bump on top would put it 28 hours ahead of the clock.
 *
 * The fixed bump is for a clock that is unknown, or not ahead of every known revision. So a raise can have any size, and
 * revision_was_raised() is all that follows from it. storage/kv/kv_origin.h records restores and recoveries.
 *
 * The factor 10 gives 14 digits, which LuaJIT prints exactly. Releases up to 0.12.0 used 1,000, so a store whose
 * revision exceeds 10^15 keeps that factor. */
#ifndef ORLOP_BASE_REVISION_RAISE_H
#define ORLOP_BASE_REVISION_RAISE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

enum {
    REVISION_BUMP_OF_RESTORE = 1000000000, /* also of a recovery */
    REVISION_BUMP_BEFORE_RISE = 1000,      /* of a restore of risen data whose leader does the raise; 0.1 seconds */
    REVISION_BUMP_OF_BOOT = 1000000,
};

/* The revision that stands for this time, in a store that knows the revision `known`. */
int64_t revision_of_time(uint64_t unix_ms, int64_t known);
/* False also for a time before this release, such as 0 or that of a computer without a battery. */
bool revision_is_behind_clock(int64_t known, uint64_t unix_ms);
/* Whether it is as large as a time's. If not, no fixed bump can take it ahead of the clock. */
bool revision_has_risen(int64_t revision);
/* Whether `to` is too far above `from` for lost or missing writes to explain it: by half of a restore's bump. True does not
 * say what has raised it, and false does not rule a raise out. */
bool revision_was_raised(uint64_t from, uint64_t to);
/* `known` is the highest revision at hand, and `bumped` is the result without a clock. */
int64_t revision_raise(int64_t known, int64_t bumped, uint64_t unix_ms);
/* What a restore adds to `revision`. `known` is the highest revision at hand, or 0 if the user has chosen `bump`, which
 * is then the least that is added. ERR_TOO_LARGE: it would overflow. */
MUST_CHECK err_t revision_raise_restored(int64_t revision, int64_t known, int64_t bump, uint64_t unix_ms,
                                         int64_t *added);

#endif
