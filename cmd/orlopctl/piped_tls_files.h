/* piped_tls_files -- lets --cacert, --cert and --key name pipes, as in --key <(COMMAND).
 *
 * Each connection reads these files, but a pipe can be read only once. So the flag is redirected to a copy in memory. */
#ifndef ORLOP_CMD_ORLOPCTL_PIPED_TLS_FILES_H
#define ORLOP_CMD_ORLOPCTL_PIPED_TLS_FILES_H

#include "cmd/orlopctl/ctl.h"

void piped_tls_files_keep(struct ctl *c); /* before the command runs */

#endif
