#include "server/backup/catalog.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/history_id.h"
#include "base/mem.h"
#include "server/backup/fork.h"
#include "server/backup/log.h"
#include "server/backup/notes.h"

#define AT(field) offsetof(struct backup_object, field)
enum { FIELDS_MAX = 6, NUMBER_DIGITS = 16, HASH_DIGITS = 64, MERGED_PARTS_MAX = 4096 };

static const struct {
    const char *prefix;
    size_t fields[FIELDS_MAX], count;
} forms[] = {
    [BACKUP_LOG] = {"log-", {AT(first), AT(last), AT(revision), AT(unix_ms), AT(anchor), AT(anchor_hash)}, 6},
    [BACKUP_COPY] = {"copy-", {AT(last), AT(revision), AT(unix_ms)}, 3},
    [BACKUP_AFTER] = {"after-", {AT(parent), AT(last)}, 2},
    [BACKUP_SOURCE] = {"source-", {AT(member)}, 1},
    [BACKUP_ALARM] = {"alarm-", {AT(member), AT(last)}, 2},
    [BACKUP_VERIFIED] = {"verified-", {AT(last)}, 1},
    [BACKUP_DOUBT] = {"doubt-", {AT(last)}, 1},
    [BACKUP_TOKEN] = {"token-", {AT(token)}, 1},
    [BACKUP_MEMBERS] = {"members-", {AT(last)}, 1},
    [BACKUP_ORIGIN] = {"origin-",
                       {AT(reason), AT(parent), AT(revision), AT(source_cluster), AT(last), AT(source_revision)},
                       6},
    [BACKUP_REPLACES] = {"replaces-", {AT(reason), AT(source_cluster), AT(parent), AT(last), AT(unix_ms)}, 5},
    [BACKUP_EXPIRED] = {"expired-", {AT(last)}, 1},
};

static uint64_t *field(struct backup_object *o, size_t at)
{
    return (uint64_t *)(void *)((char *)o + at);
}

void backup_object_name(const struct backup_object *o, char out[BACKUP_NAME_MAX + 1])
{
    struct backup_object copy = *o;
    int len = snprintf(out, BACKUP_NAME_MAX + 1, "%016" PRIx64 "/%016" PRIx64 "/%s", o->cluster, o->writer,
                       forms[o->kind].prefix);

    for (size_t i = 0; i < forms[o->kind].count; i++)
        len += snprintf(out + len, BACKUP_NAME_MAX + 1 - (size_t)len, "%s%016" PRIx64, i == 0 ? "" : "-",
                        *field(&copy, forms[o->kind].fields[i]));
}

void backup_time_text(uint64_t unix_ms, char out[32])
{
    const time_t t = (time_t)(unix_ms / 1000);
    struct tm tm;

    strftime(out, 32, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&t, &tm));
}

void backup_file_name(uint64_t cluster, const uint8_t sha256[32], char out[BACKUP_NAME_MAX + 1])
{
    int len = snprintf(out, BACKUP_NAME_MAX + 1, "%016" PRIx64 "/files/", cluster);

    for (size_t i = 0; i < 32; i++)
        len += snprintf(out + len, BACKUP_NAME_MAX + 1 - (size_t)len, "%02x", sha256[i]);
}

/* --- reading names ----------------------------------------------------------------------------------------- */

static bool take_digits(const char **at, size_t digits, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < digits; i++, (*at)++) {
        const char *digit = **at == '\0' ? NULL : strchr("0123456789abcdef", **at);
        if (digit == NULL)
            return false;
        *out = *out << 4 | (uint64_t)(digit - "0123456789abcdef");
    }
    return true;
}

static bool take_text(const char **at, const char *text)
{
    size_t len = strlen(text);
    bool there = strncmp(*at, text, len) == 0;

    *at += there ? len : 0;
    return there;
}

static bool take_fields(const char *at, struct backup_object *o)
{
    for (size_t i = 0; i < forms[o->kind].count; i++)
        if ((i > 0 && !take_text(&at, "-")) || !take_digits(&at, NUMBER_DIGITS, field(o, forms[o->kind].fields[i])))
            return false;
    return *at == '\0';
}

