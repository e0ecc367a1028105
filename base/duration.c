#include "base/duration.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* value / unit with as many decimals as it has. */
static int format_decimal(char *out, size_t size, uint64_t value, uint64_t unit, int decimals)
{
    int len = snprintf(out, size, "%" PRIu64 ".%0*" PRIu64, value / unit, decimals, value % unit);

    while (out[len - 1] == '0')
        len--;
    if (out[len - 1] == '.')
        len--;
    return len;
}

const char *duration_text(int64_t ns, char out[DURATION_TEXT_BYTES])
{
    const size_t size = DURATION_TEXT_BYTES;
    uint64_t value = ns < 0 ? 0 - (uint64_t)ns : (uint64_t)ns;
    uint64_t seconds = value / 1000000000;
    char *p = out;

    if (ns < 0)
        *p++ = '-';
    if (value == 0) {
        strcpy(p, "0s");
    } else if (value < 1000) {
        snprintf(p, size - 1, "%" PRIu64 "ns", value);
    } else if (value < 1000000) {
        strcpy(p + format_decimal(p, size - 1, value, 1000, 3), "\xc2\xb5s");
    } else if (value < 1000000000) {
        strcpy(p + format_decimal(p, size - 1, value, 1000000, 6), "ms");
    } else {
        if (seconds >= 3600)
            p += snprintf(p, 24, "%" PRIu64 "h", seconds / 3600);
        if (seconds >= 60)
            p += snprintf(p, 4, "%" PRIu64 "m", seconds / 60 % 60);
        strcpy(p + format_decimal(p, 14, value % 60000000000, 1000000000, 9), "s");
    }
    return out;
}
