/* route_table -- every HTTP and peer route: its ports, who may use it, and what the audit log records of it.
 *
 * No request reaches a handler without a row, and tests/server/security/tables.py sends each row as each kind of caller.
 * The handlers are chosen by ID in server/pages/endpoints.c, server/drivers/http/server_http.c and
 * server/drivers/peers/server_peers.c. RPCs are in server/rpc/rpc_table.h. */
#ifndef ORLOP_SERVER_NET_HTTP_ROUTE_TABLE_H
#define ORLOP_SERVER_NET_HTTP_ROUTE_TABLE_H

#include "base/bytes.h"

enum route_port {
    ON_CLIENT = 1,
    ON_GRPC = 2,      /* through Pages.Get, which needs a user: the operator may have hidden the HTTP port */
    ON_METRICS = 4,   /* --listen-metrics-urls */
    ON_DASHBOARD = 8, /* the same with --enable-dashboard */
    ON_PEER = 16,
};

/* What a caller needs besides the certificate that the port may require. */
enum route_rule {
    FOR_ANYONE,
    /* A host name that DNS rebinding cannot supply. On a metrics listener, the next four rules need that too. */
    FOR_SAFE_HOST,
    FOR_RPC,      /* what the row of its RPC says */
    FOR_USER,     /* this and the next two apply while authentication is enabled */
    FOR_ALL_KEYS, /* a user who may read every key */
    FOR_ROOT,

    /* The peer port. IDs keep clusters apart, and are no credentials. */
    FOR_RAFT,     /* etcd's checks of versions and IDs, in server/peers/peers_listen.c */
    FOR_CLUSTER,  /* this cluster's ID; the sender may be a leader that this member has not heard of */
    FOR_MEMBER,   /* that, and the ID of a member */
    FOR_PROMOTER, /* root's token, or an orlop member, which has checked its client */
    FOR_OPERATOR, /* a member's certificate, if clients must authenticate */
    FOR_JOINER,   /* likewise, but server/join refuses within its protocol */
    /* These two exist only with --managed-dir, and only if the peer port requires certificates. */
    FOR_CERTIFIED, /* a certificate of the peer CA */
    FOR_TOKEN, /* a join token, which the handler checks and logs; the only rule that admits a guest (tls_options.h) */
};

enum route_audit {
    AUDIT_NONE, /* open to all, traffic between members, or audited as an RPC */
    AUDIT_DENIALS,
    AUDIT_ALL,
};

