/* local_activity -- finds the record (admin/activity/activity.h) of a member that `init` has not set up.
 *
 * An endpoint that is a data directory leads to it. For a URL it is found through /proc, because a member keeps the file
 * open during an activity. So a URL does not lead to the failure of a member that has exited. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_LOCAL_ACTIVITY_H
#define ORLOP_CMD_ORLOPCTL_HOST_LOCAL_ACTIVITY_H

#include "admin/activity/activity.h"

struct local_activity {
    const char *data_dir; /* NULL: no member on this host has an activity or a failure at this endpoint */
    struct activity activity;
};

struct local_activity local_activity_find(struct arena *a, const char *endpoint);

#endif
