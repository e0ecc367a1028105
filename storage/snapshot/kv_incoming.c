/* The receiving side of kv_snapshot.h: a set of files that becomes complete, chunk by chunk, over
 * any number of crashes.
 *
 * A file of the manifest is
 *
 *   MISSING --kv_incoming_write: last chunk, synced, renamed--> UNCHECKED --kv_incoming_step: read back, right hash--> GOOD
 *      ^                                                        |
 *      +------------------- wrong hash: removed ----------------+
 *
 * and begins as UNCHECKED when a file of its name and length lies there already: only synced ones
 * have got such a name. */
#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "storage/snapshot/kv_snapshot_private.h"

enum {
    ASKED_MAX = 64,             /* chunks on their way: 64 MiB, more than any link holds */
    WRITE_BACK_BYTES = 4 << 20, /* at a time, or the end of a large file would wait for all of it */
};

struct stage_file {
    enum { MISSING, UNCHECKED, GOOD } state;
    bool received; /* by this kv_incoming, not found */
};

struct kv_incoming {
    const struct kv_place *place;
    struct kv_manifest manifest;
    struct stage_file *files;         /* as in the manifest */
    size_t good_count, found_count;   /* found_count: found, and not checked yet */
    struct kv_chunk asked[ASKED_MAX]; /* oldest first */
    size_t asked_count;
    uint32_t ask_file; /* where the next chunk to ask for begins */
    uint64_t ask_offset;
    struct disk_file *part; /* of file `part_file`, filled up to `part_bytes` */
    uint32_t part_file;
    uint64_t part_bytes;
    struct kv_hashing hashing; /* of file `hash_file` */
    uint32_t hash_file;
    unsigned format; /* known after kv_incoming_finish() */
};

static struct disk *disk_of(const struct kv_incoming *s)
{
    return s->place->disk;
}

/* --- open ------------------------------------------------------------------------------------------------ */

/* What lies in the directory of incoming files, and may stay or must go. */
struct found {
    struct kv_incoming *set;
    struct buf remove; /* names */
    uint64_t remove_bytes, missing_bytes;
};

static err_t look_at(struct found *f, const char *name)
{
    struct kv_incoming *s = f->set;
    const struct kv_manifest_file *m = kv_manifest_find(&s->manifest, name);
    struct disk_file *file;
    char path[DIR_PATH_MAX];
    uint64_t bytes = 0;
    err_t err = kv_place_file(s->place, KV_INCOMING_NAME, name, path);

    if (err == OK)
        err = disk_of(s)->ops->open(disk_of(s), path, DISK_READ_ONLY, &file);
    if (err != OK)
        return err;
    err = disk_of(s)->ops->size(disk_of(s), file, &bytes);
    disk_of(s)->ops->close(disk_of(s), file);
    if (m != NULL && m->bytes == bytes) {
        s->files[m - s->manifest.files].state = UNCHECKED;
        s->found_count++;
    } else {
        buf_append(&f->remove, name, strlen(name) + 1);
        f->remove_bytes += bytes;
    }
    return err;
}

static err_t look_around(struct found *f)
{
    struct kv_incoming *s = f->set;
    struct buf names = {0};
    char path[DIR_PATH_MAX];
    err_t err = kv_place_path(s->place, KV_INCOMING_NAME, path);

    if (err == OK)
        err = disk_of(s)->ops->list(disk_of(s), path, &names);
    if (err == ERR_NOT_FOUND)
        err = OK;
    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1)
        err = look_at(f, (char *)names.data + at);
    for (size_t i = 0; i < s->manifest.file_count; i++)
        if (s->files[i].state == MISSING)
            f->missing_bytes += s->manifest.files[i].bytes;
    buf_deinit(&names);
    return err;
}

static err_t check_room(const struct found *f, uint64_t reserve_bytes)
{
    struct disk *d = disk_of(f->set);
    const uint64_t needed = f->missing_bytes + reserve_bytes;
    uint64_t bytes = 0;
    err_t err = d->ops->free_bytes(d, &bytes);

    if (err != OK)
        return err;
    return needed - min_u64(needed, f->remove_bytes) <= bytes ? OK : ERR_NO_SPACE;
}

