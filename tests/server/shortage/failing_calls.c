/* failing_calls -- preloaded into a program, it makes system calls on the files below DATA_DIR fail as SWITCH_FILE says.
 * faults.py compiles it and writes that file. */
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#ifndef DATA_DIR
#define DATA_DIR    "/data"
#define SWITCH_FILE "switch"
#endif

/* As in faults.py */
enum {
    OPEN = 1,
    CREATE = 2,
    LIST = 4,
    RENAME = 8,
    REMOVE = 16,
    WRITE = 32,
    STAT = 64,
    SYNC = 128,
    READ_TABLE = 256,
    STAT_OPEN_FILE = 512,
    SYNC_TABLE_DIRECTORY = 1024,
    WRITE_TABLE = 2048,
    WRITE_MANIFEST = 4096,
};

static struct {
    _Atomic int error;
    _Atomic int spared; /* so many of those calls still succeed */
    _Atomic int failed;
    _Atomic int calls;
    _Atomic int holds_flushes; /* writes to SST files wait */
} *fault;

__attribute__((constructor)) static void map_switch(void)
{
    const int fd = (int)syscall(SYS_openat, AT_FDCWD, SWITCH_FILE, O_RDWR | O_CLOEXEC);
    void *mapped = mmap(NULL, sizeof *fault, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    if (mapped == MAP_FAILED)
        abort();
    close(fd);
    fault = mapped;
}

/* RocksDB's paths lead through a descriptor. */
static bool is_in_store(int dir, const char *path)
{
    char link[32], target[PATH_MAX] = "";

    if (path[0] == '/' && sscanf(path, "/proc/thread-self/fd/%d", &dir) != 1)
        return strncmp(path, DATA_DIR, strlen(DATA_DIR)) == 0;
    snprintf(link, sizeof link, "/proc/thread-self/fd/%d", dir);
    return readlink(link, target, sizeof target - 1) > 0 && strncmp(target, DATA_DIR, strlen(DATA_DIR)) == 0;
}

static bool fails(int call, int dir, const char *path)
{
    if (fault == NULL || (fault->calls & call) == 0 || !is_in_store(dir, path) || fault->spared-- > 0)
        return false;
    fault->failed++;
    /* Looking at a file never gives EPERM, and RocksDB asserts that. */
    errno = call == STAT && fault->error == EPERM ? EACCES : fault->error;
    return true;
}

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define FAILING(type, name, call, dir, path, failure, parameters, arguments)                                           \
    type name parameters                                                                                               \
    {                                                                                                                  \
        return fails(call, dir, path) ? failure : REAL(name) arguments;                                                \
    }

FAILING(DIR *, opendir, OPEN | LIST, AT_FDCWD, p, NULL, (const char *p), (p))
FAILING(DIR *, fdopendir, LIST, fd, "", NULL, (int fd), (fd))
FAILING(FILE *, fopen, OPEN, AT_FDCWD, p, NULL, (const char *p, const char *mode), (p, mode))
FAILING(int, mkdir, CREATE, AT_FDCWD, p, -1, (const char *p, mode_t mode), (p, mode))
FAILING(int, mkdirat, CREATE, d, p, -1, (int d, const char *p, mode_t mode), (d, p, mode))
FAILING(int, link, CREATE, AT_FDCWD, to, -1, (const char *p, const char *to), (p, to))
FAILING(int, rename, RENAME, AT_FDCWD, p, -1, (const char *p, const char *to), (p, to))
FAILING(int, renameat, RENAME, d, p, -1, (int d, const char *p, int e, const char *to), (d, p, e, to))
FAILING(int, unlink, REMOVE, AT_FDCWD, p, -1, (const char *p), (p))
FAILING(int, unlinkat, REMOVE, d, p, -1, (int d, const char *p, int flags), (d, p, flags))
FAILING(int, fallocate, WRITE, fd, "", -1, (int fd, int mode, off_t at, off_t len), (fd, mode, at, len))
FAILING(int, fallocate64, WRITE, fd, "", -1, (int fd, int mode, off64_t at, off64_t len), (fd, mode, at, len))
FAILING(int, access, STAT, AT_FDCWD, p, -1, (const char *p, int mode), (p, mode))
FAILING(int, faccessat, STAT, d, p, -1, (int d, const char *p, int mode, int flags), (d, p, mode, flags))
FAILING(int, stat, STAT, AT_FDCWD, p, -1, (const char *p, struct stat *out), (p, out))
FAILING(int, stat64, STAT, AT_FDCWD, p, -1, (const char *p, struct stat64 *out), (p, out))
FAILING(int, fstatat64, STAT, d, p, -1, (int d, const char *p, struct stat64 *out, int flags), (d, p, out, flags))
FAILING(int, fstat64, STAT_OPEN_FILE, fd, "", -1, (int fd, struct stat64 *out), (fd, out))
FAILING(int, fdatasync, SYNC, fd, "", -1, (int fd), (fd))

static bool path_has(int fd, const char *part)
{
    char link[32], path[PATH_MAX] = "";
    ssize_t len;

    snprintf(link, sizeof link, "/proc/thread-self/fd/%d", fd);
    len = readlink(link, path, sizeof path - 2);
    if (len > 0)
        path[len] = '$';
    return strstr(path, part) != NULL;
}

int fsync(int fd)
{
    return fails(path_has(fd, "/member/kv$") ? SYNC | SYNC_TABLE_DIRECTORY : SYNC, fd, "") ? -1 : REAL(fsync)(fd);
}

static int kind_of_write(int fd)
{
    if (fault == NULL || ((fault->calls & (WRITE_TABLE | WRITE_MANIFEST)) == 0 && !fault->holds_flushes))
        return WRITE;
    return WRITE | (path_has(fd, ".sst$") ? WRITE_TABLE : 0) | (path_has(fd, "/MANIFEST-") ? WRITE_MANIFEST : 0);
}

ssize_t write(int fd, const void *bytes, size_t len)
{
    const int call = kind_of_write(fd);

    while ((call & WRITE_TABLE) != 0 && fault->holds_flushes)
        usleep(1000);
    return fails(call, fd, "") ? -1 : REAL(write)(fd, bytes, len);
}

/* The first write that fails has stored a part. As in the kernel, that ends with a page. */
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t at)
{
    char page[4096];
    const size_t rest = sizeof page - (size_t)at % sizeof page;
    size_t len = 0;

    if (!fails(WRITE, fd, ""))
        return REAL(pwritev64)(fd, parts, count, at);
    for (int i = 0; i < count && len < rest; i++) {
        const size_t taken = parts[i].iov_len < rest - len ? parts[i].iov_len : rest - len;

        memcpy(page + len, parts[i].iov_base, taken);
        len += taken;
    }
    return fault->failed == 1 && len == rest ? pwrite64(fd, page, len, at) : -1;
}

