/* kubernetes -- what Kubernetes stores, as far as it describes itself.
 *
 * Its API server writes most objects as "k8s\0" and a message runtime.Unknown:
 *
 *   1 typeMeta     1 apiVersion, 2 kind
 *   2 raw          the object; its field 1 is an ObjectMeta, what else it has depends on its kind
 *
 * So type, name, labels and the like can be read of every object, and the rest of none. Nothing
 * here changes what is stored. */
#ifndef ORLOP_CLIENT_CTL_KUBERNETES_H
#define ORLOP_CLIENT_CTL_KUBERNETES_H

#include "base/buf.h"

bool kubernetes_is_object(struct bytes value);
/* Appends {"apiVersion":"v1","kind":"Pod","metadata":{...}}; what cannot be read is left out. */
void kubernetes_json(struct buf *out, struct bytes value);
/* Appends "v1 Pod default/web-1". */
void kubernetes_title(struct buf *out, struct bytes value);

#endif
