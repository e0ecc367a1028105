#include "cmd/orlopctl/restore/undo/object.h"

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/encoding/text.h"
#include "base/json/read.h"
#include "base/json/scan.h"
#include "cmd/orlopctl/objects/kubernetes.h"
#include "cmd/orlopctl/objects/readable.h"
#include "proto/wire.h"

/* Field numbers. */
enum { META_UID = 5, META_DELETION = 9, META_OWNER = 13 };
enum { OWNER_KIND = 1, OWNER_NAME = 3, OWNER_UID = 4, OWNER_CONTROLLER = 6 };

/* Takes the bytes up to the next slash, and that slash. */
static struct bytes take_word(struct bytes *rest)
{
    const uint8_t *slash = rest->len == 0 ? NULL : memchr(rest->data, '/', rest->len);
    const struct bytes word = bytes_of(rest->data, slash == NULL ? rest->len : (size_t)(slash - rest->data));
    const size_t taken = word.len + (slash != NULL);

    *rest = bytes_of(rest->data + taken, rest->len - taken);
    return word;
}

struct object_name object_name_of(struct bytes prefix, struct bytes key)
{
    struct object_name n = {0};
    struct bytes rest;

    if (key.len <= prefix.len || !bytes_start_with(key, prefix))
        return n;
    rest = bytes_of(key.data + prefix.len, key.len - prefix.len);
    n.resource = take_word(&rest);
    if (memchr(n.resource.data, '.', n.resource.len) != NULL || bytes_eq(n.resource, BYTES_LIT("services")))
        n.resource.len += 1 + take_word(&rest).len;
    n.name = take_word(&rest);
    if (rest.len > 0) {
        n.space = n.name;
        n.name = take_word(&rest);
    }
    return n.name.len == 0 || rest.len > 0 ? (struct object_name){0} : n;
}

struct bytes object_cluster_prefix(struct bytes key)
{
    const struct bytes suffix = BYTES_LIT("/" OBJECT_KUBE_SYSTEM);

    if (key.len < suffix.len || !bytes_eq(bytes_of(key.data + key.len - suffix.len, suffix.len), suffix))
        return (struct bytes){0};
    return bytes_of(key.data, key.len - suffix.len + 1);
}

struct bytes object_crd_name(struct arena *arena, struct bytes resource)
{
    const struct bytes group = take_word(&resource);
    uint8_t *name;

    if (resource.len == 0 || memchr(group.data, '.', group.len) == NULL ||
        bytes_eq(group, BYTES_LIT("apiextensions.k8s.io")) || bytes_eq(group, BYTES_LIT("apiregistration.k8s.io")))
        return (struct bytes){0};
    name = arena_alloc(arena, resource.len + 1 + group.len);
    memcpy(name, resource.data, resource.len);
    name[resource.len] = '.';
    memcpy(name + resource.len + 1, group.data, group.len);
    return bytes_of(name, resource.len + 1 + group.len);
}

bool object_is_any(const struct object_name *n, const char *const *resources)
{
    while (*resources != NULL && !bytes_eq(n->resource, bytes_str(*resources)))
        resources++;
    return *resources != NULL;
}

bool object_holds_data(const struct object_name *n)
{
    return object_is(n, "persistentvolumeclaims", "persistentvolumes");
}

uint64_t object_key_checksum(struct bytes key)
{
    return (uint64_t)key.len << 32 | crc32c_update(0, key.data, key.len);
}

bool subject_contains(const struct subject *s, const struct object_name *n)
{
    return s->space.len > 0 ? bytes_eq(n->space, s->space) : bytes_eq(n->resource, s->resource);
}

bool subject_covers(const struct subject *s, struct bytes key, const struct object_name *n)
{
    return bytes_eq(key, s->key) || subject_contains(s, n);
}

struct json_object *object_json(struct bytes value)
{
    struct arena scratch = {0};
    struct json_object *document = json_read_large(object_plain(&scratch, value));

    arena_deinit(&scratch);
    return document;
}

bool object_crd_lacks(const struct json_object *crd, struct bytes version)
{
    const struct json_object *all = json_get(json_get(crd, "spec"), "versions");

    for (size_t i = 0; i < json_count(all); i++)
        if (bytes_eq(json_as_bytes(json_get(json_at(all, i), "name")), version))
            return false;
    return json_count(all) > 0 && version.len > 0;
}

