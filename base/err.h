/* err -- the one error type of the core.
 *
 * An err_t says what kind of trouble it is; the words for people are made where it is handled.
 * Errors a gRPC client can see are not here: they are rows of base/status.h. */
#ifndef ORLOP_BASE_ERR_H
#define ORLOP_BASE_ERR_H

#include <stdbool.h>

#define MUST_CHECK   __attribute__((warn_unused_result))
#define ARRAY_LEN(a) (sizeof(a) / sizeof((a)[0]))

#define ERR_LIST(X)                                                                                                    \
    X(OK, "ok")                                                                                                        \
    X(ERR_IO, "input/output error")                                                                                    \
    X(ERR_NO_SPACE, "no space left on device")                                                                         \
    X(ERR_NO_SPACE_LATE, "no space left on device (or disk quota exceeded) while syncing written data")                \
    X(ERR_DENIED, "permission denied")                                                                                 \
    X(ERR_READ_ONLY, "read-only file system")                                                                          \
    X(ERR_IS_DIRECTORY, "is a directory")                                                                              \
    X(ERR_NOT_DIRECTORY, "not a directory")                                                                            \
    X(ERR_NOT_REGULAR, "not a regular file")                                                                           \
    X(ERR_TOO_MANY_FILES, "too many open files")                                                                       \
    X(ERR_NO_MEMORY, "cannot allocate memory")                                                                         \
    X(ERR_FILE_LIMIT, "file too large")                                                                                \
    X(ERR_CORRUPT, "stored data is corrupt")                                                                           \
    X(ERR_VERSION, "stored data has an unknown format version")                                                        \
    X(ERR_LOCKED, "in use by another process")                                                                         \
    X(ERR_NOT_FOUND, "not found")                                                                                      \
    X(ERR_EXISTS, "already exists")                                                                                    \
    X(ERR_MALFORMED, "malformed data")                                                                                 \
    X(ERR_TOO_LARGE, "too large")                                                                                      \
    X(ERR_COMPACTED, "required revision has been compacted")                                                           \
    X(ERR_FUTURE_REV, "required revision is a future revision")                                                        \
    X(ERR_LEASE_NOT_FOUND, "lease not found")                                                                          \
    X(ERR_BUSY, "limit exceeded")                                                                                      \
    X(ERR_STOPPED, "stopped")                                                                                          \
    X(ERR_CONFIG, "invalid configuration")                                                                             \
    X(ERR_REOPEN, "the database is read-only until it is reopened")

/* Ignoring a result of this type is a warning, so a function that returns one needs no MUST_CHECK. */
typedef enum [[nodiscard]] {
#define ERR_ENUM(name, text) name,
    ERR_LIST(ERR_ENUM)
#undef ERR_ENUM
} err_t;

/* A short text in English, never NULL. */
const char *err_text(err_t err);

/* What a failed call of the system means; ERR_IO for all that has no name of its own here. */
err_t err_of_errno(int number);

/* Whether the host only lacks something for now: space, descriptors, memory, file size or permission. Such an error says
 * nothing about the disk or the data. A function may return one only if its step is undone, or can be repeated. */
bool err_passes(err_t err);
/* For an error after which the step cannot be repeated, such as that of a sync: the result does not pass. */
err_t err_final(err_t err);

#endif
