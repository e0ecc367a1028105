/* Which moment of a continuous backup is wanted. */
#include "base/moment.h"
#include "base/os/clock.h"
#include "cmd/orloputl/backup.h"

/* The state of this very moment is on its way into the backup: whoever asks for it gets the newest
 * that has arrived. A whole second means its first instant, so that a time never includes a later write. */
static err_t read_time(struct utl *u, const char *text, struct backup_goal *out)
{
    const uint64_t now_ms = clock_unix_ms();
    uint64_t at_ms;
    char why[256];

    if (moment_parse(text, now_ms, &at_ms, why, sizeof why) != OK)
        return utl_misused(u, "--time: %s", why);
    if (at_ms == 0)
        return utl_misused(u, "--time must be after 1970-01-01T00:00:00Z");
    out->newest = at_ms == now_ms;
    out->unix_ms = out->newest ? 0 : at_ms;
    return OK;
}

err_t utl_backup_goal(struct utl *u, const Orloputl__Moment *m, struct backup_goal *out)
{
    *out = (struct backup_goal){.now_unix_ms = clock_unix_ms()};
    if (m->has_revision && (out->revision = m->revision) <= 0)
        return utl_misused(u, "--revision must be positive");
    return m->time != NULL ? read_time(u, m->time, out) : OK;
}
