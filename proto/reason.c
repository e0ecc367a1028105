#include "proto/reason.h"

#include <ctype.h>

#include "base/known_texts.h"
#include "base/status.h"

struct phrase {
    enum reason reason;
    enum status status; /* its whole text is the phrase, or else: */
    const char *text;
};

/* How a server's messages begin. */
static const struct phrase server_phrases[] = {
    {REASON_COMPACTED, .status = STATUS_COMPACTED},
    {REASON_COMPACTED, .text = "the history of that time has been compacted"},
    {REASON_FUTURE_REVISION, .status = STATUS_FUTURE_REV},
    {REASON_LEASE_NOT_FOUND, .status = STATUS_LEASE_NOT_FOUND},
    {REASON_LEASE_EXISTS, .status = STATUS_LEASE_EXISTS},
    {REASON_TTL_TOO_LARGE, .status = STATUS_LEASE_TTL_TOO_LARGE},
    {REASON_TOO_MANY_OPERATIONS, .status = STATUS_TOO_MANY_OPS},
    {REASON_DATABASE_FULL, .status = STATUS_NO_SPACE},
    {REASON_PREFIX_FULL, .text = "orlop: the prefix "},
    {REASON_DISK_FULL, .text = "orlop: no space left on the disk"},
    {REASON_DISK_FULL, .text = "no space left on the disk"}, /* why a member is not ready */
    {REASON_REQUEST_TOO_LARGE, .status = STATUS_REQUEST_TOO_LARGE},
    {REASON_REQUEST_TOO_LARGE, .text = "grpc: received message larger than max"},
    {REASON_REQUEST_TOO_LARGE, .text = "grpc: received message after decompression larger than max"},
    {REASON_WRITE_TOO_LARGE, .text = "orlop: this write needs more memory"},
    {REASON_WRITE_TOO_LARGE, .text = "orlop: this transaction needs more memory"},
    {REASON_RESPONSE_TOO_LARGE, .text = "orlop: a sorted, filtered or compressed answer"},
    {REASON_RESPONSE_TOO_LARGE, .text = "grpc: trying to send message larger than max"},
    {REASON_RESPONSE_TOO_LARGE, .text = "trying to send message larger than max"},
    {REASON_RESPONSE_DROPPED, .text = "too many unread answers: the call was carried out"},
    {REASON_MEMORY_LIMIT, .status = STATUS_TOO_MUCH_HELD},
    {REASON_MEMORY_LIMIT, .text = "orlop: this lease has too many keys"},
    {REASON_MEMORY_LIMIT, .text = "orlop: too many leases"},
    {REASON_MEMORY_LIMIT, .text = "orlop: this key is too long"},
    {REASON_TOO_MANY_REQUESTS, .status = STATUS_TOO_MANY_REQUESTS},
    {REASON_TOO_MANY_REQUESTS, .text = "orlop: too many unread answers"},
    {REASON_NO_LEADER, .status = STATUS_NO_LEADER},
    {REASON_LEADER_CHANGED, .status = STATUS_LEADER_CHANGED},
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
    {REASON_ROOT_USER_MISSING, .status = STATUS_AUTH_ROOT_USER_MISSING},
    {REASON_ROOT_ROLE_MISSING, .status = STATUS_AUTH_ROOT_ROLE_MISSING},
    {REASON_MEMBER_NOT_FOUND, .status = STATUS_MEMBER_NOT_FOUND},
    {REASON_NOT_A_VOTER, .status = STATUS_BAD_TRANSFEREE},
    {REASON_NOT_A_LEARNER, .status = STATUS_MEMBER_NOT_LEARNER},
    {REASON_LEARNER_BEHIND, .status = STATUS_LEARNER_NOT_READY},
    {REASON_PEER_URL_EXISTS, .status = STATUS_PEER_URL_EXISTS},
    {REASON_TOO_MANY_LEARNERS, .status = STATUS_TOO_MANY_LEARNERS},
    {REASON_CLUSTER_UNHEALTHY, .status = STATUS_UNHEALTHY},
    {REASON_TIMED_OUT, .status = STATUS_TIMEOUT},
    {REASON_TIMED_OUT, .status = STATUS_DEADLINE},
};

