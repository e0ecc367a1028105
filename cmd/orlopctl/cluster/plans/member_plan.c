/* The steps that `init` and `join` share, before and after their own. */
#include "cmd/orlopctl/cluster/plans/plans.h"

#include <assert.h>

static void plan_new_identity(struct host_plan *p, const struct member_survey *v)
{
    host_plan_add_unlisted(p, STEP_TRY_PROGRAMS);
    if (v->k3s.runs)
        host_plan_add(p, STEP_STOP_SERVICES,
                      "Stop k3s. Its pods keep running, and its API is down until the last step.");
    else if (v->has_systemd)
        host_plan_add_unlisted(p, STEP_STOP_SERVICES);
    if (v->present_data != NULL)
        host_plan_add(p, STEP_STAGE_DIRECTORIES, "Move the present store in %s aside.", v->present_data);
    else
        host_plan_add_unlisted(p, STEP_STAGE_DIRECTORIES);
}

void member_plan_preparation(struct host_plan *p, const struct member_survey *v)
{
    assert(v->has_systemd || !v->k3s.runs);
    if (v->is_new)
        plan_new_identity(p, v);
    host_plan_add(p, STEP_CONFIGURE_ORLOP, "%s the settings, keys and certificates in %s.",
                  v->is_new ? "Write" : "Update", v->dir);
    if (v->is_new && v->k3s.source != NULL)
        host_plan_add(p, STEP_IMPORT, "Import %s into %s, and keep it in %s.%s", v->k3s.source, v->state_dir,
                      v->k3s.kept, v->k3s.uses_etcd ? " k3s must be stopped on all other servers." : "");
}

void member_plan_start(struct host_plan *p, const struct member_survey *v)
{
    if (v->k3s.drop_in != NULL)
        host_plan_add(p, STEP_CONFIGURE_K3S, "Point k3s at the cluster, in %s.", v->k3s.drop_in);
    else if (v->k3s.unused_drop_in != NULL)
        host_plan_add(p, STEP_UNCONFIGURE_K3S, "Remove %s, and all else that orlop has set up for a k3s server.",
                      v->k3s.unused_drop_in);
    host_plan_add_unlisted(p, STEP_COMMIT_MEMBER);
    if (!v->has_systemd)
        return;
    host_plan_add(p, STEP_START_ORLOP, "Start orlop on the ports 2379 and 2380, now and at every boot.");
    host_plan_add_unlisted(p, STEP_AWAIT_MEMBER);
    if (v->programs.awaits_turn)
        host_plan_add_unlisted(p, STEP_END_TURN);
    host_plan_add_unlisted(p, STEP_TEST_TARGETS_IN_SERVICE);
    if (v->k3s.has_unit)
        host_plan_add(p, STEP_START_K3S, "Start k3s.");
}
