/* schema -- the numbers, names and types of the fields of Kubernetes' built-in kinds.
 *
 * tests/apps/kubernetes/schema/generate writes the table, schema_table.inc, from the Go types of k8s.io/api. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_SCHEMA_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_SCHEMA_H

#include "base/bytes.h"

enum schema_type {
    SCHEMA_BOOL,
    SCHEMA_INT32,
    SCHEMA_INT64,
    SCHEMA_STRING,
    SCHEMA_BYTES,
    SCHEMA_MESSAGE,
    /* Messages with a JSON form of their own. */
    SCHEMA_TIME,
    SCHEMA_MICRO_TIME,
    SCHEMA_QUANTITY,
    SCHEMA_INT_OR_STRING,
    SCHEMA_RAW_JSON, /* RawExtension and FieldsV1 */
    SCHEMA_EXTRA_VALUE,
};

enum schema_flag {
    SCHEMA_POINTER = 1 << 0,
    SCHEMA_LIST = 1 << 1,
    SCHEMA_MAP = 1 << 2,    /* from strings to the type */
    SCHEMA_INLINE = 1 << 3, /* in JSON, its fields belong to the enclosing object */
    SCHEMA_OMIT_EMPTY = 1 << 4,
    SCHEMA_OMIT_ZERO = 1 << 5,
    SCHEMA_SOME_RELEASES = 1 << 6, /* others lack the field, so it has no zero value if it is missing */
    SCHEMA_REMOVED = 1 << 7,       /* earlier releases wrote it, and the API server now ignores it */
};

/* A message is an array of these, in the order of its JSON, which ends with number 0. */
struct schema_field {
    uint16_t number;
    uint8_t type, flags;
    const char *name;
    const struct schema_field *message; /* of SCHEMA_MESSAGE */
    const char *merge_key;              /* of a list, or NULL */
};

const struct schema_field *schema_find(struct bytes api_version, struct bytes kind); /* NULL: unknown */

#endif
