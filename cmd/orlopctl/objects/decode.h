/* decode -- turns a Kubernetes object in protobuf into the JSON that Kubernetes' Go types give for it.
 *
 * Go reads the message into a struct and writes that struct. So a missing field is a zero value or a nil pointer, and
 * its flags in the schema decide whether the JSON has it. Nothing is defaulted, and no version is converted. */
#ifndef ORLOP_CMD_ORLOPCTL_OBJECTS_DECODE_H
#define ORLOP_CMD_ORLOPCTL_OBJECTS_DECODE_H

#include "cmd/orlopctl/objects/tree.h"

struct decoded {
    struct tree *tree; /* NULL: the kind is unknown, or the value is malformed or too large */
    const char *flaw;  /* why `tree` is missing or inexact, as a clause. NULL: it is the whole object */
};

/* `value` satisfies kubernetes_is_object(), and is borrowed by the result. An unknown field is named by its number. */
struct decoded decode_object(struct arena *arena, struct bytes value);

#endif
