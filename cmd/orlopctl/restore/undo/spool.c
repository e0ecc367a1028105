#include "cmd/orlopctl/restore/undo/spool.h"

#include <errno.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/os/scratch_dir.h"
#include "cmd/orlopctl/past/results.h"

enum { NEWEST_BYTES_MAX = 16 << 20 };

static void move_to_file(struct spool *s, struct ctl *c)
{
    struct statvfs disk;

    if (s->file == NULL)
        s->file = results_open_scratch(c, "w+");
    if (fstatvfs(fileno(s->file), &disk) == 0 && disk.f_blocks > 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize < s->file_bytes + 2 * s->newest.len)
        ctl_fail(CTL_IO, "the plan needs more than half of the free space in %s; set TMPDIR to a larger disk",
                 scratch_dir());
    if (fwrite(s->newest.data, 1, s->newest.len, s->file) != s->newest.len || fflush(s->file) != 0)
        ctl_fail(CTL_IO, "cannot write the plan to a file in %s: %s; set TMPDIR to another directory", scratch_dir(),
                 strerror(errno));
    s->file_bytes += s->newest.len;
    buf_clear(&s->newest);
}

struct spooled spool_add(struct spool *s, struct ctl *c, struct bytes value)
{
    if (s->newest.len > 0 && s->newest.len + value.len > NEWEST_BYTES_MAX)
        move_to_file(s, c);
    buf_append_bytes(&s->newest, value);
    return (struct spooled){s->file_bytes + s->newest.len - value.len, value.len};
}

struct bytes spool_read(const struct spool *s, struct arena *arena, struct spooled place)
{
    void *data;

    if (place.len == 0)
        return (struct bytes){0};
    if (place.offset >= s->file_bytes)
        return arena_copy(arena, bytes_of(s->newest.data + (place.offset - s->file_bytes), place.len));
    data = arena_alloc(arena, place.len);
    if (pread(fileno(s->file), data, place.len, (off_t)place.offset) != (ssize_t)place.len)
        ctl_fail(CTL_IO, "cannot read the plan from its file in %s; check that disk, and repeat the command",
                 scratch_dir());
    return bytes_of(data, place.len);
}

void spool_deinit(struct spool *s)
{
    if (s->file != NULL)
        fclose(s->file);
    buf_deinit(&s->newest);
    *s = (struct spool){0};
}
