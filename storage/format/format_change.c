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
    if (err == OK && (f.compatible & FORMAT_FILE_AUTO_UPGRADE) == 0) /* in a new directory, that is no event */
        log_info(logger, "upgraded the storage format", F_UINT("storage-format", format));
    return err;
}

err_t format_change_upgrade(struct disk *d, struct kv_store *s, struct logger *logger)
{
    const err_t err = format_change_admit(d, KV_FORMAT_REFERENCES, logger);

    if (err == OK)
        kv_store_set_format(s, KV_FORMAT_REFERENCES);
    return err;
}

err_t format_change_open(struct disk *d, struct kv_store *s, unsigned wanted, char *report, size_t report_size,
                         struct format_plan *out)
{
    struct format_file f = {0};
    err_t err = read_file(d, &f);
    bool upgrades;

    if (err == OK && f.version < format_of(s)) { /* the file was lost or replaced */
        f.version = format_of(s);
        err = write_file(d, f);
    }
    if (err == OK && wanted == KV_FORMAT_INLINE && (f.compatible & FORMAT_FILE_AUTO_UPGRADE) != 0) {
        f.compatible &= ~(uint64_t)FORMAT_FILE_AUTO_UPGRADE; /* so that the format also stays without the flag */
        err = write_file(d, f);
    }
    if (err != OK) {
        snprintf(report, report_size, "cannot update " FORMAT_FILE_PATH ": %s", err_text(err));
        return err;
    }
    upgrades = wanted == KV_FORMAT_REFERENCES || (f.compatible & FORMAT_FILE_AUTO_UPGRADE) != 0;
    *out = (struct format_plan){.accepted = upgrades ? KV_FORMAT_REFERENCES : f.version,
                                .at_once = wanted == KV_FORMAT_REFERENCES};
    return OK;
}
