/* object_key -- the cluster's prefix in the key of a Kubernetes object.
 *
 * That prefix has any number of words, so a key is read from its end. All results borrow from the key. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_OBJECT_KEY_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_OBJECT_KEY_H

#include "cmd/orlopctl/objects/readable.h"

/* Removes the last word with the slash before it, and returns that word. */
struct bytes object_key_take_word(struct bytes *key);
/* Leaves what is before the last word of the resource, and returns that word. */
struct bytes object_key_take_resource(struct bytes *key, bool is_namespaced);
bool object_key_has_namespace(const struct readable *r); /* according to its metadata */
/* Without its last slash. If the object cannot be read, it is the shortest that fits. Empty: `r` is no Kubernetes object,
 * or the key has too few words. */
struct bytes object_key_prefix(struct bytes key, const struct readable *r);

#endif
