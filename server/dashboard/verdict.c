#include "server/dashboard/verdict.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    LAG_MAX = 5000, /* entries */
    QUOTA_PERCENT_MAX = 80,
    BACKUP_AGE_S_MAX = 5 * 60,
    DISK_FREE_BYTES_MIN = 1000 * 1000 * 1000,
};

#define FINDING_LIST(X)                                                                                                \
    X(quorum_lost, BAD,                                                                                                \
      "Writes and linearizable reads fail on this member. Start the other members or repair the "                      \
      "network. If they are gone for good, follow \"Lost quorum\" in the manual.")                                     \
    X(no_leader, BAD, "Writes wait until an election succeeds. If this lasts, read the members' logs.")                \
    X(member_down, WARN, "Start it, check the network, or replace it.")                                                \
    X(link_down, WARN, "Check the network and the peer certificates.")                                                 \
    X(member_leaderless, WARN, "It cannot serve writes. If this lasts, read its log.")                                 \
    X(member_lags, WARN, "If it does not catch up, check its disk and network.")                                       \
    X(no_report, UNKNOWN, "Its disk, memory and load are unknown. etcd and older orlop versions do not report them.")  \
    X(alarm_nospace, BAD, "Delete keys and compact. If the alarm stays, run orlopctl alarm disarm.")                   \
    X(alarm_corrupt, BAD, "Replace the member, then run orlopctl alarm disarm.")                                       \
    X(alarm, BAD, "Run orlopctl alarm list.")                                                                          \
    X(disk_full, BAD, "It cannot store writes until you free disk space.")                                             \
    X(disk_low, WARN, "Free disk space or enlarge the volume.")                                                        \
    X(quota_high, WARN, "Compact, or raise --quota-backend-bytes.")                                                    \
    X(slow_watchers, WARN, "Their clients read slowly, or are catching up on history.")                                \
    X(data_differs, BAD, "Run orlopctl doctor.")                                                                       \
    X(data_unverified, UNKNOWN, "This is normal shortly after a start. If it lasts, run orlopctl doctor.")             \
    X(backup_failing, BAD, "The leader's log gives the reason.")                                                       \
    X(backup_target, BAD, "Give all members the same --backup-target, and check that each can reach it.")              \
    X(backup_old, BAD, "The leader's log gives the reason.")                                                           \
    X(backup_unknown, WARN, "If this lasts, check that the leader has --backup-target, and read its log.")

struct kind {
    enum verdict_level level;
    const char *code, *help;
};
#define KIND(code, level, help) static const struct kind code##_kind = {VERDICT_##level, #code, help};
FINDING_LIST(KIND)
#undef KIND

__attribute__((format(printf, 4, 5))) static void add(struct verdict *v, const struct kind *kind, uint64_t member,
                                                      const char *format, ...)
{
    struct verdict_finding *f;
    va_list arguments;

    if (kind->level > v->level)
        v->level = kind->level;
    if (v->finding_count == VERDICT_FINDINGS_MAX)
        return;
    f = &v->findings[v->finding_count++];
    *f = (struct verdict_finding){.level = kind->level, .code = kind->code, .member = member, .help = kind->help};
    va_start(arguments, format);
    vsnprintf(f->text, sizeof f->text, format, arguments);
    va_end(arguments);
}

static const struct verdict_member *leader_of(const struct verdict_input *in)
{
    for (size_t i = 0; i < in->member_count; i++)
        if (in->members[i].is_leader)
            return &in->members[i];
    return NULL;
}

static const struct report *leader_report(const struct verdict_input *in)
{
    const struct verdict_member *leader = leader_of(in);

    return leader == NULL ? NULL : leader->report;
}

int64_t verdict_lag(const struct verdict_input *in, uint64_t id)
{
    const struct report *leader = leader_report(in);
    const struct report_link *link = leader == NULL ? NULL : report_link(leader, id);

    return link == NULL ? REPORT_UNKNOWN : link->lag;
}

