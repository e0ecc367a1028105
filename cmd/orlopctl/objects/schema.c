#include "cmd/orlopctl/objects/schema.h"

enum { /* the table's short names */
       POINTER = SCHEMA_POINTER,
       LIST = SCHEMA_LIST,
       MAP = SCHEMA_MAP,
       INLINE = SCHEMA_INLINE,
       OMIT_EMPTY = SCHEMA_OMIT_EMPTY,
       OMIT_ZERO = SCHEMA_OMIT_ZERO,
       SOME_RELEASES = SCHEMA_SOME_RELEASES,
       REMOVED = SCHEMA_REMOVED,
};

struct kind {
    const char *api_version, *name;
    const struct schema_field *message;
};

#define F(number, name, type, flags, message, merge_key) {number, SCHEMA_##type, flags, name, message, merge_key},
#define M(message, ...)                                  static const struct schema_field message[] = {__VA_ARGS__{0}};
#include "cmd/orlopctl/objects/schema_table.inc"

const struct schema_field *schema_find(struct bytes api_version, struct bytes kind)
{
    for (const struct kind *k = kinds; k < kinds + sizeof kinds / sizeof *kinds; k++) {
        if (bytes_eq(kind, bytes_str(k->name)) && bytes_eq(api_version, bytes_str(k->api_version)))
            return k->message;
    }
    return NULL;
}
