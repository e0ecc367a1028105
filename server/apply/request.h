/* request -- the replicated envelope (InternalRaftRequest) around a client's message.
 *
 * The client's bytes are embedded as they came, not decoded and encoded again. The size that is
 * checked against --max-request-bytes is that of the whole envelope, as in etcd. */
#ifndef ORLOP_SERVER_APPLY_REQUEST_H
#define ORLOP_SERVER_APPLY_REQUEST_H

#include "proto/pb.h"
#include "raft/raft.h"
#include "server/auth/auth_store.h"

/* name, field number in the envelope, etcd's word for it in metrics */
#define REQUEST_KIND_LIST(X)                                                                                           \
    X(RANGE, 3, "Range")                                                                                               \
    X(PUT, 4, "Put")                                                                                                   \
    X(DELETE_RANGE, 5, "DeleteRange")                                                                                  \
    X(TXN, 6, "Txn")                                                                                                   \
    X(COMPACTION, 7, "Compaction")                                                                                     \
    X(LEASE_GRANT, 8, "LeaseGrant")                                                                                    \
    X(LEASE_REVOKE, 9, "LeaseRevoke")                                                                                  \
    X(ALARM, 10, "Alarm")                                                                                              \
    X(LEASE_CHECKPOINT, 11, "LeaseCheckpoint")                                                                         \
    X(AUTH_ENABLE, 1000, "AuthEnable")                                                                                 \
    X(AUTH_DISABLE, 1011, "AuthDisable")                                                                               \
    X(AUTHENTICATE, 1012, "Authenticate")                                                                              \
    X(AUTH_STATUS, 1013, "AuthStatus")                                                                                 \
    X(AUTH_USER_ADD, 1100, "AuthUserAdd")                                                                              \
    X(AUTH_USER_DELETE, 1101, "AuthUserDelete")                                                                        \
    X(AUTH_USER_GET, 1102, "AuthUserGet")                                                                              \
    X(AUTH_USER_CHANGE_PASSWORD, 1103, "AuthUserChangePassword")                                                       \
    X(AUTH_USER_GRANT_ROLE, 1104, "AuthUserGrantRole")                                                                 \
    X(AUTH_USER_REVOKE_ROLE, 1105, "AuthUserRevokeRole")                                                               \
    X(AUTH_USER_LIST, 1106, "AuthUserList")                                                                            \
    X(AUTH_ROLE_LIST, 1107, "AuthRoleList")                                                                            \
    X(AUTH_ROLE_ADD, 1200, "AuthRoleAdd")                                                                              \
    X(AUTH_ROLE_DELETE, 1201, "AuthRoleDelete")                                                                        \
    X(AUTH_ROLE_GET, 1202, "AuthRoleGet")                                                                              \
    X(AUTH_ROLE_GRANT_PERMISSION, 1203, "AuthRoleGrantPermission")                                                     \
    X(AUTH_ROLE_REVOKE_PERMISSION, 1204, "AuthRoleRevokePermission")                                                   \
    X(CLUSTER_VERSION_SET, 1300, "ClusterVersionSet")                                                                  \
    X(MEMBER_ATTR_SET, 1301, "ClusterMemberAttrSet")                                                                   \
    X(DOWNGRADE_INFO_SET, 1302, "DowngradeInfoSet")                                                                    \
    X(REVISION_BUMP, 2003, "RevisionBump")

enum request_kind {
#define REQUEST_KIND_ENUM(name, number, word) REQUEST_##name = (number),
    REQUEST_KIND_LIST(REQUEST_KIND_ENUM)
#undef REQUEST_KIND_ENUM
};
/* What is asked for; 0: nothing that is known. */
enum request_kind request_kind_of(const Internalpb__InternalRaftRequest *q);
/* Of the Auth service: a member of a version without it stops at such an entry. */
static inline bool request_is_auth(enum request_kind kind)
{
    return kind >= REQUEST_AUTH_ENABLE && kind <= REQUEST_AUTH_ROLE_REVOKE_PERMISSION;
}

struct request_header {
    uint64_t id;
    struct auth_caller by; /* while authentication is on */
    bool by_quota;         /* an alarm request of the quota, not of an operator; no client can set it */
};

size_t request_bytes(const struct request_header *h, enum request_kind kind, struct bytes body);
/* One reference to a new block that holds the envelope. */
struct raft_block *request_encode(const struct request_header *h, enum request_kind kind, struct bytes body);
/* The same for an envelope of request_encode(), with another header. */
struct raft_block *request_encode_again(const struct request_header *h, struct bytes envelope);
/* Is this the envelope of a put or a transaction, as orlop and etcd encode it? By its first
 * byte. */
bool request_writes_keys(struct bytes envelope);
bool request_is_alarm(struct bytes envelope); /* likewise */
/* The envelope that adds `amount` to the revision and compacts there. It has no header. */
struct bytes request_revision_bump(struct arena *arena, uint32_t amount, int64_t raised_from);
bool request_is_revision_bump(struct bytes envelope);
/* The lease that it revokes, as far as its first bytes say so; 0: none. */
int64_t request_ended_lease(struct bytes envelope);
int64_t request_granted_lease(struct bytes envelope); /* likewise */
int64_t request_granted_ttl(struct bytes envelope);   /* of that lease */
/* Calls `each` with the lease of every put that has one, in both branches of a transaction and at any depth. False: the
 * envelope is malformed, so there may be more. */
bool request_each_put_lease(struct bytes envelope, void (*each)(void *ctx, int64_t lease), void *ctx);
/* An envelope of a request that touches no more keys than it names: a put, a compaction, or a
 * transaction of single keys. */
bool request_is_brief(struct bytes envelope, struct arena *arena);

#endif
