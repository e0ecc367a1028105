#include "cmd/orlopctl/extra/routine.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/objects/managers.h"
#include "cmd/orlopctl/objects/object_key.h"

#define COMPACTION_KEY "compact_rev_key" /* the API server writes it every five minutes, outside its prefix */

static const struct resource {
    const char *name, *api_version, *kind;
    bool is_namespaced;
} resources[] = {
    {"leases", "coordination.k8s.io/v1", "Lease", true},
    {"events", "v1", "Event", true},
    {"masterleases", "v1", "Endpoints", false},
    {"peerserverleases", "v1", "Endpoints", false},
};

char **routine_prefixes(struct arena *arena, const char *cluster_prefix, size_t *count)
{
    char **prefixes = arena_alloc(arena, ARRAY_LEN(resources) * sizeof *prefixes);

    for (*count = 0; *count < ARRAY_LEN(resources); ++*count)
        prefixes[*count] = text_printf(arena, "%s%s/", cluster_prefix, resources[*count].name);
    return prefixes;
}

/* --- keys ------------------------------------------------------------------------------------- */

/* NULL: the key does not end like that of a Lease or an Event. `prefix` gets the cluster's, without its last slash. */
static const struct resource *resource_of(struct bytes key, struct bytes *prefix)
{
    for (const struct resource *r = resources; r < resources + ARRAY_LEN(resources); r++) {
        *prefix = key;
        if (bytes_eq(object_key_take_resource(prefix, r->is_namespaced), bytes_str(r->name)) && prefix->len > 0)
            return r;
    }
    return NULL;
}

/* After a prefix of several words, the word may also be the name of a namespace or of a custom resource. The value then
 * decides. If that is encrypted, the word before must not be a group. */
static bool is_of_resource(const struct resource *resource, struct bytes prefix, const struct readable *r)
{
    const struct bytes word_before = object_key_take_word(&prefix);

    if (r->kind == READABLE_OTHER || r->kind == READABLE_JSON)
        return false;
    if (prefix.len == 0 && resource->is_namespaced)
        return true;
    if (r->kind != READABLE_OBJECT)
        return prefix.len == 0 || (resource->is_namespaced && memchr(word_before.data, '.', word_before.len) == NULL);
    return bytes_eq(tree_text(r->tree, "apiVersion"), bytes_str(resource->api_version)) &&
           bytes_eq(tree_text(r->tree, "kind"), bytes_str(resource->kind)) &&
           object_key_has_namespace(r) == resource->is_namespaced;
}

/* --- changes ---------------------------------------------------------------------------------- */

/* Such a request usually has no managedFields, so nothing says who has decided it. */
static bool decides_certificate(const struct readable *before, const struct readable *after)
{
    return bytes_eq(tree_text(after->tree, "kind"), BYTES_LIT("CertificateSigningRequest")) &&
           compare_trees(tree_get(tree_get(before->tree, "status"), "conditions"),
                         tree_get(tree_get(after->tree, "status"), "conditions"), NULL, NULL) > 0;
}

/* If so, `prefix` gets the cluster's, without its last slash. */
static bool is_routine(struct bytes key, const struct readable *before, const struct readable *after,
                       struct bytes *prefix)
{
    const struct resource *resource = resource_of(key, prefix);
    const bool are_objects =
        before != NULL && after != NULL && before->kind == READABLE_OBJECT && after->kind == READABLE_OBJECT;

    if (are_objects && (managers_include_person(before, after) || decides_certificate(before, after)))
        return false;
    if (resource != NULL && is_of_resource(resource, *prefix, after ?: before))
        return true;
    *prefix = are_objects ? object_key_prefix(key, after) : (struct bytes){0};
    return are_objects ? managers_only_status_differs(before, after) : bytes_eq(key, BYTES_LIT(COMPACTION_KEY));
}

bool routine_includes(struct bytes key, const struct readable *before, const struct readable *after)
{
    return is_routine(key, before, after, &(struct bytes){0});
}

bool routine_hides(const struct ctl *c, struct bytes prefix, const struct orlop_kv *before,
                   const struct orlop_kv *after)
{
    const struct bytes key = ctl_from((after ?: before)->key);
    struct arena arenas[2] = {0};
    struct bytes cluster;
    struct readable a, b;
    bool hides;

    /* Most keys that come or go need not be decoded. */
    if (c->format != CTL_SIMPLE || ((before == NULL || after == NULL) && resource_of(key, &cluster) == NULL &&
                                    !bytes_eq(key, BYTES_LIT(COMPACTION_KEY))))
        return false;
    if (before != NULL)
        a = readable_shown(&arenas[0], key, ctl_from(before->value));
    if (after != NULL)
        b = readable_shown(&arenas[1], key, ctl_from(after->value));
    hides = is_routine(key, before == NULL ? NULL : &a, after == NULL ? NULL : &b, &cluster) &&
            prefix.len <= cluster.len + 1;
    arena_deinit(&arenas[0]);
    arena_deinit(&arenas[1]);
    return hides;
}

void routine_print_count(uint64_t count)
{
    if (count > 0)
        printf("Not shown: %" PRIu64
               " %s of Leases, Events or status alone. A prefix such as /registry/events/ shows them.\n",
               count, count == 1 ? "change" : "changes");
}
