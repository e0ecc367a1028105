/* splice -- moves fields between stored Kubernetes objects, in protobuf or JSON, and leaves all other bytes as they are.
 *
 * An object is split only along the paths that are asked for, so unknown fields survive. A path has at most two names,
 * which for protobuf are those of the schema. Everything lives in the arena, and borrows the value. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SPLICE_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SPLICE_H

#include "base/arena.h"

struct splice_part; /* a field. Those of a repeated field form a list; NULL: it is missing */

struct splice {
    struct arena *arena;
    struct bytes plain;
    struct splice_part *root;
    struct bytes version; /* its apiVersion */
    bool is_json;
    bool is_known; /* False: it is protobuf without a schema, so only its metadata has names */
};

struct splice_path {
    const char *parent; /* NULL: the object itself */
    const char *name;
};

/* False: it is neither JSON nor Kubernetes' protobuf, or it is malformed, or lacks metadata. */
bool splice_open(struct splice *s, struct arena *arena, struct bytes value);
struct bytes splice_value(const struct splice *s); /* not compressed */

struct splice_part *splice_take(struct splice *s, struct splice_path path);
/* Adds a field that the object lacks. It is from an object of the same encoding and version, or from the metadata. */
void splice_put(struct splice *s, struct splice_path path, struct splice_part *field);
bool splice_same(const struct splice_part *a, const struct splice_part *b);
/* Whether the two have the same fields below that parent. */
bool splice_same_below(struct splice *a, struct splice *b, const char *parent);

/* The encoded value, without the quotes of a JSON string. Empty: it is missing, or a number in protobuf. */
struct bytes splice_text(struct splice *s, struct splice_path path);
int64_t splice_number(struct splice *s, struct splice_path path);                  /* 0: it is missing */
void splice_set_text(struct splice *s, struct splice_path path, const char *text); /* which needs no escapes */
void splice_set_number(struct splice *s, struct splice_path path, int64_t number);
/* Removes the elements of a list whose positions are marked. */
void splice_remove_elements(struct splice *s, struct splice_path path, const bool *marks, size_t count);

#endif
