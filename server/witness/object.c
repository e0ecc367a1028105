#include "server/witness/object.h"

#include "base/json/read.h"
#include "base/json/write.h"

enum { FORMAT = 1, OBJECT_BYTES_MAX = 1024 };

err_t witness_object_put(struct backup_target *t, struct witness_name name, struct witness_fields fields, bool only_new)
{
    struct buf json = {0};
    err_t err;

    json_begin_object(&json, NULL);
    json_write_uint(&json, "format", FORMAT);
    for (const struct witness_field *f = fields.at; f->key != NULL; f++)
        json_write_uint(&json, f->key, *f->value);
    json_end_object(&json);
    err = (only_new ? backup_target_create_bytes : backup_target_put_bytes)(t, name.text, buf_bytes(&json));
    buf_deinit(&json);
    return err;
}

err_t witness_object_get(struct backup_target *t, struct witness_name name, struct witness_fields fields)
{
    struct buf text = {0};
    err_t err = backup_target_get_bytes(t, name.text, OBJECT_BYTES_MAX, &text);
    struct json_object *json = err == OK ? json_read(buf_bytes(&text)) : NULL;
    uint64_t format;

    if (err == ERR_TOO_LARGE || (err == OK && !(json_as_uint(json_get(json, "format"), &format) && format == FORMAT)))
        err = ERR_CORRUPT;
    for (const struct witness_field *f = fields.at; err == OK && f->key != NULL; f++)
        err = json_as_uint(json_get(json, f->key), f->value) || f >= fields.at + fields.required ? OK : ERR_CORRUPT;
    json_read_free(json);
    buf_deinit(&text);
    return err;
}
