#include "cmd/orlopctl/objects/compare.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/encoding/quote.h"
#include "base/encoding/text.h"
#include "base/fnv.h"
#include "base/min.h"
#include "cmd/orlopctl/objects/edits.h"

enum { LINES_MAX = 1 << 17 }; /* a text with more lines is compared as a whole */

struct comparison {
    struct arena arena;
    struct buf path;
    compare_fn *found;
    void *ctx;
    size_t count;
};

struct item {
    const struct tree *tree;
    size_t position;
    struct bytes name; /* for matching by name */
    const struct item *match;
    uint64_t hash;     /* for matching by subsequence */
    struct bytes json; /* for matching by likeness */
};

struct items {
    struct item *at;
    size_t count;
};

static void compare(struct comparison *c, const struct tree *a, const struct tree *b);

static void report(struct comparison *c, const struct tree *a, const struct tree *b)
{
    c->count++;
    if (c->found != NULL)
        c->found(c->ctx, buf_bytes(&c->path), a, b);
}

static struct items items_of(struct comparison *c, const struct tree *parent)
{
    struct items items = {arena_alloc(&c->arena, (1 + (parent == NULL ? 0 : tree_count(parent))) * sizeof *items.at),
                          0};

    for (const struct tree *t = parent == NULL ? NULL : parent->first; t != NULL; t = t->next, items.count++)
        items.at[items.count] = (struct item){.tree = t, .position = items.count, .name = t->name};
    return items;
}

/* --- matching by name ------------------------------------------------------------------------- */

static int order_by_position(const void *left, const void *right)
{
    const struct item *a = left, *b = right;

    return (a->position > b->position) - (a->position < b->position);
}

static int order_by_name(const void *left, const void *right)
{
    const int order = bytes_cmp(((const struct item *)left)->name, ((const struct item *)right)->name);

    return order != 0 ? order : order_by_position(left, right);
}

static bool is_word(struct bytes name, const char *also)
{
    for (size_t i = 0; i < name.len; i++) {
        if (name.data[i] == 0 || name.data[i] > 127 || (!isalnum(name.data[i]) && strchr(also, name.data[i]) == NULL))
            return false;
    }
    return name.len > 0;
}

static void append_name(struct buf *path, struct bytes name, bool is_member)
{
    if (is_member && is_word(name, "_-")) {
        buf_append_str(path, path->len > 0 ? "." : "");
        buf_append_bytes(path, name);
        return;
    }
    buf_append_byte(path, '[');
    if (!is_member && is_word(name, "_-./:"))
        buf_append_bytes(path, name);
    else
        quote_append(path, name);
    buf_append_byte(path, ']');
}

static void compare_named(struct comparison *c, const struct item *a, const struct item *b, bool are_members)
{
    const size_t path_len = c->path.len;

    append_name(&c->path, (a ?: b)->name, are_members);
    compare(c, a == NULL ? NULL : a->tree, b == NULL ? NULL : b->tree);
    c->path.len = path_len;
}

/* The order of the next items of two sorted sides. A side that has none left comes last. */
static int order_of_next(struct items a, size_t i, struct items b, size_t k)
{
    return i == a.count ? 1 : k == b.count ? -1 : bytes_cmp(a.at[i].name, b.at[k].name);
}

static void compare_members(struct comparison *c, struct items a, struct items b)
{
    qsort(a.at, a.count, sizeof *a.at, order_by_name);
    qsort(b.at, b.count, sizeof *b.at, order_by_name);
    for (size_t i = 0, k = 0; i < a.count || k < b.count;) {
        const int order = order_of_next(a, i, b, k);

        compare_named(c, order <= 0 ? &a.at[i] : NULL, order >= 0 ? &b.at[k] : NULL, true);
        i += order <= 0;
        k += order >= 0;
    }
}

