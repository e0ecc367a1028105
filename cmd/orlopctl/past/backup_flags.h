/* backup_flags -- the flags that select a backup or a snapshot, for all commands that read an earlier state. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_BACKUP_FLAGS_H
#define ORLOP_CMD_ORLOPCTL_PAST_BACKUP_FLAGS_H

#include "cmd/orlopctl/ctl.h"

/* Whether the command has --snapshot. `needs_server` are the flags that it then refuses; they end with NULL. */
bool snapshot_is_given(const struct line *l, const char *const *needs_server);
/* Ends the program if they contradict each other, or --snapshot. */
void backup_flags_check(struct ctl *c);
const char *backup_flags_given(const struct line *l); /* the name of one; NULL: none */
const char *backup_flags_target(const struct ctl *c); /* --backup-target, or else the saved cluster's; NULL: none */
/* Whether they select data that the endpoints may never have had. */
bool backup_flags_name_other_data(struct ctl *c);

bool past_uses_host(const struct ctl *c);      /* this host's backups are searched, because no flag names one */
bool past_has_own_backup(const struct ctl *c); /* likewise, or that of the saved cluster */
uint64_t past_cluster_id(struct ctl *c);       /* of the endpoints */

#endif
