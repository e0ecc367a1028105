/* node_checkpoint -- keeps the leader's lease timers and the dates of the leases in step, by the rule of lessor.h.
 *
 *   a grant                    gets its date as the leader appends it
 *   a takeover                 the timers follow the dates, as soon as dates count (node_clocks.h); the undated leases
 *                              are dated, and so are those whose dates the next takeover would misjudge
 *   a resume from suspend      the timers follow the dates again
 *   a step of the wall clock   moves no timer; the dates are written again
 *   an etcd member             the dates are removed
 *   a stop of a lone store     the renewed leases are dated
 *
 * A lone store whose wall clock is not set learns nothing of the time before a boot. So it writes its dates again 4, 8,
 * 16, ... ms after its start, and at a stop. At least half of a run then counts after a power loss.
 *
 * With the gate LeaseCheckpoint, the leader also writes etcd's periodic checkpoints (docs/etcd/behaviour.md 3). */
#ifndef ORLOP_SERVER_NODE_NODE_CHECKPOINT_H
#define ORLOP_SERVER_NODE_NODE_CHECKPOINT_H

#include "server/node/node.h"

void node_checkpoint_ttls(struct node *n);               /* before a stop */
bool node_has_pending_checkpoints(const struct node *n); /* appended, and not applied yet */

#endif
