#include "cmd/orlopctl/restore/undo/update.h"

#include "base/err.h"
#include "base/json/read.h"
#include "cmd/orlopctl/restore/undo/splice.h"

enum keeping {
    KEEP_NEVER, /* nor is it compared */
    KEEP_ALWAYS,
    KEEP_UNLESS_CANCELLED,
    KEEP_IF_SET,
    KEEP_IF_RELEASED, /* with the policy Delete, such a volume would lose its data at once */
};

static const struct kept_field {
    const char *resource; /* NULL: any */
    struct splice_path path;
    enum keeping keeping;
} kept_fields[] = {
    {NULL, {"metadata", "managedFields"}, KEEP_NEVER},
    {NULL, {"metadata", "resourceVersion"}, KEEP_NEVER},
    {NULL, {"metadata", "generation"}, KEEP_ALWAYS},
    {NULL, {"metadata", "ownerReferences"}, KEEP_ALWAYS},
    {NULL, {"metadata", "finalizers"}, KEEP_UNLESS_CANCELLED},
    {NULL, {"metadata", "deletionTimestamp"}, KEEP_UNLESS_CANCELLED},
    {NULL, {"metadata", "deletionGracePeriodSeconds"}, KEEP_UNLESS_CANCELLED},
    {OBJECT_NAMESPACES, {"spec", "finalizers"}, KEEP_UNLESS_CANCELLED},
    {"persistentvolumeclaims", {"spec", "volumeName"}, KEEP_IF_SET},
    {"persistentvolumeclaims", {"spec", "storageClassName"}, KEEP_IF_SET},
    {"persistentvolumes", {"spec", "claimRef"}, KEEP_IF_SET},
    {"persistentvolumes", {"spec", "persistentVolumeReclaimPolicy"}, KEEP_IF_RELEASED},
    {"pods", {"spec", "nodeName"}, KEEP_IF_SET},
    {"pods", {"spec", "schedulingGates"}, KEEP_ALWAYS},
    {"pods", {"spec", "ephemeralContainers"}, KEEP_ALWAYS},
    {"minions", {"spec", "podCIDR"}, KEEP_IF_SET},
    {"minions", {"spec", "podCIDRs"}, KEEP_IF_SET},
    {"minions", {"spec", "providerID"}, KEEP_IF_SET},
    {NULL, {NULL, "status"}, KEEP_UNLESS_CANCELLED}, /* last, because a row above reads it */
};

struct merge {
    struct update_request q;
    struct splice earlier, live;
    struct splice_part *kept[ARRAY_LEN(kept_fields)]; /* taken out of both, so that the rest can be compared */
    bool keeps_status;
    bool is_edited; /* a kept field differs from the earlier one */
};

static bool applies(struct merge *m, const struct kept_field *f)
{
    const bool is_metadata = f->path.parent != NULL && strcmp(f->path.parent, "metadata") == 0;

    if ((f->resource != NULL && !object_is(m->q.name, f->resource)) || (!is_metadata && !m->keeps_status))
        return false;
    switch (f->keeping) {
    case KEEP_UNLESS_CANCELLED:
        return !m->q.cancels_deletion;
    case KEEP_IF_SET:
        return splice_text(&m->live, f->path).len > 0;
    case KEEP_IF_RELEASED:
        return bytes_eq(splice_text(&m->live, (struct splice_path){"status", "phase"}), BYTES_LIT("Released"));
    default:
        return true;
    }
}

static void take_kept_fields(struct merge *m)
{
    for (size_t i = 0; i < ARRAY_LEN(kept_fields); i++) {
        struct splice_part *earlier, *live;

        if (!applies(m, &kept_fields[i]))
            continue;
        earlier = splice_take(&m->earlier, kept_fields[i].path);
        live = splice_take(&m->live, kept_fields[i].path);
        m->kept[i] = kept_fields[i].keeping == KEEP_NEVER ? earlier : live;
        m->is_edited |= !splice_same(m->kept[i], earlier);
    }
}

/* As in the API server, the annotations of a Deployment count too, because its ReplicaSets get them. */
static bool has_other_spec(struct merge *m)
{
    const struct splice_path metadata = {NULL, "metadata"};
    struct splice_part *earlier = splice_take(&m->earlier, metadata), *live = splice_take(&m->live, metadata);
    bool differs = !splice_same_below(&m->earlier, &m->live, NULL);

    splice_put(&m->earlier, metadata, earlier);
    splice_put(&m->live, metadata, live);
    if (object_is(m->q.name, "deployments")) {
        const struct splice_path annotations = {"metadata", "annotations"};

        earlier = splice_take(&m->earlier, annotations);
        live = splice_take(&m->live, annotations);
        differs |= !splice_same(earlier, live);
        splice_put(&m->earlier, annotations, earlier);
        splice_put(&m->live, annotations, live);
    }
    return differs;
}

/* The API server refuses every later update of a CRD whose status names a stored version that its spec lacks. */
static void remove_dropped_versions(struct merge *m, struct arena *arena)
{
    struct json_object *earlier = object_json(m->q.earlier), *live = object_json(m->q.live);
    const struct json_object *stored = json_get(json_get(live, "status"), "storedVersions");
    bool *marks = arena_alloc(arena, json_count(stored) + 1), is_any_dropped = false;

    for (size_t i = 0; i < json_count(stored); i++) {
        marks[i] = object_crd_lacks(earlier, json_as_bytes(json_at(stored, i)));
        is_any_dropped |= marks[i];
    }
    if (is_any_dropped)
        splice_remove_elements(&m->earlier, (struct splice_path){"status", "storedVersions"}, marks,
                               json_count(stored));
    m->is_edited |= is_any_dropped;
    json_read_free(earlier);
    json_read_free(live);
}

struct update update_make(struct arena *arena, struct update_request q)
{
    const struct splice_path generation = {"metadata", "generation"};
    struct merge m = {.q = q};
    int64_t live_generation;
    bool changes_spec, differs;

    if (!splice_open(&m.earlier, arena, q.earlier) || !splice_open(&m.live, arena, q.live) ||
        m.earlier.is_json != m.live.is_json)
        return (struct update){.value = q.earlier, .differs = true};
    m.keeps_status = m.earlier.is_known && m.live.is_known && bytes_eq(m.earlier.version, m.live.version);
    live_generation = splice_number(&m.live, generation);
    take_kept_fields(&m);
    changes_spec = has_other_spec(&m) || q.cancels_deletion;
    differs = changes_spec || !splice_same_below(&m.earlier, &m.live, "metadata");
    for (size_t i = 0; i < ARRAY_LEN(kept_fields); i++)
        splice_put(&m.earlier, kept_fields[i].path, m.kept[i]);
    if (object_is(q.name, OBJECT_CRDS) && m.keeps_status && !q.cancels_deletion)
        remove_dropped_versions(&m, arena);
    if (changes_spec && live_generation > 0 && live_generation < INT64_MAX) {
        splice_set_number(&m.earlier, generation, live_generation + 1);
        m.is_edited = true;
    }
    return (struct update){.value = m.is_edited ? splice_value(&m.earlier) : q.earlier,
                           .is_decoded = true,
                           .keeps_status = m.keeps_status,
                           .differs = differs};
}
