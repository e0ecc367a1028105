/* resource_limits -- how much of the machine is for this process: all of it, or what its control groups
 * leave (cgroup v1 and v2, and every group above its own). */
#ifndef ORLOP_BASE_RESOURCE_LIMITS_H
#define ORLOP_BASE_RESOURCE_LIMITS_H

#include <stdint.h>

struct memory_limit {
    uint64_t machine_bytes;
    uint64_t group_bytes; /* UINT64_MAX: no group has a limit */
};

struct memory_limit memory_limit_of_process(void);
/* Whole cores, at least one; a part of one counts as one. */
unsigned cores_of_process(void);

/* The smallest limit of the groups that `root`/proc/self/cgroup names; UINT64_MAX: there is none. */
uint64_t memory_limit_of_groups(const char *root);
uint64_t core_limit_of_groups(const char *root);

#endif
