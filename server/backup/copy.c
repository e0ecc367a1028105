#include "server/backup/copy.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/backup/cipher.h"
#include "server/backup/fetch.h"
#include "server/backup/key_usage.h"
#include "server/backup/notes.h"
#include "server/backup/verify.h"

enum { COPY_LATE_MS = 10000 }; /* how late a copy may be, beyond one more interval, before the clock is doubted */
enum { REGULAR_STEPS = 4 };    /* so many late copies in a row are a schedule */
/* Small files, such as RocksDB's options, never change, so every copy would depend on one upload of them. In a
 * bucket they are renewed by age like the others, because each upload may add a version. */
enum { ALWAYS_PUT_BYTES = 256 << 10 };

/* --- uploading --------------------------------------------------------------------------------------------- */

struct file_source {
    const struct backup_copy *copy;
    uint32_t file;
    uint64_t left_bytes; /* of this file and the later ones */
};

static err_t read_file(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    const struct file_source *f = ctx;
    err_t err = OK;

    f->copy->pause(f->copy->ctx, f->left_bytes - at);
    for (size_t done = 0, part; err == OK && done < len; done += part) { /* encryption rounds a read up */
        part = (size_t)min_u64(len - done, KV_CHUNK_BYTES_MAX);
        err = kv_send_read(f->copy->send, f->file, at + done, part, buf_reserve(out, part));
        if (err == OK)
            buf_advance(out, part);
    }
    return err;
}

static err_t hash_files(struct backup_copy *c)
{
    bool more = true;
    err_t err = OK;

    while (err == OK && more) {
        err = atomic_load(c->target->stop) ? ERR_STOPPED : kv_send_step(c->send, BACKUP_PART_BYTES, &more);
        c->pause(c->ctx, UINT64_MAX);
    }
    return err;
}

/* How a file of a manifest appears in the target, if the manifest has this key. */
static struct backup_file stored_file(const struct backup_target *t, uint64_t key_id, const struct kv_manifest_file *f)
{
    struct backup_file stored = {.bytes = backup_cipher_stored_bytes(key_id, f->bytes)};

    backup_keys_hide_file(t->keys, key_id, f->hash, stored.sha256);
    return stored;
}

static bool is_reusable(const struct backup_copy *c, const struct backup_file *there, uint64_t bytes)
{
    if (c->put_all || there == NULL)
        return false;
    return c->renew_ms == 0 ? bytes > ALWAYS_PUT_BYTES : there->put_unix_ms + c->renew_ms > c->unix_ms;
}

static err_t put_files(struct backup_copy *c, const struct backup_catalog *there)
{
    const struct kv_manifest *m = kv_send_manifest(c->send);
    char name[BACKUP_NAME_MAX + 1];
    uint64_t left_bytes = 0;
    err_t err = OK;

    for (uint32_t i = 0; i < m->file_count; i++)
        left_bytes += m->files[i].bytes;
    for (uint32_t i = 0; err == OK && i < m->file_count; left_bytes -= m->files[i++].bytes) {
        struct file_source file = {c, i, left_bytes};
        struct backup_source s = {.bytes = m->files[i].bytes, .read = read_file, .ctx = &file};
        const struct backup_file stored = stored_file(c->target, backup_keys_current(c->target->keys), &m->files[i]);

        if (is_reusable(c, backup_catalog_file(there, c->cluster, stored.sha256, stored.bytes), s.bytes))
            continue;
        memcpy(s.sha256, m->files[i].hash, sizeof s.sha256);
        backup_file_name(c->cluster, stored.sha256, name);
        err = c->target->ops->put(c->target, name, &s);
        c->put_bytes += s.bytes;
    }
    return err;
}

static bool has_files(const struct backup_target *t, const struct backup_catalog *c, uint64_t cluster, uint64_t key_id,
                      const struct kv_manifest *m)
{
    for (size_t i = 0; i < m->file_count; i++) {
        const struct backup_file stored = stored_file(t, key_id, &m->files[i]);

        if (backup_catalog_file(c, cluster, stored.sha256, stored.bytes) == NULL)
            return false;
    }
    return true;
}

