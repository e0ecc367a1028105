#include "server/backup/descent.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/history_id.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/revision_raise.h"
#include "base/u64_map.h"
#include "server/backup/notes.h"
#include "server/backup/origin.h"

enum { CLOCKS_DIFFER_MS = 5000 };

enum closure { OPEN, PRESUMED_CLOSED, CLOSED };

struct leaf {
    struct backup_object end; /* its newest object, with the highest revision of its last writer */
    struct backup_history history;
    bool restorable;
    bool vanished;     /* only notes are left of its cluster */
    bool is_contained; /* in a leaf that no note has closed */
    enum closure by_note, closure;
};

struct tree {
    const struct backup_catalog *catalog;
    struct leaf *leaves;
    size_t count;
};

/* --- leaves ------------------------------------------------------------------------------------------------------- */

static bool holds_writer(const struct leaf *l, uint64_t cluster, uint64_t writer)
{
    return cluster == l->end.cluster &&
           backup_history_reach(&l->history, &(struct backup_object){.writer = writer}) != 0;
}

/* A log segment or base backup of this history. */
static bool holds(const struct leaf *l, const struct backup_object *o)
{
    return o->kind != BACKUP_AFTER && o->cluster == l->end.cluster && o->last <= backup_history_reach(&l->history, o) &&
           holds_writer(l, o->cluster, o->writer);
}

static bool is_empty(const struct leaf *l)
{
    return l->vanished ? l->end.revision == 1 : l->end.revision <= 1;
}

static bool has_objects(const struct backup_catalog *c, uint64_t cluster)
{
    const struct backup_span all = backup_catalog_cluster(c, cluster);

    BACKUP_SPAN_EACH(o, all)
        if (o->kind != BACKUP_AFTER)
            return true;
    return false;
}

static struct leaf *find_leaf(const struct tree *t, uint64_t cluster, uint64_t writer)
{
    for (struct leaf *l = t->leaves; l < t->leaves + t->count; l++)
        if (l->end.cluster == cluster && (l->end.writer == writer || l->vanished))
            return l;
    return NULL;
}

static struct leaf *add_leaf(struct tree *t, const struct backup_object *o)
{
    struct leaf *l;

    t->leaves = mem_realloc_array(t->leaves, t->count + 1, sizeof *t->leaves);
    l = &t->leaves[t->count++];
    *l = (struct leaf){
        .end = {
            .cluster = o->cluster, .writer = o->writer, .is_forked = o->is_forked, .contained_in = o->contained_in}};
    backup_history_find(t->catalog, o->cluster, o->writer, &l->history);
    for (size_t i = 0; i < t->catalog->count; i++) {
        const struct backup_object *copy = &t->catalog->objects[i];

        l->restorable |= copy->kind == BACKUP_COPY && copy->trust != BACKUP_DIVERGED && holds(l, copy);
    }
    l->restorable =
        l->restorable || backup_origin_find(t->catalog, o->cluster, &l->history, &(struct backup_origin){0});
    return l;
}

static void extend(struct leaf *l, const struct backup_object *o)
{
    const uint64_t revision = max_u64(l->end.revision, o->revision);

    if (o->last > l->end.last || (o->last == l->end.last && o->unix_ms > l->end.unix_ms)) {
        l->end.last = o->last;
        l->end.unix_ms = o->unix_ms;
    }
    if (o->kind == BACKUP_LOG && o->anchor > l->end.anchor) {
        l->end.anchor = o->anchor;
        l->end.anchor_hash = o->anchor_hash;
    }
    l->end.revision = revision;
}

