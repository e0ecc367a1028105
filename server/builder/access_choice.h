/* access_choice -- the access (access.h) that a restored store gets, and the lines of the plan that say so.
 *
 *                                        by default, --users=now   --users=then
 *   users, roles, quota rules, switch    the newest state          the restored point
 *   issued and revoked certificates      both                      both
 *   leases                               as access.h says          likewise
 *
 * An intruder or a cluster that was re-created empty may have switched authentication off. So if it was on at the restored
 * point and is off now, there is no default. */
#ifndef ORLOP_SERVER_BUILDER_ACCESS_CHOICE_H
#define ORLOP_SERVER_BUILDER_ACCESS_CHOICE_H

#include "server/builder/access.h"

enum access_users { ACCESS_USERS_DEFAULT, ACCESS_USERS_NOW, ACCESS_USERS_THEN };

struct access_choice { /* zeroed: the restored point stays as it is */
    enum access_users users;
    bool serves_k3s;      /* its user keeps its access if the users go back */
    struct access access; /* of the newest state; access_choose() turns it into that for the restored store */
    const char *source;   /* of that state, such as "the running cluster" */
    const char *warning;  /* why a newer one could not be read; NULL: there is none */

    /* out */
    struct access_effect effect;
    const char *text; /* lines, in the task's arena; "": nothing differs */
};

/* ERR_EXISTS: `users` must be stated. The task's report says why on any error. */
MUST_CHECK err_t access_choose(struct task *task, struct access_choice *c, struct kv_view *restored);

#endif
