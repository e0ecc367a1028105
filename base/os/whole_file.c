#include "base/os/whole_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/min.h"
#include "base/os/folders.h"
#include "base/os/input.h"

enum { TEXT_BYTES_MAX = 4 << 20, OPEN_DIRECTORIES_MAX = 16 };

/* Returns `ok`, and keeps errno. */
static bool close_with(int fd, bool ok)
{
    const int error = errno;

    if (fd >= 0)
        close(fd);
    errno = error;
    return ok;
}

struct bytes whole_file_read(struct arena *a, const char *path, size_t bytes_max)
{
    struct input in = {.fd = open(path, O_RDONLY | O_CLOEXEC)};
    struct bytes content = {0};

    if (close_with(in.fd, in.fd >= 0 && input_rest(&in, bytes_max, &content)))
        content.data = arena_copy(a, bytes_of(content.data, content.len + 1)).data;
    input_deinit(&in);
    return content;
}

const char *whole_file_text(struct arena *a, const char *path)
{
    const struct bytes content = whole_file_read(a, path, TEXT_BYTES_MAX);
    const char *text = (const char *)content.data;

    if (text != NULL && strlen(text) != content.len) {
        errno = EILSEQ;
        return NULL;
    }
    return text != NULL && bytes_start_with(content, BYTES_LIT("\xef\xbb\xbf")) ? text + 3 : text;
}

static const char *parent_of(const char *path, char copy[PATH_MAX])
{
    snprintf(copy, PATH_MAX, "%s", path);
    return dirname(copy);
}

bool whole_file_rename(const char *from, const char *to)
{
    char copy[PATH_MAX];

    return rename(from, to) == 0 && folders_sync(parent_of(to, copy)) == OK;
}

static bool take_owner_of_parent(int fd, const char *path)
{
    char copy[PATH_MAX];
    struct stat parent;

    return geteuid() != 0 || (stat(parent_of(path, copy), &parent) == 0 &&
                              (parent.st_uid == 0 || fchown(fd, parent.st_uid, parent.st_gid) == 0));
}

bool whole_file_write_all(int fd, struct bytes rest)
{
    for (ssize_t len; rest.len > 0; rest = bytes_of(rest.data + len, rest.len - (size_t)len))
        if ((len = TEMP_FAILURE_RETRY(write(fd, rest.data, rest.len))) < 0)
            return false;
    return true;
}

bool whole_file_write(const char *path, struct bytes content, mode_t mode)
{
    char part[PATH_MAX];
    int fd, error;

    snprintf(part, sizeof part, "%s.partXXXXXX", path);
    fd = mkostemp(part, O_CLOEXEC);
    if (fd < 0)
        return false;
    if (close_with(fd, take_owner_of_parent(fd, path) && fchmod(fd, mode) == 0 && whole_file_write_all(fd, content) &&
                           fsync(fd) == 0) &&
        whole_file_rename(part, path))
        return true;
    error = errno;
    unlink(part);
    errno = error;
    return false;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    (void)status, (void)kind, (void)position;
    return remove(path);
}

bool whole_file_remove_tree(const char *path)
{
    return nftw(path, remove_entry, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS) == 0 || errno == ENOENT;
}

uint64_t whole_file_number_after(const char *name, const char *prefix)
{
    enum { DIGITS_MAX = 18 }; /* so that the next number fits */
    const char *digits = text_after(name, prefix);

    if (digits == NULL || strlen(digits) > DIGITS_MAX || digits[strspn(digits, "0123456789")] != '\0')
        return 0;
    return strtoull(digits, NULL, 10);
}

const char *whole_file_aside_name(struct arena *a, const char *path)
{
    const char *prefix = text_printf(a, "%s.aside-", path), *slash = strrchr(prefix, '/');
    const char *start = slash == NULL ? prefix : slash + 1;
    DIR *dir = opendir(text_printf(a, "%.*s.", (int)(start - prefix), prefix));
    uint64_t highest = 0;

    for (const struct dirent *e; dir != NULL && (e = readdir(dir)) != NULL;)
        highest = max_u64(highest, whole_file_number_after(e->d_name, start));
    if (dir != NULL)
        closedir(dir);
    return text_printf(a, "%s%" PRIu64, prefix, highest + 1);
}
