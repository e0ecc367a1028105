#include "cmd/orlopctl/host/call.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/version.h"

static enum orloputl_code fail(struct orloputl *u, const char *why)
{
    u->message = why;
    return ORLOPUTL_FAILED;
}

/* The files may hold Secrets, so no other program inherits them. */
static void set_flags(const Orloputl__Request *q, int flags)
{
    fcntl(q->results_fd, F_SETFD, flags);
    if (q->extract_fd != 0)
        fcntl(q->extract_fd, F_SETFD, flags);
}

enum orloputl_code call_into(struct orloputl *u, Orloputl__Request q, int results_fd)
{
    const int fd = memfd_create("request", 0);
    struct buf frame = {0};
    enum orloputl_code code;

    q.release = ORLOP_VERSION;
    q.results_fd = results_fd;
    call_frame_append(&frame, &orloputl__request__descriptor, &q);
    set_flags(&q, 0);
    /* orloputl ends when this lock is free. A process does not inherit it, and loses it however it ends. */
    if (fd < 0 || results_fd < 0 || pwrite(fd, frame.data, frame.len, 0) != (ssize_t)frame.len ||
        lockf(fd, F_TLOCK, 0) != 0)
        code = fail(u, text_printf(u->arena, "cannot run orloputl: %s", strerror(errno)));
    else
        code = orloputl_run(u, (const char *[]){"call", text_printf(u->arena, "%d", fd), NULL});
    set_flags(&q, FD_CLOEXEC);
    buf_deinit(&frame);
    close(fd);
    return code != ORLOPUTL_MISUSED ? code
                                    : fail(u, "orloputl is of another release than orlopctl " ORLOP_VERSION
                                              "; install the same one of both");
}

enum orloputl_code call_for(struct orloputl *u, Orloputl__Request q, Orloputl__Result *out)
{
    const int fd = memfd_create("results", MFD_CLOEXEC);
    const enum orloputl_code code = call_into(u, q, fd);
    FILE *results = fd < 0 ? NULL : fdopen(fd, "r");
    const Orloputl__Result *result;

    if (results == NULL)
        return code;
    rewind(results);
    result = call_frame_read(results, &orloputl__result__descriptor, u->arena);
    fclose(results);
    if (code != ORLOPUTL_OK || out == NULL)
        return code;
    if (result == NULL)
        return fail(u, "orloputl gave no result");
    *out = *result;
    return ORLOPUTL_OK;
}
