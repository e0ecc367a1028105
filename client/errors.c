/* errors -- creates errors, and says what they mean to a program.
 *
 * Outside the library, an error is its code and its text: in a `why` buffer, and in each language's error type. So the
 * public functions take those two, and proto/reason.h defines how the text carries the rest. */
#include "client/orlop_private.h"

struct orlop_reply *reply_error(uint32_t code, struct bytes text)
{
    struct orlop_reply *r = reply_empty(text.len + 1);
    char *copy = arena_zalloc(r->arena, text.len + 1);

    if (text.len > 0)
        memcpy(copy, text.data, text.len);
    r->code = code;
    r->reason = reason_in(text);
    r->text = copy;
    return r;
}

struct orlop_reply *reply_unsent(uint32_t code, struct bytes cause)
{
    struct buf text = {0};
    struct orlop_reply *r;

    buf_append_str(&text, TEXT_NOT_SENT);
    buf_append_bytes(&text, cause);
    r = reply_error(code, buf_bytes(&text));
    r->is_unsent = true;
    buf_deinit(&text);
    return r;
}

struct orlop_reply *reply_copy_error(const struct orlop_reply *error)
{
    struct orlop_reply *r = reply_error(error->code, bytes_str(error->text));

    r->is_unsent = error->is_unsent;
    return r;
}

/* The errors that prove that a write has changed nothing. After any other, it may have been applied.
 *
 * A server sends the codes that stand alone here only when it has checked a request, and gRPC never uses them for a broken
 * call. RESOURCE_EXHAUSTED needs a reason: the write that crosses the quota is applied and gets DATABASE_FULL, as in etcd,
 * and a response can be too large or be dropped. */
static const struct {
    enum orlop_code code;
    enum reason reason; /* REASON_NONE: any */
} refusals[] = {
    {ORLOP_INVALID_ARGUMENT, REASON_NONE},
    {ORLOP_NOT_FOUND, REASON_NONE},
    {ORLOP_ALREADY_EXISTS, REASON_NONE},
    {ORLOP_PERMISSION_DENIED, REASON_NONE},
    {ORLOP_FAILED_PRECONDITION, REASON_NONE},
    {ORLOP_OUT_OF_RANGE, REASON_NONE},
    {ORLOP_UNIMPLEMENTED, REASON_NONE},
    {ORLOP_UNAUTHENTICATED, REASON_NONE},
    {ORLOP_DATA_LOSS, REASON_CORRUPT},
    {ORLOP_UNKNOWN, REASON_TOO_MANY_REQUESTS},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_TOO_MANY_REQUESTS},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_PREFIX_FULL},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_DISK_FULL},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_REQUEST_TOO_LARGE},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_WRITE_TOO_LARGE},
    {ORLOP_RESOURCE_EXHAUSTED, REASON_MEMORY_LIMIT},
};

static bool leaves_outcome_open(uint32_t code, enum reason reason)
{
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++)
        if (refusals[i].code == code && (refusals[i].reason == REASON_NONE || refusals[i].reason == reason))
            return false;
    return code != ORLOP_OK;
}

bool reply_may_be_applied(const struct orlop_reply *error)
{
    return !error->is_unsent && leaves_outcome_open(error->code, error->reason);
}

struct orlop_reply *reply_before_write(struct orlop_reply *error)
{
    struct orlop_reply *r;

    if (!reply_may_be_applied(error))
        return error;
    r = reply_unsent(error->code, bytes_str(error->text));
    orlop_reply_free(error);
    return r;
}

/* --- for programs ----------------------------------------------------------------------------- */

const char *orlop_reason(const char *text)
{
    return reason_name(reason_of(text ?: ""));
}

bool orlop_may_be_applied(enum orlop_code code, const char *text)
{
    const struct bytes message = bytes_str(text ?: "");

    return !bytes_start_with(message, BYTES_LIT(TEXT_NOT_SENT)) && leaves_outcome_open(code, reason_in(message));
}

