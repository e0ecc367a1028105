#include "cmd/orlopctl/print/object_view.h"

#include "base/json/write.h"
#include "cmd/orlopctl/objects/field_changes.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/objects/managers.h"
#include "cmd/orlopctl/objects/object_wrapping.h"
#include "cmd/orlopctl/objects/readable.h"
#include "cmd/orlopctl/print/print.h"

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

    if (!change.is_plan)
        managers_name(&managers, change.is_undone ? b : a, change.is_undone ? a : b);
    if (managers.len > 0)
        buf_printf(out, "  (%.*s)", (int)managers.len, (const char *)managers.data);
    buf_deinit(&managers);
    buf_append_byte(out, '\n');
    if (field_changes_list(a->tree, b->tree, SIZE_MAX, append_field, out) == 0)
        buf_append_str(out, a->kind == READABLE_OBJECT ? "    (no field differs, apart from Kubernetes' bookkeeping)\n"
                                                       : "    (no field differs)\n");
}

static void append_json(struct buf *out, const struct readable *a, const struct readable *b, struct object_change)
{
    json_begin_array(out, "fields");
    field_changes_list(a->tree, b->tree, SIZE_MAX, field_change_write_json, out);
    json_end_array(out);
}

static bool is_text(const struct readable *r)
{
    return r->kind == READABLE_OTHER && print_is_text(r->plain);
}

static bool read_and_append(struct buf *out, struct object_change change, typeof(append_change) *append)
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
        append(out, &a, &b, change);
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return has_fields;
}

bool object_view_change(struct buf *out, struct object_change change)
{
    return read_and_append(out, change, append_change);
}

void object_view_change_json(struct buf *out, struct object_change change)
{
    read_and_append(out, change, append_json);
}
