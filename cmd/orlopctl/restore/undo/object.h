/* object -- what the key and the value of a stored Kubernetes object tell without its schema.
 *
 *   <prefix>/<resource>/<name>   or   <prefix>/<resource>/<namespace>/<name>
 *
 * A resource is one word, or "<group>/<plural>", or "services/<word>". A value is protobuf (objects/kubernetes.h) or JSON.
 * The functions below also take a compressed one. Anything else is opaque, and usually encrypted. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_OBJECT_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_OBJECT_H

#include "base/arena.h"
#include "cmd/orlopctl/objects/object_wrapping.h"

#define OBJECT_NAMESPACES     "namespaces"
#define OBJECT_CRDS           "apiextensions.k8s.io/customresourcedefinitions"
#define OBJECT_SERVICES       "services/specs"
#define OBJECT_KUBE_SYSTEM    OBJECT_NAMESPACES "/kube-system" /* every cluster has it */
#define OBJECT_DEFAULT_PREFIX "/registry/"

struct object_name { /* borrows from the key; all empty if that is no object's */
    struct bytes resource, space, name;
};
/* `prefix` ends with a slash. */
struct object_name object_name_of(struct bytes prefix, struct bytes key);
/* For the key of the namespace kube-system, the prefix of its cluster. Otherwise empty. Borrows. */
struct bytes object_cluster_prefix(struct bytes key);
/* "<plural>.<group>" for the resource "<group>/<plural>". Otherwise empty, also for CRDs and APIServices. */
struct bytes object_crd_name(struct arena *arena, struct bytes resource);
/* Whether its resource is one of these, which end with NULL. */
bool object_is_any(const struct object_name *n, const char *const *resources);
#define object_is(n, ...) object_is_any(n, (const char *const[]){__VA_ARGS__, NULL})

bool object_holds_data(const struct object_name *n); /* a claim or a volume */
uint64_t object_key_checksum(struct bytes key);      /* never 0 */

struct json_object *object_json(struct bytes value);                        /* as json_read_large() */
bool object_crd_lacks(const struct json_object *crd, struct bytes version); /* false if either is not known */

struct object_owner {
    struct bytes uid, kind, name;
};

struct object_meta { /* all zero if the value is opaque */
    struct bytes uid;
    struct object_owner *owners;
    size_t owner_count;
    bool readable;
    bool controlled; /* an owner is its controller */
    bool deleting;   /* it has a deletionTimestamp */
};
struct object_meta object_meta_of(struct arena *arena, struct bytes value); /* copies */
/* Compares two results of object_encryption_key(). A name may have colons, as k3s's do, and nothing else separates it
 * from the ciphertext. So about one result in 700 ends with a colon and some random bytes, and such an end is ignored. */
bool object_same_encryption_key(struct bytes a, struct bytes b);

bool object_is_helm_release(const struct object_name *n);
bool object_is_uninstalling(const struct object_name *n, struct bytes value); /* a Helm release with that status */

struct object_field { /* in protobuf and in JSON; the numbers are those of the stable APIs */
    uint64_t number;
    const char *name;
};
/* The string at a path that ends with a zeroed field. Empty if it is missing, or the value is opaque. Copies. */
struct bytes object_text(struct arena *arena, struct bytes value, const struct object_field *path);
struct bytes object_volume_name(struct arena *arena, struct bytes claim); /* likewise */
/* Those of a Service that no other may have: "cluster IP 10.0.0.5", "node port 30080". The list ends with NULL. */
const char **object_addresses(struct arena *arena, struct bytes service);

/* The namespace or CRD whose deletion is undone. */
struct subject {
    const char *text;      /* "namespace shop" */
    struct bytes prefix;   /* of the cluster's keys, with its slash */
    struct bytes key;      /* of its own object */
    struct bytes space;    /* of a namespace, or empty */
    struct bytes resource; /* of a CRD, or empty */
};
bool subject_contains(const struct subject *s, const struct object_name *n);
bool subject_covers(const struct subject *s, struct bytes key, const struct object_name *n); /* or is that object */

#endif