static bool parse_object(const char *at, struct backup_object *o)
{
    if (!take_digits(&at, NUMBER_DIGITS, &o->writer) || !take_text(&at, "/"))
        return false;
    for (size_t kind = 0; kind < ARRAY_LEN(forms); kind++)
        if (take_text(&at, forms[kind].prefix)) {
            o->kind = (enum backup_kind)kind;
            return take_fields(at, o);
        }
    return false;
}

static bool parse_file(const char *at, uint8_t sha256[32])
{
    for (size_t i = 0; i < HASH_DIGITS / 2; i++) {
        uint64_t byte;
        if (!take_digits(&at, 2, &byte))
            return false;
        sha256[i] = (uint8_t)byte;
    }
    return *at == '\0';
}

struct reading {
    const struct backup_target *target;
    struct backup_catalog *catalog;
};

static void append(struct backup_object **all, size_t *count, size_t *cap, const struct backup_object *o)
{
    if (*count == *cap) {
        *cap = *cap == 0 ? 64 : 2 * *cap;
        *all = mem_realloc_array(*all, *cap, sizeof **all);
    }
    (*all)[(*count)++] = *o;
}

static void add_name(void *ctx, const char *name)
{
    const struct reading *r = ctx;
    struct backup_catalog *c = r->catalog;
    struct backup_object o = {.bytes = r->target->listed_bytes, .put_unix_ms = r->target->listed_unix_ms};
    struct backup_file f = {.bytes = r->target->listed_bytes, .put_unix_ms = r->target->listed_unix_ms};

    if (!take_digits(&name, NUMBER_DIGITS, &o.cluster) || !take_text(&name, "/"))
        return;
    f.cluster = o.cluster;
    if (take_text(&name, "files/")) {
        if (!parse_file(name, f.sha256))
            return;
        if (c->file_count == c->file_cap) {
            c->file_cap = c->file_cap == 0 ? 64 : 2 * c->file_cap;
            c->files = mem_realloc_array(c->files, c->file_cap, sizeof *c->files);
        }
        c->files[c->file_count++] = f;
    } else if (parse_object(name, &o)) {
        if (o.kind > BACKUP_AFTER || (o.kind == BACKUP_LOG && o.bytes < backup_log_bytes_min(o.first, o.last)))
            append(&c->notes, &c->note_count, &c->note_cap, &o);
        else
            append(&c->objects, &c->count, &c->cap, &o);
    }
}

static int order(uint64_t a, uint64_t b)
{
    return (a > b) - (a < b);
}

static int by_place(const void *left, const void *right)
{
    const struct backup_object *a = left, *b = right;
    int c = order(a->cluster, b->cluster);

    c = c != 0 ? c : order(a->writer, b->writer);
    c = c != 0 ? c : order(a->kind, b->kind);
    c = c != 0 ? c : order(a->last, b->last);
    c = c != 0 ? c : order(a->first, b->first);
    return c != 0 ? c : order(a->unix_ms, b->unix_ms);
}

static int by_hash(const void *left, const void *right)
{
    const struct backup_file *a = left, *b = right;
    int c = order(a->cluster, b->cluster);

    return c != 0 ? c : memcmp(a->sha256, b->sha256, sizeof a->sha256);
}

