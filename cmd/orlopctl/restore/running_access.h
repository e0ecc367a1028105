/* running_access -- gives the data in SETUP_SCRATCH the users and leases of the running cluster
 * (server/builder/access_choice.h).
 *
 * Only a snapshot has the hashes of the passwords, so one without keys is saved beside that data meanwhile. Both functions end the
 * program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_RUNNING_ACCESS_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_RUNNING_ACCESS_H

#include "cmd/orlopctl/past/point.h"

struct running_access {
    struct setup *s;
    Orloputl__Newest newest; /* without a snapshot: the cluster's could not be saved */
    const char *planned;     /* the lines of the plan */
};

/* Adds what differs to the notes of the plan. `p` is the point that was staged. */
struct running_access running_access_plan(struct setup *s, const struct point *p);
/* Just before the commit. It reads the cluster again, because the plan may have waited long for its answer. */
void running_access_take(struct running_access *r);

#endif
