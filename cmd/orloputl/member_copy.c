#include "cmd/orloputl/member_copy.h"

#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/min.h"
#include "base/os/folders.h"
#include "base/os/scratch_dir.h"
#include "base/os/whole_file.h"
#include "server/dir/layout.h"
#include "storage/wal/raft_log.h"

enum {
    CHUNK_BYTES = 64 << 10,
    BLOCK_BYTES = 4096,
    UNREADABLE_BYTE = 0xff, /* zeros could pass for the end of the WAL */
};

static const char *path_in(struct utl *u, const char *dir, const char *name)
{
    return text_printf(&u->task.arena, "%s/%s", dir, name);
}

static bool exists(struct utl *u, const char *dir, const char *name)
{
    return access(path_in(u, dir, name), F_OK) == 0;
}

static err_t cannot_read(struct utl *u, const char *path)
{
    return utl_fail(u, err_of_errno(errno), "cannot read %s: %s", path, strerror(errno));
}

static err_t cannot_use_scratch(struct utl *u, const struct member_copy *c, err_t err, const char *why)
{
    if (c->place != NULL)
        return utl_fail(u, err, "cannot write a temporary copy of the member's newest files in %s: %s",
                        c->scratch.parent, why);
    return utl_fail(u, err, "cannot write a temporary copy in %s: %s. TMPDIR selects another directory", scratch_dir(),
                    why);
}

static err_t cannot_write(struct utl *u, const struct member_copy *c)
{
    return cannot_use_scratch(u, c, err_of_errno(errno), strerror(errno));
}

/* --- files --- */

/* `at` is below the file's size. */
static ssize_t read_chunk(int fd, off_t at, off_t size, uint8_t chunk[CHUNK_BYTES])
{
    ssize_t len = pread(fd, chunk, CHUNK_BYTES, at);

    if (len < 0 && errno == EIO)
        len = pread(fd, chunk, BLOCK_BYTES, at);
    if (len < 0 && errno == EIO) {
        len = (ssize_t)min_u64(BLOCK_BYTES, (uint64_t)(size - at));
        memset(chunk, UNREADABLE_BYTE, (size_t)len);
    }
    return len;
}

static bool is_zero(const uint8_t *data, size_t len)
{
    return data[0] == 0 && memcmp(data, data + 1, len - 1) == 0;
}

/* Most of a WAL segment may be zeros, which become holes. */
static err_t copy_content(struct utl *u, const struct member_copy *c, int from, off_t size, int to, const char *source)
{
    uint8_t chunk[CHUNK_BYTES];
    off_t at = 0;
    err_t err = OK;

    for (; err == OK && at < size; err = task_progress(&u->task, 0, 0)) {
        ssize_t len = read_chunk(from, at, size, chunk);

        if (len < 0)
            return cannot_read(u, source);
        if (len == 0)
            break;
        if (!is_zero(chunk, (size_t)len) && (len = pwrite(to, chunk, (size_t)len, at)) < 0)
            return cannot_write(u, c);
        at += len;
    }
    return err == OK && ftruncate(to, at) != 0 ? cannot_write(u, c) : err;
}

