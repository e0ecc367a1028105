#include "cmd/orlopctl/objects/readable.h"

#include <assert.h>

#include "base/json/scan.h"
#include "cmd/orlopctl/objects/decode.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/objects/object_wrapping.h"

static bool is_too_deep(struct bytes text)
{
    struct json_scanner s;
    struct json_token token;
    bool result = false;

    json_scan_init(&s, text);
    while (!result && json_scan_next(&s, &token))
        result = s.depth > TREE_DEPTH_MAX;
    json_scan_deinit(&s);
    return result;
}

static void read_json(struct arena *arena, struct readable *r)
{
    struct tree *t = tree_parse(arena, r->plain, TREE_DEPTH_MAX);

    static_assert(TREE_DEPTH_MAX == 256, "the message names the limit");
    if (t == NULL && is_too_deep(r->plain)) {
        r->flaw = "its JSON is nested deeper than the limit of 256 levels";
        return;
    }
    if (t == NULL || (t->kind != TREE_OBJECT && t->kind != TREE_ARRAY)) {
        r->flaw = "it is neither a Kubernetes object nor a JSON object or array";
        return;
    }
    r->tree = t;
    r->kind = tree_text(t, "apiVersion").len > 0 && tree_text(t, "kind").len > 0 ? READABLE_OBJECT : READABLE_JSON;
}

struct readable readable_whole(struct arena *arena, struct bytes value)
{
    struct readable r = {.plain = object_plain(arena, value)};

    if (object_encryption_key(r.plain).len > 0) {
        r.kind = READABLE_ENCRYPTED;
        r.flaw = "the API server has encrypted it";
    } else if (object_is_cbor(r.plain)) {
        r.kind = READABLE_CBOR;
        r.flaw = "it is encoded as CBOR, which orlopctl does not decode";
    } else if (kubernetes_is_object(r.plain)) {
        const struct decoded decoded = decode_object(arena, r.plain);

        r.kind = decoded.tree != NULL ? READABLE_OBJECT : READABLE_UNDECODED;
        r.tree = decoded.tree;
        r.flaw = decoded.flaw;
    } else {
        read_json(arena, &r);
    }
    return r;
}

static void hide_bookkeeping(struct readable *r)
{
    struct tree *metadata = tree_get(r->tree, "metadata"), *annotations = tree_get(metadata, "annotations");

    tree_take(metadata, "resourceVersion");
    r->managers = tree_take(metadata, "managedFields");
    for (const char *const *name = kubernetes_applied_copies; *name != NULL; name++)
        tree_take(annotations, *name);
    if (annotations != NULL && annotations->kind == TREE_OBJECT && annotations->first == NULL)
        tree_take(metadata, "annotations");
}

static bool is_public_in_secret(struct bytes name)
{
    static const char *const names[] = {"kind", "apiVersion", "type", "immutable", NULL};
    const char *const *at = names;

    while (*at != NULL && !bytes_eq(name, bytes_str(*at)))
        at++;
    return *at != NULL;
}

/* The names of the entries stay. `is_public` may be NULL. */
static void mask_entries(struct arena *arena, struct tree *map, bool (*is_public)(struct bytes name))
{
    if (map->kind != TREE_OBJECT)
        tree_mask(arena, map);
    for (struct tree *entry = map->first; entry != NULL; entry = entry->next) {
        if (is_public == NULL || !is_public(entry->name))
            tree_mask(arena, entry);
    }
}

static void mask_annotations(struct arena *arena, struct tree *metadata)
{
    for (struct tree *field = metadata->first; field != NULL; field = field->next) {
        if (bytes_eq(field->name, BYTES_LIT("annotations")))
            mask_entries(arena, field, kubernetes_is_harmless_annotation);
    }
}

/* Masks all but the fields that are known to be public, so that a future field is safe too. */
static void mask_secret(struct arena *arena, struct tree *secret)
{
    for (struct tree *field = secret->first; field != NULL; field = field->next) {
        if (bytes_eq(field->name, BYTES_LIT("metadata")))
            mask_annotations(arena, field);
        else if (!is_public_in_secret(field->name))
            mask_entries(arena, field, NULL);
    }
}

struct readable readable_shown(struct arena *arena, struct bytes key, struct bytes value)
{
    /* Only Kubernetes' default prefix: other programs have keys such as /app/secrets/, whose values they expect to see. */
    const bool has_secret_key = bytes_start_with(key, BYTES_LIT("/registry/secrets/"));
    struct readable r = readable_whole(arena, value);

    if (has_secret_key && value.len > 0 && r.kind != READABLE_OBJECT && r.kind != READABLE_ENCRYPTED)
        return (struct readable){.kind = READABLE_MASKED, .flaw = "it cannot be read as a Secret"};
    if (r.kind != READABLE_OBJECT)
        return r;
    hide_bookkeeping(&r);
    if (has_secret_key || (bytes_eq(tree_text(r.tree, "apiVersion"), BYTES_LIT("v1")) &&
                           bytes_eq(tree_text(r.tree, "kind"), BYTES_LIT("Secret"))))
        mask_secret(arena, r.tree);
    return r;
}
