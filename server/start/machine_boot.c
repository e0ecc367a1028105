/* Notices when the disk of a member of `init --k3s` may have been reverted, together with its local backup.
 *
 * Nothing on that disk shows it. But the machine was booted, and the API server restarts with the machine, so a raised
 * revision costs nothing then. Other members keep etcd's consecutive revisions, because their clients may outlast a boot.
 *
 * A board without a battery boots with the time on its card, and a VM that is reverted with its memory does not boot. Both
 * then step their wall clock forward. A step counts only if it goes beyond the earlier ones of that boot, so that a clock
 * that jumps back and forth cannot keep restarting the member. */
#include "server/start/start_private.h"

#include "base/os/clock.h"
#include "base/revision_raise.h"
#include "server/drivers/managed/server_managed.h"

enum { STEP_MS_MIN = 2 * 60 * 1000 };

static int64_t offset_from_uptime_ms(void)
{
    return (int64_t)clock_unix_ms() - (int64_t)clock_uptime_ms();
}

void start_read_boot(struct start *m)
{
    const struct managed_host *host = m->o.host.managed;

    m->watches_boots = host != NULL && *host->started.shared.k3s_token != '\0' && boot_id_read(m->boot.id);
    m->boot.offset_ms = offset_from_uptime_ms();
    m->may_be_reverted = m->watches_boots && boot_record_differs(data_dir_disk(m->dir), &m->boot);
}

/* A step to a time that is still unset does not count, because the revision could not rise to it. */
bool start_clock_has_stepped(void *start)
{
    const struct start *m = start;

    return m->watches_boots && offset_from_uptime_ms() - STEP_MS_MIN >= m->boot.offset_ms &&
           revision_is_behind_clock(0, clock_unix_ms());
}

void start_note_clock_step(struct start *m)
{
    if (!start_clock_has_stepped(m))
        return;
    m->boot.offset_ms = offset_from_uptime_ms();
    m->has_clock_stepped = true;
    m->may_be_reverted = true;
}

/* It follows the raise, so a crash in between repeats that. */
void start_record_boot(struct start *m)
{
    const err_t err = m->watches_boots ? boot_record_save(data_dir_disk(m->dir), &m->boot) : OK;

    m->may_be_reverted = false;
    if (err != OK)
        log_warn(m->logger, "cannot record this boot of the machine; the next start may raise the revision again",
                 F_STR("error", err_text(err)));
}
