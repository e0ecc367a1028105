/* auth_set -- users or roles by name. What is in one never changes, is counted, and belongs to many
 * sets at once. */
#ifndef ORLOP_SERVER_AUTH_AUTH_SET_H
#define ORLOP_SERVER_AUTH_AUTH_SET_H

#include <stdatomic.h>

#include "base/arena.h"
#include "proto/pb.h"

struct auth_item { /* first in struct auth_user and struct auth_role */
    atomic_uint refs;
    struct arena arena;          /* holds all there is of it */
    struct bytes name, row;      /* row: as it is stored */
    struct auth_item **borrowed; /* references to the items that it points into; the array is in its arena */
    size_t borrowed_count;
};
void auth_item_unref(struct auth_item *i);

struct auth_set {             /* zeroed: empty */
    struct auth_item **items; /* by name */
    size_t count;
};

void auth_set_deinit(struct auth_set *s);
struct auth_set auth_set_copy(const struct auth_set *s);
struct auth_item *auth_set_get(const struct auth_set *s, struct bytes name); /* borrowed; NULL: not there */
void auth_set_put(struct auth_set *s, struct auth_item *i); /* takes the reference; replaces one of that name */
void auth_set_drop(struct auth_set *s, struct bytes name);  /* which is there */

/* Where rows are written to. */
struct auth_rows {
    void (*put)(void *ctx, struct bytes key, struct bytes value);
    void (*remove)(void *ctx, struct bytes key);
    void *ctx;
};
/* The rows that make a table of `from` one of `to`; their keys are the prefix and the name. */
void auth_set_diff(const struct auth_set *from, const struct auth_set *to, struct bytes prefix,
                   const struct auth_rows *rows);

#endif
