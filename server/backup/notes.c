#include "server/backup/notes.h"

#include <stdio.h>

#include "base/digest.h"
#include "base/mem.h"
#include "base/u64_map.h"

enum { NOTE_BYTES_MAX = 1 << 20 };

uint64_t backup_token_hash(const char *token)
{
    uint8_t sha256[32];

    digest_sha256(bytes_str(token), sha256);
    return be64_decode(sha256);
}

err_t backup_note_put(struct backup_target *t, const struct backup_object *note)
{
    char name[BACKUP_NAME_MAX + 1];

    backup_object_name(note, name);
    return backup_target_put_bytes(t, name, (struct bytes){0});
}

err_t backup_note_add(struct backup_target *t, const struct backup_catalog *there, const struct backup_object *note)
{
    char name[BACKUP_NAME_MAX + 1], other[BACKUP_NAME_MAX + 1];

    backup_object_name(note, name);
    for (size_t i = 0; i < there->note_count; i++) {
        if (there->notes[i].writer != note->writer)
            continue;
        backup_object_name(&there->notes[i], other);
        if (strcmp(name, other) == 0)
            return OK;
    }
    return backup_note_put(t, note);
}

/* One with another key is left alone, because all objects of a writer have the same. So is one that is unreadable. */
static err_t renew(struct backup_target *t, const struct backup_object *o)
{
    char name[BACKUP_NAME_MAX + 1];
    struct buf content = {0};
    err_t err = OK;

    backup_object_name(o, name);
    if (backup_target_get_bytes(t, name, NOTE_BYTES_MAX, &content) == OK && t->key_id == backup_keys_current(t->keys))
        err = backup_target_put_bytes(t, name, buf_bytes(&content));
    buf_deinit(&content);
    return err;
}

static bool links_to_objects(const struct backup_catalog *c, const struct backup_object *o)
{
    const struct backup_span parent = backup_catalog_writer(c, o->cluster, o->parent);

    return (o->kind == BACKUP_AFTER || o->kind == BACKUP_REPLACES) && parent.first != parent.end;
}

static bool describes_writer(const struct backup_object *o)
{
    return o->kind > BACKUP_AFTER && o->kind != BACKUP_VERIFIED && o->kind != BACKUP_DOUBT;
}

err_t backup_notes_renew(struct backup_target *t, const struct backup_catalog *c, const struct backup_object *copy,
                         uint64_t before_unix_ms)
{
    struct backup_history h;
    err_t err = OK;

    backup_history_find(c, copy->cluster, copy->writer, &h);
    for (size_t i = 0; err == OK && i < c->count + c->note_count; i++) {
        const struct backup_object *o = i < c->count ? &c->objects[i] : &c->notes[i - c->count];

        if (o->put_unix_ms < before_unix_ms && backup_history_reach(&h, o) != 0 &&
            ((o->writer == copy->writer && describes_writer(o)) || links_to_objects(c, o)))
            err = renew(t, o);
    }
    backup_history_deinit(&h);
    return err;
}

err_t backup_note_remove(struct backup_target *t, const struct backup_object *note)
{
    char name[BACKUP_NAME_MAX + 1];

    backup_object_name(note, name);
    return t->ops->remove(t, name);
}

/* The directories of other clusters need not be readable, but a restored cluster must find the end of its source. The
 * own listing comes first, so that the end of an outage is not mistaken for an unreadable directory. */
static err_t read_visible(struct backup_target *t, uint64_t cluster, uint64_t source, struct backup_catalog *out)
{
    const uint64_t both[] = {cluster, source};
    const bool has_source = source != 0 && source != cluster;
    struct backup_catalog all;
    const err_t err = backup_catalog_read(t, cluster, out);

    if (err == OK && (backup_catalog_read(t, 0, &all) == OK ||
                      (has_source && backup_catalog_read_clusters(t, both, ARRAY_LEN(both), &all) == OK))) {
        backup_catalog_deinit(out);
        *out = all;
    }
    return err;
}

static err_t put_descent(struct backup_target *t, const struct backup_identity *id)
{
    struct backup_descent_notes missing;
    struct backup_catalog c;
    err_t err = read_visible(t, id->cluster, id->start.origin.cluster, &c);

    if (err != OK)
        return err;
    backup_descent_record(&c, id->cluster, id->writer, &id->start, &missing);
    for (size_t i = 0; err == OK && i < missing.count; i++)
        err = backup_note_put(t, &missing.notes[i]);
    mem_free(missing.notes);
    backup_catalog_deinit(&c);
    return err;
}

err_t backup_identity_put(struct backup_target *t, const struct backup_identity *id)
{
    struct backup_object note = {
        .cluster = id->cluster, .writer = id->writer, .kind = BACKUP_TOKEN, .token = id->token, .last = id->applied};
    char name[BACKUP_NAME_MAX + 1];
    err_t err = backup_note_put(t, &note);

    note.token = id->owner_token;
    if (err == OK && id->owner_token != id->token && id->owner_token != 0)
        err = backup_note_put(t, &note);
    if (err == OK)
        err = put_descent(t, id);
    note.kind = BACKUP_MEMBERS;
    backup_object_name(&note, name);
    return err == OK ? backup_target_put_bytes(t, name, id->members) : err;
}

