/* disk_posix -- struct disk over a directory of the real file system.
 *
 * Every path is taken relative to the descriptor of the root or of a pinned directory. Any other absolute path stays
 * absolute. Nothing here has state but these descriptors and the last failure, so several threads may use one disk on
 * different files. */
#include "storage/disk/disk_posix.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/descriptors.h"
#include "base/os/free_space.h"
#include "base/os/shared_access.h"
#include "base/prng.h"

enum { WHY_MAX = 512, PINS_MAX = 4, NAMES_MAX = 3 };
#define SYNC "sync" /* its errors never pass */

struct pin {
    char *_Atomic path; /* as below_root() gives it; NULL: the slot is free. It is set after `fd` */
    int fd;
};

struct posix_disk {
    struct disk base;
    int root;
    bool is_multiuser, skips_syncs;
    char *name, *real_name; /* of the root */
    struct pin pins[PINS_MAX];
    const char *shown, *shown_path; /* disk_posix_show_as() */
    struct {
        char *path, *name;
    } names[NAMES_MAX]; /* disk_posix_set_name() */
    size_t name_count;
    pthread_mutex_t lock;
    err_t failure; /* the last one; under the lock, as is `why` */
    char why[WHY_MAX];
};

struct disk_file {
    int fd;
    bool is_direct;
};

/* Parts per system call; well below IOV_MAX, and it bounds the stack. */
enum { PARTS_MAX = 256 };

static const struct disk_ops posix_ops;

static int root_of(struct disk *d)
{
    return ((struct posix_disk *)d)->root;
}

/* --- pins --- */

/* What follows `dir` in `path`; ".": nothing. NULL: the path is not at or below it. */
static const char *below(const char *dir, const char *path)
{
    const size_t len = strlen(dir);

    if (strncmp(path, dir, len) != 0 || (path[len] != '/' && path[len] != '\0'))
        return NULL;
    path += len + strspn(path + len, "/");
    return *path == '\0' ? "." : path;
}

static const char *below_root(const struct posix_disk *p, const char *path)
{
    return p->name[0] == '/' ? below(p->name, path) ?: path : path;
}

/* From the deepest pin. `as_entry`: but not from that of the path itself. */
static struct disk_at resolve(struct disk *d, const char *path, bool as_entry)
{
    const struct posix_disk *p = (struct posix_disk *)d;
    const char *relative = below_root(p, p->shown != NULL && strcmp(path, p->shown) == 0 ? p->shown_path : path);
    struct disk_at at = {p->root, relative};
    size_t depth = 0;

    for (const struct pin *pin = p->pins; pin < p->pins + PINS_MAX; pin++) {
        const char *rest = pin->path == NULL ? NULL : below(pin->path, relative);

        if (rest != NULL && strlen(pin->path) > depth && !(as_entry && strcmp(rest, ".") == 0)) {
            at = (struct disk_at){pin->fd, rest};
            depth = strlen(pin->path);
        }
    }
    return at;
}

struct disk_at disk_posix_at(struct disk *d, const char *path)
{
    descriptors_fill_standard(); /* every open of a store's file begins here */
    return resolve(d, path, false);
}

struct disk_at disk_posix_entry(struct disk *d, const char *path)
{
    return resolve(d, path, true);
}

int disk_posix_pinned(struct disk *d, const char *path)
{
    const struct posix_disk *p = (struct posix_disk *)d;

    for (const struct pin *pin = p->pins; pin < p->pins + PINS_MAX; pin++)
        if (pin->path != NULL && strcmp(pin->path, below_root(p, path)) == 0)
            return pin->fd;
    return -1;
}

