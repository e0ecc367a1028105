/* reason -- why a request failed, in a form that programs can rely on.
 *
 * The protocol has only a gRPC code, which many errors share, and a text. So each reason has a fixed phrase, with which
 * its messages begin, and the rest of a message is free to change. A text is only ever read from its start:
 *
 *   text = context... ( server's message | own phrase... | endpoint ": " connection's phrase... )
 *
 * Nothing that a user chose comes before the phrase, except an endpoint, in which the client escapes ": ". So a key, a
 * path or a host name cannot change the reason. Whoever creates an error sets its reason by beginning with one of the
 * phrases below. reason.c has those of the servers.
 *
 * The names are API: orlop_reason() returns them, and client/orlop.h describes them. */
#ifndef ORLOP_PROTO_REASON_H
#define ORLOP_PROTO_REASON_H

#include "base/bytes.h"
#include "base/err.h"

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
    X(LEADER_CHANGED) \
    X(ROOT_ROLE_MISSING) \
    X(NOT_A_LEARNER) \
    X(LEARNER_BEHIND) \
    X(NOT_AN_INTEGER) \
    X(OVERFLOW) \
    X(TIMED_OUT)
/* clang-format on */

/* Contexts, which a cause may follow. */
#define TEXT_NOT_SENT          "not sent: "
#define TEXT_DEADLINE          "context deadline exceeded"
#define TEXT_LEASE_NOT_RENEWED "the lease has expired: no member renewed it in time"
#define TEXT_WATCH_NOT_CREATED "the server did not create the watch in time"
#define TEXT_NOT_SERVING       "the member does not serve yet"
#define TEXT_CANNOT_REOPEN     "it cannot reopen its database yet: "

/* The library's own errors. */
#define TEXT_STORE_REPLACED     "the store was restored or replaced"
#define TEXT_RESPONSE_TOO_LARGE "the response is larger than this call accepts"
#define TEXT_NOT_AN_INTEGER     "cannot add: the key's value is not a decimal integer of 64 bits"
#define TEXT_OVERFLOW           "cannot add: the sum does not fit in a signed 64-bit integer"
#define TEXT_VIEW_BEHIND        "the view has not come up to the requested revision before the timeout"
#define TEXT_TIMED_OUT          "timed out waiting for "
#define TEXT_DISK_FULL          "the disk is full: "
#define TEXT_INVALID_OPTION     "invalid server options: "
#define TEXT_DIRECTORY_IN_USE   "cannot take the data directory: "
#define TEXT_SERVER_FAILED      "the embedded server has failed"
#define TEXT_SERVER_STOPPED     "the embedded server was stopped"

/* After an endpoint, as is TEXT_CONNECTION_REFUSED. */
#define TEXT_PROXY_FAILED      "the proxy failed: "
#define TEXT_TLS_FAILED        "tls: "
#define TEXT_CLOSED_AT_ONCE    "the server closed the connection immediately"
#define TEXT_CONNECT_TIMED_OUT "connection timed out"

enum reason {
    REASON_NONE,
#define X(name) REASON_##name,
    REASON_LIST(X)
#undef X
};

/* A timeout is the reason only if the text names no cause for it. */
enum reason reason_in(struct bytes text);
enum reason reason_of(const char *text);
const char *reason_name(enum reason reason); /* "" for REASON_NONE */

/* What the text of a file error begins with; "" if it has no reason. */
static inline const char *reason_phrase_of_err(err_t err)
{
    if (err == ERR_NO_SPACE || err == ERR_NO_SPACE_LATE)
        return TEXT_DISK_FULL;
    return err == ERR_LOCKED ? TEXT_DIRECTORY_IN_USE : "";
}

#endif
