#include "server/utl/aside.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/folders.h"

enum { OPEN_DIRS_MAX = 16 };

static err_t failed(struct utl *u, const char *what, const char *path)
{
    return utl_fail(u, err_of_errno(errno), "cannot %s %s: %s", what, path, strerror(errno));
}

__attribute__((format(printf, 1, 2))) static char *text(const char *format, ...)
{
    char out[PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(out, sizeof out, format, args); /* one that is cut is too long for the system, too */
    va_end(args);
    return mem_strdup(out);
}

/* Without the slashes at its end. */
static char *plain(const char *path)
{
    size_t len = strlen(path);

    while (len > 1 && path[len - 1] == '/')
        len--;
    return text("%.*s", (int)len, path);
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)kind;
    (void)at;
    return remove(path);
}

static int remove_tree(const char *path)
{
    return nftw(path, remove_one, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS);
}

/* A new file system has lost+found in its root. */
static bool is_ignored(const char *name)
{
    static const char *const names[] = {".", "..", "lost+found", ASIDE_PART_IN_DIR, ASIDE_PART_OF_WAL};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(name, names[i]) == 0)
            return true;
    return false;
}

static bool is_same_file(int dir, const char *name, const char *path)
{
    struct stat a, b;

    return fstatat(dir, name, &a, 0) == 0 && stat(path, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* `allowed` may be an entry of the directory; "": none. */
static err_t check_empty_but(struct utl *u, const char *path, const char *allowed)
{
    DIR *dir = opendir(path);
    const struct dirent *e;
    bool empty = true;
    err_t err = OK;

    if (dir == NULL)
        return errno == ENOENT ? OK : failed(u, "open the directory", path);
    while (errno = 0, empty && (e = readdir(dir)) != NULL)
        empty = is_ignored(e->d_name) || is_same_file(dirfd(dir), e->d_name, allowed);
    if (errno != 0)
        err = failed(u, "list the directory", path);
    closedir(dir);
    if (err != OK)
        return err;
    return empty ? OK : utl_fail(u, ERR_EXISTS, "%s already exists and is not empty: choose another directory", path);
}

err_t aside_check_empty(struct utl *u, const char *path)
{
    return check_empty_but(u, path, "");
}

/* How much of `path` names something that is there. */
static size_t length_there(const char *path)
{
    char *part = mem_strdup(path);
    size_t len = strlen(part);

    while (len > 0 && access(part, F_OK) != 0) {
        while (len > 0 && part[len - 1] != '/')
            len--;
        while (len > 1 && part[len - 1] == '/')
            len--;
        part[len] = '\0';
    }
    mem_free(part);
    return len;
}

/* Takes `dir`. */
static err_t make_dir(struct utl *u, struct aside *a, char *dir)
{
    a->made = dir;
    a->kept = length_there(dir);
    return folders_make(dir, 0700) == OK ? OK : failed(u, "create", dir);
}

static err_t make_above(struct utl *u, struct aside *a, const char *path)
{
    char *copy = mem_strdup(path);
    err_t err = make_dir(u, a, mem_strdup(dirname(copy)));

    mem_free(copy);
    return err;
}

static void remove_made(struct aside *a)
{
    size_t len = strlen(a->made);

    while (len > a->kept && rmdir(a->made) == 0) {
        while (len > a->kept && a->made[len - 1] != '/')
            len--;
        while (len > a->kept && a->made[len - 1] == '/')
            len--;
        a->made[len] = '\0';
    }
}

static err_t lock(struct utl *u, struct aside *a, int flags)
{
    a->lock = open(a->part, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (a->lock < 0)
        return failed(u, "open", a->part);
    if (flock(a->lock, LOCK_EX | LOCK_NB) == 0)
        return OK;
    close(a->lock);
    a->lock = -1;
    return utl_fail(u, ERR_LOCKED, "%s is being written by another process", a->part);
}

/* Whether `word` is a path or file URL that leads to `root` or below it. */
static bool leads_into(const char *word, const char *root)
{
    static const char scheme[] = "file://";
    const size_t len = strlen(root);
    char path[PATH_MAX];

    if (strncmp(word, scheme, strlen(scheme)) == 0)
        word += strlen(scheme);
    return realpath(word, path) != NULL && strncmp(path, root, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

/* An argument or flag value that lies in `part`; NULL: none. */
static const char *input_within(const struct line *l, const char *part)
{
    char root[PATH_MAX];

    if (realpath(part, root) == NULL)
        return NULL;
    for (size_t i = 0; i < l->arg_count + LINE_FLAGS_MAX; i++) {
        const char *word = i < l->arg_count ? l->args[i] : l->values[i - l->arg_count];

        if (word != NULL && leads_into(word, root))
            return word;
    }
    return NULL;
}

static err_t check_is_leftover(struct utl *u, const char *part, bool kind_matches)
{
    const char *input = input_within(&u->line, part);

    if (input != NULL)
        return utl_fail(u, ERR_EXISTS,
                        "cannot use %s: the output is built in %s, which is deleted first. Move it elsewhere", input,
                        part);
    if (!kind_matches)
        return utl_fail(u, ERR_EXISTS, "cannot build the output in %s: something else has that name. Move it elsewhere",
                        part);
    return OK;
}

static err_t remove_left(struct utl *u, struct aside *a, bool directory)
{
    struct stat st;
    err_t err;

    if (stat(a->part, &st) != 0)
        return OK;
    err = check_is_leftover(u, a->part, S_ISDIR(st.st_mode) == directory);
    if (err == OK)
        err = lock(u, a, O_RDONLY);
    if (err == OK && remove_tree(a->part) != 0)
        err = failed(u, "remove", a->part);
    if (a->lock >= 0)
        close(a->lock);
    a->lock = -1;
    return err;
}

/* Takes `a`. `err`: of what was done before. */
static err_t begin(struct utl *u, struct aside a, err_t err, bool directory, struct aside *out)
{
    a.lock = -1;
    if (err == OK)
        err = remove_left(u, &a, directory);
    if (err == OK && directory && mkdir(a.part, 0700) != 0)
        err = failed(u, "create", a.part);
    if (err == OK)
        err = lock(u, &a, directory ? O_RDONLY | O_DIRECTORY : O_RDWR | O_CREAT | O_EXCL);
    if (err == OK)
        *out = a;
    else
        aside_deinit(&a);
    return err;
}

static struct aside name_member(const char *path, const char *keep_as)
{
    char *dir = plain(path);
    struct aside a = {.part = text("%s/%s", dir, keep_as != NULL ? ASIDE_PART_IN_PLACE : ASIDE_PART_IN_DIR),
                      .lock = -1};

    a.from = text("%s/member", a.part);
    a.to = text("%s/member", dir);
    a.old = keep_as != NULL ? text("%s/%s", dir, keep_as) : NULL;
    mem_free(dir);
    return a;
}

err_t aside_data_dir(struct utl *u, const char *path, const char *wal_dir, const char *keep_as, struct aside *out)
{
    struct aside a;
    err_t err = keep_as == NULL ? check_empty_but(u, path, wal_dir) : OK;

    if (err != OK)
        return err;
    a = name_member(path, keep_as);
    if (a.old != NULL && access(a.old, F_OK) == 0)
        err = utl_fail(u, ERR_EXISTS, "%s already exists: rename or remove it", a.old);
    if (err == OK)
        err = make_dir(u, &a, plain(path));
    return begin(u, a, err, true, out);
}

err_t aside_wal_dir(struct utl *u, const char *path, struct aside *out)
{
    struct aside a = {.to = plain(path)};
    const err_t err = make_dir(u, &a, plain(path));

    a.part = text("%s/" ASIDE_PART_OF_WAL, a.to);
    return begin(u, a, err, true, out);
}

err_t aside_dir(struct utl *u, const char *path, struct aside *out)
{
    struct aside a = {0};
    err_t err = aside_check_empty(u, path);

    if (err != OK)
        return err;
    a.to = plain(path);
    a.part = text("%s.part", a.to);
    a.from = text("%s", a.part);
    err = make_above(u, &a, a.to);
    return begin(u, a, err, true, out);
}

err_t aside_file(struct utl *u, const char *path, struct aside *out)
{
    struct aside a = {0};
    struct stat st;
    err_t err;

    if (lstat(path, &st) == 0)
        return utl_fail(u, ERR_EXISTS, "%s already exists: choose another file name", path);
    a.to = plain(path);
    a.part = text("%s.part", a.to);
    a.from = text("%s", a.part);
    err = make_above(u, &a, a.to);
    return begin(u, a, err, false, out);
}

static err_t sync_parent(struct utl *u, const char *path)
{
    char *copy = mem_strdup(path), *parent = dirname(copy);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    err_t err = fd < 0 || fsync(fd) != 0 ? failed(u, "sync", parent) : OK;

    if (fd >= 0)
        close(fd);
    mem_free(copy);
    return err;
}

/* For file systems that cannot let two names change places. */
static err_t replace(struct utl *u, struct aside *a)
{
    err_t err;

    if (rename(a->to, a->old) != 0)
        return failed(u, "rename", a->to);
    a->committed = rename(a->from, a->to) == 0;
    if (a->committed)
        return OK;
    err = failed(u, "move the result to", a->to);
    a->committed = rename(a->old, a->to) != 0; /* then aside_settle() will try, and needs a->part to know */
    return err;
}

static err_t change_places(struct utl *u, struct aside *a)
{
    if (renameat2(AT_FDCWD, a->from, AT_FDCWD, a->to, RENAME_EXCHANGE) != 0)
        return replace(u, a);
    a->committed = true; /* what is in a->part is the old one from here on */
    return rename(a->from, a->old) == 0 ? OK : failed(u, "move the result to", a->old);
}

/* Neither member is ever under a->part, which the next run removes. A kill leaves at worst the new one as a->old. */
static err_t change_places_outside(struct utl *u, struct aside *a)
{
    if (rename(a->from, a->old) != 0)
        return failed(u, "move the result to", a->old);
    a->committed = renameat2(AT_FDCWD, a->old, AT_FDCWD, a->to, RENAME_EXCHANGE) == 0;
    if (a->committed)
        return OK;
    return rename(a->old, a->from) == 0 ? replace(u, a) : failed(u, "rename", a->old);
}

void aside_forgo_settling(struct aside *a, bool has_old)
{
    a->is_never_settled = true;
    if (has_old)
        return;
    mem_free(a->old);
    a->old = NULL;
}

err_t aside_commit(struct utl *u, struct aside *a)
{
    err_t err = OK;

    if (a->old != NULL)
        err = a->is_never_settled ? change_places_outside(u, a) : change_places(u, a);
    else if (rename(a->from, a->to) != 0)
        err = failed(u, "move the result to", a->to);
    else
        a->committed = true;
    return err == OK ? sync_parent(u, a->to) : err;
}

static err_t settle(struct utl *u, const struct aside *a, bool is_old)
{
    bool placed = access(a->to, F_OK) == 0;
    const char *from = placed ? a->from : a->old, *to = placed ? a->old : a->to;

    if (placed != is_old || access(from, F_OK) != 0)
        return OK; /* it was killed before it changed a name */
    return rename(from, to) == 0 ? sync_parent(u, to) : failed(u, "move the result to", to);
}

err_t aside_settle(struct utl *u, const char *path, const char *keep_as, const char *in_old)
{
    struct aside a = name_member(path, keep_as);
    char *sign = text("%s/%s", a.from, in_old);
    err_t err = access(a.from, F_OK) == 0 ? settle(u, &a, access(sign, F_OK) == 0) : OK;

    a.committed = true; /* nothing is removed but an empty a.part */
    mem_free(sign);
    aside_deinit(&a);
    return err;
}

void aside_deinit(struct aside *a)
{
    if (a->part != NULL && a->lock >= 0 && !a->committed)
        remove_tree(a->part); /* if that fails, the next run does it */
    else if (a->part != NULL)
        rmdir(a->part); /* unless it is empty, it is somebody else's */
    if (a->made != NULL && !a->committed)
        remove_made(a);
    if (a->part != NULL && a->lock >= 0)
        close(a->lock);
    mem_free(a->part);
    mem_free(a->from);
    mem_free(a->to);
    mem_free(a->old);
    mem_free(a->made);
    *a = (struct aside){0};
}