static err_t remove_others(const struct found *f)
{
    const struct kv_incoming *s = f->set;
    char path[DIR_PATH_MAX];
    err_t err = OK;

    for (size_t at = 0; err == OK && at < f->remove.len; at += strlen((char *)f->remove.data + at) + 1) {
        err = kv_place_file(s->place, KV_INCOMING_NAME, (char *)f->remove.data + at, path);
        if (err == OK)
            err = disk_of(s)->ops->unlink(disk_of(s), path);
    }
    return err;
}

/* From here on the set that lies there is this one, however little of it. */
static err_t write_manifest(const struct kv_place *p, const struct kv_manifest *m)
{
    struct disk *d = p->disk;
    char path[DIR_PATH_MAX];
    struct buf bytes = {0};
    err_t err = kv_place_path(p, KV_MANIFEST_NAME, path);

    kv_manifest_encode(m, &bytes);
    if (err == OK)
        err = dir_file_write(d, path, buf_bytes(&bytes));
    buf_deinit(&bytes);
    if (err == OK)
        err = kv_place_path(p, KV_INCOMING_NAME, path);
    if (err == OK)
        err = d->ops->mkdir(d, path);
    return err == OK ? d->ops->sync_dir(d, p->dir) : err;
}

static err_t close_part(struct kv_incoming *s);
static err_t open_part(struct kv_incoming *s, uint32_t file);

/* Nobody asks for the chunks of an empty file. */
static err_t make_empty_files(struct kv_incoming *s)
{
    err_t err = OK;

    for (uint32_t i = 0; err == OK && i < s->manifest.file_count; i++) {
        if (s->manifest.files[i].bytes > 0 || s->files[i].state != MISSING)
            continue;
        err = open_part(s, i);
        if (err == OK)
            err = close_part(s);
    }
    return err;
}

static struct kv_incoming *set_new(const struct kv_place *p, const struct kv_manifest *m)
{
    struct kv_incoming *s = mem_zalloc(sizeof *s);

    s->place = p;
    kv_manifest_copy(m, &s->manifest);
    s->files = mem_zalloc(m->file_count * sizeof *s->files);
    return s;
}

err_t kv_incoming_open(const struct kv_place *p, const struct kv_manifest *m, uint64_t reserve_bytes,
                       struct kv_incoming **out)
{
    struct kv_incoming *s = set_new(p, m);
    struct found f = {.set = s};
    err_t err = look_around(&f);

    if (err == OK)
        err = check_room(&f, reserve_bytes);
    if (err == OK)
        err = remove_others(&f);
    if (err == OK)
        err = write_manifest(s->place, &s->manifest);
    if (err == OK)
        err = make_empty_files(s);
    buf_deinit(&f.remove);
    if (err != OK) {
        kv_incoming_free(s);
        return err;
    }
    *out = s;
    return OK;
}

void kv_incoming_free(struct kv_incoming *s)
{
    if (s == NULL)
        return;
    if (s->part != NULL)
        disk_of(s)->ops->close(disk_of(s), s->part);
    kv_hashing_stop(&s->hashing);
    kv_manifest_deinit(&s->manifest);
    mem_free(s->files);
    mem_free(s);
}

const struct kv_manifest *kv_incoming_manifest(const struct kv_incoming *s)
{
    return &s->manifest;
}

/* --- asking ---------------------------------------------------------------------------------------------- */

bool kv_incoming_next(struct kv_incoming *s, struct kv_chunk *out)
{
    uint64_t left;

    if (s->found_count > 0 || s->asked_count == ASKED_MAX)
        return false;
    if (s->ask_file == s->manifest.file_count && s->asked_count == 0)
        kv_incoming_rewind(s); /* a file that was thrown away since */
    while (s->ask_file < s->manifest.file_count &&
           (s->files[s->ask_file].state != MISSING || s->ask_offset == s->manifest.files[s->ask_file].bytes)) {
        s->ask_file++;
        s->ask_offset = 0;
    }
    if (s->ask_file == s->manifest.file_count)
        return false;
    left = s->manifest.files[s->ask_file].bytes - s->ask_offset;
    *out = (struct kv_chunk){s->ask_file, s->ask_offset, left < KV_CHUNK_BYTES_MAX ? (size_t)left : KV_CHUNK_BYTES_MAX};
    s->asked[s->asked_count++] = *out;
    s->ask_offset += out->len;
    return true;
}

