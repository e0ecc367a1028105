/* orlop.h -- liborlop: talk to an etcd v3 cluster, or run a member of one inside your program.
 *
 * There is one way to do anything: make a request, then run it.
 *
 *     struct orlop_client *c = orlop_connect(&(struct orlop_options){ORLOP_OPTIONS, .endpoints = "127.0.0.1:2379"});
 *     struct orlop_reply *r = orlop_call(orlop_put(c, orlop_str("greeting"), orlop_str("hello")));
 *     if (orlop_code(r) != ORLOP_OK)
 *         fprintf(stderr, "%s\n", orlop_text(r));
 *     orlop_reply_free(r);
 *
 * orlop_call() waits for the one answer. orlop_open() runs the same request without waiting, and is
 * how everything with more than one answer is read: a watch, a list of any size, a lease that is
 * kept alive, a backup. Answers then come by orlop_next(), or to a function of yours.
 *
 * The client that orlop_server_client() gives has no socket below it and is otherwise the same.
 *
 * What is sent twice. A request that no member can have begun, and one that only reads, goes to the
 * next member by itself: until its time is out, or, without a time, once to each. A write that may
 * have happened does not: read what is there, or make it a transaction that cannot happen twice.
 *
 * Ownership. What a request needs is copied when it is made. orlop_call(), orlop_open() and the
 * orlop_txn_*() functions take the request. A reply is yours until orlop_reply_free(); what its
 * functions return lives as long as it does. NULL is fine for every function that frees, closes or
 * stops.
 *
 * Closing. A handle has two steps: orlop_client_shutdown(), orlop_cancel() and
 * orlop_server_shutdown() end its work, from any thread, in any order and any number of times.
 * Later use gets ORLOP_CANCELLED. orlop_client_free(), orlop_close() and orlop_server_stop() do
 * the same and then free the handle, so each is called once, as the last use. They too may come in
 * any order, provided that streams which outlive their client were given to orlop_retain().
 *
 * Threads. A client may be used by any thread, a request, a reply and a stream by one at a time.
 * Functions of yours are called on the client's own thread, never two at once, and may start and
 * close things but not wait (orlop_call, orlop_next). That thread starts with the first
 * orlop_open(). A client with `own_loop` has none: see orlop_client_step(). (The name of an
 * endpoint is looked up on a thread that ends by itself.)
 *
 * fork(). In the child, a request on an inherited handle fails with ORLOP_FAILED_PRECONDITION, and
 * closing one does nothing: the parent keeps its connections, leases and locks. The child can
 * connect again. If the parent has started a server, the child cannot start one, and its exit()
 * skips the exit handlers that were registered before that server.
 *
 * Nothing here touches a signal handler or writes to stdout or stderr; no socket raises SIGPIPE.
 * Revisions, lease ids and the texts of errors are etcd's. */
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

/* Of the library that is loaded, such as "0.2.0". */
ORLOP_API const char *orlop_version(void);

/* Any bytes, borrowed. */
struct orlop_bytes {
    const void *data;
    size_t len;
};
static inline struct orlop_bytes orlop_str(const char *text)
{
    struct orlop_bytes b = {text, strlen(text)};

    return b;
}

/* gRPC's numbers. */
enum orlop_code {
    ORLOP_OK = 0,
    ORLOP_CANCELLED = 1,
    ORLOP_UNKNOWN = 2,
    ORLOP_INVALID_ARGUMENT = 3,
    ORLOP_DEADLINE_EXCEEDED = 4, /* a write may have happened, or may still */
    ORLOP_NOT_FOUND = 5,
    ORLOP_ALREADY_EXISTS = 6,
    ORLOP_PERMISSION_DENIED = 7,
    ORLOP_RESOURCE_EXHAUSTED = 8, /* a write has happened if orlop_text() says that it was carried out */
    ORLOP_FAILED_PRECONDITION = 9,
    ORLOP_ABORTED = 10,
    ORLOP_OUT_OF_RANGE = 11, /* the revision was compacted, or is in the future */
    ORLOP_UNIMPLEMENTED = 12,
    ORLOP_INTERNAL = 13,
    /* a write may have happened, unless orlop_text() says that it was not sent */
    ORLOP_UNAVAILABLE = 14,
    ORLOP_DATA_LOSS = 15,
    ORLOP_UNAUTHENTICATED = 16,
};
/* "UNAVAILABLE", without the prefix; "UNKNOWN" for a number that is none of them. */
ORLOP_API const char *orlop_code_name(enum orlop_code code);

