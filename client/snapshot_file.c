/* snapshot_file -- saves a snapshot stream: to a temporary file, which is synced and then renamed. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "client/orlop_private.h"

static struct orlop_reply *failure(const char *phrase, const char *path, const char *why)
{
    struct buf text = {0};
    struct orlop_reply *reply;

    buf_printf(&text, "%scannot save the snapshot as %s: %s", phrase, path, why);
    reply = reply_error(ORLOP_FAILED_PRECONDITION, buf_bytes(&text));
    buf_deinit(&text);
    return reply;
}

static struct orlop_reply *file_error(const char *path, int error)
{
    return failure(reason_phrase_of_err(err_of_errno(error)), path, strerror(error));
}

/* Returns the error, or NULL. */
static struct orlop_reply *receive(struct orlop_stream *s, int fd, const char *path, int64_t *size)
{
    struct orlop_reply *reply;

    while ((reply = orlop_read(s, -1)) != NULL && reply->code == ORLOP_OK) {
        struct orlop_reply *error = whole_file_write_all(fd, reply->chunk) ? NULL : file_error(path, errno);

        *size += (int64_t)reply->chunk.len;
        orlop_reply_free(reply);
        if (error != NULL)
            return error;
    }
    if (reply == NULL && *size == 0)
        return failure("", path, "the stream is not an unread snapshot");
    return reply != NULL || fsync(fd) == 0 ? reply : file_error(path, errno);
}

/* Overwrites `part`. Returns 0 or an errno. */
static int publish(char *part, const char *path)
{
    int error;

    if (rename(part, path) != 0) {
        error = errno;
        unlink(part);
        return error;
    }
    return folders_sync(dirname(part)) == OK ? 0 : errno;
}

static struct orlop_reply *save(struct orlop_stream *s, char *part, const char *path)
{
    const int fd = mkostemp(part, O_CLOEXEC);
    struct orlop_reply *reply;
    int64_t size = 0;
    int error;

    if (fd < 0)
        return file_error(path, errno);
    reply = receive(s, fd, path, &size);
    close(fd);
    if (reply != NULL) {
        unlink(part);
        return reply;
    }
    error = publish(part, path);
    if (error != 0)
        return file_error(path, error);
    reply = reply_empty(0);
    reply->count = size;
    return reply;
}

struct orlop_reply *orlop_snapshot_save(struct orlop_stream *snapshot, const char *path)
{
    MEMORY_OF(snapshot->client);
    struct buf part = {0};
    struct orlop_reply *reply;
    struct stat st;

    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
        return failure("", path, "it exists, and is not a regular file");
    buf_printf(&part, "%s.part-XXXXXX", path);
    buf_append_byte(&part, 0);
    reply = save(snapshot, (char *)part.data, path);
    buf_deinit(&part);
    return reply;
}
