#include "server/dir/stamp.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/min.h"
#include "base/os/clock.h"
#include "storage/disk/dir_files.h"

#define FIXED_PATH "member/orlop.starts-stamp"
#define PREFIX     "orlop.starts-stamp-1-"

enum { NAME_BYTES = sizeof PREFIX - 1 + 16 + 1 + 16 };

struct stamp {
    uint64_t incarnation, time;
};

struct stamp_path {
    char text[sizeof "member/" + NAME_BYTES];
};

static struct stamp_path path_of(struct stamp s)
{
    struct stamp_path path;

    snprintf(path.text, sizeof path.text, "member/" PREFIX "%016" PRIx64 "-%016" PRIx64, s.incarnation, s.time);
    return path;
}

static const char *name_in(const struct stamp_path *path)
{
    return path->text + strlen("member/");
}

static bool parse(const char *name, struct stamp *out)
{
    struct stamp_path path;

    if (sscanf(name, PREFIX "%16" SCNx64 "-%16" SCNx64, &out->incarnation, &out->time) != 2)
        return false;
    path = path_of(*out);
    return strcmp(name, name_in(&path)) == 0;
}

struct stamps {
    size_t count;
    struct stamp newest;
    bool has_foreign;
};

static struct stamps find_stamps(const struct buf *names, uint64_t incarnation)
{
    struct stamps all = {0};
    struct stamp s;

    DIR_EACH_NAME(name, names) {
        if (!parse(name, &s))
            continue;
        all.count++;
        all.has_foreign |= s.incarnation != incarnation;
        if (s.time >= all.newest.time)
            all.newest = s;
    }
    return all;
}

/* --- renewing --- */

/* The removal is durable before the rename, so that no crash leaves several stamps and an outdated fixed file. */
static err_t remove_others(struct disk *d, const struct buf *names, struct stamp kept)
{
    struct stamp s;
    err_t err = OK;

    DIR_EACH_NAME(name, names)
        if (err == OK && parse(name, &s) && (s.time != kept.time || s.incarnation != kept.incarnation))
            err = d->ops->unlink(d, path_of(s).text);
    return err == OK ? d->ops->sync_dir(d, "member") : err;
}

static err_t write_unsynced(struct disk *d, const char *path, struct bytes content)
{
    struct disk_file *file;
    err_t err = d->ops->open(d, path, DISK_CREATE, &file);

    if (err != OK)
        return err;
    err = content.len > 0 ? d->ops->write(d, file, 0, &content, 1) : OK;
    d->ops->close(d, file);
    return err;
}

/* The time orders the stamps of a member that was rebuilt or put back, which a counter would number again. */
void stamp_renew(struct disk *d, uint64_t incarnation)
{
    struct buf names = {0};
    err_t err = d->ops->list(d, "member", &names);
    const struct stamps old = find_stamps(&names, incarnation);
    const struct stamp_path next = path_of((struct stamp){incarnation, max_u64(old.newest.time + 1, clock_unix_ms())});

    if (err == OK && old.count > 1)
        err = remove_others(d, &names, old.newest);
    if (err == OK)
        err = old.count > 0 ? d->ops->rename(d, path_of(old.newest).text, next.text)
                            : write_unsynced(d, next.text, (struct bytes){0});
    if (err == OK)
        (void)write_unsynced(d, FIXED_PATH, bytes_str(name_in(&next)));
    buf_deinit(&names);
}

/* --- checking --- */

static err_t is_current(struct disk *d, struct stamp s, bool *out)
{
    const struct stamp_path path = path_of(s);
    struct buf text = {0};
    const err_t err = dir_file_read(d, FIXED_PATH, NAME_BYTES, &text);

    *out = err == OK && bytes_eq(buf_bytes(&text), bytes_str(name_in(&path)));
    buf_deinit(&text);
    return err == ERR_NOT_FOUND || err == ERR_TOO_LARGE ? OK : err;
}

err_t stamp_check(struct disk *d, uint64_t incarnation, const char **mixture)
{
    struct buf names = {0};
    err_t err = d->ops->list(d, "member", &names);
    const struct stamps all = find_stamps(&names, incarnation);
    bool newest_is_current = true;

    buf_deinit(&names);
    if (err == OK && all.count > 1)
        err = is_current(d, all.newest, &newest_is_current);
    if (err == OK)
        *mixture = all.has_foreign ? STAMP_FOREIGN : newest_is_current ? NULL : "an older copy";
    return err;
}
