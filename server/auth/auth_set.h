/* auth_set -- a set of users or roles, by name. Items are immutable and reference-counted, and many sets share them. */
#ifndef ORLOP_SERVER_AUTH_AUTH_SET_H
#define ORLOP_SERVER_AUTH_AUTH_SET_H

#include <stdatomic.h>

#include "base/arena.h"
#include "proto/pb.h"

struct auth_item { /* first in struct auth_user and struct auth_role */
    atomic_uint refs;
    struct arena arena;          /* holds all memory of the item */
    struct bytes name, row;      /* row: the stored encoding */
    struct auth_item **borrowed; /* references to the items that it points into; the array is in its arena */
    size_t borrowed_count;
};
void auth_item_unref(struct auth_item *i);

struct auth_set {             /* zeroed: empty */
    struct auth_item **items; /* sorted by name */
    size_t count;
};

void auth_set_deinit(struct auth_set *s);
struct auth_set auth_set_copy(const struct auth_set *s);
struct auth_item *auth_set_get(const struct auth_set *s, struct bytes name); /* borrowed; NULL: not found */
void auth_set_put(struct auth_set *s, struct auth_item *i); /* takes the reference; replaces a same-named item */
void auth_set_drop(struct auth_set *s, struct bytes name);  /* the name must exist */

/* A sink for changed rows. */
struct auth_rows {
    void (*put)(void *ctx, struct bytes key, struct bytes value);
    void (*remove)(void *ctx, struct bytes key);
    void *ctx;
};
/* Emits the row changes that turn `from` into `to`. A row's key is `prefix` followed by the name. */
void auth_set_diff(const struct auth_set *from, const struct auth_set *to, struct bytes prefix,
                   const struct auth_rows *rows);

#endif
