/* usage FILE COMMAND... -- runs a command, and writes its CPU time in microseconds and its peak RSS in KiB to FILE.
 *
 * Python cannot measure the RSS of its own children, because they inherit its peak. SIGTERM ends the command, and
 * counts as success. */
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/load/die.h"

static pid_t child;
static volatile sig_atomic_t was_ended;

static void end_child(int signal_number)
{
    was_ended = 1;
    kill(child, signal_number);
}

static long microseconds(struct timeval t)
{
    return (long)t.tv_sec * 1000000 + (long)t.tv_usec;
}

int main(int argc, char **argv)
{
    struct rusage used;
    FILE *file;
    int status, error;

    if (argc < 3)
        die("usage", "FILE COMMAND...");
    if ((error = posix_spawn(&child, argv[2], NULL, NULL, argv + 2, environ)) != 0)
        die(argv[2], strerror(error));
    signal(SIGTERM, end_child);
    if (wait4(child, &status, 0, &used) < 0 || (file = fopen(argv[1], "w")) == NULL)
        die(argv[1], strerror(errno));
    fprintf(file, "%ld %ld\n", microseconds(used.ru_utime) + microseconds(used.ru_stime), used.ru_maxrss);
    return fclose(file) != 0 || (status != 0 && !was_ended);
}
