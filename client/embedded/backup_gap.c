/* backup_gap -- whether the backup of a closed store lacks writes, for orlop_server_close().
 *
 * A run has a gap from when it begins to serve until its last upload is complete. A run that never serves changes
 * nothing. A shared store keeps the reason in its file, because the process that closes last need not have run the
 * member, and the one that did may have been killed. */
#include <stdio.h>

#include "client/embedded/server_private.h"
#include "client/embedded/sharing.h"

void embedded_note_backup_gap(struct orlop_server *s)
{
    const char *reason = server_backup_gap(s->member) ?: "";

    if (s->sharing != NULL)
        sharing_write_backup_gap(s->sharing, reason);
    else
        snprintf(s->backup_gap, sizeof s->backup_gap, "%s", reason);
}

/* Every process leaves before it asks, so at least one of them finds that it is the last. */
void embedded_settle_backup_gap(struct orlop_server *s)
{
    if (s->sharing != NULL && !sharing_has_others(s->sharing))
        sharing_read_backup_gap(s->sharing, s->backup_gap);
}

enum orlop_code embedded_report_backup_gap(const struct orlop_server *s, char *why, size_t why_size)
{
    if (s->backup_gap[0] == '\0')
        return ORLOP_OK;
    snprintf(why, why_size,
             "the store is closed, but its backup may lack the last writes: %s; keep the data directory, and open the "
             "store again to complete the backup",
             s->backup_gap);
    return ORLOP_DATA_LOSS;
}
