/* doctor -- what is wrong with a cluster, and what to do about it.
 *
 * These files only survey (rules/survey.h). rules/ judges, and admin/conditions/ has the words.
 *
 *   addresses.c  finds the members, and where every address leads
 *   outside.c    what a client sees of each member
 *   space.c      the prefix or the history that fills a quota
 *   managed.c    the recovery file, kept data, and k3s on this host
 *   servers.c    the servers of a managed cluster, as their peer ports show them
 *   doctor.c     the order of the steps
 *   print.c      the output, and the list of all conditions for the reference */
#ifndef ORLOP_CMD_ORLOPCTL_DOCTOR_DOCTOR_H
#define ORLOP_CMD_ORLOPCTL_DOCTOR_DOCTOR_H

#include "admin/activity/activity.h"
#include "cmd/orlopctl/doctor/rules/rules.h"
#include "cmd/orlopctl/probe.h"

struct doctor {
    struct ctl *c;
    struct probe *members; /* none if the member list could not be read */
    size_t count;
    struct survey survey;
    struct activity first_activity; /* of a managed host's member, before any request */
    struct installation local; /* of another member whose activity was found; `place` is its data directory, or NULL */
};

#define DOCTOR_EACH(p, d) for (struct probe *p = (d)->members; p < (d)->members + (d)->count; p++)

void doctor_find_members(struct doctor *d);
struct survey_wait doctor_ask_wait(struct doctor *d, const struct probe *p);
void doctor_survey_members(struct doctor *d); /* after their reports */
void doctor_survey_space(struct doctor *d);
void doctor_survey_host(struct doctor *d);
void doctor_survey_servers(struct doctor *d);
bool doctor_has_kept_of(const struct doctor *d, const char *name); /* that member's report lists its kept data */

size_t doctor_print(const struct doctor *d, const struct verdict *v); /* returns the findings that are no notes */
void doctor_print_catalogue(struct ctl *c);

#endif
