#include "storage/format/format_file.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/disk/dir_files.h"
#include "storage/disk/disk_posix.h"
#include "storage/kv/kv_store.h"

enum { FILE_BYTES_MAX = 4096 };

static err_t parse(const char *text, const char *data_dir, const char *file, char *report, size_t size,
                   struct format_file *out)
{
    uint64_t version, compatible, read_only, incompatible;
    int end = -1;

    /* The version line alone decides about the lines that follow it. */
    if (sscanf(text, "version %" SCNu64 "\n", &version) != 1) {
        snprintf(report, size, "cannot parse %s: it does not begin with a version", file);
        return ERR_CORRUPT;
    }
    if (version > KV_FORMAT_NEWEST) {
        snprintf(report, size,
                 "data directory %s has format version %" PRIu64
                 ", but this orlop supports up to %d: use the newer orlop that wrote it",
                 data_dir, version, KV_FORMAT_NEWEST);
        return ERR_VERSION;
    }
    if (sscanf(text, "version %" SCNu64 "\ncompatible %" SCNx64 "\nread-only %" SCNx64 "\nincompatible %" SCNx64 "\n%n",
               &version, &compatible, &read_only, &incompatible, &end) != 4 ||
        end < 0 || text[end] != 0) {
        snprintf(report, size, "cannot read %s: restore that file, or restore the data directory from a backup", file);
        return ERR_CORRUPT;
    }
    if (incompatible != 0 || read_only != 0) {
        snprintf(report, size,
                 "data directory %s uses features that this orlop does not support (incompatible 0x%" PRIx64
                 ", read-only 0x%" PRIx64 "): use the newer orlop that wrote it",
                 data_dir, incompatible, read_only);
        return ERR_VERSION;
    }
    *out = (struct format_file){(unsigned)version, compatible};
    return OK;
}

err_t format_file_read(struct disk *d, const char *data_dir, char *report, size_t report_size, struct format_file *out)
{
    char text[FILE_BYTES_MAX], path[DIR_PATH_MAX], dir[DIR_PATH_MAX], file[DIR_PATH_MAX];
    struct disk_file *f;
    size_t got = 0;
    err_t err = d->ops->open(d, FORMAT_FILE_PATH, DISK_READ_ONLY, &f);

    if (err == ERR_NOT_FOUND)
        return err;
    if (err == OK) {
        err = d->ops->read(d, f, 0, text, sizeof text - 1, &got);
        d->ops->close(d, f);
    }
    disk_posix_name(d, data_dir, dir);
    if (err != OK) {
        snprintf(report, report_size, "cannot read %s (under data directory %s): %s",
                 disk_posix_name(d, FORMAT_FILE_PATH, file), dir, err_text(err));
        return err;
    }
    text[got] = 0;
    snprintf(path, sizeof path, "%s/" FORMAT_FILE_PATH, data_dir);
    return parse(text, dir, disk_posix_name(d, path, file), report, report_size, out);
}

err_t format_file_write(struct disk *d, struct format_file f)
{
    char text[128];

    snprintf(text, sizeof text, "version %u\ncompatible 0x%" PRIx64 "\nread-only 0x0\nincompatible 0x0\n", f.version,
             f.compatible);
    return dir_file_write(d, FORMAT_FILE_PATH, bytes_str(text));
}
