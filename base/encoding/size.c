#include "base/encoding/size.h"

#include <stdio.h>

void size_text(uint64_t bytes, char out[SIZE_TEXT_BYTES])
{
    static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    double value = (double)bytes;
    size_t unit = 0;
    unsigned tenths;

    for (; value >= 1000; unit++)
        value /= 1000;
    tenths = (unsigned)(value * 20 + 1) / 2; /* rounded, without libm */
    value = (double)tenths / 10;
    snprintf(out, SIZE_TEXT_BYTES, unit > 0 && value < 10 ? "%.1f %s" : "%.0f %s", value, units[unit]);
}
