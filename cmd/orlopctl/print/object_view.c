#include "cmd/orlopctl/print/object_view.h"

#include "base/encoding/size.h"
#include "base/min.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/object_wrapping.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/kubernetes.h"
#include "cmd/orlopctl/print/print.h"

enum {
    FIELDS_MAX = 200,      /* lines for one object */
    VALUE_BYTES_MAX = 200, /* shown of one value */
    CONTEXT_BYTES = 20,    /* shown before the first difference in a longer value */
    MANAGERS_MAX = 64,     /* entries of managedFields that are compared, each with each; objects have a few */
};

#define ABSENT "(none)"

/* --- one object ------------------------------------------------------------------------------- */

static bool append_title(struct buf *out, const struct readable *r)
{
    const struct tree *metadata = tree_get(r->tree, "metadata");

    if (r->kind == READABLE_ENCRYPTED) {
        buf_append_str(out, "(encrypted: ");
        print_quote_if_needed(out, object_encryption_key(r->plain));
        buf_append_byte(out, ')');
    } else if (r->kind == READABLE_MASKED) {
        buf_append_str(out, "(masked: cannot be read as a Secret)");
    } else if (r->kind == READABLE_UNDECODED) {
        kubernetes_title(out, r->plain);
    } else if (r->kind == READABLE_OBJECT) {
        kubernetes_title_of(out,
                            (struct kubernetes_name){tree_text(r->tree, "apiVersion"), tree_text(r->tree, "kind"),
                                                     tree_text(metadata, "namespace"), tree_text(metadata, "name")});
    }
    return r->kind != READABLE_OTHER && r->kind != READABLE_JSON;
}

bool object_view_title(struct buf *out, struct bytes key, struct bytes value)
{
    struct arena arena = {0};
    const struct readable r = readable_shown(&arena, key, value);
    const bool is_object = append_title(out, &r);

    arena_deinit(&arena);
    return is_object;
}

bool object_view_whole(struct buf *out, struct bytes key, struct bytes value)
{
    struct arena arena = {0};
    const struct readable r = readable_shown(&arena, key, value);
    const bool is_object = r.kind == READABLE_OBJECT || append_title(out, &r);

    if (r.kind == READABLE_OBJECT)
        tree_write_indented(out, r.tree);
    if (r.kind == READABLE_UNDECODED) {
        buf_append_byte(out, '\n');
        kubernetes_json(out, r.plain, true);
        buf_printf(out, "\n(metadata only, because %s; redirect the output to get all %zu bytes)", r.flaw, value.len);
    }
    arena_deinit(&arena);
    return is_object;
}

/* --- field managers --------------------------------------------------------------------------- */

static void note_gain(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    (void)path;
    *(bool *)ctx |= before == NULL && after != NULL;
}

static bool has_gained_fields(const struct tree *earlier, const struct tree *later)
{
    bool has_gained = false;

    compare_trees(tree_get(earlier, "fieldsV1"), tree_get(later, "fieldsV1"), note_gain, &has_gained);
    return has_gained;
}

/* `with_fields`: the entry that is found must also have all fields of `entry`. */
static bool has_entry(const struct tree *entries, const struct tree *entry, bool with_fields)
{
    static const char *const names[] = {"manager", "operation", "subresource", "time"};
    const size_t count = ARRAY_LEN(names);

    for (const struct tree *other = entries == NULL ? NULL : entries->first; other != NULL; other = other->next) {
        size_t same = 0;

        while (same < count &&
               compare_trees(tree_get(entry, names[same]), tree_get(other, names[same]), NULL, NULL) == 0)
            same++;
        if (same == count && !(with_fields && has_gained_fields(other, entry)))
            return true;
    }
    return false;
}

static size_t changed_managers(const struct tree *earlier, const struct tree *later, bool with_fields,
                               struct bytes names[MANAGERS_MAX])
{
    size_t count = 0;

    for (const struct tree *entry = later->first; entry != NULL; entry = entry->next) {
        const struct bytes name = tree_text(entry, "manager");
        size_t i = 0;

        while (i < count && !bytes_eq(names[i], name))
            i++;
        if (i == count && name.len > 0 && !has_entry(earlier, entry, with_fields))
            names[count++] = name;
    }
    return count;
}

static struct bytes newest_time(const struct tree *entries)
{
    struct bytes newest = {0};

    for (const struct tree *entry = entries == NULL ? NULL : entries->first; entry != NULL; entry = entry->next) {
        if (bytes_cmp(tree_text(entry, "time"), newest) > 0)
            newest = tree_text(entry, "time");
    }
    return newest;
}

