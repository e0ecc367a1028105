#include "storage/disk/read_ahead.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/job.h"

enum {
    ADVICE_BYTES = 128 << 10, /* the kernel may follow only the beginning of a longer hint */
    STROKE_BYTES = 2 << 20,   /* in flight at a time: a WAL sync may wait behind them */
    PAUSE_MS_MAX = 100,       /* stopping waits this long at most */
};

struct read_ahead {
    struct job job;
    struct buf paths;
    uint64_t bytes_left;
};

/* The hint does not block, so reading the last byte waits for the data. */
static bool read_stroke(int fd, uint64_t from, uint64_t to)
{
    uint8_t last;

    for (uint64_t at = from; at < to; at += ADVICE_BYTES)
        (void)posix_fadvise(fd, (off_t)at, (off_t)min_u64(ADVICE_BYTES, to - at), POSIX_FADV_WILLNEED);
    return pread(fd, &last, 1, (off_t)to - 1) == 1;
}

static void pause_as_long(uint64_t since_ms)
{
    const uint64_t ms = min_u64(clock_coarse_ms() - since_ms, PAUSE_MS_MAX);

    if (ms > 0)
        usleep((useconds_t)ms * 1000);
}

static void read_file(struct read_ahead *r, int fd)
{
    struct stat st;
    const uint64_t bytes = fstat(fd, &st) == 0 ? min_u64((uint64_t)st.st_size, r->bytes_left) : 0;

    r->bytes_left -= bytes;
    for (uint64_t at = 0; at < bytes && !r->job.should_stop; at += STROKE_BYTES) {
        const uint64_t began_ms = clock_coarse_ms();

        if (!read_stroke(fd, at, min_u64(at + STROKE_BYTES, bytes)))
            return;
        pause_as_long(began_ms);
    }
}

static void read_files(void *ctx)
{
    struct read_ahead *const r = ctx;
    const char *const paths = (const char *)r->paths.data;

    for (size_t at = 0; at < r->paths.len && r->bytes_left > 0 && !r->job.should_stop; at += strlen(paths + at) + 1) {
        const int fd = open(paths + at, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

        if (fd < 0)
            continue;
        read_file(r, fd);
        close(fd);
    }
}

struct read_ahead *read_ahead_start(struct bytes paths, uint64_t bytes_max)
{
    struct read_ahead *const r = mem_zalloc(sizeof *r);

    r->bytes_left = bytes_max;
    buf_append_bytes(&r->paths, paths);
    (void)job_start(&r->job, "read-ahead", read_files, r);
    return r;
}

void read_ahead_free(struct read_ahead *r)
{
    if (r == NULL)
        return;
    job_stop(&r->job);
    buf_deinit(&r->paths);
    mem_free(r);
}
