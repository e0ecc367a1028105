#include "client/ctl/undo/coverage.h"

#include <inttypes.h>
#include <unistd.h>

#include "client/ctl/commands.h"
#include "client/ctl/undo/past.h"

enum { PAUSE_S_MAX = 4 }; /* pauses of 1 to 4 s: ten seconds, where a healthy backup is two behind */

struct range_end {
    uint64_t history; /* 0: there is no range */
    int64_t revision;
    const char *time; /* in UTC, so it sorts as text */
};

struct listing {
    struct range_end selected; /* the newest of the ranges that the flags select */
    bool current;              /* a range of the endpoints' cluster reaches its revision */
    bool foreign;              /* the flags select another cluster or history */
    const char *others;        /* " ID ID": the clusters that they do not select */
};

/* 0: none. An invalid one is left to orloputl. */
static uint64_t id_of(const char *text)
{
    uint64_t id;

    return text != NULL && line_read_id(text, &id) ? id : 0;
}

static struct range_end end_of(struct ctl *c, const struct past_lines *l)
{
    const char *time = json_as_text(json_get(l->line, "to"));

    return (struct range_end){.history = id_of(json_as_text(json_get(l->line, "history"))),
                              .revision = past_lines_int(l, "toRevision"),
                              .time = ctl_text(c, "%s", time == NULL ? "" : time)};
}

static void keep_newer(struct range_end *kept, struct range_end other)
{
    if (strcmp(other.time, kept->time) >= 0)
        *kept = other;
}

static struct listing list_ranges(struct ctl *c, int64_t wanted)
{
    const uint64_t own = past_cluster_id(c), history = id_of(line_text(&c->line, "history"));
    const uint64_t cluster = line_given(&c->line, "cluster") ? id_of(line_text(&c->line, "cluster")) : own;
    struct listing all = {.selected.time = "", .others = "", .foreign = cluster != own};
    struct range_end named = {.time = ""};
    struct past_lines l;
    int64_t now;

    past_lines_open(&l, c, "list", (const char *[]){"--write-out=json", NULL});
    now = ctl_revision_now(c);
    while (past_lines_next(&l)) {
        const uint64_t id = id_of(json_as_text(json_get(l.line, "cluster")));
        const char *word = ctl_text(c, " %" PRIx64, id);
        const struct range_end end = end_of(c, &l);

        all.current |= id == own && end.revision >= wanted && end.revision <= now;
        if (end.history == history)
            keep_newer(&named, end);
        if (id == cluster)
            keep_newer(&all.selected, end);
        else if (strstr(all.others, word) == NULL)
            all.others = ctl_text(c, "%s%s", all.others, word);
    }
    past_lines_close(&l);
    if (named.history != 0 && named.history != all.selected.history) {
        all.selected = named;
        all.foreign = true;
    }
    return all;
}

static const char *others_text(struct ctl *c, const struct listing *all)
{
    return *all->others == '\0' ? ""
                                : ctl_text(c,
                                           ". The target has backups of other clusters, such as one that this cluster "
                                           "was restored from; --cluster selects one of:%s",
                                           all->others);
}

const char *coverage_require(struct ctl *c)
{
    const char *target = line_text(&c->line, "backup-target");
    const int64_t wanted = ctl_revision_now(c);
    struct listing all = list_ranges(c, wanted);

    if (all.selected.history == 0)
        ctl_fail(CTL_ERROR, "nothing was changed: %s has no complete backup of %s cluster; check --backup-target%s",
                 target, all.foreign ? "that" : "this", others_text(c, &all));
    for (unsigned pause_s = 1; pause_s <= PAUSE_S_MAX && !all.current && !all.foreign; pause_s++) {
        if (pause_s == 1)
            fprintf(stderr, "Waiting for the backup to reach revision %" PRId64 ".\n", wanted);
        sleep(pause_s);
        all = list_ranges(c, wanted);
    }
    if (all.foreign)
        fprintf(stderr,
                "This backup is of another cluster or history. It ends at revision %" PRId64
                ", %s, so it has no later deletion.\n",
                all.selected.revision, all.selected.time);
    else if (!all.current)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup in %s ends at revision %" PRId64
                 ", %s, but the cluster is at revision %" PRId64
                 ", so the backup may lack the last deletion. Check that the backup runs, or choose a state with --rev "
                 "or --time; `orloputl backup log` lists the changes",
                 target, all.selected.revision, all.selected.time, wanted);
    return others_text(c, &all);
}
