/* sandbox -- where the services of `init` differ from the sandbox of the packaged unit.
 *
 * systemd accesses every path that a sandbox names at each start, and fails or hangs if a dead mount is there. So these
 * settings name no place where a share may be. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_SANDBOX_H
#define ORLOP_CMD_ORLOPCTL_HOST_SANDBOX_H

#include "cmd/orlopctl/host/local.h"

const char *sandbox_of_member(struct ctl *c);  /* lines of a [Service] section */
const char *sandbox_of_gateway(struct ctl *c); /* a section to follow the packaged ones, or "" */

#endif
