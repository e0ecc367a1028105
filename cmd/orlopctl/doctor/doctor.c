#include "cmd/orlopctl/doctor/doctor.h"

#include <unistd.h>

#include "admin/managed/managed_dir.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/recover/old_disk.h"

enum { POLL_MS_MIN = 10, POLL_MS_MAX = 250 };

/* A result of the consistency check or the first backup is worth the wait only if nothing else is wrong. */
static bool may_change_soon(const struct doctor *d)
{
    const struct verdict v = rules_judge(&d->c->arena, &d->survey);

    if (v.has_problem[TOPIC_SPLIT]) /* members of different clusters prove no links to each other */
        return false;
    for (const struct verdict_finding *f = v.findings; f != NULL && v.level == LEVEL_UNKNOWN; f = f->next)
        if (f->condition.id == CONDITION_DATA_UNVERIFIED || f->condition.id == CONDITION_BACKUP_PENDING)
            return true;
    return v.awaits_proofs || v.awaits_kept;
}

/* A request for a report makes the member repeat its proofs. Only those count that began after doctor did, so doctor
 * asks again until each has succeeded or failed. */
static void await_proofs(struct doctor *d, int64_t began_ms)
{
    const int64_t until_ms = ctl_now_ms() + ctl_timeout_ms(d->c);

    for (unsigned pause_ms = POLL_MS_MIN; may_change_soon(d) && ctl_now_ms() < until_ms;
         pause_ms = pause_ms < POLL_MS_MAX ? 2 * pause_ms : pause_ms) {
        int64_t age_ms_max;

        usleep(pause_ms * 1000);
        age_ms_max = ctl_now_ms() - began_ms;
        DOCTOR_EACH(p, d)
            if (p->report != NULL && !probe_report_again(d->c, p))
                return;
        d->survey.cluster.members = probe_input(d->c, d->members, d->count).members;
        d->survey.cluster.proof_age_ms_max = age_ms_max;
    }
}

static void survey(struct doctor *d)
{
    int64_t began_ms;

    if (d->c->managed != NULL)
        d->first_activity = activity_read(&d->c->arena, d->c->managed->dir);
    doctor_find_members(d);
    began_ms = ctl_now_ms();
    DOCTOR_EACH(p, d)
        if (p->status != NULL)
            probe_report(d->c, p);
    d->survey.cluster = probe_input(d->c, d->members, d->count);
    /* A directory as the endpoint does not show whether its member is embedded. */
    if (d->local.place != NULL && d->survey.cluster.installation.kind == INSTALLED_EMBEDDED &&
        d->local.kind != INSTALLED_BY_CHART)
        d->survey.cluster.installation = d->local;
    d->survey.cluster.proof_age_ms_max = 1; /* earlier proofs have not written to the disk */
    doctor_survey_members(d);
    await_proofs(d, began_ms);
    doctor_survey_space(d);
    doctor_survey_host(d);
}

/* A server of `init` has no socket in its data directory, and notes its failures elsewhere. */
static void refuse_data_of_server(struct ctl *c, const char *endpoint)
{
    const struct old_disk d = old_disk_at(c, endpoint);

    if (d.root == NULL || d.data == NULL)
        return;
    if (strcmp(d.root, old_disk_at(c, local_path(c, "/")).root ?: "") == 0)
        ctl_fail(CTL_BAD_CONNECTION, "%s belongs to this host's server, so run this without --endpoints", endpoint);
    ctl_fail(CTL_BAD_CONNECTION,
             "%s belongs to a server that `orlopctl init` or `join` has set up. If that server is lost, run "
             "`orlopctl recover %s`, which first shows what to do. If it runs, pass its client URL",
             endpoint, shell_word(&c->arena, d.root));
}

void ctl_doctor(struct ctl *c)
{
    struct doctor d = {.c = c};
    struct verdict verdict;

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "doctor takes no arguments; select the cluster with --endpoints");
    if (line_given(&c->line, "catalogue")) {
        doctor_print_catalogue(c);
        return;
    }
    if (line_given(&c->line, "endpoints"))
        refuse_data_of_server(c, line_text(&c->line, "endpoints"));
    c->seeks_the_dead = true;
    survey(&d);
    verdict = rules_judge(&c->arena, &d.survey);
    if (doctor_print(&d, &verdict) > 0)
        ctl_end(c, CTL_ERROR);
}
