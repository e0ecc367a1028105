/* A member is good only if all its proofs are fresh. One that fails is a problem, and one that is missing is unknown. */
#include "admin/health/verdict_private.h"

static const struct {
    const char *promise;
    enum condition_id failure;
} own[REPORT_OWN_PROOFS] = {
    [REPORT_WRITES] = {"writes", CONDITION_WRITES_FAIL},
    [REPORT_READS] = {"reads", CONDITION_READS_FAIL},
    [REPORT_LEASES] = {"lease renewals", CONDITION_LEASES_FAIL},
    [REPORT_CALLS] = {"room for new clients", CONDITION_CALLS_FAIL},
};

bool verdict_commits_fail(const struct verdict_input *in)
{
    const struct verdict_member *leader = verdict_leader(in);

    return leader != NULL && verdict_has_proofs(leader) && leader->report->proofs[REPORT_WRITES].error[0] != '\0';
}

static void add_no_commit(const struct verdict_input *in, const struct verdict_member *leader, struct verdict *v)
{
    const char *behind = "";

    EACH_MEMBER(m, in) {
        const struct report_link *link = report_link(leader->report, m->id);

        if (link != NULL && link->lag != 0 && !m->is_learner)
            behind = verdict_list(v, behind, "", m->name);
    }
    VERDICT_ADD(v, leader, CONDITION_NO_COMMIT, .reason = leader->report->proofs[REPORT_WRITES].error, .other = behind);
}

/* Adds only its first failure, and none that follows from the leader's. */
static bool fails(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    for (size_t i = 0; i < REPORT_OWN_PROOFS; i++) {
        const char *error = m->report->proofs[i].error;

        if (*error == '\0')
            continue;
        if (verdict_commits_fail(in) && m->is_leader)
            add_no_commit(in, m, v);
        else if (!verdict_commits_fail(in))
            VERDICT_ADD(v, m, own[i].failure, .reason = error);
        return true;
    }
    return false;
}

static void check_speed(const struct verdict_member *m, struct verdict *v)
{
    for (size_t i = 0; i < REPORT_OWN_PROOFS; i++)
        if (m->report->proofs[i].took_ms >= VERDICT_SLOW_MS) {
            VERDICT_ADD(v, m, CONDITION_MEMBER_SLOW, .what = own[i].promise,
                        .count = verdict_number(v, m->report->proofs[i].took_ms / 1000));
            return;
        }
}

static bool is_fresh(const struct verdict_input *in, const struct report_proof *p)
{
    return p->age_ms != REPORT_UNKNOWN && p->age_ms <= (in->proof_age_ms_max ?: VERDICT_PROOF_AGE_MS);
}

/* "": nothing. */
static const char *missing_proofs(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    static const char *const of_link[] = {[REPORT_MESSAGES] = "large messages to ",
                                          [REPORT_DIAL] = "a new connection to "};
    const char *missing = "";

    for (size_t i = 0; i < REPORT_OWN_PROOFS; i++)
        if (!is_fresh(in, &m->report->proofs[i]))
            missing = verdict_list(v, missing, "", own[i].promise);
    EACH_MEMBER(other, in) {
        const struct report_link *link = report_link(m->report, other->id);

        for (enum report_link_proof i = 0; i < REPORT_LINK_PROOFS && other != m && other->is_up; i++)
            if (link == NULL || (!is_fresh(in, &link->proofs[i]) && verdict_link_error(m, other, i) == NULL))
                missing = verdict_list(v, missing, of_link[i], other->name);
    }
    if (m->report->witness_age_s > VERDICT_WITNESS_AGE_S && m->report->witness_problem[0] == '\0')
        missing = verdict_list(v, missing, "", "the witness's vote");
    return missing;
}

static bool is_proven(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    const char *missing;

    if (m->report->has_leader == 0 || fails(in, m, v))
        return false;
    check_speed(m, v);
    missing = missing_proofs(in, m, v);
    if (*missing == '\0')
        return true;
    VERDICT_ADD(v, m, CONDITION_UNPROVEN, .what = missing);
    v->awaits_proofs = true;
    return false;
}

/* A member with a bad disk has its finding, and does not count towards the quorum. */
bool verdict_check_proofs(const struct verdict_input *in, struct verdict *v)
{
    const char *without = "";
    bool voters_are_proven = true;

    EACH_MEMBER(m, in) {
        if (m->report == NULL ? m->is_up && !m->makes_no_report && !m->is_explained : m->report->has_proofs == 0)
            voters_are_proven &= m->is_learner;
        else if (m->report != NULL && !verdict_has_proofs(m))
            without = verdict_list(v, without, "", m->name);
        else if (m->report != NULL && !verdict_has_bad_disk(m->report))
            voters_are_proven &= is_proven(in, m, v) || m->is_learner;
    }
    if (*without != '\0')
        VERDICT_ADD(v, NULL, CONDITION_WITHOUT_PROOFS, .other = without);
    return voters_are_proven;
}
