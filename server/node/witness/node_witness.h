/* node_witness -- connects Raft to the witness (raft/witness.h), sets one up, and says what state it is in.
 *
 * A leader sets up a new witness while the cluster has two voters and none that works, all members announce
 * CAPABILITY_WITNESS, and the other voter responds and has stored a pulse in the same store. When the voters change, every
 * member retires the old one. So a server that was removed by a recovery stops, or cannot be elected. */
#ifndef ORLOP_SERVER_NODE_WITNESS_NODE_WITNESS_H
#define ORLOP_SERVER_NODE_WITNESS_NODE_WITNESS_H

#include "server/node/node.h"

/* The result of node_options.call_witness: exactly one for each call, and never from inside it. */
void node_witnessed(struct node *n, uint64_t now_ms, const struct witness_result *result, const char *error);

/* When the member serves no more requests. The pulse is stored, or has failed, once node_calls_witness() is false. */
void node_store_last_pulse(struct node *n);
bool node_calls_witness(const struct node *n);

bool node_needs_witness(const struct node *n);            /* it runs with one, and is one of two voters */
uint64_t node_witness_responded_ms(const struct node *n); /* when a call last succeeded; 0: never */
/* What keeps the witness from covering a failure; NULL: nothing, or none is needed. Borrowed for this turn. */
const char *node_witness_problem(const struct node *n);

#endif
