#include "server/apply/incarnations.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "storage/disk/dir_files.h"

enum { PATH_BYTES_MAX = 4096, LINE_BYTES = 34, FILE_BYTES_MAX = LINE_BYTES * INCARNATIONS_MAX + 32 };

struct row {
    uint64_t member_id, incarnation;
};

struct incarnations {
    struct disk *disk;
    char *path;
    struct row rows[INCARNATIONS_MAX]; /* by member id */
    size_t count;
};

/* --- the file ------------------------------------------------------------------------------------------------- */

static void encode(const struct incarnations *t, struct buf *out)
{
    for (size_t i = 0; i < t->count; i++)
        buf_printf(out, "%016" PRIx64 " %016" PRIx64 "\n", t->rows[i].member_id, t->rows[i].incarnation);
    buf_printf(out, "crc32c %08" PRIx32 "\n", crc32c_update(0, out->data, out->len));
}

/* `text` ends with a NUL. Strict: what was read must be what would be written, checksum and all. */
static bool decode(struct incarnations *t, const char *text, size_t len)
{
    struct buf again = {0};
    size_t at = 0;
    bool same;

    for (; len - at >= LINE_BYTES && t->count < INCARNATIONS_MAX; at += LINE_BYTES) {
        struct row row;
        if (sscanf(text + at, "%16" SCNx64 " %16" SCNx64, &row.member_id, &row.incarnation) != 2)
            break;
        t->rows[t->count++] = row;
    }
    encode(t, &again);
    same = bytes_eq(bytes_of(text, len), buf_bytes(&again));
    buf_deinit(&again);
    for (size_t i = 1; i < t->count; i++)
        same = same && t->rows[i - 1].member_id < t->rows[i].member_id;
    return same;
}

/* ERR_NOT_FOUND: no file. */
static err_t load(struct incarnations *t)
{
    char *text = mem_alloc(FILE_BYTES_MAX + 1);
    struct disk_file *f;
    size_t got = 0;
    err_t err = t->disk->ops->open(t->disk, t->path, DISK_READ_ONLY, &f);

    if (err == OK) {
        err = t->disk->ops->read(t->disk, f, 0, text, FILE_BYTES_MAX, &got);
        t->disk->ops->close(t->disk, f);
    }
    text[got] = '\0';
    if (err == OK && !decode(t, text, got))
        err = ERR_CORRUPT;
    mem_free(text);
    return err;
}

static err_t sync_directory(struct incarnations *t)
{
    char dir[PATH_BYTES_MAX];
    const char *slash = strrchr(t->path, '/');

    snprintf(dir, sizeof dir, "%.*s", slash == NULL ? 1 : (int)(slash - t->path), slash == NULL ? "." : t->path);
    return t->disk->ops->sync_dir(t->disk, dir);
}

static err_t save(struct incarnations *t)
{
    struct buf text = {0};
    err_t err;

    encode(t, &text);
    err = dir_file_write(t->disk, t->path, buf_bytes(&text));
    if (err == OK)
        err = sync_directory(t);
    buf_deinit(&text);
    return err;
}

/* --- the table -------------------------------------------------------------------------------------------------- */

/* Where the member's row is, or would be. */
static size_t position(const struct incarnations *t, uint64_t member_id)
{
    size_t at = 0;

    while (at < t->count && t->rows[at].member_id < member_id)
        at++;
    return at;
}

uint64_t incarnations_get(const struct incarnations *t, uint64_t member_id)
{
    size_t at = position(t, member_id);

    return at < t->count && t->rows[at].member_id == member_id ? t->rows[at].incarnation : 0;
}

enum incarnation_verdict incarnations_check(const struct incarnations *t, uint64_t member_id, uint64_t incarnation)
{
    uint64_t known = incarnations_get(t, member_id);

    if (known == 0)
        return INCARNATION_NEW;
    return known == incarnation ? INCARNATION_KNOWN : INCARNATION_WRONG;
}

size_t incarnations_count(const struct incarnations *t)
{
    return t->count;
}

static void insert(struct incarnations *t, size_t at, struct row row)
{
    memmove(t->rows + at + 1, t->rows + at, (t->count - at) * sizeof *t->rows);
    t->rows[at] = row;
    t->count++;
}

static void erase(struct incarnations *t, size_t at)
{
    t->count--;
    memmove(t->rows + at, t->rows + at + 1, (t->count - at) * sizeof *t->rows);
}

uint64_t incarnations_member(const struct incarnations *const t, const size_t place)
{
    return t->rows[place].member_id;
}

err_t incarnations_add(struct incarnations *t, uint64_t member_id, uint64_t incarnation)
{
    size_t at = position(t, member_id);
    err_t err;

    assert(incarnation != 0);
    if (incarnations_get(t, member_id) != 0)
        return t->rows[at].incarnation == incarnation ? OK : ERR_EXISTS;
    if (t->count == INCARNATIONS_MAX)
        return ERR_BUSY;
    insert(t, at, (struct row){member_id, incarnation});
    err = save(t);
    if (err != OK)
        erase(t, at);
    return err;
}

uint64_t incarnations_expected(const struct incarnations *t, uint64_t member_id, uint64_t published)
{
    return published != 0 ? published : incarnations_get(t, member_id);
}

bool incarnations_admit(struct incarnations *t, uint64_t own, uint64_t published, const struct introduction *caller)
{
    if (caller->expected != 0 && caller->expected != own && !MUTANT(REFUSER_RECORDED))
        return false;
    if (caller->incarnation == 0) /* etcd, unless this id has shown an incarnation before */
        return incarnations_get(t, caller->member_id) == 0;
    if (published != 0 && published != caller->incarnation)
        return false;
    switch (incarnations_check(t, caller->member_id, caller->incarnation)) {
    case INCARNATION_KNOWN:
        return true;
    case INCARNATION_NEW:
        return incarnations_add(t, caller->member_id, caller->incarnation) == OK;
    case INCARNATION_WRONG:
        break;
    }
    return false;
}

err_t incarnations_forget(struct incarnations *t, uint64_t member_id)
{
    size_t at = position(t, member_id);
    struct row row;
    err_t err;

    if (incarnations_get(t, member_id) == 0)
        return OK;
    row = t->rows[at];
    erase(t, at);
    err = save(t);
    if (err != OK)
        insert(t, at, row);
    return err;
}

err_t incarnations_open(struct disk *d, const char *path, char *report, size_t size, struct incarnations **out)
{
    struct incarnations *t = mem_zalloc(sizeof *t);
    err_t err;

    t->disk = d;
    t->path = mem_strdup(path);
    err = load(t);
    if (err == ERR_NOT_FOUND)
        err = OK;
    if (err != OK) {
        snprintf(report, size, "cannot read %s, which records the other members' incarnation IDs: %s%s", path,
                 err_text(err),
                 err == ERR_CORRUPT ? "; restore it from a backup, or remove the member and add it again" : "");
        incarnations_close(t);
        return err;
    }
    *out = t;
    return OK;
}

void incarnations_close(struct incarnations *t)
{
    if (t == NULL)
        return;
    mem_free(t->path);
    mem_free(t);
}
