/* node_checkpoint -- keeps the remaining TTLs when a sole voter moves to another process, as that of a shared store does.
 *
 * The member writes lease checkpoints when it stops. In case it is killed, it also writes them 4, 8, 16, ... ms
 * after its start: at least half of every run then counts, and the writes soon become rare. These checkpoints
 * count milliseconds, because a run may last less than a second. */
#ifndef ORLOP_SERVER_NODE_NODE_CHECKPOINT_H
#define ORLOP_SERVER_NODE_NODE_CHECKPOINT_H

#include <stdbool.h>

struct node;

void node_expect_takeovers(struct node *n); /* before its first event */
bool node_keeps_ttls(const struct node *n); /* it expects takeovers, and is the only voter */
void node_checkpoint_ttls(struct node *n);  /* proposes them now, if it keeps them */

#endif
