/* process_stats -- this process's statistics from /proc. A value that cannot be read is 0. */
#ifndef ORLOP_SERVER_PROCESS_STATS_H
#define ORLOP_SERVER_PROCESS_STATS_H

#include <stdint.h>

struct process_stats {
    double cpu_seconds, start_seconds, virtual_max;
    uint64_t fd_limit, fd_count, thread_count, resident_bytes, virtual_bytes;
    uint64_t received_bytes, sent_bytes; /* IP traffic of its whole network namespace */
};

void process_stats_read(struct process_stats *out);
uint64_t process_stats_resident_bytes(void); /* cheaper: it does not count file descriptors */

#endif
