/* reason -- why a request failed, in a form that programs can rely on.
 *
 * The protocol has only a gRPC code, which many errors share, and a text. So each reason has a fixed phrase, which
 * every release of the server sends, and the rest of a message is free to change. reason.c has all the phrases.
 * The names are API: orlop_reason() returns them, and client/orlop.h describes them. */
#ifndef ORLOP_PROTO_REASON_H
#define ORLOP_PROTO_REASON_H

#include "base/bytes.h"

/* clang-format off */
#define REASON_LIST(X) \
    X(COMPACTED) \
    X(FUTURE_REVISION) \
    X(STORE_REPLACED) \
    X(LEASE_NOT_FOUND) \
    X(DATABASE_FULL) \
    X(PREFIX_FULL) \
    X(DISK_FULL) \
    X(REQUEST_TOO_LARGE) \
    X(WRITE_TOO_LARGE) \
    X(RESPONSE_TOO_LARGE) \
    X(RESPONSE_DROPPED) \
    X(MEMORY_LIMIT) \
    X(TOO_MANY_REQUESTS) \
    X(NO_LEADER) \
    X(LEARNER) \
    X(DISK_STALLED) \
    X(CORRUPT) \
    X(LOGIN_REQUIRED) \
    X(LOGIN_FAILED) \
    X(INVALID_TOKEN) \
    X(PERMISSION_DENIED) \
    X(AUTH_DISABLED) \
    X(SERVER_FAILED) \
    X(ROOT_USER_MISSING) \
    X(MEMBER_NOT_FOUND) \
    X(NOT_A_VOTER) \
    X(PEER_URL_EXISTS) \
    X(TOO_MANY_LEARNERS) \
    X(CLUSTER_UNHEALTHY) \
    X(PROXY_FAILED) \
    X(CONNECTION_REFUSED) \
    X(HANDSHAKE_FAILED) \
    X(CERTIFICATE_EXPIRED) \
    X(DIRECTORY_IN_USE) \
    X(VIEW_BEHIND) \
    X(LEASE_EXISTS) \
    X(TTL_TOO_LARGE) \
    X(TOO_MANY_OPERATIONS) \
    X(INVALID_OPTION) \
    X(SERVER_STOPPED) \
    X(TIMED_OUT)
/* clang-format on */

#define TEXT_INVALID_OPTION "invalid server options: " /* begins the error of such a start */

enum reason {
    REASON_NONE,
#define X(name) REASON_##name,
    REASON_LIST(X)
#undef X
};

/* The phrase that comes first decides, because a key or a name after it can contain another. A timeout is the reason only
 * if the text names no cause for it. */
enum reason reason_in(struct bytes text);
enum reason reason_of(const char *text);
const char *reason_name(enum reason reason); /* "" for REASON_NONE */

#endif