static void read_protobuf(struct arena *arena, struct bytes value, struct buf *owners, struct object_meta *out)
{
    struct bytes meta = kubernetes_field(kubernetes_body(value), 1);
    struct wire_field f;
    const char *why;

    out->uid = arena_copy(arena, kubernetes_field(meta, META_UID));
    out->deleting = kubernetes_field(meta, META_DELETION).len > 0;
    while (meta.len > 0 && wire_read_field(&meta, &f, &why) == OK) {
        struct object_owner owner;

        if (f.number != META_OWNER || f.kind != WIRE_BYTES)
            continue;
        owner = (struct object_owner){arena_copy(arena, kubernetes_field(f.bytes, OWNER_UID)),
                                      arena_copy(arena, kubernetes_field(f.bytes, OWNER_KIND)),
                                      arena_copy(arena, kubernetes_field(f.bytes, OWNER_NAME))};
        buf_append(owners, &owner, sizeof owner);
        out->controlled |= kubernetes_number(f.bytes, OWNER_CONTROLLER) != 0;
    }
}

/* Skips to the next name in the JSON object that is open at this depth. False: that object has ended. */
static bool next_name(struct json_scanner *s, size_t depth, struct bytes *name)
{
    struct json_token t;

    while (s->depth >= depth && json_scan_next(s, &t)) {
        if (t.kind == JSON_NAME && s->depth == depth) {
            *name = t.text;
            return true;
        }
    }
    return false;
}

static bool next_is(struct json_scanner *s, enum json_token_kind kind, struct json_token *out)
{
    return json_scan_next(s, out) && out->kind == kind;
}

static void read_json_owners(struct arena *arena, struct json_scanner *s, struct buf *owners, struct object_meta *out)
{
    const size_t depth = s->depth + 1;
    struct json_token t;
    struct bytes name;

    while (next_is(s, JSON_OBJECT, &t)) {
        struct object_owner owner = {0};

        while (next_name(s, depth, &name)) {
            struct bytes *text = bytes_eq(name, BYTES_LIT("uid"))    ? &owner.uid
                                 : bytes_eq(name, BYTES_LIT("kind")) ? &owner.kind
                                 : bytes_eq(name, BYTES_LIT("name")) ? &owner.name
                                                                     : NULL;

            if (bytes_eq(name, BYTES_LIT("controller")))
                out->controlled |= next_is(s, JSON_BOOL, &t) && bytes_eq(t.text, BYTES_LIT("true"));
            else if (text != NULL && next_is(s, JSON_STRING, &t))
                *text = arena_copy(arena, t.text);
        }
        buf_append(owners, &owner, sizeof owner);
    }
}

static void read_json_metadata(struct arena *arena, struct json_scanner *s, struct buf *owners, struct object_meta *out)
{
    const size_t depth = s->depth;
    struct json_token t;
    struct bytes name;

    while (next_name(s, depth, &name)) {
        if (bytes_eq(name, BYTES_LIT("uid")))
            out->uid = next_is(s, JSON_STRING, &t) ? arena_copy(arena, t.text) : (struct bytes){0};
        else if (bytes_eq(name, BYTES_LIT("deletionTimestamp")))
            out->deleting = !next_is(s, JSON_NULL, &t);
        else if (bytes_eq(name, BYTES_LIT("ownerReferences")) && next_is(s, JSON_ARRAY, &t))
            read_json_owners(arena, s, owners, out);
    }
    if (s->depth >= depth) /* a syntax error */
        out->uid = (struct bytes){0};
}

/* This runs for every object of a cluster, so it builds no tree, and stops after the metadata. */
static void read_json(struct arena *arena, struct bytes value, struct buf *owners, struct object_meta *out)
{
    struct json_scanner s;
    struct json_token t;
    struct bytes name;
    bool found = false;

    json_scan_init(&s, value);
    if (next_is(&s, JSON_OBJECT, &t))
        while (!found && next_name(&s, 1, &name))
            found = bytes_eq(name, BYTES_LIT("metadata"));
    if (found && next_is(&s, JSON_OBJECT, &t))
        read_json_metadata(arena, &s, owners, out);
    json_scan_deinit(&s);
}