/* Another leader's retention may have removed a file that was not uploaded again. */
static err_t check_files(struct backup_copy *c, const char *manifest)
{
    struct backup_catalog there;
    err_t err = backup_catalog_read(c->target, c->cluster, &there), removed;
    bool complete;

    if (err != OK)
        return err;
    complete =
        has_files(c->target, &there, c->cluster, backup_keys_current(c->target->keys), kv_send_manifest(c->send));
    backup_catalog_deinit(&there);
    if (complete)
        return OK;
    removed = c->target->ops->remove(c->target, manifest);
    (void)removed; /* a restore finds out, and takes an older one */
    snprintf(
        c->target->report, sizeof c->target->report,
        "the target does not list files that were just uploaded. Check that nothing else deletes from it, and that "
        "its prefix has no doubled slash, \".\" or \"..\", which some S3 servers remove from names");
    return ERR_NOT_FOUND;
}

static err_t put_notes(const struct backup_copy *c, const struct backup_catalog *there)
{
    struct backup_object note = {
        .cluster = c->cluster, .writer = c->writer, .kind = BACKUP_SOURCE, .member = c->member, .last = c->last};
    err_t err = backup_note_add(c->target, there, &note);

    note.kind = BACKUP_DOUBT;
    if (err == OK && c->put_all)
        err = backup_note_add(c->target, there, &note);
    note.kind = BACKUP_ALARM;
    for (size_t i = 0; err == OK && i < c->alarms.count; i++) {
        note.member = c->alarms.all[i].member;
        note.last = c->alarms.all[i].active ? c->last : c->alarms.all[i].last;
        err = backup_note_add(c->target, there, &note);
    }
    return err;
}

err_t backup_copy_put(struct backup_copy *c)
{
    struct backup_object o = {.cluster = c->cluster, .writer = c->writer, .kind = BACKUP_COPY, .unix_ms = c->unix_ms};
    struct backup_catalog there = {0};
    char name[BACKUP_NAME_MAX + 1];
    struct buf manifest = {0};
    err_t err = hash_files(c);

    if (err == OK) {
        c->last = kv_send_manifest(c->send)->at.index;
        err = backup_catalog_read(c->target, c->cluster, &there);
    }
    if (err == OK)
        err = put_notes(c, &there);
    if (err == OK && c->renew_ms != 0 && c->unix_ms > c->renew_ms)
        err = backup_notes_renew(c->target, &there, &o, c->unix_ms - c->renew_ms);
    if (err == OK)
        err = put_files(c, &there);
    backup_catalog_deinit(&there);
    if (err == OK)
        err = c->await_permit(c->ctx);
    if (err != OK)
        return err;
    o.last = c->last;
    o.revision = (uint64_t)kv_send_manifest(c->send)->revision;
    backup_object_name(&o, name);
    kv_manifest_encode(kv_send_manifest(c->send), &manifest);
    err = backup_target_put_bytes(c->target, name, buf_bytes(&manifest));
    buf_deinit(&manifest);
    return err == OK ? check_files(c, name) : err;
}

/* --- checking -------------------------------------------------------------------------------------------------- */

err_t backup_copy_is_whole(struct backup_target *t, const struct backup_catalog *c, const struct backup_object *copy,
                           bool *out)
{
    struct kv_manifest m = {0};
    const err_t err = backup_fetch_manifest(t, copy, &m);

    *out = err == OK && has_files(t, c, copy->cluster, t->key_id, &m);
    kv_manifest_deinit(&m);
    if (err == OK && !*out)
        snprintf(t->report, sizeof t->report, "a file of the base backup is missing");
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT || err == ERR_CONFIG || err == ERR_VERSION ? OK : err;
}

err_t backup_copies_check(struct backup_target *t, uint64_t writer, struct backup_catalog *c)
{
    struct backup_object *o;
    struct backup_history h;
    bool whole = false;
    err_t err = OK;

    if (c->count == 0)
        return OK;
    backup_history_find(c, c->objects[0].cluster, writer, &h);
    while (err == OK && !whole && (o = backup_history_copy(&h, c, c->objects[0].cluster)) != NULL) {
        err = backup_copy_is_whole(t, c, o, &whole);
        if (err == OK && !whole)
            backup_catalog_drop(c, o);
    }
    backup_history_deinit(&h);
    return err;
}

/* --- retention ----------------------------------------------------------------------------------------------- */

static err_t remove_object(struct backup_retention *r, const struct backup_object *o)
{
    char name[BACKUP_NAME_MAX + 1];

    backup_object_name(o, name);
    r->removed++;
    return r->target->ops->remove(r->target, name);
}

struct steps {                  /* the times between copies, from the newest one back */
    uint64_t ms[REGULAR_STEPS]; /* a ring; 0 at first */
    size_t count;
};

