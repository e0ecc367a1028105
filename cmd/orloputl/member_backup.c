#include "cmd/orloputl/member_backup.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>

#include "admin/managed/managed_dir.h"
#include "base/encoding/text.h"
#include "base/min.h"
#include "base/os/shell.h"
#include "server/backup/memory.h"

enum { LIST_TIMEOUT_MS = 30000 };

/* --- the place --- */

static const char *real_path_or(struct arena *a, const char *dir, const char *relative, const char *fallback)
{
    char real[PATH_MAX];

    return realpath(text_printf(a, "%s/%s", dir, relative), real) == NULL ? fallback : text_printf(a, "%s", real);
}

/* The settings on a server's disk have the paths of its own host. A member of `init` notes no place itself. */
static bool find_beside(struct arena *a, const char *data_dir, struct disk *disk, struct backup_place *out)
{
    static const char key_file[] = MANAGED_DIR "/backup.key";
    const char *dir = real_path_or(a, data_dir, "../backup", NULL);

    if (dir == NULL || backup_memory_last_writer(disk) == 0)
        return false;
    *out = (struct backup_place){.url = text_printf(a, "file://%s", dir),
                                 .key_file =
                                     real_path_or(a, data_dir, text_printf(a, "../../../..%s", key_file), key_file),
                                 .is_local = true};
    return true;
}

static bool find_place(struct utl *u, const char *data_dir, struct disk *disk, struct backup_place *out)
{
    struct arena *a = &u->task.arena;

    if (!utl_backup_place_on_host(a, data_dir, out) && !backup_place_load(disk, a, out) &&
        !find_beside(a, data_dir, disk, out))
        return false;
    out->key_file = u->backup.key_file ?: out->key_file;
    return true;
}

void member_backup_find(struct utl *u, const char *data_dir, struct disk *disk, struct own_backup *b,
                        struct backup_keys **keys)
{
    struct backup_place place;

    if (u->backup.target != NULL)
        place = (struct backup_place){.url = u->backup.target, .key_file = u->backup.key_file ?: ""};
    else if (!find_place(u, data_dir, disk, &place))
        return;
    b->access = (struct backup_access){.url = place.url, .instance_role = place.instance_role};
    b->is_local = place.is_local;
    if (backup_keys_load(place.key_file, b->problem, sizeof b->problem, keys) == OK)
        b->access.keys = *keys;
}

const char *member_backup_data_dir(struct utl *u, const struct data_source *source)
{
    return source->kind == DATA_SOURCE_KEPT ? text_printf(&u->task.arena, "%s/..", source->path) : source->path;
}

/* --- a backup that is ahead --- */

/* By names alone. 0: that writer has uploaded nothing after that entry. */
static uint64_t revision_after(const struct own_backup *b, uint64_t writer, uint64_t index)
{
    uint64_t revision = 0;

    for (size_t i = 0; i < b->catalog.count; i++) {
        const struct backup_object *o = &b->catalog.objects[i];

        if ((o->kind == BACKUP_LOG || o->kind == BACKUP_COPY) && o->writer == writer && o->last > index)
            revision = max_u64(revision, o->revision);
    }
    return revision;
}

static void warn(struct arena *a, const char *path, const struct backup_place *place, uint64_t revision)
{
    fprintf(stderr,
            "Warning: %s lacks the last writes of its member: its WAL has lost its end, or it is an older copy. "
            "Its backup reaches revision %" PRIu64 ". To read that, run `orloputl backup dump --target %s%s%s`.\n",
            path, revision, shell_word(a, place->url), *place->key_file == '\0' ? "" : " --backup-key-file ",
            *place->key_file == '\0' ? "" : shell_word(a, place->key_file));
}

/* 0: the local backup is not ahead. Otherwise `*place` is set. */
static uint64_t revision_ahead(struct utl *u, const struct data_source *source, struct disk *disk,
                               struct member_end end, struct backup_place *place)
{
    struct own_backup backup = {0};
    uint64_t revision;

    if (!find_place(u, member_backup_data_dir(u, source), disk, place) || !place->is_local)
        return 0;
    backup.access.url = place->url; /* the names need no key */
    backup.is_local = true;
    own_backup_list(&backup, disk, end.cluster_id, LIST_TIMEOUT_MS);
    revision = revision_after(&backup, backup_memory_last_writer(disk), end.index);
    own_backup_close(&backup);
    return revision > (uint64_t)end.revision ? revision : 0;
}

bool member_backup_is_ahead(struct utl *u, const struct data_source *source, struct disk *disk, struct member_end end)
{
    return revision_ahead(u, source, disk, end, &(struct backup_place){0}) != 0;
}

bool member_backup_warn_if_ahead(struct utl *u, const struct data_source *source, struct disk *disk,
                                 struct member_end end)
{
    struct backup_place place;
    const uint64_t revision = revision_ahead(u, source, disk, end, &place);

    if (revision != 0)
        warn(&u->task.arena, source->path, &place, revision);
    return revision != 0;
}