struct object_meta object_meta_of(struct arena *arena, struct bytes value)
{
    struct object_meta meta = {0};
    struct buf owners = {0};
    struct arena scratch = {0};

    value = object_plain(&scratch, value);
    if (kubernetes_is_object(value))
        read_protobuf(arena, value, &owners, &meta);
    else if (bytes_start_with(value, BYTES_LIT("{")))
        read_json(arena, value, &owners, &meta);
    meta.readable = meta.uid.len > 0;
    meta.owner_count = owners.len / sizeof *meta.owners;
    if (owners.len > 0)
        meta.owners = memcpy(arena_alloc(arena, owners.len), owners.data, owners.len);
    buf_deinit(&owners);
    arena_deinit(&scratch);
    return meta.readable ? meta : (struct object_meta){0};
}

bool object_same_encryption_key(struct bytes a, struct bytes b)
{
    const struct bytes shorter = a.len < b.len ? a : b, longer = a.len < b.len ? b : a;

    return bytes_eq(a, b) || (shorter.len > 0 && shorter.len < longer.len && bytes_start_with(longer, shorter) &&
                              longer.data[shorter.len] == ':');
}

bool object_is_helm_release(const struct object_name *n)
{
    return object_is(n, "secrets", "configmaps") && bytes_start_with(n->name, BYTES_LIT("sh.helm.release."));
}

/* The status is a label. The rest of a release is compressed. */
bool object_is_uninstalling(const struct object_name *n, struct bytes value)
{
    const struct bytes status = BYTES_LIT("uninstalling");
    struct arena scratch = {0};
    const struct bytes plain = object_is_helm_release(n) ? object_plain(&scratch, value) : (struct bytes){0};
    const bool has_status = plain.len > 0 && memmem(plain.data, plain.len, status.data, status.len) != NULL;

    arena_deinit(&scratch);
    return has_status;
}

struct bytes object_text(struct arena *arena, struct bytes value, const struct object_field *path)
{
    struct json_object *document;
    const struct json_object *at;

    value = object_plain(arena, value);
    if (kubernetes_is_object(value)) {
        for (value = kubernetes_body(value); path->name != NULL; path++)
            value = kubernetes_field(value, path->number);
        return arena_copy(arena, value);
    }
    for (at = document = json_read_large(value); path->name != NULL; path++)
        at = json_get(at, path->name);
    value = arena_copy(arena, json_as_bytes(at));
    json_read_free(document);
    return value;
}

struct bytes object_volume_name(struct arena *arena, struct bytes claim)
{
    static const struct object_field path[] = {{2, "spec"}, {3, "volumeName"}, {0}};

    return object_text(arena, claim, path);
}

static void add_address(struct arena *arena, struct buf *out, const char *kind, const struct tree *t)
{
    const char *text;

    if (t == NULL || t->text.len == 0 || bytes_eq(t->text, BYTES_LIT("None")) || bytes_eq(t->text, BYTES_LIT("0")))
        return;
    text = text_printf(arena, "%s %.*s", kind, (int)t->text.len, (const char *)t->text.data);
    buf_append(out, &text, sizeof text);
}

const char **object_addresses(struct arena *arena, struct bytes service)
{
    struct arena scratch = {0};
    const struct tree *spec = tree_get(readable_whole(&scratch, service).tree, "spec");
    const struct tree *ips = tree_get(spec, "clusterIPs"), *ports = tree_get(spec, "ports");
    struct buf found = {0};
    const char **list;

    add_address(arena, &found, "cluster IP", tree_get(spec, "clusterIP"));
    for (const struct tree *ip = ips == NULL ? NULL : ips->first; ip != NULL; ip = ip->next)
        add_address(arena, &found, "cluster IP", ip);
    for (const struct tree *port = ports == NULL ? NULL : ports->first; port != NULL; port = port->next)
        add_address(arena, &found, "node port", tree_get(port, "nodePort"));
    add_address(arena, &found, "node port", tree_get(spec, "healthCheckNodePort"));
    buf_append(&found, &(const char *){NULL}, sizeof *list);
    list = memcpy(arena_alloc(arena, found.len), found.data, found.len);
    buf_deinit(&found);
    arena_deinit(&scratch);
    return list;
}
