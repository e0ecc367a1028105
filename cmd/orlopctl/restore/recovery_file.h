/* recovery_file -- a copy of the shared state, for the loss of all servers. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_RECOVERY_FILE_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_RECOVERY_FILE_H

#include "cmd/orlopctl/host/local.h"
#include "cmd/orlopctl/restore/recovery_parts.h"

#define RECOVERY_FILE "/etc/orlop/recovery.txt"

struct shared_state recovery_file_read(struct ctl *c, const char *path);
const char *recovery_file_text(struct managed *m); /* and records it in m->shared as the newest */
void recovery_file_announce(FILE *out, const char *path);
void recovery_file_write(struct ctl *c, struct managed *m, const char *path);
struct recovery_changes recovery_file_changes(struct ctl *c, const struct managed *m); /* since the newest one */
struct recovery_changes recovery_file_changes_here(struct ctl *c,
                                                   const struct managed *m); /* since any RECOVERY_FILE */
void recovery_file_remind(struct ctl *c, const struct managed *m);

#endif