static int open_or_fail(int dir, const char *path, int flags, mode_t mode)
{
    const int call = (flags & O_CREAT) != 0 ? OPEN | CREATE : strstr(path, ".sst") != NULL ? OPEN | READ_TABLE : OPEN;

    return fails(call, dir, path) ? -1 : (int)syscall(SYS_openat, dir, path, flags | O_LARGEFILE, mode);
}

#define OPENING(name, dir, ...)                                                                                        \
    int name(__VA_ARGS__, int flags, ...)                                                                              \
    {                                                                                                                  \
        va_list rest;                                                                                                  \
        mode_t mode;                                                                                                   \
                                                                                                                       \
        va_start(rest, flags);                                                                                         \
        mode = va_arg(rest, mode_t); /* the kernel ignores it unless the file is created */                            \
        va_end(rest);                                                                                                  \
        return open_or_fail(dir, path, flags, mode);                                                                   \
    }

OPENING(open, AT_FDCWD, const char *path)
OPENING(open64, AT_FDCWD, const char *path)
OPENING(openat64, dir, int dir, const char *path)

int __open64_2(const char *path, int flags)
{
    return open_or_fail(AT_FDCWD, path, flags, 0);
}

int __openat64_2(int dir, const char *path, int flags)
{
    return open_or_fail(dir, path, flags, 0);
}