/* A voter with a full disk is reachable, but cannot stand in for one that fails. */
static void check_quorum(const struct verdict_input *in, struct verdict *v)
{
    size_t usable = 0;

    for (size_t i = 0; i < in->member_count; i++) {
        const struct verdict_member *m = &in->members[i];

        if (m->is_learner)
            continue;
        v->voters++;
        v->voters_up += m->is_up;
        usable += m->is_up && (m->report == NULL || m->report->disk_full != 1);
    }
    v->quorum = v->voters / 2 + 1;
    v->may_fail = usable > v->quorum ? usable - v->quorum : 0;
    if (v->voters_up < v->quorum)
        add(v, &quorum_lost_kind, 0, "Quorum is lost: %zu of %zu voting members reachable, %zu needed.", v->voters_up,
            v->voters, v->quorum);
    else if (leader_of(in) == NULL)
        add(v, &no_leader_kind, 0, "There is no leader.");
}

static void check_alarms(const struct verdict_input *in, struct verdict *v)
{
    for (size_t i = 0; i < in->member_count; i++) {
        const struct verdict_member *m = &in->members[i];

        if (m->no_space)
            add(v, &alarm_nospace_kind, m->id, "%s has a NOSPACE alarm, so writes are rejected.", m->name);
        if (m->is_corrupt)
            add(v, &alarm_corrupt_kind, m->id, "%s has a CORRUPT alarm, so writes are rejected.", m->name);
    }
    if (in->has_other_alarm)
        add(v, &alarm_kind, 0, "The cluster has an active alarm.");
}

/* A follower reports a failure by itself when its target does not show the leader's backup. */
static void check_backup_targets(const struct verdict_input *in, struct verdict *v)
{
    for (size_t i = 0; i < in->member_count; i++) {
        const struct verdict_member *m = &in->members[i];

        if (m->report != NULL && m->report->backup_failing == 1)
            add(v, &backup_target_kind, m->id, "%s does not find the current backup in its target.", m->name);
    }
}

/* The leader makes the backup. If its report has none, the other members still know the age of the last one. */
static void check_backup(const struct verdict_input *in, struct verdict *v)
{
    for (size_t i = 0; i < in->member_count; i++) {
        const struct verdict_member *m = &in->members[i];

        if (m->report != NULL && m->report->has_backup == 1 && (v->backup == NULL || m->is_leader))
            v->backup = m->report;
    }
    if (v->backup == NULL)
        return;
    if (v->backup->backup_failing == 1)
        add(v, &backup_failing_kind, 0, "The backup is failing.");
    else if (v->backup->backup_age_s > BACKUP_AGE_S_MAX)
        add(v, &backup_old_kind, 0, "The backup is %" PRId64 " minutes old.", v->backup->backup_age_s / 60);
    else if (v->backup->backup_age_s == REPORT_UNKNOWN)
        add(v, &backup_unknown_kind, 0, "No restorable backup is known.");
    if (v->backup->backup_failing != 1)
        check_backup_targets(in, v);
}

static void check_resources(const struct verdict_member *m, struct verdict *v)
{
    const struct report *r = m->report;
    const int64_t percent = r->quota_bytes > 0 ? 100 * r->db_bytes / r->quota_bytes : 0;

    if (r->disk_full == 1)
        add(v, &disk_full_kind, m->id, "The disk of %s is full.", m->name);
    else if (r->disk_free_bytes != REPORT_UNKNOWN && r->disk_free_bytes < DISK_FREE_BYTES_MIN)
        add(v, &disk_low_kind, m->id, "%s has less than 1 GB of free disk space.", m->name);
    if (percent >= QUOTA_PERCENT_MAX && !m->no_space)
        add(v, &quota_high_kind, m->id, "The database of %s uses %" PRId64 "%% of its quota.", m->name, percent);
    if (r->slow_watchers > 0)
        add(v, &slow_watchers_kind, m->id, "%" PRId64 " of %" PRId64 " watchers on %s are behind.", r->slow_watchers,
            r->watchers, m->name);
}

