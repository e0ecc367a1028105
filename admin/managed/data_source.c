#include "admin/managed/data_source.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/managed/managed_dir.h"
#include "base/encoding/text.h"
#include "base/err.h"
#include "server/dir/layout.h"

enum { START_BYTES = 512 };

/* --- files --- */

static const struct format {
    size_t at;
    const char *magic, *what;
    const char *advice; /* NULL: it can be read */
} formats[] = {
    {0, "PK\3\4", "a zip archive", NULL},
    {0, "\x1f\x8b\x08", "compressed with gzip", "unpack it first, with `gzip -dk`"},
    {0, "\x28\xb5\x2f\xfd", "compressed with zstd", "unpack it first, with `zstd -d`"},
    {0, "\xfd\x37zXZ", "compressed with xz", "unpack it first, with `xz -dk`"},
    {0, "BZh", "compressed with bzip2", "unpack it first, with `bzip2 -dk`"},
    {0, "\x04\x22\x4d\x18", "compressed with lz4", "unpack it first, with `lz4 -d`"},
    {257, "ustar", "a tar archive", "unpack it first, with `tar -xf`"},
    {0, "age-encryption.org/", "encrypted with age", "decrypt it first"},
    {0, "Salted__", "encrypted with OpenSSL", "decrypt it first"},
    {0, "SQLite format 3", "a SQLite database, not a snapshot", "convert it with `orloputl import`"},
};

/* NULL: it has none of these. */
static const struct format *format_of_start(struct bytes start)
{
    for (const struct format *f = formats; f < formats + ARRAY_LEN(formats); f++) {
        const size_t magic_len = strlen(f->magic);

        assert(f->at + magic_len <= START_BYTES);
        if (f->at + magic_len <= start.len && memcmp(start.data + f->at, f->magic, magic_len) == 0)
            return f;
    }
    return NULL;
}

/* NULL also if it cannot be read. */
static const struct format *format_of(const char *path)
{
    char start[START_BYTES];
    FILE *file = fopen(path, "rbe");
    size_t len;

    if (file == NULL)
        return NULL;
    len = fread(start, 1, sizeof start, file);
    fclose(file);
    return format_of_start(bytes_of(start, len));
}

const char *data_source_format(struct bytes start)
{
    const struct format *format = format_of_start(start);

    return format == NULL ? NULL : format->what;
}

/* --- directories --- */

static bool has(struct arena *a, const char *dir, const char *name)
{
    return access(text_printf(a, "%s/%s", dir, name), F_OK) == 0;
}

/* The members of etcd, and damaged ones, may lack the format file. */
static bool is_member(struct arena *a, const char *dir)
{
    return has(a, dir, DIR_FORMAT_NAME) ||
           (!has(a, dir, "member") && has(a, dir, DIR_SNAP_NAME) && (has(a, dir, DIR_WAL_NAME) || has(a, dir, "kv")));
}

static struct data_source of_member(struct arena *a, const char *real_path)
{
    const char *slash = strrchr(real_path, '/');

    if (strcmp(slash, "/member") != 0)
        return (struct data_source){DATA_SOURCE_KEPT, text_printf(a, "%s", real_path)};
    return (struct data_source){DATA_SOURCE_DATA_DIR,
                                slash == real_path ? "/" : text_printf(a, "%.*s", (int)(slash - real_path), real_path)};
}

static struct data_source of_directory(struct arena *a, const char *dir)
{
    static const char *const inside[] = {"/data", STATE_DIR "/data"};
    char real_path[PATH_MAX];
    int len = (int)strlen(dir);

    if (is_member(a, dir) && realpath(dir, real_path) != NULL)
        return of_member(a, real_path);
    while (len > 0 && dir[len - 1] == '/')
        len--;
    for (size_t i = 0; i < ARRAY_LEN(inside) && !has(a, dir, "member"); i++) {
        const char *data_dir = text_printf(a, "%.*s%s", len, dir, inside[i]);

        if (has(a, data_dir, "member"))
            return (struct data_source){DATA_SOURCE_DATA_DIR, data_dir};
    }
    return (struct data_source){DATA_SOURCE_DATA_DIR, dir};
}

/* --- both --- */

const char *data_source_find(struct arena *a, const char *given, struct data_source *out)
{
    const struct format *format;
    struct stat status;

    if (stat(given, &status) != 0)
        return text_printf(a, "%s cannot be opened: %s", given, strerror(errno));
    if (S_ISDIR(status.st_mode)) {
        *out = of_directory(a, given);
        return NULL;
    }
    format = S_ISREG(status.st_mode) ? format_of(given) : NULL; /* opening a FIFO would block */
    if (format != NULL && format->advice != NULL)
        return text_printf(a, "%s is %s: %s", given, format->what, format->advice);
    *out = (struct data_source){format == NULL ? DATA_SOURCE_SNAPSHOT : DATA_SOURCE_ZIPPED, given};
    return NULL;
}

bool data_source_is_directory(const struct data_source *s)
{
    return s->kind == DATA_SOURCE_DATA_DIR || s->kind == DATA_SOURCE_KEPT;
}

const char *data_source_member(struct arena *a, const struct data_source *s)
{
    assert(data_source_is_directory(s));
    return s->kind == DATA_SOURCE_KEPT ? s->path : text_printf(a, "%s/member", s->path);
}
