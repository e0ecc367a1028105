/* store -- what the commands for a host read and write in the cluster's key space. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_STORE_H
#define ORLOP_CMD_ORLOPCTL_HOST_STORE_H

#include "cmd/orlopctl/host/local.h"

struct orlop_client *store_connect(struct ctl *c, const struct managed *m); /* it replaces c->client */
/* Why no member is reachable or has a leader. NULL: one serves, or a request fails for another reason. */
const char *store_why_down(struct ctl *c, const struct managed *m);
/* The keys with this prefix that have a value, with spaces between them. NULL: see *why. */
const char *store_keys(struct ctl *c, const struct managed *m, const char *prefix, const char **why);
const char *store_require_keys(struct ctl *c, const struct managed *m, const char *prefix); /* or ends the program */
/* For the same keys, a line KEY=SHA-256 each. */
const char *store_digests(struct ctl *c, const struct managed *m, const char *prefix, const char **why);
/* Lets one host at a time do a task. Returns why this one must wait, or NULL. */
const char *store_take_turn(struct ctl *c, const struct managed *m, const char *task, int64_t ttl_s);
void store_end_turn(struct ctl *c, const struct managed *m, const char *task);

#endif
