/* kubernetes -- decodes the self-describing part of stored Kubernetes objects.
 *
 * The API server writes most objects as "k8s\0" and a runtime.Unknown message:
 *
 *   1 typeMeta     1 apiVersion, 2 kind
 *   2 raw          the object; its field 1 is an ObjectMeta, and the rest depends on its kind
 *
 * The type and the metadata of every object can therefore be decoded without a schema, and nothing else.
 * objects/decode.h decodes the rest. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_KUBERNETES_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_KUBERNETES_H

#include "base/buf.h"

bool kubernetes_is_object(struct bytes value);
struct bytes kubernetes_body(struct bytes value); /* the message `raw` of an object */
/* The first field with this number; empty or 0: there is none. */
struct bytes kubernetes_field(struct bytes message, uint64_t number);
uint64_t kubernetes_number(struct bytes message, uint64_t number);
/* Appends {"apiVersion":"v1","kind":"Pod","metadata":{...}}; what cannot be read is left out.
 * `is_for_people` leaves out kubernetes_applied_copies, and masks the annotations of a Secret. */
void kubernetes_json(struct buf *out, struct bytes value, bool is_for_people);
/* Appends "v1 Pod default/web-1". */
void kubernetes_title(struct buf *out, struct bytes value);

struct kubernetes_name {
    struct bytes api_version, kind, space, name;
};
void kubernetes_title_of(struct buf *out, struct kubernetes_name n);

/* `kubectl apply`, kapp and k3s keep the whole object in an annotation, with a Secret's data. It is no metadata, and later
 * changes of the object leave it outdated. The list of these annotations ends with NULL. */
extern const char *const kubernetes_applied_copies[];
/* Any controller may repeat a Secret's data in an annotation, so only those that are known to hold a name are shown. */
bool kubernetes_is_harmless_annotation(struct bytes name);

#endif