/* Adds the time between two copies, and returns how much of it is believed to have passed. A program that runs once a
 * day makes only long steps. A clock does not jump that regularly, so the shortest of several in a row counts. */
static uint64_t credit_step(const struct backup_retention *r, struct steps *s, uint64_t older_ms, uint64_t newer_ms)
{
    const uint64_t ms = newer_ms > older_ms ? newer_ms - older_ms : 0, usual_ms = 2 * r->copy_every_ms + COPY_LATE_MS;
    uint64_t shortest_ms = ms;

    s->ms[s->count++ % REGULAR_STEPS] = ms;
    if (ms <= usual_ms)
        return min_u64(ms, r->copy_every_ms);
    for (size_t i = 0; i < REGULAR_STEPS; i++)
        shortest_ms = min_u64(shortest_ms, s->ms[i]);
    return shortest_ms > usual_ms ? shortest_ms : 0;
}

/* The base backup that restores the oldest point to keep. NULL: nothing is older than that point. */
static const struct backup_object *base_of(const struct backup_retention *r, const struct backup_catalog *c,
                                           const struct backup_history *h)
{
    const uint64_t verified = r->keep_verified && r->blocked == NULL ? backup_notes_verified(c, h) : UINT64_MAX;
    uint64_t age_ms = r->blocked_ms, newer_ms = r->now_unix_ms;
    struct steps steps = {0};

    for (size_t i = c->count; i-- > 0;) {
        const struct backup_object *o = &c->objects[i];

        if (o->kind != BACKUP_COPY || o->last > backup_history_reach(h, o))
            continue;
        age_ms += credit_step(r, &steps, o->unix_ms, newer_ms);
        if (o->last <= verified && o->trust != BACKUP_DIVERGED && age_ms >= r->keep_ms &&
            o->unix_ms <= r->now_unix_ms && r->now_unix_ms - o->unix_ms >= r->keep_ms)
            return o;
        newer_ms = o->unix_ms;
    }
    return NULL;
}

/* A segment without entries is of no use once its writer has a later one that begins at the same entry. */
static bool is_replaced(const struct backup_catalog *c, size_t i)
{
    const struct backup_object *o = &c->objects[i], *next = o + 1;

    return i + 1 < c->count && next->writer == o->writer && next->kind == BACKUP_LOG && next->first == o->first;
}

struct other_histories {
    struct backup_history *all;
    size_t count;
};

static void find_other_histories(const struct backup_catalog *c, const struct backup_history *own,
                                 struct other_histories *out)
{
    *out = (struct other_histories){.all = mem_alloc((c->count + 1) * sizeof *out->all)};
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if ((i == 0 || o->writer != o[-1].writer) && o->writer != own->writers[0].writer &&
            (o->is_forked || backup_history_reach(own, o) == 0) && backup_history_ends(c, o))
            backup_history_find(c, o->cluster, o->writer, &out->all[out->count++]);
    }
}

static void other_histories_deinit(struct other_histories *others)
{
    for (size_t i = 0; i < others->count; i++)
        backup_history_deinit(&others->all[i]);
    mem_free(others->all);
}

/* Histories that forked share their beginning, which the other one may need for longer. */
static bool is_shared(const struct other_histories *others, const struct backup_object *o)
{
    for (size_t i = 0; i < others->count; i++) {
        const uint64_t reach = backup_history_reach(&others->all[i], o);

        if (reach != 0 && (o->kind == BACKUP_LOG ? o->first - 1 : o->last) <= reach)
            return true;
    }
    return false;
}

static bool has_writer(const struct other_histories *others, const struct backup_object *o)
{
    for (size_t i = 0; i < others->count; i++)
        if (backup_history_reach(&others->all[i], o) != 0)
            return true;
    return false;
}

/* Without a new base backup, the one that takes the place of older ones must be read first. */
static err_t check_base(const struct backup_retention *r, const struct backup_object *base)
{
    struct backup_verifier verifier = {.target = r->target};
    err_t err;

    if (r->blocked == NULL || base == NULL || r->garbage->checked == base->last)
        return OK;
    err = backup_verify_object(&verifier, base);
    r->garbage->checked = err == OK ? base->last : 0;
    backup_verifier_deinit(&verifier);
    return err;
}

/* The verified copy, and the links that keep it in its history. */
static bool holds_verified(const struct backup_object *o, uint64_t verified)
{
    return o->kind == BACKUP_COPY ? o->last == verified : o->kind == BACKUP_AFTER && o->last >= verified;
}