static bool add_pin(struct disk *d, const char *path, struct disk_at at)
{
    struct posix_disk *p = (struct posix_disk *)d;
    size_t slot = 0;
    int fd;

    if (disk_posix_pinned(d, path) >= 0)
        return true;
    fd = openat(at.dir, at.name, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    while (slot < PINS_MAX && p->pins[slot].path != NULL)
        slot++;
    assert(slot < PINS_MAX);
    p->pins[slot].fd = fd;
    p->pins[slot].path = mem_strdup(below_root(p, path));
    return true;
}

bool disk_posix_pin(struct disk *d, const char *path, struct disk *resolver)
{
    return add_pin(d, path, disk_posix_at(resolver, path));
}

bool disk_posix_pin_root_as(struct disk *d, const char *path)
{
    return add_pin(d, path, disk_posix_at(d, "."));
}

static void release(struct pin *pin)
{
    if (pin->path != NULL)
        close(pin->fd);
    mem_free(pin->path);
    pin->path = NULL;
}

void disk_posix_unpin(struct disk *d, const char *path)
{
    struct posix_disk *p = (struct posix_disk *)d;

    for (struct pin *pin = p->pins; pin < p->pins + PINS_MAX; pin++)
        if (pin->path != NULL && below(below_root(p, path), pin->path) != NULL)
            release(pin);
}

void disk_posix_show_as(struct disk *d, const char *path, const char *name)
{
    struct posix_disk *p = (struct posix_disk *)d;

    p->shown = name;
    p->shown_path = path;
}

void disk_posix_set_name(struct disk *d, const char *path, const char *name)
{
    struct posix_disk *p = (struct posix_disk *)d;

    assert(p->name_count < NAMES_MAX);
    p->names[p->name_count].path = mem_strdup(path);
    p->names[p->name_count++].name = mem_strdup(name);
}

const char *disk_posix_name(struct disk *d, const char *path, char out[DIR_PATH_MAX])
{
    const struct posix_disk *p = d != NULL && d->ops == &posix_ops ? (struct posix_disk *)d : NULL;

    for (size_t i = 0; p != NULL && i < p->name_count; i++) {
        const char *dir = p->names[i].path, *rest = below(dir, dir[0] == '/' ? path : below_root(p, path));

        if (rest == NULL)
            continue;
        if (strcmp(rest, ".") == 0)
            snprintf(out, DIR_PATH_MAX, "%s", p->names[i].name);
        else
            snprintf(out, DIR_PATH_MAX, "%s/%s", p->names[i].name, rest);
        return out;
    }
    snprintf(out, DIR_PATH_MAX, "%s", path);
    return out;
}

const char *disk_posix_root(struct disk *d)
{
    return ((struct posix_disk *)d)->name;
}

const char *disk_posix_real_root(struct disk *d)
{
    return ((struct posix_disk *)d)->real_name;
}

/* --- operations --- */

static err_t why(struct disk *d, char *out, size_t size)
{
    struct posix_disk *p = (struct posix_disk *)d;
    err_t err;

    pthread_mutex_lock(&p->lock);
    snprintf(out, size, "%s", p->why);
    err = p->failure;
    pthread_mutex_unlock(&p->lock);
    return err;
}

/* errno says what happened. */
static err_t failed(struct disk *d, const char *what, const char *path)
{
    struct posix_disk *p = (struct posix_disk *)d;
    bool inside = path[0] != '/' && strcmp(p->name, ".") != 0;
    int number = errno;
    err_t err = err_of_errno(number);
    char whole[DIR_PATH_MAX], name[DIR_PATH_MAX];

    if (err == ERR_NOT_FOUND || err == ERR_EXISTS)
        return err;
    if (strcmp(what, SYNC) == 0)
        err = err_final(err);
    snprintf(whole, sizeof whole, "%s%s%s", inside ? p->name : "", inside ? "/" : "", path);
    pthread_mutex_lock(&p->lock);
    p->failure = err;
    snprintf(p->why, sizeof p->why, "cannot %s %s: %s", what, disk_posix_name(d, whole, name),
             err == ERR_NOT_REGULAR ? err_text(err) : strerror(number));
    pthread_mutex_unlock(&p->lock);
    return err;
}

/* Of an open file, which may have been renamed since: the kernel knows what it is called. */
static err_t file_failed(struct disk *d, const char *what, const struct disk_file *f)
{
    char link[40], path[WHY_MAX];
    int number = errno;
    ssize_t n;

    snprintf(link, sizeof link, "/proc/thread-self/fd/%d", f->fd);
    n = readlink(link, path, sizeof path - 1);
    path[n > 0 ? n : 0] = '\0';
    errno = number;
    return failed(d, what, n > 0 ? path : "a file");
}

/* Others would give an error at the first read that says nothing. */
static int check_regular(int fd)
{
    struct stat st;

    if (fstat(fd, &st) != 0)
        return errno;
    return S_ISREG(st.st_mode) ? 0 : S_ISDIR(st.st_mode) ? EISDIR : ESPIPE;
}

static void share(struct disk *d, struct disk_at at)
{
    if (((struct posix_disk *)d)->is_multiuser)
        shared_access_grant_at(root_of(d), at.dir, at.name);
}

static err_t open_file(struct disk *d, const char *path, int flags, struct disk_file **out)
{
    /* O_NONBLOCK: a pipe would wait for somebody at its other end. Regular files know nothing of
     * it. */
    int how = ((flags & DISK_READ_ONLY) != 0 ? O_RDONLY : O_RDWR) | O_NONBLOCK;
    const struct disk_at at = disk_posix_at(d, path);
    int fd, wrong;

    if ((flags & DISK_CREATE) != 0)
        how |= O_CREAT;
    if ((flags & DISK_EXCLUSIVE) != 0)
        how |= O_EXCL;
    do
        fd = openat(at.dir, at.name, how | O_CLOEXEC, 0600);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return failed(d, "open", path);
    wrong = check_regular(fd);
    if (wrong != 0) {
        close(fd);
        errno = wrong;
        return failed(d, "open", path);
    }
    if ((flags & DISK_CREATE) != 0)
        share(d, at);
    if ((flags & DISK_NO_READ_AHEAD) != 0)
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    *out = mem_zalloc(sizeof **out);
    (*out)->fd = fd;
    (*out)->is_direct = (flags & DISK_UNCACHED) != 0 && fcntl(fd, F_SETFL, O_DIRECT) == 0;
    return OK;
}

static void close_file(struct disk *d, struct disk_file *f)
{
    (void)d;
    close(f->fd); /* what matters was synced, with its own result, before */
    mem_free(f);
}

static err_t file_size(struct disk *d, struct disk_file *f, uint64_t *bytes)
{
    struct stat st;

    if (fstat(f->fd, &st) != 0)
        return file_failed(d, "stat", f);
    *bytes = (uint64_t)st.st_size;
    return OK;
}

/* O_DIRECT needs an aligned buffer, offset and length. Returns as pread() does. */
static ssize_t read_direct(int fd, void *out, size_t len, uint64_t at)
{
    enum { ALIGN = 4096 };
    const size_t head = (size_t)(at % ALIGN), whole = (head + len + ALIGN - 1) / ALIGN * ALIGN;
    uint8_t *memory = mem_alloc(whole + ALIGN), *aligned = memory + -(uintptr_t)memory % ALIGN;
    ssize_t n = pread(fd, aligned, whole, (off_t)(at - head));
    const int number = errno;

    if (n > 0) {
        n = (ssize_t)min_size((size_t)n - min_size((size_t)n, head), len);
        memcpy(out, aligned + head, (size_t)n);
    }
    mem_free(memory);
    errno = number;
    return n;
}

static ssize_t read_some(struct disk_file *f, void *out, size_t len, uint64_t at)
{
    if (f->is_direct) {
        const ssize_t n = read_direct(f->fd, out, len, at);

        if (n >= 0 || errno != EINVAL)
            return n;
        f->is_direct = fcntl(f->fd, F_SETFL, 0) != 0; /* the file system has accepted the flag, but not the read */
    }
    return pread(f->fd, out, len, (off_t)at);
}

static err_t read_file(struct disk *d, struct disk_file *f, uint64_t at, void *out, size_t len, size_t *got)
{
    size_t done = 0;

    while (done < len) {
        ssize_t n = read_some(f, (uint8_t *)out + done, len - done, at + done);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return file_failed(d, "read", f);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    *got = done;
    return OK;
}

/* Writes all of one vector, which it uses up. */
static err_t write_vector(struct disk *d, const struct disk_file *f, uint64_t at, struct iovec *iov, size_t count)
{
    while (count > 0) {
        ssize_t n = pwritev(f->fd, iov, (int)count, (off_t)at);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return file_failed(d, "write", f);
        at += (uint64_t)n;
        for (size_t left = (size_t)n; count > 0; iov++, count--) {
            if (left < iov->iov_len) {
                iov->iov_base = (uint8_t *)iov->iov_base + left;
                iov->iov_len -= left;
                break;
            }
            left -= iov->iov_len;
        }
        if (n == 0 && count > 0)
            return ERR_IO; /* a regular file never does this; do not spin if one does */
    }
    return OK;
}

static err_t write_file(struct disk *d, struct disk_file *f, uint64_t at, const struct bytes *parts, size_t count)
{
    struct iovec iov[PARTS_MAX] __attribute__((uninitialized)); /* hardening would zero 4 KiB for each write */

    while (count > 0) {
        size_t n = 0;
        uint64_t bytes = 0;
        err_t err;

        for (; count > 0 && n < PARTS_MAX; parts++, count--) {
            if (parts->len == 0)
                continue;
            iov[n++] = (struct iovec){(void *)(uintptr_t)parts->data, parts->len};
            bytes += parts->len;
        }
        err = write_vector(d, f, at, iov, n);
        if (err != OK)
            return err;
        at += bytes;
    }
    return OK;
}

static err_t sync_file(struct disk *d, struct disk_file *f)
{
    /* Not repeated on EINTR: after a failed sync nobody can tell what is on the platter. */
    return ((struct posix_disk *)d)->skips_syncs || fdatasync(f->fd) == 0 ? OK : file_failed(d, SYNC, f);
}

static void write_back(struct disk *d, struct disk_file *f, uint64_t at, uint64_t len)
{
    (void)d;
    (void)!sync_file_range(f->fd, (off_t)at, (off_t)len, SYNC_FILE_RANGE_WRITE); /* the sync will tell */
}

static void uncache(struct disk *d, struct disk_file *f)
{
    (void)d;
    (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
}

static err_t truncate_file(struct disk *d, struct disk_file *f, uint64_t bytes)
{
    int rc;

    do
        rc = ftruncate(f->fd, (off_t)bytes);
    while (rc != 0 && errno == EINTR);
    return rc == 0 ? OK : file_failed(d, "resize", f);
}

/* Zeros would take no space on a file system that compresses or deduplicates. */
static err_t write_noise(struct disk *d, struct disk_file *f, uint64_t from, uint64_t to, uint64_t seed)
{
    uint64_t noise[2048];
    struct prng prng;
    err_t err = OK;

    prng_init(&prng, seed + from);
    for (uint64_t at = from; at < to && err == OK; at += sizeof noise) {
        const struct bytes part = bytes_of(noise, (size_t)min_u64(to - at, sizeof noise));

        for (size_t i = 0; i < ARRAY_LEN(noise); i++)
            noise[i] = prng_next(&prng);
        err = write_file(d, f, at, &part, 1);
    }
    return err;
}

/* Some file systems lack fallocate(), and on ZFS it succeeds without reserving a block. */
static err_t allocate(struct disk *d, struct disk_file *f, uint64_t bytes)
{
    const off_t first_hole = lseek(f->fd, 0, SEEK_HOLE);
    struct stat st;
    int rc;

    do
        rc = fallocate(f->fd, 0, 0, (off_t)bytes);
    while (rc != 0 && errno == EINTR);
    if ((rc != 0 && errno != EOPNOTSUPP) || fstat(f->fd, &st) != 0)
        return file_failed(d, "allocate blocks for", f);
    if (rc == 0 && (uint64_t)st.st_blocks * S_BLKSIZE >= bytes)
        return OK;
    return write_noise(d, f, first_hole < 0 ? 0 : (uint64_t)first_hole, bytes, st.st_ino);
}

static err_t rename_file(struct disk *d, const char *from, const char *to)
{
    const struct disk_at a = disk_posix_entry(d, from), b = disk_posix_entry(d, to);

    return renameat(a.dir, a.name, b.dir, b.name) == 0 ? OK : failed(d, "rename", from);
}

static err_t unlink_file(struct disk *d, const char *path)
{
    const struct disk_at at = disk_posix_entry(d, path);

    return unlinkat(at.dir, at.name, 0) == 0 ? OK : failed(d, "remove", path);
}

static err_t remove_dir(struct disk *d, const char *path)
{
    const struct disk_at at = disk_posix_entry(d, path);

    return unlinkat(at.dir, at.name, AT_REMOVEDIR) == 0 ? OK : failed(d, "remove", path);
}

static err_t make_dir(struct disk *d, const char *path)
{
    const struct disk_at at = disk_posix_at(d, path);
    struct stat st;

    if (mkdirat(at.dir, at.name, 0700) == 0) {
        share(d, at);
        return OK;
    }
    if (errno != EEXIST)
        return failed(d, "create", path);
    if (fstatat(at.dir, at.name, &st, 0) != 0)
        return failed(d, "stat", path);
    return S_ISDIR(st.st_mode) ? OK : ERR_EXISTS;
}

static err_t open_dir(struct disk *d, const char *path, int *fd)
{
    const struct disk_at at = disk_posix_at(d, path);

    *fd = openat(at.dir, at.name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return *fd >= 0 ? OK : failed(d, "open", path);
}

static err_t sync_dir(struct disk *d, const char *path)
{
    int fd = -1;
    err_t err = open_dir(d, path, &fd);

    if (err != OK)
        return err;
    err = ((struct posix_disk *)d)->skips_syncs || fsync(fd) == 0 ? OK : failed(d, SYNC, path);
    close(fd);
    return err;
}

static int name_cmp(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static err_t list_dir(struct disk *d, const char *path, struct buf *names)
{
    int fd = -1;
    err_t err = open_dir(d, path, &fd);
    DIR *dir;
    struct dirent *e;
    char **found = NULL;
    size_t count = 0, cap = 0;

    if (err != OK)
        return err;
    dir = fdopendir(fd);
    if (dir == NULL) {
        err = failed(d, "list", path);
        close(fd);
        return err;
    }
    while (errno = 0, (e = readdir(dir)) != NULL) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        if (count == cap) {
            cap = cap == 0 ? 16 : cap * 2;
            found = mem_realloc_array(found, cap, sizeof *found);
        }
        found[count++] = mem_strdup(e->d_name);
    }
    err = errno == 0 ? OK : failed(d, "list", path);
    closedir(dir);
    if (count > 0)
        qsort(found, count, sizeof *found, name_cmp);
    for (size_t i = 0; i < count; i++) {
        if (err == OK)
            buf_append(names, found[i], strlen(found[i]) + 1);
        mem_free(found[i]);
    }
    mem_free(found);
    return err;
}

static err_t free_bytes(struct disk *d, uint64_t *bytes)
{
    *bytes = free_space_of_fd(root_of(d)).bytes;
    return OK;
}

static void destroy(struct disk *d)
{
    struct posix_disk *p = (struct posix_disk *)d;

    for (size_t i = 0; i < PINS_MAX; i++)
        release(&p->pins[i]);
    for (size_t i = 0; i < p->name_count; i++) {
        mem_free(p->names[i].path);
        mem_free(p->names[i].name);
    }
    close(p->root);
    pthread_mutex_destroy(&p->lock);
    mem_free(p->name);
    mem_free(p->real_name);
    mem_free(p);
}

static const struct disk_ops posix_ops = {
    .open = open_file,
    .close = close_file,
    .size = file_size,
    .read = read_file,
    .write = write_file,
    .sync = sync_file,
    .write_back = write_back,
    .uncache = uncache,
    .truncate = truncate_file,
    .allocate = allocate,
    .rename = rename_file,
    .unlink = unlink_file,
    .mkdir = make_dir,
    .rmdir = remove_dir,
    .sync_dir = sync_dir,
    .list = list_dir,
    .free_bytes = free_bytes,
    .why = why,
    .destroy = destroy,
};

static struct disk *open_root(struct disk_at at, const char *root)
{
    const int fd = openat(at.dir, at.name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char real[PATH_MAX];
    struct posix_disk *d;

    if (fd < 0)
        return NULL;
    d = mem_zalloc(sizeof *d);
    d->base.ops = &posix_ops;
    d->root = fd;
    d->is_multiuser = shared_access_is_multiuser(fd);
    d->name = mem_strdup(root);
    d->real_name = mem_strdup(realpath(root, real) ?: "");
    pthread_mutex_init(&d->lock, NULL);
    return &d->base;
}

struct disk *disk_posix_new(const char *root)
{
    return open_root((struct disk_at){AT_FDCWD, root}, root);
}

struct disk *disk_posix_new_in(struct disk *outer, const char *root)
{
    struct disk *d = open_root(disk_posix_at(outer, root), root);

    if (d != NULL && ((struct posix_disk *)outer)->skips_syncs)
        disk_posix_skip_syncs(d);
    return d;
}

void disk_posix_skip_syncs(struct disk *d)
{
    ((struct posix_disk *)d)->skips_syncs = true;
}
