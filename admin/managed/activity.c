#include "admin/managed/activity.h"

#include <assert.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include "base/encoding/text.h"

enum { FORMAT = 1 };

struct record {
    struct failure_part {
        char message[1023], format;
        char condition[64], reason[960];
    } failure;
    struct activity_part {
        char condition[64], percent[8];
    } activity;
};
static_assert(offsetof(struct record, activity) == 2048, "the layout is stored");

static int open_file(const char *managed_dir, int flags)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/last-failure", managed_dir);
    return open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
}

/* The lock is shared, so that the next activity can be published before this one ends. */
int activity_publish(const char *managed_dir, const char *condition, const char *percent)
{
    const int fd = open_file(managed_dir, O_RDWR | O_CREAT);
    struct activity_part part = {0};

    if (fd < 0)
        return -1;
    snprintf(part.condition, sizeof part.condition, "%s", condition);
    snprintf(part.percent, sizeof part.percent, "%s", percent);
    if (pwrite(fd, &part, sizeof part, offsetof(struct record, activity)) == (ssize_t)sizeof part &&
        fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0)
        return fd;
    close(fd);
    return -1;
}

void activity_note_failure(const char *managed_dir, struct activity_failure failure)
{
    const int fd = open_file(managed_dir, O_WRONLY | O_CREAT);
    struct failure_part part = {.format = FORMAT};

    if (fd < 0)
        return;
    snprintf(part.message, sizeof part.message, "%s", failure.message);
    snprintf(part.condition, sizeof part.condition, "%s", failure.condition);
    snprintf(part.reason, sizeof part.reason, "%s", failure.reason);
    (void)!write(fd, &part, sizeof part);
    close(fd);
}

#define FIELD(a, field) text_printf(a, "%.*s", (int)sizeof(field), field)

struct activity activity_read(struct arena *a, const char *managed_dir)
{
    const int fd = open_file(managed_dir, O_RDONLY);
    struct flock lock = {.l_type = F_WRLCK};
    struct record r = {0};
    bool is_held = false;

    if (fd >= 0) {
        is_held = fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
        (void)!read(fd, &r, sizeof r);
        close(fd);
    }
    if (!is_held)
        r.activity = (struct activity_part){0};
    return (struct activity){FIELD(a, r.activity.condition),
                             FIELD(a, r.activity.percent),
                             {.message = FIELD(a, r.failure.message),
                              .condition = r.failure.format == FORMAT ? FIELD(a, r.failure.condition) : NULL,
                              .reason = r.failure.format == FORMAT ? FIELD(a, r.failure.reason) : ""}};
}
