#include "client/embedded/sharing.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/health/problems.h"
#include "base/crc32c.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/os/close_on_fork.h"
#include "base/os/folders.h"
#include "base/os/shared_access.h"
#include "base/os/shared_socket.h"
#include "proto/reason.h"

enum lock { JOINING, OPEN, OWNER, STARTED, SERVING, SPAWNING, REPORTING };
enum { OPTIONS_BYTES_MAX = 1 << 20, ORPHAN_WAIT_MS = 5000 };
enum { PROBLEMS_AT = 2 * OPTIONS_BYTES_MAX, TORN_READS_MAX = 100 };
enum { BACKUP_GAP_AT = PROBLEMS_AT - SHARING_REASON_BYTES };

struct stored_problems {
    uint32_t crc, len;
    uint8_t list[PROBLEMS_LIST_BYTES_MAX];
};

struct sharing {
    char path[PATH_MAX], url[SHARED_SOCKET_URL_BYTES], pinned_url[SHARED_SOCKET_URL_BYTES];
    char endpoint[3 * SHARED_SOCKET_URL_BYTES];
    const char *options;
    int dir;
    /* Two descriptions of the file, because one does not see its own locks. `owner_file` holds those of the owner. */
    int file, owner_file;
    struct stat socket; /* of the owner */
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

/* Through another description than `fd`. */
static bool is_held(int fd, enum lock lock)
{
    struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = lock, .l_len = 1};

    return fcntl(fd, F_OFD_GETLK, &range) == 0 && range.l_type != F_UNLCK;
}

/* --- files ------------------------------------------------------------------------------------ */

static bool fail(char *why, size_t why_size, const char *action, const char *path)
{
    snprintf(why, why_size, "%scannot %s %s: %s%s", reason_phrase_of_err(err_of_errno(errno)), action, path,
             strerror(errno),
             errno == EACCES ? "; run as the owner of the files (chown -R), or in a group that may write them" : "");
    return false;
}

static bool is_at(int dir, const char *path, const struct stat *file)
{
    struct stat there;

    return fstatat(dir, path, &there, 0) == 0 && file->st_dev == there.st_dev && file->st_ino == there.st_ino;
}

static bool file_is_at(const struct sharing *s, const char *path)
{
    struct stat ours;

    return fstat(s->file, &ours) == 0 && is_at(s->dir, path, &ours);
}

/* Without it the whole store was deleted, and a repair would silently continue with an empty one. */
static bool has_data(const struct sharing *s)
{
    struct stat st;

    return fstatat(s->dir, "member", &st, 0) == 0;
}

static void close_if_open(int fd)
{
    if (fd >= 0)
        close(fd);
}

static int open_file(const struct sharing *s, int flags)
{
    const int fd = openat(s->dir, SHARED_FILE_NAME, flags | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0600);

    close_on_fork(fd);
    return fd;
}

/* etcd's clients parse an endpoint as a URL, and split a list of them at commas. */
static void set_endpoint(struct sharing *s)
{
    char *out = s->endpoint;

    if (strlen(s->path) + sizeof SHARED_SOCKET_SCHEME "/" SHARED_SOCKET_NAME > SHARED_SOCKET_URL_BYTES) {
        strcpy(out, s->url);
        return;
    }
    out = stpcpy(out, SHARED_SOCKET_SCHEME);
    for (const uint8_t *p = (const uint8_t *)s->path; *p != '\0'; p++)
        out += sprintf(out, *p < ' ' || strchr("%#?,\x7f", *p) != NULL ? "%%%02X" : "%c", *p);
    strcpy(out, "/" SHARED_SOCKET_NAME);
}

