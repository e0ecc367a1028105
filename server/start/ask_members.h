/* ask_members -- asks the other members of --initial-cluster for the member list and their versions, before this member
 * has a node. The calls block, and run a loop of their own. They fail only for local reasons, or with ERR_STOPPED. */
#ifndef ORLOP_SERVER_START_ASK_MEMBERS_H
#define ORLOP_SERVER_START_ASK_MEMBERS_H

#include "server/start/start_private.h"

struct member_answers {
    bool found;                    /* a member responded to /members */
    struct existing_cluster there; /* the first response, in the order of the URLs */
    const char **urls, **versions; /* the cluster version at each URL; NULL: no response */
    size_t version_count;
    bool downgrading;
};

/* Each request has `timeout_ms`. The results live in m->memory. */
MUST_CHECK err_t ask_members(struct start *m, const struct config *c, uint32_t timeout_ms, struct member_answers *out);
/* Asks until the voters that respond form a quorum with this member, or until the timeout. A refused connection is
 * tried again, because members start together after a power cut. */
MUST_CHECK err_t ask_members_for_quorum(struct start *m, uint32_t timeout_ms, bool *found);

#endif