/* Names each element by its member `key`, and leaves their order. False: an element lacks it, or two share a name. */
static bool name_by(struct items items, const char *key)
{
    bool are_distinct = true;

    for (size_t i = 0; i < items.count; i++) {
        const struct tree *member = tree_get(items.at[i].tree, key);

        if (member == NULL || (member->kind != TREE_STRING && member->kind != TREE_LITERAL))
            return false;
        items.at[i].name = member->text;
    }
    qsort(items.at, items.count, sizeof *items.at, order_by_name);
    for (size_t i = 1; i < items.count; i++)
        are_distinct &= !bytes_eq(items.at[i - 1].name, items.at[i].name);
    qsort(items.at, items.count, sizeof *items.at, order_by_position);
    return are_distinct;
}

static struct items sorted_by_name(struct comparison *c, struct items items)
{
    const size_t bytes = items.count * sizeof *items.at;

    items.at = memcpy(arena_alloc(&c->arena, bytes + 1), items.at, bytes);
    qsort(items.at, items.count, sizeof *items.at, order_by_name);
    return items;
}

static void match_by_name(struct comparison *c, struct items a, struct items b)
{
    const struct items x = sorted_by_name(c, a), y = sorted_by_name(c, b);

    for (size_t i = 0, k = 0; i < x.count && k < y.count;) {
        const int order = order_of_next(x, i, y, k);

        if (order == 0) {
            a.at[x.at[i].position].match = &b.at[y.at[k].position];
            b.at[y.at[k].position].match = &a.at[x.at[i].position];
        }
        i += order <= 0;
        k += order >= 0;
    }
}

static struct bytes json_of(struct comparison *c, const struct tree *t)
{
    struct buf json = {0};
    struct bytes text;

    tree_write(&json, t);
    text = arena_copy(&c->arena, buf_bytes(&json));
    buf_deinit(&json);
    return text;
}

/* One leaf, such as ["a","b"]. */
static const struct tree *names_of(struct comparison *c, struct items items)
{
    struct tree names = {.kind = TREE_ARRAY};

    for (size_t i = 0; i < items.count; i++)
        tree_add(&names, (struct bytes){0}, tree_new(&c->arena, TREE_STRING, items.at[i].name));
    return tree_new(&c->arena, TREE_LITERAL, json_of(c, &names));
}

/* The order has a meaning in some lists, such as initContainers and env. It is reported unless the elements that remain
 * keep theirs, and the new ones follow them. */
static void compare_named_elements(struct comparison *c, struct items a, struct items b)
{
    const size_t path_len = c->path.len;
    size_t remaining = 0;
    bool is_in_order = true;

    match_by_name(c, a, b);
    for (size_t i = 0; i < a.count; i++) {
        compare_named(c, &a.at[i], a.at[i].match, false);
        if (a.at[i].match != NULL)
            is_in_order &= a.at[i].match->position == remaining++;
    }
    for (size_t k = 0; k < b.count; k++) {
        if (b.at[k].match == NULL)
            compare_named(c, NULL, &b.at[k], false);
    }
    if (is_in_order)
        return;
    buf_append_str(&c->path, " (order)");
    report(c, names_of(c, a), names_of(c, b));
    c->path.len = path_len;
}

/* --- matching by subsequence ------------------------------------------------------------------ */

/* Only guides the matching. Matched items are still compared, so a collision hides nothing. */
static uint64_t hash_of(const struct tree *t)
{
    uint64_t hash = fnv_hash(t->text) + t->kind;

    for (const struct tree *child = t->first; child != NULL; child = child->next)
        hash = hash * (t->kind == TREE_ARRAY ? 31 : 1) +
               (hash_of(child) ^ fnv_hash(child->name)) * (fnv_hash(child->name) | 1);
    return hash;
}

