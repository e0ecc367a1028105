/* What applier.c (entries), applier_member.c (those that change the cluster), applier_auth.c (users
 * and rights) and applier_state.c (loading, and what the loop is shown) share. */
#ifndef ORLOP_SERVER_APPLY_APPLIER_PRIVATE_H
#define ORLOP_SERVER_APPLY_APPLIER_PRIVATE_H

#include "base/u64_map.h"
#include "proto/pb.h"
#include "server/apply/applier.h"
#include "server/apply/events.h"
#include "server/apply/txn.h"

struct member_row {
    uint64_t id;
    struct buf row;       /* encoded etcdserverpb.Member */
    uint64_t incarnation; /* of its data directory; 0: not published */
};

struct witness_row {
    uint64_t id, voters[2];
};

struct applier {
    struct applier_options o;
    uint64_t applied_index, applied_term;
    int64_t revision, db_bytes; /* after the last committed run */
    int64_t run_cost;           /* quota cost of the open run's requests */
    struct u64_map leases;      /* id -> applier_lease_value() */
    struct alarm *alarms;
    size_t alarm_count;
    struct member_row *members; /* by id */
    size_t member_count;
    uint64_t *removed; /* ids that can never come back, ascending */
    size_t removed_count;
    struct buf barred_names; /* as in cluster_info */
    bool recovered;          /* likewise */
    struct raft_conf conf;   /* always what the members say */
    struct witness_row witness;
    char cluster_version[16];
    struct downgrade_info downgrade;
    bool cluster_changed;
    struct auth_state *auth; /* after the last entry; a reference */
    bool auth_changed;
    struct state_mark mark; /* its leases are current, its users those of the next two */
    uint64_t marked_auth_revision;
    bool marked_auth_enabled;
    struct revision_times revision_times;
    _Atomic uint64_t leader_id; /* written by the loop; only response headers depend on it */
    /* the open run */
    struct applied_run *run;
    size_t result_cap;
    const struct raft_entry *entry;
    struct arena arena; /* of one entry */
    struct event_recorder events;
    struct request_times times;
    _Atomic uint64_t applying; /* a packed struct applying */
    struct applying slowest;
    uint64_t slowest_ns;
};

/* Ends a request: status and what was appended to run->replies since reply_at; kept only when a
 * client waits here. */
void applier_add_result(struct applier *a, uint64_t request_id, enum status status, size_t reply_at);
Etcdserverpb__ResponseHeader *applier_pb_header(struct applier *a, int64_t revision); /* in the entry's arena */

uint64_t applier_lease_value(int64_t ttl, bool is_dated);       /* never 0 */
void applier_drop_dates(struct applier *a);                     /* of all leases, with their checkpoints */
void applier_reply_header(struct applier *a, int64_t revision); /* an answer of nothing but that */

/* Stores the origin of a forced recovery (kv_origin.h), before the revision is raised by `bump`. */
void applier_record_origin(struct applier *a, uint64_t index, uint64_t bump);
MUST_CHECK err_t applier_conf_change(struct applier *a, const struct raft_entry *e);
struct txn_outcome applier_member_attributes(struct applier *a, const Internalpb__ClusterMemberAttrSetRequest *q);
MUST_CHECK err_t applier_cluster_version(struct applier *a, const Internalpb__ClusterVersionSetRequest *q);
void applier_downgrade(struct applier *a, const Internalpb__DowngradeInfoSetRequest *q);
/* The configuration that a->members describe. false: more than one can hold. */
bool applier_derive_conf(struct applier *a, struct raft_conf *out);
void applier_set_recovered(struct applier *a, bool recovered);
bool applier_was_removed(const struct applier *a, uint64_t id);

bool applier_witness_load(struct applier *a, struct bytes row); /* after the configuration. False: it is corrupt */
enum status applier_witness_set(struct applier *a, uint64_t id);
void applier_witness_follow_voters(struct applier *a); /* a->conf was derived again */

/* Whether the author of a request has the rights that it needs now; everybody does while
 * authentication is off. */
struct txn_outcome applier_auth_check(struct applier *a, const Internalpb__InternalRaftRequest *q);
/* A request of the Auth service. */
struct txn_outcome applier_auth(struct applier *a, const Internalpb__InternalRaftRequest *q);
/* After a request has changed a->auth. */
void applier_auth_log(const struct applier *a, const Internalpb__InternalRaftRequest *q);

/* Where `name` begins in such a list of names; NULL: it is not there. */
extern const struct bytes recovered_key; /* in KV_META_CLUSTER; the row exists while `recovered` is true */
uint8_t *barred_name_find(const struct buf *names, const char *name);

extern const struct bytes incarnation_key_prefix; /* + member id BE8, in KV_META_CLUSTER */

/* The mark at the applied index, given the key space as of that index. */
struct state_mark applier_mark(struct applier *a, int64_t revision, int64_t compact_rev, uint64_t chain);
struct state_mark applier_mark_of_view(struct applier *a, const struct kv_view *v);

struct cluster_info *applier_cluster_info(struct applier *a); /* a new one, one reference */

#endif
