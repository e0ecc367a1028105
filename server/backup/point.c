#include "server/backup/point.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/backup/fetch.h"
#include "server/backup/interval.h"
#include "server/backup/writer.h"

enum {
    TIGHT_MS = BACKUP_QUIET_MARK_MS + 15000,
    SKEW_MS = 2000, /* the clocks of two leaders may differ by this much without counting as a step */
};

struct crossing {
    struct backup_mark before, after; /* after.index UINT64_MAX: the end of the log */
    bool exact;                       /* `before` is a mark, not the name of a log that could not be read */
    bool set_back;                    /* an earlier mark has a later time */
    bool undone;                      /* a later mark has an earlier time */
    bool jumps;      /* a stamp says, or a backward step suggests, that the clock jumped forward between the two */
    bool one_writer; /* made both marks */
    struct backup_interval interval;
};

struct scan {
    uint64_t unix_ms;
    struct backup_mark last; /* unix_ms 0: none yet */
    bool last_exact;
    uint64_t writer, last_writer;    /* of the log that is being read, and of `last` */
    struct backup_interval interval; /* since `last` */
    uint64_t first_ms, highest_ms;
    struct crossing tight, loose; /* the first of each */
    size_t tight_count, loose_count;
    bool stepped;
    bool skipped; /* a forward step since `last` passed over the time */
};

struct history_log {
    const struct backup_object *object;
    uint64_t reach;
    bool wanted;
};

/* --- crossings ---------------------------------------------------------------------------------------------------- */

static void add_crossing(struct scan *s, const struct backup_mark *after, bool tight)
{
    const bool set_back = s->last.unix_ms + SKEW_MS < s->highest_ms;
    const struct crossing c = {.before = s->last,
                               .after = *after,
                               .exact = s->last_exact,
                               .set_back = set_back,
                               .jumps = s->skipped || (set_back && s->highest_ms <= after->unix_ms),
                               .one_writer = s->writer == s->last_writer,
                               .interval = s->interval};

    if (tight && s->tight_count == 0)
        s->tight = c;
    if (!tight && s->loose_count++ == 0)
        s->loose = c;
    if (tight && (s->tight_count == 0 || (s->tight.undone && s->tight.before.revision != c.before.revision)))
        s->tight_count++;
}

static void add_step_back(struct scan *s, uint64_t step_ms)
{
    struct crossing *const found[] = {&s->tight, &s->loose};

    for (size_t i = 0; i < ARRAY_LEN(found) && step_ms > SKEW_MS; i++) {
        const uint64_t length_ms = found[i]->after.unix_ms - found[i]->before.unix_ms;

        found[i]->jumps = found[i]->jumps || (length_ms > SKEW_MS && step_ms <= length_ms + SKEW_MS);
    }
}

/* The clock went from `from_ms` to `to_ms`. A stamp records that up to a second late, so a mark may come first. */
static void add_step_forward(struct scan *s, int64_t from_ms, int64_t to_ms)
{
    struct crossing *const found[] = {&s->tight, &s->loose};

    if ((int64_t)s->unix_ms <= from_ms || (int64_t)s->unix_ms >= to_ms)
        return;
    s->skipped = s->skipped || (int64_t)s->last.unix_ms <= from_ms + SKEW_MS;
    for (size_t i = 0; i < ARRAY_LEN(found); i++)
        if (found[i]->after.unix_ms == s->last.unix_ms && (int64_t)found[i]->before.unix_ms <= from_ms + SKEW_MS)
            found[i]->jumps = true;
}

static void add_entry(struct scan *s, const struct raft_log_entry *e)
{
    const int64_t step_ms = backup_interval_add(&s->interval, e, s->unix_ms);

    if (step_ms < 0)
        add_step_back(s, (uint64_t)-step_ms);
    else if (step_ms > 0)
        add_step_forward(s, (int64_t)s->interval.stamp_ms - step_ms, (int64_t)s->interval.stamp_ms);
}

static void add_mark(struct scan *s, const struct backup_mark *m, bool exact)
{
    if (s->last.unix_ms == 0)
        s->first_ms = m->unix_ms;
    if (m->unix_ms < s->last.unix_ms)
        add_step_back(s, s->last.unix_ms - m->unix_ms);
    s->stepped = s->stepped || m->unix_ms + SKEW_MS < s->last.unix_ms;
    s->tight.undone = s->tight.undone || m->unix_ms + SKEW_MS < s->tight.after.unix_ms;
    s->loose.undone = s->loose.undone || m->unix_ms + SKEW_MS < s->loose.after.unix_ms;
    if (s->last.unix_ms != 0 && s->last.unix_ms <= s->unix_ms && s->unix_ms < m->unix_ms)
        add_crossing(s, m, m->unix_ms - s->last.unix_ms <= TIGHT_MS);
    s->highest_ms = m->unix_ms > s->highest_ms ? m->unix_ms : s->highest_ms;
    s->last = *m;
    s->skipped = false;
    s->last_exact = exact;
    s->last_writer = s->writer;
    backup_interval_begin(&s->interval, m);
}

