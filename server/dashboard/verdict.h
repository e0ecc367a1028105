/* verdict -- the health of the cluster, as a pure function of the members' reports.
 *
 * The function does not know which member calls it. All members that have the same reports therefore give the same
 * verdict. A member that runs but sends no report (etcd, an older orlop) makes the verdict "unknown" at best. */
#ifndef ORLOP_SERVER_DASHBOARD_VERDICT_H
#define ORLOP_SERVER_DASHBOARD_VERDICT_H

#include "server/dashboard/report.h"

struct verdict_member {
    uint64_t id;
    const char *name; /* the ID in hex, if it has never started */
    bool is_learner, is_leader;
    bool is_up;                  /* a reporting member is connected to it */
    bool no_space, is_corrupt;   /* its alarms */
    const struct report *report; /* NULL: there is no recent one */
};

struct verdict_input {
    const struct verdict_member *members;
    size_t member_count;
    bool has_other_alarm; /* of another type, or of no current member */
};

enum verdict_level { VERDICT_GOOD, VERDICT_UNKNOWN, VERDICT_WARN, VERDICT_BAD };

struct verdict_finding {
    enum verdict_level level;
    const char *code; /* for programs */
    uint64_t member;  /* 0: the cluster */
    char text[192];
    const char *help;
};

enum { VERDICT_FINDINGS_MAX = 32 }; /* further ones only affect the level */

struct verdict {
    enum verdict_level level; /* of the worst finding */
    size_t voters, voters_up, quorum;
    size_t may_fail; /* further voters that can fail without loss of quorum */
    enum report_data data;
    const struct report *backup; /* the report that describes the backup; NULL: none does */
    struct verdict_finding findings[VERDICT_FINDINGS_MAX];
    size_t finding_count;
};

void verdict_make(const struct verdict_input *in, struct verdict *out);
/* The log entries that a member lacks, according to the leader; or REPORT_UNKNOWN. */
int64_t verdict_lag(const struct verdict_input *in, uint64_t id);
/* The cluster's load: the leader's writes, which every member applies; the sum of the reads and of the watch events;
 * and the highest latencies. All but the writes are unknown while a running member has no sample. */
struct hour_sample verdict_load(const struct verdict_input *in);

#endif
