#include "server/backup/meta_fetch.h"

#include <stdio.h>

#include "base/digest.h"
#include "server/backup/fetch.h"
#include "storage/disk/dir_files.h"

struct download {
    struct backup_target *target;
    uint64_t cluster, key_id;
    struct disk *disk;
    const char *dir;

    /* of the file that is coming in */
    const struct kv_manifest_file *wanted;
    struct disk_file *file;
    struct digest *digest;
    uint64_t bytes;
};

static err_t take_part(void *ctx, struct bytes part)
{
    struct download *d = ctx;
    const uint64_t at = d->bytes;

    if (part.len > d->wanted->bytes - at)
        return ERR_CORRUPT;
    d->bytes += part.len;
    digest_add(d->digest, part);
    return d->disk->ops->write(d->disk, d->file, at, &part, 1);
}

static err_t receive(struct download *d)
{
    char name[BACKUP_NAME_MAX + 1];
    uint8_t hash[KV_SHA256_BYTES];
    err_t err;

    backup_keys_hide_file(d->target->keys, d->key_id, d->wanted->hash, hash);
    backup_file_name(d->cluster, hash, name);
    d->bytes = 0;
    d->digest = digest_sha256_new();
    err = d->wanted->bytes == 0 ? OK : d->target->ops->get(d->target, name, take_part, d);
    digest_finish(d->digest, hash);
    if (err == OK && memcmp(hash, d->wanted->hash, sizeof hash) != 0)
        err = ERR_CORRUPT;
    if (err == ERR_CORRUPT || err == ERR_NOT_FOUND)
        snprintf(d->target->report, sizeof d->target->report, "a file of a base backup is missing or corrupt: %s",
                 name);
    return err;
}

static err_t download(struct download *d, const struct kv_manifest_file *wanted)
{
    char path[DIR_PATH_MAX];
    err_t err = dir_path(d->dir, wanted->name, path) ?: d->disk->ops->open(d->disk, path, DISK_CREATE, &d->file);

    if (err != OK)
        return err;
    d->wanted = wanted;
    err = receive(d);
    d->disk->ops->close(d->disk, d->file);
    return err;
}

/* The files that are no SST files say which of those belong to the table. */
static err_t download_table(struct download *d, const struct kv_manifest *m)
{
    struct buf names = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && i < m->file_count; i++)
        if (strstr(m->files[i].name, ".sst") == NULL)
            err = download(d, &m->files[i]);
    if (err == OK)
        err = kv_meta_reader_list(d->disk, d->dir, d->target->report, sizeof d->target->report, &names);
    DIR_EACH_NAME(name, &names) {
        const struct kv_manifest_file *file = kv_manifest_find(m, name);

        if (err == OK)
            err = file == NULL ? ERR_CORRUPT : download(d, file);
    }
    buf_deinit(&names);
    return err;
}

err_t backup_meta_fetch(struct backup_target *t, const struct backup_object *copy, struct disk *disk, const char *dir,
                        struct kv_meta_reader **out)
{
    struct kv_manifest m = {0};
    err_t err = backup_fetch_manifest(t, copy, &m) ?: disk->ops->mkdir(disk, dir);

    if (err == OK)
        err = download_table(&(struct download){t, copy->cluster, t->key_id, disk, .dir = dir}, &m);
    kv_manifest_deinit(&m);
    return err ?: kv_meta_reader_open(disk, dir, t->report, sizeof t->report, out);
}
