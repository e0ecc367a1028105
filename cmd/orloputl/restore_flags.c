#include "cmd/orloputl/restore_flags.h"

#include <inttypes.h>

#include "base/moment.h"
#include "base/os/clock.h"

#define DAY_MS  ((uint64_t)24 * 3600 * 1000)
#define YEAR_MS (367 * DAY_MS)

/* Whether the text means the same time in a year. */
static bool read_absolute(const char *text, uint64_t now_ms, uint64_t *unix_ms)
{
    uint64_t at_ms, later_ms;
    char why[256];

    /* The time may come from another machine, whose clock is ahead. */
    if (moment_parse(text, now_ms + DAY_MS, &at_ms, why, sizeof why) != OK ||
        moment_parse(text, now_ms + DAY_MS + YEAR_MS, &later_ms, why, sizeof why) != OK || later_ms != at_ms)
        return false;
    *unix_ms = at_ms;
    return true;
}

static err_t read_time(struct utl *u, size_t member_count, uint64_t *unix_ms)
{
    const char *text = line_text(&u->line, "raise-to-time");
    const uint64_t now_ms = clock_unix_ms();
    uint64_t at_ms;
    char why[256];

    if (read_absolute(text, now_ms, unix_ms))
        return OK;
    if (moment_parse(text, now_ms, &at_ms, why, sizeof why) != OK)
        return utl_misused(u, "--raise-to-time: %s", why);
    if (member_count > 1)
        return utl_misused(u,
                           "all members need the same revision, so give each the same absolute time, such as "
                           "--raise-to-time @%" PRIu64,
                           now_ms / 1000);
    *unix_ms = at_ms;
    return OK;
}

err_t restore_flags_read(struct utl *u, size_t member_count, struct restore_flags *out)
{
    const bool by_time = line_given(&u->line, "raise-to-time");

    *out = (struct restore_flags){.drop_leases = u->options.drops_leases};
    if ((by_time || out->drop_leases) && line_given(&u->line, "bump-revision") && u->options.bump == 0)
        return utl_misused(u, "--%s changes the revision, so it needs --bump-revision > 0",
                           by_time ? "raise-to-time" : "drop-leases");
    if (by_time)
        return read_time(u, member_count, &out->raise_unix_ms);
    if (line_given(&u->line, "bump-revision")) /* it is exact, as in etcdutl */
        return OK;
    /* Members that are restored separately would read different times. */
    if (member_count == 1)
        out->raise_unix_ms = clock_unix_ms();
    else
        out->leader_rises = true;
    return OK;
}

void restore_flags_print(const struct restore_flags *f, uint64_t dropped_keys)
{
    if (f->leader_rises)
        puts("The revision will rise to the clock when the cluster first starts.");
    if (f->drop_leases)
        printf("Left out all leases, and %" PRIu64 " key(s) that were attached to them\n", dropped_keys);
}