/* The position shown is the one in `b`, unless the item was removed. */
static void compare_items(struct comparison *c, const struct item *a, const struct item *b, bool are_lines)
{
    const size_t path_len = c->path.len, position = (b != NULL ? b : a)->position;

    if (are_lines)
        buf_printf(&c->path, "%sline %zu", path_len > 0 ? " " : "", position + 1);
    else
        buf_printf(&c->path, "[%zu]", position);
    compare(c, a == NULL ? NULL : a->tree, b == NULL ? NULL : b->tree);
    c->path.len = path_len;
}

static struct items slice(struct items items, size_t from, size_t to)
{
    return (struct items){items.at + from, to - from};
}

static void compare_by_position(struct comparison *c, struct items a, struct items b, bool are_lines)
{
    for (size_t i = 0; i < a.count || i < b.count; i++)
        compare_items(c, i < a.count ? &a.at[i] : NULL, i < b.count ? &b.at[i] : NULL, are_lines);
}

/* The bytes that are the same at the beginning and at the end. */
static size_t likeness(struct bytes a, struct bytes b)
{
    const size_t len = min_size(a.len, b.len);
    size_t head = 0, tail = 0;

    while (head < len && a.data[head] == b.data[head])
        head++;
    while (head + tail < len && a.data[a.len - 1 - tail] == b.data[b.len - 1 - tail])
        tail++;
    return head + tail;
}

/* The index of the first candidate that is most like `item`. */
static size_t most_alike(const struct item *item, struct items candidates)
{
    size_t best = 0, best_likeness = 0;

    for (size_t i = 0; i < candidates.count; i++) {
        const size_t found = likeness(item->json, candidates.at[i].json);

        if (found > best_likeness) {
            best = i;
            best_likeness = found;
        }
    }
    return best;
}

/* `b` replaces `a`. Of the longer run, the items that are least like those of the other count as removed or added. */
static void compare_runs(struct comparison *c, struct items a, struct items b, bool are_lines)
{
    struct items *const longer = a.count > b.count ? &a : &b, *const shorter = longer == &a ? &b : &a;

    if (shorter->count > 0 && shorter->count < longer->count) {
        for (size_t i = 0; i < a.count; i++)
            a.at[i].json = json_of(c, a.at[i].tree);
        for (size_t i = 0; i < b.count; i++)
            b.at[i].json = json_of(c, b.at[i].tree);
    }
    while (shorter->count > 0 && shorter->count < longer->count) {
        const size_t passed = most_alike(shorter->at, slice(*longer, 0, longer->count - shorter->count + 1));

        compare_by_position(c, slice(a, 0, longer == &a ? passed : 0), slice(b, 0, longer == &b ? passed : 0),
                            are_lines);
        *longer = slice(*longer, passed, longer->count);
        compare_items(c, a.at, b.at, are_lines);
        a = slice(a, 1, a.count);
        b = slice(b, 1, b.count);
    }
    compare_by_position(c, a, b, are_lines);
}

static bool have_equal_hashes(const void *ctx, size_t a_index, size_t b_index)
{
    const struct items *sides = ctx;

    return sides[0].at[a_index].hash == sides[1].at[b_index].hash;
}

/* Such as "lines 3 to 4000". */
static const struct tree *span_of(struct comparison *c, size_t from, size_t to, bool are_lines)
{
    const char *text = are_lines ? text_printf(&c->arena, "lines %zu to %zu", from + 1, to)
                                 : text_printf(&c->arena, "elements %zu to %zu", from, to - 1);

    return tree_new(&c->arena, TREE_STRING, bytes_str(text));
}

/* Pairing the items by position would show unchanged ones as changed. */
static void report_too_many(struct comparison *c, struct edit e, bool are_lines)
{
    const size_t path_len = c->path.len;

    buf_printf(&c->path, "%s(" EDITS_TOO_MANY ")", path_len > 0 ? " " : "");
    report(c, span_of(c, e.a_from, e.a_to, are_lines), span_of(c, e.b_from, e.b_to, are_lines));
    c->path.len = path_len;
}

