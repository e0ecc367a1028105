#include "server/backup/manifests.h"

#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "server/backup/fetch.h"
#include "server/backup/route.h"

/* Newer logs may be merged while a directory is listed, and then look like a gap. */
enum { SETTLED_MS = 30 * 60 * 1000 };

struct known_manifest {
    struct backup_object copy;
    uint64_t *files; /* the first bytes of their names */
    size_t file_count;
    uint64_t reached; /* the log after it has been seen up to this entry */
};

void backup_manifests_deinit(struct backup_manifests *m)
{
    for (size_t i = 0; i < m->count; i++)
        mem_free(m->all[i].files);
    mem_free(m->all);
    *m = (struct backup_manifests){0};
}

static err_t download(struct backup_manifests *m, struct backup_target *t, const struct backup_object *copy)
{
    const bool accepted_plain = t->accepts_plain;
    struct known_manifest known = {.copy = *copy};
    struct kv_manifest manifest;
    uint8_t name[32];
    err_t err;

    t->accepts_plain = true; /* a manifest only keeps files here, so it need not be authentic */
    err = backup_fetch_manifest(t, copy, &manifest);
    t->accepts_plain = accepted_plain;
    if (err != OK)
        return err;
    known.files = mem_alloc((manifest.file_count + 1) * sizeof *known.files);
    for (; known.file_count < manifest.file_count; known.file_count++) {
        backup_keys_hide_file(t->keys, t->key_id, manifest.files[known.file_count].hash, name);
        known.files[known.file_count] = be64_decode(name);
    }
    kv_manifest_deinit(&manifest);
    m->all = mem_realloc_array(m->all, m->count + 1, sizeof *m->all);
    m->all[m->count++] = known;
    return OK;
}

static int by_name(const void *wanted, const void *file)
{
    const uint64_t a = *(const uint64_t *)wanted, b = be64_decode(((const struct backup_file *)file)->sha256);

    return (a > b) - (a < b);
}

static const struct backup_file *find_file(const struct backup_catalog *c, uint64_t name)
{
    return c->file_count == 0 ? NULL : bsearch(&name, c->files, c->file_count, sizeof *c->files, by_name);
}

static bool has_files(const struct backup_catalog *c, const struct known_manifest *known)
{
    for (size_t i = 0; i < known->file_count; i++)
        if (find_file(c, known->files[i]) == NULL)
            return false;
    return true;
}

/* Where the log from the next newer base backup begins and ends. */
struct newer_route {
    uint64_t first; /* 0: there is none */
    uint64_t end_unix_ms;
};

/* Only up to the next base backup, which answers for the rest. */
static bool keeps_its_log(const struct backup_catalog *c, const struct backup_history *h, struct known_manifest *known,
                          struct newer_route *newer)
{
    const struct backup_goal goal = {.point = {.index = newer->first, .next_index = newer->first}};
    struct backup_route r;
    bool joins, kept;

    backup_route_from(c, h, &known->copy, &goal, &r);
    joins = newer->first != 0 && r.last >= newer->first;
    kept = joins || r.last >= known->reached;
    *newer = (struct newer_route){known->copy.last, joins ? newer->end_unix_ms : r.unix_ms};
    for (size_t i = 0; i < r.count && r.logs[i].log.unix_ms + SETTLED_MS < newer->end_unix_ms; i++)
        known->reached = max_u64(known->reached, r.logs[i].last);
    backup_route_deinit(&r);
    return kept;
}

static bool is_own(const struct backup_history *h, uint64_t first, const struct backup_object *copy)
{
    return copy->last >= first && copy->last <= backup_history_reach(h, copy);
}

/* Sets, for each object of the catalog that is known, one more than its position in `m`. */
static void forget_unlisted(struct backup_manifests *m, const struct backup_catalog *c, const struct backup_history *h,
                            uint64_t first, size_t *numbers)
{
    size_t kept = 0;

    for (size_t i = 0; i < m->count; i++) {
        const struct known_manifest known = m->all[i];
        const struct backup_object *listed = backup_catalog_find(c, &known.copy);

        if (listed != NULL) {
            m->all[kept++] = known;
            numbers[listed - c->objects] = kept;
        } else {
            m->gone_unix_ms = max_u64(m->gone_unix_ms, is_own(h, first, &known.copy) ? known.copy.unix_ms : 0);
            mem_free(known.files);
        }
    }
    m->count = kept;
}

err_t backup_manifests_update(struct backup_manifests *m, struct backup_target *t, const struct backup_catalog *c,
                              const struct backup_history *h, uint64_t first)
{
    size_t *numbers = mem_zalloc((c->count + 1) * sizeof *numbers);
    struct newer_route newer = {0};
    err_t err = OK;

    forget_unlisted(m, c, h, first, numbers);
    for (size_t i = 0; err == OK && i < c->count; i++)
        if (c->objects[i].kind == BACKUP_COPY && numbers[i] == 0 && (err = download(m, t, &c->objects[i])) == OK)
            numbers[i] = m->count;
    m->damaged_unix_ms = 0;
    for (size_t i = c->count; i-- > 0;) {
        struct known_manifest *known = numbers[i] == 0 ? NULL : &m->all[numbers[i] - 1];

        if (known != NULL && is_own(h, first, &known->copy) &&
            !(keeps_its_log(c, h, known, &newer) && has_files(c, known)))
            m->damaged_unix_ms = max_u64(m->damaged_unix_ms, known->copy.unix_ms);
    }
    mem_free(numbers);
    return err;
}

void backup_manifests_strike(const struct backup_manifests *m, struct backup_catalog *c)
{
    bool *named = mem_zalloc((c->file_count + 1) * sizeof *named);
    size_t kept = 0;

    for (size_t i = 0; i < m->count; i++) {
        for (size_t k = 0; k < m->all[i].file_count; k++) {
            const struct backup_file *f = find_file(c, m->all[i].files[k]);

            if (f != NULL)
                named[f - c->files] = true;
        }
    }
    for (size_t i = 0; i < c->file_count; i++) /* of names that begin alike, the search always finds the same */
        named[i] = named[find_file(c, be64_decode(c->files[i].sha256)) - c->files];
    for (size_t i = 0; i < c->file_count; i++)
        if (!named[i])
            c->files[kept++] = c->files[i];
    c->file_count = kept;
    mem_free(named);
}

uint64_t backup_manifests_other_bytes(const struct backup_manifests *m, const struct backup_catalog *c,
                                      const struct backup_history *h)
{
    enum { OWN = 1, OTHER = 2 };
    uint8_t *users = mem_zalloc(c->file_count + 1);
    uint64_t bytes = 0;

    for (size_t i = 0; i < m->count; i++) {
        const uint8_t user = m->all[i].copy.last <= backup_history_reach(h, &m->all[i].copy) ? OWN : OTHER;

        for (size_t k = 0; k < m->all[i].file_count; k++) {
            const struct backup_file *f = find_file(c, m->all[i].files[k]);

            if (f != NULL)
                users[f - c->files] |= user;
        }
    }
    for (size_t i = 0; i < c->file_count; i++)
        if (users[i] == OTHER && c->files[i].bytes != BACKUP_BYTES_UNKNOWN)
            bytes += c->files[i].bytes;
    mem_free(users);
    return bytes;
}
