/* Notices the first start in each boot of the machine, for a member of `init --k3s`.
 *
 * If its disk was reverted to a VM snapshot, together with the local backup, nothing there shows it. But the machine was
 * booted, and the API server restarts with the machine, so a raised revision costs nothing then. Other members keep
 * etcd's consecutive revisions, because their clients may outlast a boot. */
#include "server/start/start_private.h"

#include "base/os/boot_id.h"
#include "server/dir/boot_record.h"
#include "server/drivers/managed/server_managed.h"

static bool read_boot_id(const struct start *m, char id[BOOT_ID_BYTES])
{
    const struct managed_host *host = m->o.host.managed;

    return host != NULL && *host->started.shared.k3s_token != '\0' && boot_id_read(id);
}

bool start_is_first_in_boot(struct start *m)
{
    char id[BOOT_ID_BYTES];

    return read_boot_id(m, id) && boot_record_differs(data_dir_disk(m->dir), bytes_of(id, sizeof id));
}

/* It follows the raise, so a crash in between repeats that. */
void start_record_boot(struct start *m)
{
    char id[BOOT_ID_BYTES];
    const err_t err = read_boot_id(m, id) ? boot_record_save(data_dir_disk(m->dir), bytes_of(id, sizeof id)) : OK;

    m->may_be_reverted = false;
    if (err != OK)
        log_warn(m->logger, "cannot record this boot of the machine; the next start may raise the revision again",
                 F_STR("error", err_text(err)));
}