/* ID, ports, method ("": any), path, whether longer paths match, rule, audit class. The first match counts. */
#define ROUTE_LIST(X)                                                                                                  \
    X(VERSION, ON_CLIENT | ON_GRPC, "GET", "/version", EXACT, ANYONE, NONE)                                            \
    X(HEALTH, ON_CLIENT | ON_METRICS, "GET", "/health", EXACT, ANYONE, NONE)                                           \
    X(LIVEZ, ON_CLIENT | ON_METRICS, "", "/livez", PREFIX, ANYONE, NONE)                                               \
    X(READYZ, ON_CLIENT | ON_GRPC | ON_METRICS, "GET", "/readyz", EXACT, ANYONE, NONE)                                 \
    X(READYZ_CHECK, ON_CLIENT | ON_METRICS, "", "/readyz/", PREFIX, ANYONE, NONE)                                      \
    X(METRICS, ON_CLIENT | ON_METRICS, "", "/metrics", EXACT, ANYONE, NONE)                                            \
    X(GRPC_METRICS, ON_GRPC, "", "/metrics", EXACT, ROOT, DENIALS)                                                     \
    X(VARS, ON_CLIENT, "", "/debug/vars", EXACT, ANYONE, NONE)                                                         \
    X(GRPC_VARS, ON_GRPC, "", "/debug/vars", EXACT, ROOT, DENIALS)                                                     \
    X(GATEWAY, ON_CLIENT, "", "/v3/", PREFIX, RPC, NONE)                                                               \
    X(GATEWAY_BETA, ON_CLIENT, "", "/v3beta/", PREFIX, RPC, NONE)                                                      \
    X(REVISION, ON_CLIENT | ON_GRPC, "GET", "/orlop/revision", EXACT, ANYONE, NONE)                                    \
    X(STATUS, ON_CLIENT | ON_GRPC, "", "/orlop/status", EXACT, ANYONE, NONE)                                           \
    X(CLIENTS, ON_CLIENT | ON_GRPC, "", "/orlop/clients", EXACT, ALL_KEYS, DENIALS)                                    \
    X(QUOTAS, ON_CLIENT | ON_GRPC, "", "/orlop/quotas", EXACT, ALL_KEYS, DENIALS)                                      \
    X(USAGE, ON_CLIENT | ON_GRPC, "", "/orlop/usage", EXACT, ALL_KEYS, DENIALS)                                        \
    X(METRICS_USAGE, ON_METRICS, "", "/orlop/usage", EXACT, SAFE_HOST, NONE)                                           \
    X(DASHBOARD_CLIENTS, ON_DASHBOARD, "", "/orlop/clients", EXACT, ALL_KEYS, DENIALS)                                 \
    X(DASHBOARD_STATE, ON_DASHBOARD, "", "/dashboard.json", EXACT, USER, DENIALS)                                      \
    X(DASHBOARD_LOGIN, ON_DASHBOARD, "", "/v3/auth/authenticate", EXACT, RPC, NONE)                                    \
    X(DASHBOARD_RANGE, ON_DASHBOARD, "", "/v3/kv/range", EXACT, RPC, NONE)                                             \
    X(DASHBOARD_INDEX, ON_DASHBOARD, "", "/", EXACT, ANYONE, NONE)                                                     \
    X(DASHBOARD_FILE, ON_DASHBOARD, "", "/dashboard", PREFIX, ANYONE, NONE)                                            \
    X(RAFT_POST, ON_PEER, "POST", "/raft", EXACT, RAFT, NONE)                                                          \
    X(RAFT_STREAMS, ON_PEER, "GET", "/raft/stream", EXACT, RAFT, NONE)                                                 \
    X(RAFT_STREAM, ON_PEER, "GET", "/raft/stream/", PREFIX, RAFT, NONE)                                                \
    X(RAFT_SNAPSHOT, ON_PEER, "POST", "/raft/snapshot", EXACT, RAFT, NONE)                                             \
    X(RAFT_CONFIRM, ON_PEER, "POST", "/orlop/confirm", EXACT, RAFT, NONE)                                              \
    X(RAFT_REVERSE, ON_PEER, "POST", "/orlop/reverse", EXACT, RAFT, NONE)                                              \
    X(RAFT_PROBING, ON_PEER, "", "/raft/probing", EXACT, ANYONE, NONE)                                                 \
    X(PEER_VERSION, ON_PEER, "GET", "/version", EXACT, ANYONE, NONE)                                                   \
    X(MEMBERS, ON_PEER, "GET", "/members", EXACT, ANYONE, NONE)                                                        \
    X(HASH_KV, ON_PEER, "GET", "/members/hashkv", EXACT, ANYONE, NONE)                                                 \
    X(PROMOTE, ON_PEER, "", "/members/promote/", PREFIX, PROMOTER, ALL)                                                \
    X(DOWNGRADE, ON_PEER, "GET", "/downgrade/enabled", EXACT, ANYONE, NONE)                                            \
    X(LEASE_RENEW, ON_PEER, "POST", "/leases", EXACT, ANYONE, NONE)                                                    \
    X(LEASE_TTL, ON_PEER, "POST", "/leases/internal", EXACT, ANYONE, NONE)                                             \
    X(SNAPSHOT, ON_PEER, "", "/orlop/snapshot", EXACT, MEMBER, NONE)                                                   \
    X(SNAPSHOT_OFFER, ON_PEER, "", "/orlop/snapshot/offer", EXACT, CLUSTER, NONE)                                      \
    X(LINEAGE, ON_PEER, "", "/orlop/lineage", EXACT, CLUSTER, NONE)                                                    \
    X(SNAPSHOT_CHUNK, ON_PEER, "", "/orlop/snapshot/chunk", EXACT, MEMBER, NONE)                                       \
    X(BACKUP, ON_PEER, "", "/orlop/backup", EXACT, MEMBER, NONE)                                                       \
    X(MARKS, ON_PEER, "", "/orlop/state-marks", EXACT, MEMBER, NONE)                                                   \
    X(LEASE_BATCH, ON_PEER, "POST", "/orlop/leases", EXACT, MEMBER, NONE)                                              \
    X(SOUND, ON_PEER, "", "/orlop/sound", EXACT, MEMBER, NONE)                                                         \
    X(PEER_STATUS, ON_PEER, "", "/orlop/status", EXACT, MEMBER, NONE)                                                  \
    X(PEER_LOAD, ON_PEER, "", "/orlop/load", EXACT, MEMBER, NONE)                                                      \
    X(PEER_CLIENTS, ON_PEER, "", "/orlop/clients", EXACT, MEMBER, NONE)                                                \
    X(AUTO_JOIN, ON_PEER, "", "/orlop/join", EXACT, JOINER, NONE)                                                      \
    X(ENROLL, ON_PEER, "POST", "/orlop/managed/enroll", EXACT, TOKEN, NONE)                                            \
    X(SUCCESSOR, ON_PEER, "POST", "/orlop/managed/successor", EXACT, TOKEN, NONE)                                      \
    X(MANAGED_MERGE, ON_PEER, "POST", "/orlop/managed/merge", EXACT, CERTIFIED, NONE)                                  \
    X(MANAGED_TEST, ON_PEER, "POST", "/orlop/managed/test", EXACT, CERTIFIED, NONE)                                    \
    X(RECOVER_ORDER, ON_PEER, "POST", "/orlop/recover", EXACT, OPERATOR, ALL)                                          \
    X(RECOVER_REPORT, ON_PEER, "", "/orlop/recover", EXACT, OPERATOR, DENIALS)                                         \
    X(RECOVER_TARGET, ON_PEER, "", "/orlop/recover/target", EXACT, OPERATOR, DENIALS)                                  \
    X(RECOVER_BACKUP, ON_PEER, "", "/orlop/recover/backup", EXACT, OPERATOR, DENIALS)

enum route_id {
#define X(id, ...) ROUTE_##id,
    ROUTE_LIST(X)
#undef X
        ROUTE_UNKNOWN
};

struct http_route {
    enum route_id id;
    unsigned ports;
    const char *method, *path;
    bool is_prefix;
    enum route_rule rule;
    enum route_audit audit;
};

/* The row for a request to one of `ports`; else one that differs only in its method; else that of ROUTE_UNKNOWN. */
const struct http_route *route_find(unsigned ports, struct bytes method, struct bytes path);
bool route_takes_method(const struct http_route *route, struct bytes method);

#endif
