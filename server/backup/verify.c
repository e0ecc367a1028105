#include "server/backup/verify.h"

#include <stdio.h>

#include "base/digest.h"

enum { PARTS = 24 };

void backup_verifier_deinit(struct backup_verifier *v)
{
    buf_deinit(&v->intact);
    backup_log_reader_deinit(&v->logs);
}

static bool is_known_intact(const struct backup_verifier *v, const struct backup_file *f)
{
    for (size_t at = 0; at < v->intact.len; at += sizeof *f)
        if (memcmp(v->intact.data + at, f, sizeof *f) == 0)
            return true;
    return false;
}

static err_t hash_part(void *digest, struct bytes part)
{
    digest_add(digest, part);
    return OK;
}

/* `key_id` is that of the manifest. */
static err_t verify_file(struct backup_verifier *v, uint64_t cluster, uint64_t key_id, const struct kv_manifest_file *f)
{
    struct backup_target *t = v->target;
    struct backup_file stored = {.cluster = cluster};
    char name[BACKUP_NAME_MAX + 1];
    struct digest *digest;
    uint8_t sha256[32];
    err_t err;

    backup_keys_hide_file(t->keys, key_id, f->hash, stored.sha256);
    if (is_known_intact(v, &stored))
        return OK;
    backup_file_name(cluster, stored.sha256, name);
    digest = digest_sha256_new();
    err = t->ops->get(t, name, hash_part, digest);
    digest_finish(digest, sha256);
    v->bytes += f->bytes;
    if (err == ERR_NOT_FOUND || (err == OK && memcmp(sha256, f->hash, sizeof sha256) != 0)) {
        snprintf(t->report, sizeof t->report, "a file of the base backup is %s: %s", err == OK ? "corrupt" : "missing",
                 name);
        return ERR_CORRUPT;
    }
    if (err == OK)
        buf_append(&v->intact, &stored, sizeof stored);
    return err;
}

static err_t verify_log(struct backup_verifier *v, const struct backup_object *log)
{
    const uint64_t before = v->logs.bytes;
    struct bytes rest;
    const err_t err = backup_fetch_log(v->target, log, &v->logs, &rest);

    v->bytes += v->logs.bytes - before;
    return err;
}

static err_t fetch_manifest(struct backup_verifier *v, const struct backup_object *copy, struct kv_manifest *out)
{
    const err_t err = backup_fetch_manifest(v->target, copy, out);

    return err == ERR_NOT_FOUND ? ERR_CORRUPT : err;
}

err_t backup_verify_object(struct backup_verifier *v, const struct backup_object *o)
{
    struct kv_manifest m = {0};
    err_t err = o->kind == BACKUP_LOG ? verify_log(v, o) : fetch_manifest(v, o, &m);
    const uint64_t key_id = v->target->key_id;

    for (size_t i = 0; err == OK && i < m.file_count; i++)
        err = verify_file(v, o->cluster, key_id, &m.files[i]);
    kv_manifest_deinit(&m);
    return err;
}

err_t backup_verify_part(struct backup_verifier *v, const struct backup_route *route, uint64_t bytes_min,
                         uint64_t *cursor)
{
    struct kv_manifest m = {0};
    err_t err = fetch_manifest(v, &route->copy, &m);
    const uint64_t key_id = v->target->key_id, end_bytes = v->bytes + bytes_min;
    const size_t count = m.file_count + route->count;

    for (size_t done = 0; err == OK && done < count && (done * PARTS < count || v->bytes < end_bytes); done++) {
        const size_t i = (size_t)((*cursor)++ % count);

        err = i < m.file_count ? verify_file(v, route->copy.cluster, key_id, &m.files[i])
                               : verify_log(v, &route->logs[i - m.file_count].log);
    }
    kv_manifest_deinit(&m);
    return err;
}
