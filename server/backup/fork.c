#include "server/backup/fork.h"

#include "server/backup/fetch.h"
#include "server/backup/log.h"

enum { HAND_OVER_MS = 1000 }; /* a deposed leader's last mark may follow its successor's start by this much */

/* The link that continues most of this writer's log; NULL: none does. */
static const struct backup_object *last_link(const struct backup_catalog *c, const struct backup_object *tip)
{
    const struct backup_object *link = NULL;

    for (const struct backup_object *o = tip; o < c->objects + c->count && o->cluster == tip->cluster; o++)
        if (o->kind == BACKUP_AFTER && o->parent == tip->writer && (link == NULL || o->last > link->last))
            link = o;
    return link;
}

/* The first log of a later writer that reaches the tip's anchor; NULL: none does. */
static const struct backup_object *later_log(const struct backup_catalog *c, const struct backup_object *tip)
{
    for (const struct backup_object *o = tip + 1; o < c->objects + c->count && o->cluster == tip->cluster; o++)
        if (o->kind == BACKUP_LOG && o->last >= tip->anchor)
            return o;
    return NULL;
}

static bool has_anchor(struct backup_target *t, const struct backup_object *log, const struct backup_object *tip)
{
    struct backup_log_reader reader = {0};
    struct backup_log_item item;
    bool found = log->anchor == tip->anchor && log->anchor_hash == tip->anchor_hash;

    if (!found && backup_fetch_listed_log(t, log, &reader) == OK) {
        struct bytes rest = buf_bytes(&reader.records);

        while (!found && backup_log_next(&rest, &item) == OK)
            found = !item.is_mark && !item.is_setting && item.entry.index == tip->anchor &&
                    backup_keys_is_anchor(t->keys, backup_entry_hash(&item.entry), tip->anchor_hash);
    }
    backup_log_reader_deinit(&reader);
    return found;
}

static bool is_forked(struct backup_target *t, const struct backup_catalog *c, const struct backup_object *tip)
{
    const struct backup_object *link = last_link(c, tip), *log;

    if (link == NULL || tip->anchor <= link->last)
        return false;
    log = later_log(c, tip);
    return log == NULL ||
           (tip->unix_ms > (link->writer >> BACKUP_WRITER_RANDOM_BITS) + HAND_OVER_MS && !has_anchor(t, log, tip));
}

void backup_forks_mark(struct backup_target *t, struct backup_catalog *c)
{
    for (size_t i = 0; i + 1 < c->count; i++) {
        const struct backup_object *tip = &c->objects[i];

        if (tip->kind != BACKUP_LOG || (tip[1].kind == BACKUP_LOG && tip[1].writer == tip->writer) ||
            !is_forked(t, c, tip))
            continue;
        for (struct backup_object *o = c->objects; o < c->objects + c->count; o++)
            o->is_forked |= o->cluster == tip->cluster && o->writer == tip->writer;
    }
}
