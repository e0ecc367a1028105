/* routine -- the changes that Kubernetes makes by itself all the time: Leases, Events, its note of the last compaction, and
 * changes of an object's status alone. A write by kubectl is never routine, nor is the approval of a certificate.
 *
 * The text of `diff` counts these instead of listing them, so that the changes that people made can be seen. */
#ifndef ORLOP_CMD_ORLOPCTL_EXTRA_ROUTINE_H
#define ORLOP_CMD_ORLOPCTL_EXTRA_ROUTINE_H

#include "cmd/orlopctl/ctl.h"
#include "cmd/orlopctl/objects/readable.h"

/* Of the values from readable_shown(). A side is NULL if the key did not exist. */
bool routine_includes(struct bytes key, const struct readable *before, const struct readable *after);
/* The prefixes of a cluster's Leases and Events. */
char **routine_prefixes(struct arena *arena, const char *cluster_prefix, size_t *count);
/* Whether to count this change instead of printing it. Never if the diff's `prefix` is longer than the cluster's. A side
 * is NULL if the key did not exist. */
bool routine_hides(const struct ctl *c, struct bytes prefix, const struct orlop_kv *before,
                   const struct orlop_kv *after);
void routine_print_count(uint64_t count);

#endif
