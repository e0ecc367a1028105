/* orlop.h -- liborlop: a client for etcd v3 clusters, and an embedded server.
 *
 * Every operation has two steps: build a request, then run it.
 *
 *     struct orlop_client *c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = "127.0.0.1:2379"});
 *     struct orlop_reply *r = orlop_call(orlop_put(c, orlop_str("greeting"), orlop_str("hello")));
 *     if (orlop_code(r) != ORLOP_OK)
 *         fprintf(stderr, "%s\n", orlop_text(r));
 *     orlop_reply_free(r);
 *
 * orlop_call() blocks until the response arrives. orlop_open() runs the same request without
 * blocking. Use it for requests with more than one response: a watch, a list of any size, a lease
 * keep-alive, a snapshot. Read the responses with orlop_next(), or receive them in a callback.
 *
 * The client from orlop_server_client() uses no socket and otherwise behaves the same.
 *
 * Retries. A read, or a request that no member can have started, is retried on the next member:
 * until its timeout, or once per member if it has no timeout. A read that an election interrupts is
 * retried in either case. A write that may have been applied is
 * not retried: read the key to find out, or use a transaction that cannot succeed twice. An endpoint
 * that responds without a gRPC status, such as a proxy without a backend, counts as unavailable.
 * Until its first response, a client with several endpoints prefers a member that has a leader.
 *
 * Connections. The addresses of a host name are tried 250 ms apart, while earlier attempts continue.
 * Name resolution uses the system's timeout, up to 30 seconds. The library buffers only a few MiB
 * per stream, and opens another connection when a server's stream limit is reached, or when 4,000
 * streams are open or have just been cancelled.
 *
 * TLS. With any TLS option, every endpoint must use TLS: if one has http:// or unix://, every
 * request fails with ORLOP_INVALID_ARGUMENT. Changed certificate and CA files are loaded at the
 * next connection. While they cannot be loaded, the client keeps using the previous ones.
 *
 * Ownership. A request copies its arguments. orlop_call(), orlop_open() and the orlop_txn_*()
 * functions take ownership of the request. The caller owns a reply until orlop_reply_free();
 * pointers obtained from a reply are valid until then. Every function that frees, closes or stops
 * accepts NULL.
 *
 * Closing. A handle is closed in two steps. orlop_client_shutdown(), orlop_cancel() and
 * orlop_server_shutdown() end its work; they may be called from any thread, in any order and any
 * number of times. Later use returns ORLOP_CANCELLED. orlop_client_free(), orlop_close() and
 * orlop_server_stop() do the same and then free the handle, so call each once, as the last use.
 * They too may be called in any order, provided that streams which outlive their client were passed
 * to orlop_retain().
 *
 * Threads. A client is thread-safe. A request, a reply or a stream may be used by one thread at a
 * time. Callbacks run on the client's own thread, never concurrently. They may start and close
 * requests but must not block (orlop_call, orlop_next). That thread starts with the first
 * orlop_open(). If no thread is free, the stream ends with ORLOP_RESOURCE_EXHAUSTED, which
 * orlop_open() passes to the callback before it returns; the next one tries again. A client with
 * `own_loop` has no thread: see orlop_client_step(). (Host names are resolved on a short-lived thread.)
 *
 * fork(). In the child, a request on an inherited handle fails with ORLOP_FAILED_PRECONDITION, and
 * closing one does nothing: the parent keeps its connections, leases and locks. The child can
 * connect again. If the parent has started a server, the child can open only `shared` stores,
 * and its exit() skips the exit handlers that were registered before that server.
 *
 * The library installs no signal handler and does not write to stdout or stderr; its sockets do not
 * raise SIGPIPE. Revisions, lease IDs and server error texts are the same as etcd's. */
#ifndef ORLOP_H
#define ORLOP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

#define ORLOP_API __attribute__((visibility("default")))

/* The version of the loaded library, such as "0.2.0". */
ORLOP_API const char *orlop_version(void);

/* A borrowed byte string. */
struct orlop_bytes {
    const void *data;
    size_t len;
};
static inline struct orlop_bytes orlop_str(const char *text)
{
    struct orlop_bytes b = {text, strlen(text)};

    return b;
}

/* gRPC status codes. */
enum orlop_code {
    ORLOP_OK = 0,
    ORLOP_CANCELLED = 1,
    ORLOP_UNKNOWN = 2,
    ORLOP_INVALID_ARGUMENT = 3,
    ORLOP_DEADLINE_EXCEEDED = 4, /* a write may have been applied, or may still be */
    ORLOP_NOT_FOUND = 5,
    ORLOP_ALREADY_EXISTS = 6,
    ORLOP_PERMISSION_DENIED = 7,
    ORLOP_RESOURCE_EXHAUSTED = 8, /* see orlop_may_be_applied() */
    ORLOP_FAILED_PRECONDITION = 9,
    ORLOP_ABORTED = 10,
    ORLOP_OUT_OF_RANGE = 11, /* the revision was compacted, or is in the future */
    ORLOP_UNIMPLEMENTED = 12,
    ORLOP_INTERNAL = 13,
    ORLOP_UNAVAILABLE = 14, /* see orlop_may_be_applied() */
    ORLOP_DATA_LOSS = 15,
    ORLOP_UNAUTHENTICATED = 16,
};
/* The name without its prefix, such as "UNAVAILABLE"; "UNKNOWN" for an invalid code. */
ORLOP_API const char *orlop_code_name(enum orlop_code code);
/* The stable reason of an error, given its orlop_text(): compare this instead of the message. It is
 * a constant string, or "" if the error has none. Pass the text as it is, without a prefix of your own.
 * Later releases may add reasons.
 *
 *     COMPACTED, FUTURE_REVISION     the revision is too old, or too new
 *     STORE_REPLACED                 a watch or a streamed get cannot resume after a restore
 *     LEASE_NOT_FOUND                the lease has expired or was revoked
 *     LEASE_EXISTS, TTL_TOO_LARGE    a grant names the ID of another lease, or too many seconds
 *     DATABASE_FULL, PREFIX_FULL     the storage quota, or a prefix quota, is reached
 *     DISK_FULL, DISK_STALLED        a disk is full (deletes may still work), or completes no writes,
 *                                    or the member cannot use its files for now
 *     REQUEST_TOO_LARGE              see --max-request-bytes
 *     TOO_MANY_OPERATIONS            see --max-txn-ops
 *     WRITE_TOO_LARGE                change fewer keys, or less data, at a time
 *     RESPONSE_TOO_LARGE             read in pages
 *     RESPONSE_DROPPED               the request was applied, but its response was dropped
 *     MEMORY_LIMIT                   a limit that follows from --memory-budget
 *     TOO_MANY_REQUESTS              try again later
 *     NO_LEADER, LEARNER, CORRUPT    why the member cannot serve the request
 *     LEADER_CHANGED                 an election has interrupted the request
 *     NOT_AN_INTEGER, OVERFLOW       orlop_add() found another value, or the sum is beyond 64 bits
 *     LOGIN_REQUIRED, LOGIN_FAILED   the credentials are missing, or wrong
 *     INVALID_TOKEN                  log in again
 *     PERMISSION_DENIED              the user lacks a permission
 *     AUTH_DISABLED                  authentication is not enabled
 *     SERVER_FAILED                  the embedded server has failed; the text has the cause
 *     SERVER_STOPPED                 the program has stopped the embedded server
 *     INVALID_OPTION                 a start failed because an option or a flag is wrong
 *     DIRECTORY_IN_USE               a start failed because another server has the data directory
 *     VIEW_BEHIND                    orlop_view() timed out, and the watch cache goes on
 *     ROOT_USER_MISSING              authentication cannot be enabled without the user root
 *     ROOT_ROLE_MISSING              nor while that user lacks the role root
 *     MEMBER_NOT_FOUND, NOT_A_VOTER  the member ID is unknown, or that member cannot lead
 *     NOT_A_LEARNER, LEARNER_BEHIND  why a member cannot be promoted
 *     PEER_URL_EXISTS                another member has that peer URL
 *     TOO_MANY_LEARNERS              promote or remove a learner first
 *     CLUSTER_UNHEALTHY              a membership change would endanger the quorum
 *     CONNECTION_REFUSED             nothing listens at the endpoint
 *     PROXY_FAILED                   the web proxy is unreachable, or refuses
 *     HANDSHAKE_FAILED               TLS failed, or the server closed the new connection
 *     CERTIFICATE_EXPIRED            the server's certificate has expired
 *     TIMED_OUT                      the time ran out, and no other cause is known */
