/* node_alarms -- the alarms as this member shows them, and the end of those whose cause is gone.
 *
 * The cluster's alarms are replicated. The leader disarms a NOSPACE alarm that a quota raised (struct alarm's by_quota)
 * once the quota has had room for a few seconds. It disarms the CORRUPT alarm of a member that was removed. It proposes
 * the same request as an operator would, so etcd and older releases apply it alike. Every other alarm lasts until an operator disarms it.
 *
 * While the disk of this member is full, it rejects every write for that reason alone. It then shows NOSPACE for
 * itself, which nobody has to disarm, and which the other members do not know. */
#ifndef ORLOP_SERVER_NODE_NODE_ALARMS_H
#define ORLOP_SERVER_NODE_NODE_ALARMS_H

#include "base/arena.h"
#include "server/apply/applier.h"

struct node;

enum { NOSPACE_CLEARS_AFTER_MS = 5000 };

const struct alarm *node_alarms(const struct node *n, struct arena *arena, size_t *count);

#endif
