#include "cmd/orlopctl/changes/change_summary.h"

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/moment.h"
#include "cmd/orlopctl/extra/routine.h"
#include "cmd/orlopctl/objects/field_changes.h"
#include "cmd/orlopctl/objects/managers.h"
#include "cmd/orlopctl/objects/object_key.h"
#include "cmd/orlopctl/print/object_view.h"

enum { FIELDS_MAX = 200 }; /* the index keeps them in memory */

/* NULL: the side is absent, or its value cannot be shown. */
static const struct tree *tree_of(struct arena *arena, const struct readable *r)
{
    return r == NULL ? NULL : r->kind == READABLE_OTHER ? tree_new(arena, TREE_STRING, r->plain) : r->tree;
}

static void write_fields(struct buf *out, struct arena *arena, const struct readable *before,
                         const struct readable *after)
{
    const struct tree *a = tree_of(arena, before), *b = tree_of(arena, after);
    size_t count = 0;

    json_begin_array(out, "fields");
    if (a != NULL && b != NULL)
        count = field_changes_list(a, b, FIELDS_MAX, field_change_write_json, out);
    json_end_array(out);
    json_write_uint(out, "more_fields", count > FIELDS_MAX ? count - FIELDS_MAX : 0);
}

static void write_names(struct buf *out, const struct readable *before, const struct readable *after)
{
    const struct readable *either = after ?: before;
    struct buf text = {0};

    if (either->kind == READABLE_OBJECT || either->kind == READABLE_UNDECODED)
        object_view_title_of(&text, either);
    json_write_styled(out, "object", buf_bytes(&text), JSON_STYLE_LOG);
    buf_clear(&text);
    if (after != NULL)
        managers_name(&text, before, after);
    json_write_styled(out, "manager", buf_bytes(&text), JSON_STYLE_LOG);
    buf_deinit(&text);
}

/* A restore creates the key of an older object, whose managers have no part in that write. */
static bool is_restored(struct arena *arena, const struct readable *created, uint64_t written_ms)
{
    enum { CREATION_MS = 3000 }; /* from a creationTimestamp, which is in whole seconds, to its write */
    const struct bytes time = tree_text(tree_get(created->tree, "metadata"), "creationTimestamp");
    const char *text = text_printf(arena, "%.*s", (int)time.len, (const char *)time.data);
    uint64_t created_ms;
    char why[128];

    return moment_parse(text, written_ms, &created_ms, why, sizeof why) == OK && created_ms + CREATION_MS < written_ms;
}

bool change_summary_write(struct buf *out, const Orloputl__Change *change, size_t *prefix_len)
{
    const Orloputl__Pair *pairs[2] = {change->before, change->after};
    struct arena arenas[2] = {0}; /* each tree has its own limit */
    struct readable values[2];
    const struct readable *sides[2] = {};
    bool is_shown;

    for (size_t i = 0; i < 2; i++) {
        if (pairs[i] != NULL) {
            values[i] = readable_shown(&arenas[i], pb_bytes(change->key), pb_bytes(pairs[i]->value));
            sides[i] = &values[i];
        }
    }
    is_shown = (sides[0] != NULL || sides[1] != NULL) && !routine_includes(pb_bytes(change->key), sides[0], sides[1]);
    if (is_shown) {
        const struct bytes prefix = object_key_prefix(pb_bytes(change->key), sides[1] ?: sides[0]);

        if (sides[0] == NULL && values[1].managers != NULL && is_restored(&arenas[1], sides[1], change->unix_ms))
            values[1].managers = NULL;
        write_names(out, sides[0], sides[1]);
        json_write_styled(out, "user", change->is_expiry ? BYTES_LIT("") : pb_bytes(change->user), JSON_STYLE_LOG);
        write_fields(out, &arenas[0], sides[0], sides[1]);
        *prefix_len = prefix.len == 0 ? 0 : prefix.len + 1;
    }
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return is_shown;
}
