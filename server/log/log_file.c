#include "server/log/log_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/json/read.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/job.h"

struct log_file {
    char *path;
    struct log_rotation rotation;
    mode_t mode; /* of the first file; 0: not known yet */
    uint64_t bytes;
    int fd;          /* -1 when it could not be opened again; lines are lost then */
    int64_t boot_ms; /* clock_offset_ms() at the open */
    struct job cleaner;
};

/* --- the rotation config --- */

static err_t bad_json(char *report, size_t report_size, const char *why)
{
    snprintf(report, report_size, "%s", why);
    return ERR_CONFIG;
}

static bool get_count(const struct json_object *json, const char *key, uint32_t *out)
{
    const struct json_object *item = json_get_any_case(json, key);
    uint64_t count;

    if (item == NULL)
        return true;
    if (!json_as_uint(item, &count) || count > 1000000000)
        return false;
    *out = (uint32_t)count;
    return true;
}

static bool get_bool(const struct json_object *json, const char *key, bool *out)
{
    const struct json_object *item = json_get_any_case(json, key);

    return item == NULL || json_as_bool(item, out);
}

err_t log_rotation_parse(const char *text, struct log_rotation *out, char *report, size_t report_size)
{
    struct log_rotation r = {0};
    struct json_object *json = json_read(bytes_str(text));
    uint32_t megabytes = 0;
    bool good;

    if (!json_is_object(json)) {
        json_read_free(json);
        return bad_json(report, report_size,
                        "improperly formatted log rotation config: --log-rotation-config-json must be "
                        "a JSON object");
    }
    good = get_count(json, "maxsize", &megabytes) && get_count(json, "maxage", &r.age_days_max) &&
           get_count(json, "maxbackups", &r.backups_max) && get_bool(json, "localtime", &r.local_time) &&
           get_bool(json, "compress", &r.compress);
    json_read_free(json);
    if (!good)
        return bad_json(report, report_size,
                        "invalid log rotation config: maxsize, maxage and maxbackups must be integers, localtime and "
                        "compress must be true or false");
    r.bytes_max = (megabytes == 0 ? 100 : (uint64_t)megabytes) * 1024 * 1024;
    *out = r;
    return OK;
}

/* --- removing and compressing old files --- */

/* What the cleaning thread works on: a copy, so that it shares nothing with the file. */
struct cleanup {
    int64_t now_s;
    char *path;
    struct log_rotation rotation;
};

/* "dir/name.log" -> "dir", "name-", ".log" */
static void split_path(const char *path, char **dir, char **prefix, const char **extension)
{
    const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1, *dot = strrchr(name, '.');
    int len = (int)(dot == NULL ? strlen(name) : (size_t)(dot - name));

    *dir = slash == NULL ? mem_strdup(".") : mem_strdup(path);
    if (slash != NULL)
        (*dir)[slash == path ? 1 : slash - path] = '\0';
    *prefix = mem_alloc((size_t)len + 2);
    snprintf(*prefix, (size_t)len + 2, "%.*s-", len, name);
    *extension = dot == NULL ? "" : dot;
}

static bool ends_with(const char *text, const char *end)
{
    size_t a = strlen(text), b = strlen(end);

    return a >= b && strcmp(text + a - b, end) == 0;
}

static void compress_file(const char *path)
{
    size_t size = strlen(path) + 4;
    char *packed = mem_alloc(size);
    char block[65536];
    FILE *in = fopen(path, "rce");
    struct stat st;
    bool good = in != NULL && fstat(fileno(in), &st) == 0;
    gzFile out = NULL;
    size_t n;

    snprintf(packed, size, "%s.gz", path);
    if (good)
        out = gzopen(packed, "wbe");
    good = good && out != NULL;
    while (good && (n = fread(block, 1, sizeof block, in)) > 0)
        good = gzwrite(out, block, (unsigned)n) == (int)n;
    if (out != NULL)
        good = gzclose(out) == Z_OK && good;
    if (in != NULL) {
        good = !ferror(in) && good;
        fclose(in);
    }
    if (good) /* who may read the one may read the other */
        (void)!chmod(packed, st.st_mode & 0777);
    unlink(good ? path : packed);
    mem_free(packed);
}

static int newest_first(const void *a, const void *b)
{
    return strcmp(*(char *const *)b, *(char *const *)a); /* the time in the name sorts */
}

static void clean_one(const struct cleanup *c, const char *path, size_t position)
{
    struct stat st;
    bool old = c->rotation.age_days_max > 0 && stat(path, &st) == 0 &&
               st.st_mtime < c->now_s - (time_t)c->rotation.age_days_max * 86400;

    if (old || (c->rotation.backups_max > 0 && position >= c->rotation.backups_max))
        unlink(path);
    else if (c->rotation.compress && !ends_with(path, ".gz"))
        compress_file(path);
}