static void find_leaves(struct tree *t, uint64_t cluster)
{
    const struct backup_catalog *c = t->catalog;
    struct leaf *l = NULL;
    bool has_vanished = false;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if (i == 0 || o->writer != o[-1].writer || o->cluster != o[-1].cluster)
            l = (cluster == 0 || o->cluster == cluster) && backup_history_ends(c, o) ? add_leaf(t, o) : NULL;
        if (l != NULL && o->kind != BACKUP_AFTER)
            extend(l, o);
    }
    for (size_t i = 0; cluster == 0 && i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (i == 0 || n->cluster != n[-1].cluster)
            has_vanished = !has_objects(c, n->cluster);
        if (!has_vanished)
            continue;
        l = find_leaf(t, n->cluster, n->writer);
        l = l != NULL ? l : add_leaf(t, n);
        l->vanished = true;
        l->end.writer = max_u64(l->end.writer, n->writer);
        l->end.revision = max_u64(l->end.revision, n->revision);
    }
}

/* --- closed leaves ------------------------------------------------------------------------------------------------ */

static enum closure closure_by(enum backup_reason reason)
{
    return reason == BACKUP_RESTORED || reason == BACKUP_FORCED ? CLOSED
           : reason == BACKUP_GAP                               ? PRESUMED_CLOSED
                                                                : OPEN;
}

static enum closure stronger(enum closure a, enum closure b)
{
    return a > b ? a : b;
}

static bool is_readers_cluster(const struct backup_catalog *c, uint64_t cluster)
{
    for (size_t i = 0; c->founding != 0 && i < c->note_count; i++)
        if (c->notes[i].kind == BACKUP_TOKEN && c->notes[i].cluster == cluster && c->notes[i].token == c->founding)
            return true;
    return false;
}

/* Both timestamps come from the clock of the leaf's own writer. */
static bool names_end(const struct backup_object *n, const struct backup_object *end)
{
    return n->kind == BACKUP_REPLACES && n->source_cluster == end->cluster && n->parent == end->writer &&
           (end->last < n->last || (end->last == n->last && end->unix_ms <= n->unix_ms));
}

/* By the notes of one cluster, or of all. */
static bool is_outlived(const struct backup_catalog *c, const struct backup_object *end, uint64_t cluster)
{
    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->reason == BACKUP_OUTLIVED && (cluster == 0 || n->cluster == cluster) && names_end(n, end))
            return true;
    }
    return false;
}

bool backup_descent_is_outlived(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct backup_span own = backup_catalog_writer(c, cluster, writer);
    struct leaf l = {.end = {.cluster = cluster, .writer = writer}};

    BACKUP_SPAN_EACH(o, own)
        if (o->kind != BACKUP_AFTER)
            extend(&l, o);
    return is_outlived(c, &l.end, 0);
}

/* Rule 1, by the notes of one cluster, or of all. */
static enum closure closure_by_notes(const struct backup_catalog *c, const struct backup_object *end, uint64_t cluster)
{
    enum closure closure = !c->outlived_compete && is_outlived(c, end, cluster) ? PRESUMED_CLOSED : OPEN;

    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind != BACKUP_REPLACES || (cluster != 0 && n->cluster != cluster) || n->source_cluster != end->cluster)
            continue;
        if (names_end(n, end))
            closure = stronger(closure, closure_by((enum backup_reason)n->reason));
        else if (n->reason == BACKUP_RESTORED && is_readers_cluster(c, n->cluster) &&
                 !is_readers_cluster(c, end->cluster))
            closure = stronger(closure, PRESUMED_CLOSED);
    }
    return closure;
}

struct branch { /* the part of a history that another one does not share */
    uint64_t first_revision, first_unix_ms;
    uint64_t fork_revision; /* 0: the two share nothing */
};

static struct branch branch_of(const struct backup_catalog *c, const struct leaf *l, const struct leaf *other)
{
    struct branch b = {UINT64_MAX, UINT64_MAX, 0};

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if (holds(l, o) && holds(other, o)) {
            b.fork_revision = max_u64(b.fork_revision, o->revision);
        } else if (holds(l, o) && o->unix_ms != 0) {
            b.first_revision = min_u64(b.first_revision, o->revision);
            b.first_unix_ms = min_u64(b.first_unix_ms, o->unix_ms);
        }
    }
    return b;
}

