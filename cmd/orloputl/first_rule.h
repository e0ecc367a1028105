/* first_rule -- the quota rules that a new cluster starts with (admin/quota/quota_rule.h).
 *
 * orlopctl passes them in its request. They are written into the first state, so
 * that they are in force before the first client connects, and an interrupted `init` cannot leave a cluster without
 * them. */
#ifndef ORLOP_CMD_ORLOPUTL_FIRST_RULE_H
#define ORLOP_CMD_ORLOPUTL_FIRST_RULE_H

#include "admin/managed/variables.h"
#include "cmd/orloputl/utl.h"
#include "storage/kv/kv_store.h"

/* `store_bytes` is the storage quota, or QUOTA_NO_LIMIT. Data that has a rule for the same pattern keeps that one.
 * A rule is also left out if `doctor` would warn of it at once; only then `obstacles` gets the reason, by pattern. */
MUST_CHECK err_t first_rules_write(struct utl *u, struct kv_store *store, uint64_t store_bytes,
                                   struct variables *obstacles);

#endif