void kv_incoming_rewind(struct kv_incoming *s)
{
    s->asked_count = 0;
    s->ask_file = s->part != NULL ? s->part_file : 0;
    s->ask_offset = s->part != NULL ? s->part_bytes : 0;
}

/* --- writing --------------------------------------------------------------------------------------------- */

static err_t part_path(const struct kv_incoming *s, uint32_t file, char out[DIR_PATH_MAX])
{
    char name[KV_FILE_NAME_MAX + sizeof KV_PART_SUFFIX];

    snprintf(name, sizeof name, "%s" KV_PART_SUFFIX, s->manifest.files[file].name);
    return kv_place_file(s->place, KV_INCOMING_NAME, name, out);
}

static err_t open_part(struct kv_incoming *s, uint32_t file)
{
    char path[DIR_PATH_MAX];
    err_t err = part_path(s, file, path);

    if (err == OK)
        err = disk_of(s)->ops->open(disk_of(s), path, DISK_CREATE, &s->part);
    if (err != OK)
        return err;
    s->part_file = file;
    s->part_bytes = 0;
    return disk_of(s)->ops->truncate(disk_of(s), s->part, 0);
}

/* Only what is durable gets its name. */
static err_t close_part(struct kv_incoming *s)
{
    struct disk *d = disk_of(s);
    char from[DIR_PATH_MAX], to[DIR_PATH_MAX];
    err_t err = part_path(s, s->part_file, from);

    if (err == OK)
        err = kv_place_file(s->place, KV_INCOMING_NAME, s->manifest.files[s->part_file].name, to);
    if (err == OK)
        err = d->ops->sync(d, s->part);
    d->ops->close(d, s->part);
    s->part = NULL;
    if (err == OK)
        err = d->ops->rename(d, from, to);
    if (err == OK)
        s->files[s->part_file] = (struct stage_file){UNCHECKED, .received = true};
    return err;
}

static bool chunk_eq(const struct kv_chunk *a, const struct kv_chunk *b)
{
    return a->file == b->file && a->offset == b->offset && a->len == b->len;
}

err_t kv_incoming_write(struct kv_incoming *s, const struct kv_chunk *chunk, struct bytes data)
{
    err_t err = OK;

    if (s->asked_count == 0 || !chunk_eq(chunk, &s->asked[0]) || data.len != chunk->len)
        return ERR_MALFORMED;
    if (s->part == NULL)
        err = open_part(s, chunk->file);
    assert(err != OK || (s->part_file == chunk->file && s->part_bytes == chunk->offset));
    if (err == OK)
        err = disk_of(s)->ops->write(disk_of(s), s->part, chunk->offset, &data, 1);
    if (err != OK)
        return err;
    s->part_bytes += data.len;
    s->asked_count--;
    memmove(s->asked, s->asked + 1, s->asked_count * sizeof *s->asked);
    if (s->part_bytes == s->manifest.files[s->part_file].bytes)
        return close_part(s);
    if (s->part_bytes % WRITE_BACK_BYTES == 0 && disk_of(s)->ops->write_back != NULL)
        disk_of(s)->ops->write_back(disk_of(s), s->part, s->part_bytes - WRITE_BACK_BYTES, WRITE_BACK_BYTES);
    return OK;
}

/* --- checking -------------------------------------------------------------------------------------------- */

/* A file is being read, or one is waiting for it. */
static bool unchecked(struct kv_incoming *s)
{
    if (s->hashing.file != NULL)
        return true;
    for (size_t i = 0; i < s->manifest.file_count; i++)
        if (s->files[i].state == UNCHECKED) {
            s->hash_file = (uint32_t)i;
            return true;
        }
    return false;
}

