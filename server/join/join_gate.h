/* join_gate -- the cluster's side of --auto-join: responds to joiners, and on the leader changes the membership.
 *
 * It has no timer and keeps nothing durable. Each request is judged by the applied membership, and causes at most one
 * proposal. A joiner repeats its request, so after a crash or a leader change the next leader continues:
 *
 *     name held by a silent member ──remove──► name free ──add learner──► admitted ──promote──► voter
 *     URL of a `member add` ──publish the joiner's incarnation──► admitted
 *
 * Invariants:
 *   1. Only a leader proposes, one change at a time, and only while it is in contact with a quorum of voters that does
 *      not include the member to be replaced.
 *   2. A member is replaced only if no member that the joiner reaches is connected to it, and the leader has found it
 *      silent for an election timeout. If it returns later, its ID is a removed one and it stops.
 *   3. A member ID is given only to the data directory that it is bound to, and only until that member has started.
 *   4. A name that an operator removed is not added. The gate's own removals are marked, and bar no name.
 *      A removed member that has data returns only after a recovery: --force-new-cluster may have been a mistake.
 *   5. Without authenticated peers, nothing is granted while client authentication is on. Nothing is granted to
 *      a caller whose certificate may be a client's.
 *   6. Nothing is granted to a process with another token, or with a name that several members have.
 *   7. Nothing is proposed for a process until the leader has reached it at each of its peer URLs.
 *   8. --max-learners limits the learners that are catching up. A permanent or a dead one blocks nobody. */
#ifndef ORLOP_SERVER_JOIN_JOIN_GATE_H
#define ORLOP_SERVER_JOIN_JOIN_GATE_H

#include "server/join/joiner.h"
#include "server/node/node.h"

struct join_gate;

enum join_change { JOIN_REMOVE, JOIN_ADD, JOIN_BIND, JOIN_UPDATE, JOIN_PROMOTE };

struct join_gate_options { /* all borrowed */
    struct node *node;
    struct incarnations *met;
    struct join_request own; /* describes this member */
    struct join_transport transport;
    bool forms_alone;         /* with an empty directory, this member's flags would form a cluster of one */
    bool peers_authenticated; /* every caller has shown a trusted certificate */
    uint64_t election_ms;
    int64_t max_learners;
    /* A change of the member `id` was proposed for the process `name`. */
    void (*proposed)(void *ctx, enum join_change change, uint64_t id, const char *name);
    size_t (*strangers)(void *ctx); /* how many members of another history dial this one; may be NULL */
    void *ctx;
};

struct join_gate *join_gate_new(const struct join_gate_options *o);
void join_gate_free(struct join_gate *g); /* before the node; NULL is fine */

/* Appends the response. False: the request is invalid. node_turn() must follow. */
bool join_gate_asked(struct join_gate *g, uint64_t now_ms, struct bytes request, bool may_be_client,
                     struct buf *response);
/* The end of a request on `transport`. False: it was not the gate's. */
bool join_gate_answered(struct join_gate *g, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body);
/* Why this member has no leader, and the remedy. */
void join_gate_explain_no_leader(const struct join_gate *g, char out[JOIN_TEXT_MAX]);
bool join_has_urls(const struct member_info *m, const struct join_request *q); /* exactly those of `q` */

#endif
