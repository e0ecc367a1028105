/* node_checkpoint -- lets TTLs run on while an embedded sole voter is closed, or another process takes it over.
 *
 * A lease is dated if its row has a clock reading (server/apply/clock_reading.h) beside the time that was left then. A
 * start subtracts the time since that reading, and revokes the leases that have expired before it serves.
 *
 *   a grant                   dates the lease, with its full TTL
 *   a renewal                 first clears the checkpoint and the date, because later renewals are not logged
 *   4, 8, 16, ... ms after    checkpoint every lease, so at least half of a run counts after a kill, whatever the clocks
 *   the start, and a step     say then. They leave a lease undated if it was renewed in this run: its next renewal may
 *   of the wall clock         need a response before the checkpoint can be cleared (node_lease_call.c)
 *   a stop                    checkpoints and dates every lease
 *
 * These checkpoints count milliseconds, because a run may last less than a second.
 *
 * Invariants:
 *   1. A dated lease has a checkpoint, so every release removes the date before it renews the lease.
 *   2. Unless a checkpoint is in flight, a date ends its lease at most LEASE_DATE_LAG_MS before the running timer. */
#ifndef ORLOP_SERVER_NODE_NODE_CHECKPOINT_H
#define ORLOP_SERVER_NODE_NODE_CHECKPOINT_H

#include "server/node/node.h"

/* A lease is dated when it is proposed, and its TTL starts when it is applied. A longer delay is worth a checkpoint. */
enum { LEASE_DATE_LAG_MS = 200 };

bool node_keeps_ttls(const struct node *n); /* it has read_clocks(), and is the only voter */
/* It keeps them, and the entries that clear checkpoints wait behind a write that takes long to apply. */
bool node_is_clearing_held_up(const struct node *n);
void node_checkpoint_ttls(struct node *n);               /* before a stop: proposes them now, if it keeps them */
bool node_has_pending_checkpoints(const struct node *n); /* proposed, and neither applied nor lost yet */

/* Takes a new proposal's envelope, and returns it with a clock reading if it needs one. */
struct raft_block *node_date_proposal(struct node *n, enum request_kind kind, struct raft_block *envelope);
/* How long ago a grant of this run was dated. 0: it has no date. UINT64_MAX: the wall clock was set since. */
uint64_t node_date_lag_ms(const struct node *n, const struct clock_reading *date);
/* Proposes a checkpoint of a lease whose TTL has started later than its date says. */
void node_date_again(struct node *n, int64_t id);

#endif