/* `hash_file` was read: `good`, or removed. */
static err_t judge(struct kv_incoming *s, bool good)
{
    struct stage_file *f = &s->files[s->hash_file];
    char path[DIR_PATH_MAX];
    err_t err;

    s->found_count -= !f->received;
    if (good) {
        f->state = GOOD;
        s->good_count++;
        return OK;
    }
    f->state = MISSING;
    err = kv_place_file(s->place, KV_INCOMING_NAME, s->manifest.files[s->hash_file].name, path);
    if (err == OK)
        err = disk_of(s)->ops->unlink(disk_of(s), path);
    return err == OK && f->received ? ERR_CORRUPT : err;
}

static err_t check_some(struct kv_incoming *s, size_t *budget)
{
    const struct kv_manifest_file *m = &s->manifest.files[s->hash_file];
    uint8_t hash[KV_SHA256_BYTES];
    char path[DIR_PATH_MAX];
    bool done = false;
    err_t err = OK;

    if (s->hashing.file == NULL) {
        err = kv_place_file(s->place, KV_INCOMING_NAME, m->name, path);
        if (err == OK)
            err = kv_hashing_start(&s->hashing, disk_of(s), path, m->bytes, s->manifest.quick);
    }
    if (err == OK)
        err = kv_hashing_step(&s->hashing, budget, &done, hash);
    if (err == ERR_CORRUPT)
        return judge(s, false);
    return err == OK && done ? judge(s, memcmp(hash, m->hash, sizeof hash) == 0) : err;
}

err_t kv_incoming_step(struct kv_incoming *s, size_t bytes_max, bool *more)
{
    size_t budget = bytes_max;
    err_t err = OK;

    while (err == OK && budget > 0 && unchecked(s))
        err = check_some(s, &budget);
    *more = unchecked(s);
    return err;
}

bool kv_incoming_complete(const struct kv_incoming *s)
{
    return s->good_count == s->manifest.file_count;
}

/* --- the end --------------------------------------------------------------------------------------------- */

err_t kv_incoming_adopt(const struct kv_place *p, const struct kv_manifest *m)
{
    char path[DIR_PATH_MAX];
    err_t err = kv_place_path(p, KV_INCOMING_NAME, path);

    if (err == OK)
        err = p->disk->ops->sync_dir(p->disk, path);
    return err == OK ? write_manifest(p, m) : err;
}

err_t kv_incoming_discard(const struct kv_place *p)
{
    char path[DIR_PATH_MAX];
    err_t err = kv_place_path(p, KV_INCOMING_NAME, path);

    if (err == OK)
        err = dir_remove(p->disk, path);
    if (err == OK)
        err = kv_place_path(p, KV_MANIFEST_NAME, path);
    if (err == OK)
        err = p->disk->ops->unlink(p->disk, path);
    return err == ERR_NOT_FOUND ? OK : err;
}

static void forget_all(struct kv_incoming *s)
{
    memset(s->files, 0, s->manifest.file_count * sizeof *s->files);
    s->good_count = 0;
}

unsigned kv_incoming_format(const struct kv_incoming *s)
{
    return s->format;
}

err_t kv_incoming_finish(struct kv_incoming *s, char *report, size_t report_size)
{
    char path[DIR_PATH_MAX];
    err_t err = kv_place_path(s->place, KV_INCOMING_NAME, path), gone;

    assert(kv_incoming_complete(s));
    snprintf(report, report_size, "cannot sync the received files");
    if (err == OK)
        err = disk_of(s)->ops->sync_dir(disk_of(s), path);
    if (err != OK)
        return err;
    err = kv_tables_compare(s->place, KV_INCOMING_NAME, &s->manifest, &s->format, report, report_size);
    if (err == OK || err == ERR_IO || err_passes(err))
        return err;
    gone = kv_incoming_discard(s->place);
    forget_all(s);
    return gone == OK ? ERR_CORRUPT : gone;
}