ORLOP_API const char *orlop_reason(const char *text);

/* What a program can do about an error. The language packages name their errors after these. Later
 * releases may add kinds. */
enum orlop_kind {
    ORLOP_KIND_OTHER,
    ORLOP_KIND_TIMEOUT,
    ORLOP_KIND_UNAVAILABLE,         /* no member could serve the request */
    ORLOP_KIND_UNAVAILABLE_TIMEOUT, /* both: the time ran out while no member could */
    ORLOP_KIND_CANCELLED,           /* the stream, the client or its server was closed */
    ORLOP_KIND_SERVER_STOPPED,      /* a function of the embedded server was called after its close */
    ORLOP_KIND_COMPACTED,           /* or the store was restored: read again, and watch from there */
    ORLOP_KIND_FUTURE_REVISION,
    ORLOP_KIND_PERMISSION_DENIED, /* or the credentials are missing, wrong or outdated */
    ORLOP_KIND_LOCK_HELD,
    ORLOP_KIND_LOST, /* the lease, lock or leadership has ended */
    ORLOP_KIND_MEMBER_NOT_FOUND,
    ORLOP_KIND_QUOTA_EXCEEDED,
    ORLOP_KIND_DISK_FULL,
    ORLOP_KIND_TOO_LARGE, /* the request, the write or the response */
    ORLOP_KIND_MEMORY_LIMIT,
    ORLOP_KIND_LEASE_EXISTS,
    ORLOP_KIND_TOO_MANY_REQUESTS,
    ORLOP_KIND_DIRECTORY_IN_USE,
    ORLOP_KIND_DATA_LOSS,
    ORLOP_KIND_INVALID_ARGUMENT,
};
/* These take an error's orlop_code() and orlop_text(). For a failed orlop_server_start(), pass
 * ORLOP_FAILED_PRECONDITION and `why`. */
ORLOP_API enum orlop_kind orlop_error_kind(enum orlop_code code, const char *text);
/* False: the write that failed so has changed nothing, and can be repeated safely. That holds for a
 * single write, and not for orlop_put_all() or ORLOP_IN_PARTS as a whole. It is true unless the
 * error proves a refusal. DATABASE_FULL does not: the write that crosses the quota is applied. */
ORLOP_API bool orlop_may_be_applied(enum orlop_code code, const char *text);

/* --- memory and logging ----------------------------------------------------------------------- */

/* Behaves like realloc(), and like free() when `size` is 0. Called from every thread that uses the
 * client or the server. It allocates for the library itself, nghttp2 and protobuf-c; OpenSSL, libuv
 * and RocksDB do not support per-object allocators. If it returns NULL, the library says so on stderr,
 * and calls abort(). */
struct orlop_allocator {
    void *(*resize)(void *ctx, void *old, size_t size); /* NULL: malloc */
    void *ctx;
};

enum orlop_level { ORLOP_DEBUG, ORLOP_INFO, ORLOP_WARN, ORLOP_ERROR, ORLOP_FATAL };
/* `line` is one JSON object without a newline, in etcd's log format. Called from any thread; must
 * not call the library. */
typedef void orlop_log_fn(void *ctx, enum orlop_level level, const char *line);

/* --- clients ---------------------------------------------------------------------------------- */

struct orlop_client;

/* Unset fields have etcd's defaults. Strings are copied. Begin the initializer with ORLOP_OPTIONS,
 * so that the program keeps working with a newer library that has more options. Without it, or with
 * invalid options, every request fails with ORLOP_INVALID_ARGUMENT. */
struct orlop_options {
    size_t struct_size;
    /* Comma-separated: http://host:port, https://, unix://path (%XX is decoded), unixs://.
     * Without a scheme: https
     * if a client certificate or a CA is set, otherwise http. NULL: http://127.0.0.1:2379 */
    const char *endpoints;
    const char *ca_file; /* NULL: the system's CAs */
    /* Without key_file, the key is read from cert_file. Without cert_file, key_file is ignored. */
    const char *cert_file, *key_file;
    /* The name that server certificates must be valid for; NULL or empty: each endpoint's host. */
    const char *server_name;
    bool insecure_skip_verify;
    const char *user, *password; /* used to get a token, and a new one when it expires */
    /* Connect timeout for each resolved address of an endpoint; 0: 2 s. The next address is tried
     * in parallel before the timeout expires. */
    uint64_t connect_timeout_ms;
    /* Timeout of a request without ORLOP_TIMEOUT_MS; 0: none. It also limits a whole
     * orlop_put_all(), the start of a session, orlop_wait_ready() and the wait for each page of a
     * scan, but not other streams, locks or campaigns. Those are retried for this long if they cannot
     * start. */
    uint64_t call_timeout_ms;
    /* Keepalive pings detect a hung member. A ping is sent when responses are pending and nothing
     * has arrived for keepalive_ms (0: 30 s; at least 10 s; doubled if a server reports too many
     * pings). The connection is closed after a further keepalive_timeout_ms of silence (0: 20 s).
     * With several endpoints, reads, watches, sessions and lock waits fail over earlier, all together:
     * when a member is silent for two seconds after any request, or else for a third of keepalive_ms,
     * but at least 10 s. */
    uint64_t keepalive_ms, keepalive_timeout_ms;
    bool own_loop;                           /* no thread: the caller runs orlop_client_step() */
    const struct orlop_allocator *allocator; /* copied; NULL: malloc */
    orlop_log_fn *log;                       /* NULL: silent */
    void *log_ctx;
    /* An externally issued token; if set, user and password are not used. See
     * orlop_client_set_token(). */
    const char *token;
    /* How long to retry a request while no endpoint accepts connections and no member has been
     * reached yet, for a server that is starting. 0: until the request's timeout, or once per
     * endpoint if it has none. */
    uint64_t start_wait_ms;
    /* An HTTP proxy, as [http://][USER:PASSWORD@]HOST[:PORT], and the endpoints that do not use it,
     * as in NO_PROXY. NULL: none; the environment is never read. Unix sockets and loopback
     * addresses are always reached directly. */
    const char *proxy, *no_proxy;
};
#define ORLOP_OPTIONS .struct_size = sizeof(struct orlop_options)

