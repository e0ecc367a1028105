/* verdict_private -- what the files with health rules share.
 *
 *   verdict.c            quorum, alarms, settings, the backup, and the order of all rules
 *   verdict_links.c      links that fail
 *   verdict_clients.c    what clients have met, their certificates, and revocation lists
 *   verdict_proofs.c     a member's own proofs, and all that are missing
 *   verdict_resources.c  what runs out: disks, the quota, descriptors and certificates */
#ifndef ORLOP_ADMIN_HEALTH_VERDICT_PRIVATE_H
#define ORLOP_ADMIN_HEALTH_VERDICT_PRIVATE_H

#include "admin/health/verdict.h"

#define EACH_MEMBER(m, in)                                                                                             \
    for (const struct verdict_member *m = (in)->members; m < (in)->members + (in)->member_count; m++)

#define RULE(code, level, topic, help)                                                                                 \
    static const struct verdict_finding code##_rule = {VERDICT_##level, VERDICT_##topic, #code, help, .next = NULL}

/* `m` NULL: the finding is about the cluster. */
__attribute__((format(printf, 4, 5))) struct verdict_finding *
verdict_addf(struct verdict *v, struct verdict_finding rule, const struct verdict_member *m, const char *format, ...);
/* Appends `item` to a list with commas, which begins as "". */
const char *verdict_list(struct verdict *v, const char *list, const char *prefix, const char *item);

static inline bool verdict_has_proofs(const struct verdict_member *m)
{
    return m->report != NULL && m->report->has_proofs == 1;
}

static inline bool verdict_has_bad_disk(const struct report *r)
{
    return r->disk_hangs == 1 || r->disk_full == 1 || r->disk_problem[0] != '\0';
}

bool verdict_commits_fail(const struct verdict_input *in); /* by the leader's proof */
/* Why this proof of m's link to `other` fails; NULL: it does not, or that may still be the effect of a restart. */
const char *verdict_link_error(const struct verdict_member *m, const struct verdict_member *other,
                               enum report_link_proof which);
const char *verdict_quota_advice(const struct report *r); /* accepts NULL */

/* These three return false if they have found that a voter may not return from a restart, or may not cover for another. */
bool verdict_check_links(const struct verdict_input *in, struct verdict *v);
bool verdict_check_proofs(const struct verdict_input *in, struct verdict *v);
bool verdict_check_restart(const struct verdict_member *m, struct verdict *v);
void verdict_check_clients(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v);
void verdict_check_resources(const struct verdict_input *in, const struct verdict_member *m, struct verdict *v);

#endif