/* --- memory and messages ---------------------------------------------------------------------- */

/* Like realloc(), and like free() when `size` is 0. Called from every thread that uses the client
 * or the server. It serves the library's own memory and that of nghttp2 and protobuf-c; OpenSSL,
 * libuv and RocksDB know no allocator per object. When it returns NULL the library calls
 * abort(). */
struct orlop_allocator {
    void *(*resize)(void *ctx, void *old, size_t size); /* NULL: malloc */
    void *ctx;
};

enum orlop_level { ORLOP_DEBUG, ORLOP_INFO, ORLOP_WARN, ORLOP_ERROR, ORLOP_FATAL };
/* `line` is one JSON object without a newline, as etcd logs it. From any thread; may not call the
 * library. */
typedef void orlop_log_fn(void *ctx, enum orlop_level level, const char *line);

/* --- a client --------------------------------------------------------------------------------- */

struct orlop_client;

/* Everything not set has etcd's default. Strings are copied. Start with ORLOP_OPTIONS, so that a
 * program built today works with a library that knows more options; without it, and with options
 * that cannot be obeyed, every request is answered with ORLOP_INVALID_ARGUMENT. */
struct orlop_options {
    size_t struct_size;
    /* Separated by commas: http://host:port, https://, unix://path, unixs://. Without a scheme:
     * https if there is a certificate of yours or a CA, else http. NULL: http://127.0.0.1:2379 */
    const char *endpoints;
    const char *ca_file; /* NULL: the system's */
    /* no key_file: it is in cert_file; without a cert_file none is used */
    const char *cert_file, *key_file;
    /* what the certificates must be for; NULL or empty: each endpoint's host */
    const char *server_name;
    bool insecure_skip_verify;
    const char *user, *password; /* a token is fetched with them, and another when it is over */
    /* For each address of an endpoint, once its name was looked up; 0: 2 s. The next one is tried
     * before that is over. */
    uint64_t connect_timeout_ms;
    /* Of a call without ORLOP_TIMEOUT_MS; 0: none. It also limits a whole orlop_put_all(), the start
     * of a session and orlop_wait_ready(), but not what may take any time: streams, locks,
     * campaigns. */
    uint64_t call_timeout_ms;
    /* A member that hangs is found by pings, while answers are awaited and nothing comes for so
     * long (0: 30 s; at least 10 s: servers take more for abuse, and twice as long where one says
     * so), and given up when it is silent for so much longer (0: 20 s). What only reads goes to
     * another endpoint earlier, when one says nothing at all for two seconds. */
    uint64_t keepalive_ms, keepalive_timeout_ms;
    bool own_loop;                           /* no thread: you call orlop_client_step() */
    const struct orlop_allocator *allocator; /* copied; NULL: malloc */
    orlop_log_fn *log;                       /* NULL: silent */
    void *log_ctx;
    /* Of a cluster that takes tokens made elsewhere; then user and password are not used. See
     * orlop_client_set_token(). */
    const char *token;
    /* While nobody listens at any endpoint, and no member was reached yet: for so long a request is
     * tried again, for a server that is starting. 0: until its own time is out, or, without one,
     * once at each. */
    uint64_t start_wait_ms;
};
#define ORLOP_OPTIONS .struct_size = sizeof(struct orlop_options)

/* Never waits and never fails: options that cannot work, and endpoints that cannot be reached, are
 * the answer to the first request. Requests go to one endpoint until it fails, then to the next;
 * each address of a name counts as one. */
ORLOP_API struct orlop_client *orlop_connect(const struct orlop_options *options);
/* Ends its calls and streams with ORLOP_CANCELLED and closes its connections. Releasing their locks
 * and leases may take half a second. Waits for a function of yours that is running: not to be called
 * from inside one. */