/* A write also changes the entries of the managers from which it takes fields, but only its own entry gets a new time.
 * That time is in seconds, so if no time has changed, the writer is the manager that has gained fields. */
static void append_managers(struct buf *out, const struct tree *earlier, const struct tree *later)
{
    struct bytes names[MANAGERS_MAX];
    size_t count;

    if (later == NULL || tree_count(later) > MANAGERS_MAX || (earlier != NULL && tree_count(earlier) > MANAGERS_MAX))
        return;
    if (bytes_cmp(newest_time(later), newest_time(earlier)) < 0) /* a restore has put old entries back */
        return;
    count = changed_managers(earlier, later, false, names);
    if (count == 0)
        count = changed_managers(earlier, later, true, names);
    for (size_t i = 0; i < count; i++) {
        buf_append_str(out, i == 0 ? "  (" : ", ");
        print_quote_if_needed(out, names[i]);
    }
    buf_append_str(out, count > 0 ? ")" : "");
}

/* --- fields ----------------------------------------------------------------------------------- */

/* A string goes without quotes unless it could be misread: as nothing, as one of our words, or as the other side's type. */
static bool is_bare(const struct tree *t, const struct tree *other)
{
    const struct bytes text = t->text;

    return t->kind == TREE_STRING && (other == NULL || other->kind == TREE_STRING) && text.len > 0 &&
           printable_is(text, "") && strchr(" \"(", text.data[0]) == NULL && text.data[text.len - 1] != ' ';
}

static struct buf text_of(const struct tree *t, const struct tree *other)
{
    struct buf text = {0};

    if (t == NULL || t->kind == TREE_MASKED)
        buf_append_str(&text, t == NULL ? ABSENT : TREE_MASK);
    else if (is_bare(t, other))
        buf_append_bytes(&text, t->text);
    else
        tree_write(&text, t);
    return text;
}

static size_t character_start(struct bytes text, size_t at)
{
    while (at > 0 && at < text.len && text.data[at] >> 6 == 2)
        at--;
    return at;
}

static void append_part(struct buf *out, struct bytes text, size_t from)
{
    const size_t to = character_start(text, (size_t)min_u64(text.len, from + VALUE_BYTES_MAX));
    char size[SIZE_TEXT_BYTES];

    buf_append_str(out, from > 0 ? "…" : "");
    buf_append(out, text.data + from, to - from);
    size_text(text.len, size);
    if (to < text.len)
        buf_printf(out, "… (%s)", size);
}

struct lines {
    struct buf *out;
    size_t count;
};

static void append_field(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    struct lines *lines = ctx;
    struct buf a, b;
    size_t from = 0;

    if (lines->count++ >= FIELDS_MAX)
        return;
    a = text_of(before, after);
    b = text_of(after, before);
    while (max_u64(a.len, b.len) > VALUE_BYTES_MAX && from < a.len && from < b.len && a.data[from] == b.data[from])
        from++;
    from = character_start(buf_bytes(&a), (size_t)sub_or_zero(from, CONTEXT_BYTES));
    buf_append_str(lines->out, "    ");
    buf_append_bytes(lines->out, path.len > 0 ? path : BYTES_LIT("."));
    buf_append_str(lines->out, ": ");
    append_part(lines->out, buf_bytes(&a), from);
    buf_append_str(lines->out, " -> ");
    append_part(lines->out, buf_bytes(&b), from);
    buf_append_byte(lines->out, '\n');
    buf_deinit(&a);
    buf_deinit(&b);
}

static void append_change(struct buf *out, const struct readable *a, const struct readable *b,
                          struct object_change change)
{
    struct lines lines = {.out = out};

    if (!change.is_plan)
        append_managers(out, (change.is_undone ? b : a)->managers, (change.is_undone ? a : b)->managers);
    buf_append_byte(out, '\n');
    compare_trees(a->tree, b->tree, append_field, &lines);
    if (lines.count > FIELDS_MAX)
        buf_printf(out, "    and %zu more; `orlopctl get -w object` prints each version\n", lines.count - FIELDS_MAX);
    if (lines.count == 0)
        buf_append_str(out, a->kind == READABLE_OBJECT ? "    (no field differs, apart from Kubernetes' bookkeeping)\n"
                                                       : "    (no field differs)\n");
}

bool object_view_change(struct buf *out, struct object_change change)
{
    struct arena arenas[2] = {0}; /* each tree has its own limit */
    const struct readable a = readable_shown(&arenas[0], change.key, change.before),
                          b = readable_shown(&arenas[1], change.key, change.after);
    const bool has_fields = a.tree != NULL && b.tree != NULL;

    if (has_fields)
        append_change(out, &a, &b, change);
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return has_fields;
}
