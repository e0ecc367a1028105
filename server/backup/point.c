#include "server/backup/point.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/backup/fetch.h"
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
};

struct scan {
    uint64_t unix_ms;
    struct backup_mark last; /* unix_ms 0: none yet */
    bool last_exact;
    uint64_t first_ms, highest_ms;
    struct crossing tight, loose; /* the first of each */
    size_t tight_count, loose_count;
    bool stepped;
};

struct history_log {
    const struct backup_object *object;
    uint64_t reach;
    bool wanted;
};

/* --- crossings ---------------------------------------------------------------------------------------------------- */

static void add_crossing(struct scan *s, const struct backup_mark *after, bool tight)
{
    const struct crossing c = {s->last, *after, s->last_exact, s->last.unix_ms + SKEW_MS < s->highest_ms, false};

    if (tight && s->tight_count == 0)
        s->tight = c;
    if (!tight && s->loose_count++ == 0)
        s->loose = c;
    if (tight && (s->tight_count == 0 || (s->tight.undone && s->tight.before.revision != c.before.revision)))
        s->tight_count++;
}

static void add_mark(struct scan *s, const struct backup_mark *m, bool exact)
{
    if (s->last.unix_ms == 0)
        s->first_ms = m->unix_ms;
    s->stepped = s->stepped || m->unix_ms + SKEW_MS < s->last.unix_ms;
    s->tight.undone = s->tight.undone || m->unix_ms + SKEW_MS < s->tight.after.unix_ms;
    s->loose.undone = s->loose.undone || m->unix_ms + SKEW_MS < s->loose.after.unix_ms;
    if (s->last.unix_ms != 0 && s->last.unix_ms <= s->unix_ms && s->unix_ms < m->unix_ms)
        add_crossing(s, m, m->unix_ms - s->last.unix_ms <= TIGHT_MS);
    s->highest_ms = m->unix_ms > s->highest_ms ? m->unix_ms : s->highest_ms;
    s->last = *m;
    s->last_exact = exact;
}

/* --- which logs are read ------------------------------------------------------------------------------------------ */

static bool is_replaced(const struct backup_catalog *c, size_t i)
{
    const struct backup_object *o = &c->objects[i], *next = o + 1;

    return i + 1 < c->count && next->kind == BACKUP_LOG && next->writer == o->writer && next->first == o->first &&
           o->first <= o->last; /* logs of nothing but marks all have the same `first` */
}

static size_t list_logs(const struct backup_catalog *c, const struct backup_history *h, uint64_t cluster,
                        struct history_log *out)
{
    size_t count = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        const uint64_t reach = o->cluster == cluster && o->kind == BACKUP_LOG ? backup_history_reach(h, o) : 0;

        if (reach != 0 && o->first - 1 <= reach && !is_replaced(c, i))
            out[count++] = (struct history_log){o, reach, o->last > reach};
    }
    return count;
}

/* A name has the time of the last mark so far. Wanted are the logs in which the time may be crossed, their neighbours,
 * and those in which the clock went back. */
static void choose_logs(struct history_log *logs, size_t count, uint64_t unix_ms)
{
    for (size_t i = 0; i <= count; i++) {
        const uint64_t from_ms = i == 0 ? 0 : logs[i - 1].object->unix_ms;
        const uint64_t to_ms = i == count ? UINT64_MAX : logs[i].object->unix_ms;

        if (to_ms < from_ms)
            logs[i].wanted = true;
        if (from_ms > unix_ms || to_ms <= unix_ms)
            continue;
        for (size_t k = i; k < count && k <= i + 1; k++)
            logs[k].wanted = true;
        for (size_t k = i; k > 0 && logs[k - 1].object->unix_ms == from_ms; k--)
            logs[k - 1].wanted = true;
    }
}