ORLOP_API void orlop_client_shutdown(struct orlop_client *c);
/* Shuts it down and frees it, with every stream that was not given to orlop_retain(). Replies stay
 * valid. */
ORLOP_API void orlop_client_free(struct orlop_client *c);

/* Another user, a password that was changed, or a token that you renew: for every request from now
 * on, and for those that wait or are tried again. Watches, leases and locks go on; a watch waits 30
 * seconds for a password that was changed, then ends with the error. Without a user requests are
 * anonymous; only a client of orlop_server_client() has root access then. False: a token that
 * cannot be sent, and nothing has changed. */
ORLOP_API void orlop_client_set_user(struct orlop_client *c, const char *user, const char *password);
ORLOP_API bool orlop_client_set_token(struct orlop_client *c, const char *token);

/* For a loop of your own (`own_loop`): wait until the descriptor is readable or the time is out,
 * then step; functions of yours are called inside. orlop_call() and orlop_next() step by
 * themselves. One thread at a time. The descriptor is -1 in a child after fork(). */
ORLOP_API int orlop_client_fd(const struct orlop_client *c);
/* as poll() takes it: -1 is for ever */
ORLOP_API int orlop_client_timeout_ms(const struct orlop_client *c);
ORLOP_API void orlop_client_step(struct orlop_client *c); /* does not wait */

/* Strings in, strings out, in one line each. ORLOP_NOT_FOUND: there is no such key, and *value is
 * NULL, as with every error. A value that holds a zero byte is no string: ORLOP_FAILED_PRECONDITION.
 * Who wants more, also the text of an error, makes a request. */
ORLOP_API enum orlop_code orlop_put_str(struct orlop_client *c, const char *key, const char *value);
ORLOP_API enum orlop_code orlop_get_str(struct orlop_client *c, const char *key, char **value);
ORLOP_API void orlop_str_free(char *value);

/* --- requests --------------------------------------------------------------------------------- */

struct orlop_request;
ORLOP_API void orlop_request_free(struct orlop_request *r); /* of one that was not run */

enum orlop_option {
    ORLOP_TIMEOUT_MS,   /* any: the deadline, from the moment it is run */
    ORLOP_PREFIX,       /* get, delete, watch, compare: every key that begins with the key */
    ORLOP_FROM_KEY,     /* the same: every key from the key on */
    ORLOP_REVISION,     /* get: as of; watch: from, that one included */
    ORLOP_LIMIT,        /* get: pairs at most */
    ORLOP_SORT,         /* get: enum orlop_sort */
    ORLOP_DESCENDING,   /* get */
    ORLOP_SERIALIZABLE, /* get: what the asked member has, without asking the others */
    ORLOP_KEYS_ONLY,    /* get */
    ORLOP_COUNT_ONLY,   /* get */
    ORLOP_MIN_MOD_REVISION,
    ORLOP_MAX_MOD_REVISION,
    ORLOP_MIN_CREATE_REVISION,
    ORLOP_MAX_CREATE_REVISION, /* get */
    ORLOP_LEASE,               /* put: the pair goes when the lease ends */
    ORLOP_PREV_KV,             /* put, delete, watch: the pairs as they were before */
    ORLOP_IGNORE_VALUE,
    ORLOP_IGNORE_LEASE, /* put: keeps the one that is there */
    ORLOP_NO_PUT,
    ORLOP_NO_DELETE, /* watch: without these events */
    /* watch: now and then an answer without events: how far it is; above 1: every so many ms */
    ORLOP_PROGRESS,
    ORLOP_KEYS,     /* lease_ttl: with the keys of the lease */
    ORLOP_PHYSICAL, /* compact: answers when the space is free */
    ORLOP_LEARNER,  /* member_add */
};
enum orlop_sort { ORLOP_BY_KEY = 1, ORLOP_BY_VERSION, ORLOP_BY_CREATE_REVISION, ORLOP_BY_MOD_REVISION, ORLOP_BY_VALUE };

/* Sets an option and returns the request: orlop_call(orlop_with(orlop_get(c, key), ORLOP_PREFIX,
 * 1)). One that the request does not know makes its answer ORLOP_INVALID_ARGUMENT. */
