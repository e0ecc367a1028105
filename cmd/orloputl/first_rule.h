/* first_rule -- the quota rule that a new cluster starts with (admin/quota/quota_rule.h).
 *
 * orlopctl passes it in the unlisted flag --first-quota-rule. It is written into the first state, so that it is in force
 * before the first client connects, and an interrupted `init` cannot leave a cluster without it. */
#ifndef ORLOP_CMD_ORLOPUTL_FIRST_RULE_H
#define ORLOP_CMD_ORLOPUTL_FIRST_RULE_H

#include "cmd/orloputl/utl.h"
#include "storage/kv/kv_store.h"

/* `store_bytes` is the storage quota, or QUOTA_NO_LIMIT. Data that has a rule for the same pattern keeps that one.
 * The rule is also left out if `doctor` would warn of it at once; only then *obstacle is set, to the reason. */
MUST_CHECK err_t first_rule_write(struct utl *u, struct kv_store *store, uint64_t store_bytes, const char **obstacle);

#endif
