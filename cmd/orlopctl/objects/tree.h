/* tree -- a JSON value in an arena, which can be built and changed, unlike the documents of base/json/read.h.
 *
 * Members keep their order, and numbers their digits. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_TREE_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_TREE_H

#include "base/arena.h"
#include "base/buf.h"

enum {
    TREE_DEPTH_MAX = 256,       /* trees are walked recursively; the schemas in CRDs nest about 60 deep */
    TREE_BYTES_MAX = 256 << 20, /* of the arena; a node takes 80 bytes, and can come from two */
};

#define TREE_MASK "(masked)"

enum tree_kind {
    TREE_LITERAL, /* null, true, false or a number */
    TREE_STRING,
    TREE_MASKED, /* `text` is for comparisons, and is never shown */
    TREE_OBJECT,
    TREE_ARRAY,
};

struct tree {
    enum tree_kind kind;
    struct bytes name;     /* of a member of an object */
    struct bytes text;     /* of a leaf */
    const char *merge_key; /* of an array: the member that identifies an element. NULL: not known */
    struct tree *first, *last, *next;
};

struct tree *tree_new(struct arena *arena, enum tree_kind kind, struct bytes text); /* borrows `text` */
void tree_add(struct tree *parent, struct bytes name, struct tree *child);
/* The first member with that name. NULL: there is none, or `object` is NULL. */
struct tree *tree_get(const struct tree *object, const char *name);
struct bytes tree_text(const struct tree *object, const char *name); /* empty unless the member is a string */
/* Removes every member with that name, and returns the last. `object` may be NULL. */
struct tree *tree_take(struct tree *object, const char *name);
size_t tree_count(const struct tree *parent);
void tree_mask(struct arena *arena, struct tree *t);

/* NULL: `text` is not one JSON value in valid Unicode, or it exceeds `depth_max` or TREE_BYTES_MAX. Borrows `text`. */
struct tree *tree_parse(struct arena *arena, struct bytes text, size_t depth_max);
/* Both write JSON that is safe to show on a terminal. */
void tree_write(struct buf *out, const struct tree *t);
void tree_write_indented(struct buf *out, const struct tree *t);

#endif
