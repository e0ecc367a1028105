/* The commands for the keys of an encrypted backup. */
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/mem.h"
#include "cmd/orloputl/backup.h"
#include "cmd/orloputl/output_file.h"
#include "server/backup/key_usage.h"

err_t utl_backup_keygen(struct utl *u)
{
    const char *file = u->options.argument;
    struct output_file output = {0};
    struct buf line = {0};
    uint64_t id = 0;
    err_t err = output_file_begin(u, file, &output);

    if (err == OK && backup_key_generate(&line, &id) != OK)
        err = utl_fail(u, ERR_IO, "cannot get random bytes from OpenSSL");
    errno = ENOSPC; /* of a short write */
    if (err == OK && (write(output.fd, line.data, line.len) != (ssize_t)line.len || fsync(output.fd) != 0))
        err = utl_fail(u, err_of_errno(errno), "cannot write %s: %s", file, strerror(errno));
    if (err == OK)
        err = output_file_commit(u, &output);
    if (err == OK)
        printf("Wrote key %016" PRIx64 " to %s. Keep a copy away from the cluster: without it, the backup cannot be "
               "restored.\n",
               id, file);
    output_file_deinit(&output);
    buf_deinit(&line);
    return err;
}

static const char *status_of(const struct backup_keys *keys, uint64_t id, size_t objects)
{
    if (id == 0)
        return "unencrypted";
    if (backup_keys_find(keys, id) == NULL)
        return "missing";
    return id == backup_keys_current(keys) ? "current" : objects > 0 ? "needed" : "unused";
}

static void print_key(const struct utl *u, const struct backup_keys *keys, const struct backup_catalog *c, uint64_t id)
{
    struct utl_field fields[] = {{.title = "KEY", .field = "Key", .json = "key", .text = true},
                                 {.title = "STATUS", .field = "Status", .json = "status", .text = true},
                                 {.title = "OBJECTS", .field = "Objects", .json = "objects"},
                                 {.title = "LAST USED", .field = "LastUsed", .json = "lastUsed", .text = true}};
    uint64_t last_ms = 0;
    size_t objects = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        objects += o->key_id == id;
        last_ms = o->key_id == id && o->unix_ms > last_ms ? o->unix_ms : last_ms;
    }
    snprintf(fields[0].exact, sizeof fields[0].exact, id == 0 ? "none" : "%016" PRIx64, id);
    snprintf(fields[1].exact, sizeof fields[1].exact, "%s", status_of(keys, id, objects));
    utl_number(&fields[2], (int64_t)objects);
    if (last_ms != 0)
        backup_time_text(last_ms, fields[3].exact);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (fields[i].text)
            memcpy(fields[i].shown, fields[i].exact, sizeof fields[i].shown);
    utl_print(u, fields, ARRAY_LEN(fields));
}

/* The keys of the key file come first. */
static void print_keys(const struct utl *u, const struct backup_keys *keys, const struct backup_catalog *c)
{
    for (size_t i = 0; keys != NULL && i < keys->count; i++)
        print_key(u, keys, c, keys->all[i].id);
    for (size_t i = 0; i < c->count; i++) {
        const uint64_t id = c->objects[i].key_id;
        size_t first = 0;

        if (i > 0 && c->objects[i - 1].key_id == id)
            continue;
        while (c->objects[first].key_id != id)
            first++;
        if (first == i && backup_keys_find(keys, id) == NULL)
            print_key(u, keys, c, id);
    }
}

err_t utl_backup_keys(struct utl *u)
{
    struct backup_catalog c = {0};
    struct backup_target *t = NULL;
    err_t err = utl_backup_open(u, &t);

    if (err == OK)
        err = utl_backup_catalog(u, t, &c);
    if (err == OK && c.count == 0) /* an unmounted target must not make every key look unused */
        err = utl_fail(u, ERR_NOT_FOUND, "there is no backup in %s", u->backup.target);
    if (err == OK && (err = backup_key_usage_read(t, &c)) != OK)
        (void)utl_fail(u, err, "%s", backup_target_why(t, err));
    if (err == OK)
        print_keys(u, t->keys, &c);
    if (err == OK && t->keys != NULL && (err = backup_key_usage_check(t, c.objects, c.count)) != OK)
        (void)utl_fail(u, err, "%s", t->report);
    backup_catalog_deinit(&c);
    utl_backup_close(t);
    return err;
}