/* The first object that does not sort before `key`. */
static struct backup_object *lower_bound(const struct backup_catalog *c, const struct backup_object *key)
{
    size_t low = 0, high = c->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (by_place(&c->objects[middle], key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? c->objects : &c->objects[low]; /* an empty catalog has no array */
}

/* No kind of object sorts behind `after`. */
static struct backup_object *end_of_writer(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    return lower_bound(c, &(struct backup_object){.cluster = cluster, .writer = writer, .kind = BACKUP_AFTER + 1});
}

struct backup_span backup_catalog_cluster(const struct backup_catalog *c, uint64_t cluster)
{
    return (struct backup_span){lower_bound(c, &(struct backup_object){.cluster = cluster}),
                                end_of_writer(c, cluster, UINT64_MAX)};
}

struct backup_span backup_catalog_writer(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    return (struct backup_span){lower_bound(c, &(struct backup_object){.cluster = cluster, .writer = writer}),
                                end_of_writer(c, cluster, writer)};
}

struct backup_span backup_catalog_logs(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, uint64_t last)
{
    return (struct backup_span){
        lower_bound(c, &(struct backup_object){.cluster = cluster, .writer = writer, .kind = BACKUP_LOG, .last = last}),
        lower_bound(c, &(struct backup_object){.cluster = cluster, .writer = writer, .kind = BACKUP_COPY})};
}

const struct backup_object *backup_catalog_link(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct backup_object *o =
        lower_bound(c, &(struct backup_object){.cluster = cluster, .writer = writer, .kind = BACKUP_AFTER});

    return c->count > 0 && o < c->objects + c->count && o->cluster == cluster && o->writer == writer ? o : NULL;
}

const struct backup_object *backup_catalog_find(const struct backup_catalog *c, const struct backup_object *o)
{
    return c->count == 0 ? NULL : bsearch(o, c->objects, c->count, sizeof *o, by_place);
}

/* Whether the object links its parent to a descendant with a log or a copy. `after` sorts behind all else of its
 * writer. */
static bool continues(const struct backup_catalog *c, const struct backup_object *o)
{
    return o->kind == BACKUP_AFTER &&
           ((o > c->objects && o[-1].writer == o->writer) || (o->writer > o->parent && o->is_continued));
}

/* From the end, because a descendant has a higher ID. */
static void mark_continued(struct backup_catalog *c)
{
    for (size_t i = 0; i < c->count; i++)
        c->objects[i].is_continued = false;
    for (size_t i = c->count; i-- > 0;) {
        struct backup_span parent;

        if (!continues(c, &c->objects[i]))
            continue;
        parent = backup_catalog_writer(c, c->objects[i].cluster, c->objects[i].parent);
        for (struct backup_object *o = parent.first; o < parent.end && !o->is_continued; o++)
            o->is_continued = true;
    }
}

/* A log without entries has only marks, of its entry `last`. Those may also precede or follow the other log. */
static bool covers(const struct backup_object *o, const struct backup_object *part)
{
    if (o->kind != BACKUP_LOG || part->kind != BACKUP_LOG || o->cluster != part->cluster || o->writer != part->writer)
        return false;
    return part->first <= part->last ? o->first <= part->first && part->last <= o->last
                                     : o->first <= part->last && part->last < o->last;
}

bool backup_name_filter_keeps(struct backup_name_filter *f, const char *name, uint64_t bytes)
{
    struct backup_object o = {0};

    f->names++;
    if (!take_digits(&name, NUMBER_DIGITS, &o.cluster) || !take_text(&name, "/") || !parse_object(name, &o))
        return true;
    if (covers(&f->log, &o) && !covers(&o, &f->log))
        return ++f->parts <= MERGED_PARTS_MAX;
    if (bytes >= backup_log_bytes_min(o.first, o.last))
        f->log = o;
    return true;
}

static void set_merged_apart(struct backup_catalog *c)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->count; i++) {
        const struct backup_object o = c->objects[i];

        while (kept > 0 && covers(&o, &c->objects[kept - 1]))
            append(&c->merged, &c->merged_count, &c->merged_cap, &c->objects[--kept]);
        if (kept > 0 && covers(&c->objects[kept - 1], &o))
            append(&c->merged, &c->merged_count, &c->merged_cap, &o);
        else
            c->objects[kept++] = o;
    }
    c->count = kept;
}

/* Frees the catalog on an error. */
static err_t add_names(struct backup_target *t, const char *prefix, struct backup_catalog *c)
{
    err_t err;

    t->listed_bytes = BACKUP_BYTES_UNKNOWN;
    err = t->ops->list(t, prefix, add_name, &(struct reading){t, c});
    if (err != OK)
        backup_catalog_deinit(c);
    return err;
}

static struct backup_catalog arrange(struct backup_target *t, struct backup_catalog c)
{
    if (c.count > 0)
        qsort(c.objects, c.count, sizeof *c.objects, by_place);
    if (c.file_count > 0)
        qsort(c.files, c.file_count, sizeof *c.files, by_hash);
    set_merged_apart(&c);
    mark_continued(&c);
    backup_forks_mark(t, &c);
    backup_notes_apply(&c);
    return c;
}