/* --- which logs are read ------------------------------------------------------------------------------------------ */

static size_t list_logs(const struct backup_catalog *c, const struct backup_history *h, uint64_t cluster,
                        struct history_log *out)
{
    size_t count = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        const uint64_t reach = o->cluster == cluster && o->kind == BACKUP_LOG ? backup_history_reach(h, o) : 0;

        if (reach != 0 && o->first - 1 <= reach)
            out[count++] = (struct history_log){o, reach, o->last > reach};
    }
    return count;
}

/* A name has the time of the last mark so far. The search reads the segments in which the time may be crossed, their neighbours,
 * those in which the clock went back, and the first of each later writer, whose clock may differ. A step back does not
 * show in the name of the first log, which has no predecessor, and may not in that of a writer's last one. */
static void choose_logs(struct history_log *logs, size_t count, uint64_t unix_ms)
{
    for (size_t i = 0; i <= count; i++) {
        const uint64_t from_ms = i == 0 ? 0 : logs[i - 1].object->unix_ms;
        const uint64_t to_ms = i == count ? UINT64_MAX : logs[i].object->unix_ms;

        if (to_ms < from_ms || (i < count && from_ms > unix_ms && logs[i].object->writer != logs[i - 1].object->writer))
            logs[i].wanted = true;
        if (i < count && from_ms <= unix_ms &&
            (i == 0 || (i + 1 < count && logs[i].object->writer != logs[i + 1].object->writer)))
            logs[i].wanted = true;
        if (from_ms > unix_ms || to_ms <= unix_ms)
            continue;
        for (size_t k = i; k < count && k <= i + 1; k++)
            logs[k].wanted = true;
        for (size_t k = i; k > 0 && logs[k - 1].object->unix_ms == from_ms; k--)
            logs[k - 1].wanted = true;
    }
}

static err_t scan_marks(struct scan *s, struct backup_target *t, struct backup_log_reader *reader,
                        const struct history_log *log)
{
    struct backup_log_item item;
    struct bytes rest;
    err_t err = backup_fetch_log(t, log->object, reader, &rest);

    while (err == OK && (err = backup_log_next(&rest, &item)) == OK) {
        if (item.is_mark && item.mark.index <= log->reach && item.mark.unix_ms != 0)
            add_mark(s, &item.mark, true);
        else if (!item.is_mark && !item.is_setting && item.entry.index <= log->reach)
            add_entry(s, &item.entry);
    }
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A segment that is corrupt or cannot be decrypted is judged by its name, because the restore may not need it.
 * `report` then names the segment. */
static err_t scan_logs(struct scan *s, struct backup_target *t, struct backup_log_reader *reader,
                       const struct history_log *logs, size_t count, char *report, size_t report_size)
{
    for (size_t i = 0; i < count; i++) {
        const struct backup_object *o = logs[i].object;
        bool crosses;
        err_t err;

        s->writer = o->writer;
        err = logs[i].wanted ? scan_marks(s, t, reader, &logs[i]) : OK;
        crosses = s->last.unix_ms <= s->unix_ms && s->unix_ms < o->unix_ms;
        if (err != OK)
            snprintf(report, report_size, "%s", backup_target_why(t, err));
        if (err != OK && ((err != ERR_CORRUPT && err != ERR_CONFIG) || crosses))
            return err;
        if ((!logs[i].wanted || err != OK) && o->unix_ms != s->last.unix_ms && o->unix_ms != 0)
            add_mark(s, &(struct backup_mark){o->unix_ms, o->last, (int64_t)o->revision}, false);
    }
    return OK;
}

/* --- the verdict -------------------------------------------------------------------------------------------------- */

/* NULL: none can be trusted. */
static const struct crossing *trusted_crossing(const struct scan *s, uint64_t now_unix_ms)
{
    const struct crossing *loose = &s->loose;

    if (s->tight_count > 0) { /* excludes a clock that was behind the whole history and was corrected later */
        const bool corrected = s->unix_ms < s->first_ms && s->last.unix_ms >= s->first_ms;

        return s->tight_count == 1 && !corrected ? &s->tight : NULL;
    }
    if (s->loose_count > 1 || loose->set_back)
        return NULL;
    if (loose->before.revision == loose->after.revision)
        return loose;
    return loose->undone || loose->after.unix_ms > now_unix_ms + TIGHT_MS ? NULL : loose;
}

/* Whether the revision at the time is known. Without stamps, only the marks of one running leader are close enough to
 * the writes. */
static bool is_resolved(const struct crossing *c)
{
    const uint64_t length_ms = c->after.unix_ms - c->before.unix_ms;

    if (c->interval.state == INTERVAL_FORCED)
        return false;
    if (c->before.revision == c->after.revision || c->interval.state == INTERVAL_CLOSED)
        return true;
    if (c->interval.state == INTERVAL_UNSTAMPED)
        return length_ms <= (c->one_writer ? TIGHT_MS : SKEW_MS);
    return c->interval.state == INTERVAL_OPEN && c->interval.index >= c->after.index;
}

static err_t judge(const struct scan *s, uint64_t now_unix_ms, struct backup_goal *g, char *report, size_t report_size)
{
    const struct crossing *c = trusted_crossing(s, now_unix_ms);
    const bool at_mark = c != NULL && c->before.unix_ms >= g->unix_ms;
    char when[32], from[32], to[32];

    if (s->tight_count + s->loose_count == 0 && !s->stepped)
        return OK;
    backup_time_text(g->unix_ms, when);
    if (s->tight_count + s->loose_count == 0 || c == NULL || (c->jumps && !at_mark)) {
        snprintf(report, report_size,
                 "the revision at %s is not known: the cluster's clock was stepped, and it skipped that time or showed "
                 "it twice; use --revision, or a time before or after the step",
                 when);
        return ERR_EXISTS;
    }
    if (!c->exact)
        return ERR_CORRUPT;
    if (!at_mark && !is_resolved(c)) {
        backup_time_text(c->before.unix_ms, from);
        backup_time_text(c->after.unix_ms, to);
        snprintf(report, report_size,
                 "the revision at %s is not known: the backup has no times between %s (revision %" PRId64
                 ") and %s (revision %" PRId64 "); use --revision",
                 when, from, c->before.revision, to, c->after.revision);
        return ERR_EXISTS;
    }
    g->point = c->after.index == UINT64_MAX
                   ? (struct backup_point){c->before.index, c->before.unix_ms, UINT64_MAX}
                   : (struct backup_point){c->interval.index, c->interval.unix_ms, c->after.index};
    return OK;
}

/* Retention may have removed the marks before the oldest base backup, whose time then replaces them. */
static void start_at_copy(struct scan *s, const struct backup_catalog *c, const struct backup_history *h,
                          uint64_t cluster)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if (o->kind == BACKUP_COPY && o->cluster == cluster && o->last <= backup_history_reach(h, o) &&
            o->unix_ms <= s->unix_ms) {
            s->writer = o->writer;
            add_mark(s, &(struct backup_mark){o->unix_ms, o->last, (int64_t)o->revision}, true);
        }
    }
}

