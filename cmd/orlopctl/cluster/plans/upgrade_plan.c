/* The steps of `orlopctl upgrade`. `init` and `join` begin with the same ones. */
#include "cmd/orlopctl/cluster/plans/plans.h"

#include <assert.h>

void programs_plan(struct host_plan *p, const struct programs_survey *v)
{
    const struct install_survey *i = &v->install;

    assert(i->restarts || !v->awaits_turn);
    switch (i->change) {
    case INSTALL_NOTHING:
        break;
    case INSTALL_FIRST:
        host_plan_add(p, STEP_INSTALL_PROGRAMS, "Install orlop %s in %s, the user orlop and orlop.service.",
                      i->next_release, i->dir);
        break;
    case INSTALL_SAME:
        host_plan_add(p, STEP_INSTALL_PROGRAMS, "Keep orlop %s in %s.", i->next_release, i->dir);
        break;
    case INSTALL_OTHER:
        host_plan_add(p, STEP_INSTALL_PROGRAMS, "Replace orlop %s in %s with %s.", i->release, i->dir, i->next_release);
        break;
    case INSTALL_HIDES_PACKAGES:
        host_plan_add(p, STEP_SWITCH_TO_PACKAGES, "Remove orlop %s from %s, where it hides the packages of %s.",
                      i->release, i->dir, i->next_release);
        break;
    }
    if (v->awaits_turn) {
        host_plan_add(p, STEP_TRY_PROGRAMS, "Check that the new server accepts this member's settings.");
        host_plan_add(p, STEP_AWAIT_TURN, "Wait until all members serve, and no other is being upgraded.");
    }
}

struct host_plan upgrade_plan(struct arena *a, const struct upgrade_survey *v)
{
    struct host_plan p = {.arena = a};

    programs_plan(&p, &v->programs);
    host_plan_add(&p, STEP_COMMIT_UPGRADE, "Update the service's settings.");
    if (!v->orlop_runs)
        return p;
    if (v->programs.install.restarts)
        host_plan_add(&p, STEP_START_ORLOP, "Restart orlop, and wait until the cluster is healthy.");
    host_plan_add_unlisted(&p, STEP_AWAIT_UPGRADE);
    if (v->programs.awaits_turn)
        host_plan_add_unlisted(&p, STEP_END_TURN);
    return p;
}
