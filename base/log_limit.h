/* log_limit -- rate limit for the log line of a condition that repeats or lasts: at once, then at most every LOG_LIMIT_MS. */
#ifndef ORLOP_BASE_LOG_LIMIT_H
#define ORLOP_BASE_LOG_LIMIT_H

#include "base/logger.h"

enum { LOG_LIMIT_MS = 30 * 1000 };

struct log_limit { /* one per condition, used by one thread; zeroed: the next line passes */
    uint64_t quiet_until_ms;
    uint64_t suppressed; /* since the last line */
};

/* True: log it now. */
static inline bool log_limit_take(struct log_limit *limit, uint64_t now_ms)
{
    if (now_ms < limit->quiet_until_ms)
        return false;
    limit->quiet_until_ms = now_ms + LOG_LIMIT_MS;
    return true;
}

/* log_warn() for separate occurrences. The field `suppressed` counts those left out since the previous line. */
#define log_warn_limited(l, limit, now_ms, msg, ...)                                                                   \
    do {                                                                                                               \
        struct log_limit *log_limit_ = (limit);                                                                        \
        if (log_limit_take(log_limit_, now_ms)) {                                                                      \
            log_warn(l, msg, __VA_ARGS__, F_UINT("suppressed", log_limit_->suppressed));                               \
            log_limit_->suppressed = 0;                                                                                \
        } else {                                                                                                       \
            log_limit_->suppressed++;                                                                                  \
        }                                                                                                              \
    } while (0)

#endif
