/* object_wrapping -- the API server's compression and encryption of a stored object.
 *
 * With --storage-compression-config, it wraps a large value:
 *
 *   "\0k8s\1"   CRC-32C of all other bytes, little-endian   the plain length, as a varint   a raw deflate stream
 *   "\0k8s\0"   the same checksum                           the plain bytes, which deflate did not shrink */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_OBJECT_WRAPPING_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_OBJECT_WRAPPING_H

#include "base/arena.h"

struct bytes object_plain(struct arena *arena, struct bytes value); /* decompressed, or else `value` itself */
bool object_is_cbor(struct bytes plain);                            /* as the API server can store custom resources */
/* The provider and the name of the key, as in "k8s:enc:aescbc:v1:key1". Empty: the value is not encrypted. Borrows. */
struct bytes object_encryption_key(struct bytes value);

#endif
