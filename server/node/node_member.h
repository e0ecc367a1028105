/* node_member -- changes of the membership, as clients ask for them.
 *
 * The checks here are the proposer's (docs/etcd/behaviour.md 4): enough voters started and
 * connected, a learner that has caught up. They look at this member's moment and may differ between
 * members; what decides is checked again when the entry is applied. Add, remove and update may be
 * asked of any member and travel to the leader inside raft; a promotion is decided by the leader,
 * who alone knows how far a learner is, so others ask it.
 *
 * As in etcd only the client's patience limits how long a change takes, but for a promotion that
 * must find the leader. */
#ifndef ORLOP_SERVER_NODE_NODE_MEMBER_H
#define ORLOP_SERVER_NODE_NODE_MEMBER_H

#include "server/node/node.h"

enum { PROMOTE_TEXT_MAX = 256 };

/* Embed; owned by the caller until `done` (once, never from inside the functions below) or
 * node_member_forget(). */
struct member_change {
    struct node_request request;
    struct node *node;
    /* `reply` is the encoded Member*Response, `text` what to tell the client (of the status, unless the leader of a promotion
     * said something of its own). */
    void (*done)(struct member_change *c, enum status status, const char *text, struct bytes reply);
    /* of a promotion */
    struct list link; /* in node->promotions: it looks for the leader */
    uint64_t id, ask_id, deadline_ms;
    struct bytes token;   /* of who asks, set before and borrowed: a leader that is an etcd wants to see it */
    uint64_t after_index; /* a leader decides with this much applied */
};

/* http, https, unix or unixs; of the first two host:port and nothing behind; 1 to 256 of them. */
bool member_urls_are_valid(char *const *urls, size_t count);

/* Another status than OK refuses at once, and `done` will not be called. */
enum status node_member_add(struct node *n, struct member_change *c, char *const *urls, size_t count, bool learner);
enum status node_member_remove(struct node *n, struct member_change *c, uint64_t id);
enum status node_member_update(struct node *n, struct member_change *c, uint64_t id, char *const *urls, size_t count);
enum status node_member_promote(struct node *n, struct member_change *c, uint64_t id);
/* For --auto-join, which makes its own checks: a learner with this ID and name within `max_learners`, a removal that bars no name, and a
 * promotion that this leader proposes now or refuses. */
enum status node_member_add_named(struct node *n, struct member_change *c, uint64_t id, const char *name,
                                  char *const *urls, size_t count, int64_t max_learners);
enum status node_member_remove_replaced(struct node *n, struct member_change *c, uint64_t id);
enum status node_member_promote_now(struct node *n, struct member_change *c, uint64_t id);
void node_member_forget(struct member_change *c); /* the change may still be applied */

#endif
