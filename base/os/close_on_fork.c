#include "base/os/close_on_fork.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { CHILD_WAIT_MS = 5000 }; /* a child that is stopped must not block its parent for ever */

struct identity {
    dev_t device;
    ino_t inode; /* 0: not marked */
};

/* Global, like the descriptor table that it describes. It outlives every member, so it uses no member's allocator. */
static struct {
    pthread_mutex_t lock;   /* held across fork() */
    struct identity *marks; /* indexed by descriptor */
    size_t count;
    int done[2]; /* a pipe, which the child closes last */
} process = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void before_fork(void)
{
    pthread_mutex_lock(&process.lock);
    if (process.count == 0 || pipe2(process.done, O_CLOEXEC) != 0)
        process.done[0] = process.done[1] = -1;
}

/* Without the wait, the parent could stop and restart its server before the child is first scheduled. */
static void in_parent(void)
{
    const int error = errno;
    struct pollfd done = {.fd = process.done[0], .events = POLLIN};

    if (done.fd >= 0) {
        close(process.done[1]);
        while (poll(&done, 1, CHILD_WAIT_MS) < 0 && errno == EINTR)
            continue;
        close(done.fd);
    }
    pthread_mutex_unlock(&process.lock);
    errno = error;
}

static bool is_marked(int fd)
{
    const struct identity *mark = &process.marks[fd];
    struct stat file;

    return mark->inode != 0 && fstat(fd, &file) == 0 && file.st_dev == mark->device && file.st_ino == mark->inode;
}

static void in_child(void)
{
    for (int fd = 0; (size_t)fd < process.count; fd++) {
        if (is_marked(fd))
            close(fd);
    }
    process.count = 0;
    if (process.done[0] >= 0) {
        close(process.done[0]);
        close(process.done[1]);
    }
    pthread_mutex_unlock(&process.lock);
}

static void register_handlers(void)
{
    pthread_atfork(before_fork, in_parent, in_child);
}

static bool grow(size_t count)
{
    struct identity *marks = realloc(process.marks, count * sizeof *marks);

    if (marks == NULL)
        return false;
    memset(marks + process.count, 0, (count - process.count) * sizeof *marks);
    process.marks = marks;
    process.count = count;
    return true;
}

void close_on_fork(int fd)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct stat file;

    if (fd < 0 || fstat(fd, &file) != 0)
        return;
    pthread_once(&once, register_handlers);
    pthread_mutex_lock(&process.lock);
    if ((size_t)fd < process.count || grow(2 * (size_t)fd + 1))
        process.marks[fd] = (struct identity){file.st_dev, file.st_ino};
    pthread_mutex_unlock(&process.lock);
}
