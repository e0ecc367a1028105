#include "cmd/orlopctl/past/coverage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/encoding/printable.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/http.h"

enum { UPLOAD_S = 8 }; /* the wait beyond --backup-delay */

/* Its history is 0 if the backup is behind the cluster. That is also so if it ends at a revision that the cluster has not
 * reached after the listing, because it is then of another history. */
static Orloputl__Coverage list_ranges(struct past *p, int64_t wanted)
{
    struct ctl *c = p->c;
    const Orloputl__Request q = {.operation = ORLOPUTL__OPERATION__COVER, .backup = point_source(c, &p->source)};
    Orloputl__Coverage all;
    struct results r;
    int64_t now;

    q.backup->cluster = line_given(&c->line, "cluster") ? line_text(&c->line, "cluster") : NULL;
    q.backup->running->revision = wanted;
    past_call(p, q, &r);
    all = *results_next(&r)->coverage;
    all.others = ctl_text(c, "%s", all.others);
    all.last_time = ctl_text(c, "%s", all.last_time);
    results_close(&r);
    now = ctl_revision_now(c);
    all.history = all.revision > now ? 0 : all.history;
    all.rival_revision = all.rival_revision > now ? 0 : all.rival_revision;
    all.is_foreign |= all.history == 0 && line_given(&c->line, "bucket-as-of");
    return all;
}

static bool is_current(const Orloputl__Coverage *all)
{
    return all->history != 0 && !all->is_base_only;
}

static void take_history(struct past *p, const Orloputl__Coverage *all)
{
    if (!all->has_several || all->rival_revision != 0 || backup_flags_name_other_data(p->c))
        return;
    p->source.running.history = all->history;
    p->source.running.first_revision = all->history_first_revision;
}

static const char *others_text(struct ctl *c, const Orloputl__Coverage *all)
{
    return *all->others == '\0' ? ""
                                : ctl_text(c,
                                           ". The target has backups of other clusters, such as one that this cluster "
                                           "was restored from; --cluster selects one of:%s",
                                           all->others);
}

/* 0: no endpoint tells. */
static unsigned long read_delay_s(struct ctl *c)
{
    static const char name[] = "\norlop_backup_delay_seconds ";
    unsigned long delay_s = 0;

    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL && delay_s == 0; endpoint++) {
        struct buf page = {0};
        const char *line =
            http_get(c, *endpoint, "/metrics", &page) == NULL ? strstr((const char *)page.data, name) : NULL;

        delay_s = line == NULL ? 0 : strtoul(line + strlen(name), NULL, 10);
        buf_deinit(&page);
    }
    return delay_s;
}

static Orloputl__Coverage await_revision(struct past *p, int64_t wanted)
{
    const unsigned long wait_s = read_delay_s(p->c) + UPLOAD_S;
    unsigned pause_s = 0, waited_s = 0;
    Orloputl__Coverage all;

    printable_fprintf(stderr, "Waiting for the backup to reach revision %" PRId64 ".\n", wanted);
    do {
        sleep(++pause_s);
        waited_s += pause_s;
        all = list_ranges(p, wanted);
    } while (waited_s < wait_s && !is_current(&all) && !all.is_foreign);
    return all;
}

struct coverage coverage_require(struct past *p)
{
    struct ctl *c = p->c;
    const char *target = p->source.place;
    const int64_t wanted = ctl_revision_now(c);
    Orloputl__Coverage all = list_ranges(p, wanted);

    if (all.last_revision == 0 && !all.is_foreign && c->managed != NULL) /* its first base backup may be under way */
        all = await_revision(p, wanted);
    if (all.last_revision == 0)
        ctl_fail(CTL_ERROR, "nothing was changed: %s has no complete backup of %s cluster; check --backup-target%s",
                 target, all.is_foreign ? "that" : "this", others_text(c, &all));
    if (!is_current(&all) && !all.is_foreign)
        all = await_revision(p, wanted);
    if (all.is_foreign)
        printable_fprintf(stderr,
                          "This backup is of another cluster or history. It ends at revision %" PRId64
                          ", %s, so it has no later deletion.\n",
                          all.last_revision, all.last_time);
    else if (all.history == 0)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup in %s ends at revision %" PRId64
                 ", %s, but the cluster is at revision %" PRId64
                 ", so the backup may lack the last deletion. Check that the backup runs, or choose a state with --rev "
                 "or --time; `orloputl backup log` lists the changes",
                 target, all.last_revision, all.last_time, wanted);
    take_history(p, &all);
    return (struct coverage){others_text(c, &all), all.first_revision};
}

void coverage_find_history(struct past *p)
{
    const int64_t wanted = ctl_revision_now(p->c), revision = p->time == NULL ? p->revision : 0;
    Orloputl__Coverage all;

    if (backup_flags_name_other_data(p->c))
        return;
    all = list_ranges(p, wanted);
    /* A cluster that was just restored has uploaded nothing yet. */
    if (all.history == 0 && (all.has_several || (all.last_revision == 0 && *all.others != '\0') ||
                             (all.last_revision != 0 && revision > all.last_revision && revision <= wanted)))
        all = await_revision(p, wanted);
    take_history(p, &all);
    if (all.has_several && p->source.running.history == 0 && revision > all.last_revision)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the newest history in %s ends at revision %" PRId64
                 ", and another one may have used revision %" PRId64
                 " for other writes. Check that the backup runs, or pass --backup-history with an ID from "
                 "`orloputl backup list -w table`",
                 p->source.place, all.last_revision, revision);
}

bool coverage_is_current(struct past *p)
{
    const Orloputl__Coverage all = list_ranges(p, ctl_revision_now(p->c));

    take_history(p, &all);
    return all.history != 0;
}

int64_t coverage_first_revision(struct past *p)
{
    const Orloputl__Coverage all = list_ranges(p, 0);

    return all.last_revision == 0 ? 0 : all.first_revision;
}

void coverage_await(struct past *p)
{
    const int64_t wanted = ctl_revision_now(p->c);
    const Orloputl__Coverage all = list_ranges(p, wanted);

    if (!is_current(&all))
        (void)await_revision(p, wanted);
}
