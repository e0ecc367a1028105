/* recent -- counts failures of one kind, and forgets them after ten minutes without another one. */
#ifndef ORLOP_ADMIN_HEALTH_RECENT_H
#define ORLOP_ADMIN_HEALTH_RECENT_H

#include "admin/health/report.h"

enum { RECENT_MS = 10 * 60 * 1000 };

struct recent { /* starts zeroed */
    uint64_t count, last_ms;
};

static inline struct report_recent recent_report(const struct recent *r, uint64_t now_ms)
{
    if (r->count == 0 || now_ms >= r->last_ms + RECENT_MS)
        return (struct report_recent){0, REPORT_UNKNOWN};
    return (struct report_recent){(int64_t)r->count, ((int64_t)now_ms - (int64_t)r->last_ms) / 1000};
}

static inline void recent_add(struct recent *r, uint64_t now_ms, uint64_t count)
{
    *r = (struct recent){(uint64_t)recent_report(r, now_ms).count + count, now_ms};
}

#endif
