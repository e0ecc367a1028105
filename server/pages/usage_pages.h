/* usage_pages -- usage by prefix, as Prometheus metrics and as JSON. */
#ifndef ORLOP_SERVER_USAGE_PAGES_H
#define ORLOP_SERVER_USAGE_PAGES_H

#include "server/usage/prefix_quotas.h"
#include "server/usage/usage.h"

/* orlop_usage_*{prefix="..."}, with binary bytes written as \xff. Appends nothing until the first count is
 * complete. */
void usage_metrics(struct usage *u, struct buf *out);
/* One object; prefixes in base64. */
void usage_json(struct usage *u, struct buf *out);
/* The rules, each with its fullest prefixes. A limit that is not set is left out. */
void quotas_json(struct prefix_quotas *q, struct buf *out);

#endif