/* The first row that fits decides. etcd uses some codes for unrelated errors, so those rows also need a reason. */
static const struct {
    enum orlop_code code; /* ORLOP_OK: any */
    enum reason reason;   /* REASON_NONE: any */
    enum orlop_kind kind;
} kinds[] = {
    {ORLOP_DEADLINE_EXCEEDED, REASON_CONNECTION_REFUSED, ORLOP_KIND_UNAVAILABLE_TIMEOUT},
    {ORLOP_DEADLINE_EXCEEDED, REASON_NO_LEADER, ORLOP_KIND_UNAVAILABLE_TIMEOUT},
    {ORLOP_DEADLINE_EXCEEDED, REASON_NONE, ORLOP_KIND_TIMEOUT},
    {ORLOP_CANCELLED, REASON_NONE, ORLOP_KIND_CANCELLED},
    {ORLOP_OK, REASON_SERVER_STOPPED, ORLOP_KIND_SERVER_STOPPED},
    {ORLOP_UNAVAILABLE, REASON_TIMED_OUT, ORLOP_KIND_UNAVAILABLE_TIMEOUT},
    {ORLOP_UNAVAILABLE, REASON_NONE, ORLOP_KIND_UNAVAILABLE},
    {ORLOP_NOT_FOUND, REASON_MEMBER_NOT_FOUND, ORLOP_KIND_MEMBER_NOT_FOUND},
    {ORLOP_NOT_FOUND, REASON_NONE, ORLOP_KIND_LOST},
    {ORLOP_OK, REASON_SERVER_FAILED, ORLOP_KIND_UNAVAILABLE},
    {ORLOP_OUT_OF_RANGE, REASON_COMPACTED, ORLOP_KIND_COMPACTED},
    {ORLOP_OUT_OF_RANGE, REASON_STORE_REPLACED, ORLOP_KIND_COMPACTED},
    {ORLOP_OK, REASON_FUTURE_REVISION, ORLOP_KIND_FUTURE_REVISION},
    {ORLOP_PERMISSION_DENIED, REASON_NONE, ORLOP_KIND_PERMISSION_DENIED},
    {ORLOP_UNAUTHENTICATED, REASON_NONE, ORLOP_KIND_PERMISSION_DENIED},
    {ORLOP_OK, REASON_LOGIN_FAILED, ORLOP_KIND_PERMISSION_DENIED},
    {ORLOP_OK, REASON_LOGIN_REQUIRED, ORLOP_KIND_PERMISSION_DENIED},
    {ORLOP_OK, REASON_INVALID_TOKEN, ORLOP_KIND_PERMISSION_DENIED},
    {ORLOP_ALREADY_EXISTS, REASON_NONE, ORLOP_KIND_LOCK_HELD},
    {ORLOP_OK, REASON_DATABASE_FULL, ORLOP_KIND_QUOTA_EXCEEDED},
    {ORLOP_OK, REASON_PREFIX_FULL, ORLOP_KIND_QUOTA_EXCEEDED},
    {ORLOP_OK, REASON_DISK_FULL, ORLOP_KIND_DISK_FULL},
    {ORLOP_OK, REASON_REQUEST_TOO_LARGE, ORLOP_KIND_TOO_LARGE},
    {ORLOP_OK, REASON_WRITE_TOO_LARGE, ORLOP_KIND_TOO_LARGE},
    {ORLOP_OK, REASON_RESPONSE_TOO_LARGE, ORLOP_KIND_TOO_LARGE},
    {ORLOP_OK, REASON_TOO_MANY_OPERATIONS, ORLOP_KIND_TOO_LARGE},
    {ORLOP_OK, REASON_MEMORY_LIMIT, ORLOP_KIND_MEMORY_LIMIT},
    {ORLOP_OK, REASON_LEASE_EXISTS, ORLOP_KIND_LEASE_EXISTS},
    {ORLOP_OK, REASON_TOO_MANY_REQUESTS, ORLOP_KIND_TOO_MANY_REQUESTS},
    {ORLOP_OK, REASON_DIRECTORY_IN_USE, ORLOP_KIND_DIRECTORY_IN_USE},
    {ORLOP_DATA_LOSS, REASON_NONE, ORLOP_KIND_DATA_LOSS},
    {ORLOP_OK, REASON_INVALID_OPTION, ORLOP_KIND_INVALID_ARGUMENT},
    {ORLOP_OK, REASON_TTL_TOO_LARGE, ORLOP_KIND_INVALID_ARGUMENT},
    {ORLOP_INVALID_ARGUMENT, REASON_NONE, ORLOP_KIND_INVALID_ARGUMENT},
};

enum orlop_kind orlop_error_kind(enum orlop_code code, const char *text)
{
    const enum reason reason = reason_of(text ?: "");

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if ((kinds[i].code == ORLOP_OK || kinds[i].code == code) &&
            (kinds[i].reason == REASON_NONE || kinds[i].reason == reason))
            return kinds[i].kind;
    return ORLOP_KIND_OTHER;
}

const char *orlop_code_name(enum orlop_code code)
{
    static const char *const names[GRPC_CODE_COUNT] = {
        [ORLOP_OK] = "OK",
        [ORLOP_CANCELLED] = "CANCELLED",
        [ORLOP_UNKNOWN] = "UNKNOWN",
        [ORLOP_INVALID_ARGUMENT] = "INVALID_ARGUMENT",
        [ORLOP_DEADLINE_EXCEEDED] = "DEADLINE_EXCEEDED",
        [ORLOP_NOT_FOUND] = "NOT_FOUND",
        [ORLOP_ALREADY_EXISTS] = "ALREADY_EXISTS",
        [ORLOP_PERMISSION_DENIED] = "PERMISSION_DENIED",
        [ORLOP_RESOURCE_EXHAUSTED] = "RESOURCE_EXHAUSTED",
        [ORLOP_FAILED_PRECONDITION] = "FAILED_PRECONDITION",
        [ORLOP_ABORTED] = "ABORTED",
        [ORLOP_OUT_OF_RANGE] = "OUT_OF_RANGE",
        [ORLOP_UNIMPLEMENTED] = "UNIMPLEMENTED",
        [ORLOP_INTERNAL] = "INTERNAL",
        [ORLOP_UNAVAILABLE] = "UNAVAILABLE",
        [ORLOP_DATA_LOSS] = "DATA_LOSS",
        [ORLOP_UNAUTHENTICATED] = "UNAUTHENTICATED",
    };

    return names[(size_t)code < ARRAY_LEN(names) ? code : ORLOP_UNKNOWN];
}
