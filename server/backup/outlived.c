#include "server/backup/outlived.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "server/backup/notes.h"

enum { WORDS_BYTES = 100 }; /* around the list of directories */

void backup_outlived_record(const struct backup_outlived *o, uint64_t before_unix_ms)
{
    struct backup_descent_notes missing;

    backup_descent_outlive(o->all, o->cluster, o->writer, before_unix_ms, &missing);
    for (size_t i = 0; i < missing.count && backup_note_put(o->target, &missing.notes[i]) == OK; i++)
        backup_catalog_add_note(o->all, &missing.notes[i]);
    mem_free(missing.notes);
}

static bool begins_directory(const struct backup_catalog *c, const struct backup_object *o)
{
    return o == c->objects || o[-1].cluster != o->cluster || o[-1].writer != o->writer;
}

/* Retention deletes nothing of a history that a restore has replaced either. */
static bool has_ended(const struct backup_outlived *o, const struct backup_object *end)
{
    return backup_descent_is_outlived(o->all, end->cluster, end->writer) ||
           (backup_descent_was_replaced(o->all, end->cluster, end->writer) &&
            backup_descent_connects(o->all, o->cluster, end->cluster));
}

/* Sets `ended` for the objects of such histories, but not for those of the own history's writers. */
static void find_objects(const struct backup_outlived *o, const struct backup_history *own, bool *ended)
{
    const struct backup_catalog *c = o->all;
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *end = &c->objects[i];
        struct backup_history h;

        if (!begins_directory(c, end) || !backup_history_ends(c, end) || !has_ended(o, end))
            continue;
        backup_history_find(c, end->cluster, end->writer, &h);
        for (size_t k = 0; k < c->count; k++)
            ended[k] |= c->objects[k].cluster == end->cluster && backup_history_reach(&h, &c->objects[k]) != 0 &&
                        backup_history_reach(own, &c->objects[k]) == 0;
        backup_history_deinit(&h);
    }
}

/* Of the files in a cluster's directory that the own history does not need. */
static uint64_t file_bytes(const struct backup_outlived *o, const struct backup_history *own, uint64_t cluster)
{
    uint64_t bytes = 0;

    if (cluster == o->cluster) {
        /* An unreadable manifest only makes the figure less exact. */
        (void)!backup_manifests_update(o->manifests, o->target, o->own, own, UINT64_MAX);
        return backup_manifests_other_bytes(o->manifests, o->own, own);
    }
    for (size_t i = 0; i < o->all->file_count; i++)
        bytes += o->all->files[i].cluster == cluster ? backup_known_bytes(o->all->files[i].bytes) : 0;
    return bytes;
}

static uint64_t total_bytes(const struct backup_outlived *o, const struct backup_history *own, const bool *ended)
{
    uint64_t bytes = 0, cluster = 0;

    for (size_t i = 0; i < o->all->count; i++) {
        const struct backup_object *object = &o->all->objects[i];

        if (!ended[i])
            continue;
        bytes +=
            backup_known_bytes(object->bytes) + (object->cluster != cluster ? file_bytes(o, own, object->cluster) : 0);
        cluster = object->cluster;
    }
    return bytes;
}

static bool has_whole_cluster_ended(const struct backup_outlived *o, const bool *ended, uint64_t cluster)
{
    const struct backup_span all = backup_catalog_cluster(o->all, cluster);

    BACKUP_SPAN_EACH(object, all)
        if (!ended[object - o->all->objects])
            return false;
    return cluster != o->cluster;
}

/* No name is cut, because the reader deletes these directories. */
static void list_directories(const struct backup_outlived *o, const bool *ended, size_t bytes_max, struct buf *out)
{
    const struct backup_object *objects = o->all->objects;
    size_t more = 0;
    bool is_whole = false;

    for (size_t i = o->all->count; i-- > 0;) {
        const size_t before = out->len;

        if (i + 1 == o->all->count || objects[i].cluster != objects[i + 1].cluster)
            is_whole = has_whole_cluster_ended(o, ended, objects[i].cluster);
        if (!ended[i] || !begins_directory(o->all, &objects[i]))
            continue;
        if (is_whole && i > 0 && objects[i - 1].cluster == objects[i].cluster)
            continue;
        buf_printf(out, "%s%s/%016" PRIx64, before == 0 ? "" : ", ", o->url, objects[i].cluster);
        if (!is_whole)
            buf_printf(out, "/%016" PRIx64, objects[i].writer);
        if (out->len > bytes_max) {
            out->len = before;
            more++;
        }
    }
    if (more > 0)
        buf_printf(out, "%s%zu more directories", out->len == 0 ? "" : " and ", more);
}

void backup_outlived_describe(const struct backup_outlived *o, char *text, size_t size)
{
    bool *ended = mem_zalloc((o->all->count + 1) * sizeof *ended);
    struct buf directories = {0};
    struct backup_history own;

    backup_history_find(o->all, o->cluster, o->writer, &own);
    assert(size > WORDS_BYTES);
    find_objects(o, &own, ended);
    list_directories(o, ended, size - WORDS_BYTES, &directories);
    text[0] = '\0';
    if (directories.len > 0)
        snprintf(text, size, "%.2f MB in %.*s", (double)total_bytes(o, &own, ended) / 1e6, (int)directories.len,
                 (const char *)directories.data);
    buf_deinit(&directories);
    backup_history_deinit(&own);
    mem_free(ended);
}
