/* node_rise -- the first leader of a restored cluster raises its revision. node_rise.c says how. */
#ifndef ORLOP_SERVER_NODE_NODE_RISE_H
#define ORLOP_SERVER_NODE_NODE_RISE_H

#include "server/node/node.h"

/* The rise may be incomplete, so no client will see this revision. */
bool node_rise_is_due(const struct node *n);

#endif
