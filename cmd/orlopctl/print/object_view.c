#include "cmd/orlopctl/print/object_view.h"

#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/field_changes.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/objects/object_wrapping.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/print.h"

enum {
    FIELDS_MAX = 200,  /* lines for one object */
    MANAGERS_MAX = 64, /* entries of managedFields that are compared, each with each; objects have a few */
};

/* --- one object ------------------------------------------------------------------------------- */

bool object_view_title_of(struct buf *out, const struct readable *r)
{
    const struct tree *metadata = tree_get(r->tree, "metadata");

    if (r->kind == READABLE_ENCRYPTED) {
        buf_append_str(out, "(encrypted: ");
        print_quote_if_needed(out, object_encryption_key(r->plain));
        buf_append_byte(out, ')');
    } else if (r->kind == READABLE_MASKED) {
        buf_append_str(out, "(masked: cannot be read as a Secret)");
    } else if (r->kind == READABLE_CBOR) {
        buf_printf(out, "(%zu bytes of CBOR, which orlopctl does not decode)", r->plain.len);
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
    const bool is_object = object_view_title_of(out, &r);

    arena_deinit(&arena);
    return is_object;
}

bool object_view_whole(struct buf *out, struct bytes key, struct bytes value)
{
    struct arena arena = {0};
    const struct readable r = readable_shown(&arena, key, value);
    const bool is_object = r.kind == READABLE_OBJECT || object_view_title_of(out, &r);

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
void object_view_managers(struct buf *out, const struct tree *earlier, const struct tree *later)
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
        buf_append_str(out, i == 0 ? "" : ", ");
        print_quote_if_needed(out, names[i]);
    }
}

/* --- fields ----------------------------------------------------------------------------------- */

static void append_field(void *out, const struct field_change *change)
{
    buf_append_str(out, "    ");
    buf_append_bytes(out, change->path);
    buf_append_str(out, ": ");
    buf_append_bytes(out, change->before);
    buf_append_str(out, " -> ");
    buf_append_bytes(out, change->after);
    buf_append_byte(out, '\n');
}

static void append_change(struct buf *out, const struct readable *a, const struct readable *b,
                          struct object_change change)
{
    struct buf managers = {0};
    size_t count;

    if (!change.is_plan)
        object_view_managers(&managers, (change.is_undone ? b : a)->managers, (change.is_undone ? a : b)->managers);
    if (managers.len > 0)
        buf_printf(out, "  (%.*s)", (int)managers.len, (const char *)managers.data);
    buf_deinit(&managers);
    buf_append_byte(out, '\n');
    count = field_changes_list(a->tree, b->tree, FIELDS_MAX, append_field, out);
    if (count > FIELDS_MAX)
        buf_printf(out, "    and %zu more; `orlopctl get -w object` prints each version\n", count - FIELDS_MAX);
    if (count == 0)
        buf_append_str(out, a->kind == READABLE_OBJECT ? "    (no field differs, apart from Kubernetes' bookkeeping)\n"
                                                       : "    (no field differs)\n");
}

static bool is_text(const struct readable *r)
{
    return r->kind == READABLE_OTHER && print_is_text(r->plain);
}

bool object_view_change(struct buf *out, struct object_change change)
{
    struct arena arenas[2] = {0}; /* each tree has its own limit */
    struct readable a = readable_shown(&arenas[0], change.key, change.before),
                    b = readable_shown(&arenas[1], change.key, change.after);
    bool has_fields;

    if (change.compares_text && is_text(&a) && is_text(&b)) {
        a.tree = tree_new(&arenas[0], TREE_STRING, a.plain);
        b.tree = tree_new(&arenas[1], TREE_STRING, b.plain);
    }
    has_fields = a.tree != NULL && b.tree != NULL;
    if (has_fields)
        append_change(out, &a, &b, change);
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return has_fields;
}
