#include "server/backup/key_usage.h"

#include <stdio.h>

#include "base/mem.h"

enum { RECENT_WRITERS = 3 };

static err_t stop_reading(void *ctx, struct bytes part)
{
    (void)ctx, (void)part;
    return ERR_TOO_LARGE;
}

/* ERR_NOT_FOUND: the object is gone or unusable, so its key is unknown. */
static err_t read_key(struct backup_target *t, const struct backup_object *o, uint64_t *out)
{
    char name[BACKUP_NAME_MAX + 1];
    err_t err;

    backup_object_name(o, name);
    err = t->ops->get(t, name, stop_reading, NULL);
    if (err == ERR_CORRUPT)
        return ERR_NOT_FOUND;
    if (err != OK && err != ERR_TOO_LARGE && err != ERR_CONFIG)
        return err;
    t->report[0] = '\0';
    *out = t->key_id;
    return OK;
}

/* From the end, because `after` and the manifests sort there: they are small, and are never replaced. An object that
 * looks unencrypted or has an unknown key may be corrupt, so a second object is read. */
static err_t read_writer(struct backup_target *t, struct backup_object *objects, size_t count)
{
    uint64_t key_id = 0;
    size_t asked = 0;

    for (size_t i = count; i-- > 0 && asked < 2 && backup_keys_find(t->keys, key_id) == NULL;) {
        uint64_t found = 0;
        const err_t err = read_key(t, &objects[i], &found);

        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        asked += err == OK;
        key_id = found != 0 ? found : key_id;
    }
    for (size_t i = 0; i < count; i++)
        objects[i].key_id = key_id;
    return OK;
}

err_t backup_key_usage_read(struct backup_target *t, struct backup_catalog *c)
{
    err_t err = OK;

    for (size_t first = 0, end = 0; err == OK && first < c->count; first = end) {
        struct backup_object *o = &c->objects[first];

        while (end < c->count && c->objects[end].cluster == o->cluster && c->objects[end].writer == o->writer)
            end++;
        err = read_writer(t, o, end - first);
    }
    return err;
}

err_t backup_key_usage_check(struct backup_target *t, const struct backup_object *objects, size_t count)
{
    for (size_t i = count; i-- > 0;)
        if (objects[i].key_id != 0 && backup_keys_find(t->keys, objects[i].key_id) == NULL)
            return backup_target_lacks_key(t, objects[i].key_id);
    return OK;
}

/* Reads the keys of the newest writers, back to a base backup or a change of the key. *changed: objects before this
 * position may have another key than the current one, and no base backup follows them that has it.
 *
 * Each read is a request, and a program that runs for moments has thousands of writers since its base backup. The first
 * writer after a change of the key takes a base backup, so only the recent ones and that of the base backup are read. */
static err_t read_newest(struct backup_target *t, struct backup_catalog *c, size_t *changed)
{
    bool has_copy = false;
    size_t writers = 0;

    *changed = 0;
    for (size_t end = c->count, first = end; end > 0 && !has_copy && *changed == 0; end = first) {
        err_t err;

        for (; first > 0 && c->objects[first - 1].writer == c->objects[end - 1].writer; first--)
            has_copy = has_copy || c->objects[first - 1].kind == BACKUP_COPY;
        if (++writers > RECENT_WRITERS && !has_copy)
            continue;
        err = read_writer(t, &c->objects[first], end - first);
        if (err != OK)
            return err;
        if (c->objects[first].key_id != backup_keys_current(t->keys))
            *changed = end;
    }
    return OK;
}

/* A restored cluster has a new ID, and its predecessor is the last writer with the same token. The backups of other
 * clusters need not be readable. */
static err_t check_predecessor(struct backup_target *t, uint64_t token)
{
    struct backup_object last = {0};
    struct backup_catalog all;

    if (backup_catalog_read(t, 0, &all) != OK)
        return OK;
    for (size_t i = 0; i < all.note_count; i++)
        if (all.notes[i].kind == BACKUP_TOKEN && all.notes[i].token == token && all.notes[i].writer > last.writer)
            last = all.notes[i];
    backup_catalog_deinit(&all);
    return last.writer != 0 && read_key(t, &last, &last.key_id) == OK ? backup_key_usage_check(t, &last, 1) : OK;
}

err_t backup_key_usage_take_over(struct backup_target *t, uint64_t token, struct backup_catalog *c)
{
    size_t changed;
    bool *dropped;
    err_t err;

    if (c->count == 0)
        return t->keys == NULL ? check_predecessor(t, token) : OK;
    err = read_newest(t, c, &changed);
    if (err == OK)
        err = backup_key_usage_check(t, &c->objects[c->count - 1], 1);
    if (err != OK)
        return err;
    dropped = mem_alloc(c->count * sizeof *dropped);
    for (size_t i = 0; i < c->count; i++)
        dropped[i] = i < changed && c->objects[i].kind == BACKUP_COPY;
    backup_catalog_drop_all(c, dropped);
    mem_free(dropped);
    return OK;
}

err_t backup_key_usage_probe(struct backup_target *t, uint64_t cluster, uint64_t writer)
{
    struct backup_catalog c = {0};
    err_t err = backup_catalog_read_writer(t, cluster, writer, &c);

    if (err == OK)
        err = c.count == 0 ? ERR_NOT_FOUND : backup_key_usage_read(t, &c);
    if (err == OK)
        err = backup_key_usage_check(t, c.objects, c.count);
    if (err == OK && c.objects[0].key_id == 0 && !t->accepts_plain) {
        snprintf(t->report, sizeof t->report, "the leader does not encrypt the backup");
        err = ERR_CONFIG;
    }
    backup_catalog_deinit(&c);
    return err;
}
