/* forks -- detects fork() without a system call per request. The counter is the one piece of state
 * that describes the process and not a handle. */
#include "client/orlop_private.h"

static unsigned count; /* written only in a new child, which has one thread */

static void count_fork(void)
{
    count++;
}

__attribute__((constructor)) static void register_handler(void)
{
    pthread_atfork(NULL, NULL, count_fork);
}

unsigned forks_count(void)
{
    return count;
}
