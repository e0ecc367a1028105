#include "client/embedded/sharing.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/os/close_on_fork.h"
#include "base/os/folders.h"
#include "base/os/shared_socket.h"

enum lock { JOINING, OPEN, OWNER, STARTED, SERVING };
enum { OPTIONS_BYTES_MAX = 1 << 20 };

struct sharing {
    char path[PATH_MAX], url[SHARED_SOCKET_URL_BYTES];
    int dir;
    /* Two descriptions of the file, because one does not see its own locks. `owner_file` holds those of the owner. */
    int file, owner_file;
    bool was_first;
};

/* --- locks ------------------------------------------------------------------------------------ */

static bool set_lock(int fd, int command, short type, enum lock lock)
{
    struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_start = lock, .l_len = 1};
    int result;

    while ((result = fcntl(fd, command, &range)) != 0 && errno == EINTR)
        continue;
    return result == 0;
}

static bool try_lock(int fd, enum lock lock)
{
    return set_lock(fd, F_OFD_SETLK, F_WRLCK, lock);
}

static void unlock(int fd, enum lock lock)
{
    set_lock(fd, F_OFD_SETLK, F_UNLCK, lock);
}

static bool is_held(const struct sharing *s, enum lock lock)
{
    struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = lock, .l_len = 1};

    return fcntl(s->file, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool fail(char *why, size_t why_size, const char *action, const char *path)
{
    snprintf(why, why_size, "cannot %s %s: %s%s", action, path, strerror(errno),
             errno == EACCES ? "; every process must run as the user that owns the files (chown -R)" : "");
    return false;
}

/* Gives a new file to the users who may change the directory, whatever the umask and the user of this process are. */
static bool follow_directory(const struct sharing *s, const char *name)
{
    struct stat dir;
    mode_t mode = 0600;

    if (fstat(s->dir, &dir) != 0)
        return false;
    (void)!fchownat(s->dir, name, dir.st_uid, (gid_t)-1, AT_SYMLINK_NOFOLLOW); /* only root can, and needs to */
    if (fchownat(s->dir, name, (uid_t)-1, dir.st_gid, AT_SYMLINK_NOFOLLOW) == 0 && (dir.st_mode & 0030) == 0030)
        mode |= 0060;
    if ((dir.st_mode & 0033) == 0033)
        mode |= 0066;
    return fchmodat(s->dir, name, mode, 0) == 0;
}

static int open_file(const struct sharing *s, int flags)
{
    const int fd = openat(s->dir, SHARED_FILE_NAME, flags | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0600);

    close_on_fork(fd);
    return fd;
}

static bool open_files(struct sharing *s, const char *data_dir, char *why, size_t why_size)
{
    if (folders_make(data_dir, 0700) != OK)
        return fail(why, why_size, "create data directory", data_dir);
    if (realpath(data_dir, s->path) == NULL || (s->dir = open(s->path, O_PATH | O_DIRECTORY | O_CLOEXEC)) < 0)
        return fail(why, why_size, "open data directory", data_dir);
    shared_socket_url(s->path, s->dir, s->url);
    s->file = open_file(s, O_CREAT | O_EXCL);
    if (s->file >= 0 && !follow_directory(s, SHARED_FILE_NAME))
        return fail(why, why_size, "set the permissions of " SHARED_FILE_NAME " in", s->path);
    if (s->file < 0 && errno == EEXIST)
        s->file = open_file(s, 0);
    if (s->file < 0 || (s->owner_file = open_file(s, 0)) < 0)
        return fail(why, why_size, "open " SHARED_FILE_NAME " in", s->path);
    return true;
}

/* --- options ---------------------------------------------------------------------------------- */

/* The caller frees them. */
static char *read_options(const struct sharing *s)
{
    char *text = mem_alloc(OPTIONS_BYTES_MAX + 1);
    const ssize_t len = pread(s->file, text, OPTIONS_BYTES_MAX, SHARING_REASON_BYTES);

    text[len > 0 ? len : 0] = '\0';
    return text;
}

static bool has_line(const char *text, const char *line, size_t len)
{
    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n')
        if (strcspn(text, "\n") == len && memcmp(text, line, len) == 0)
            return true;
    return false;
}

static void append_missing(struct buf *out, const char *lines, const char *from)
{
    const size_t before = out->len;

    for (size_t len; *lines != '\0'; lines += len + (lines[len] == '\n')) {
        len = strcspn(lines, "\n");
        if (!has_line(from, lines, len))
            buf_printf(out, "%s%.*s", out->len > before ? " " : "", (int)len, lines);
    }
    if (out->len == before)
        buf_append_str(out, "the default");
}

static bool refuse_options(const struct sharing *s, const char *own, const char *theirs, char *why, size_t why_size)
{
    struct buf text = {0};

    buf_append_str(&text, "the options differ from those of the processes that share the store: use the same in each, "
                          "or stop them all first. This process has ");
    append_missing(&text, own, theirs);
    buf_append_str(&text, ", and they have ");
    append_missing(&text, theirs, own);
    snprintf(why, why_size, "%.*s, for %s", (int)text.len, (const char *)text.data, s->path);
    buf_deinit(&text);
    return false;
}

/* Equal options are not written again, so that a store on a full disk opens. */
static bool agree(struct sharing *s, const char *options, char *why, size_t why_size)
{
    const size_t size = strlen(options) + 1;
    char *theirs;
    bool agreed;

    if (!set_lock(s->file, F_OFD_SETLKW, F_WRLCK, JOINING) || !set_lock(s->file, F_OFD_SETLK, F_RDLCK, OPEN))
        return fail(why, why_size, "lock " SHARED_FILE_NAME " in", s->path);
    s->was_first = !is_held(s, OPEN);
    theirs = read_options(s);
    errno = ENOSPC; /* for a short write */
    if (strcmp(options, theirs) == 0)
        agreed = true;
    else if (!s->was_first)
        agreed = refuse_options(s, options, theirs, why, why_size);
    else
        agreed = pwrite(s->file, options, size, SHARING_REASON_BYTES) == (ssize_t)size ||
                 fail(why, why_size, "write " SHARED_FILE_NAME " in", s->path);
    mem_free(theirs);
    if (!agreed)
        sharing_leave(s);
    unlock(s->file, JOINING);
    return agreed;
}

/* --- every process ---------------------------------------------------------------------------- */

struct sharing *sharing_join(const char *data_dir, const char *options, char *why, size_t why_size)
{
    struct sharing *s = mem_zalloc(sizeof *s);

    s->dir = s->file = s->owner_file = -1;
    if (open_files(s, data_dir, why, why_size) && agree(s, options, why, why_size))
        return s;
    sharing_free(s);
    return NULL;
}

void sharing_leave(struct sharing *s)
{
    if (s != NULL)
        unlock(s->file, OPEN);
}

void sharing_free(struct sharing *s)
{
    if (s == NULL)
        return;
    const int fds[] = {s->owner_file, s->file, s->dir};

    for (size_t i = 0; i < ARRAY_LEN(fds); i++)
        if (fds[i] >= 0)
            close(fds[i]);
    mem_free(s);
}

const char *sharing_directory(const struct sharing *s)
{
    return s->path;
}

const char *sharing_url(const struct sharing *s)
{
    return s->url;
}

bool sharing_was_first(const struct sharing *s)
{
    return s->was_first;
}

enum sharing_phase sharing_phase(const struct sharing *s, char reason[SHARING_REASON_BYTES])
{
    ssize_t len;

    if (is_held(s, SERVING))
        return SHARING_SERVING;
    if (!is_held(s, STARTED))
        return is_held(s, OWNER) ? SHARING_STARTING : SHARING_VACANT;
    len = pread(s->file, reason, SHARING_REASON_BYTES - 1, 0);
    reason[len > 0 ? len : 0] = '\0';
    return SHARING_WAITING;
}

/* --- the owner -------------------------------------------------------------------------------- */

bool sharing_try_own(struct sharing *s)
{
    return try_lock(s->owner_file, OWNER);
}

/* The member opens its directory by path. */
static bool is_in_place(const struct sharing *s)
{
    char path[sizeof s->path + sizeof "/" SHARED_FILE_NAME];
    struct stat ours, there;

    snprintf(path, sizeof path, "%s/" SHARED_FILE_NAME, s->path);
    return fstat(s->file, &ours) == 0 && stat(path, &there) == 0 && ours.st_dev == there.st_dev &&
           ours.st_ino == there.st_ino;
}

/* Nobody can connect before listen(), so the permissions are never too wide. */
int sharing_listen(struct sharing *s, char *why, size_t why_size)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd;

    if (!is_in_place(s)) {
        snprintf(why, why_size, "%s/" SHARED_FILE_NAME " was deleted or moved: open the store again", s->path);
        return -1;
    }
    memcpy(address.sun_path, s->url + strlen(SHARED_SOCKET_SCHEME), sizeof address.sun_path);
    unlinkat(s->dir, SHARED_SOCKET_NAME, 0);
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    close_on_fork(fd);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
        follow_directory(s, SHARED_SOCKET_NAME) && listen(fd, SOMAXCONN) == 0)
        return fd;
    fail(why, why_size, "listen on " SHARED_SOCKET_NAME " in", s->path);
    if (fd >= 0)
        close(fd);
    return -1;
}

void sharing_announce(struct sharing *s, const char *reason)
{
    if (reason == NULL) {
        try_lock(s->owner_file, SERVING);
    } else {
        (void)!pwrite(s->owner_file, reason, strnlen(reason, SHARING_REASON_BYTES - 1) + 1, 0);
        unlock(s->owner_file, SERVING);
    }
    try_lock(s->owner_file, STARTED);
}

void sharing_disown(struct sharing *s)
{
    unlinkat(s->dir, SHARED_SOCKET_NAME, 0);
    unlock(s->owner_file, SERVING);
    unlock(s->owner_file, STARTED);
    unlock(s->owner_file, OWNER);
}
