/* server_installation -- how this member was set up, for the advice that it gives. */
#ifndef ORLOP_SERVER_DRIVERS_SERVER_INSTALLATION_H
#define ORLOP_SERVER_DRIVERS_SERVER_INSTALLATION_H

#include "admin/conditions/installation.h"
#include "server/config/config.h"

struct installation server_installation(const struct config *c, bool is_embedded); /* borrows from `c` */

#endif
