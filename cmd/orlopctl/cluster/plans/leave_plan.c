/* The steps of `orlopctl leave` and `uninstall`. */
#include "cmd/orlopctl/cluster/plans/plans.h"

#include <assert.h>

/* These need the running member, so they come first. */
static void plan_in_cluster(struct host_plan *p, const struct leave_survey *v)
{
    if (v->withdraws)
        host_plan_add(p, STEP_WITHDRAW, "Withdraw from the migration.");
    if (v->hand_back_dir != NULL)
        host_plan_add(p, STEP_STAGE_SNAPSHOT,
                      "Check that k3s is stopped on all servers, and write today's data for etcd %s to %s.",
                      v->etcd_version, v->hand_back_dir);
    if (v->removed != NULL)
        host_plan_add(p, STEP_REMOVE_MEMBER, "Remove %s from the cluster, which then has %zu member%s.", v->removed,
                      v->remaining, v->remaining == 1 ? "" : "s");
    if (v->absent != NULL)
        host_plan_add(p, STEP_FORGET_ABSENT, "Stop waiting for %s, which has not rejoined since the restore.",
                      v->absent);
}

static void plan_on_host(struct host_plan *p, const struct leave_survey *v)
{
    if (v->fits_keys)
        host_plan_add(p, STEP_FIT_KEYS,
                      "Read the old datastore. If k3s's token or keys have changed since, keep today's aside.");
    if (v->has_k3s_unit && v->rolls_back)
        host_plan_add(p, STEP_STOP_K3S, "Stop k3s.");
    else if (v->has_k3s_unit)
        host_plan_add(p, STEP_DISABLE_K3S, "Stop and disable k3s.");
    if (v->has_systemd)
        host_plan_add(p, STEP_DISABLE_ORLOP, "Stop and disable orlop.");
    if (v->rolls_back)
        host_plan_add(p, STEP_RETURN_DATASTORE, "Return k3s to its own datastore.%s",
                      v->withdraws ? "" : " It lacks EVERYTHING written since the migration.");
    if (v->has_only_agent)
        host_plan_add(p, STEP_FREE_AGENT, "Remove orlop's settings for a k3s server, which the agent here reads too.");
    if (v->has_systemd || v->hand_back_dir == NULL) /* otherwise the member still runs */
        host_plan_add(p, STEP_SET_FILES_ASIDE,
                      "Move the member's data and keys aside. Delete them before the host leaves your hands.");
    if (v->hand_back_dir != NULL)
        host_plan_add(p, STEP_STAGE_INSTRUCTIONS, "Remove orlop from k3s's settings, and print the remaining steps.");
}

static struct host_plan plan_departure(struct arena *a, const struct leave_survey *v)
{
    struct host_plan p = {.arena = a};

    assert(v->has_systemd || !v->has_k3s_unit);
    assert(v->rolls_back ? v->hand_back_dir == NULL : !v->withdraws);
    plan_in_cluster(&p, v);
    if (v->who == LEAVE_THIS_HOST)
        plan_on_host(&p, v);
    if (v->rolls_back && v->has_k3s_unit)
        host_plan_add(&p, STEP_ENABLE_K3S, "Enable and start k3s, without waiting for it.");
    return p;
}

struct host_plan leave_plan(struct arena *a, const struct leave_survey *v)
{
    struct host_plan p = plan_departure(a, v);

    if (v->who != LEAVE_OTHER_HOST)
        host_plan_add_unlisted(&p, STEP_COMMIT_DEPARTURE);
    return p;
}

struct host_plan uninstall_plan(struct arena *a, const struct uninstall_survey *v)
{
    struct host_plan p = plan_departure(a, &v->leave);

    assert(v->leave.who != LEAVE_OTHER_HOST);
    if (v->leave.who == LEAVE_NOBODY && (v->has_packages || v->loose_dir != NULL))
        host_plan_add(&p, STEP_DISABLE_ORLOP, "Stop and disable orlop.");
    if (v->loose_dir != NULL)
        host_plan_add(&p, STEP_REMOVE_PROGRAMS, "Remove orlop.service, and the programs in %s.", v->loose_dir);
    host_plan_add_unlisted(&p, STEP_COMMIT_DEPARTURE);
    if (v->has_packages) /* outside the commit: a locked dpkg must not hold up k3s */
        host_plan_add(&p, STEP_REMOVE_PACKAGES, "Remove the packages orlop-server and orlop-client.");
    return p;
}
