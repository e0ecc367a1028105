#include "server/backup/target.h"

#include <stdio.h>

#include "base/mem.h"
#include "server/backup/bucket.h"

static const char *after(const char *url, const char *scheme)
{
    size_t len = strlen(scheme);
    return strncmp(url, scheme, len) == 0 ? url + len : NULL;
}

err_t backup_target_open_bare(const struct backup_access *a, const atomic_bool *stop, char *report, size_t report_size,
                              struct backup_target **out)
{
    const char *url = a->url, *dir = after(url, "file://"), *bucket = after(url, "s3://");

    if (a->instance_role && bucket == NULL) {
        snprintf(report, report_size, "--backup-s3-instance-role requires a target of the form s3://BUCKET/PREFIX");
        return ERR_CONFIG;
    }
    if (dir != NULL && dir[0] == '/')
        return target_file_open(dir, a->needs_top_folder, stop, out);
    if (bucket != NULL && bucket[0] != '\0' && bucket[0] != '/')
        return target_s3_open(bucket, a, stop, report, report_size, out);
    snprintf(report, report_size, "a backup target must be file:///DIR or s3://BUCKET/PREFIX, not \"%s\"", url);
    return ERR_CONFIG;
}

err_t backup_target_open(const struct backup_access *a, const atomic_bool *stop, char *report, size_t report_size,
                         struct backup_target **out)
{
    atomic_bool *behind_stop = mem_zalloc(sizeof *behind_stop);
    struct backup_target *behind;
    err_t err = backup_target_open_bare(a, behind_stop, report, report_size, &behind);

    if (err == OK)
        *out = target_encrypted_new(
            backup_bucket_wrap(a->bucket, target_apart_new(behind, behind_stop, stop, a->progress)), a->keys);
    else
        mem_free(behind_stop);
    return err;
}

void backup_target_close(struct backup_target *t)
{
    if (t != NULL)
        t->ops->close(t);
}

static err_t read_bytes(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    const struct bytes *content = ctx;

    buf_append(out, content->data + at, len);
    return OK;
}

struct backup_source backup_source_of(struct bytes *content)
{
    return (struct backup_source){.bytes = content->len, .is_in_memory = true, .read = read_bytes, .ctx = content};
}

err_t backup_target_put_bytes(struct backup_target *t, const char *name, struct bytes content)
{
    const struct backup_source s = backup_source_of(&content);

    return t->ops->put(t, name, &s);
}

err_t backup_target_create_bytes(struct backup_target *t, const char *name, struct bytes content)
{
    struct backup_source s = backup_source_of(&content);

    s.only_new = true;
    return t->ops->put(t, name, &s);
}

struct gathered {
    struct buf *out;
    size_t bytes_max;
};

static err_t gather(void *ctx, struct bytes part)
{
    struct gathered *g = ctx;

    if (part.len > g->bytes_max - g->out->len)
        return ERR_TOO_LARGE;
    buf_append_bytes(g->out, part);
    return OK;
}

err_t backup_target_get_bytes(struct backup_target *t, const char *name, size_t bytes_max, struct buf *out)
{
    struct gathered g = {out, bytes_max};

    buf_clear(out);
    return t->ops->get(t, name, gather, &g);
}