err_t backup_catalog_read_clusters(struct backup_target *t, const uint64_t *clusters, size_t count,
                                   struct backup_catalog *out)
{
    struct backup_catalog c = {0};
    err_t err = OK;

    for (size_t i = 0; err == OK && i < count; i++) {
        char prefix[NUMBER_DIGITS + 2] = "";

        if (clusters[i] != 0)
            snprintf(prefix, sizeof prefix, "%016" PRIx64 "/", clusters[i]);
        err = add_names(t, prefix, &c);
    }
    if (err == OK)
        *out = arrange(t, c);
    return err;
}

err_t backup_catalog_read(struct backup_target *t, uint64_t cluster, struct backup_catalog *out)
{
    return backup_catalog_read_clusters(t, &cluster, 1, out);
}

err_t backup_catalog_read_writer(struct backup_target *t, uint64_t cluster, uint64_t writer, struct backup_catalog *out)
{
    char prefix[2 * NUMBER_DIGITS + 3];
    struct backup_catalog c = {0};
    err_t err;

    snprintf(prefix, sizeof prefix, "%016" PRIx64 "/%016" PRIx64 "/", cluster, writer);
    err = add_names(t, prefix, &c);
    if (err == OK)
        *out = arrange(t, c);
    return err;
}

void backup_catalog_add_note(struct backup_catalog *c, const struct backup_object *note)
{
    append(&c->notes, &c->note_count, &c->note_cap, note);
}

bool backup_catalog_is_tip(const struct backup_catalog *c, const struct backup_object *o)
{
    return o->kind == BACKUP_LOG && (o + 1 == c->objects + c->count || o[1].kind != BACKUP_LOG ||
                                     o[1].writer != o->writer || o[1].cluster != o->cluster);
}

void backup_catalog_deinit(struct backup_catalog *c)
{
    mem_free(c->objects);
    mem_free(c->notes);
    mem_free(c->merged);
    mem_free(c->files);
    *c = (struct backup_catalog){0};
}

void backup_catalog_drop(struct backup_catalog *c, const struct backup_object *o)
{
    const size_t at = (size_t)(o - c->objects);

    memmove(&c->objects[at], o + 1, (--c->count - at) * sizeof *o);
    mark_continued(c);
}

void backup_catalog_drop_all(struct backup_catalog *c, const bool *dropped)
{
    size_t kept = 0;

    for (size_t i = 0; i < c->count; i++)
        if (!dropped[i])
            c->objects[kept++] = c->objects[i];
    c->count = kept;
    mark_continued(c);
}

bool backup_catalog_has_copy(const struct backup_catalog *c)
{
    for (size_t i = 0; i < c->count; i++)
        if (c->objects[i].kind == BACKUP_COPY)
            return true;
    return false;
}

const struct backup_file *backup_catalog_file(const struct backup_catalog *c, uint64_t cluster,
                                              const uint8_t sha256[32], uint64_t bytes)
{
    struct backup_file want = {.cluster = cluster};
    const struct backup_file *found;

    memcpy(want.sha256, sha256, sizeof want.sha256);
    found = c->file_count == 0 ? NULL : bsearch(&want, c->files, c->file_count, sizeof want, by_hash);
    return found != NULL && (found->bytes == bytes || found->bytes == BACKUP_BYTES_UNKNOWN) ? found : NULL;
}

uint64_t backup_catalog_highest_revision(const struct backup_catalog *c)
{
    uint64_t highest = 0;

    for (size_t i = 0; i < c->count; i++)
        highest = c->objects[i].revision > highest ? c->objects[i].revision : highest;
    for (size_t i = 0; i < c->note_count; i++)
        highest = c->notes[i].revision > highest ? c->notes[i].revision : highest;
    return highest;
}

/* --- histories --------------------------------------------------------------------------------------------- */

/* When a writer began. Its ID says so, unless its clock or its parent's was ahead then: the earliest time of its objects
 * bounds that. */