static bool open_directory(struct sharing *s, const char *data_dir, char *why, size_t why_size)
{
    if (folders_make(data_dir, 0700) != OK)
        return fail(why, why_size, "create data directory", data_dir);
    if (realpath(data_dir, s->path) == NULL || (s->dir = open(s->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return fail(why, why_size, "open data directory", data_dir);
    shared_socket_url(s->path, s->dir, s->url);
    shared_socket_url_by_fd(s->dir, s->pinned_url);
    set_endpoint(s);
    close_on_fork(s->dir);
    return true;
}

static bool open_files(struct sharing *s, char *why, size_t why_size)
{
    s->file = open_file(s, O_CREAT | O_EXCL);
    if (s->file >= 0 && !shared_access_grant(s->dir, SHARED_FILE_NAME))
        return fail(why, why_size, "set the permissions of " SHARED_FILE_NAME " in", s->path);
    if (s->file < 0 && errno == EEXIST)
        s->file = open_file(s, 0);
    if (s->file < 0 || (s->owner_file = open_file(s, 0)) < 0)
        return fail(why, why_size, "open " SHARED_FILE_NAME " in", s->path);
    return true;
}

static void read_reason(const struct sharing *s, off_t at, char reason[SHARING_REASON_BYTES])
{
    const ssize_t len = pread(s->file, reason, SHARING_REASON_BYTES - 1, at);

    reason[len > 0 ? len : 0] = '\0';
}

static void write_reason(const struct sharing *s, off_t at, const char *reason)
{
    (void)!pwrite(s->owner_file, reason, strnlen(reason, SHARING_REASON_BYTES - 1) + 1, at);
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

    buf_append_str(&text, TEXT_DIRECTORY_IN_USE
                   "the options differ from those of the processes that share the store: use the same in each, "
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
    s->was_first = !is_held(s->file, OPEN);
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

void sharing_await_orphan(const char *data_dir)
{
    char path[PATH_MAX];
    int fd;

    snprintf(path, sizeof path, "%s/" SHARED_FILE_NAME, data_dir);
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    for (int ms = 0; fd >= 0 && ms < ORPHAN_WAIT_MS && is_held(fd, OWNER) && !is_held(fd, OPEN); ms++)
        usleep(1000);
    close_if_open(fd);
}

struct sharing *sharing_join(const char *data_dir, const char *options, char *why, size_t why_size)
{
    struct sharing *s = mem_zalloc(sizeof *s);

    s->options = options;
    s->dir = s->file = s->owner_file = -1;
    if (open_directory(s, data_dir, why, why_size) && open_files(s, why, why_size) && agree(s, options, why, why_size))
        return s;
    sharing_free(s);
    return NULL;
}

void sharing_rejoin(struct sharing *s)
{
    char why[SHARING_REASON_BYTES];
    int file = s->file, owner_file = s->owner_file;

    if (file_is_at(s, SHARED_FILE_NAME) || !has_data(s))
        return;
    s->owner_file = -1;
    if (open_files(s, why, sizeof why) && agree(s, s->options, why, sizeof why)) {
        close(file);
        close(owner_file);
        return;
    }
    close_if_open(s->file);
    close_if_open(s->owner_file);
    s->file = file;
    s->owner_file = owner_file;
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
    close_if_open(s->owner_file);
    close_if_open(s->file);
    close_if_open(s->dir);
    mem_free(s);
}

const char *sharing_directory(const struct sharing *s)
{
    return s->path;
}

const char *sharing_url(const struct sharing *s)
{
    return s->endpoint;
}

const char *sharing_pinned_url(const struct sharing *s)
{
    return access("/proc/self/fd", F_OK) == 0 ? s->pinned_url : s->endpoint;
}

bool sharing_was_first(const struct sharing *s)
{
    return s->was_first;
}

bool sharing_has_others(const struct sharing *s)
{
    return is_held(s->file, OPEN);
}

bool sharing_is_multiuser(const struct sharing *s)
{
    return shared_access_is_multiuser(s->dir);
}

bool sharing_is_in_place(const struct sharing *s, char *why, size_t why_size)
{
    char path[sizeof s->path + sizeof "/" SHARED_FILE_NAME];

    snprintf(path, sizeof path, "%s/" SHARED_FILE_NAME, s->path);
    if (file_is_at(s, path))
        return true;
    if (access(path, F_OK) != 0 && err_passes(err_of_errno(errno)))
        snprintf(why, why_size, "cannot reach %s: %s", path, strerror(errno));
    else
        snprintf(why, why_size, "%s was deleted or moved: open the store again", path);
    return false;
}

bool sharing_begin_spawn(struct sharing *s)
{
    return try_lock(s->file, SPAWNING);
}

void sharing_end_spawn(struct sharing *s)
{
    unlock(s->file, SPAWNING);
}

enum sharing_phase sharing_phase(const struct sharing *s, char reason[SHARING_REASON_BYTES])
{
    if (is_held(s->file, SERVING))
        return SHARING_SERVING;
    if (!is_held(s->file, STARTED))
        return is_held(s->file, OWNER) || is_held(s->dir, OWNER) ? SHARING_STARTING : SHARING_VACANT;
    read_reason(s, 0, reason);
    return SHARING_WAITING;
}

void sharing_read_backup_gap(const struct sharing *s, char reason[SHARING_REASON_BYTES])
{
    read_reason(s, BACKUP_GAP_AT, reason);
}

void sharing_read_problems(const struct sharing *s, struct buf *list)
{
    struct stored_problems stored;

    for (int i = 0; i < TORN_READS_MAX && is_held(s->file, REPORTING); i++) {
        if (pread(s->file, &stored, sizeof stored, PROBLEMS_AT) == sizeof stored && stored.len <= sizeof stored.list &&
            stored.crc == crc32c_update(0, stored.list, stored.len)) {
            buf_append(list, stored.list, stored.len);
            return;
        }
    }
}

/* --- the owner -------------------------------------------------------------------------------- */

bool sharing_try_own(struct sharing *s)
{
    if (!try_lock(s->owner_file, OWNER))
        return false;
    set_lock(s->dir, F_OFD_SETLK, F_RDLCK, OWNER); /* a directory takes no exclusive one */
    return true;
}

static bool has_listener(const struct sockaddr_un *address)
{
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    const bool listens = fd >= 0 && connect(fd, (const struct sockaddr *)address, sizeof *address) == 0;

    close_if_open(fd);
    return listens;
}

/* Nobody can connect before listen(), so the permissions are never too wide. */
int sharing_listen(struct sharing *s, char *why, size_t why_size)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd;

    memcpy(address.sun_path, s->url + strlen(SHARED_SOCKET_SCHEME), sizeof address.sun_path);
    s->socket = (struct stat){0};
    if (has_listener(&address)) { /* a store that is not shared takes none of our locks, and must keep its socket */
        snprintf(why, why_size, TEXT_DIRECTORY_IN_USE "%s is in use by another process" SHARING_NOT_SHARED, s->path);
        return -1;
    }
    if (unlinkat(s->dir, SHARED_SOCKET_NAME, 0) != 0 && err_passes(err_of_errno(errno))) {
        fail(why, why_size, "remove " SHARED_SOCKET_NAME " in", s->path);
        return -1;
    }
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    close_on_fork(fd);
    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, sizeof address) == 0 &&
        shared_access_grant(s->dir, SHARED_SOCKET_NAME) && fstatat(s->dir, SHARED_SOCKET_NAME, &s->socket, 0) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    fail(why, why_size, "listen on " SHARED_SOCKET_NAME " in", s->path);
    close_if_open(fd);
    return -1;
}

void sharing_announce(struct sharing *s, const char *reason)
{
    if (reason == NULL) {
        try_lock(s->owner_file, SERVING);
    } else {
        write_reason(s, 0, reason);
        unlock(s->owner_file, SERVING);
    }
    try_lock(s->owner_file, STARTED);
}

void sharing_write_problems(struct sharing *s, struct bytes list)
{
    struct stored_problems stored = {.len = (uint32_t)list.len};

    assert(list.len <= sizeof stored.list);
    if (list.len > 0)
        memcpy(stored.list, list.data, list.len);
    stored.crc = crc32c_update(0, stored.list, stored.len);
    if (pwrite(s->owner_file, &stored, sizeof stored, PROBLEMS_AT) == sizeof stored)
        try_lock(s->owner_file, REPORTING);
    else
        unlock(s->owner_file, REPORTING);
}

void sharing_write_backup_gap(struct sharing *s, const char *reason)
{
    write_reason(s, BACKUP_GAP_AT, reason);
}

bool sharing_lost_files(const struct sharing *s)
{
    return !(is_at(s->dir, SHARED_SOCKET_NAME, &s->socket) && sharing_is_in_place(s, NULL, 0)) && has_data(s);
}

/* The directory may also hold the application's files. */
void sharing_grant_files(const struct sharing *s, bool repair)
{
    static const char *const names[] = {SHARED_FILE_NAME, "member", "fixtures", "orlop.cluster"};

    for (size_t i = 0; i < ARRAY_LEN(names) && sharing_is_multiuser(s); i++)
        shared_access_grant_tree(s->dir, names[i], repair);
}

void sharing_disown(struct sharing *s)
{
    if (is_at(s->dir, SHARED_SOCKET_NAME, &s->socket))
        unlinkat(s->dir, SHARED_SOCKET_NAME, 0);
    unlock(s->owner_file, SERVING);
    unlock(s->owner_file, REPORTING);
    unlock(s->owner_file, STARTED);
    unlock(s->dir, OWNER);
    unlock(s->owner_file, OWNER);
}
