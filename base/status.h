/* status -- the outcomes a client can see, one row each: name, gRPC code, text.
 *
 * etcd clients recognise errors by the exact text, so this table is API. It stands here, below all
 * others, because the state machine decides most of them when an entry is applied. */
#ifndef ORLOP_BASE_STATUS_H
#define ORLOP_BASE_STATUS_H

#include "base/err.h"

/* gRPC codes by number: 0 OK, 1 CANCELLED, 2 UNKNOWN, 3 INVALID_ARGUMENT, 4 DEADLINE_EXCEEDED, 5
 * NOT_FOUND, 7 PERMISSION_DENIED, 8 RESOURCE_EXHAUSTED, 9 FAILED_PRECONDITION, 11 OUT_OF_RANGE, 12
 * UNIMPLEMENTED, 13 INTERNAL, 14 UNAVAILABLE, 15 DATA_LOSS, 16 UNAUTHENTICATED. */
#define STATUS_LIST(X)                                                                                                 \
    X(STATUS_OK, 0, "")                                                                                                \
    X(STATUS_EMPTY_KEY, 3, "etcdserver: key is not provided")                                                          \
    X(STATUS_KEY_NOT_FOUND, 3, "etcdserver: key not found")                                                            \
    X(STATUS_VALUE_PROVIDED, 3, "etcdserver: value is provided")                                                       \
    X(STATUS_LEASE_PROVIDED, 3, "etcdserver: lease is provided")                                                       \
    X(STATUS_TOO_MANY_OPS, 3, "etcdserver: too many operations in txn request")                                        \
    X(STATUS_DUPLICATE_KEY, 3, "etcdserver: duplicate key given in txn request")                                       \
    X(STATUS_INVALID_SORT, 3, "etcdserver: invalid sort option")                                                       \
    X(STATUS_REQUEST_TOO_LARGE, 3, "etcdserver: request is too large")                                                 \
    X(STATUS_COMPACTED, 11, "etcdserver: mvcc: required revision has been compacted")                                  \
    X(STATUS_FUTURE_REV, 11, "etcdserver: mvcc: required revision is a future revision")                               \
    X(STATUS_NO_SPACE, 8, "etcdserver: mvcc: database space exceeded")                                                 \
    X(STATUS_TOO_MANY_REQUESTS, 2, "etcdserver: too many requests")                                                    \
    X(STATUS_STREAM_SORT, 12, "RangeStream does not support custom sort orders")                                       \
    X(STATUS_STREAM_FILTER, 12, "RangeStream does not support revision filters")                                       \
    X(STATUS_LEASE_NOT_FOUND, 5, "etcdserver: requested lease not found")                                              \
    X(STATUS_LEASE_EXISTS, 9, "etcdserver: lease already exists")                                                      \
    X(STATUS_LEASE_TTL_TOO_LARGE, 11, "etcdserver: too large lease TTL")                                               \
    X(STATUS_NO_LEADER, 14, "etcdserver: no leader")                                                                   \
    X(STATUS_STOPPED, 14, "etcdserver: server stopped")                                                                \
    X(STATUS_TIMEOUT, 14, "etcdserver: request timed out")                                                             \
    X(STATUS_TIMEOUT_LEADER_LOST, 14, "etcdserver: request timed out, possibly due to previous leader failure")        \
    X(STATUS_TIMEOUT_CONNECTION, 14, "etcdserver: request timed out, possibly due to connection lost")                 \
    X(STATUS_TIMEOUT_TRANSFER, 2, "etcdserver: request timed out, leader transfer took too long")                      \
    X(STATUS_DEADLINE, 4, "context deadline exceeded")                                                                 \
    X(STATUS_LEADER_CHANGED, 14, "etcdserver: leader changed")                                                         \
    X(STATUS_NOT_LEADER, 9, "etcdserver: not leader")                                                                  \
    X(STATUS_BAD_TRANSFEREE, 9, "etcdserver: bad leader transferee")                                                   \
    X(STATUS_LEARNER, 9, "etcdserver: rpc not supported for learner")                                                  \
    X(STATUS_MEMBER_EXISTS, 9, "etcdserver: member ID already exist")                                                  \
    X(STATUS_PEER_URL_EXISTS, 9, "etcdserver: Peer URLs already exists")                                               \
    X(STATUS_NOT_ENOUGH_STARTED, 2, "etcdserver: re-configuration failed due to not enough started members")           \
    X(STATUS_BAD_MEMBER_URLS, 3, "etcdserver: given member URLs are invalid")                                          \
    X(STATUS_MEMBER_NOT_FOUND, 5, "etcdserver: member not found")                                                      \
    X(STATUS_MEMBER_NOT_LEARNER, 9, "etcdserver: can only promote a learner member")                                   \
    X(STATUS_LEARNER_NOT_READY, 9, "etcdserver: can only promote a learner member which is in sync with leader")       \
    X(STATUS_TOO_MANY_LEARNERS, 9, "etcdserver: too many learner members in cluster")                                  \
    X(STATUS_UNHEALTHY, 14, "etcdserver: unhealthy cluster")                                                           \
    X(STATUS_PROMOTE_FAILED, 2, "member promote: unknown error")                                                       \
    X(STATUS_TOO_MANY_MEMBERS, 9, "orlop: a cluster holds at most 16 voters and 16 learners")                          \
    X(STATUS_INCARNATION, 9,                                                                                           \
      "orlop: the member id belongs to another data directory; remove the member and add it again")                    \
    X(STATUS_CORRUPT, 15, "etcdserver: corrupt cluster")                                                               \
    X(STATUS_BAD_CLIENT_API_VERSION, 3, "etcdserver: invalid client api version")                                      \
    X(STATUS_UNKNOWN_ALARM_ACTION, 3, "etcdserver: unknown alarm action")                                              \
    X(STATUS_UNKNOWN_HEALTH_SERVICE, 5, "unknown service")                                                             \
    X(STATUS_AUTH_ROOT_USER_MISSING, 9, "etcdserver: root user does not exist")                                        \
    X(STATUS_AUTH_ROOT_ROLE_MISSING, 9, "etcdserver: root user does not have root role")                               \
    X(STATUS_AUTH_USER_EXISTS, 9, "etcdserver: user name already exists")                                              \
    X(STATUS_AUTH_USER_EMPTY, 3, "etcdserver: user name is empty")                                                     \
    X(STATUS_AUTH_USER_NOT_FOUND, 9, "etcdserver: user name not found")                                                \
    X(STATUS_AUTH_ROLE_EXISTS, 9, "etcdserver: role name already exists")                                              \
    X(STATUS_AUTH_ROLE_NOT_FOUND, 9, "etcdserver: role name not found")                                                \
    X(STATUS_AUTH_ROLE_EMPTY, 3, "etcdserver: role name is empty")                                                     \
    X(STATUS_AUTH_FAILED, 3, "etcdserver: authentication failed, invalid user ID or password")                         \
    X(STATUS_AUTH_PERMISSION_MISSING, 3, "etcdserver: permission not given")                                           \
    X(STATUS_AUTH_DENIED, 7, "etcdserver: permission denied")                                                          \
    X(STATUS_AUTH_ROLE_NOT_GRANTED, 9, "etcdserver: role is not granted to the user")                                  \
    X(STATUS_AUTH_PERMISSION_NOT_GRANTED, 9, "etcdserver: permission is not granted to the role")                      \
    X(STATUS_AUTH_OFF, 9, "etcdserver: authentication is not enabled")                                                 \
    X(STATUS_AUTH_BAD_TOKEN, 16, "etcdserver: invalid auth token")                                                     \
    X(STATUS_AUTH_BAD_MANAGEMENT, 3, "etcdserver: invalid auth management")                                            \
    X(STATUS_AUTH_OLD_REVISION, 3, "etcdserver: revision of auth store is old")                                        \
    X(STATUS_AUTH_NO_PASSWORD, 2, "auth: authentication failed, password was given for no password user")              \
    X(STATUS_AUTH_VERIFY_ONLY, 2, "auth: token signing attempted with verify-only key")                                \
    X(STATUS_AUTH_PASSWORD_TOO_LONG, 2, "bcrypt: password length exceeds 72 bytes")                                    \
    X(STATUS_AUTH_ZERO_BYTE, 3, "orlop: a name or a password holds a zero byte")                                       \
    X(STATUS_DOWNGRADE_BAD_FORMAT, 3, "etcdserver: wrong downgrade target version format")                             \
    X(STATUS_DOWNGRADE_BAD_TARGET, 3, "etcdserver: invalid downgrade target version")                                  \
    X(STATUS_DOWNGRADE_NO_VERSION, 9, "etcdserver: cluster version not found during downgrade")                        \
    X(STATUS_DOWNGRADE_RUNS, 9, "etcdserver: cluster has a downgrade job in progress")                                 \
    X(STATUS_DOWNGRADE_BAD_ACTION, 2, "etcdserver: unknown method")                                                    \
    X(STATUS_ANSWER_TOO_LARGE, 8,                                                                                      \
      "orlop: a sorted, filtered or compressed answer this large is refused, and so is a transaction's; use limit "    \
      "and pages")                                                                                                     \
    X(STATUS_WRITE_TOO_LARGE, 8,                                                                                       \
      "orlop: this write needs more memory than this member has for one; touch fewer keys at a time, or raise "        \
      "--memory-budget. To delete a large range, use liborlop's delete in parts, or orlopctl del --in-parts")          \
    X(STATUS_LEASE_TOO_LARGE, 8,                                                                                       \
      "orlop: this lease has too many keys to expire within --memory-budget; use another lease or raise the budget")   \
    X(STATUS_TOO_MUCH_HELD, 8, "orlop: open calls and watchers hold too much of this member's memory")                 \
    X(STATUS_TOO_MANY_LEASES, 8,                                                                                       \
      "orlop: too many leases for this member's --memory-budget; reuse or revoke leases, or raise the budget")         \
    X(STATUS_KEY_TOO_LONG, 8,                                                                                          \
      "orlop: this key is too long for the member's --memory-budget; use a shorter key or raise the budget")           \
    X(STATUS_STALLED, 14,                                                                                              \
      "orlop: the disk of this member is not completing writes, or a long request delays them; use another member")    \
    X(STATUS_TOO_MANY_FILES, 14,                                                                                       \
      "orlop: this member cannot use its files: too many open files; close some, or raise the limit")                  \
    X(STATUS_NO_MEMORY, 14, "orlop: this member cannot use its files: the kernel is out of memory; free some")         \
    X(STATUS_FILE_LIMIT, 14,                                                                                           \
      "orlop: this member cannot use its files: file too large; raise the limit of the file size")                     \
    X(STATUS_FILES_DENIED, 14,                                                                                         \
      "orlop: this member cannot use its files: permission denied; give them back to its user")                        \
    X(STATUS_STORAGE, 13, "orlop: the storage of this member failed; see its log for the cause")                       \
    X(STATUS_DISK_FULL, 8,                                                                                             \
      "orlop: no space left on the disk of this member; free or enlarge it, as orlopctl doctor explains")              \
    X(STATUS_DISK_NEEDS_COMPACTION, 8,                                                                                 \
      "orlop: no space left on the disk of this member for more deletes; compact, then delete the rest")               \
    X(STATUS_QUORUM_DISK_FULL, 8,                                                                                      \
      "orlop: no space left on the disks of other members, so no quorum has room; run orlopctl doctor")                \
    X(STATUS_DISK_FULL_USE_OTHERS, 14,                                                                                 \
      "orlop: no space left on the disk of this member; use another member, and free or enlarge that disk")            \
    X(STATUS_NO_DISK_SPACE, 8,                                                                                         \
      "orlop: no space left on the disk of this member; enlarge it, or move other files to another disk")

enum status {
#define STATUS_ENUM(name, code, text) name,
    STATUS_LIST(STATUS_ENUM)
#undef STATUS_ENUM
        STATUS_COUNT
};

int status_code(enum status s);
const char *status_text(enum status s);
/* What a storage error means to a client. */
enum status status_of_err(err_t err);

#endif
