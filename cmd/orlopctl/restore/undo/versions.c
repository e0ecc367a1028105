#include "cmd/orlopctl/restore/undo/versions.h"

#include "base/encoding/printable.h"
#include "base/encoding/text.h"
#include "base/json/read.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/restore/undo/object.h"

#define TEXT(b) (int)(b).len, (const char *)(b).data

struct version_use {
    struct bytes crd_key;
    struct bytes version; /* empty: the object is opaque */
    const char *encoding; /* of unknown_encoding() */
};

struct written_crd {
    struct bytes prefix, key, value;
};

/* "v1" of "example.com/v1". Empty if the value is opaque. */
static struct bytes version_of(struct arena *arena, struct bytes value)
{
    static const struct object_field path[] = {{0, "apiVersion"}, {0}};
    const struct bytes text = object_text(arena, value, path);
    const uint8_t *slash = text.len == 0 ? NULL : memchr(text.data, '/', text.len);

    return slash == NULL ? (struct bytes){0} : bytes_of(slash + 1, (size_t)(text.data + text.len - slash - 1));
}

/* For an object whose version cannot be read although it is not encrypted, the name of its encoding. Otherwise NULL.
 * No custom resource is protobuf: that is a resource of an aggregated API server, whose keys look the same. */
static const char *unknown_encoding(struct arena *arena, struct bytes value, struct bytes version)
{
    const struct bytes plain = version.len > 0 ? value : object_plain(arena, value);

    if (version.len > 0 || object_encryption_key(plain).len > 0 || kubernetes_is_object(plain))
        return NULL;
    return object_is_cbor(plain) ? "CBOR" : "an unknown form";
}

static const struct json_object *versions_of(const struct json_object *crd)
{
    return json_get(json_get(crd, "spec"), "versions");
}

static void add_use(struct versions *v, struct version_use use)
{
    const struct version_use *uses = (const void *)v->uses.data;
    struct arena *arena = &v->past->c->arena;

    for (size_t i = v->uses.len / sizeof *uses; i-- > 0;)
        if (bytes_eq(uses[i].crd_key, use.crd_key) && bytes_eq(uses[i].version, use.version) &&
            uses[i].encoding == use.encoding)
            return;
    use = (struct version_use){arena_copy(arena, use.crd_key), arena_copy(arena, use.version), use.encoding};
    buf_append(&v->uses, &use, sizeof use);
}

void versions_add_change(struct versions *v, struct bytes prefix, struct bytes key, struct bytes value)
{
    const struct object_name name = object_name_of(prefix, key);
    struct arena *arena = &v->past->c->arena, scratch = {0};
    const struct bytes crd = object_crd_name(&scratch, name.resource);

    if (object_is(&name, OBJECT_CRDS)) {
        const struct written_crd written = {arena_copy(arena, prefix), arena_copy(arena, key),
                                            arena_copy(arena, value)};

        buf_append(&v->crds, &written, sizeof written);
    } else if (crd.len > 0) {
        const char *crd_key = text_printf(&scratch, "%.*s" OBJECT_CRDS "/%.*s", TEXT(prefix), TEXT(crd));
        const struct bytes version = version_of(&scratch, value);

        u64_map_set_number(&v->changed, object_key_checksum(key), 1);
        if (value.len > 0)
            add_use(v, (struct version_use){bytes_str(crd_key), version, unknown_encoding(&scratch, value, version)});
    }
    arena_deinit(&scratch);
}

/* As it will be after the restore. NULL: it is missing or opaque. */
static struct json_object *read_crd(const struct versions *v, struct bytes key)
{
    const struct written_crd *crds = (const void *)v->crds.data;
    const struct orlop_kv *kv;
    struct orlop_reply *reply;
    struct json_object *crd;

    for (size_t i = 0; i < v->crds.len / sizeof *crds; i++)
        if (bytes_eq(crds[i].key, key))
            return object_json(crds[i].value);
    reply = pieces_get(v->past->c, key, &kv);
    crd = kv == NULL ? NULL : object_json(ctl_from(kv->value));
    orlop_reply_free(reply);
    return crd;
}

static struct json_object *read_earlier_crd(struct past *past, struct bytes key)
{
    struct json_object *crd = NULL;
    const struct orlop_kv *kv;
    struct pieces pieces;

    if (!key_range_contains(past->range, key))
        return NULL;
    past_open(past, &pieces);
    while ((kv = pieces_next(&pieces)) != NULL && bytes_cmp(ctl_from(kv->key), key) < 0)
        continue;
    if (kv != NULL && bytes_eq(ctl_from(kv->key), key))
        crd = object_json(ctl_from(kv->value));
    pieces_close(&pieces);
    return crd;
}