/* Never blocks and never fails: invalid options and unreachable endpoints are reported by the first
 * request. Requests go to one endpoint until it fails, then to the next; each address of a host
 * name counts as an endpoint. */
ORLOP_API struct orlop_client *orlop_connect(const struct orlop_options *options);
/* Ends the client's requests and streams with ORLOP_CANCELLED and closes its connections. Releasing
 * their locks and leases may take half a second. Waits for a running callback, so it must not be
 * called from one. */
ORLOP_API void orlop_client_shutdown(struct orlop_client *c);
/* Shuts the client down and frees it, with every stream that was not passed to orlop_retain().
 * Replies stay valid. */
ORLOP_API void orlop_client_free(struct orlop_client *c);

/* Change the user, password or token for all later requests, and for those that are queued or
 * retried. Watches, leases and locks continue; after a password change on the server, a watch waits
 * 30 seconds for the new password and then ends with the error. Without a user, requests are
 * anonymous; only a client from orlop_server_client() then has root access.
 * orlop_client_set_token() returns false, and changes nothing, if the token cannot be sent in a
 * header. */
ORLOP_API void orlop_client_set_user(struct orlop_client *c, const char *user, const char *password);
ORLOP_API bool orlop_client_set_token(struct orlop_client *c, const char *token);

/* For an external event loop (`own_loop`): wait until the descriptor is readable or the timeout
 * expires, then call orlop_client_step(), which runs the callbacks. orlop_call() and orlop_next()
 * step the client themselves. Use from one thread at a time. The descriptor is -1 in a child after
 * fork(). */
ORLOP_API int orlop_client_fd(const struct orlop_client *c);
/* in poll()'s form: -1 means no timeout */
ORLOP_API int orlop_client_timeout_ms(const struct orlop_client *c);
ORLOP_API void orlop_client_step(struct orlop_client *c); /* does not block */

/* Convenience functions for C strings. ORLOP_NOT_FOUND: the key does not exist. On any error *value
 * is NULL. A value that contains a zero byte gives ORLOP_FAILED_PRECONDITION. For options or the
 * error text, build a request instead. */
ORLOP_API enum orlop_code orlop_put_str(struct orlop_client *c, const char *key, const char *value);
ORLOP_API enum orlop_code orlop_get_str(struct orlop_client *c, const char *key, char **value);
ORLOP_API void orlop_str_free(char *value);

/* --- requests --------------------------------------------------------------------------------- */

struct orlop_request;
ORLOP_API void orlop_request_free(struct orlop_request *r); /* for a request that was not run */

enum orlop_option {
    ORLOP_TIMEOUT_MS,   /* any: timeout, counted from when it is run */
    ORLOP_PREFIX,       /* get, delete, watch, compare: every key that begins with the key */
    ORLOP_FROM_KEY,     /* the same: every key from the key on */
    ORLOP_REVISION,     /* get: read at this revision; watch: start at it, inclusive */
    ORLOP_LIMIT,        /* get: maximum number of pairs */
    ORLOP_SORT,         /* get: enum orlop_sort */
    ORLOP_DESCENDING,   /* get */
    ORLOP_SERIALIZABLE, /* get, snapshot: read the member's local data, which may be stale */
    ORLOP_KEYS_ONLY,    /* get */
    ORLOP_COUNT_ONLY,   /* get */
    ORLOP_MIN_MOD_REVISION,
    ORLOP_MAX_MOD_REVISION,
    ORLOP_MIN_CREATE_REVISION,
    ORLOP_MAX_CREATE_REVISION, /* get */
    ORLOP_LEASE,               /* put, create, replace: the key is deleted when this lease expires */
    ORLOP_PREV_KV,             /* put, delete, watch: return the previous pairs */
    ORLOP_IGNORE_VALUE,
    ORLOP_IGNORE_LEASE, /* put: keep the current value, or the lease and so the TTL; replace: the lease */
    ORLOP_NO_PUT,
    ORLOP_NO_DELETE, /* watch: filter out these events */
    /* watch: periodic progress notifications (responses without events); above 1: their interval in
     * ms */
    ORLOP_PROGRESS,
    ORLOP_KEYS,     /* lease_ttl: also return the attached keys */
    ORLOP_PHYSICAL, /* compact: respond only when the old revisions are removed */
    ORLOP_LEARNER,  /* member_add */
    ORLOP_NO_WAIT,  /* lock, campaign, hold: fail with ORLOP_ALREADY_EXISTS instead of waiting */
    ORLOP_UNARY,    /* get, leader, lease_keep: orlop_open() yields one response, as orlop_call() does */
    ORLOP_PUT_TTL,  /* put, create, replace, add: the key is deleted after this many seconds; see orlop_put() */
    ORLOP_IN_PARTS, /* delete: in several writes; see orlop_delete() */
};
enum orlop_sort { ORLOP_BY_KEY = 1, ORLOP_BY_VERSION, ORLOP_BY_CREATE_REVISION, ORLOP_BY_MOD_REVISION, ORLOP_BY_VALUE };

/* Sets an option and returns the request: orlop_call(orlop_with(orlop_get(c, key), ORLOP_PREFIX,
 * 1)). An option that the request does not support makes it fail with ORLOP_INVALID_ARGUMENT. */
ORLOP_API struct orlop_request *orlop_with(struct orlop_request *r, enum orlop_option option, int64_t value);
/* get, delete, watch, compare: the range from the request's key up to `end`, exclusive. On a
 * transaction, this function, ORLOP_PREFIX and ORLOP_FROM_KEY apply to its last comparison. */
ORLOP_API struct orlop_request *orlop_until(struct orlop_request *r, struct orlop_bytes end);

ORLOP_API struct orlop_request *orlop_get(struct orlop_client *c, struct orlop_bytes key);
/* With ORLOP_PUT_TTL, the key is deleted after that many seconds, unless it is overwritten: docs/concepts/ttl.md. It gets
 * a lease of its own (see orlop_lease_grant()), also in a transaction. For a bulk load, share one ORLOP_LEASE. The grant
 * is a second write under the same timeout, except for a single put in an embedded sole member. That member keeps the
 * TTL as given. Other servers raise one below their minimum, 2 seconds by default. The option fails with
 * ORLOP_INVALID_ARGUMENT on orlop_put_all(), beside ORLOP_LEASE or ORLOP_IGNORE_LEASE, and for 0 seconds or less. */
