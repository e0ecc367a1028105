#include "base/cli/progress.h"

#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/os/clock.h"

enum { DRAW_MS = 100, QUIET_MS = 500, BAR = 30 };

void progress_show(struct progress *p, const char *of, double part)
{
    int64_t now_ms = (int64_t)clock_monotonic_ms(), elapsed_ms;
    int full = (int)(part * BAR);

    if (p->began_ms == 0)
        p->began_ms = now_ms;
    elapsed_ms = now_ms - p->began_ms;
    if (elapsed_ms < QUIET_MS || now_ms - p->drawn_ms < DRAW_MS || !terminal_draws(STDERR_FILENO))
        return;
    p->drawn_ms = now_ms;
    fprintf(stderr, "\r\033[K%s ", p->what);
    if (part >= 0)
        fprintf(stderr, "[%.*s%*s] %.0f%%", full, "##############################", BAR - full, "", part * 100);
    if (of != NULL)
        fprintf(stderr, "%s%s", part >= 0 ? " of " : "", of);
    if (part > 0.01)
        fprintf(stderr, ", %.0f s left", (double)elapsed_ms / 1000 * (1 - part) / part);
}

void progress_end(struct progress *p)
{
    if (p->drawn_ms != 0)
        fprintf(stderr, "\r\033[K");
    p->began_ms = p->drawn_ms = 0;
}
