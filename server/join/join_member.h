/* join_member -- what --auto-join still does for a member that runs, as a step function.
 *
 * From its start until it has settled, it asks the leader to register its peer URLs, and to promote it if it is a
 * learner that joined through --auto-join. Any other learner stays one. Afterwards it does nothing, so a later
 * `member update` is not undone.
 *
 * A member with new peer URLs has either moved, or is a copy of one that still runs. It stays out of Raft until it has
 * asked at the old URLs, so a copy that is refused has not voted, acknowledged or published anything. */
#ifndef ORLOP_SERVER_JOIN_JOIN_MEMBER_H
#define ORLOP_SERVER_JOIN_JOIN_MEMBER_H

#include "server/join/join_gate.h"
#include "server/join/joiner.h"

struct join_member;

struct join_member_options { /* all borrowed */
    struct node *node;
    const struct join_gate *gate;
    struct joiner_options joiner;
    bool has_joined;     /* joiner_has_joined() */
    bool registers_urls; /* false: the URLs are only the flag's default */
};

struct join_member *join_member_new(const struct join_member_options *o);
void join_member_free(struct join_member *m); /* NULL is fine */

uint64_t join_member_deadline_ms(const struct join_member *m);    /* UINT64_MAX: settled or refused */
void join_member_add_url(struct join_member *m, const char *url); /* at which the leader may be */
void join_member_timeout(struct join_member *m, uint64_t now_ms);
void join_member_answered(struct join_member *m, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body);

const char *join_member_status(const struct join_member *m); /* what it waits for; NULL: it has settled */
bool join_member_urls_pending(const struct join_member *m);  /* the cluster has other peer URLs for it */
bool join_member_is_duplicate(const struct join_member *m);  /* a copy of its directory runs; it must stop */
bool join_member_may_be_copy(const struct join_member *m);   /* that is not ruled out yet; for node_options */

#endif
