#include "server/metrics/process_stats.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

/* Unix time at which the machine started: start times in /proc count from there. */
static double boot_seconds(void)
{
    char line[256];
    unsigned long btime = 0;
    FILE *f = fopen("/proc/stat", "re");

    if (f == NULL)
        return 0;
    while (fgets(line, sizeof line, f) != NULL && sscanf(line, "btime %lu", &btime) != 1)
        continue;
    fclose(f);
    return (double)btime;
}

static void read_stat(struct process_stats *out)
{
    char line[1024];
    const char *p;
    unsigned long user = 0, system = 0, vsize = 0;
    unsigned long long start = 0;
    long threads = 0, resident = 0, ticks = sysconf(_SC_CLK_TCK);
    FILE *f = fopen("/proc/self/stat", "re");

    if (f == NULL)
        return;
    /* The name in brackets may hold anything; the fields behind the last bracket count. */
    if (fgets(line, sizeof line, f) != NULL && (p = strrchr(line, ')')) != NULL &&
        sscanf(p + 1, " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %lu %lu %*d %*d %*d %*d %ld %*d %llu %lu %ld",
               &user, &system, &threads, &start, &vsize, &resident) == 6) {
        out->thread_count = (uint64_t)threads;
        out->cpu_seconds = (double)(user + system) / (double)ticks;
        out->start_seconds = (double)start / (double)ticks;
        out->virtual_bytes = vsize;
        out->resident_bytes = (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE);
    }
    fclose(f);
}

/* Names and values are two lines of the same table. */
static uint64_t column(const char *names, const char *values, const char *name)
{
    uint64_t value = 0;

    for (;;) {
        size_t len = strcspn(names, " \n"), width = strcspn(values, " \n");

        if (len == 0 || width == 0)
            return 0;
        if (len == strlen(name) && memcmp(names, name, len) == 0)
            return sscanf(values, "%" SCNu64, &value) == 1 ? value : 0;
        names += len + (names[len] == ' ');
        values += width + (values[width] == ' ');
    }
}

static void read_network(struct process_stats *out)
{
    char names[1024], values[1024];
    FILE *f = fopen("/proc/self/net/netstat", "re");

    if (f == NULL)
        return;
    while (fgets(names, sizeof names, f) != NULL) {
        if (strncmp(names, "IpExt:", 6) != 0 || fgets(values, sizeof values, f) == NULL)
            continue;
        out->received_bytes = column(names, values, "InOctets");
        out->sent_bytes = column(names, values, "OutOctets");
        break;
    }
    fclose(f);
}

static uint64_t count_files(void)
{
    uint64_t count = 0;
    DIR *d = opendir("/proc/self/fd");

    if (d == NULL)
        return 0;
    while (readdir(d) != NULL)
        count++;
    closedir(d);
    return count < 3 ? 0 : count - 3; /* ".", "..", and the one that reads */
}

uint64_t process_stats_resident_bytes(void)
{
    struct process_stats stats = {0};

    read_stat(&stats);
    return stats.resident_bytes;
}

void process_stats_read(struct process_stats *out)
{
    struct rlimit limit;

    memset(out, 0, sizeof *out);
    read_stat(out);
    out->start_seconds += boot_seconds();
    read_network(out);
    out->fd_count = count_files();
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        out->fd_limit = limit.rlim_cur;
    out->virtual_max = getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY ? (double)limit.rlim_cur
                                                                                            : 18446744073709551615.0;
}
