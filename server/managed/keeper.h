/* keeper -- every decision of a managed member, as a step function without sockets, files or a clock.
 *
 * It holds the shared state, and exchanges it with each other member: at the start, after a change, every second while
 * their Raft link is down, and otherwise every five minutes. A member that waits for its data takes part too.
 *
 * Invariants:
 *   1. A member serves only after it has tried each peer URL of its cluster once. A sole voter has none to try, so it
 *      gives members that joined later an election timeout to dial it (server/node/node_lineage.c).
 *   2. It retires only on a response from one of those URLs, or when a successor has it as a member.
 *   3. A server that has left gets no state, and its own is not merged.
 *   4. A change of the settings is accepted only by the leader, on top of its current ones.
 *   5. A voter restarts only after its new configuration has passed a check, after every member with a lower name has
 *      restarted, and while the other voters are a quorum. Of two voters, the other must serve. A member that has long
 *      been without a leader needs only the check.
 *   6. A state is merged only from a peer URL in the member list, because Raft lets no copy of a member register one.
 *      Any other server may read. Without a leader it may also say where the servers are, as all may have moved.
 *   7. The leader copies each issued and revoked certificate into the store, and every member takes the store's
 *      (certificate_copies.h). Before a member first serves, it has tried to write the revocations to its files.
 *   8. Only the leader forgets certificates, by a time on which a majority agrees, and only while every member's last
 *      message has shown that it refuses the forgotten ones. */
#ifndef ORLOP_SERVER_MANAGED_KEEPER_H
#define ORLOP_SERVER_MANAGED_KEEPER_H

#include "admin/managed/managed_dir.h"
#include "admin/managed/managed_message.h"
#include "server/apply/applier.h"
#include "server/managed/certificate_copies.h"

struct keeper;

struct keeper_facts {
    uint64_t now_ms;
    const struct cluster_info *cluster; /* NULL: the member waits for its data, and the rest is zero */
    const struct auth_state *auth;
    uint64_t cluster_id, member_id, term;
    uint64_t restored_cluster_id; /* whose backup its data came from; 0: none */
    uint64_t leaderless_ms;
    uint64_t agreed_unix_ms;                        /* node_agreed_unix_ms() */
    bool changes_roles;                             /* the last change_roles() has not ended yet */
    bool serves, leads, cannot_store, has_one_copy; /* as in struct managed_message */
};

struct keeper_options {
    const struct managed *started; /* what the member runs with; borrowed */
    uint64_t now_ms, election_ms;
    bool is_vetted; /* invariant 1 holds already */
    /* A request to MANAGED_MERGE_PATH, or with `body` NULL as a guest to MANAGED_SUCCESSOR_PATH. Each URL has one at a
     * time. keeper_answered() reports its end, never from inside this call. */
    void (*ask)(void *ctx, const char *url, const char *body);
    bool (*is_connected)(void *ctx, uint64_t member_id);
    /* Proposes them. Those that fail are repeated at a later step. */
    void (*change_roles)(void *ctx, const struct role_changes *changes);
    void *ctx;
};

struct keeper *keeper_new(const struct keeper_options *o);
void keeper_free(struct keeper *k);

enum keeper_order {
    KEEPER_RUN,
    KEEPER_CHECK,   /* check the new configuration, and call keeper_checked() */
    KEEPER_RESTART, /* this and the next two are final */
    KEEPER_FOLLOW,  /* stop serving at once, store keeper_state() as the successor's, and restart */
    KEEPER_DISMISS, /* stop serving at once, and do not start again */
};
/* After each event below, and at keeper_deadline_ms(). */
enum keeper_order keeper_step(struct keeper *k, const struct keeper_facts *f);
uint64_t keeper_deadline_ms(const struct keeper *k, uint64_t now_ms);

void keeper_merge(struct keeper *k, const struct shared_state *stored);
/* The state of that generation is on disk and its files are derived, unless there is a `problem`. */
void keeper_stored(struct keeper *k, uint64_t generation, const char *problem);
void keeper_checked(struct keeper *k, uint64_t now_ms, const char *problem);
void keeper_answered(struct keeper *k, uint64_t now_ms, const char *url, int http_status, struct bytes body);

/* keeper_asked() also merges the request. */
enum managed_verdict keeper_judge(const struct keeper *k, const struct managed_message *request);
enum managed_verdict keeper_asked(struct keeper *k, const struct keeper_facts *f,
                                  const struct managed_message *request);
/* Borrowed until the next event. */
struct managed_message keeper_response(const struct keeper *k, const struct keeper_facts *f,
                                       const struct managed_message *request, enum managed_verdict verdict);

struct shared_state keeper_state(const struct keeper *k, struct arena *scratch); /* read-only; likewise borrowed */
uint64_t keeper_generation(const struct keeper *k);                              /* grows when the state changes */
bool keeper_is_vetted(const struct keeper *k);                                   /* invariant 1 */
bool keeper_may_join(const struct keeper *k);             /* and no other cluster may run at the URLs of its own */
const char *keeper_url(const struct keeper *k, size_t i); /* at which the other members may be; NULL after the last */

#endif