static void compare_sequences(struct comparison *c, struct items a, struct items b, bool are_lines)
{
    const struct items sides[] = {a, b};
    struct edit done = {0};
    struct edits edits;

    for (size_t i = 0; i < a.count; i++)
        a.at[i].hash = hash_of(a.at[i].tree);
    for (size_t i = 0; i < b.count; i++)
        b.at[i].hash = hash_of(b.at[i].tree);
    edits = edits_find(&c->arena, &(struct sequences){a.count, b.count, have_equal_hashes, sides});
    for (size_t i = 0; i < edits.count; done = edits.at[i++]) {
        const struct edit e = edits.at[i];

        compare_by_position(c, slice(a, done.a_to, e.a_from), slice(b, done.b_to, e.b_from), are_lines);
        if (edits.are_too_many)
            report_too_many(c, e, are_lines);
        else
            compare_runs(c, slice(a, e.a_from, e.a_to), slice(b, e.b_from, e.b_to), are_lines);
    }
    compare_by_position(c, slice(a, done.a_to, a.count), slice(b, done.b_to, b.count), are_lines);
}

/* --- values ----------------------------------------------------------------------------------- */

static void compare_arrays(struct comparison *c, struct items a, struct items b, const char *merge_key)
{
    const char *const keys[] = {merge_key, "name", "type"};

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (keys[i] != NULL && name_by(a, keys[i]) && name_by(b, keys[i])) {
            compare_named_elements(c, a, b);
            return;
        }
    }
    compare_sequences(c, a, b, false);
}

static size_t count_lines(struct bytes text)
{
    size_t count = 1;

    for (size_t i = 0; i < text.len; i++)
        count += text.data[i] == '\n';
    return count;
}

static struct items lines_of(struct comparison *c, struct bytes text)
{
    struct tree lines = {0};

    for (size_t begin = 0, end = 0; end <= text.len; end++) {
        if (end == text.len || text.data[end] == '\n') {
            tree_add(&lines, (struct bytes){0},
                     tree_new(&c->arena, TREE_STRING, bytes_of(text.data + begin, end - begin)));
            begin = end + 1;
        }
    }
    return items_of(c, &lines);
}

bool compare_has_lines(const struct tree *t)
{
    const size_t count = t != NULL && t->kind == TREE_STRING ? count_lines(t->text) : 0;

    return count > 1 && count <= LINES_MAX;
}

static void compare_inside(struct comparison *c, const struct tree *a, const struct tree *b)
{
    const struct tree *either = a ?: b;

    if (either->kind == TREE_OBJECT)
        compare_members(c, items_of(c, a), items_of(c, b));
    else if (either->kind == TREE_ARRAY)
        compare_arrays(c, items_of(c, a), items_of(c, b), either->merge_key);
    else
        compare_sequences(c, lines_of(c, a->text), lines_of(c, b->text), true);
}

static void compare(struct comparison *c, const struct tree *a, const struct tree *b)
{
    const bool are_of_a_kind = a != NULL && b != NULL && a->kind == b->kind;

    if (are_of_a_kind && a->first != NULL && b->first != NULL)
        compare_inside(c, a, b);
    else if (are_of_a_kind ? a->first != b->first || !bytes_eq(a->text, b->text) : a != b)
        report(c, a, b);
}

void compare_parts(struct bytes path, const struct tree *before, const struct tree *after, compare_fn *found, void *ctx)
{
    struct comparison c = {.found = found, .ctx = ctx};

    buf_append_bytes(&c.path, path);
    compare_inside(&c, before, after);
    arena_deinit(&c.arena);
    buf_deinit(&c.path);
}

size_t compare_trees(const struct tree *before, const struct tree *after, compare_fn *found, void *ctx)
{
    struct comparison c = {.found = found, .ctx = ctx};

    compare(&c, before, after);
    arena_deinit(&c.arena);
    buf_deinit(&c.path);
    return c.count;
}
