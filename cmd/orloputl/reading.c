#include "cmd/orloputl/reading.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/json/write.h"
#include "base/os/free_space.h"
#include "base/os/scratch_dir.h"
#include "base/utf8.h"
#include "storage/disk/disk_posix.h"

enum { SPACE_CHECK_BYTES = 256 << 10 };

struct reading reading_begin(struct utl *u)
{
    const Orloputl__Keys *keys = &u->options.keys;

    signal(SIGPIPE, SIG_IGN); /* the scratch directory must be removed */
    return (struct reading){.u = u,
                            .out = u->results ?: stdout,
                            .keys = keys,
                            .prefix = bytes_str(keys->prefix),
                            .contains = bytes_str(keys->contains)};
}

bool reading_has_text(struct bytes b, struct bytes text)
{
    return text.len == 0 || (b.len > 0 && memmem(b.data, b.len, text.data, text.len) != NULL);
}

static err_t restore_in(struct reading *r, struct backup_job *j, const char *dir,
                        err_t (*use)(void *ctx, const struct backup_restore *restored), void *ctx)
{
    struct disk *disk = disk_posix_new(dir);
    err_t err = disk == NULL ? err_of_errno(errno) : disk->ops->mkdir(disk, "point");

    if (err == OK) {
        disk_posix_skip_syncs(disk);
        err = backup_job_restore(&r->u->task, j, disk, "point", use, ctx);
    } else {
        (void)utl_fail(r->u, err, "cannot use %s: %s", dir, err_text(err));
    }
    if (disk != NULL)
        disk_destroy(disk);
    return err;
}

err_t reading_restore(struct reading *r, struct backup_job *j,
                      err_t (*use)(void *ctx, const struct backup_restore *restored), void *ctx)
{
    struct output_file dir = {0};
    err_t err = output_dir_begin(r->u, utl_scratch_path(r->u), &dir);

    if (err == OK) {
        r->free_bytes = r->free_bytes ?: free_space_of(dir.part).bytes;
        j->reserve_bytes = r->free_bytes == FREE_SPACE_UNKNOWN ? 0 : r->free_bytes / 2;
        j->is_scratch = true;
        err = restore_in(r, j, dir.part, use, ctx);
    }
    output_file_deinit(&dir);
    if (err != ERR_NO_SPACE)
        return err;
    return utl_fail(r->u, err,
                    "reading the backup would take more than half of the %" PRIu64
                    " MB that are free in %s; set TMPDIR to a directory on a disk with more space",
                    r->free_bytes / 1000000, scratch_dir());
}

/* orlopctl keeps the output beside the scratch directory, and its size cannot be known beforehand. */
static bool has_room_for(struct reading *r, size_t bytes)
{
    r->unchecked_bytes += bytes;
    if (r->unchecked_bytes < SPACE_CHECK_BYTES || r->free_bytes == FREE_SPACE_UNKNOWN)
        return true;
    r->unchecked_bytes = 0;
    return free_space_of(scratch_dir()).bytes >= r->free_bytes / 2 + bytes;
}

void reading_write_bytes(struct buf *out, const char *name, struct bytes b)
{
    char suffixed[32];

    if (b.len == 0 || (utf8_is_valid(b) && memchr(b.data, 0, b.len) == NULL)) {
        json_write_styled(out, name, b, JSON_STYLE_TERMINAL);
        return;
    }
    snprintf(suffixed, sizeof suffixed, "%s_base64", name);
    json_write_base64(out, suffixed, b);
}

static err_t write_out(struct reading *r)
{
    if (!has_room_for(r, r->line.len))
        return ERR_NO_SPACE;
    if (r->u->task.progress.drawn_ms != 0 && isatty(fileno(r->out)))
        task_progress_end(&r->u->task);
    fwrite(r->line.data, 1, r->line.len, r->out);
    buf_clear(&r->line);
    r->write_errno = ferror(r->out) ? errno : 0;
    return r->write_errno != 0 ? ERR_IO : task_progress(&r->u->task, 0, 0);
}

err_t reading_print_line(struct reading *r)
{
    buf_append_byte(&r->line, '\n');
    return write_out(r);
}

err_t reading_send(struct reading *r, Orloputl__Result result)
{
    if (r->u->request == NULL)
        return OK;
    call_frame_append(&r->line, &orloputl__result__descriptor, &result);
    return write_out(r);
}

err_t reading_send_state(struct reading *r, uint32_t moments, int64_t revision)
{
    return reading_send(r, (Orloputl__Result){.state = &(Orloputl__State){.moments = moments, .revision = revision}});
}

/* A closed pipe now ends the program silently, as it does others. */
err_t reading_end(struct reading *r, err_t err)
{
    arena_deinit(&r->arena);
    buf_deinit(&r->line);
    if (err == OK && fflush(r->out) != 0)
        r->write_errno = errno;
    signal(SIGPIPE, SIG_DFL);
    if (r->write_errno == EPIPE)
        raise(SIGPIPE);
    return r->write_errno == 0 ? err : utl_fail(r->u, ERR_IO, "cannot write the output: %s", strerror(r->write_errno));
}
