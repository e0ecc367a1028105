#include "cmd/orlopctl/past/coverage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/encoding/printable.h"
#include "base/history_id.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/past/backup_flags.h"
#include "cmd/orlopctl/past/lines.h"

enum { UPLOAD_S = 8 }; /* the wait beyond --backup-delay */

struct range_end {
    uint64_t history; /* 0: there is no range */
    int64_t revision;
    const char *time; /* in UTC, so it sorts as text */
};

/* How far the ranges of the endpoints' cluster go, compared with its revision. */
enum reach {
    BEHIND,
    BASE_ONLY, /* a base backup has that revision, but the changes before it may still be on their way */
    CURRENT,
};

struct history { /* of the endpoints' cluster ID */
    struct range_end end;
    int64_t first_revision;
    enum reach reach;
};

struct listing {
    struct range_end selected; /* the newest of the ranges that the flags select */
    bool foreign;              /* the flags select another cluster or history */
    const char *others;        /* " ID ID": the clusters that they do not select */
    int64_t first_revision;
    enum reach reach;
    bool has_several;   /* histories of the endpoints' cluster ID */
    struct history own; /* the one that the endpoints write; zero: it is not known */
};

/* 0: none. An invalid one is left to orloputl. */
static uint64_t id_of(const char *text)
{
    uint64_t id;

    return text != NULL && line_read_id(text, &id) ? id : 0;
}

static struct range_end end_of(struct ctl *c, struct past_lines *l)
{
    const char *time = past_lines_text(l, "to");

    return (struct range_end){.history = id_of(past_lines_text(l, "history")),
                              .revision = past_lines_int(l, "toRevision"),
                              .time = ctl_text(c, "%s", time == NULL ? "" : time)};
}

static void keep_newer(struct range_end *kept, struct range_end other)
{
    if (strcmp(other.time, kept->time) >= 0)
        *kept = other;
}

/* The ranges of a history are listed together, oldest first. */
static void add_range(struct buf *histories, struct range_end end, int64_t from, int64_t wanted)
{
    struct history *last =
        histories->len == 0 ? NULL : (struct history *)(void *)(histories->data + histories->len) - 1;

    if (last == NULL || last->end.history != end.history) {
        buf_append(histories, &(struct history){end, from, end.revision >= wanted ? CURRENT : BEHIND}, sizeof *last);
        return;
    }
    last->end = end;
    if (last->reach != CURRENT && end.revision >= wanted)
        last->reach = from == end.revision ? BASE_ONLY : CURRENT;
}

/* 0: it is no time. */
static uint64_t unix_ms_of(const char *time)
{
    uint64_t at_ms;
    char why[256];

    return moment_parse(time, clock_unix_ms(), &at_ms, why, sizeof why) == OK ? at_ms : 0;
}

/* Whether it had ended when another one began that may be the cluster's. */
static bool is_abandoned(const struct history *h, const struct history *all, size_t count, int64_t now)
{
    for (const struct history *other = all; other < all + count; other++)
        if (other->end.history > h->end.history && other->end.revision <= now &&
            history_id_start_ms(other->end.history) >= unix_ms_of(h->end.time))
            return true;
    return false;
}

static void find_own(const struct buf *histories, int64_t now, struct listing *out)
{
    const struct history *all = (const void *)histories->data;
    const size_t count = histories->len / sizeof *all;
    size_t found = 0;

    out->has_several = count > 1;
    for (size_t i = 0; i < count; i++) {
        if (all[i].reach == BEHIND || all[i].end.revision > now || is_abandoned(&all[i], all, count, now))
            continue;
        out->own = found++ == 0 ? all[i] : (struct history){0};
        if (all[i].reach > out->reach)
            out->reach = all[i].reach;
    }
}

static struct listing list_ranges(struct ctl *c, int64_t wanted)
{
    const uint64_t own = past_cluster_id(c), history = id_of(line_text(&c->line, "backup-history"));
    const uint64_t cluster = line_given(&c->line, "cluster") ? id_of(line_text(&c->line, "cluster")) : own;
    struct listing all = {.selected.time = "", .others = "", .foreign = cluster != own, .first_revision = INT64_MAX};
    struct range_end named = {.time = ""};
    struct past_lines l;
    struct buf histories = {0};
    int64_t now;

