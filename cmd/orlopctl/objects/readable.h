/* readable -- a stored value as a JSON tree, whether it is stored as protobuf or JSON, and plain or compressed. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_READABLE_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_READABLE_H

#include "cmd/orlopctl/objects/tree.h"

enum readable_kind {
    READABLE_OTHER,
    READABLE_ENCRYPTED, /* by the API server */
    READABLE_MASKED,    /* has the key of a Secret, but is no Kubernetes object; none of it may be shown */
    READABLE_CBOR,      /* not decoded */
    READABLE_UNDECODED, /* a Kubernetes object in protobuf, of an unknown kind or malformed */
    READABLE_OBJECT,    /* a Kubernetes object */
    READABLE_JSON,      /* any other JSON object or array */
};

struct readable {
    enum readable_kind kind;
    struct bytes plain;    /* the value, decompressed */
    struct tree *tree;     /* of READABLE_OBJECT and READABLE_JSON, or else NULL */
    struct tree *managers; /* managedFields, once it is hidden; or NULL */
    const char *flaw;      /* why `tree` is not the whole value, as a clause; or NULL */
};

/* These borrow `value`. The first has everything, and is only for output that is meant to be unmasked. */
struct readable readable_whole(struct arena *arena, struct bytes value);
/* For people. A Kubernetes object lacks resourceVersion, managedFields and the annotations that hold a copy of it, and
 * the values of a Secret are masked, with those of most of its annotations. */
struct readable readable_shown(struct arena *arena, struct bytes key, struct bytes value);

#endif