err_t backup_members_get(struct backup_target *t, const struct backup_catalog *c, uint64_t cluster, uint64_t writer,
                         char *out, size_t out_size)
{
    const struct backup_object *newest = NULL;
    char name[BACKUP_NAME_MAX + 1];
    struct backup_history h;
    struct buf list = {0};
    err_t err;

    backup_history_find(c, cluster, writer, &h);
    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind == BACKUP_MEMBERS && n->cluster == cluster && backup_history_reach(&h, n) != 0 &&
            (newest == NULL || n->writer > newest->writer || (n->writer == newest->writer && n->last > newest->last)))
            newest = n;
    }
    backup_history_deinit(&h);
    if (newest == NULL)
        return ERR_NOT_FOUND;
    backup_object_name(newest, name);
    err = backup_target_get_bytes(t, name, out_size - 1, &list);
    if (err == OK)
        snprintf(out, out_size, "%.*s", (int)list.len, list.len > 0 ? (const char *)list.data : "");
    buf_deinit(&list);
    return err;
}

/* Maps a cluster's writers to the members whose data their base backups hold. Older releases did not record that. */
static void find_sources(const struct backup_catalog *c, uint64_t cluster, struct u64_map *out)
{
    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind == BACKUP_SOURCE && n->cluster == cluster && n->writer != 0 && n->member != 0)
            u64_map_set_number(out, n->writer, n->member);
    }
}

static void apply_alarm(struct backup_catalog *c, const struct backup_object *alarm)
{
    struct u64_map sources = {0};
    struct backup_history h;

    find_sources(c, alarm->cluster, &sources);
    backup_history_find(c, alarm->cluster, alarm->writer, &h);
    for (size_t i = 0; i < c->count; i++) {
        struct backup_object *o = &c->objects[i];
        uint64_t member;

        if (o->kind != BACKUP_COPY || o->cluster != alarm->cluster || o->last > alarm->last ||
            o->writer > alarm->writer || o->trust == BACKUP_DIVERGED)
            continue;
        member = o->writer == 0 ? 0 : u64_map_get_number(&sources, o->writer);
        /* An earlier history may belong to the same cluster: after an outage, a leader may find no log to continue. */
        if (member != 0 && member == alarm->member && backup_history_reach(&h, o) != 0)
            o->trust = BACKUP_DIVERGED;
        else if (member == 0 || alarm->member == 0 || member == alarm->member)
            o->trust = BACKUP_DISPUTED;
    }
    u64_map_deinit(&sources);
    backup_history_deinit(&h);
}

void backup_notes_apply(struct backup_catalog *c)
{
    for (size_t i = 0; i < c->note_count; i++)
        if (c->notes[i].kind == BACKUP_ALARM)
            apply_alarm(c, &c->notes[i]);
}

/* For a bucket that allows no deletion. */
static bool is_settled(const struct backup_catalog *c, const struct backup_object *doubt)
{
    for (const struct backup_object *n = c->notes; n < c->notes + c->note_count; n++)
        if (n->kind == BACKUP_VERIFIED && n->writer >= doubt->writer && n->last > doubt->last)
            return true;
    return false;
}

bool backup_notes_have_doubt(const struct backup_catalog *c)
{
    for (size_t i = 0; i < c->note_count; i++)
        if (c->notes[i].kind == BACKUP_DOUBT && !is_settled(c, &c->notes[i]))
            return true;
    return false;
}

uint64_t backup_notes_verified(const struct backup_catalog *c, const struct backup_history *h)
{
    uint64_t last = 0;

    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind == BACKUP_VERIFIED && n->last <= backup_history_reach(h, n) && n->last > last)
            last = n->last;
    }
    return last == 0 ? UINT64_MAX : last;
}

uint64_t backup_notes_verified_unix_ms(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    struct backup_history h;
    uint64_t last, unix_ms = 0;

    backup_history_find(c, cluster, writer, &h);
    last = backup_notes_verified(c, &h);
    for (size_t i = 0; i < c->count && unix_ms == 0; i++) {
        const struct backup_object *o = &c->objects[i];

        if (o->kind == BACKUP_COPY && o->last == last && o->last <= backup_history_reach(&h, o))
            unix_ms = o->unix_ms;
    }
    backup_history_deinit(&h);
    return unix_ms;
}

err_t backup_notes_settle(struct backup_target *t, const struct backup_object *verified)
{
    struct backup_catalog c;
    struct backup_history h;
    err_t err = backup_catalog_read(t, verified->cluster, &c);

    if (err != OK)
        return err;
    err = backup_note_add(t, &c, verified);
    backup_history_find(&c, verified->cluster, verified->writer, &h);
    for (size_t i = 0; err == OK && i < c.note_count; i++) {
        const struct backup_object *n = &c.notes[i];

        if (n->kind == BACKUP_DOUBT ||
            (n->kind == BACKUP_VERIFIED && n->last < verified->last && backup_history_reach(&h, n) != 0))
            err = backup_note_remove(t, n);
    }
    backup_history_deinit(&h);
    backup_catalog_deinit(&c);
    return err;
}
