/* The sending side of kv_snapshot.h: a checkpoint of the tables in a directory of its own, which
 * nobody changes. */
#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "storage/snapshot/kv_snapshot_private.h"

struct kv_send {
    const struct kv_place *place;
    char name[64];
    bool stays; /* the copy is an incoming set */
    struct kv_manifest manifest;
    const struct kv_manifest *earlier; /* may be NULL */
    unsigned format;
    struct kv_backend *tables;
    struct kv_iter *rows[KV_TABLE_COUNT]; /* of the tables at that moment; NULL: read to the end, or no need */
    size_t hashed;                        /* files whose hash is known */
    bool checked, unknown;                /* some tables' blocks; but not those of others */
    bool ready;
    struct kv_hashing hashing;
};

static err_t add_file(struct kv_send *s, const char *name)
{
    struct disk *d = s->place->disk;
    struct kv_manifest *m = &s->manifest;
    char path[DIR_PATH_MAX];
    struct disk_file *f;
    err_t err = kv_place_file(s->place, s->name, name, path);

    if (err == OK && (m->file_count == KV_FILES_MAX || !kv_file_name_ok(bytes_str(name))))
        err = ERR_TOO_LARGE; /* no receiver would take it */
    if (err == OK)
        err = d->ops->open(d, path, DISK_READ_ONLY, &f);
    if (err != OK)
        return err;
    snprintf(m->files[m->file_count].name, sizeof m->files->name, "%s", name);
    err = d->ops->size(d, f, &m->files[m->file_count++].bytes);
    d->ops->close(d, f);
    return err;
}

static err_t list_files(struct kv_send *s)
{
    struct disk *d = s->place->disk;
    struct buf names = {0};
    char path[DIR_PATH_MAX];
    size_t count = 0;
    err_t err = kv_place_path(s->place, s->name, path);

    if (err == OK)
        err = d->ops->list(d, path, &names);
    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1)
        count++;
    s->manifest.files = mem_zalloc((count + 1) * sizeof *s->manifest.files);
    for (size_t at = 0; err == OK && at < names.len; at += strlen((char *)names.data + at) + 1)
        err = add_file(s, (char *)names.data + at);
    buf_deinit(&names);
    return err;
}

static void begin_reading(struct kv_send *s, struct kv_backend *tables)
{
    const struct bytes all = {0};

    s->tables = tables;
    for (int t = 0; t < KV_TABLE_COUNT; t++) {
        s->rows[t] = tables->ops->iter_new(tables, NULL, (enum kv_table)t, all, all);
        tables->ops->iter_seek(s->rows[t], all);
    }
}

static void stop_reading(struct kv_send *s)
{
    for (int t = 0; t < KV_TABLE_COUNT; t++) {
        if (s->rows[t] != NULL)
            s->tables->ops->iter_free(s->rows[t]);
        s->rows[t] = NULL;
    }
}

/* Checks the blocks where nobody knows how to find them in the files. */
static err_t read_rows(struct kv_send *s, int t, size_t *budget)
{
    const struct kv_backend_ops *ops = s->tables->ops;
    struct kv_iter *i = s->rows[t];
    err_t err = OK;

    for (; *budget > 0 && ops->iter_valid(i); ops->iter_next(i)) {
        size_t bytes = ops->iter_key(i).len + ops->iter_value(i).len;
        *budget -= bytes < *budget ? bytes : *budget;
    }
    if (ops->iter_valid(i))
        return OK;
    err = ops->iter_error(i);
    ops->iter_free(i);
    s->rows[t] = NULL;
    return err;
}

/* Into s->name. Takes `s`. */
static err_t copy_tables(struct kv_send *s, struct kv_backend *tables, char *report, size_t report_size,
                         struct kv_send **out)
{
    const struct kv_place *p = s->place;
    err_t err;

    snprintf(report, report_size, "cannot copy the database");
    err = tables->ops->checkpoint(tables, s->name, false);
    if (err == OK)
        err = kv_tables_read(p, s->name, &s->manifest.at, &s->manifest.revision, &s->format, report, report_size);
    if (MUTANT(SNAPSHOT_INDEX))
        s->manifest.at.index++;
    if (err == OK && s->manifest.at.index == 0) {
        snprintf(report, report_size, "no entry has been applied yet");
        err = ERR_NOT_FOUND;
    }
    if (err == OK) {
        snprintf(report, report_size, "cannot list the copied database files");
        err = list_files(s);
    }
    if (err == OK && !s->stays)
        begin_reading(s, tables);
    if (err != OK) {
        kv_send_free(s);
        return err;
    }
    *out = s;
    return OK;
}

err_t kv_send_new(const struct kv_place *p, struct kv_backend *tables, uint64_t number, char *report,
                  size_t report_size, struct kv_send **out)
{
    struct kv_send *s = mem_zalloc(sizeof *s);

    s->place = p;
    snprintf(s->name, sizeof s->name, KV_SEND_PREFIX "%llu", (unsigned long long)number);
    return copy_tables(s, tables, report, report_size, out);
}

err_t kv_send_to_stage(const struct kv_place *p, struct kv_backend *tables, char *report, size_t report_size,
                       struct kv_send **out)
{
    err_t err = kv_incoming_discard(p);
    struct kv_send *s;

