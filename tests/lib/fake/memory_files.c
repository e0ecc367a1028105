#include "tests/lib/fake/memory_files.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "storage/disk/dir_files.h"

enum { PART_BYTES = 32 << 10, CURRENT_BYTES_MAX = 128, NAME_BYTES = 48, STATE_BYTES_MAX = 1 << 30 };

static err_t part_path(const char *dir, uint64_t generation, uint64_t part, char out[DIR_PATH_MAX])
{
    char name[NAME_BYTES];

    snprintf(name, sizeof name, "tables-%06" PRIu64 "-%04" PRIu64, generation, part);
    return dir_path(dir, name, out);
}

static err_t write_part(struct disk *d, const char *path, struct bytes content)
{
    struct disk_file *f;
    err_t err = d->ops->open(d, path, DISK_CREATE, &f);

    if (err != OK)
        return err;
    err = d->ops->truncate(d, f, 0);
    if (err == OK)
        err = d->ops->write(d, f, 0, &content, 1);
    if (err == OK)
        err = d->ops->sync(d, f);
    d->ops->close(d, f);
    return err;
}

err_t memory_files_clean(struct disk *d, const char *dir, uint64_t generation)
{
    struct buf names = {0};
    char path[DIR_PATH_MAX], keep[NAME_BYTES];
    err_t err = d->ops->list(d, dir, &names);

    snprintf(keep, sizeof keep, "tables-%06" PRIu64 "-", generation);
    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1) {
        const char *name = (char *)names.data + at;

        if (strcmp(name, "CURRENT") == 0 || strncmp(name, keep, strlen(keep)) == 0)
            continue;
        err = dir_path(dir, name, path);
        if (err == OK)
            err = d->ops->unlink(d, path);
    }
    buf_deinit(&names);
    return err;
}

/* Writes parts behind those of *f, then the CURRENT that names them all. */
static err_t extend(struct disk *d, const char *dir, struct memory_files *f, struct bytes content)
{
    struct memory_files next = {f->generation, f->parts, f->bytes + content.len,
                                crc32c_update(f->crc, content.data, content.len)};
    char path[DIR_PATH_MAX], current[CURRENT_BYTES_MAX];
    err_t err = OK;

    for (size_t at = 0; err == OK && at < content.len; at += PART_BYTES) {
        size_t len = content.len - at < PART_BYTES ? content.len - at : PART_BYTES;

        err = part_path(dir, next.generation, next.parts++, path);
        if (err == OK)
            err = write_part(d, path, bytes_of(content.data + at, len));
    }
    if (err == OK)
        err = d->ops->sync_dir(d, dir);
    snprintf(current, sizeof current, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu32 "\n", next.generation, next.parts,
             next.bytes, next.crc);
    if (err == OK)
        err = dir_path(dir, "CURRENT", path);
    if (err == OK)
        err = dir_file_write(d, path, bytes_str(current));
    if (err != OK)
        return err;
    *f = next; /* even if the sync fails: a retry must not overwrite the parts that this CURRENT names */
    return d->ops->sync_dir(d, dir);
}

err_t memory_files_write(struct disk *d, const char *dir, struct memory_files *f, struct bytes content)
{
    struct memory_files next = {.generation = f->generation + 1};
    err_t err = extend(d, dir, &next, content);

    if (err == OK || next.parts > 0)
        *f = next;
    return err == OK ? memory_files_clean(d, dir, next.generation) : err;
}

err_t memory_files_append(struct disk *d, const char *dir, struct memory_files *f, struct bytes content)
{
    return extend(d, dir, f, content);
}

static err_t read_current(struct disk *d, const char *dir, struct memory_files *c)
{
    char path[DIR_PATH_MAX];
    struct buf text = {0};
    int end = -1;
    err_t err = dir_path(dir, "CURRENT", path);

    if (err == OK)
        err = dir_file_read(d, path, CURRENT_BYTES_MAX, &text);
    if (err == OK) {
        buf_append_byte(&text, 0);
        if (sscanf((char *)text.data, "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu32 "%n", &c->generation, &c->parts,
                   &c->bytes, &c->crc, &end) != 4 ||
            (size_t)end + 2 != text.len || text.data[end] != '\n' || c->bytes > STATE_BYTES_MAX)
            err = ERR_CORRUPT;
    }
    buf_deinit(&text);
    return err == ERR_TOO_LARGE ? ERR_CORRUPT : err;
}

static err_t read_parts(struct disk *d, const char *dir, const struct memory_files *c, struct buf *state)
{
    char path[DIR_PATH_MAX];
    size_t from = state->len;
    err_t err = OK;

    /* All that it names: behind a wrong number the next flush would leave a gap. */
    for (uint64_t part = 0; err == OK && part < c->parts; part++) {
        err = part_path(dir, c->generation, part, path);
        if (err == OK)
            err = dir_file_read(d, path, PART_BYTES, state);
    }
    if (err == ERR_NOT_FOUND || err == ERR_TOO_LARGE)
        return ERR_CORRUPT;
    if (err == OK && (state->len - from != c->bytes || crc32c_update(0, state->data + from, c->bytes) != c->crc))
        return ERR_CORRUPT;
    return err;
}

err_t memory_files_read(struct disk *d, const char *dir, struct memory_files *f, struct buf *content, char *report,
                        size_t report_size)
{
    struct memory_files found = {0};
    err_t err = read_current(d, dir, &found);

    if (err == OK)
        err = read_parts(d, dir, &found, content);
    if (err == OK)
        *f = found;
    else
        snprintf(report, report_size, "the tables in %.200s: %s", dir, err_text(err));
    return err;
}
