#include "cmd/orlopctl/objects/readable.h"

#include "cmd/orlopctl/objects/decode.h"
#include "cmd/orlopctl/objects/object_wrapping.h"
#include "cmd/orlopctl/print/kubernetes.h"

static void read_json(struct arena *arena, struct readable *r)
{
    struct tree *t = tree_parse(arena, r->plain, TREE_DEPTH_MAX);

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
    tree_take(annotations, "objectset.rio.cattle.io/applied"); /* k3s's compressed copy */
    if (annotations != NULL && annotations->kind == TREE_OBJECT && annotations->first == NULL)
        tree_take(metadata, "annotations");
}

static bool is_public_in_secret(struct bytes name)
{
    static const char *const names[] = {"kind", "apiVersion", "metadata", "type", "immutable", NULL};
    const char *const *at = names;

    while (*at != NULL && !bytes_eq(name, bytes_str(*at)))
        at++;
    return *at != NULL;
}

/* Masks all but the fields that are known to be public, so that a future field is safe too. Names of entries stay. */
static void mask_secret(struct arena *arena, struct tree *secret)
{
    for (struct tree *field = secret->first; field != NULL; field = field->next) {
        if (is_public_in_secret(field->name))
            continue;
        if (field->kind != TREE_OBJECT)
            tree_mask(arena, field);
        for (struct tree *entry = field->first; entry != NULL; entry = entry->next)
            tree_mask(arena, entry);
    }
}

struct readable readable_shown(struct arena *arena, struct bytes value)
{
    struct readable r = readable_whole(arena, value);

    if (r.kind != READABLE_OBJECT)
        return r;
    hide_bookkeeping(&r);
    if (bytes_eq(tree_text(r.tree, "apiVersion"), BYTES_LIT("v1")) &&
        bytes_eq(tree_text(r.tree, "kind"), BYTES_LIT("Secret")))
        mask_secret(arena, r.tree);
    return r;
}
