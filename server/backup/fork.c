#include "server/backup/fork.h"

#include <assert.h>
#include <stdlib.h>

#include "base/history_id.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/mutant.h"
#include "server/backup/fetch.h"
#include "server/backup/log.h"

enum { HAND_OVER_MS = 1000 }; /* a deposed leader's last mark may follow its successor's start by this much */

/* --- one anchor --------------------------------------------------------------------------------------------------- */

static err_t read_match(struct backup_target *t, const struct backup_object *log, const struct backup_object *tip,
                        enum backup_match *out)
{
    struct backup_log_reader reader = {0};
    struct backup_log_item item;
    const err_t err = backup_fetch_listed_log(t, log, &reader);
    struct bytes rest = buf_bytes(&reader.records);

    while (err == OK && backup_log_next(&rest, &item) == OK)
        if (!item.is_mark && !item.is_setting && item.entry.index == tip->anchor)
            *out = backup_keys_is_anchor(t->keys, backup_entry_hash(&item.entry), tip->anchor_hash)
                       ? BACKUP_MATCH_EQUAL
                       : BACKUP_MATCH_DIFFERS;
    backup_log_reader_deinit(&reader);
    return err;
}

/* A leader reads the catalog every few seconds, and a writer's entry never changes. */
static enum backup_match recall_match(struct backup_target *t, const struct backup_object *log,
                                      const struct backup_object *tip)
{
    struct backup_comparisons *known = &t->compared;
    struct backup_comparison result = {log->writer, tip->anchor_hash, BACKUP_MATCH_UNKNOWN};
    err_t err;

    for (size_t i = 0; i < min_size(known->count, ARRAY_LEN(known->ring)); i++)
        if (known->ring[i].writer == result.writer && known->ring[i].anchor_hash == result.anchor_hash)
            return known->ring[i].match;
    err = read_match(t, log, tip, &result.match);
    if (err == OK || err == ERR_CONFIG || err == ERR_CORRUPT || err == ERR_VERSION)
        known->ring[known->count++ % ARRAY_LEN(known->ring)] = result;
    t->report[0] = '\0';
    return result.match;
}

/* What an object shows about the tip's anchor. */
static enum backup_match match_of(struct backup_target *t, const struct backup_object *o,
                                  const struct backup_object *tip)
{
    assert(tip->anchor != 0);
    if (o->kind != BACKUP_LOG || o->cluster != tip->cluster)
        return BACKUP_MATCH_UNKNOWN;
    if (o->anchor == tip->anchor && o->anchor_hash == tip->anchor_hash)
        return BACKUP_MATCH_EQUAL;
    return o->first <= tip->anchor && tip->anchor <= o->last ? recall_match(t, o, tip) : BACKUP_MATCH_UNKNOWN;
}

/* --- forked writers ----------------------------------------------------------------------------------------------- */

/* Its writer has uploaded more than the link, or has a descendant that has. A link sorts behind all else of its writer. */
static bool leads_to_data(const struct backup_object *link)
{
    return link[-1].writer == link->writer || link->is_continued;
}

/* Sets, at the position of each tip, the link that continues most of its writer's log. */
static void find_last_links(const struct backup_catalog *c, const struct backup_object **out)
{
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i], **link;
        struct backup_span logs;

        if (o->kind != BACKUP_AFTER || o->writer < o->parent)
            continue;
        logs = backup_catalog_logs(c, o->cluster, o->parent, 0);
        if (logs.first == logs.end)
            continue;
        link = &out[logs.end - 1 - c->objects];
        if ((*link == NULL || o->last > (*link)->last) && leads_to_data(o))
            *link = o;
    }
}

static bool is_forked(struct backup_target *t, const struct backup_catalog *c, const struct backup_object *tip,
                      const struct backup_object *link)
{
    bool is_reached = false, differs = false;

    if (tip->anchor <= link->last)
        return false;
    for (const struct backup_object *o = tip + 1; o < c->objects + c->count && o->cluster == tip->cluster; o++) {
        const enum backup_match match = match_of(t, o, tip);

        if (match == BACKUP_MATCH_EQUAL)
            return false;
        differs |= match == BACKUP_MATCH_DIFFERS;
        is_reached |= o->kind == BACKUP_LOG && o->last >= tip->anchor;
    }
    return differs || !is_reached || tip->unix_ms > history_id_start_ms(link->writer) + HAND_OVER_MS;
}