ORLOP_API struct orlop_request *orlop_with(struct orlop_request *r, enum orlop_option option, int64_t value);
/* get, delete, watch, compare: the keys from its key up to `end`, without that one. In a
 * transaction, this, ORLOP_PREFIX and ORLOP_FROM_KEY speak of its last comparison. */
ORLOP_API struct orlop_request *orlop_until(struct orlop_request *r, struct orlop_bytes end);

ORLOP_API struct orlop_request *orlop_get(struct orlop_client *c, struct orlop_bytes key);
ORLOP_API struct orlop_request *orlop_put(struct orlop_client *c, struct orlop_bytes key, struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_delete(struct orlop_client *c, struct orlop_bytes key);
ORLOP_API struct orlop_request *orlop_compact(struct orlop_client *c, int64_t revision);

struct orlop_kv {
    struct orlop_bytes key, value;
    int64_t create_revision, mod_revision, version, lease;
};
/* Puts all of them, many at a time, and those of one key one after the other; key, value and lease
 * are read. A put that fails stops the later ones of its key only. orlop_count() says how many are
 * done, orlop_kvs() holds those that are not, or may not be, as they were given, and orlop_names()
 * why not, one text for each. The code and the text are the first one's. */
ORLOP_API struct orlop_request *orlop_put_all(struct orlop_client *c, const struct orlop_kv *pairs, size_t count);

/* A transaction: when every comparison holds, the `then` requests are done, else the `else` ones,
 * all or none of them. They are get, put, delete and txn. */
ORLOP_API struct orlop_request *orlop_txn(struct orlop_client *c);
enum orlop_target { ORLOP_VERSION_OF, ORLOP_CREATE_REVISION_OF, ORLOP_MOD_REVISION_OF, ORLOP_VALUE_OF, ORLOP_LEASE_OF };
enum orlop_relation { ORLOP_EQUAL, ORLOP_GREATER, ORLOP_LESS, ORLOP_NOT_EQUAL };
/* Version 0 means that there is no such key. `end`: empty for one key, or as of orlop_until(). All
 * return `txn`. */
ORLOP_API struct orlop_request *orlop_txn_if(struct orlop_request *txn, struct orlop_bytes key, struct orlop_bytes end,
                                             enum orlop_target target, enum orlop_relation relation, int64_t number);
ORLOP_API struct orlop_request *orlop_txn_if_value(struct orlop_request *txn, struct orlop_bytes key,
                                                   struct orlop_bytes end, enum orlop_relation relation,
                                                   struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_txn_then(struct orlop_request *txn, struct orlop_request *r);
ORLOP_API struct orlop_request *orlop_txn_else(struct orlop_request *txn, struct orlop_request *r);

/* Streams; see orlop_open(). A watch goes on by itself on another member, without losing or
 * doubling an event; all events of one revision come in one answer. When its next revision was
 * compacted it ends with ORLOP_OUT_OF_RANGE and ORLOP_COMPACT_REVISION says from where one can go
 * on. It also ends with ORLOP_OUT_OF_RANGE when it finds, after reconnecting, that the store was
 * restored or replaced.
 *
 * Without ORLOP_REVISION it starts when the server has created it. Later writes of the same client
 * wait for that. To see the writes of other clients from a known moment, call orlop_wait_ready(). */
ORLOP_API struct orlop_request *orlop_watch(struct orlop_client *c, struct orlop_bytes key);

/* Keys that are kept in memory and always current: read, then watched, and read again when the watch
 * was overtaken by a compaction or lost its connection. Use ORLOP_PREFIX and the like. Answers say with orlop_events() what
 * has changed since the one before, the first time everything, also what went while nobody could
 * look; who reads slowly gets the changes of several revisions as one, each key once, with what was
 * there before. Every answer also is a view: see orlop_view(). ORLOP_TIMEOUT_MS is for the first
 * one. */
ORLOP_API struct orlop_request *orlop_follow(struct orlop_client *c, struct orlop_bytes key);

/* Leases. `ttl` in seconds; id 0: the server chooses. orlop_lease_keep() is a stream that renews it
 * as long as it is open, answers each time, and ends with ORLOP_NOT_FOUND when the lease is
 * gone. */
ORLOP_API struct orlop_request *orlop_lease_grant(struct orlop_client *c, int64_t ttl, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_revoke(struct orlop_client *c, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_keep(struct orlop_client *c, int64_t id);
ORLOP_API struct orlop_request *orlop_lease_ttl(struct orlop_client *c, int64_t id);
/* One pair for each, of which only `lease` is set. */
ORLOP_API struct orlop_request *orlop_leases(struct orlop_client *c);

/* A lease that lives as long as this stream. The first answer has its ORLOP_LEASE_ID. The next one is
 * the last: the lease is lost, or may be, and with it what it stood for. orlop_close() revokes it. */
ORLOP_API struct orlop_request *orlop_session(struct orlop_client *c, int64_t ttl);

/* Locks and elections, made of a lease and a transaction as etcd's own clients make them, so that
 * they exclude each other. The answer comes when the lock is held, or the election won; its first
 * pair is the key that stands for it. Delete that key, or let the lease end, to give it up. Closing
 * the stream, or running out of time, before the answer was taken gives it up, too. orlop_leader()
 * answers with the leader's pair, and as a stream with every next one.
 *
 * The lease identifies the holder, so lease 0 is refused, and callers that share a lease share the
 * lock. A waiter whose lease expires or is revoked gets ORLOP_NOT_FOUND. */
ORLOP_API struct orlop_request *orlop_lock(struct orlop_client *c, struct orlop_bytes name, int64_t lease);
ORLOP_API struct orlop_request *orlop_campaign(struct orlop_client *c, struct orlop_bytes name, int64_t lease,
                                               struct orlop_bytes value);
ORLOP_API struct orlop_request *orlop_leader(struct orlop_client *c, struct orlop_bytes name);

/* The cluster. `urls` separated by commas. */
ORLOP_API struct orlop_request *orlop_members(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_member_add(struct orlop_client *c, const char *peer_urls);
ORLOP_API struct orlop_request *orlop_member_remove(struct orlop_client *c, uint64_t id);
ORLOP_API struct orlop_request *orlop_member_update(struct orlop_client *c, uint64_t id, const char *peer_urls);
ORLOP_API struct orlop_request *orlop_member_promote(struct orlop_client *c, uint64_t id);
ORLOP_API struct orlop_request *orlop_move_leader(struct orlop_client *c, uint64_t id);

/* Users, and roles: what they may do. Once authentication is on, for which there must be a user
 * root with the role root, only he may change any of it. orlop_auth_status() answers with two
 * numbers, lists and orlop_user_get() (the roles of a user) with orlop_names(), orlop_role_get()
 * with orlop_permissions(). `password` NULL: who has none can log in by a certificate only. A
 * permission is for a key, or for more with ORLOP_PREFIX, ORLOP_FROM_KEY or orlop_until(), and is
 * revoked as it was granted. */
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

/* The member that the client is connected to. A snapshot is a stream of the pieces of an etcd
 * backup file, see orlop_chunk(). */
ORLOP_API struct orlop_request *orlop_status(struct orlop_client *c);
ORLOP_API struct orlop_request *orlop_snapshot(struct orlop_client *c);

/* Any other call of etcd's API: its path ("/etcdserverpb.Maintenance/HashKV") and the encoded
 * message. */
ORLOP_API struct orlop_request *orlop_raw(struct orlop_client *c, const char *path, struct orlop_bytes message);

/* --- running them ----------------------------------------------------------------------------- */

struct orlop_reply;
struct orlop_stream;

/* The first answer; never NULL. */
ORLOP_API struct orlop_reply *orlop_call(struct orlop_request *r);
/* orlop_call() for a caller that must handle signals while it waits. NULL: there is no answer after
 * `wait_ms`, and the request continues as `*pending`: read it with orlop_read(), then close it. */
ORLOP_API struct orlop_reply *orlop_try_call(struct orlop_request *r, int64_t wait_ms, struct orlop_stream **pending);

/* Runs it without waiting. With `each`, every answer is given to it (it owns the reply); without,
 * orlop_next() waits for them. The last one is the only one whose orlop_code() is not ORLOP_OK, or
 * the only one of a request with one answer; a list that is complete ends with orlop_more() false.
 * A get as a stream comes in pages, all of one revision, and holds few at a time. Who reads slowly
 * makes the server wait. */
ORLOP_API struct orlop_stream *orlop_open(struct orlop_request *r, void (*each)(void *ctx, struct orlop_reply *reply),
                                          void *ctx);
/* NULL: nothing came within `timeout_ms` (-1: waits for ever), or the last answer was given
 * already. */
ORLOP_API struct orlop_reply *orlop_next(struct orlop_stream *s, int64_t timeout_ms);
/* Like orlop_next(), but a stream that ended with an error returns that error every time. */
ORLOP_API struct orlop_reply *orlop_read(struct orlop_stream *s, int64_t timeout_ms);
/* Waits until a watch is certain to report every later write, or has ended: its next answer is then
 * the error. False: neither happened within `timeout_ms` (-1: waits for ever). True at once for
 * other streams. */
ORLOP_API bool orlop_wait_ready(struct orlop_stream *s, int64_t timeout_ms);
/* Backpressure for a stream with `each`: the function is not called while the stream is paused. */
ORLOP_API void orlop_pause(struct orlop_stream *s, bool paused);
/* Asks the server of a watch how far it is: an answer without events says so, also without
 * ORLOP_PROGRESS. */
ORLOP_API void orlop_progress(struct orlop_stream *watch);
/* What a followed range holds, as of one revision, which is ORLOP_HEADER_REVISION: `revision` or a
 * later one, such as that of a write of yours; 0: whatever is there. Waits for it: then
 * ORLOP_DEADLINE_EXCEEDED. After a lost connection, any revision but 0 waits until the range was read
 * again. By any thread, and never NULL. A view does not change, and nothing is copied for it: see
 * orlop_find(), orlop_kvs() and orlop_count(). */
ORLOP_API struct orlop_reply *orlop_view(struct orlop_stream *follow, int64_t revision, int64_t timeout_ms);
/* Ends the stream, drops its unread answers and wakes the threads that wait for it: its last answer
 * is ORLOP_CANCELLED. A session's lease is revoked. By any thread. */
ORLOP_API void orlop_cancel(struct orlop_stream *s);
/* Lets the stream outlive its client: orlop_client_free() ends it, but only orlop_close() frees it.
 * Returns `s`. */
ORLOP_API struct orlop_stream *orlop_retain(struct orlop_stream *s);
/* Cancels it if it is still running, and frees it. `each` is not called any more once this returns, except from
 * inside `each` itself. */
ORLOP_API void orlop_close(struct orlop_stream *s);

/* --- answers ---------------------------------------------------------------------------------- */

ORLOP_API void orlop_reply_free(struct orlop_reply *r);
ORLOP_API enum orlop_code orlop_code(const struct orlop_reply *r);
ORLOP_API const char *
/* of an error, for people and for comparison with etcd's; "" */
orlop_text(const struct orlop_reply *r);

/* get, leader: what was found. put, delete with ORLOP_PREV_KV: what was there. lock, campaign: the
 * key that stands for it. */
ORLOP_API const struct orlop_kv *orlop_kvs(const struct orlop_reply *r, size_t *count);
/* The pair of one key among them; NULL: it is not there. */
ORLOP_API const struct orlop_kv *orlop_find(const struct orlop_reply *r, struct orlop_bytes key);
/* get: keys in the whole range; delete: deleted ones */
ORLOP_API int64_t orlop_count(const struct orlop_reply *r);
/* get: there are keys behind the last pair; as a stream: more answers come. */
ORLOP_API bool orlop_more(const struct orlop_reply *r);

enum orlop_event_type { ORLOP_PUT, ORLOP_DELETE };
struct orlop_event {
    enum orlop_event_type type;
    struct orlop_kv kv;   /* of a deletion: key and mod_revision */
    struct orlop_kv prev; /* with ORLOP_PREV_KV; its version is 0 when there was none */
};
/* watch; in order */
ORLOP_API const struct orlop_event *orlop_events(const struct orlop_reply *r, size_t *count);

ORLOP_API bool orlop_succeeded(const struct orlop_reply *r); /* txn: the comparisons held */
/* txn: the answer to its request number `i`, borrowed; NULL: there is none. */
ORLOP_API const struct orlop_reply *orlop_answer(const struct orlop_reply *r, size_t i);

enum orlop_number {
    /* the store's revision when it was answered; what a watch may go on from is one more */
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
    ORLOP_LEADER_ID,
    ORLOP_RAFT_INDEX,      /* status */
    ORLOP_REMAINING_BYTES, /* snapshot */
    ORLOP_AUTH_ENABLED,
    ORLOP_AUTH_REVISION, /* auth_status */
};
/* 0 where the answer has no such number. Ids are unsigned: cast them. */
ORLOP_API int64_t orlop_number(const struct orlop_reply *r, enum orlop_number which);
ORLOP_API struct orlop_bytes orlop_chunk(const struct orlop_reply *r); /* snapshot */

struct orlop_member {
    uint64_t id;
    /* "": it was added and has not started yet */
    const char *name;
    const char *const *peer_urls, *const *client_urls; /* each list ends with NULL */
    bool is_learner;
};
ORLOP_API const struct orlop_member *orlop_member_list(const struct orlop_reply *r, size_t *count);

/* users, roles: all of them; user_get: his roles. */
ORLOP_API const char *const *orlop_names(const struct orlop_reply *r, size_t *count);
struct orlop_permission {
    enum orlop_right right;
    struct orlop_bytes key, end; /* `end` empty: the key alone; one byte 0: all from the key on */
};
/* role_get */
ORLOP_API const struct orlop_permission *orlop_permissions(const struct orlop_reply *r, size_t *count);

/* The whole answer as it came, for fields that have no function here. */
ORLOP_API struct orlop_bytes orlop_message(const struct orlop_reply *r);

/* --- a member inside your program ------------------------------------------------------------- */

struct orlop_server;

struct orlop_server_options {
    size_t struct_size;
    /* Where it keeps its data, whatever --data-dir says; made if missing. What a stopped etcd left
     * there is taken over, and kept as `member.etcd` in it. NULL: there, or without that flag in a
     * temporary one, removed when it stops. */
    const char *data_dir;
    /* etcd's flags, "--name=a", ending with NULL; they say everything else. Without
     * --listen-client-urls nobody outside the process can connect, without --listen-peer-urls it is
     * a cluster of one. */
    const char *const *flags;
    const struct orlop_allocator *allocator; /* copied; NULL: malloc */
    orlop_log_fn *log;                       /* NULL: as the flags say, stderr by default */
    /* The member cannot go on (a failed sync, damaged data): it has stopped acknowledging anything.
     * On its own thread; stop it from another one. */
    void (*failed)(void *ctx, const char *why);
    void *ctx; /* of log and failed */
};
#define ORLOP_SERVER_OPTIONS .struct_size = sizeof(struct orlop_server_options)

/* Starts a member on threads of its own and waits until it serves, or, when it needs others to do
 * so, until it is up. On error returns NULL and `why` (if not NULL) says what to do. Several may
 * run in one process. */
ORLOP_API struct orlop_server *orlop_server_start(const struct orlop_server_options *options, char *why,
                                                  size_t why_size);
/* A client of this member without a socket. It is shut down when the server is. Whoever holds the
 * member is its master: also with authentication on, such a client may do everything. */
ORLOP_API struct orlop_client *orlop_server_client(struct orlop_server *s);
/* The same for a part of your program that may do what its user may, and no more: `user` and
 * `password`, or `token`, stand in the options. Those that speak of endpoints and connections are
 * refused. */
ORLOP_API struct orlop_client *orlop_server_client_as(struct orlop_server *s, const struct orlop_options *options);
/* Shuts its clients down, transfers leadership, syncs and closes the data directory. Everything
 * acknowledged is on disk with or without it. */
ORLOP_API void orlop_server_shutdown(struct orlop_server *s);
/* Shuts it down and frees it. Its clients remain to be freed. */
ORLOP_API void orlop_server_stop(struct orlop_server *s);

#ifdef __cplusplus
}
#endif

#endif
