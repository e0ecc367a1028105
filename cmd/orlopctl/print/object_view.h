/* object_view -- Kubernetes objects and other JSON, as they are shown to people.
 *
 * Every function reads values through readable_shown(), so none can show a value of a Secret. All output is printable.
 * A function that returns false has appended nothing, and the caller shows the value as text or bytes. */
#ifndef ORLOP_CMD_ORLOPCTL_PRINT_OBJECT_VIEW_H
#define ORLOP_CMD_ORLOPCTL_PRINT_OBJECT_VIEW_H

#include "cmd/orlopctl/objects/readable.h"

/* "v1 Pod default/web-1", or that the value is encrypted, masked or CBOR. False: the value is no Kubernetes object. */
bool object_view_title(struct buf *out, struct bytes key, struct bytes value);
bool object_view_title_of(struct buf *out, const struct readable *r); /* the same, from readable_shown() */
/* The object as indented JSON, without a last newline. False: the value is no Kubernetes object. */
bool object_view_whole(struct buf *out, struct bytes key, struct bytes value);

struct object_change {
    struct bytes key, before, after;
    bool is_undone;     /* `before` is the later write */
    bool is_plan;       /* the change is still to be made, so it has no field manager */
    bool compares_text; /* two plain texts are compared as well, like one field */
};
/* Continues the line that names the key: the field managers that made the change, and then a line for each field. False:
 * one of the values cannot be read as JSON. */
bool object_view_change(struct buf *out, struct object_change change);
/* The same fields as the member "fields" of a JSON object. It is left out if one of the values cannot be read. */
void object_view_change_json(struct buf *out, struct object_change change);

#endif