static bool has_anchor(const struct backup_catalog *c, const struct leaf *l, const struct backup_object *end)
{
    for (size_t i = 0; i < c->count && end->anchor != 0; i++)
        if (c->objects[i].anchor == end->anchor && c->objects[i].anchor_hash == end->anchor_hash &&
            holds(l, &c->objects[i]))
            return true;
    return false;
}

static const struct backup_object *origin_of(const struct backup_catalog *c, uint64_t cluster,
                                             const struct backup_history *h)
{
    const struct backup_object *newest = NULL;

    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind == BACKUP_ORIGIN && n->cluster == cluster && backup_history_reach(h, n) != 0 &&
            (newest == NULL || n->parent > newest->parent ||
             (n->parent == newest->parent && n->revision > newest->revision)))
            newest = n;
    }
    return newest;
}

/* Releases up to 0.7.0 could leave a base backup behind when its writer's links expired. Its notes stayed. */
static bool shares_origin(const struct backup_catalog *c, const struct leaf *l, const struct backup_object *origin)
{
    const struct backup_object *own = origin_of(c, l->end.cluster, &l->history);

    return holds_writer(l, origin->cluster, origin->parent) ||
           (l->end.anchor == 0 && own != NULL && own->cluster == origin->cluster && own->parent == origin->parent);
}

static bool is_copy_of(const struct leaf *l, const struct leaf *original)
{
    return original->end.is_forked && holds_writer(l, original->end.cluster, original->end.writer);
}

/* Rules 2 and 3. Leaves are ordered by revision and writer, so two cannot close each other. */
static enum closure closure_by_leaf(const struct backup_catalog *c, const struct leaf *old, const struct leaf *l)
{
    const struct backup_object *origin = origin_of(c, l->end.cluster, &l->history);
    const bool same_cluster = old->end.cluster == l->end.cluster;
    struct branch theirs, ours;

    if (old->vanished)
        return is_empty(old) || old->end.writer < l->end.writer ? CLOSED : OPEN;
    if (old->end.revision > l->end.revision ||
        (old->end.revision == l->end.revision && old->end.writer >= l->end.writer))
        return OPEN;
    if (is_copy_of(l, old) && old->end.revision < l->end.revision)
        return OPEN;
    theirs = branch_of(c, old, l);
    ours = branch_of(c, l, old);
    if (is_empty(old) || old->end.revision <= theirs.fork_revision || (same_cluster && has_anchor(c, l, &old->end)))
        return CLOSED;
    if (is_copy_of(old, l))
        return OPEN;
    if ((origin == NULL || shares_origin(c, old, origin)) && old->end.unix_ms <= ours.first_unix_ms)
        return revision_was_raised(old->end.revision, ours.first_revision) ? CLOSED : PRESUMED_CLOSED;
    return same_cluster && theirs.fork_revision == 0 && theirs.first_revision == old->end.revision &&
                   ours.first_revision == old->end.revision
               ? PRESUMED_CLOSED
               : OPEN;
}

static void close_if_contained(const struct tree *t, struct leaf *l)
{
    const struct leaf *longer = l->end.contained_in == 0 ? NULL : find_leaf(t, l->end.cluster, l->end.contained_in);

    l->is_contained = longer != NULL && longer->by_note == OPEN;
    if (l->is_contained)
        l->closure = CLOSED;
}

static void tree_init(struct tree *t, const struct backup_catalog *c, uint64_t cluster)
{
    *t = (struct tree){.catalog = c};
    find_leaves(t, cluster);
    for (size_t i = 0; i < t->count; i++)
        t->leaves[i].closure = t->leaves[i].by_note = closure_by_notes(c, &t->leaves[i].end, cluster);
    for (size_t i = 0; i < t->count; i++)
        close_if_contained(t, &t->leaves[i]);
    for (size_t i = 0; i < t->count; i++)
        for (size_t k = 0; k < t->count && t->leaves[i].closure != CLOSED; k++)
            if (k != i && t->leaves[k].by_note == OPEN && !t->leaves[k].vanished && !t->leaves[k].is_contained)
                t->leaves[i].closure = stronger(t->leaves[i].closure, closure_by_leaf(c, &t->leaves[i], &t->leaves[k]));
}