static uint64_t start_ms_of(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct backup_span own = backup_catalog_writer(c, cluster, writer);
    uint64_t start_ms = history_id_start_ms(writer);

    BACKUP_SPAN_EACH(o, own)
        if (o->kind != BACKUP_AFTER && o->unix_ms < start_ms)
            start_ms = o->unix_ms;
    return start_ms;
}

/* Whether a branch that is no part of this history continued the writer before that time. */
static bool went_elsewhere(const struct backup_history *h, const struct backup_catalog *c, uint64_t cluster,
                           uint64_t writer, uint64_t before_ms)
{
    for (size_t i = 1; i < c->count; i++) {
        const struct backup_object *o = &c->objects[i];

        if (o->cluster == cluster && o->parent == writer && continues(c, o) &&
            o->contained_in != h->writers[0].writer && start_ms_of(c, cluster, o->writer) < before_ms)
            return true;
    }
    return false;
}

bool backup_history_ends(const struct backup_catalog *c, const struct backup_object *o)
{
    assert(c->objects <= o && o < c->objects + c->count);
    return o->kind != BACKUP_AFTER && (o->is_forked || !o->is_continued);
}

uint64_t backup_history_main(const struct backup_catalog *c, uint64_t cluster, uint64_t writer)
{
    const struct backup_span own = backup_catalog_writer(c, cluster, writer);

    return own.first != own.end && own.first->contained_in != 0 ? own.first->contained_in : writer;
}

void backup_history_find(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, struct backup_history *out)
{
    const struct backup_object *after;
    struct backup_reach next = {writer, UINT64_MAX};
    struct buf writers = {0};

    do {
        buf_append(&writers, &next, sizeof next);
        after = backup_catalog_link(c, cluster, next.writer);
        if (after != NULL)
            next = (struct backup_reach){after->parent, after->last < next.last ? after->last : next.last};
        /* A parent has a lower ID. Anything else is corruption, and could make a cycle. */
    } while (after != NULL && after->parent < after->writer);
    *out = (struct backup_history){(void *)writers.data, writers.len / sizeof next};
}

void backup_history_deinit(struct backup_history *h)
{
    mem_free(h->writers);
    *h = (struct backup_history){0};
}

static bool has_log_since(const struct backup_catalog *c, uint64_t cluster, uint64_t writer, uint64_t unix_ms)
{
    const struct backup_span logs = backup_catalog_logs(c, cluster, writer, 0);

    BACKUP_SPAN_EACH(o, logs)
        if (o->unix_ms >= unix_ms)
            return true;
    return false;
}

bool backup_history_skips(const struct backup_history *h, const struct backup_catalog *c, uint64_t cluster,
                          uint64_t unix_ms)
{
    for (size_t i = 0; i + 1 < h->count; i++) {
        const uint64_t child_ms = start_ms_of(c, cluster, h->writers[i].writer), parent = h->writers[i + 1].writer;

        if (unix_ms >= child_ms || has_log_since(c, cluster, parent, unix_ms))
            continue;
        if (unix_ms >= start_ms_of(c, cluster, parent) && went_elsewhere(h, c, cluster, parent, child_ms))
            return true;
    }
    return false;
}

static int by_falling_writer(const void *wanted, const void *reach)
{
    return order(((const struct backup_reach *)reach)->writer, *(const uint64_t *)wanted);
}

uint64_t backup_history_reach(const struct backup_history *h, const struct backup_object *o)
{
    const struct backup_reach *found =
        h->count == 0 ? NULL : bsearch(&o->writer, h->writers, h->count, sizeof *found, by_falling_writer);

    return found == NULL ? 0 : found->last;
}

struct backup_object *backup_history_copy(const struct backup_history *h, const struct backup_catalog *c,
                                          uint64_t cluster)
{
    struct backup_object *newest = NULL;

    for (size_t i = 0; i < c->count; i++) {
        struct backup_object *o = &c->objects[i];
        if (o->kind == BACKUP_COPY && o->cluster == cluster && o->last <= backup_history_reach(h, o) &&
            (newest == NULL || o->last >= newest->last))
            newest = o;
    }
    return newest;
}
