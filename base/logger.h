/* logger -- how a module hands a structured log line to the program around it.
 *
 * The edges and the member's lifecycle log; raft, storage's data path and watch do not (they
 * trace). A line is a level, a message with the exact text people grep for, and typed fields. The
 * sink decides about format, time and sampling; it must be callable from any thread. A NULL logger
 * swallows everything. */
#ifndef ORLOP_BASE_LOGGER_H
#define ORLOP_BASE_LOGGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR, LOG_PANIC, LOG_FATAL };

struct log_field {
    const char *key;
    enum { LOG_STR, LOG_INT, LOG_UINT, LOG_HEX_ID, LOG_BOOL, LOG_DURATION_NS, LOG_STRS } kind;
    union {
        const char *str;
        int64_t i;  /* LOG_INT, LOG_DURATION_NS */
        uint64_t u; /* LOG_UINT, LOG_HEX_ID (written as a lower-case hex string) */
        bool b;
        struct {
            const char *const *items;
            size_t count;
        } strs;
    };
};

#define F_STR(k, v)     ((struct log_field){.key = (k), .kind = LOG_STR, .str = (v)})
#define F_INT(k, v)     ((struct log_field){.key = (k), .kind = LOG_INT, .i = (v)})
#define F_UINT(k, v)    ((struct log_field){.key = (k), .kind = LOG_UINT, .u = (v)})
#define F_ID(k, v)      ((struct log_field){.key = (k), .kind = LOG_HEX_ID, .u = (v)})
#define F_BOOL(k, v)    ((struct log_field){.key = (k), .kind = LOG_BOOL, .b = (v)})
#define F_NS(k, v)      ((struct log_field){.key = (k), .kind = LOG_DURATION_NS, .i = (v)})
#define F_STRS(k, v, n) ((struct log_field){.key = (k), .kind = LOG_STRS, .strs = {(v), (n)}})

struct logger {
    enum log_level level; /* lines below it are dropped before any work */
    void (*write)(struct logger *l, enum log_level level, const char *caller, const char *msg,
                  const struct log_field *fields, size_t count);
};

static inline bool logger_enabled(const struct logger *l, enum log_level level)
{
    return l != NULL && level >= l->level;
}

/* log_info(l, "saved snapshot", F_UINT("snapshot-index", i)); at least one field. log_info0 has
 * none. */
#define LOG_STRING2(x) #x
#define LOG_STRING(x)  LOG_STRING2(x)
#define LOG_CALLER     __FILE__ ":" LOG_STRING(__LINE__)
#define LOG_AT(l, lvl, msg, ...)                                                                                       \
    do {                                                                                                               \
        struct logger *log_l_ = (l);                                                                                   \
        if (logger_enabled(log_l_, lvl)) {                                                                             \
            const struct log_field log_f_[] = {__VA_ARGS__};                                                           \
            log_l_->write(log_l_, lvl, LOG_CALLER, msg, log_f_, ARRAY_LEN(log_f_));                                    \
        }                                                                                                              \
    } while (0)
#define LOG_AT0(l, lvl, msg)                                                                                           \
    do {                                                                                                               \
        struct logger *log_l_ = (l);                                                                                   \
        if (logger_enabled(log_l_, lvl))                                                                               \
            log_l_->write(log_l_, lvl, LOG_CALLER, msg, NULL, 0);                                                      \
    } while (0)
#define log_debug(l, msg, ...) LOG_AT(l, LOG_DEBUG, msg, __VA_ARGS__)
#define log_info(l, msg, ...)  LOG_AT(l, LOG_INFO, msg, __VA_ARGS__)
#define log_warn(l, msg, ...)  LOG_AT(l, LOG_WARN, msg, __VA_ARGS__)
#define log_error(l, msg, ...) LOG_AT(l, LOG_ERROR, msg, __VA_ARGS__)
#define log_fatal(l, msg, ...) LOG_AT(l, LOG_FATAL, msg, __VA_ARGS__) /* logs; the caller ends the process */
#define log_info0(l, msg)      LOG_AT0(l, LOG_INFO, msg)
#define log_warn0(l, msg)      LOG_AT0(l, LOG_WARN, msg)

/* The rate limit for the line of a condition that repeats or lasts: at once, then at most every LOG_LIMIT_MS. */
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

#include "base/err.h" /* ARRAY_LEN */

#endif
