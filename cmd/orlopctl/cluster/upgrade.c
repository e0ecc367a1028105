/* orlopctl upgrade: restarts this member with other programs, while the cluster can spare it. A repeated `init` or
 * `join` with other programs waits in the same way. */
#include "cmd/orlopctl/host/local.h"

#include "cmd/orlopctl/cluster/programs.h"
#include "cmd/orlopctl/cluster/releases.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/k3s/k3s.h"

struct upgrade {
    struct setup *s;
    const char *source; /* as in host/install.h */
};

static void update_files(struct setup *s)
{
    service_configure(s);
    if (local_exists(K3S_UNIT_DROP_IN))
        k3s_configure_unit(s);
    if (host_is_active(s->c, "orlop"))
        host_will_start(&s->changes, "orlop", s->needs_restart);
    host_commit(&s->changes);
}

static void await_member(struct setup *s)
{
    const char *why = service_await(s);

    if (why != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
}

static void run_step(void *ctx, int step)
{
    const struct upgrade *u = ctx;

    switch (step) {
    case STEP_COMMIT_UPGRADE:
        update_files(u->s);
        break;
    case STEP_AWAIT_UPGRADE:
        await_member(u->s);
        break;
    default:
        programs_run_step(u->s, u->source, step);
    }
}

void ctl_upgrade(struct ctl *c)
{
    struct upgrade u = {.source = c->line.arg_count == 1 ? c->line.args[0] : NULL};
    struct upgrade_survey survey;
    struct host_plan plan;

    local_expect_arguments(c, 0, 1);
    if (line_given(&c->line, "root"))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "upgrade needs systemd. With --root, restart one member at a time with the new programs, and "
                 "run `orlopctl endpoint health --wait 5m` after each");
    u.s = setup_begin(c, SETUP_THIS_RELEASE);
    u.s->m = *local_load(c);
    if (install_is_hidden_by_packages(c, u.source))
        ctl_fail(CTL_ERROR,
                 "this host has orlop's packages; install other packages, or run `/usr/bin/orlopctl upgrade`");
    survey.orlop_runs = host_is_active(c, "orlop");
    survey.programs.install = install_survey(u.s, u.source);
    survey.programs.awaits_turn = survey.programs.install.restarts && !line_has(&c->line, "force");
    releases_refuse_old(u.s, survey.programs.install.next_release);
    plan = upgrade_plan(&c->arena, &survey);
    printf("Upgrading the member %s:\n", u.s->m.name);
    setup_run(u.s, &plan, run_step, &u);
    puts(survey.orlop_runs ? "The member serves with these programs."
                           : "The member is stopped, and will start with these programs.");
}
