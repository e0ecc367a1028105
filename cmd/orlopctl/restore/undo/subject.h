/* subject -- the namespace or CRD that a command names, in the Kubernetes cluster of the endpoints. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SUBJECT_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_SUBJECT_H

#include "cmd/orlopctl/pieces.h"
#include "cmd/orlopctl/restore/undo/object.h"

/* From --namespace or --crd, and --etcd-prefix. Ends the program on an error. */
struct subject subject_of_flags(struct ctl *c);
/* The prefix of the only cluster among these keys, which it takes. Ends the program if there is none, or several. */
const char *subject_find_prefix(struct ctl *c, struct pieces keys);

#endif
