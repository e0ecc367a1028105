/* usage_pages -- usage by prefix as Prometheus and programs read it. */
#ifndef ORLOP_SERVER_USAGE_PAGES_H
#define ORLOP_SERVER_USAGE_PAGES_H

#include "server/usage/usage.h"

/* orlop_usage_*{prefix="..."}; bytes that are no text stand there as \xff. Nothing before all is
 * counted. */
void usage_metrics(struct usage *u, struct buf *out);
/* One object; prefixes in base64. */
void usage_json(struct usage *u, struct buf *out);

#endif
