/* A member is good only if all its proofs are fresh. One that fails is a problem, and one that is missing is unknown. */
#include <inttypes.h>

#include "admin/health/verdict_private.h"

/* clang-format off */
RULE(no_commit, BAD, SERVICE, "Check the disks of these members, and the network between them and the leader.");
RULE(not_serving, WARN, SERVICE, "Check its disk and its link to the leader, and read its log.");
RULE(member_slow, WARN, OTHER, "Its clients may time out. Check the members' disks, and the latency between them.");
RULE(unproven, UNKNOWN, SERVICE, "This is normal while a member starts or catches up. Otherwise read its log.");
RULE(without_proofs, NOTE, OTHER, "Only orlop 0.5.0 and later checks these.");
/* clang-format on */

static const struct {
    const char *promise, *failure;
} own[REPORT_OWN_PROOFS] = {
    [REPORT_WRITES] = {"writes", "writes do not complete on it"},
    [REPORT_READS] = {"reads", "cannot serve a linearizable read"},
    [REPORT_LEASES] = {"lease renewals", "cannot renew leases"},
    [REPORT_CALLS] = {"room for new clients", "refuses new clients"},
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
    verdict_addf(v, no_commit_rule, leader, "leads, but writes do not complete: %s%s%s",
                 leader->report->proofs[REPORT_WRITES].error, *behind == '\0' ? "" : "; behind: ", behind);
}

/* Adds only its first failure, and none that follows from the leader's. */
static bool fails(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v)
{
    for (size_t i = 0; i < REPORT_OWN_PROOFS; i++) {
        const char *error = m->report->proofs[i].error;
        struct verdict_finding *f;

        if (*error == '\0')
            continue;
        if (verdict_commits_fail(in) && m->is_leader)
            add_no_commit(in, m, v);
        if (verdict_commits_fail(in))
            return true;
        f = verdict_addf(v, not_serving_rule, m, "%s: %s", own[i].failure, error);
        if (i == REPORT_CALLS)
            f->help = "Stop the client that holds too much, or raise that limit. Its /readyz fails meanwhile.";
        return true;
    }
    return false;
}

static void check_speed(const struct verdict_member *m, struct verdict *v)
{
    for (size_t i = 0; i < REPORT_OWN_PROOFS; i++)
        if (m->report->proofs[i].took_ms >= VERDICT_SLOW_MS) {
            verdict_addf(v, member_slow_rule, m, "%s take %" PRId64 " s or more", own[i].promise,
                         m->report->proofs[i].took_ms / 1000);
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
    static const char *const of_link[] = {
        [REPORT_MESSAGES] = "large messages to ", [REPORT_DIAL] = "a new connection to "};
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
    verdict_addf(v, unproven_rule, m, "no recent proof of: %s", missing);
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
        verdict_addf(v, without_proofs_rule, NULL,
                     "not checked on %s: writes, lease renewals, new peer connections, peer certificates, and growth",
                     without);
    return voters_are_proven;
}
