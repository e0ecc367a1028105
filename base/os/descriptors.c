#include "base/os/descriptors.h"

#include "base/min.h"

#include <stdint.h>
#include <sys/resource.h>

enum {
    /* Each keeps its index and filter in memory. */
    TABLES_MIN = 100,
    TABLES_MAX = 512,
    SHARE = 8, /* of what is not reserved, for the tables, and once more for the others */
    /* Logs, locks, listeners and the tables' own books: some 30; the rest, and more where there is
     * more, is for peers, backups and snapshots. */
    OTHERS_MIN = DESCRIPTORS_RESERVED - TABLES_MIN,
    OTHERS_MAX = 200,
};

static size_t at_most(size_t n, size_t max)
{
    return n < max ? n : max;
}

struct descriptors descriptors_share(size_t limit)
{
    const size_t more = limit > DESCRIPTORS_RESERVED ? (limit - DESCRIPTORS_RESERVED) / SHARE : 0;
    const size_t tables = at_most(TABLES_MIN + more, TABLES_MAX), others = at_most(OTHERS_MIN + more, OTHERS_MAX);
    const size_t records = at_most(more / 4, TABLES_MAX), taken = tables + records + others;

    return (struct descriptors){tables, records, limit > taken ? limit - taken : 0};
}

struct descriptors descriptors_of_process(void)
{
    struct rlimit limit = {.rlim_cur = 0};

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY)
        return descriptors_share(SIZE_MAX);
    return descriptors_share(clamp_size(limit.rlim_cur));
}
