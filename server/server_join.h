/* server_join -- what the other members say before this one has a log: who they are, what they
 * speak.
 *
 * An empty data directory asks, and a member with --auto-join before it is forced. It runs a loop of its
 * own, for as long as the answers take: nothing of the member exists yet. */
#ifndef ORLOP_SERVER_SERVER_JOIN_H
#define ORLOP_SERVER_SERVER_JOIN_H

#include "server/apply/bootstrap.h"
#include "server/config/config.h"
#include "server/server_tls.h"

struct server_join {
    bool found;                    /* somebody answered /members */
    struct existing_cluster there; /* the first answer, in the order of their URLs */
    /* the cluster version each of the others said; NULL: no answer */
    const char **versions;
    const char **urls; /* of the versions */
    size_t version_count;
    bool downgrading;
};

/* Asks the members of --initial-cluster but our own; each gets `timeout_ms`. Results live in the
 * arena. `report` is for failures of our own side: TLS files, memory of descriptors. */
MUST_CHECK err_t server_join_ask(const struct config *c, const struct server_tls *tls, struct logger *logger,
                                 uint32_t timeout_ms, struct arena *arena, char *report, size_t report_size,
                                 struct server_join *out);
/* Asks until the voters that respond form a majority with this member, or until the timeout. A refused connection is
 * tried again, because members start together after a power cut. */
MUST_CHECK err_t server_join_await_majority(const struct config *c, const struct server_tls *tls, struct logger *logger,
                                            uint32_t timeout_ms, char *report, size_t report_size, bool *found);

#endif
