/* token -- join tokens as the user sees them. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_TOKEN_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_TOKEN_H

#include "admin/managed/managed_dir.h"

const char *token_text(const struct managed *m, const char *secret);
/* The command that joins with it. `ps` and sudo's log would show an argument, but `echo` is built into the shell. */
const char *token_join_command(struct arena *a, const char *token, const char *orlopctl);

#endif
