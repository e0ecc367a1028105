#include "proto/reason.h"

#include "base/known_texts.h"
#include "base/status.h"

static const struct phrase {
    enum reason reason;
    enum status status; /* its whole text is the phrase, or else: */
    const char *text;
} phrases[] = {
    {REASON_COMPACTED, .status = STATUS_COMPACTED},
    {REASON_COMPACTED, .text = "the history of that time has been compacted"},
    {REASON_FUTURE_REVISION, .status = STATUS_FUTURE_REV},
    {REASON_STORE_REPLACED, .text = "the store was restored or replaced"},
    {REASON_LEASE_NOT_FOUND, .status = STATUS_LEASE_NOT_FOUND},
    {REASON_LEASE_EXISTS, .status = STATUS_LEASE_EXISTS},
    {REASON_TTL_TOO_LARGE, .status = STATUS_LEASE_TTL_TOO_LARGE},
    {REASON_TOO_MANY_OPERATIONS, .status = STATUS_TOO_MANY_OPS},
    {REASON_DATABASE_FULL, .status = STATUS_NO_SPACE},
    {REASON_PREFIX_FULL, .text = "orlop: the prefix "},
    {REASON_DISK_FULL, .text = "no space left on the disk"},
    {REASON_DISK_FULL, .text = "no space left on device"}, /* these three are from a start, or a snapshot's file */
    {REASON_DISK_FULL, .text = "No space left on device"},
    {REASON_DISK_FULL, .text = "Disk quota exceeded"},
    {REASON_REQUEST_TOO_LARGE, .status = STATUS_REQUEST_TOO_LARGE},
    {REASON_REQUEST_TOO_LARGE, .text = "received message larger than max"},
    {REASON_REQUEST_TOO_LARGE, .text = "received message after decompression larger than max"},
    {REASON_WRITE_TOO_LARGE, .text = "orlop: this write needs more memory"},
    {REASON_WRITE_TOO_LARGE, .text = "orlop: this transaction needs more memory"},
    {REASON_RESPONSE_TOO_LARGE, .text = "orlop: a sorted, filtered or compressed answer"},
    {REASON_RESPONSE_TOO_LARGE, .text = "trying to send message larger than max"},
    {REASON_RESPONSE_TOO_LARGE, .text = "the response is larger than this call accepts"},
    {REASON_RESPONSE_DROPPED, .text = "the call was carried out"},
    {REASON_MEMORY_LIMIT, .text = "hold too much of this member's memory"},
    {REASON_MEMORY_LIMIT, .text = "orlop: this lease has too many keys"},
    {REASON_MEMORY_LIMIT, .text = "orlop: too many leases"},
    {REASON_MEMORY_LIMIT, .text = "orlop: this key is too long"},
    {REASON_TOO_MANY_REQUESTS, .status = STATUS_TOO_MANY_REQUESTS},
    {REASON_TOO_MANY_REQUESTS, .text = "orlop: too many unread answers"},
    {REASON_NO_LEADER, .status = STATUS_NO_LEADER},
    {REASON_LEARNER, .status = STATUS_LEARNER},
    {REASON_DISK_STALLED, .text = "orlop: the disk of this member is not completing writes"},
    {REASON_DISK_STALLED, .text = "orlop: this member cannot use its files"},
    {REASON_CORRUPT, .status = STATUS_CORRUPT},
    {REASON_LOGIN_REQUIRED, .status = STATUS_AUTH_USER_EMPTY},
    {REASON_LOGIN_FAILED, .status = STATUS_AUTH_FAILED},
    {REASON_LOGIN_FAILED, .status = STATUS_AUTH_NO_PASSWORD},
    {REASON_INVALID_TOKEN, .status = STATUS_AUTH_BAD_TOKEN},
    {REASON_INVALID_TOKEN, .status = STATUS_AUTH_OLD_REVISION},
    {REASON_PERMISSION_DENIED, .status = STATUS_AUTH_DENIED},
    {REASON_AUTH_DISABLED, .status = STATUS_AUTH_OFF},
    {REASON_SERVER_FAILED, .text = "the embedded server has failed"},
    {REASON_SERVER_STOPPED, .text = "the embedded server was stopped"},
    {REASON_ROOT_USER_MISSING, .status = STATUS_AUTH_ROOT_USER_MISSING},
    {REASON_MEMBER_NOT_FOUND, .status = STATUS_MEMBER_NOT_FOUND},
    {REASON_NOT_A_VOTER, .status = STATUS_BAD_TRANSFEREE},
    {REASON_PEER_URL_EXISTS, .status = STATUS_PEER_URL_EXISTS},
    {REASON_TOO_MANY_LEARNERS, .status = STATUS_TOO_MANY_LEARNERS},
    {REASON_CLUSTER_UNHEALTHY, .status = STATUS_UNHEALTHY},
    /* The client writes these. Each has a space, so no host name or URL before it can match. */
    {REASON_PROXY_FAILED, .text = "cannot find the proxy"},
    {REASON_PROXY_FAILED, .text = "cannot reach the proxy"},
    {REASON_PROXY_FAILED, .text = "cannot send a request to the proxy"},
    {REASON_PROXY_FAILED, .text = "the proxy refused"},
    {REASON_PROXY_FAILED, .text = "the proxy sent no"},
    {REASON_CONNECTION_REFUSED, .text = TEXT_CONNECTION_REFUSED},
    {REASON_CERTIFICATE_EXPIRED, .text = "tls: handshake: certificate has expired"},
    {REASON_HANDSHAKE_FAILED, .text = "tls: "},
    {REASON_HANDSHAKE_FAILED, .text = "the server closed the connection immediately"},
    {REASON_VIEW_BEHIND, .text = "the view has not come up to"},
    /* These are from the start of an embedded server. */
    {REASON_INVALID_OPTION, .text = TEXT_INVALID_OPTION},
    {REASON_DIRECTORY_IN_USE, .text = "is in use by another process"},
    {REASON_DIRECTORY_IN_USE, .text = "is in use: stop etcd first"},
    {REASON_DIRECTORY_IN_USE, .text = "the options differ from those of the processes that share the store"},
    /* These stand last, because any other reason wins. */
    {REASON_TIMED_OUT, .text = "connection timed out"},
    {REASON_TIMED_OUT, .text = "authentication timed out"},
    {REASON_TIMED_OUT, .text = "timed out waiting for"},
    {REASON_TIMED_OUT, .status = STATUS_TIMEOUT},
    {REASON_TIMED_OUT, .status = STATUS_DEADLINE},
};

enum reason reason_in(struct bytes text)
{
    enum reason reason = REASON_NONE;
    const uint8_t *first = NULL;

    for (const struct phrase *p = phrases; p < phrases + ARRAY_LEN(phrases) && text.len > 0; p++) {
        const char *phrase = p->text != NULL ? p->text : status_text(p->status);
        const uint8_t *at = memmem(text.data, text.len, phrase, strlen(phrase));

        if (at != NULL && (first == NULL || (at < first && p->reason != REASON_TIMED_OUT))) {
            first = at;
            reason = p->reason;
        }
    }
    return reason;
}

enum reason reason_of(const char *text)
{
    return reason_in(bytes_str(text));
}

const char *reason_name(enum reason reason)
{
#define X(name) #name,
    static const char *const names[] = {"", REASON_LIST(X)};
#undef X

    return names[reason];
}