ORLOP_API struct orlop_request *orlop_put(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes value);
/* With ORLOP_IN_PARTS, a range of any size is deleted in key order, in several writes, and so not atomically. That needs
 * read permission too. The timeout applies to each part. After an error, orlop_count() is the number of keys that are
 * known to be deleted: repeat the request for the rest. With ORLOP_PROGRESS too, orlop_open() yields a response after each
 * part, with orlop_more() until the last. */
ORLOP_API struct orlop_request *orlop_delete(struct orlop_client *c, struct orlop_bytes key);
/* Asks for the store's current revision, ORLOP_HEADER_REVISION. It is linearizable, and needs no permission for any key. */
ORLOP_API struct orlop_request *orlop_revision(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_compact(struct orlop_client *c, int64_t revision);

struct orlop_kv {
    struct orlop_bytes key, value;
    int64_t create_revision, mod_revision, version, lease;
};
/* Puts all pairs, many concurrently; puts of the same key are sent in order. Only key, value and
 * lease are read. A failed put stops only the later puts of the same key. In the reply,
 * orlop_count() is the number of successful puts, orlop_kvs() lists the pairs that failed or may
 * have failed, and orlop_names() has one error text for each of them. The reply's code and text are
 * those of the first failure. */
ORLOP_API struct orlop_request *orlop_put_all(struct orlop_client *c, const struct orlop_kv *pairs, size_t count);

/* A transaction: if every comparison is true, the `then` requests are executed, otherwise the
 * `else` requests, atomically. They may be get, put, delete and txn requests. */
ORLOP_API struct orlop_request *orlop_txn(struct orlop_client *c);
enum orlop_target { ORLOP_VERSION_OF, ORLOP_CREATE_REVISION_OF, ORLOP_MOD_REVISION_OF, ORLOP_VALUE_OF, ORLOP_LEASE_OF };
enum orlop_relation { ORLOP_EQUAL, ORLOP_GREATER, ORLOP_LESS, ORLOP_NOT_EQUAL };
/* Version 0 means that the key does not exist. `end`: empty for one key, or a range end as in
 * orlop_until(). All four functions return `txn`. */
ORLOP_API struct orlop_request *orlop_txn_if(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes end,
                                             enum orlop_target target, enum orlop_relation relation, int64_t number);
ORLOP_API struct orlop_request *orlop_txn_if_value(struct orlop_request *txn, struct orlop_bytes key,
                                                   struct orlop_bytes end, enum orlop_relation relation,
                                                   struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_txn_then(struct orlop_request *txn, struct orlop_request *r);
ORLOP_API struct orlop_request *orlop_txn_else(struct orlop_request *txn, struct orlop_request *r);
/* Transactions that put the key only if it does not exist, or only if its value is `old`: see orlop_succeeded(). Like a
 * put, a replace removes the key's TTL, unless it has ORLOP_PUT_TTL or ORLOP_IGNORE_LEASE. */
ORLOP_API struct orlop_request *orlop_create(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_replace(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes old,
                                              struct orlop_bytes value);

/* Adds `amount`, which may be negative, to a counter, atomically. The number ORLOP_SUM is its new value. A counter is a
 * key whose value is a decimal integer, and a missing key counts as 0. ORLOP_PUT_TTL applies if the key has no TTL, and
 * otherwise the key keeps its own. With another value, or a sum beyond 64 bits, the add fails and changes nothing.
 *
 * The waiting adds of one client to one key are merged into one write, so let threads share a client. An add whose
 * outcome is unknown is not repeated, and may have been applied. */
ORLOP_API struct orlop_request *orlop_add(struct orlop_client *c, struct orlop_bytes key, int64_t amount);

/* A watch is a stream; see orlop_open(). It resumes automatically on another member without losing
 * or repeating events. All events of one revision arrive in one response. If its next revision has
 * been compacted, it ends with ORLOP_OUT_OF_RANGE, and ORLOP_COMPACT_REVISION is the oldest
 * revision from which a new watch can start. It also ends with ORLOP_OUT_OF_RANGE if it finds,
 * after reconnecting, that the store was restored or replaced. It recognizes another store by its
 * cluster ID, a lower revision, or a difference in the last put that it delivered. A restore that
 * bumps the revision is always detected.
 *
 * Without ORLOP_REVISION it starts when the server has created it. Later writes of the same client
 * wait for that. To see the writes of other clients from a known moment, call orlop_wait_ready().
 * A negative revision, or an empty key without a range, is ORLOP_INVALID_ARGUMENT. */
ORLOP_API struct orlop_request *orlop_watch(struct orlop_client *c, struct orlop_bytes key);

/* A watch cache: the keys are read into memory, then watched, and read again if the watch falls
 * behind a compaction or loses its connection. Select the range with ORLOP_PREFIX or a similar
 * option. In each response, orlop_events() lists the changes since the previous response, including
 * deletions missed while disconnected; the first response lists all keys. A slow reader gets the
 * changes of several revisions merged, each key once, with its previous pair. Every response is
 * also a view: see orlop_view(). ORLOP_TIMEOUT_MS applies to the first response. */
ORLOP_API struct orlop_request *orlop_follow(struct orlop_client *c, struct orlop_bytes key);

/* Leases. `ttl` is in seconds; with id 0 the server chooses the ID. orlop_lease_keep() is a stream
 * that renews the lease while it is open. It yields a response for each renewal, and ends with
 * ORLOP_NOT_FOUND when the lease has expired or been revoked. It renews three times per TTL, and
 * also ends as soon as the lease may have expired, counted from the last renewal request that got a
 * response. Time that the process was paused or the machine was suspended counts.
 *
 * The IDs from 0x6f726c7000000000 to 0x6f726c70ffffffff are reserved for the sessions of embedded
 * servers. Those from 0x6f72740000000000 to 0x6f7274ffffffffff are reserved for per-key leases, which
 * ORLOP_PUT_TTL grants, and which orlop may revoke once they have no key. docs/concepts/ttl.md says when a lease ends. */
ORLOP_API struct orlop_request *orlop_lease_grant(struct orlop_client *c, int64_t ttl, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_revoke(struct orlop_client *c, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_keep(struct orlop_client *c, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_ttl(struct orlop_client *c, int64_t id);
/* Lists the leases: one pair per lease, in which only `lease` is set. */
ORLOP_API struct orlop_request *orlop_leases(struct orlop_client *c);

/* A session: a lease that is kept alive while this stream is open. The first response has its
 * ORLOP_LEASE_ID. The next response is the last: the lease is lost, or may be, and with it any lock
 * or leadership that depends on it. orlop_close() revokes the lease. */
ORLOP_API struct orlop_request *orlop_session(struct orlop_client *c, int64_t ttl);

/* Locks and elections use a lease and a transaction in the same way as etcd's own clients, and are
 * compatible with them. The response arrives when the lock is acquired or the election is won; its
 * first pair is the ownership key. To release, delete that key or let the lease expire. Closing the
 * stream, or a timeout, before the response was read also releases it. orlop_leader() returns the
 * leader's pair and, as a stream, each later one.
 *
 * The lease identifies the holder, so lease 0 is rejected, and callers that share a lease share the
 * lock, and one place in its queue. A request that times out or is cancelled gives up that place,
 * but never releases a lock that an earlier request acquired. A waiter that loses its place, or
 * whose lease expires or is revoked, gets ORLOP_NOT_FOUND. */
ORLOP_API struct orlop_request *orlop_lock(struct orlop_client *c, struct orlop_bytes name, int64_t lease);
ORLOP_API struct orlop_request *orlop_campaign(struct orlop_client *c, struct orlop_bytes name, int64_t lease,
                                               struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_leader(struct orlop_client *c, struct orlop_bytes name);

/* A lock or leadership that is held while this stream is open; orlop_call() is rejected. It has its
 * own lease of `ttl` seconds, which is kept alive, so it also excludes other users of the same
 * client. The first response arrives when it is acquired. Its pair is the ownership key, whose
 * create revision is a fencing token: each later holder has a higher one. The next response is the
 * last: the key was deleted, the lease may have expired, or for one TTL only a member with a stalled
 * disk could be reached. ORLOP_TIMEOUT_MS limits only the wait.
 * Closing the stream at any time revokes the lease in the background, which deletes the key. If no
 * member can be reached, the key expires with the TTL. If the store is restored or replaced, the
 * holder may learn of it only at its next renewal, a third of the TTL later. */
ORLOP_API struct orlop_request *orlop_hold_lock(struct orlop_client *c, struct orlop_bytes name, int64_t ttl);
ORLOP_API struct orlop_request *orlop_hold_leadership(struct orlop_client *c, struct orlop_bytes name, int64_t ttl,
                                                      struct orlop_bytes value);

/* Given an ownership key and its create revision, these change the leader's value, or release the
 * lock or leadership. They fail with ORLOP_NOT_FOUND if it was lost before. If the client has no
 * call timeout, orlop_release() times out after 10 seconds. It fails earlier if the cluster has had
 * no leader for a second. A failed release never affects a new holder, but the key may stay until
 * the TTL expires. */
ORLOP_API struct orlop_request *orlop_proclaim(struct orlop_client *c, struct orlop_bytes key, int64_t create_revision,
                                               struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_release(struct orlop_client *c, struct orlop_bytes key, int64_t create_revision);

/* Cluster membership. `peer_urls` is comma-separated. */
ORLOP_API struct orlop_request *orlop_members(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_member_add(struct orlop_client *c, const char *peer_urls);
ORLOP_API struct orlop_request *orlop_member_remove(struct orlop_client *c, uint64_t id);
ORLOP_API struct orlop_request *orlop_member_update(struct orlop_client *c, uint64_t id, const char *peer_urls);
ORLOP_API struct orlop_request *orlop_member_promote(struct orlop_client *c, uint64_t id);
ORLOP_API struct orlop_request *orlop_move_leader(struct orlop_client *c, uint64_t id);

/* Users and roles. Enabling authentication requires a user root with the role root; after that,
 * changes require the root role. Read the reply of orlop_auth_status() with orlop_number(), those
 * of the lists and of orlop_user_get() (the user's roles) with orlop_names(), and that of
 * orlop_role_get() with orlop_permissions(). A user added with a NULL `password` can log in only
 * with a certificate. A permission covers one key, or a range with ORLOP_PREFIX, ORLOP_FROM_KEY or
 * orlop_until(); revoke it with the same key and range. */
enum orlop_right { ORLOP_READ, ORLOP_WRITE, ORLOP_READ_WRITE };
ORLOP_API struct orlop_request *orlop_auth_enable(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_auth_disable(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_auth_status(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_users(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_user_get(struct orlop_client *c, const char *user);
ORLOP_API struct orlop_request *orlop_user_add(struct orlop_client *c, const char *user, const char *password);
ORLOP_API struct orlop_request *orlop_user_delete(struct orlop_client *c, const char *user);
ORLOP_API struct orlop_request *orlop_user_password(struct orlop_client *c, const char *user, const char *password);
ORLOP_API struct orlop_request *orlop_user_grant(struct orlop_client *c, const char *user, const char *role);
ORLOP_API struct orlop_request *orlop_user_revoke(struct orlop_client *c, const char *user, const char *role);
ORLOP_API struct orlop_request *orlop_roles(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_role_get(struct orlop_client *c, const char *role);
ORLOP_API struct orlop_request *orlop_role_add(struct orlop_client *c, const char *role);
ORLOP_API struct orlop_request *orlop_role_delete(struct orlop_client *c, const char *role);
ORLOP_API struct orlop_request *orlop_role_grant(struct orlop_client *c, const char *role, enum orlop_right right,
                                                 struct orlop_bytes key);
ORLOP_API struct orlop_request *orlop_role_revoke(struct orlop_client *c, const char *role, struct orlop_bytes key);

/* These go to the member that the client is connected to. A snapshot is a stream of the chunks of
 * an etcd snapshot file; see orlop_chunk(). It has every write that was acknowledged before it
 * began, and so fails on a member without a quorum, on a learner, and during a CORRUPT alarm.
 * ORLOP_SERIALIZABLE takes that member's data as it is. */
ORLOP_API struct orlop_request *orlop_status(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_snapshot(struct orlop_client *c);

/* Alarms. While one is active, the cluster rejects writes. Read both replies with orlop_alarm_list():
 * the active alarms, and the one that was disarmed, if it was active. Remove the cause first, or the
 * alarm returns. */
enum orlop_alarm_type { ORLOP_NOSPACE = 1, ORLOP_CORRUPT };
ORLOP_API struct orlop_request *orlop_alarms(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_alarm_disarm(struct orlop_client *c, uint64_t member_id,
                                                   enum orlop_alarm_type type);

/* Any other RPC of etcd's API, given its path ("/etcdserverpb.Maintenance/HashKV") and the encoded
 * protobuf message. */
ORLOP_API struct orlop_request *orlop_raw(struct orlop_client *c, const char *path, struct orlop_bytes message);

/* --- running requests ------------------------------------------------------------------------- */

struct orlop_reply;
struct orlop_stream;

/* Runs the request and blocks until its first response. Never returns NULL. */
ORLOP_API struct orlop_reply *orlop_call(struct orlop_request *r);
/* Like orlop_call(), for a caller that must handle signals while it waits. Returns NULL if there is
 * no response after `wait_ms`. The request then continues as `*pending`: read it with orlop_read(),
 * then close it. */
ORLOP_API struct orlop_reply *orlop_try_call(struct orlop_request *r, int64_t wait_ms, struct orlop_stream **pending);

/* Runs the request without blocking. With a callback `each`, every response is passed to it, and it
 * owns the reply; without one, read the responses with orlop_next(). A response whose orlop_code()
 * is not ORLOP_OK is the last, as is the only response of a unary request; a complete list ends
 * with orlop_more() false.
 *
 * A streamed get is a scan: it arrives in pages, all at the same revision, and buffers only a few.
 * That holds for ascending and descending keys. With any other ORLOP_SORT it has one response of any
 * size, so set ORLOP_LIMIT. A slow reader applies backpressure to the server. If the server or the
 * connection ends the stream, the get continues after its last key, or fails if that revision was
 * compacted. If the reader has to wait longer than call_timeout_ms for a page, the scan ends with
 * ORLOP_DEADLINE_EXCEEDED, or with the error of its last retry. The reader's own time does not
 * count. ORLOP_TIMEOUT_MS replaces that limit with one for the whole scan. */
ORLOP_API struct orlop_stream *orlop_open(struct orlop_request *r, void (*each)(void *ctx, struct orlop_reply *reply),
                                          void *ctx);
/* Returns the next response, or NULL if none arrived within `timeout_ms` (-1: no timeout) or the
 * last response has already been returned. */
ORLOP_API struct orlop_reply *orlop_next(struct orlop_stream *s, int64_t timeout_ms);
/* Like orlop_next(), but a stream that ended with an error returns that error every time. */
ORLOP_API struct orlop_reply *orlop_read(struct orlop_stream *s, int64_t timeout_ms);
/* Blocks until a watch is certain to report every later write, or has ended; its next response is
 * then the error. Returns false if neither happened within `timeout_ms` (-1: no timeout). Returns
 * true immediately for other streams. */
ORLOP_API bool orlop_wait_ready(struct orlop_stream *s, int64_t timeout_ms);
/* For a stream without `each`, to wait without a thread of your own: `changed` is called like a
 * callback whenever orlop_read(), orlop_wait_ready() or orlop_view() may have a new result. Ask them
 * with a timeout of 0, also once after this call. */
ORLOP_API void orlop_notify(struct orlop_stream *s, void (*changed)(void *ctx), void *ctx);
/* The same for an event loop: an eventfd that becomes readable at those times. Read its 8 bytes
 * before asking. orlop_close() closes it. -1: none can be opened. */
ORLOP_API int orlop_stream_fd(struct orlop_stream *s);
/* Backpressure for a stream with `each`: the callback is not called while the stream is paused. */
ORLOP_API void orlop_pause(struct orlop_stream *s, bool paused);
/* Requests a progress notification for a watch: a response without events. ORLOP_PROGRESS is not
 * required. */
ORLOP_API void orlop_progress(struct orlop_stream *watch);
/* Returns the contents of a watch cache at one revision (ORLOP_HEADER_REVISION). That revision is
 * at least `revision`, for example the revision of the caller's last write; 0 accepts any, even
 * stale data. Blocks until the cache has caught up, or fails with ORLOP_DEADLINE_EXCEEDED. After a
 * lost connection, any revision but 0 waits until the range has been read again. Thread-safe; never
 * returns NULL. A view is immutable and copies no data: read it with orlop_find(), orlop_kvs() and
 * orlop_count(). */
ORLOP_API struct orlop_reply *orlop_view(struct orlop_stream *follow, int64_t revision, int64_t timeout_ms);
/* Return the pairs of a view that begin with `prefix`, or that lie from `key` up to `end`, exclusive, as a new reply.
 * With an `end` that is empty or one zero byte, the range has no end. They copy no data, and their time depends on
 * the number of those pairs. Thread-safe. A reply that is no view gives ORLOP_INVALID_ARGUMENT. */
ORLOP_API struct orlop_reply *orlop_view_prefix(const struct orlop_reply *view, struct orlop_bytes prefix);
ORLOP_API struct orlop_reply *orlop_view_range(const struct orlop_reply *view, struct orlop_bytes key,
                                               struct orlop_bytes end);
/* Blocks until an unread stream of orlop_snapshot() is saved as a file that only its owner can read.
 * The file is replaced atomically, once the snapshot is complete and on disk. In the reply,
 * orlop_count() is its size; a file error is ORLOP_FAILED_PRECONDITION. orlop_cancel() interrupts
 * it. Close the stream afterwards. */
ORLOP_API struct orlop_reply *orlop_snapshot_save(struct orlop_stream *snapshot, const char *path);
/* Ends the stream, drops its unread responses and wakes the threads that wait for it: its last
 * response is ORLOP_CANCELLED. A session's lease is revoked. Thread-safe. */
ORLOP_API void orlop_cancel(struct orlop_stream *s);
/* Lets the stream outlive its client: orlop_client_free() ends it, but only orlop_close() frees it.
 * Returns `s`. */
ORLOP_API struct orlop_stream *orlop_retain(struct orlop_stream *s);
/* Cancels the stream if it is still running, and frees it. Its callback is not called after this
 * returns. May be called from inside the callback. */
ORLOP_API void orlop_close(struct orlop_stream *s);

/* --- responses -------------------------------------------------------------------------------- */

ORLOP_API void orlop_reply_free(struct orlop_reply *r);
ORLOP_API enum orlop_code orlop_code(const struct orlop_reply *r);
ORLOP_API const char *
/* the error message, identical to etcd's for etcd's errors; "" on success */
orlop_text(const struct orlop_reply *r);

/* get, leader: the pairs found. put, delete with ORLOP_PREV_KV: the previous pairs. lock, campaign:
 * the ownership key. */
ORLOP_API const struct orlop_kv *orlop_kvs(const struct orlop_reply *r, size_t *count);
/* Finds one key among those pairs; NULL if it is absent. */
ORLOP_API const struct orlop_kv *orlop_find(const struct orlop_reply *r, struct orlop_bytes key);
/* get: the number of keys in the whole range; delete: the number of deleted keys */
ORLOP_API int64_t orlop_count(const struct orlop_reply *r);
/* get: more keys follow the last pair; on a stream: more responses follow. */
ORLOP_API bool orlop_more(const struct orlop_reply *r);

enum orlop_event_type { ORLOP_PUT, ORLOP_DELETE };
struct orlop_event {
    enum orlop_event_type type;
    struct orlop_kv kv;   /* for a deletion, only key and mod_revision */
    struct orlop_kv prev; /* with ORLOP_PREV_KV; version 0 if the key did not exist */
};
/* watch: the events, in order */
ORLOP_API const struct orlop_event *orlop_events(const struct orlop_reply *r, size_t *count);

ORLOP_API bool orlop_succeeded(const struct orlop_reply *r); /* txn: all comparisons were true */
/* txn: the response to its request number `i`, borrowed; NULL if there is none. */
ORLOP_API const struct orlop_reply *orlop_answer(const struct orlop_reply *r, size_t i);

enum orlop_number {
    /* the store's revision at the time of the response; a watch can resume from this plus one */
    ORLOP_HEADER_REVISION,
    ORLOP_CLUSTER_ID,
    ORLOP_MEMBER_ID,
    ORLOP_TERM,
    ORLOP_LEASE_ID,
    ORLOP_TTL,
    ORLOP_GRANTED_TTL,      /* leases; seconds */
    ORLOP_COMPACT_REVISION, /* watch */
    ORLOP_DB_BYTES,
    ORLOP_DB_BYTES_IN_USE,
    ORLOP_LEADER_ID,       /* status; any response if embedded, from etcd 3.8, or with ResponseHeadersV38 */
    ORLOP_RAFT_INDEX,      /* status */
    ORLOP_REMAINING_BYTES, /* snapshot */
    ORLOP_AUTH_ENABLED,
    ORLOP_AUTH_REVISION, /* auth_status */
    ORLOP_APPLIED_INDEX,
    ORLOP_QUOTA_BYTES,    /* 0 from etcd before 3.6 */
    ORLOP_IS_LEARNER,     /* status */
    ORLOP_SUM,            /* add: the counter's new value */
    ORLOP_REMAINING_KEYS, /* delete in parts */
};
/* Returns 0 if the response has no such number. IDs are unsigned: cast them. */
ORLOP_API int64_t orlop_number(const struct orlop_reply *r, enum orlop_number which);
/* snapshot: the next part of the file. status: the member's etcd version. */
ORLOP_API struct orlop_bytes orlop_chunk(const struct orlop_reply *r);

struct orlop_member {
    uint64_t id;
    /* "": it was added and has not started yet */
    const char *name;
    const char *const *peer_urls, *const *client_urls; /* each list ends with NULL */
    bool is_learner;
};
ORLOP_API const struct orlop_member *orlop_member_list(const struct orlop_reply *r, size_t *count);

struct orlop_alarm {
    uint64_t member_id;
    enum orlop_alarm_type type;
};
ORLOP_API const struct orlop_alarm *orlop_alarm_list(const struct orlop_reply *r, size_t *count);

/* users, roles: all names; user_get: the user's roles; status: the member's errors. */
ORLOP_API const char *const *orlop_names(const struct orlop_reply *r, size_t *count);
struct orlop_permission {
    enum orlop_right right;
    struct orlop_bytes key, end; /* `end` empty: one key; a single zero byte: all keys from `key` on */
};
/* role_get */
ORLOP_API const struct orlop_permission *orlop_permissions(const struct orlop_reply *r, size_t *count);

/* The raw protobuf response, for fields that have no accessor. */
ORLOP_API struct orlop_bytes orlop_message(const struct orlop_reply *r);

/* --- embedded server -------------------------------------------------------------------------- */

struct orlop_server;

struct orlop_server_options {
    size_t struct_size;
    /* The data directory, created if missing; overrides --data-dir. A stopped etcd's data in it is
     * imported, and etcd's files are kept there as `member.etcd`. NULL: the data-dir of a
     * --config-file, or else --data-dir, or else a temporary directory that is removed when the
     * server stops. A store with `peers` or `shared` is never temporary. An empty string is an error,
     * unless one of those two flags names the directory. */
    const char *data_dir;
    /* etcd's flags, such as "--name=a", in a NULL-terminated array. Without --listen-client-urls,
     * the store opens no port. Processes of the same user, such as orlopctl, then reach it on the
     * socket `orlop.sock` in the data directory, where authentication applies. If that socket cannot
     * be created, the store runs without it. Without --listen-peer-urls it is a single-member cluster. */
    const char *const *flags;
    const struct orlop_allocator *allocator; /* copied; NULL: malloc */
    /* NULL: as set by the flags, stderr by default. Runs on a thread of its own, and loses lines if
     * it falls 1 MiB behind. A shutdown waits three seconds for it. No call begins after that, but
     * one that hangs is left behind, so its `ctx` must stay valid. */
    orlop_log_fn *log;
    /* Called on a fatal error (a failed fsync, corrupt data, removal from the cluster); the member
     * then acknowledges nothing more. Runs once, on the member's own thread, with the signal mask
     * of the thread that started the server. It may call exit(), but not the library: stop the
     * server from another thread. */
    void (*failed)(void *ctx, const char *why);
    void *ctx; /* passed to log and failed */
    /* The remaining options stand for flags, which `flags` can override. NULL or 0: unset. */
    const char *name; /* --name */
    /* Every member of the cluster, including `name`: "a=http://10.0.0.1:2380,b=...". Sets
     * --initial-cluster and --auto-join. The member advertises its URL to its peers and listens on
     * it; for a host name, it listens on 0.0.0.0. */
    const char *peers;
    /* Mutual TLS between the members, and on https client URLs. Set all three or none. */
    const char *ca_file, *cert_file, *key_file;
    const char *backup_target; /* --backup-target: file:///DIR or s3://BUCKET/PREFIX */
    uint64_t memory_budget;    /* --memory-budget, in bytes */
    /* Several processes on this machine may open `data_dir` at once, all with this option. One runs
     * the member, and the clients of all reach it through the socket `orlop.sock` in the directory.
     * Permission to write the directory gives root access. When that process stops or dies, another
     * takes over: requests wait, and watches, leases and locks continue. A member that stops completes the
     * writes in flight. If it is killed, they fail with ORLOP_UNAVAILABLE, and are not sent again.
     *
     * The start fails if a process has the store open with other options or flags, apart from those
     * of the log. A process whose member had a fatal error does not take over again. One whose member
     * cannot use its files for about five seconds (a minute, for a permission) hands the store over, and
     * stands by. Requests fail while no process can run the member. exit() on the main thread stops the
     * member before any exit handler runs; before an exit() on another thread, stop the server.
     *
     * A process runs the member in a child process, `orlop-member`, if it was forked without an
     * exec, if it is root in another user's directory, or if its umask would hide files from the
     * directory's group. That child ends with the server or the process, but first completes the
     * writes in flight, so that a worker's _exit() fails none of them. The child does not use
     * `allocator`. A statically linked server has no such child: after fork() it can only join a
     * running store, and to share one with a group it needs a umask of 022 or 002. */
    bool shared;
    /* Make the socket `orlop.sock` the store's client URL, which orlop_server_listen_url() and a sole
     * member's member list return, unless listen-client-urls is set. If the data directory's path
     * does not suit a URL, that socket is in a temporary directory. */
    bool client_socket;
};
#define ORLOP_SERVER_OPTIONS .struct_size = sizeof(struct orlop_server_options)

/* Values for `log` and `failed`, for a program whose code cannot run on the member's threads. `ctx`
 * is the descriptor of a blocking SOCK_SEQPACKET socket, cast to a pointer. Each call sends one
 * packet of at most 64 KiB: the level as a digit, or F for the failure, and then the text. Log
 * lines are dropped while the reader is far behind, so that there is room for the failure. */
ORLOP_API void orlop_forward_log(void *ctx, enum orlop_level level, const char *line);
ORLOP_API void orlop_forward_failure(void *ctx, const char *why);

/* Starts a member on its own threads. Blocks until it serves requests, or until it has to wait for
 * other members or for its backup: see orlop_server_wait(). On error returns NULL and writes the
 * reason to `why` (if not NULL). Several servers may run in one process, also as one cluster.
 *
 * Unless the flags say otherwise, --auto-compaction-at-quota is on: history is kept until the quota
 * is nearly reached or the disk is nearly full, so only live data can fill the store.
 *
 * Relative paths in the options and flags keep their meaning after chdir().
 *
 * TTLs run on while the store is closed: see docs/concepts/ttl.md.
 *
 * A store without `shared`, `peers` and listen URLs also ends the sessions, held locks and held
 * leaderships that the in-process clients of an earlier run have left, before this call returns.
 *
 * If the program exits without stopping the server, the backup is completed first, for five seconds
 * at most. Unless the store is `shared`, exit handlers and destructors can still use it. The backup
 * includes the writes of those that were registered after the first server started. The earlier ones
 * run after the storage engine's threads have ended, so their writes can fail beyond a megabyte.
 *
 * A lack of descriptors, disk space, kernel memory or permission on its files is not fatal: requests
 * wait or fail, and the store serves again within 15 seconds of the cause's end.
 *
 * The server never exits the process. After a fatal error, requests and watches end at once with
 * ORLOP_UNAVAILABLE, and held locks and sessions are lost; orlop_reason() is SERVER_FAILED. The
 * streams of a `shared` store instead wait for another process to take over.
 *
 * A child of fork() does not inherit its ports, connections or directory lock, so
 * the server can restart while the child lives. */
ORLOP_API struct orlop_server *orlop_server_start(const struct orlop_server_options *options, char *why,
                                                  size_t why_size);
/* Waits until the member has joined its cluster and begun to serve, for at most `timeout_ms` (0: it
 * only asks; -1: no timeout). After ORLOP_DEADLINE_EXCEEDED, `why` (if not NULL) says what it waits
 * for, and it goes on trying. ORLOP_UNAVAILABLE: it has failed, or was shut down, which any thread
 * may do to cancel the start. Requests that are made earlier wait, up to their own timeouts, whose
 * errors give the same reason. With `shared`, it reports on the member in whichever process. */
ORLOP_API enum orlop_code orlop_server_wait(struct orlop_server *s, int64_t timeout_ms, char *why, size_t why_size);

/* Something that needs an operator, although requests may still succeed. */
struct orlop_problem {
    const char *code;   /* for programs, such as "backup_failing"; later releases may add codes */
    const char *text;   /* what is wrong */
    const char *advice; /* what to do */
};
/* Returns the problems that `orlopctl doctor` would find on this member, the worst first, and sets
 * `count`. NULL: there is none. A problem is listed, and logged as an error, once it has lasted ten
 * seconds, or at once if a listed one has just ended. If the server has failed, or has not served for
 * ten seconds, the first has the code "not_running". With `shared`, it reports on the member in
 * whichever process. Thread-safe, and makes no request. */
ORLOP_API struct orlop_problem *orlop_server_problems(struct orlop_server *s, size_t *count);
enum orlop_problem_level {
    ORLOP_PROBLEM_WARN = 1, /* it needs attention before it gets worse */
    ORLOP_PROBLEM_BAD = 2,  /* requests fail, or data is at risk */
};
/* Of a problem that orlop_server_problems() has returned, until its array is freed. */
ORLOP_API enum orlop_problem_level orlop_problem_level(const struct orlop_problem *problem);
ORLOP_API void orlop_problems_free(struct orlop_problem *problems); /* accepts NULL */

/* Returns an in-process client, which uses no socket. It is shut down with the server. It has root
 * access, even with authentication enabled. A get of one key, or of a range at the newest revision in
 * key order, runs on the calling thread, waits for no other request, and sees every acknowledged put.
 * So does the first page of such a scan, unless it has a callback or the client has `own_loop`.
 * With `shared`, it uses the store's socket,
 * except for those gets in the process that runs the member.
 *
 * After a write of this client has timed out or was cancelled, its next get waits for the outcome, unless it is
 * serializable or the disk is full. While a sole member is busy applying a long write, only the client's own timeout
 * ends that request, or those that wait behind it. */
ORLOP_API struct orlop_client *orlop_server_client(struct orlop_server *s);
/* Returns an in-process client that has only one user's permissions. Set `user` and `password`, or
 * `token`, in the options. Endpoint and connection options are rejected. With authentication
 * enabled, its gets pass through the server's event loop instead of running on the calling thread.
 * It never gains root access by logging out. */
ORLOP_API struct orlop_client *orlop_server_client_as(struct orlop_server *s, const struct orlop_options *options);
/* Like orlop_server_client_as(), but without `user` and `token` the client has root access. Use it
 * for `call_timeout_ms` or `own_loop`. */
ORLOP_API struct orlop_client *orlop_server_client_with(struct orlop_server *s, const struct orlop_options *options);
/* Returns a URL for any etcd client, valid until orlop_server_stop(). If the flags configure a TCP
 * listener for clients, that is its advertised URL, with the actual port in the place of port 0.
 * Otherwise the first call opens a free port on 127.0.0.1, without TLS, until the server is shut down.
 * It serves only this process's user and root. Where the kernel cannot name a connection's user (it
 * needs sock_diag, through AF_NETLINK), the call fails: set --listen-client-urls. On error
 * returns NULL and writes the reason to `why` (if not NULL). Thread-safe; must not be called from
 * the server's callbacks. The member list does not contain that port. A `shared` store opens no
 * port, and returns its unix:// socket instead; if that path is too long, the URL works only in this
 * process. */
ORLOP_API const char *orlop_server_endpoint(struct orlop_server *s, char *why, size_t why_size);
/* Returns the first URL on which the server listens for clients, which may be a Unix socket, or NULL
 * if none is configured. It opens no port. For a `shared` store, it equals orlop_server_endpoint(). */
ORLOP_API const char *orlop_server_listen_url(struct orlop_server *s);
/* Shuts the server's clients down, transfers leadership, syncs and closes the data directory.
 * Acknowledged writes are durable whether or not this is called. */
ORLOP_API void orlop_server_shutdown(struct orlop_server *s);
/* Like orlop_server_shutdown(), and reports on the backup. ORLOP_DATA_LOSS: it may lack the last
 * writes, and `why` (if not NULL) has the reason. The store is closed all the same, and its data
 * directory has those writes. Only the sole voter of a cluster reports that, and of a `shared` store
 * only the last process. A repeated call has the same result. It does not free the server. */
ORLOP_API enum orlop_code orlop_server_close(struct orlop_server *s, char *why, size_t why_size);
/* Shuts the server down and frees it. Its clients must still be freed. */
ORLOP_API void orlop_server_stop(struct orlop_server *s);

#ifdef __cplusplus
}
#endif

#endif
