/* rpc_table -- the list of all RPCs: their kind, the permission that they need when authentication is enabled, and
 * their handler.
 *
 * The services are generated from it, and a test iterates over it (tests/unit/server/rpc/services/auth_calls_test.c).
 * The rules are values of enum auth_rule, so a row without a rule does not compile. */
#ifndef ORLOP_SERVER_RPC_RPC_TABLE_H
#define ORLOP_SERVER_RPC_RPC_TABLE_H

/* service, name, kind, auth rule, whether a learner serves it, handler */
#define RPC_LIST(X)                                                                                                    \
    X("etcdserverpb.KV", "Range", UNARY, KEYS, true, kv_range)                                                         \
    X("etcdserverpb.KV", "RangeStream", SERVER_STREAM, KEYS, false, kv_range_stream)                                   \
    X("etcdserverpb.KV", "Put", UNARY, KEYS, false, kv_put)                                                            \
    X("etcdserverpb.KV", "DeleteRange", UNARY, KEYS, false, kv_delete_range)                                           \
    X("etcdserverpb.KV", "Txn", UNARY, KEYS, false, kv_txn)                                                            \
    X("etcdserverpb.KV", "Compact", UNARY, ROOT, false, kv_compact)                                                    \
    X("etcdserverpb.Lease", "LeaseGrant", UNARY, USER, false, lease_grant)                                             \
    X("etcdserverpb.Lease", "LeaseRevoke", UNARY, KEYS, false, lease_revoke)                                           \
    X("etcdserverpb.Lease", "LeaseTimeToLive", UNARY, KEYS, false, lease_time_to_live)                                 \
    X("etcdserverpb.Lease", "LeaseLeases", UNARY, KEYS, false, lease_leases)                                           \
    X("etcdserverpb.Cluster", "MemberAdd", UNARY, ROOT, false, cluster_member_add)                                     \
    X("etcdserverpb.Cluster", "MemberRemove", UNARY, ROOT, false, cluster_member_remove)                               \
    X("etcdserverpb.Cluster", "MemberUpdate", UNARY, ROOT, false, cluster_member_update)                               \
    X("etcdserverpb.Cluster", "MemberList", UNARY, USER, false, cluster_member_list)                                   \
    X("etcdserverpb.Cluster", "MemberPromote", UNARY, ROOT, false, cluster_member_promote)                             \
    X("etcdserverpb.Maintenance", "Alarm", UNARY, ALARM_ACTION, false, maintenance_alarm)                              \
    X("etcdserverpb.Maintenance", "Status", UNARY, USER, true, maintenance_status)                                     \
    X("etcdserverpb.Maintenance", "Defragment", UNARY, ROOT, false, maintenance_defragment)                            \
    X("etcdserverpb.Maintenance", "Hash", UNARY, ROOT, false, maintenance_hash)                                        \
    X("etcdserverpb.Maintenance", "HashKV", UNARY, ROOT, false, maintenance_hash_kv)                                   \
    X("etcdserverpb.Maintenance", "Snapshot", SERVER_STREAM, ROOT, true, maintenance_snapshot)                         \
    X("etcdserverpb.Maintenance", "MoveLeader", UNARY, ROOT, false, maintenance_move_leader)                           \
    X("etcdserverpb.Maintenance", "Downgrade", UNARY, ROOT, false, maintenance_downgrade)                              \
    X("etcdserverpb.Auth", "AuthEnable", UNARY, ROOT, false, auth_change)                                              \
    X("etcdserverpb.Auth", "AuthDisable", UNARY, ROOT, false, auth_change)                                             \
    X("etcdserverpb.Auth", "AuthStatus", UNARY, TOKEN, false, auth_status)                                             \
    X("etcdserverpb.Auth", "Authenticate", UNARY, NONE, false, auth_authenticate)                                      \
    X("etcdserverpb.Auth", "UserAdd", UNARY, ROOT, false, auth_user_add)                                               \
    X("etcdserverpb.Auth", "UserGet", UNARY, SELF, false, auth_user_get)                                               \
    X("etcdserverpb.Auth", "UserList", UNARY, ROOT, false, auth_user_list)                                             \
    X("etcdserverpb.Auth", "UserDelete", UNARY, ROOT, false, auth_change)                                              \
    X("etcdserverpb.Auth", "UserChangePassword", UNARY, ROOT, false, auth_user_change_password)                        \
    X("etcdserverpb.Auth", "UserGrantRole", UNARY, ROOT, false, auth_change)                                           \
    X("etcdserverpb.Auth", "UserRevokeRole", UNARY, ROOT, false, auth_change)                                          \
    X("etcdserverpb.Auth", "RoleAdd", UNARY, ROOT, false, auth_change)                                                 \
    X("etcdserverpb.Auth", "RoleGet", UNARY, SELF, false, auth_role_get)                                               \
    X("etcdserverpb.Auth", "RoleList", UNARY, ROOT, false, auth_role_list)                                             \
    X("etcdserverpb.Auth", "RoleDelete", UNARY, ROOT, false, auth_change)                                              \
    X("etcdserverpb.Auth", "RoleGrantPermission", UNARY, ROOT, false, auth_change)                                     \
    X("etcdserverpb.Auth", "RoleRevokePermission", UNARY, ROOT, false, auth_change)                                    \
    X("v3lockpb.Lock", "Lock", UNARY, KEYS, false, lock_lock)                                                          \
    X("v3lockpb.Lock", "Unlock", UNARY, KEYS, false, lock_unlock)                                                      \
    X("v3electionpb.Election", "Campaign", UNARY, KEYS, false, election_campaign)                                      \
    X("v3electionpb.Election", "Proclaim", UNARY, KEYS, false, election_proclaim)                                      \
    X("v3electionpb.Election", "Leader", UNARY, KEYS, false, election_leader)                                          \
    X("v3electionpb.Election", "Observe", SERVER_STREAM, KEYS, false, election_leader)                                 \
    X("v3electionpb.Election", "Resign", UNARY, KEYS, false, election_resign)                                          \
    X("orloppb.KeyLeases", "Put", UNARY, KEYS, false, key_leases_put)                                                  \
    X("orloppb.Pages", "Get", UNARY, USER, true, pages_get)                                                            \
    X("orloppb.Clients", "Disconnect", UNARY, ROOT, true, clients_disconnect)                                          \
    X("orloppb.Clients", "Probe", UNARY, ROOT, true, clients_probe)                                                    \
    X("grpc.health.v1.Health", "Check", UNARY, NONE, false, health_check)                                              \
    X("grpc.health.v1.Health", "List", UNARY, NONE, false, health_list)                                                \
    X("grpc.health.v1.Health", "Watch", SERVER_STREAM, NONE, false, health_watch)

/* Bidirectional streams, which have their own state: service, name, auth rule, start, message, half_close, writable,
 * closed */
#define RPC_BIDI_LIST(X)                                                                                               \
    X("etcdserverpb.Watch", "Watch", KEYS, watch_start, rpc_watch_message, rpc_watch_half_close, rpc_watch_writable,   \
      rpc_watch_closed)                                                                                                \
    X("etcdserverpb.Lease", "LeaseKeepAlive", KEYS, keep_alive_start, lease_keep_alive_message,                        \
      lease_keep_alive_half_close, NULL, lease_keep_alive_closed)

#endif
