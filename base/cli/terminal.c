#include "base/cli/terminal.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

static bool says(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && *value != '\0';
}

bool terminal_draws(int fd)
{
    return isatty(fd) && says("TERM") && strcmp(getenv("TERM"), "dumb") != 0;
}

bool terminal_has_colours(int fd)
{
    return terminal_draws(fd) && !says("NO_COLOR");
}

static struct winsize window_of(int fd)
{
    struct winsize window;

    return ioctl(fd, TIOCGWINSZ, &window) == 0 ? window : (struct winsize){0};
}

bool terminal_has_size(int fd)
{
    return window_of(fd).ws_col > 0;
}

size_t terminal_columns(int fd)
{
    return terminal_draws(fd) && terminal_has_size(fd) ? window_of(fd).ws_col : SIZE_MAX;
}

size_t terminal_rows(int fd)
{
    return window_of(fd).ws_row ?: SIZE_MAX;
}