static const struct phrase own_phrases[] = {
    {REASON_STORE_REPLACED, .text = TEXT_STORE_REPLACED},
    {REASON_RESPONSE_TOO_LARGE, .text = TEXT_RESPONSE_TOO_LARGE},
    {REASON_NOT_AN_INTEGER, .text = TEXT_NOT_AN_INTEGER},
    {REASON_OVERFLOW, .text = TEXT_OVERFLOW},
    {REASON_VIEW_BEHIND, .text = TEXT_VIEW_BEHIND},
    {REASON_TIMED_OUT, .text = TEXT_TIMED_OUT},
    {REASON_CONNECTION_REFUSED, .text = TEXT_CONNECTION_REFUSED}, /* of orlopctl's HTTP requests */
    {REASON_DISK_FULL, .text = TEXT_DISK_FULL},
    {REASON_INVALID_OPTION, .text = TEXT_INVALID_OPTION},
    {REASON_DIRECTORY_IN_USE, .text = TEXT_DIRECTORY_IN_USE},
    {REASON_SERVER_FAILED, .text = TEXT_SERVER_FAILED},
    {REASON_SERVER_STOPPED, .text = TEXT_SERVER_STOPPED},
};

/* These follow an endpoint. */
static const struct phrase connection_phrases[] = {
    {REASON_PROXY_FAILED, .text = TEXT_PROXY_FAILED},
    {REASON_CONNECTION_REFUSED, .text = TEXT_CONNECTION_REFUSED},
    {REASON_HANDSHAKE_FAILED, .text = TEXT_TLS_FAILED},
    {REASON_HANDSHAKE_FAILED, .text = TEXT_CLOSED_AT_ONCE},
    {REASON_CERTIFICATE_EXPIRED, .text = TEXT_TLS_FAILED "handshake: certificate has expired"},
    {REASON_TIMED_OUT, .text = TEXT_CONNECT_TIMED_OUT},
};

/* A cause follows these. Their own reason applies if it has none. */
static const struct phrase contexts[] = {
    {REASON_NONE, .text = TEXT_NOT_SENT},
    {REASON_NONE, .text = TEXT_LEASE_NOT_RENEWED ": "},
    {REASON_NONE, .text = TEXT_WATCH_NOT_CREATED ": "},
    {REASON_NONE, .text = TEXT_NOT_SERVING ": "},
    {REASON_NONE, .text = TEXT_CANNOT_REOPEN},
    {REASON_TIMED_OUT, .text = TEXT_DEADLINE ": "},
};

static struct bytes text_of(const struct phrase *p)
{
    return bytes_str(p->text != NULL ? p->text : status_text(p->status));
}

static struct bytes skip(struct bytes text, size_t len)
{
    return bytes_of(text.data + len, text.len - len);
}

/* The longest phrase with which `text` begins, or NULL. */
static const struct phrase *find(const struct phrase *phrases, size_t count, struct bytes text)
{
    const struct phrase *found = NULL;

    for (const struct phrase *p = phrases; p < phrases + count && text.len > 0; p++)
        if (bytes_start_with(text, text_of(p)) && (found == NULL || text_of(p).len > text_of(found).len))
            found = p;
    return found;
}

static enum reason reason_among(const struct phrase *phrases, size_t count, struct bytes text)
{
    const struct phrase *found = find(phrases, count, text);

    return found != NULL ? found->reason : REASON_NONE;
}

/* What follows "SCHEME://ADDRESS: ". Empty: the text does not begin so. */
static struct bytes after_endpoint(struct bytes text)
{
    const uint8_t *end;
    size_t scheme_len = 0;

    while (scheme_len < text.len && isalpha(text.data[scheme_len]))
        scheme_len++;
    if (scheme_len == 0 || !bytes_start_with(skip(text, scheme_len), BYTES_LIT("://")))
        return (struct bytes){0};
    end = memmem(text.data, text.len, ": ", 2);
    return end != NULL ? skip(text, (size_t)(end - text.data) + 2) : (struct bytes){0};
}

enum reason reason_in(struct bytes text)
{
    enum reason otherwise = REASON_NONE;
    const struct phrase *context;

    while ((context = find(contexts, ARRAY_LEN(contexts), text)) != NULL) {
        otherwise = context->reason ?: otherwise;
        text = skip(text, text_of(context).len);
    }
    return reason_among(server_phrases, ARRAY_LEN(server_phrases), text)
               ?: reason_among(own_phrases, ARRAY_LEN(own_phrases), text)
               ?: reason_among(connection_phrases, ARRAY_LEN(connection_phrases), after_endpoint(text))
               ?: otherwise;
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
