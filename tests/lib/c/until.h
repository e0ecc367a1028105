/* until -- waiting in tests: for a condition, with one generous deadline on the monotonic clock. */
#ifndef ORLOP_TESTS_UNTIL_H
#define ORLOP_TESTS_UNTIL_H

#include <stdbool.h>
#include <stdint.h>

/* Only a failing test waits this long. */
enum { UNTIL_MS = 60000 };

/* Runs `step` until `condition` holds. Yields false if it still does not hold after UNTIL_MS. */
#define EVENTUALLY_BY(step, condition)                                                                                 \
    __extension__({                                                                                                    \
        const uint64_t deadline_ms_ = monotonic_ms() + UNTIL_MS;                                                       \
        bool late_ = false, met_;                                                                                      \
        while (!(met_ = (condition)) && !late_) {                                                                      \
            late_ = monotonic_ms() >= deadline_ms_;                                                                    \
            step;                                                                                                      \
        }                                                                                                              \
        met_;                                                                                                          \
    })

/* The same for a condition that another thread or process brings about. */
#define EVENTUALLY(condition) EVENTUALLY_BY(let_pass_ms(1), condition)

/* These abort the test at the deadline, with the text of the condition. They work on any thread. */
#define UNTIL(condition)          until_require(EVENTUALLY(condition), #condition, __FILE__, __LINE__)
#define UNTIL_BY(step, condition) until_require(EVENTUALLY_BY(step, condition), #condition, __FILE__, __LINE__)

void until_require(bool met, const char *condition, const char *file, int line);

uint64_t monotonic_ms(void);

/* Returns once a change to a file gets a later ctime than every change so far. The kernel stamps files from a coarse
 * clock, and a ctime cannot be set. */
void until_next_file_time(void);

/* Only where the passing of time is the subject: a TTL, an injected delay, a check that nothing happens. */
void let_pass_ms(uint64_t ms);
void let_pass_us(uint64_t us);

#endif