static err_t scan_marks(struct scan *s, struct backup_target *t, const struct history_log *log)
{
    struct backup_log_item item;
    struct buf object = {0};
    struct bytes rest;
    err_t err = backup_fetch_log(t, log->object, &object, &rest);

    while (err == OK && (err = backup_log_next(&rest, &item)) == OK)
        if (item.is_mark && item.mark.index <= log->reach && item.mark.unix_ms != 0)
            add_mark(s, &item.mark, true);
    buf_deinit(&object);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* A corrupt log counts by its name: the restore may not need it. `report` then says which one it was. */
static err_t scan_logs(struct scan *s, struct backup_target *t, const struct history_log *logs, size_t count,
                       char *report, size_t report_size)
{
    for (size_t i = 0; i < count; i++) {
        const struct backup_object *o = logs[i].object;
        const err_t err = logs[i].wanted ? scan_marks(s, t, &logs[i]) : OK;
        const bool crosses = s->last.unix_ms <= s->unix_ms && s->unix_ms < o->unix_ms;

        if (err != OK)
            snprintf(report, report_size, "%s", backup_target_why(t, err));
        if (err != OK && (err != ERR_CORRUPT || crosses))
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

    if (s->tight_count > 0) { /* but not of a clock that was before the whole history and was corrected later */
        const bool corrected = s->unix_ms < s->first_ms && s->last.unix_ms >= s->first_ms;

        return s->tight_count == 1 && !corrected ? &s->tight : NULL;
    }
    if (s->loose_count > 1 || loose->set_back)
        return NULL;
    if (loose->before.revision == loose->after.revision)
        return loose;
    return loose->undone || loose->after.unix_ms > now_unix_ms + TIGHT_MS ? NULL : loose;
}

static err_t judge(const struct scan *s, uint64_t now_unix_ms, struct backup_goal *g, char *report, size_t report_size)
{
    const struct crossing *c = trusted_crossing(s, now_unix_ms);
    char from[32], to[32];

    if (s->tight_count + s->loose_count == 0 && !s->stepped) {
        report[0] = '\0';
        return OK;
    }
    if (s->tight_count + s->loose_count == 0 || c == NULL) {
        backup_time_text(g->unix_ms, from);
        snprintf(report, report_size,
                 "the revision at %s is not known: the cluster's clock was stepped, and it skipped that time or showed "
                 "it twice; use --revision, or a time before or after the step",
                 from);
        return ERR_EXISTS;
    }
    if (!c->exact)
        return ERR_CORRUPT;
    g->point = (struct backup_point){c->before.index, c->before.unix_ms, c->after.index};
    report[0] = '\0';
    if (c == &s->loose && c->before.revision != c->after.revision) {
        backup_time_text(c->before.unix_ms, from);
        backup_time_text(c->after.unix_ms, to);
        snprintf(report, report_size,
                 "the backup has no times between %s (revision %" PRId64 ") and %s (revision %" PRId64
                 "), so writes of that interval may be missing; --revision restores any of them",
                 from, c->before.revision, to, c->after.revision);
    }
    return OK;
}

err_t backup_point_find(struct backup_target *t, const struct backup_catalog *c, uint64_t now_unix_ms,
                        struct backup_goal *g, char *report, size_t report_size)
{
    const uint64_t from_ms = g->unix_from_ms != 0 ? g->unix_from_ms : g->unix_ms;
    struct history_log *logs = mem_alloc((c->count + 1) * sizeof *logs);
    struct scan s = {.unix_ms = g->unix_ms};
    struct backup_history h;
    size_t count;
    err_t err;

    backup_history_find(c, g->cluster, g->writer, &h);
    count = list_logs(c, &h, g->cluster, logs);
    choose_logs(logs, count, g->unix_ms);
    snprintf(report, report_size, "a log segment of the backup does not contain the time range in its name");
    err = scan_logs(&s, t, logs, count, report, report_size);
    backup_history_deinit(&h);
    mem_free(logs);
    if (s.last.unix_ms != 0 && s.last.unix_ms <= g->unix_ms)
        add_crossing(&s, &(struct backup_mark){s.last.unix_ms, UINT64_MAX, s.last.revision}, s.last.unix_ms >= from_ms);
    return err == OK ? judge(&s, now_unix_ms, g, report, report_size) : err;
}
