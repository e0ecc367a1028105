/* kept_survey -- the data that this member keeps aside (admin/kept/kept.h), for its report.
 *
 * It is measured on another thread, and only on request. So a report has the result of an earlier request, and its age. */
#ifndef ORLOP_SERVER_DRIVERS_HEALTH_KEPT_SURVEY_H
#define ORLOP_SERVER_DRIVERS_HEALTH_KEPT_SURVEY_H

#include "admin/health/report.h"
#include "server/dir/data_dir.h"
#include "server/net/loop/runtime.h"

struct kept_survey { /* starts zeroed, and lives until the runtime is freed */
    struct report_kept found, finding;
    uint64_t found_ms, finding_ms; /* when each began; 0: there is none */
    const char *data_dir, *wal_dir;
};

/* Begins a survey, unless one runs, or the last one is younger than `age_ms_min`. Borrows all until the runtime is freed. */
void kept_survey_refresh(struct kept_survey *s, struct runtime *runtime, const struct data_dir *dir,
                         uint64_t age_ms_min);
void kept_survey_report(const struct kept_survey *s, uint64_t now_ms, struct report *out);

#endif