/* The connections and comparisons of one reporting member with the other running ones. */
static void check_links(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    for (size_t i = 0; i < in->member_count; i++) {
        const struct verdict_member *other = &in->members[i];
        const struct report_link *link = report_link(m->report, other->id);
        const enum report_data data = link == NULL ? REPORT_DATA_UNKNOWN : (enum report_data)link->data;

        if (other == m || !other->is_up)
            continue;
        if (link != NULL && link->connected == 0)
            add(v, &link_down_kind, m->id, "%s cannot reach %s.", m->name, other->name);
        if (data > v->data)
            v->data = data;
    }
}

static void check_member(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const int64_t lag = verdict_lag(in, m->id);

    if (!m->is_up) {
        add(v, &member_down_kind, m->id, "%s is down.", m->name);
        return;
    }
    if (lag > LAG_MAX)
        add(v, &member_lags_kind, m->id, "%s is %" PRId64 " log entries behind the leader.", m->name, lag);
    if (m->report == NULL) {
        add(v, &no_report_kind, m->id, "%s is running, but has not reported its status.", m->name);
        return;
    }
    if (leader_of(in) != NULL && v->voters_up >= v->quorum && m->report->has_leader == 0)
        add(v, &member_leaderless_kind, m->id, "%s knows no leader.", m->name);
    check_resources(m, v);
    check_links(in, m, v);
}

void verdict_make(const struct verdict_input *in, struct verdict *out)
{
    size_t up = 0;

    *out = (struct verdict){0};
    check_quorum(in, out);
    check_alarms(in, out);
    check_backup(in, out);
    for (size_t i = 0; i < in->member_count; i++) {
        check_member(in, &in->members[i], out);
        up += in->members[i].is_up;
    }
    if (up == 1 && in->member_count > 1)
        out->data = REPORT_DATA_UNKNOWN; /* nothing to compare with; the members that are down are findings already */
    else if (out->data == REPORT_DATA_DIFFERENT)
        add(out, &data_differs_kind, 0, "The members hold different data.");
    else if (out->data == REPORT_DATA_UNKNOWN)
        add(out, &data_unverified_kind, 0, "The consistency check has no recent result.");
}

static float higher(float a, float b)
{
    return a > b ? a : b;
}

struct hour_sample verdict_load(const struct verdict_input *in)
{
    const struct report *leader = leader_report(in);
    struct hour_sample unknown, sum;
    bool is_complete = true;

    for (size_t i = 0; i < HOUR_COUNTERS; i++)
        unknown.per_second[i] = -1;
    for (size_t i = 0; i < HOUR_TIMES; i++)
        unknown.median_ms[i] = unknown.slowest_ms[i] = -1;
    if (leader != NULL && leader->has_sample)
        unknown.per_second[HOUR_WRITES] = leader->sample.per_second[HOUR_WRITES];
    sum = unknown;
    sum.per_second[HOUR_READS] = sum.per_second[HOUR_EVENTS] = 0;
    for (size_t i = 0; i < in->member_count; i++) {
        const struct report *r = in->members[i].report;

        if (r == NULL || !r->has_sample) {
            is_complete = is_complete && !in->members[i].is_up;
            continue;
        }
        sum.per_second[HOUR_READS] += r->sample.per_second[HOUR_READS];
        sum.per_second[HOUR_EVENTS] += r->sample.per_second[HOUR_EVENTS];
        for (size_t t = 0; t < HOUR_TIMES; t++) {
            sum.median_ms[t] = higher(sum.median_ms[t], r->sample.median_ms[t]);
            sum.slowest_ms[t] = higher(sum.slowest_ms[t], r->sample.slowest_ms[t]);
        }
    }
    return is_complete ? sum : unknown;
}
