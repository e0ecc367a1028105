/* confirm -- asks for confirmation before a large change. Scripts are not asked. */
#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/encoding/printable.h"
#include "base/encoding/text.h"
#include "cmd/orlopctl/commands.h"

/* An interactive shell makes each command the leader of the foreground process group; a script does not.
 * `exec -t` does so too, but its terminal has no size. */
bool ctl_is_typed(void)
{
    const char *prompt = getenv(CTL_PROMPT_PID);

    if (prompt != NULL && strtol(prompt, NULL, 10) == getppid())
        return isatty(STDOUT_FILENO);
    return terminal_has_size(STDOUT_FILENO) && tcgetpgrp(STDOUT_FILENO) == getpid();
}

bool ctl_can_ask(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

bool ctl_confirm(struct ctl *c, const char *format, ...)
{
    va_list args;
    const char *answer;

    fflush(stdout);
    va_start(args, format);
    printable_fprintf(stderr, "%s", text_vprintf(&c->arena, format, args));
    va_end(args);
    fputs(" [y/N] ", stderr);
    for (answer = ctl_read_line(c); isspace((unsigned char)*answer);)
        answer++;
    return strncasecmp(answer, "y", 1) == 0;
}