    past_lines_open(&l, c, "list", 0, (const char *[]){"--write-out=json", NULL});
    now = ctl_revision_now(c);
    while (past_lines_next(&l)) {
        const uint64_t id = id_of(past_lines_text(&l, "cluster"));
        const char *word = ctl_text(c, " %" PRIx64, id);
        const struct range_end end = end_of(c, &l);
        const int64_t from = past_lines_int(&l, "fromRevision");

        if (id == own)
            add_range(&histories, end, from, wanted);
        if ((id == cluster || history != 0) && from < all.first_revision)
            all.first_revision = from;
        if (end.history == history)
            keep_newer(&named, end);
        if (id == cluster)
            keep_newer(&all.selected, end);
        else if (strstr(all.others, word) == NULL)
            all.others = ctl_text(c, "%s%s", all.others, word);
    }
    past_lines_close(&l);
    find_own(&histories, now, &all);
    buf_deinit(&histories);
    all.foreign |= all.reach == BEHIND && line_given(&c->line, "bucket-as-of");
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

static struct listing await_revision(struct ctl *c, int64_t wanted)
{
    const unsigned long wait_s = read_delay_s(c) + UPLOAD_S;
    unsigned pause_s = 0, waited_s = 0;
    struct listing all;

    printable_fprintf(stderr, "Waiting for the backup to reach revision %" PRId64 ".\n", wanted);
    do {
        sleep(++pause_s);
        waited_s += pause_s;
        all = list_ranges(c, wanted);
    } while (waited_s < wait_s && all.reach != CURRENT && !all.foreign);
    return all;
}

struct coverage coverage_require(struct ctl *c)
{
    const char *target = line_text(&c->line, "backup-target");
    const int64_t wanted = ctl_revision_now(c);
    struct listing all = list_ranges(c, wanted);

    if (all.selected.history == 0 && !all.foreign && c->managed != NULL) /* its first base backup may be under way */
        all = await_revision(c, wanted);
    if (all.selected.history == 0)
        ctl_fail(CTL_ERROR, "nothing was changed: %s has no complete backup of %s cluster; check --backup-target%s",
                 target, all.foreign ? "that" : "this", others_text(c, &all));
    if (all.reach != CURRENT && !all.foreign)
        all = await_revision(c, wanted);
    if (all.foreign)
        printable_fprintf(stderr,
                          "This backup is of another cluster or history. It ends at revision %" PRId64
                          ", %s, so it has no later deletion.\n",
                          all.selected.revision, all.selected.time);
    else if (all.reach == BEHIND)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup in %s ends at revision %" PRId64
                 ", %s, but the cluster is at revision %" PRId64
                 ", so the backup may lack the last deletion. Check that the backup runs, or choose a state with --rev "
                 "or --time; `orloputl backup log` lists the changes",
                 target, all.selected.revision, all.selected.time, wanted);
    return (struct coverage){others_text(c, &all), all.first_revision,
                             all.has_several && !backup_flags_name_other_data(c) ? all.own.end.history : 0};
}

uint64_t coverage_history_of(struct ctl *c, int64_t revision, const char *time)
{
    const int64_t wanted = ctl_revision_now(c);
    struct listing all;
    bool is_on_its_way;

    if (backup_flags_name_other_data(c))
        return 0;
    all = list_ranges(c, wanted);
    is_on_its_way = all.selected.history != 0 && revision > all.selected.revision && revision <= wanted;
    if (all.reach == BEHIND && (all.has_several || is_on_its_way))
        all = await_revision(c, wanted);
    if (!all.has_several)
        return 0;
    if (time != NULL) /* an earlier time may be one at which the cluster had another history */
        return strcmp(time, "now") == 0 || unix_ms_of(time) >= history_id_start_ms(all.own.end.history)
                   ? all.own.end.history
                   : 0;
    if (all.own.end.history == 0 && revision > all.selected.revision)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the newest history in %s ends at revision %" PRId64
                 ", and another one may have used revision %" PRId64
                 " for other writes. Check that the backup runs, or pass --backup-history with an ID from "
                 "`orloputl backup list -w table`",
                 line_text(&c->line, "backup-target"), all.selected.revision, revision);
    return revision >= all.own.first_revision ? all.own.end.history : 0;
}

bool coverage_has_cluster(struct ctl *c)
{
    return list_ranges(c, 0).selected.history != 0;
}

void coverage_await(struct ctl *c)
{
    const int64_t wanted = ctl_revision_now(c);

    if (list_ranges(c, wanted).reach != CURRENT)
        (void)await_revision(c, wanted);
}