static void tree_deinit(struct tree *t)
{
    for (size_t i = 0; i < t->count; i++)
        backup_history_deinit(&t->leaves[i].history);
    mem_free(t->leaves);
}

/* --- the current history ------------------------------------------------------------------------------------------ */

bool backup_origin_passes(const struct backup_object *origin, uint64_t revision)
{
    return origin != NULL && (origin->reason == BACKUP_RESTORED || origin->reason == BACKUP_FORCED) &&
           origin->revision > revision;
}

void backup_origin_text(const struct backup_object *origin, char out[BACKUP_ORIGIN_TEXT_BYTES])
{
    static const char *const words[] = {"not recorded",    "new cluster",           "restored",
                                        "forced recovery", "started on older data", "continued after a gap"};
    const uint64_t reason = origin != NULL && origin->reason < ARRAY_LEN(words) ? origin->reason : 0;
    int len = snprintf(out, BACKUP_ORIGIN_TEXT_BYTES, "%s", words[reason]);

    if (reason == 0 || origin->source_revision == 0)
        return;
    len += snprintf(out + len, BACKUP_ORIGIN_TEXT_BYTES - (size_t)len, " %s revision %" PRIu64,
                    reason == BACKUP_RESTORED ? "from" : "at", origin->source_revision);
    if (reason == BACKUP_RESTORED && origin->source_cluster != 0)
        snprintf(out + len, BACKUP_ORIGIN_TEXT_BYTES - (size_t)len, " of cluster %" PRIx64, origin->source_cluster);
}

enum { LEAF_TEXT_BYTES = 256 };

static const char *leaf_text(const struct tree *t, const struct leaf *l, char out[LEAF_TEXT_BYTES])
{
    const struct backup_object *origin = origin_of(t->catalog, l->end.cluster, &l->history);
    char words[BACKUP_ORIGIN_TEXT_BYTES], when[32];

    backup_origin_text(origin, words);
    backup_time_text(l->end.unix_ms, when);
    snprintf(out, LEAF_TEXT_BYTES, "history %" PRIx64 " of cluster %" PRIx64 " (%s%s) ends at revision %" PRIu64 ", %s",
             l->end.writer, l->end.cluster, origin == NULL ? "origin " : "", words, l->end.revision, when);
    return out;
}

static err_t refuse_two(const struct tree *t, const struct leaf *a, const struct leaf *b, char *report, size_t size)
{
    char first[LEAF_TEXT_BYTES], second[LEAF_TEXT_BYTES];

    snprintf(report, size, "the backup is ambiguous, because several histories have no successor: %s; %s",
             leaf_text(t, a, first), leaf_text(t, b, second));
    return ERR_EXISTS;
}

/* Appends the end of the range with the highest revision. */
static void tell_last_point(const struct backup_catalog *c, char *report, size_t size)
{
    const size_t len = strlen(report);
    struct backup_range last = {0};
    struct backup_ranges all;

    backup_ranges_find(c, 0, &all);
    for (size_t i = 0; i < all.count; i++)
        if (all.ranges[i].revision >= last.revision)
            last = all.ranges[i];
    if (all.count > 0)
        snprintf(report + len, size - len,
                 "; the last point that can be restored is revision %" PRIu64 " of history %" PRIx64, last.revision,
                 last.writer);
    backup_ranges_deinit(&all);
}

static err_t refuse_unrestorable(const struct tree *t, const struct leaf *l, char *report, size_t size)
{
    if (l->vanished)
        snprintf(report, size, "the backup of cluster %" PRIx64 " is missing, and it ran after the others",
                 l->end.cluster);
    else
        snprintf(report, size,
                 "the newest state cannot be restored: the cluster reached revision %" PRIu64 " in history %" PRIx64
                 " of cluster %" PRIx64 ", whose base backup is missing or unusable",
                 l->end.revision, l->end.writer, l->end.cluster);
    tell_last_point(t->catalog, report, size);
    return ERR_EXISTS;
}

