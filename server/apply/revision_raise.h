/* revision_raise -- the revision at which a store goes on when its data may have gone back. Pure.
 *
 * Clients may have seen revisions that nothing in the store or its backup shows: those of an earlier restore from the
 * same file, or those that a VM snapshot has undone. Only the clock orders all of these. So the revision first gets a
 * fixed bump, which also works without a clock, and then rises to Unix milliseconds times 10.
 *
 *   result                                        The bump of a restore equals 28 hours of that clock. A store that
 *     │                        ╱ the clock        rose to the clock less long ago would get the same bumped revision
 *     │                 ___..-╯                   from every restore. So the result begins to grow as soon as the
 *     │ ______..---‾‾‾‾                           clock has passed the old revision, at half the clock's rate, until
 *     │  bumped                                   the clock has caught up with it.
 *     └──────┴────────────────┴──── the clock
 *           old          old + 2 bumps
 *
 * The factor 10 gives 14 digits, which LuaJIT prints exactly. Releases up to 0.12.0 used 1,000, so a store whose
 * revision exceeds 10^15 keeps that factor. */
#ifndef ORLOP_SERVER_APPLY_REVISION_RAISE_H
#define ORLOP_SERVER_APPLY_REVISION_RAISE_H

#include <stdint.h>

#include "base/err.h"

enum {
    REVISION_BUMP_OF_RESTORE = 1000000000, /* also of a recovery; the backup recognises both by it */
    REVISION_BUMP_OF_BOOT = 1000000,
};

/* The revision that stands for this time, in a store that knows the revision `known`. */
int64_t revision_of_time(uint64_t unix_ms, int64_t known);
/* `bumped` is about `bump` above every known revision. The result is at least that. `unix_ms` 0: exactly that. */
int64_t revision_raise(int64_t bumped, int64_t bump, uint64_t unix_ms);
/* What a restore adds to `revision`, by a `bump` of any size and then the time. ERR_TOO_LARGE: it would overflow. */
MUST_CHECK err_t revision_raise_restored(int64_t revision, int64_t bump, uint64_t unix_ms, int64_t *added);

#endif