    if (err != OK) {
        snprintf(report, report_size, "cannot remove the files of an earlier incoming snapshot");
        return err;
    }
    s = mem_zalloc(sizeof *s);
    s->place = p;
    s->stays = true;
    s->manifest.quick = true;
    snprintf(s->name, sizeof s->name, KV_INCOMING_NAME);
    return copy_tables(s, tables, report, report_size, out);
}

static bool is_table(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcmp(dot, ".sst") == 0;
}

/* A hash says that a file arrives as it is, not that it is whole: damage would travel, and in the
 * end be everywhere. */
static err_t begin_file(struct kv_send *s, const struct kv_manifest_file *f)
{
    char path[DIR_PATH_MAX];
    bool known = false;
    err_t err = kv_place_file(s->place, s->name, f->name, path);

    if (err == OK)
        err = kv_hashing_start(&s->hashing, s->place->disk, path, f->bytes, s->manifest.quick);
    if (err != OK || s->stays || !is_table(f->name))
        return err;
    err = kv_hashing_check_blocks(&s->hashing, &known);
    s->checked |= known;
    s->unknown |= !known;
    return err;
}

static bool reuse_hash(struct kv_send *s, struct kv_manifest_file *f)
{
    const struct kv_manifest_file *known =
        s->earlier != NULL && is_table(f->name) ? kv_manifest_find(s->earlier, f->name) : NULL;

    if (known == NULL || known->bytes != f->bytes)
        return false;
    *f = *known;
    s->checked = true;
    return true;
}

static err_t hash_files(struct kv_send *s, size_t *budget)
{
    struct kv_manifest *m = &s->manifest;
    err_t err = OK;

    while (err == OK && *budget > 0 && s->hashed < m->file_count) {
        struct kv_manifest_file *f = &m->files[s->hashed];
        bool done = reuse_hash(s, f);

        if (!done && s->hashing.file == NULL)
            err = begin_file(s, f);
        if (!done && err == OK)
            err = kv_hashing_step(&s->hashing, budget, &done, f->hash);
        s->hashed += done && err == OK;
    }
    return err;
}

err_t kv_send_step(struct kv_send *s, size_t bytes_max, bool *more)
{
    size_t budget = bytes_max;
    err_t err = hash_files(s, &budget);

    if (err == ERR_CORRUPT && s->tables != NULL)
        s->tables->ops->note_damage(s->tables);
    if (s->hashed == s->manifest.file_count && s->checked && !s->unknown)
        stop_reading(s);
    for (int t = 0; t < KV_TABLE_COUNT && err == OK && budget > 0; t++)
        if (s->rows[t] != NULL)
            err = read_rows(s, t, &budget);
    s->ready = err == OK && s->hashed == s->manifest.file_count;
    for (int t = 0; t < KV_TABLE_COUNT; t++)
        s->ready &= s->rows[t] == NULL;
    *more = !s->ready;
    return err;
}

void kv_send_hash_quickly(struct kv_send *s)
{
    assert(s->hashed == 0 && s->hashing.file == NULL);
    s->manifest.quick = true;
}

void kv_send_reuse_hashes(struct kv_send *s, const struct kv_manifest *earlier)
{
    assert(s->hashed == 0 && s->hashing.file == NULL && earlier->quick == s->manifest.quick);
    s->earlier = earlier;
}

unsigned kv_send_format(const struct kv_send *s)
{
    return s->format;
}

const struct raft_log_snapshot *kv_send_at(const struct kv_send *s)
{
    return &s->manifest.at;
}

const struct kv_manifest *kv_send_manifest(const struct kv_send *s)
{
    return s->ready ? &s->manifest : NULL;
}

err_t kv_send_read(const struct kv_send *s, uint32_t file, uint64_t offset, size_t len, void *out)
{
    struct disk *d = s->place->disk;
    char path[DIR_PATH_MAX];
    struct disk_file *f;
    size_t got = 0;
    err_t err;

    if (file >= s->manifest.file_count || len > KV_CHUNK_BYTES_MAX || offset > s->manifest.files[file].bytes ||
        len > s->manifest.files[file].bytes - offset)
        return ERR_NOT_FOUND;
    err = kv_place_file(s->place, s->name, s->manifest.files[file].name, path);
    if (err == OK)
        err = d->ops->open(d, path, DISK_READ_ONLY, &f);
    if (err != OK)
        return err;
    err = d->ops->read(d, f, offset, out, len, &got);
    d->ops->close(d, f);
    return err == OK && got < len ? ERR_IO : err; /* it was longer a moment ago */
}

static void remove_copy(const struct kv_send *s)
{
    char path[DIR_PATH_MAX];

    /* What cannot be removed now is removed at the next start. The prefix also finds what a
     * checkpoint that failed left. */
    if (kv_place_path(s->place, s->name, path) == OK && dir_remove(s->place->disk, path) == OK &&
        snprintf(path, sizeof path, "%s/%s.tmp", s->place->dir, s->name) < DIR_PATH_MAX)
        (void)!dir_remove(s->place->disk, path);
}

void kv_send_free(struct kv_send *s)
{
    if (s == NULL)
        return;
    stop_reading(s);
    kv_hashing_stop(&s->hashing);
    if (!s->stays)
        remove_copy(s);
    kv_manifest_deinit(&s->manifest);
    mem_free(s);
}