static struct backup_current current_of(const struct tree *t, const struct leaf *l)
{
    struct backup_current current = {l->end.cluster, l->end.writer, l->end.revision, l->end.unix_ms, false};

    for (size_t i = 0; i < t->count; i++)
        current.presumed |= &t->leaves[i] != l && t->leaves[i].closure != CLOSED;
    return current;
}

static err_t find_current(const struct tree *t, char *report, size_t size, struct backup_current *out)
{
    const struct leaf *open = NULL;

    for (size_t i = 0; i < t->count; i++) {
        const struct leaf *l = &t->leaves[i];

        if (l->closure != OPEN)
            continue;
        if (!l->restorable)
            return refuse_unrestorable(t, l, report, size);
        if (open != NULL)
            return refuse_two(t, open, l, report, size);
        open = l;
    }
    if (open != NULL)
        *out = current_of(t, open);
    else
        snprintf(report, size, "%s", t->count == 0 ? "the target holds no backup" : "the newest history is missing");
    return open != NULL ? OK : t->count == 0 ? ERR_NOT_FOUND : ERR_EXISTS;
}

err_t backup_descent_current(const struct backup_catalog *c, uint64_t cluster, char *report, size_t report_size,
                             struct backup_current *out)
{
    struct tree t;
    err_t err;

    tree_init(&t, c, cluster);
    err = find_current(&t, report, report_size, out);
    tree_deinit(&t);
    return err;
}

static err_t find_latest(const struct tree *t, uint64_t now_unix_ms, char *report, size_t size,
                         struct backup_current *out)
{
    const struct leaf *latest = NULL;

    for (size_t i = 0; i < t->count; i++) {
        const struct leaf *l = &t->leaves[i];

        if (l->restorable && (l->closure == OPEN || (is_empty(l) && l->by_note == OPEN)) &&
            (latest == NULL || l->end.unix_ms >= latest->end.unix_ms))
            latest = l;
    }
    if (latest == NULL)
        return find_current(t, report, size, out);
    for (size_t i = 0; i < t->count; i++) {
        const struct leaf *l = &t->leaves[i];

        if (l == latest || l->closure != OPEN || is_empty(l))
            continue;
        if (!l->restorable && l->end.revision > latest->end.revision)
            return refuse_unrestorable(t, l, report, size);
        if (is_empty(latest) || revision_was_raised(latest->end.revision, l->end.revision) ||
            backup_origin_passes(origin_of(t->catalog, l->end.cluster, &l->history), latest->end.revision) ||
            (now_unix_ms != 0 && latest->end.unix_ms > now_unix_ms + CLOCKS_DIFFER_MS))
            return refuse_two(t, l, latest, report, size);
    }
    *out = current_of(t, latest);
    return OK;
}

err_t backup_descent_latest(const struct backup_catalog *c, uint64_t cluster, uint64_t now_unix_ms, char *report,
                            size_t report_size, struct backup_current *out)
{
    struct tree t;
    err_t err;

    tree_init(&t, c, cluster);
    err = find_latest(&t, now_unix_ms, report, report_size, out);
    tree_deinit(&t);
    return err;
}

static bool may_run(const struct leaf *l)
{
    return l->restorable && !l->is_contained;
}

/* Whether it had ended when another one began that is no further ahead. */
static bool is_abandoned(const struct tree *t, const struct leaf *l)
{
    for (const struct leaf *other = t->leaves; other < t->leaves + t->count; other++)
        if (may_run(other) && other->end.writer > l->end.writer && other->end.revision <= l->end.revision &&
            history_id_start_ms(other->end.writer) >= l->end.unix_ms)
            return true;
    return false;
}

struct backup_running backup_descent_running(const struct backup_catalog *c, uint64_t cluster, uint64_t revision)
{
    struct backup_running r = {0};
    size_t count = 0;
    struct tree t;