static err_t scan_history(struct scan *s, struct backup_target *t, const struct backup_catalog *c,
                          const struct backup_goal *g, char *report, size_t report_size)
{
    struct history_log *logs = mem_alloc((c->count + 1) * sizeof *logs);
    struct backup_log_reader reader = {0};
    struct backup_history h;
    size_t count;
    err_t err;

    *s = (struct scan){.unix_ms = g->unix_ms};
    backup_history_find(c, g->cluster, g->writer, &h);
    count = list_logs(c, &h, g->cluster, logs);
    choose_logs(logs, count, g->unix_ms);
    snprintf(report, report_size, "a log segment of the backup does not contain the time range in its name");
    err = scan_logs(s, t, &reader, logs, count, report, report_size);
    if (err == OK && s->first_ms > g->unix_ms && !s->stepped) {
        *s = (struct scan){.unix_ms = g->unix_ms};
        start_at_copy(s, c, &h, g->cluster);
        err = scan_logs(s, t, &reader, logs, count, report, report_size);
    }
    backup_history_deinit(&h);
    backup_log_reader_deinit(&reader);
    mem_free(logs);
    return err;
}

err_t backup_point_find(struct backup_target *t, const struct backup_catalog *c, uint64_t now_unix_ms,
                        struct backup_goal *g, char *report, size_t report_size)
{
    struct scan s;
    err_t err = scan_history(&s, t, c, g, report, report_size);

    if (s.last.unix_ms != 0 && s.last.unix_ms <= g->unix_ms)
        add_crossing(&s, &(struct backup_mark){s.last.unix_ms, UINT64_MAX, s.last.revision},
                     s.last.unix_ms == g->unix_ms);
    if (err == OK)
        err = judge(&s, now_unix_ms, g, report, report_size);
    if (err == OK)
        report[0] = '\0';
    return err;
}

/* Whether the history of g->writer covers the time by its names, other than by a clock that jumped over it and back. */
static bool may_cover(struct backup_target *t, const struct backup_catalog *c, const struct backup_goal *g)
{
    struct backup_route route;
    struct scan s;
    char report[256];

    if (backup_route_find(c, g, report, sizeof report, &route) != OK)
        return false;
    backup_route_deinit(&route);
    return scan_history(&s, t, c, g, report, sizeof report) != OK || s.tight_count > 0 || !s.stepped ||
           s.last.unix_ms >= g->unix_ms;
}

uint64_t backup_point_history(struct backup_target *t, const struct backup_catalog *c, const struct backup_goal *g)
{
    struct backup_goal one = *g;
    struct backup_ranges all;
    uint64_t writer = 0;
    size_t count = 0;

    backup_ranges_find(c, g->cluster, &all);
    for (size_t i = 0; i < all.count; i++) {
        one.writer = all.ranges[i].writer;
        if (one.writer != writer && may_cover(t, c, &one)) {
            writer = one.writer;
            count++;
        }
    }
    backup_ranges_deinit(&all);
    return count == 1 ? writer : 0;
}
