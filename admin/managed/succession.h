/* succession -- which cluster has replaced which, and which servers belong to it. Pure functions of the shared state.
 *
 * A recovery from a backup gives the state a new ID, and lists the IDs that it replaces. Two recoveries from one point
 * do not list each other, so neither wins.
 *
 * A server is in one of four states. Its data is kept in all of them.
 *
 *              meets a successor that expects it
 *     MEMBER ------------------------------------> RETIRED    sets its data aside, and becomes a MEMBER by itself
 *       | |    meets one with new keys, or that
 *       | |    does not expect it
 *       | +--------------------------------------> DISMISSED  retired too, but does not start until `join`
 *       |      `leave`, `member remove`, or a
 *       |      host that takes its name
 *       +----------------------------------------> LEFT       gets no state and changes none, until `join`
 *
 * "Replaced" is what a successor responds to a server that must retire. "Removed" is Raft's word for LEFT, except that a
 * member which a recovery of the quorum has removed goes on as RETIRED. */
#ifndef ORLOP_ADMIN_MANAGED_SUCCESSION_H
#define ORLOP_ADMIN_MANAGED_SUCCESSION_H

#include "admin/managed/shared_state.h"

/* Gives `s` a new ID and no founder. The servers in SHARED_PREDECESSORS and SHARED_MEMBERS may follow it. */
void succession_begin(struct shared_state *s);
/* `s` also replaces `old` and its predecessors, and keeps its backup keys and revocations. */
void succession_inherit(struct shared_state *s, const struct shared_state *old);
void succession_add_cluster(struct shared_state *s, uint64_t cluster_id); /* of the history that was restored */
bool succession_replaces(const struct shared_state *s, const struct shared_state *other, uint64_t its_cluster_id);

/* A restore raises the revision above all earlier ones, so a revision tells its history. `point_revision` 0: the data is of
 * another cluster. */
void succession_add_restore(struct shared_state *s, int64_t first_revision, int64_t point_revision);
/* How the state at `revision` descends from the one at `earlier`, as far as the recorded restores tell. */
enum succession_descent { SUCCESSION_NONE, SUCCESSION_DIRECT, SUCCESSION_BY_RESTORE };
enum succession_descent succession_descent(const struct shared_state *s, int64_t revision, int64_t earlier);

/* With a new CA, old members cannot verify their successor by TLS. It proves instead that it knew the old CA's key. */
void succession_drop_ca(struct shared_state *s); /* before it is overwritten */
const char *succession_proofs(const struct shared_state *s, const char *own_url);
bool succession_is_proven(const struct shared_state *old, const char *dialled_url, const char *proofs);

/* A server's last known peer URL, which may be newer than the member list. "": it is unknown, or has left. */
const char *server_url(const struct shared_state *s, const char *name);
void server_set_url(struct shared_state *s, const char *name, const char *url);
void server_set_left(struct shared_state *s, const char *name);
/* Of an entry below SHARED_ABSENT: whether no member has its name or URL yet. */
bool server_is_absent(const struct shared_state *s, const struct shared_entry *absent);
const char *server_that_left_at(const struct shared_state *s, const char *url); /* its name; "": none */
/* Whether `s` shows that the server with the state `its` has since left, or was replaced by another host. */
bool server_has_left(const struct shared_state *s, const struct shared_state *its, const char *name, const char *url);

#endif