/* A version that the CRD stored then, and lacks now. Empty: there is none. */
static struct bytes dropped_version(struct past *past, struct bytes key, const struct json_object *crd)
{
    struct json_object *earlier = read_earlier_crd(past, key);
    const struct json_object *stored = json_get(json_get(earlier, "status"), "storedVersions");
    struct bytes dropped = {0};

    for (size_t i = 0; i < json_count(stored); i++)
        if (object_crd_lacks(crd, json_as_bytes(json_at(stored, i))))
            dropped = arena_copy(&past->c->arena, json_as_bytes(json_at(stored, i)));
    json_read_free(earlier);
    return dropped;
}

static const char *name_of(struct ctl *c, struct bytes crd_key)
{
    return strrchr(ctl_text(c, "%.*s", TEXT(crd_key)), '/') + 1;
}

static void warn_of_encoding(const char *objects, const char *crd_name, const char *encoding)
{
    printable_fprintf(stderr,
                      "Warning: %s of the CRD %s are stored in %s, so orlopctl cannot check their version. If the CRD "
                      "lacks it after the restore, every list of that resource fails. First check that its "
                      "spec.versions has every version that it has ever stored.\n",
                      objects, crd_name, encoding);
}

static bool warn_of_version(const struct versions *v, const struct version_use *use)
{
    struct json_object *crd = read_crd(v, use->crd_key);
    const bool is_opaque = use->version.len == 0;
    const struct bytes version =
        is_opaque && versions_of(crd) != NULL ? dropped_version(v->past, use->crd_key, crd) : use->version;
    const bool is_lacking = object_crd_lacks(crd, version);

    json_read_free(crd);
    if (is_lacking)
        printable_fprintf(
            stderr,
            "Warning: objects to restore %s version %.*s, which the CRD %s no longer has, so every list of that "
            "resource would fail. First add that version to the CRD's spec.versions again.\n",
            is_opaque ? "may have" : "have", TEXT(version), name_of(v->past->c, use->crd_key));
    return is_lacking;
}

static bool warn_of_use(const struct versions *v, const struct version_use *use)
{
    if (use->encoding == NULL)
        return warn_of_version(v, use);
    warn_of_encoding("objects to restore", name_of(v->past->c, use->crd_key), use->encoding);
    return true;
}

/* The live objects that stay must be readable with a restored CRD, too. */
static bool warn_of_crd(const struct versions *v, const struct written_crd *written)
{
    struct ctl *c = v->past->c;
    const char *name = name_of(c, written->key), *dot = strchr(name, '.'), *objects;
    struct json_object *crd = object_json(written->value);
    struct arena scratch = {0};
    const struct orlop_kv *kv;
    struct pieces live;
    bool is_lacking = false;

    if (dot == NULL || versions_of(crd) == NULL) {
        json_read_free(crd);
        return false;
    }
    objects = ctl_text(c, "%.*s%s/%.*s/", TEXT(written->prefix), dot + 1, (int)(dot - name), name);
    pieces_open(&live, orlop_with(orlop_get(ctl_client(c), orlop_str(objects)), ORLOP_PREFIX, 1));
    while (!is_lacking && (kv = pieces_next(&live)) != NULL) {
        const struct bytes version = version_of(&scratch, ctl_from(kv->value));
        const char *encoding = unknown_encoding(&scratch, ctl_from(kv->value), version);

        is_lacking = (encoding != NULL || object_crd_lacks(crd, version)) &&
                     u64_map_get_number(&v->changed, object_key_checksum(ctl_from(kv->key))) == 0;
        if (is_lacking && encoding != NULL)
            warn_of_encoding("live objects", name, encoding);
        else if (is_lacking)
            printable_fprintf(
                stderr,
                "Warning: the CRD %s to restore lacks version %.*s, which live objects have, so every list of that "
                "resource would fail. Keep the live CRD, or first delete those objects.\n",
                name, TEXT(version));
        arena_reset(&scratch);
    }
    pieces_close(&live);
    arena_deinit(&scratch);
    json_read_free(crd);
    return is_lacking;
}

bool versions_warn(const struct versions *v)
{
    const struct version_use *uses = (const void *)v->uses.data;
    const struct written_crd *crds = (const void *)v->crds.data;
    bool has_warned = false;

    for (size_t i = 0; i < v->uses.len / sizeof *uses; i++)
        has_warned |= warn_of_use(v, &uses[i]);
    for (size_t i = 0; i < v->crds.len / sizeof *crds; i++)
        has_warned |= warn_of_crd(v, &crds[i]);
    return has_warned;
}

void versions_deinit(struct versions *v)
{
    buf_deinit(&v->uses);
    buf_deinit(&v->crds);
    u64_map_deinit(&v->changed);
}