static err_t remove_objects(struct backup_retention *r, struct backup_catalog *c, const struct backup_history *h)
{
    const struct backup_object *base = base_of(r, c, h);
    uint64_t last = base == NULL ? 0 : base->last;
    struct other_histories others;
    const uint64_t verified = r->keep_verified ? backup_notes_verified(c, h) : UINT64_MAX;
    bool *dropped = mem_alloc((c->count + 1) * sizeof *dropped);
    err_t err = OK;

    for (size_t i = 0; err == OK && i < c->merged_count; i++)
        if (backup_history_reach(h, &c->merged[i]) != 0)
            err = remove_object(r, &c->merged[i]);
    find_other_histories(c, h, &others);
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];
        uint64_t reach = backup_history_reach(h, o);
        /* What lies beyond a writer's link expires with that link, or it would look like a history of its own. */
        bool old = reach != 0 && min_u64(o->last, reach) < last && !is_shared(&others, o) &&
                   (o->last > reach || !holds_verified(o, verified));

        dropped[i] = old || (o->kind == BACKUP_LOG && o->writer == r->writer && is_replaced(c, i));
        if (dropped[i] && err == OK)
            err = remove_object(r, o);
    }
    backup_catalog_drop_all(c, dropped);
    mem_free(dropped);
    other_histories_deinit(&others);
    return err;
}

/* Notes that stay true when their writer's data has expired. */
static bool is_lasting(const struct backup_object *n)
{
    return n->kind == BACKUP_DOUBT || n->kind == BACKUP_REPLACES ||
           (n->kind == BACKUP_ORIGIN && n->parent == n->writer);
}

/* Removes the notes of this history's writers that have nothing else left. */
static err_t remove_notes(struct backup_retention *r, const struct backup_catalog *c, const struct backup_history *h)
{
    err_t err = OK;

    for (size_t i = 0; err == OK && i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];
        const struct backup_span own = backup_catalog_writer(c, n->cluster, n->writer);

        if (own.first == own.end && !is_lasting(n) && backup_history_reach(h, n) != 0)
            err = remove_object(r, n);
    }
    return err;
}

/* Removes what only this branch needs. Its tip goes last, so that the next call can continue after a failure. */
static err_t remove_branch(struct backup_retention *r, struct backup_catalog *c, const struct backup_history *branch)
{
    const struct backup_object *tip = NULL;
    bool *dropped = mem_zalloc((c->count + 1) * sizeof *dropped);
    struct other_histories others;
    err_t err = OK;

    find_other_histories(c, branch, &others);
    for (size_t i = 0; err == OK && i < c->merged_count + c->count; i++) {
        const struct backup_object *o = i < c->merged_count ? &c->merged[i] : &c->objects[i - c->merged_count];

        if (backup_history_reach(branch, o) == 0 || has_writer(&others, o))
            continue;
        if (i >= c->merged_count)
            dropped[i - c->merged_count] = true;
        if (i >= c->merged_count && o->writer == branch->writers[0].writer && backup_catalog_is_tip(c, o))
            tip = o;
        else
            err = remove_object(r, o);
    }
    if (err == OK && tip != NULL)
        err = remove_object(r, tip);
    if (err == OK)
        backup_catalog_drop_all(c, dropped);
    mem_free(dropped);
    other_histories_deinit(&others);
    return err;
}

/* The last writer below `below` that ends a branch of this history before the base backup; 0: none. */
static uint64_t expired_branch(const struct backup_retention *r, const struct backup_catalog *c, uint64_t base_index,
                               uint64_t below)
{
    for (size_t i = c->count; i-- > 0;) {
        const struct backup_object *o = &c->objects[i];

        if (o->writer < below && o->contained_in == r->writer && o->anchor < base_index &&
            backup_catalog_is_tip(c, o) && backup_history_ends(c, o))
            return o->writer;
    }
    return 0;
}

/* A contained branch (fork.h) must go before the log that has its anchor, or it would look like a fork. */
static err_t remove_branches(struct backup_retention *r, struct backup_catalog *c, const struct backup_history *h)
{
    const struct backup_object *base = base_of(r, c, h);
    const uint64_t base_index = base == NULL || MUTANT(CONTAINED_BRANCH_KEPT) ? 0 : base->last;
    uint64_t writer = UINT64_MAX;
    err_t err = OK;

    while (err == OK && (writer = expired_branch(r, c, base_index, writer)) != 0) {
        struct backup_history branch;

        backup_history_find(c, r->cluster, writer, &branch);
        err = remove_branch(r, c, &branch);
        if (err == OK)
            err = remove_notes(r, c, &branch);
        backup_history_deinit(&branch);
    }
    return err;
}