static void mark_forked(struct backup_target *t, struct backup_catalog *c)
{
    const struct backup_object **links = mem_zalloc((c->count + 1) * sizeof(struct backup_object *));

    find_last_links(c, links);
    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *tip = &c->objects[i];
        struct backup_span own;

        if (links[i] == NULL || !is_forked(t, c, tip, links[i]))
            continue;
        own = backup_catalog_writer(c, tip->cluster, tip->writer);
        BACKUP_SPAN_EACH(o, own)
            o->is_forked = true;
    }
    mem_free(links);
}

/* --- contained branches ------------------------------------------------------------------------------------------- */

struct branch {
    const struct backup_object *tip;
    struct backup_history history;
};

static int longest_first(const void *a, const void *b)
{
    const struct backup_object *x = ((const struct branch *)a)->tip, *y = ((const struct branch *)b)->tip;

    if (x->last != y->last)
        return x->last < y->last ? 1 : -1;
    return (x->writer < y->writer) - (x->writer > y->writer);
}

/* A base backup that is ahead of its log has no entries to compare. It passes if its writer has uploaded the anchor
 * itself, because a copy of a member differs from its first request on. */
static bool covers_copies(const struct backup_catalog *c, const struct backup_object *longer,
                          const struct backup_object *tip)
{
    const struct backup_span own = backup_catalog_writer(c, tip->cluster, tip->writer);
    uint64_t revision = 0;
    bool has_own_anchor = false;

    BACKUP_SPAN_EACH(o, own) {
        has_own_anchor |= o->kind == BACKUP_LOG && o->first <= tip->anchor;
        revision = max_u64(revision, o->kind == BACKUP_COPY ? o->revision : 0);
    }
    return revision <= longer->revision && (has_own_anchor || revision <= tip->revision);
}

static bool contains(struct backup_target *t, const struct backup_catalog *c, const struct branch *longer,
                     const struct backup_object *tip)
{
    if (longer->tip->cluster != tip->cluster || longer->tip->contained_in != 0 || !covers_copies(c, longer->tip, tip))
        return false;
    for (const struct backup_object *o = c->objects; o < c->objects + c->count; o++)
        if (tip->anchor <= backup_history_reach(&longer->history, o) && match_of(t, o, tip) == BACKUP_MATCH_EQUAL)
            return true;
    return false;
}

/* A forked ancestor is a branch of its own. */
static void mark_branch(struct backup_catalog *c, const struct branch *b, const struct branch *longer)
{
    for (struct backup_object *o = c->objects; o < c->objects + c->count; o++) {
        const bool leads_to_tip = !o->is_forked && backup_history_reach(&b->history, o) != 0 &&
                                  backup_history_reach(&longer->history, o) == 0;

        if (o->cluster == b->tip->cluster && (o->writer == b->tip->writer || leads_to_tip))
            o->contained_in = longer->tip->writer;
    }
}

static void mark_contained(struct backup_target *t, struct backup_catalog *c)
{
    struct branch *all = mem_alloc((c->count + 1) * sizeof *all);
    size_t count = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if (!backup_catalog_is_tip(c, o) || o->anchor == 0 || !backup_history_ends(c, o))
            continue;
        all[count].tip = o;
        backup_history_find(c, o->cluster, o->writer, &all[count++].history);
    }
    qsort(all, count, sizeof *all, longest_first);
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < i && all[i].tip->contained_in == 0; k++)
            if (contains(t, c, &all[k], all[i].tip))
                mark_branch(c, &all[i], &all[k]);
    for (size_t i = 0; i < count; i++)
        backup_history_deinit(&all[i].history);
    mem_free(all);
}

void backup_forks_mark(struct backup_target *t, struct backup_catalog *c)
{
    mark_forked(t, c);
    if (!MUTANT(BRANCHES_NOT_COMPARED))
        mark_contained(t, c);
}
