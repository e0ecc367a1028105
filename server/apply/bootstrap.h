/* bootstrap -- what a member with an empty data directory begins with (docs/etcd/raft-wire.md 9.1 to 9.3).
 *
 *   a new cluster   ids from the listed URLs and the token; the log opens with one AddNode entry per member, sorted by id, the same
 *                   bytes everywhere: bootstrap_new(), bootstrap_entry()
 *   joining one     ids from the members that are there, matched by their peer URLs; the log opens empty: bootstrap_join()
 *
 * Pure functions: what other members answered is fetched by the caller. Results live in the arena. */
#ifndef ORLOP_SERVER_APPLY_BOOTSTRAP_H
#define ORLOP_SERVER_APPLY_BOOTSTRAP_H

#include "proto/pb.h"
#include "raft/raft.h"
#include "storage/wal/raft_log.h"

struct initial_member {
    const char *name;
    const char *const *urls;
    size_t url_count;
};

struct initial_cluster { /* --initial-cluster, by name; all borrowed */
    const struct initial_member *members;
    size_t count;
    const char *token;
    /* Whether two lists of URLs mean the same places; NULL: the same texts in any order. */
    bool (*same_urls)(const char *const *a, size_t a_count, const char *const *b, size_t b_count);
};

/* The answer of another member's /members. */
struct existing_cluster {
    uint64_t cluster_id; /* its X-Etcd-Cluster-ID */
    Etcdserverpb__Member *const *members;
    size_t count;
    const uint64_t *incarnations; /* of the members; 0: not known; NULL: of none */
};

struct bootstrap {
    uint64_t member_id, cluster_id;
    Etcdserverpb__Member **members; /* by id */
    size_t member_count;
};

/* All fail with ERR_CONFIG and a sentence in `report`. */

/* The own name is listed, no URL twice, all in UTF-8. Not asked when there is data. */
MUST_CHECK err_t initial_cluster_check(const struct initial_cluster *c, const char *own_name, char *report,
                                       size_t size);
MUST_CHECK err_t bootstrap_new(struct arena *arena, const struct initial_cluster *c, const char *own_name, char *report,
                               size_t size, struct bootstrap *out);
/* One answer of a peer, before a new cluster is begun: a member of our id that has published itself there means that this
 * cluster exists and our directory is gone. */
MUST_CHECK err_t bootstrap_check_unstarted(const struct bootstrap *b, const struct existing_cluster *there,
                                           char *report, size_t size);
/* As many members as are listed, each matching one by its URLs, ours not started before. */
MUST_CHECK err_t bootstrap_join(struct arena *arena, const struct initial_cluster *c, const char *own_name,
                                const struct existing_cluster *there, char *report, size_t size, struct bootstrap *out);
/* The versions that other members answered to /version ("3.7.0", "not_decided", NULL: no answer). */
MUST_CHECK err_t bootstrap_check_versions(const char *const *cluster_versions, size_t count, bool downgrading,
                                          char *report, size_t size);

/* Where the log of a new cluster begins whose members all bring the same restored state. It is one entry further than a member
 * gets that starts empty: so that one, which lacks the state, is sent a snapshot and does not take itself for up to date. */
struct raft_log_snapshot bootstrap_restored(const struct bootstrap *b);

/* ConfChange { type, node_id, context } of a bootstrap entry, byte for byte the same on all members. */
struct bytes bootstrap_entry(struct arena *arena, const Etcdserverpb__Member *m);
/* The same for --force-new-cluster: the other one goes; this learner becomes a voter. */
struct bytes bootstrap_removal(struct arena *arena, uint64_t id);
struct bytes bootstrap_promotion(struct arena *arena, uint64_t id);
/* Whether bootstrap_removal() made it: a removal that a client asked for has a request ID. */
bool bootstrap_is_forced_removal(const Raftpb__ConfChange *change);

#endif
