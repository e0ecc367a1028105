/* The continuous backup. Its writer knows why it fails, and reports that as a condition. */
#include "admin/health/verdict_private.h"

static bool has_code(enum condition_id id, enum condition_id like)
{
    return strcmp(catalogue_entry(id)->code, catalogue_entry(like)->code) == 0;
}

/* The id is CONDITION_NONE if the backup works, and has no warning. A newer release may name a row that this one lacks. */
static struct condition reported_by(const struct report *r)
{
    const enum condition_id named = catalogue_find(r->backup_condition);
    const bool is_known = named != CONDITION_NONE && catalogue_entry(named)->topic == TOPIC_BACKUP;
    struct condition c = {.facts = {.reason = r->backup_cause[0] != '\0' ? r->backup_cause : "its log gives the reason",
                                    .url = r->backup_target,
                                    .history = r->backup_history,
                                    .other = r->backup_rival,
                                    .time = r->backup_rival_time}};

    if (r->backup_failing == 1)
        c.id = is_known && has_code(named, CONDITION_BACKUP_FAILING) ? named : CONDITION_BACKUP_FAILING;
    else if (r->backup_cause[0] != '\0')
        c.id = is_known ? named : CONDITION_BACKUP_WARNING;
    return c;
}

/* A follower reports a failure by itself when its target does not show the leader's backup. */
static void check_member(const struct verdict_member *m, bool leader_works, struct verdict *v)
{
    const struct report *r = m->report;
    const struct condition own = reported_by(r);

    if (r->has_backup == 0)
        VERDICT_ADD(v, m, m->is_leader ? CONDITION_BACKUP_OFF_ON_LEADER : CONDITION_BACKUP_PARTLY_OFF);
    else if (r->backup_failing == 1 && leader_works)
        verdict_add(v, m,
                    (struct condition){CONDITION_BACKUP_FAILS_ON_FOLLOWER, own.facts,
                                       .step_from = own.id == CONDITION_BACKUP_FAILING ? CONDITION_NONE : own.id});
    else if (r->backup_is_local == 1 && r->backup_failing != 1 && own.id != CONDITION_NONE) /* each has its own */
        verdict_add(v, m, own);
    if (r->backup_kept[0] != '\0')
        VERDICT_ADD(v, r->backup_is_local == 1 ? m : NULL, CONDITION_BACKUP_KEPT, .reason = r->backup_kept);
    if (r->backup_shares_disk == 1 && r->backup_is_local != 1)
        VERDICT_ADD(v, m, CONDITION_BACKUP_SHARES_DISK);
}

static void check_state(const struct report *r, struct verdict *v)
{
    struct condition state = reported_by(r);

    if (r->backup_failing == 1 && r->tables_damaged == 1 && r->backup_is_local != 1 && v->voters == 1)
        state.step_from = CONDITION_BACKUP_NEEDED_TO_HEAL;
    if (state.id != CONDITION_NONE && (r->backup_failing == 1 || r->backup_is_local != 1))
        verdict_add(v, NULL, state);
    if (r->backup_age_s > VERDICT_BACKUP_AGE_S)
        VERDICT_ADD(v, NULL, CONDITION_BACKUP_OLD, .count = verdict_number(v, r->backup_age_s / 60));
    else if (r->backup_age_s == REPORT_UNKNOWN && r->backup_failing != 1)
        VERDICT_ADD(v, NULL, r->backup_missing == 1 ? CONDITION_BACKUP_UNKNOWN : CONDITION_BACKUP_PENDING);
}

/* The leader makes the backup. If its report has none, the other members still know the age of the last one. */
void verdict_check_backup(const struct verdict_input *in, struct verdict *v)
{
    const struct verdict_member *source = NULL;
    size_t without = 0;
    bool has_etcd = false;

    EACH_MEMBER(m, in) {
        has_etcd |= verdict_is_etcd(m);
        without += m->report != NULL && m->report->has_backup == 0;
        if (m->report != NULL && m->report->has_backup == 1 && (source == NULL || m->is_leader))
            source = m;
    }
    if (without == in->member_count)
        VERDICT_ADD(v, NULL, has_etcd ? CONDITION_BACKUP_OFF_WITH_ETCD : CONDITION_BACKUP_OFF);
    if (source == NULL)
        return;
    v->backup = source->report;
    if (v->backup->backup_is_local == 1)
        VERDICT_ADD(v, NULL, CONDITION_BACKUP_IS_LOCAL);
    EACH_MEMBER(m, in)
        if (m->report != NULL)
            check_member(m, source->is_leader && v->backup->backup_failing == 0, v);
    check_state(v->backup, v);
}