static void clean(void *arg)
{
    struct cleanup *c = arg;
    const char *extension;
    char *dir, *prefix, **paths = NULL;
    size_t count = 0;
    struct dirent *entry;
    DIR *d;

    split_path(c->path, &dir, &prefix, &extension);
    d = opendir(dir);
    while (d != NULL && (entry = readdir(d)) != NULL) {
        const char *name = entry->d_name;
        size_t len = strlen(name);

        if (strncmp(name, prefix, strlen(prefix)) != 0)
            continue;
        if (!ends_with(name, extension) &&
            !(ends_with(name, ".gz") && len > 3 + strlen(extension) &&
              strncmp(name + len - 3 - strlen(extension), extension, strlen(extension)) == 0))
            continue;
        paths = mem_realloc_array(paths, count + 1, sizeof *paths);
        paths[count] = mem_alloc(strlen(dir) + len + 2);
        snprintf(paths[count++], strlen(dir) + len + 2, "%s/%s", dir, name);
    }
    if (d != NULL)
        closedir(d);
    if (count > 1)
        qsort(paths, count, sizeof *paths, newest_first);
    for (size_t i = 0; i < count; i++) {
        clean_one(c, paths[i], i);
        mem_free(paths[i]);
    }
    mem_free(paths);
    mem_free(dir);
    mem_free(prefix);
    mem_free(c->path);
    mem_free(c);
}

static void start_cleaner(struct log_file *f)
{
    struct cleanup *c = mem_zalloc(sizeof *c);

    c->path = mem_strdup(f->path);
    c->rotation = f->rotation;
    c->now_s = clock_earliest_unix_s(f->boot_ms);
    if (!job_start(&f->cleaner, "log-cleaner", clean, c))
        clean(c);
}

/* --- the file --- */

static int open_path(const struct log_file *f)
{
    int how = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, fd = open(f->path, how | O_EXCL, 0666);

    if (fd < 0)
        return errno == EEXIST ? open(f->path, how, 0666) : -1;
    if (f->mode != 0)
        (void)!fchmod(fd, f->mode);
    return fd;
}

static void use(struct log_file *f, int fd)
{
    struct stat st;

    f->fd = fd;
    f->bytes = 0;
    if (fd < 0 || fstat(fd, &st) != 0)
        return;
    f->bytes = (uint64_t)st.st_size;
    f->mode = st.st_mode & 0777;
}

/* Whoever rotates logs renames the file and expects a new one under the old name. One that may not
 * be opened leaves us with what we have, unless that is deleted: lines in it would be lost silently.
 * This runs before every write, because the renamed file may be compressed and deleted at once. */
static void follow_name(struct log_file *f)
{
    struct stat named, ours;
    const bool is_open = f->fd >= 0 && fstat(f->fd, &ours) == 0, is_deleted = is_open && ours.st_nlink == 0;
    int fd;

    if (is_open && stat(f->path, &named) == 0 && named.st_ino == ours.st_ino && named.st_dev == ours.st_dev)
        return;
    fd = open_path(f);
    if (fd < 0 && !is_deleted)
        return;
    if (f->fd >= 0)
        close(f->fd);
    use(f, fd);
}

static void rotate(struct log_file *f)
{
    struct timespec now;
    struct tm tm;
    const char *extension;
    char *dir, *prefix, *backup, stamp[32];
    size_t size;

    now = clock_unix();
    if (f->rotation.local_time)
        localtime_r(&now.tv_sec, &tm);
    else
        gmtime_r(&now.tv_sec, &tm);
    strftime(stamp, sizeof stamp, "%Y-%m-%dT%H-%M-%S", &tm);
    split_path(f->path, &dir, &prefix, &extension);
    size = strlen(f->path) + strlen(stamp) + 16;
    backup = mem_alloc(size);
    snprintf(backup, size, "%s/%s%s.%03ld%s", dir, prefix, stamp, now.tv_nsec / 1000000, extension);
    if (f->fd >= 0)
        close(f->fd);
    if (rename(f->path, backup) == 0)
        start_cleaner(f);
    use(f, open_path(f));
    mem_free(backup);
    mem_free(dir);
    mem_free(prefix);
}

err_t log_file_open(const char *path, const struct log_rotation *rotation, char *report, size_t report_size,
                    struct log_file **out)
{
    struct log_file *f = mem_zalloc(sizeof *f);

    f->boot_ms = clock_offset_ms();
    f->path = mem_strdup(path);
    if (rotation != NULL)
        f->rotation = *rotation;
    f->fd = -1;
    if (folders_make_above(path, 0755) == OK)
        use(f, open_path(f));
    if (f->fd < 0) {
        snprintf(report, report_size, "open sink \"%s\": open %s: %s", path, path, strerror(errno));
        log_file_close(f);
        return ERR_CONFIG;
    }
    *out = f;
    return OK;
}

size_t log_file_write(struct log_file *f, struct bytes line)
{
    size_t done = 0;

    follow_name(f);
    if (f->rotation.bytes_max > 0 && f->bytes > 0 && f->bytes + line.len > f->rotation.bytes_max)
        rotate(f);
    while (f->fd >= 0 && done < line.len) { /* a signal cuts a write to a pipe short */
        const ssize_t written = write(f->fd, line.data + done, line.len - done);

        if (written > 0)
            done += (size_t)written;
        else if (written == 0 || errno != EINTR)
            break;
    }
    f->bytes += done;
    return done;
}

void log_file_close(struct log_file *f)
{
    if (f == NULL)
        return;
    job_stop(&f->cleaner);
    if (f->fd >= 0)
        close(f->fd);
    mem_free(f->path);
    mem_free(f);
}
