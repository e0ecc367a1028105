#include "storage/format/format_change.h"

#include <stdio.h>

/* data_dir_open() has checked the file and created a missing one; simulated members have none. */
static err_t read_file(struct disk *d, struct format_file *out)
{
    char report[1];
    const err_t err = format_file_read(d, "", report, sizeof report, out);

    if (err == ERR_NOT_FOUND)
        *out = (struct format_file){.version = KV_FORMAT_INLINE};
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t write_file(struct disk *d, struct format_file f)
{
    const err_t err = format_file_write(d, f);

    return err == OK ? d->ops->sync_dir(d, "member") : err;
}

static unsigned format_of(struct kv_store *s)
{
    struct kv_view *v = kv_store_view(s);
    const unsigned format = kv_view_format(v);

    kv_view_unref(v);
    return format;
}

err_t format_change_admit(struct disk *d, unsigned format, struct logger *logger)
{
    struct format_file f;
    err_t err = read_file(d, &f);

    if (err != OK)
        return err;
    if (f.version >= format) /* the process that wrote it may have died before its sync */
        return d->ops->sync_dir(d, "member");
    f.version = format;
    err = write_file(d, f);
    if (err == OK && (f.compatible & FORMAT_FILE_AUTO_UPGRADE) == 0) /* a new directory has nothing to roll back to */
        log_info(logger,
                 "upgraded the storage format; to roll back to release 0.2.0, first restart with --storage-format=1",
                 F_UINT("storage-format", format));
    return err;
}

err_t format_change_upgrade(struct disk *d, struct kv_store *s, struct logger *logger)
{
    const err_t err = format_change_admit(d, KV_FORMAT_REFERENCES, logger);

    if (err == OK)
        kv_store_set_format(s, KV_FORMAT_REFERENCES);
    return err;
}

static err_t convert_down(struct kv_store *s)
{
    bool done = false;
    err_t err = OK;

    kv_store_set_format(s, KV_FORMAT_INLINE);
    while (err == OK && !done)
        err = kv_convert_step(s, &done);
    return err == OK ? kv_store_flush(s) : err;
}

/* Clears the bit too, so that the directory stays in format 1 when the flag is removed for the older release. */
static err_t hold_back(struct disk *d, struct kv_store *s, struct format_file f, struct logger *logger)
{
    const bool converts = f.version > KV_FORMAT_INLINE;
    err_t err = OK;

    if (!converts && (f.compatible & FORMAT_FILE_AUTO_UPGRADE) == 0)
        return OK;
    if (converts) {
        log_info0(logger, "converting the database to storage format 1");
        err = convert_down(s);
    }
    if (err == OK)
        err = write_file(d, (struct format_file){KV_FORMAT_INLINE, f.compatible & ~(uint64_t)FORMAT_FILE_AUTO_UPGRADE});
    if (err == OK && converts)
        log_info0(logger, "converted the database to storage format 1");
    return err;
}

err_t format_change_open(struct disk *d, struct kv_store *s, unsigned wanted, struct logger *logger, char *report,
                         size_t report_size, struct format_plan *out)
{
    struct format_file f = {0};
    err_t err = read_file(d, &f);

    if (err == OK && f.version < format_of(s)) { /* the file was lost or replaced */
        f.version = format_of(s);
        err = write_file(d, f);
    }
    if (err != OK) {
        snprintf(report, report_size, "cannot update " FORMAT_FILE_PATH ": %s", err_text(err));
        return err;
    }
    if (wanted == KV_FORMAT_INLINE)
        err = hold_back(d, s, f, logger);
    if (err != OK) {
        snprintf(report, report_size,
                 "cannot convert the database to storage format 1: %s. Fix that and start again, or start without "
                 "--storage-format=1",
                 err_text(err));
        return err;
    }
    *out = (struct format_plan){.accepted = wanted, .at_once = wanted != 0};
    if (wanted == 0)
        out->accepted = (f.compatible & FORMAT_FILE_AUTO_UPGRADE) != 0 ? KV_FORMAT_REFERENCES : f.version;
    return OK;
}