void backup_garbage_deinit(struct backup_garbage *g)
{
    mem_free(g->files);
    backup_manifests_deinit(&g->manifests);
}

static int by_hash(const void *a, const void *b)
{
    const struct backup_file *x = a, *y = b;

    return memcmp(x->sha256, y->sha256, sizeof x->sha256);
}

/* The files have kept the catalog's order. */
static bool is_garbage(const struct backup_garbage *g, const struct backup_file *f)
{
    return g->count > 0 && bsearch(f, g->files, g->count, sizeof *f, by_hash) != NULL;
}

static bool is_awaited(const struct backup_retention *r, const struct backup_file *f)
{
    for (size_t i = 0; r->blocked != NULL && i < r->blocked->file_count; i++) {
        const struct backup_file stored =
            stored_file(r->target, backup_keys_current(r->target->keys), &r->blocked->files[i]);

        if (memcmp(stored.sha256, f->sha256, sizeof f->sha256) == 0)
            return true;
    }
    return false;
}

static err_t remove_files(struct backup_retention *r, struct backup_catalog *c)
{
    char name[BACKUP_NAME_MAX + 1];
    size_t kept = 0;
    err_t err = OK;

    backup_manifests_strike(&r->garbage->manifests, c);
    for (size_t i = 0; err == OK && i < c->file_count; i++) {
        if (is_awaited(r, &c->files[i]))
            continue;
        if (is_garbage(r->garbage, &c->files[i])) {
            backup_file_name(r->cluster, c->files[i].sha256, name);
            err = r->target->ops->remove(r->target, name);
            r->removed++;
        } else {
            c->files[kept++] = c->files[i];
        }
    }
    mem_free(r->garbage->files);
    r->garbage->files = c->files;
    r->garbage->count = kept;
    c->files = NULL;
    return err;
}

/* The base backups of all writers count. An unreadable manifest might name any file. */
static err_t read_manifests(struct backup_retention *r, const struct backup_catalog *c, const struct backup_history *h)
{
    struct backup_manifests *m = &r->garbage->manifests;
    const struct backup_object *base = base_of(r, c, h);
    const err_t err = backup_manifests_update(m, r->target, c, h, base == NULL ? 0 : base->last);
    const uint64_t lost_ms = max_u64(m->gone_unix_ms, m->damaged_unix_ms);

    r->oldest_unix_ms = base == NULL ? 0 : base->unix_ms;
    r->lost_unix_ms = lost_ms + r->keep_ms > r->now_unix_ms ? lost_ms : 0;
    return err;
}

/* Without this note, what follows the verified base backup would look lost (holes.h). */
static err_t note_expiry(const struct backup_retention *r, const struct backup_catalog *c,
                         const struct backup_history *h)
{
    const struct backup_object *base = base_of(r, c, h);
    struct backup_object note = {.cluster = r->cluster, .kind = BACKUP_EXPIRED};

    if (base == NULL || !r->keep_verified || backup_notes_verified(c, h) >= base->last)
        return OK;
    note.writer = base->writer;
    note.last = base->last;
    return backup_note_add(r->target, c, &note);
}

err_t backup_retain(struct backup_retention *r)
{
    struct backup_catalog c;
    struct backup_history h;
    err_t err = backup_catalog_read(r->target, r->cluster, &c);

    if (err != OK)
        return err;
    backup_history_find(&c, r->cluster, r->writer, &h);
    /* An empty target may only be unmounted, so its base backups must not count as lost. */
    err = c.count + c.file_count == 0 ? ERR_NOT_FOUND : backup_key_usage_read(r->target, &c);
    if (err == OK)
        err = backup_key_usage_check(r->target, c.objects, c.count);
    if (err == OK)
        err = check_base(r, base_of(r, &c, &h));
    if (err == OK)
        err = remove_branches(r, &c, &h);
    if (err == OK)
        err = remove_objects(r, &c, &h);
    if (err == OK)
        err = remove_notes(r, &c, &h);
    if (err == OK)
        err = read_manifests(r, &c, &h);
    if (err == OK)
        err = remove_files(r, &c);
    if (err == OK) /* a target that is still full may refuse it, and the next retention tries again */
        (void)note_expiry(r, &c, &h);
    backup_history_deinit(&h);
    backup_catalog_deinit(&c);
    return err;
}
