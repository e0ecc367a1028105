#include "base/trace.h"

#include <stdarg.h>
#include <stdio.h>

void trace(const struct tracer *t, const char *format, ...)
{
    if (t != NULL && t->line != NULL) {
        char text[512]; /* in this block, because hardened builds zero it */
        va_list args;

        va_start(args, format);
        vsnprintf(text, sizeof text, format, args);
        va_end(args);
        t->line(t->ctx, text);
    }
}