static err_t copy_file(struct utl *u, const struct member_copy *c, const char *source, off_t size, const char *target)
{
    int from, to;
    err_t err;

    if ((from = open(source, O_RDONLY | O_CLOEXEC)) < 0)
        return cannot_read(u, source);
    to = open(target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    err = to < 0 ? cannot_write(u, c) : copy_content(u, c, from, size, to, source);
    close(from);
    if (to >= 0)
        close(to);
    return err;
}

/* `source` is absolute. False also where the file system has no such links. */
static bool link_file(const struct member_copy *c, const char *source, bool has_successor, const char *target)
{
    const bool is_table = fnmatch("*.sst", source, 0) == 0;

    if (c->locked != NULL)
        return (is_table || has_successor) && symlink(source, target) == 0;
    return is_table && linkat(AT_FDCWD, source, AT_FDCWD, target, AT_SYMLINK_FOLLOW) == 0;
}

/* These can be large, and hold none of the member's data. */
static bool is_left_out(const char *name)
{
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0 ||
           strcmp(name, basename(DIR_RESERVE_PATH)) == 0 || strcmp(name, basename(DIR_TEST_RESTORE_PATH)) == 0 ||
           dir_role_of(DIR_IN_MEMBER, name) == DIR_ROLE_KEPT || dir_role_of(DIR_IN_WAL, name) == DIR_ROLE_KEPT ||
           fnmatch("zero*.tmp", name, 0) == 0;
}

static int is_copied(const struct dirent *entry)
{
    return !is_left_out(entry->d_name);
}

/* A separate WAL directory may hold anything else too, even the copy. */
static int is_of_wal(const struct dirent *entry)
{
    return is_copied(entry) && dir_role_of(DIR_IN_WAL, entry->d_name) == DIR_ROLE_MEMBER;
}

static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static err_t copy_tree(struct utl *u, const struct member_copy *c, const char *source, bool has_successor,
                       const char *target);

/* From the last name to the first, so that the newest segment is met before the others. */
static err_t copy_directory(struct utl *u, const struct member_copy *c, const char *source, const char *target)
{
    struct dirent **entries;
    bool has_met_segment = false;
    err_t err = OK;
    int count;

    if (mkdir(target, 0700) != 0)
        return cannot_write(u, c);
    if ((count = scandir(source, &entries, strcmp(source, c->original_wal) == 0 ? is_of_wal : is_copied, by_name)) < 0)
        return cannot_read(u, source);
    for (; count-- > 0; free(entries[count])) {
        const char *name = entries[count]->d_name;

        if (err == OK)
            err = copy_tree(u, c, path_in(u, source, name), has_met_segment && raft_log_is_segment_name(name),
                            path_in(u, target, name));
        has_met_segment |= raft_log_is_segment_name(name);
    }
    free(entries);
    return err;
}

/* A source that does not exist is missing in the copy too. */
static err_t copy_tree(struct utl *u, const struct member_copy *c, const char *source, bool has_successor,
                       const char *target)
{
    struct stat status;

    if (stat(source, &status) != 0)
        return errno == ENOENT ? OK : cannot_read(u, source);
    if (S_ISDIR(status.st_mode))
        return copy_directory(u, c, source, target);
    if (!S_ISREG(status.st_mode) || link_file(c, source, has_successor, target))
        return OK;
    return copy_file(u, c, source, status.st_size, target);
}

/* --- the member --- */

static const char *incarnation_in(struct utl *u, const char *dir)
{
    return whole_file_text(&u->task.arena, path_in(u, dir, DIR_INCARNATION_NAME)) ?: "";
}

/* The second line of the note names the data directory that wrote it. */
static bool is_copy_of(struct utl *u, const char *member, const char *original)
{
    const char *there = path_in(u, original, "member");

    return strcmp(incarnation_in(u, there), incarnation_in(u, member)) == 0 && !folders_are_same(there, member);
}

/* A kept member's WAL is in a subdirectory with its suffix (server/dir/replace.h). For the directory of another server,
 * the same path may hold the WAL of this host. And the WAL of a copy's original has later writes. */
const char *member_copy_find_wal(struct utl *u, const char *member)
{
    const char *note = whole_file_text(&u->task.arena, path_in(u, member, DIR_WAL_NOTE_NAME));
    const char *suffix = text_after(basename(member), "member."), *found;
    char **lines = text_split(&u->task.arena, note ?: "", "\n");

    if (lines[0] == NULL || exists(u, member, DIR_WAL_NAME "/" DIR_INCARNATION_NAME))
        return "";
    found = suffix == NULL ? lines[0] : path_in(u, lines[0], suffix);
    if (strcmp(incarnation_in(u, found), incarnation_in(u, member)) != 0)
        fprintf(stderr, "Warning: the WAL of %s is no longer in %s. If you have it, copy it to %s/" DIR_WAL_NAME ".\n",
                member, found, member);
    else if (suffix == NULL && lines[1] != NULL && is_copy_of(u, member, lines[1]))
        fprintf(stderr,
                "Warning: %s is a copy, and the WAL in %s belongs to its original, so that is not read. If you have "
                "copied the WAL too, put it in %s/" DIR_WAL_NAME ".\n",
                member, found, member);
    else
        return found;
    return "";
}

/* As data_dir_open() locks it. */
static err_t lock(struct utl *u, int fd, const char *path)
{
    int64_t waited_ms = 0;
    err_t err = OK;

    while (err == OK && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        err = task_wait_for_lock(&u->task, &waited_ms);
    return err == ERR_LOCKED ? utl_fail(u, err, "%s is in use by another process", path) : err;
}

err_t member_copy_check_settled(struct utl *u, const struct data_source *source)
{
    const char *dir = source->path;

    if (exists(u, dir, "member") || (!exists(u, dir, DIR_RETIRING_PATH) && !exists(u, dir, DIR_INSTALLING_PATH)))
        return OK;
    return utl_fail(u, ERR_CONFIG,
                    "a replacement of the files in %s was interrupted: start its member, which completes it", dir);
}

static err_t name_original(struct utl *u, const struct data_source *source, struct member_copy *c)
{
    char original[PATH_MAX];

    if (realpath(source->path, original) == NULL)
        return cannot_read(u, source->path);
    c->original = text_printf(&u->task.arena, "%s", original);
    c->original_member = data_source_member(&u->task.arena, &(struct data_source){source->kind, c->original});
    return member_copy_check_settled(u, source);
}

static err_t make_scratch(struct utl *u, struct member_copy *c)
{
    char scratch[PATH_MAX];
    const err_t err = output_dir_begin(u, c->place ?: utl_scratch_path(u), &c->scratch);

    if (err != OK)
        return c->place != NULL ? err
                                : cannot_use_scratch(u, c, err, text_printf(&u->task.arena, "%s", u->task.report));
    if (realpath(c->scratch.part, scratch) == NULL || mkdir(path_in(u, scratch, "data"), 0700) != 0)
        return cannot_write(u, c);
    c->data_dir = path_in(u, scratch, "data");
    c->wal_dir = *c->original_wal != '\0' ? path_in(u, scratch, DIR_WAL_NAME) : "";
    return OK;
}

static err_t copy_member(struct utl *u, struct member_copy *c)
{
    err_t err = make_scratch(u, c);

    if (err != OK)
        return err;
    err = copy_tree(u, c, c->original_member, false, path_in(u, c->data_dir, "member"));
    unlink(path_in(u, c->data_dir, DIR_WAL_NOTE_PATH)); /* the copy must never lead to the original's WAL */
    return err == OK && *c->wal_dir != '\0' ? copy_tree(u, c, c->original_wal, false, c->wal_dir) : err;
}

err_t member_copy_link(struct utl *u, const struct data_source *source, struct member_copy *c)
{
    const char *wal = data_dir_wal(c->locked);

    c->original_wal = wal[0] == '/' ? text_printf(&u->task.arena, "%s", wal) : "";
    return name_original(u, source, c) ?: copy_member(u, c);
}

err_t member_copy_make(struct utl *u, const struct data_source *source, const char *wal_dir, bool is_in_use,
                       struct member_copy *c)
{
    const int fd = open(source->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    err_t err;

    assert(c->locked == NULL);
    if (fd < 0)
        return cannot_read(u, source->path);
    err = (is_in_use ? OK : lock(u, fd, source->path)) ?: name_original(u, source, c);
    if (err == OK) {
        c->original_wal = *wal_dir != '\0' ? wal_dir : member_copy_find_wal(u, c->original_member);
        err = copy_member(u, c);
    }
    close(fd);
    return err;
}

struct data_dir_options member_copy_options(const struct member_copy *c)
{
    return (struct data_dir_options){
        .data_dir = c->data_dir,
        .wal_dir = c->wal_dir,
        .is_for_tool = true,
        .original = {c->original, c->original_wal, strcmp(c->original, c->original_member) == 0}};
}

void member_copy_explain(struct utl *u, const struct member_copy *c, err_t err)
{
    if (c->data_dir != NULL && (err == ERR_NO_SPACE || err == ERR_NO_SPACE_LATE))
        (void)cannot_use_scratch(u, c, err, strerror(ENOSPC));
}

void member_copy_remove(struct member_copy *c)
{
    output_file_deinit(&c->scratch);
    data_dir_close(c->locked);
    c->locked = NULL;
}
