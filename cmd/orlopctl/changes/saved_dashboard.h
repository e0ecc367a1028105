/* saved_dashboard -- finds the dashboard of a saved cluster. It is on a metrics URL, which only the member knows. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_SAVED_DASHBOARD_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_SAVED_DASHBOARD_H

#include "cmd/orlopctl/ctl.h"

struct saved_dashboard {
    const char *url;
    bool may_log_in; /* the user's token is as safe there as at the endpoint */
};

/* Of the first endpoint whose member has one; otherwise it ends the program. It asks for any password, and leaves no
 * connection open, so the caller can fork. */
struct saved_dashboard saved_dashboard_find(struct ctl *c);

#endif
