/* period -- when a certificate is valid, and when its end is worth a warning. */
#ifndef ORLOP_BASE_TLS_PERIOD_H
#define ORLOP_BASE_TLS_PERIOD_H

#include <stdbool.h>
#include <stdint.h>

struct trust_period {    /* Unix time */
    int64_t from, until; /* `until` is within */
};

/* Automatic renewal usually happens when a third of the lifetime is left, so the warning comes after that. */
enum { PERIOD_WARNING_DAYS = 30, PERIOD_WARNING_DIVISOR = 5, PERIOD_WARNING_S = PERIOD_WARNING_DAYS * 24 * 3600 };

/* `lifetime_s` is negative if it is unknown. */
static inline bool period_ends_soon(int64_t left_s, int64_t lifetime_s)
{
    return left_s < PERIOD_WARNING_S && (lifetime_s < 0 || left_s <= lifetime_s / PERIOD_WARNING_DIVISOR);
}

#endif
