#include "server/builder/db_file.h"

#include "base/digest.h"
#include "server/etcd/etcd_db.h"

enum { STEP_BYTES = 4 << 20, SHA256_BYTES = 32 };

struct output {
    struct disk *disk;
    struct disk_file *file;
    uint64_t at;
    struct digest *digest;
    const char *version;
};

static err_t put(struct task *task, struct output *o, struct bytes part)
{
    err_t err = o->disk->ops->write(o->disk, o->file, o->at, &part, 1);

    o->at += part.len;
    return err == OK ? OK : task_fail(task, err, "cannot write the output file: %s", err_text(err));
}

static err_t write_pages(struct task *task, struct output *o, struct kv_view *view)
{
    struct buf pages = {0};
    struct etcd_db_writer *w = etcd_db_writer_new(view, &pages);
    bool more = true;
    err_t err = OK;

    etcd_db_writer_set_version(w, o->version);
    etcd_db_writer_raise(w, task->etcd_revision);
    if (task->disables_auth)
        etcd_db_writer_disable_auth(w);
    while (err == OK && more) {
        err = etcd_db_write(w, STEP_BYTES, &more);
        if (err != OK)
            (void)task_fail(task, err, "cannot read the database: %s", err_text(err));
        digest_add(o->digest, buf_bytes(&pages));
        if (err == OK)
            err = put(task, o, buf_bytes(&pages));
        buf_clear(&pages);
        if (err == OK)
            err = task_progress(task, o->at, etcd_db_writer_bytes(w));
    }
    etcd_db_writer_free(w);
    buf_deinit(&pages);
    return err;
}

err_t db_file_write(struct task *task, struct disk *d, const char *path, struct kv_view *view, bool with_hash)
{
    struct output o = {.disk = d, .digest = digest_sha256_new(), .version = task->etcd_version};
    uint8_t sha256[SHA256_BYTES];
    err_t err = d->ops->open(d, path, DISK_CREATE, &o.file);

    if (err != OK) {
        digest_free(o.digest);
        return task_fail(task, err, "cannot create %s: %s", path, err_text(err));
    }
    err = write_pages(task, &o, view);
    digest_finish(o.digest, sha256);
    if (err == OK && with_hash)
        err = put(task, &o, bytes_of(sha256, sizeof sha256));
    if (err == OK) {
        err = d->ops->sync(d, o.file);
        if (err != OK)
            (void)task_fail(task, err, "cannot sync %s: %s", path, err_text(err));
    }
    d->ops->close(d, o.file);
    return err;
}