    tree_init(&t, c, cluster);
    for (const struct leaf *l = t.leaves; l < t.leaves + t.count; l++) {
        count += may_run(l);
        if (!may_run(l) || l->end.revision < revision || is_abandoned(&t, l))
            continue;
        if (r.writer == 0 || l->end.revision < r.revision)
            r = (struct backup_running){l->end.writer, l->end.revision, .rival_revision = r.revision};
        else if (r.rival_revision == 0 || l->end.revision < r.rival_revision)
            r.rival_revision = l->end.revision;
    }
    tree_deinit(&t);
    r.has_several = count > 1;
    return r;
}

/* The cluster or token that a note connects its cluster with; 0: none. A snapshot file names no source, so the
 * histories that its restore replaced stand for that. */
static uint64_t relative_of(const struct backup_catalog *c, const struct backup_object *n)
{
    const struct backup_object *origin;

    if (n->kind == BACKUP_TOKEN)
        return n->token == backup_token_hash("etcd-cluster") ? 0 : n->token;
    if (n->kind != BACKUP_REPLACES)
        return n->source_cluster;
    origin = n->reason == BACKUP_RESTORED ? backup_descent_origin(c, n->cluster, n->writer) : NULL;
    return origin != NULL && origin->source_cluster == 0 ? n->source_cluster : 0;
}

static void find_family(const struct backup_catalog *c, uint64_t cluster, struct u64_map *family)
{
    u64_map_set(family, cluster, family);
    for (size_t before = 0; before != family->count;) {
        before = family->count;
        for (size_t i = 0; i < c->note_count; i++) {
            const uint64_t own = c->notes[i].cluster, other = relative_of(c, &c->notes[i]);

            if (own != 0 && other != 0 && u64_map_get(family, own) != u64_map_get(family, other))
                u64_map_set(family, u64_map_get(family, own) == NULL ? own : other, family);
        }
    }
}

bool backup_descent_connects(const struct backup_catalog *c, uint64_t cluster, uint64_t other)
{
    struct u64_map family = {0};
    bool connects;

    if (cluster == 0 || other == 0)
        return false;
    find_family(c, cluster, &family);
    connects = u64_map_get(&family, other) != NULL;
    u64_map_deinit(&family);
    return connects;
}

bool backup_descent_is_one_tree(const struct backup_catalog *c)
{
    struct u64_map family = {0};
    struct tree t = {.catalog = c};
    bool one = true;

    find_leaves(&t, 0);
    for (size_t i = 0; one && i < t.count; i++) {
        const struct leaf *l = &t.leaves[i];

        if (l->end.cluster == 0 || (!l->restorable && l->end.revision <= 1))
            continue;
        if (family.count == 0)
            find_family(c, l->end.cluster, &family);
        one = u64_map_get(&family, l->end.cluster) != NULL;
    }
    u64_map_deinit(&family);
    tree_deinit(&t);
    return one;
}

const struct backup_object *backup_descent_origin(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct backup_object *origin;
    struct backup_history h;

    backup_history_find(c, cluster, writer, &h);
    origin = origin_of(c, cluster, &h);
    backup_history_deinit(&h);
    return origin;
}

/* --- recording ---------------------------------------------------------------------------------------------------- */

static void add_note(struct backup_descent_notes *out, const struct leaf *own, struct backup_object note)
{
    note.cluster = own->end.cluster;
    note.writer = own->end.writer;
    out->notes = mem_realloc_array(out->notes, out->count + 1, sizeof *out->notes);
    out->notes[out->count++] = note;
}

static struct backup_object note_of(const struct kv_origin *stored)
{
    return (struct backup_object){.reason = stored->kind == KV_ORIGIN_FORCED ? BACKUP_FORCED : BACKUP_RESTORED,
                                  .source_cluster = stored->cluster,
                                  .source_revision = stored->revision,
                                  .last = stored->index,
                                  .revision = stored->first_revision};
}

