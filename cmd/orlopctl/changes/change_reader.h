/* change_reader -- fills the index from this host's backup: first what is newer than it, then the last day, then the rest.
 *
 * It is a process of its own, which ends when the page cancels it or falls silent. Its orloputl then ends too, and removes
 * its scratch copy. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_READER_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_READER_H

#include "cmd/orlopctl/changes/change_index.h"
#include "cmd/orlopctl/ctl.h"

/* The caller has CHANGE_LOCK_NEXT_READER. It waits for the reader before it. An error ends the process. */
void change_reader_run(struct ctl *c, struct change_index *x);

#endif
