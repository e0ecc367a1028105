/* Rebuilds this host's damaged member from its files, with orloputl. */
#include "cmd/orlopctl/recover/recover.h"

#include "cmd/orlopctl/host/host.h"

static const char *control_service(struct ctl *c, const char *const *words)
{
    struct subprocess p = {.words = words};

    return subprocess_run(&c->arena, &p) ? NULL : p.error;
}

/* The lock of the data directory keeps out a service that fails at every start. */
void rebuild_own_member(struct ctl *c, const struct survey *s)
{
    const struct log_end *end = &s->ranking.best->report.end;
    const Orloputl__Request q = {.operation = ORLOPUTL__OPERATION__RECOVER,
                                 .dir = &(Orloputl__Dir){.data_dir = s->host->data_dir, .wal_dir = s->host->wal_dir},
                                 .planned_end = &(Orloputl__LogEnd){.term = end->term, .index = end->index}};
    const bool has_service = !line_given(&c->line, "root"), runs = survey_own_peer(s)->state != PEER_DOWN;
    struct orloputl u = {.arena = &c->arena};
    const char *why;

    host_outlive_terminal();
    if (has_service && runs && (why = control_service(c, WORDS("systemctl", "stop", "orlop"))) != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot stop orlop: %s. Stop it, and run this again", why);
    if (call_for(&u, q, NULL) != ORLOPUTL_OK) {
        if (has_service && runs)
            (void)control_service(c, WORDS("systemctl", "start", "--no-block", "orlop"));
        ctl_fail(CTL_ERROR, "%s", u.message);
    }
    puts(u.out);
    fflush(stdout);
    if (has_service && (why = control_service(c, WORDS("systemctl", "restart", "orlop"))) != NULL)
        ctl_fail(CTL_ERROR, "the data is recovered, but orlop did not start: %s. Run `orlopctl doctor`", why);
    if (has_service)
        puts("Started orlop. The member serves again.");
    if (s->peer_count > 1)
        plan_print_next_steps(s, true);
}