/* Then a later start on a copy of that store cannot pass for the restore itself. */
static bool is_recorded(const struct backup_catalog *c, uint64_t cluster, const struct backup_object *origin)
{
    for (size_t i = 0; i < c->note_count; i++) {
        const struct backup_object *n = &c->notes[i];

        if (n->kind == BACKUP_ORIGIN && n->cluster == cluster && n->reason == origin->reason &&
            n->last == origin->last && n->revision == origin->revision)
            return true;
    }
    return false;
}

static uint64_t first_revision_of(const struct backup_catalog *c, const struct leaf *own)
{
    uint64_t revision = own->end.revision;

    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].writer == own->end.writer && holds(own, &c->objects[i]))
            revision = min_u64(revision, c->objects[i].revision);
    return revision;
}

static bool is_one_history(const struct leaf *a, const struct leaf *b)
{
    return a->end.cluster == b->end.cluster &&
           (a->end.contained_in ?: a->end.writer) == (b->end.contained_in ?: b->end.writer);
}

/* An automatic raise does not make a writer's data newer than the revisions that it has skipped. */
static uint64_t revision_beside(const struct backup_start *start, uint64_t own, uint64_t other)
{
    return other < start->raise.to ? min_u64(own, start->raise.from) : own;
}

/* What the other leaves show about a writer that no restore or recovery explains. 0: it continues its parent. */
static struct backup_object observe_origin(const struct tree *t, const struct leaf *own,
                                           const struct backup_start *start)
{
    const bool passed_over = start->passed_over;
    const bool is_root = own->history.count == 1;
    struct backup_object origin = {.revision = first_revision_of(t->catalog, own)};
    uint64_t highest = 0, first, fork;

    for (const struct leaf *l = t->leaves; l < t->leaves + t->count; l++) {
        if (l == own || l->by_note != OPEN || is_empty(l) ||
            (!is_root && !holds_writer(l, own->end.cluster, own->history.writers[1].writer)))
            continue;
        /* A writer on older data is contained too, until its first request. But it has seen the longer log. */
        if (!is_root && is_one_history(own, l) && (own->end.contained_in == 0 || !passed_over))
            continue;
        highest = max_u64(highest, l->end.revision);
        first = revision_beside(start, origin.revision, l->end.revision);
        fork = is_root ? first : branch_of(t->catalog, own, l).fork_revision;
        if (l->end.cluster == own->end.cluster && origin.revision > 1 &&
            l->end.revision > (passed_over ? fork : first)) {
            origin.reason = BACKUP_RESUMED;
            origin.source_revision = fork;
        }
    }
    first = revision_beside(start, origin.revision, highest);
    if (origin.reason == 0 && highest > first)
        origin.reason = is_root ? BACKUP_NEW : BACKUP_RESUMED;
    else if (origin.reason == 0 && is_root)
        origin.reason = highest == 0 ? BACKUP_NEW : revision_was_raised(highest, first) ? BACKUP_RESTORED : BACKUP_GAP;
    return origin;
}

static struct backup_object note_of_end(const struct leaf *l, uint64_t reason)
{
    return (struct backup_object){.kind = BACKUP_REPLACES,
                                  .reason = reason,
                                  .source_cluster = l->end.cluster,
                                  .parent = l->end.writer,
                                  .last = l->end.last,
                                  .unix_ms = l->end.unix_ms};
}

static void record_origin(const struct tree *t, const struct leaf *own, struct backup_object origin,
                          struct backup_descent_notes *out)
{
    const enum closure closure = closure_by((enum backup_reason)origin.reason);

    for (const struct leaf *l = t->leaves; l < t->leaves + t->count; l++)
        if (l != own && closure_by_notes(t->catalog, &l->end, own->end.cluster) < closure)
            add_note(out, own, note_of_end(l, origin.reason));
    origin.kind = BACKUP_ORIGIN;
    origin.parent = own->end.writer;
    add_note(out, own, origin);
}

static void record(const struct tree *t, const struct leaf *own, const struct backup_start *start,
                   struct backup_descent_notes *out)
{
    const struct backup_object *inherited = origin_of(t->catalog, own->end.cluster, &own->history);
    struct backup_object origin = note_of(&start->origin);

