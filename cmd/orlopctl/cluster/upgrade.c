/* orlopctl upgrade: restarts this member with other programs, while the cluster can spare it. A repeated `init` or
 * `join` with other programs waits in the same way. */
#include "cmd/orlopctl/host/local.h"

#include <ctype.h>

#include "admin/health/report.h"
#include "admin/managed/settings_record.h"
#include "base/value.h"
#include "cmd/orlopctl/cluster/programs.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/k3s/k3s.h"

#define PREVIOUS_RELEASE "0.12.0"

struct upgrade {
    struct setup *s;
    const char *source; /* as in host/install.h */
};

static bool is_too_old(const char *release)
{
    return release != NULL && isdigit((unsigned char)*release) && strverscmp(release, PREVIOUS_RELEASE) < 0;
}

/* NULL: the member does not respond. */
static const char *release_of_member(struct setup *s, const struct managed_member *one)
{
    const struct http_request request = {.path = "/orlop/status", .body = "", .to_peer_url = true};
    struct report *report = arena_zalloc(&s->c->arena, sizeof *report);
    struct buf page = {0};
    bool has_report;

    members_authenticate(s->c, &s->m, true);
    has_report = http_send(s->c, one->peer_url, &request, &page, &(struct http_facts){0}) == NULL &&
                 report_decode(bytes_str((const char *)page.data), report);
    buf_deinit(&page);
    return has_report ? report->version : NULL;
}

/* The previous release ignores the shared retention, and would delete the restore points that are older than its own. */
static void require_own_retention(const struct managed *m)
{
    const char *shared = shared_get(&m->shared, SHARED_BACKUP_RETENTION);
    int64_t own_ns = BACKUP_RETENTION_DEFAULT_MS * INT64_C(1000000), shared_ns;

    (void)value_parse_period(variables_get(&m->settings, "ETCD_BACKUP_RETENTION"), &own_ns);
    if (value_parse_period(shared, &shared_ns) == NULL && shared_ns > own_ns)
        ctl_fail(CTL_ERROR,
                 "nothing was changed, because orlop " PREVIOUS_RELEASE " ignores the cluster's backup retention, and "
                 "would delete restore points. First set ETCD_BACKUP_RETENTION=%s in %s",
                 shared, managed_path(m, "member.env"));
}

/* Only consecutive releases work in one cluster, and only the previous release reads this one's data. */
static void refuse_old_releases(struct setup *s, const char *next_release)
{
    if (is_too_old(next_release))
        ctl_fail(CTL_ERROR,
                 "nothing was changed, because orlop %s could misread this member's data. You can go back only to "
                 "%s",
                 next_release, PREVIOUS_RELEASE);
    if (next_release != NULL && strcmp(next_release, PREVIOUS_RELEASE) == 0) {
        require_own_retention(&s->m);
        return;
    }
    MEMBERS_EACH(one, &s->m) {
        const char *release = strcmp(one->name, s->m.name) == 0 ? NULL : release_of_member(s, one);

        if (is_too_old(release))
            ctl_fail(CTL_ERROR,
                     "nothing was changed, because the member %s runs orlop %s, which cannot work beside this release. "
                     "Upgrade every server through each release up to %s first, or stop orlop on all servers, and "
                     "then upgrade each",
                     one->name, release, PREVIOUS_RELEASE);
    }
}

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
    refuse_old_releases(u.s, survey.programs.install.next_release);
    plan = upgrade_plan(&c->arena, &survey);
    printf("Upgrading the member %s:\n", u.s->m.name);
    setup_run(u.s, &plan, run_step, &u);
    puts(survey.orlop_runs ? "The member serves with these programs."
                           : "The member is stopped, and will start with these programs.");
}
