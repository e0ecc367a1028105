#include "storage/wal_generation.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/disk/dir_files.h"

enum { TEXT_BYTES = 16 + 1 + 16 + 1 };

static err_t parse(struct buf *text, uint64_t incarnation, uint64_t *out)
{
    uint64_t owner, number;
    int end = 0;

    buf_append_byte(text, 0);
    if (sscanf((const char *)text->data, "%16" SCNx64 " %16" SCNx64 "\n%n", &owner, &number, &end) != 2 ||
        end != TEXT_BYTES)
        return ERR_CORRUPT;
    *out = owner == incarnation ? number : 0;
    return OK;
}

static err_t read_number(struct disk *d, const char *dir, uint64_t incarnation, uint64_t *out)
{
    char path[DIR_PATH_MAX];
    struct buf text = {0};
    err_t err = dir_path(dir, WAL_GENERATION_NAME, path);

    *out = 0;
    if (err == OK)
        err = dir_file_read(d, path, TEXT_BYTES, &text);
    if (err == OK)
        err = parse(&text, incarnation, out);
    buf_deinit(&text);
    if (err == ERR_TOO_LARGE)
        return ERR_CORRUPT;
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t wal_generation_read(struct disk *d, const char *wal, uint64_t incarnation, struct wal_generation *out)
{
    const err_t err = read_number(d, "member", incarnation, &out->of_data);

    return err == OK ? read_number(d, wal, incarnation, &out->of_wal) : err;
}

static err_t write_text(struct disk *d, const char *dir, const char *text)
{
    char path[DIR_PATH_MAX];
    err_t err = dir_path(dir, WAL_GENERATION_NAME, path);

    if (err == OK)
        err = dir_file_write(d, path, bytes_str(text));
    return err == OK ? d->ops->sync_dir(d, dir) : err;
}

err_t wal_generation_raise(struct disk *d, const char *wal, uint64_t incarnation, const struct wal_generation *g)
{
    char text[TEXT_BYTES + 1];
    err_t err;

    snprintf(text, sizeof text, "%016" PRIx64 " %016" PRIx64 "\n", incarnation, g->of_wal + 1);
    err = write_text(d, wal, text);
    if (err == OK)
        err = write_text(d, "member", text);
    return err == ERR_NO_SPACE ? OK : err;
}