    if (start->origin.kind == KV_ORIGIN_NONE || is_recorded(t->catalog, own->end.cluster, &origin)) {
        if (inherited != NULL && inherited->writer == own->end.writer)
            return;
        origin = observe_origin(t, own, start);
    }
    if (origin.reason != 0)
        record_origin(t, own, origin, out);
    else if (inherited != NULL) /* each writer repeats it, because retention removes the link to the first one */
        add_note(out, own, *inherited);
}

void backup_descent_record(const struct backup_catalog *c, uint64_t cluster, uint64_t writer,
                           const struct backup_start *start, struct backup_descent_notes *out)
{
    const struct leaf *own;
    struct tree t;

    *out = (struct backup_descent_notes){0};
    tree_init(&t, c, 0);
    own = find_leaf(&t, cluster, writer);
    if (own != NULL && !own->vanished)
        record(&t, own, start, out);
    tree_deinit(&t);
}

static bool comes_from(const struct backup_object *origin, uint64_t cluster)
{
    return origin != NULL && (origin->reason == BACKUP_RESUMED ? origin->cluster : origin->source_cluster) == cluster;
}

/* Retention removes the links to a common writer, but not the origins. A cluster that was created again with the same
 * ID is no relative. A managed one is never created again. */
static bool share_ancestor(const struct backup_catalog *c, const struct leaf *a, const struct leaf *b)
{
    const struct backup_object *of_a = origin_of(c, a->end.cluster, &a->history);
    const struct backup_object *of_b = origin_of(c, b->end.cluster, &b->history);

    if (comes_from(of_a, b->end.cluster) || comes_from(of_b, a->end.cluster))
        return true;
    if (a->end.cluster != b->end.cluster)
        return of_a != NULL && of_a->source_cluster != 0 && comes_from(of_b, of_a->source_cluster);
    return is_readers_cluster(c, a->end.cluster) || (of_a != NULL && of_b != NULL && of_a->parent == of_b->parent) ||
           holds_writer(a, b->end.cluster, b->history.writers[b->history.count - 1].writer);
}

struct backup_other_leaf backup_descent_rival(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    struct backup_other_leaf rival = {0};
    const struct leaf *own;
    struct tree t;

    tree_init(&t, c, 0);
    own = find_leaf(&t, cluster, writer);
    for (const struct leaf *l = t.leaves; own != NULL && l < t.leaves + t.count; l++)
        if (l->closure == OPEN && l->restorable && !is_one_history(own, l) && share_ancestor(c, own, l) &&
            l->end.unix_ms >= rival.unix_ms)
            rival = (struct backup_other_leaf){l->end.writer, l->end.unix_ms,
                                               l->end.unix_ms > branch_of(c, own, l).first_unix_ms};
    tree_deinit(&t);
    return rival;
}

bool backup_descent_was_replaced(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct leaf *l;
    struct tree t;
    bool was;

    tree_init(&t, c, 0);
    l = find_leaf(&t, cluster, writer);
    was = l != NULL && l->by_note == CLOSED;
    tree_deinit(&t);
    return was;
}

void backup_descent_outlive(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, uint64_t before_unix_ms,
                            struct backup_descent_notes *out)
{
    const struct leaf *own;
    struct tree t;

    *out = (struct backup_descent_notes){0};
    tree_init(&t, c, 0);
    own = find_leaf(&t, cluster, writer);
    for (size_t i = 0; own != NULL && own->restorable && !is_empty(own) && i < t.count; i++) {
        const struct leaf *l = &t.leaves[i];

        if (!l->vanished && l->by_note != CLOSED && l->end.unix_ms < before_unix_ms && !is_one_history(own, l) &&
            !is_outlived(c, &l->end, cluster) && share_ancestor(c, own, l))
            add_note(out, own, note_of_end(l, BACKUP_OUTLIVED));
    }
    tree_deinit(&t);
}
