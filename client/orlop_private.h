/* orlop_private -- shared by the files of liborlop's client.
 *
 *   request.c  makes requests,       run.c     one call: attempts, deadline, answers in a queue
 *   users.c    those about users     auth.c    as whom calls are made
 *   errors.c   creates errors
 *   reply.c    reads answers         orlop.c   starts calls and streams; stream.c reads and closes streams
 *   turns.c    which thread waits    callbacks.c  the client's own thread, and the program's event loop
 *   remote.c   calls over sockets, below it (transport_private.h); endpoints.c finds the members
 *   lifecycle.c  creates, shuts down and frees the handle; forks.c detects an inherited one
 *
 * A request knows how it runs (`struct runner`): most are one call, the others (watch.c, list.c,
 * lease.c, lock.c, hold.c, release.c, follow.c, puts.c, put_ttl.c, add.c, delete_parts.c, revision.c,
 * revoke_all.c) are small state machines over calls. */
#ifndef ORLOP_CLIENT_ORLOP_PRIVATE_H
#define ORLOP_CLIENT_ORLOP_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/list.h"
#include "base/prng.h"
#include "base/u64_map.h"
#include "client/transport_private.h"
#include "client/view.h"
#include "proto/pb.h"
#include "proto/reason.h"

/* --- memory (mem_caller.c) -------------------------------------------------------------------- */

/* From now on this thread allocates from `a`; returns what it did before. Blocks remember where
 * they came from. */
struct orlop_allocator mem_use(struct orlop_allocator a);
/* What a block came from. */
struct orlop_allocator mem_origin(const void *block);
static inline void mem_use_back(struct orlop_allocator *before)
{
    mem_use(*before);
}
/* In every function that a user calls: until its end, memory is the client's. */
#define MEMORY_OF(c)                                                                                                   \
    struct orlop_allocator memory_before_ __attribute__((unused, cleanup(mem_use_back))) = mem_use((c)->allocator)

/* --- options (options.c) ---------------------------------------------------------------------- */

/* They add to `wrong` what cannot be obeyed. `own` was zeroed; `macro` is what sets the size. */
void options_read(void *own, size_t own_size, const void *given, const char *macro, struct buf *wrong);
void options_check(const struct orlop_options *o, struct buf *wrong);
bool options_fit_header(const char *text);
#define OPTIONS_NO_TOKEN "token: contains a line break or another byte that is invalid in a header"
/* Takes `wrong`: if there is something in it, every request is answered with it. */
void options_refuse(struct orlop_client *c, struct buf *wrong);
char **options_urls(const struct orlop_options *o); /* ends with NULL */
void options_free_urls(char **urls);
/* server_flags.c: the named options as flags, followed by o->flags. Ends with NULL. */
const char *const *server_flags(const struct orlop_server_options *o, struct arena *arena, struct buf *wrong);

/* --- requests --------------------------------------------------------------------------------- */

/* What a field of an answer means; reply.c reads every kind of answer by such a table, which ends
 * with number 0. */
enum meaning {
    M_HEADER,
    M_KV,
    M_KEY,
    M_EVENT,
    M_ANSWER,
    M_MEMBER,
    M_ALARM,
    M_LEASE,
    M_CHUNK,
    M_NAME,
    M_PERMISSION,
    M_COUNT,
    M_MORE,
    M_SUCCEEDED,
    M_NUMBER
};
struct reply_field {
    uint8_t number, meaning, which; /* M_NUMBER: enum orlop_number */
};

struct runner;
struct request_kind {
    const char *path;
    const ProtobufCMessageDescriptor *message;
    const struct reply_field *answer;
    bool repeatable;             /* changes nothing, or the same when done twice */
    const struct runner *stream; /* by orlop_open(); NULL: as a call */
    const struct runner *call;   /* by orlop_call(); NULL: one call with one answer */
};

/* The key that one lock request has put, or may have put. */
struct lock_entry {
    struct orlop_bytes prefix, key; /* NAME/ and NAME/LEASE */
    int64_t revision;               /* its create revision; 0: unknown */
    bool created;                   /* by this request */
    int64_t held_before;            /* the client's `held_revision` when the request started */
    struct orlop_stream
        *in_flight; /* the transaction that puts it, if that has no response yet; the withdrawal owns it */
};

struct hold_request {
    struct orlop_bytes name, value;
    int64_t ttl;
    bool campaign;
};

struct orlop_request {
    struct orlop_client *client;
    const struct request_kind *kind;
    struct arena arena; /* holds this struct, too */
    const char *wrong;  /* what is wrong with it; NULL: nothing */
    bool repeatable;
    int64_t timeout_ms;   /* -1: the client's, if it is answered at once */
    uint64_t progress_ms; /* watch: how often the server is asked how far it is; 0: seldom */
    int64_t ttl;          /* put, add: ORLOP_PUT_TTL; 0: none */
    /* The puts with a TTL: this one, or those of a transaction. With any, it runs as run_put_ttl. */
    struct orlop_request *ttl_puts, *next_ttl_put;
    struct orlop_request *put;    /* create, replace: the put in the transaction, which takes the options of a put */
    bool no_resume;               /* watch: ends with ORLOP_OUT_OF_RANGE when it has reconnected */
    bool no_wait, unary;          /* ORLOP_NO_WAIT, ORLOP_UNARY */
    uint64_t grace_ms;            /* a call may outlast the deadline by this much, but no attempt starts after it */
    bool accepts_stale;           /* snapshot: ORLOP_SERIALIZABLE */
    bool is_release;              /* txn: it runs as run_release */
    bool is_revision;             /* get: it runs as run_revision */
    bool in_parts, reports_parts; /* delete: ORLOP_IN_PARTS, and it runs as run_delete_parts; ORLOP_PROGRESS */
    bool private_lease;           /* lock: no other request uses its lease, which is revoked afterwards */
    const char *not_found;        /* txn: a false comparison is ORLOP_NOT_FOUND with this text; NULL: no error */
    struct bytes raw;             /* orlop_raw(): its message */
    struct orlop_reply *head;     /* get: its first pairs (local_get.h); NULL: none */
    struct transport_scan *scan;  /* get: for the pages that its reader reads itself; NULL: the member sends them */
    union {
        ProtobufCMessage base;
        Etcdserverpb__RangeRequest range;
        Etcdserverpb__PutRequest put;
        Etcdserverpb__DeleteRangeRequest delete_range;
        Etcdserverpb__TxnRequest txn;
        Etcdserverpb__CompactionRequest compact;
        Etcdserverpb__WatchCreateRequest watch;
        Etcdserverpb__LeaseGrantRequest lease_grant;
        Etcdserverpb__LeaseRevokeRequest lease_revoke;
        Etcdserverpb__LeaseKeepAliveRequest lease_keep;
        Etcdserverpb__LeaseTimeToLiveRequest lease_ttl;
        Etcdserverpb__MemberAddRequest member_add;
        Etcdserverpb__MemberRemoveRequest member_remove;
        Etcdserverpb__MemberUpdateRequest member_update;
        Etcdserverpb__MemberPromoteRequest member_promote;
        Etcdserverpb__MemberListRequest member_list;
        Etcdserverpb__MoveLeaderRequest move_leader;
        Etcdserverpb__AlarmRequest alarm;
        Etcdserverpb__AuthenticateRequest authenticate;
        Etcdserverpb__AuthUserAddRequest user_add;
        Etcdserverpb__AuthRoleGrantPermissionRequest role_grant;
        Etcdserverpb__AuthRoleRevokePermissionRequest role_revoke;
        V3lockpb__LockRequest lock;
        V3electionpb__CampaignRequest campaign;
        V3electionpb__LeaderRequest leader;
        struct {
            ProtobufCBinaryData key, end;
        } follow;
        struct {
            struct put *all; /* puts.c */
            size_t count;
        } puts;
        struct {
            ProtobufCBinaryData key;
            int64_t amount;
        } add;
        struct {
            const int64_t *ids;
            size_t count, lane_count;
        } revoke_all;
        struct lock_entry withdraw;
        struct hold_request hold;
    } m;
};

struct orlop_request *request_new(struct orlop_client *c, const struct request_kind *kind);
char *request_text(struct orlop_request *r, const char *text); /* a copy that it keeps */
void request_encode(const struct orlop_request *r, struct buf *out);
extern const struct request_kind request_authenticate, request_put_ttl;

/* --- answers ---------------------------------------------------------------------------------- */

struct orlop_reply {
    struct list link; /* in its stream's queue */
    /* holds this struct, too; the first answer's, for all that are nested in it */
    struct arena own_arena, *arena;
    unsigned depth;
    uint32_t code;
    enum reason reason;
    bool is_unsent; /* an error: no server has begun the request */
    const char *text;
    struct bytes message;
    struct buf received; /* holds the message, if the arena does not */
    bool unencoded;      /* `message` is made when somebody asks for it */
    int64_t numbers[ORLOP_REMAINING_KEYS + 1];
    int64_t count;
    bool more, succeeded;
    struct orlop_kv *kvs, one; /* `one` spares the most frequent answers an allocation */
    size_t kv_count;
    struct orlop_event *events; /* made by orlop_events() */
    size_t event_count;
    uint64_t event_field;     /* their number in `message` */
    struct orlop_kv last_put; /* among the events; mod_revision 0: there is none */
    struct orlop_reply *answers;
    size_t answer_count;
    struct orlop_member *members;
    size_t member_count;
    struct orlop_alarm *alarms;
    size_t alarm_count;
    const char **names;
    size_t name_count;
    struct orlop_permission *permissions;
    size_t permission_count;
    struct bytes chunk;
    /* Of a followed range: what it holds, and held when the answer before was given. Lists are made
     * of them when somebody asks. */
    struct view *view, *before;
    struct view *source; /* holds the pairs of a view's range */
};

struct orlop_reply *reply_empty(size_t room); /* with so many bytes to come in its arena */
/* The pairs are in the reply's arena already. */
void reply_set_pairs(struct orlop_reply *r, const struct transport_pairs *p);
/* `rest` has the pairs that follow those of `r`. Takes it. */
void reply_append(struct orlop_reply *r, struct orlop_reply *rest);
/* Copies `message` and reads it; malformed: an answer with ORLOP_INTERNAL. */
struct orlop_reply *reply_new(const struct reply_field *fields, struct bytes message);
/* The same without a copy, if `holder` has the message and is not empty. Takes `holder`. */
struct orlop_reply *reply_in(const struct reply_field *fields, struct bytes message, struct buf holder);
struct orlop_reply *reply_error(uint32_t code, struct bytes text);
struct orlop_reply *reply_unsent(uint32_t code, struct bytes cause); /* no server has begun the request */
struct orlop_reply *reply_copy_error(const struct orlop_reply *error);
bool reply_may_be_applied(const struct orlop_reply *error); /* of a write */
/* Takes the error of a call that prepares a write, and returns that of the write, which was not sent. */
struct orlop_reply *reply_before_write(struct orlop_reply *error);
/* An answer that holds one pair, with the header of `of`. */
struct orlop_reply *reply_kv(const struct orlop_reply *of, const struct orlop_kv *kv);
/* Of what `before` (NULL: nothing) has become; holds both. */
struct orlop_reply *reply_view(struct view *before, struct view *view);
void reply_set_view(struct orlop_reply *r, struct view *view); /* a newer one */
/* How the answers of a transaction are read, by their field in ResponseOp. */
enum { REPLY_TXN_ANSWERS = 5 };
extern const struct reply_field *const reply_txn_answers[REPLY_TXN_ANSWERS];
extern const struct reply_field reply_range[], reply_txn[], reply_watch[];

/* --- running ---------------------------------------------------------------------------------- */

/* How a request runs. All under the client's lock. An answer may be the end of the stream:
 * run_answer() and run_end() are the last thing that a function does. */
struct runner {
    /* of its own, zeroed, at stream->state */
    size_t state_bytes;
    /* a member without one is left for another */
    bool needs_leader;
    /* the client's call timeout applies */
    bool timed;
    /* `stop` releases what an unread answer grants, so that answer must not be read afterwards */
    bool grants;
    void (*start)(struct orlop_stream *s);                   /* also begins again after a failure */
    void (*message)(struct orlop_stream *s, struct bytes m); /* of stream->call */
    void (*closed)(struct orlop_stream *s, const struct client_status *status);
    void (*drained)(struct orlop_stream *s); /* the last answer was taken; may be NULL */
    void (*awaited)(struct orlop_stream *s); /* the reader wants an answer, and there is none; may be NULL */
    void (*expire)(struct orlop_stream *s);  /* before a reader looks: ends it if it is overdue; may be NULL */
    void (*stop)(struct orlop_stream *s);    /* gives back what `state` holds; may be NULL */
};
/* one answer; the same, but only from a member with a leader; every message of a server stream */
extern const struct runner run_call, run_leader_call, run_messages;
struct one_answer {            /* the state of run_call */
    struct orlop_reply *reply; /* until the call has ended well */
};
extern const struct runner run_list, run_watch, run_lease_keep, run_session, run_lock, run_leader, run_observe,
    run_follow, run_puts, run_put_ttl, run_add, run_delete_parts, run_revision, run_hold, run_lease_renew, run_release,
    run_snapshot;

const struct runner *run_unary_runner(const struct orlop_request *r); /* for a kind that names none */

/* Of run_list; they do nothing for another stream. With the lock held, before a reader takes an answer: reads the next page on
 * this thread, if it can. It releases the lock meanwhile. `until_ms` is when the reader's wait ends. */
void list_read_here(struct orlop_stream *s, bool waits, uint64_t until_ms);
void list_wake_reader(struct orlop_stream *s); /* if no answer will come until the reader asks for one */

/* Of run_watch. */
void watch_ask_progress(struct orlop_stream *s);
void watch_give_up(struct orlop_stream *s); /* ends a watch that was not created in time */
bool watch_was_interrupted(const struct orlop_stream *s);
/* Deletes the key in the background, unless another request may hold the lock through it. */
void lock_withdraw(struct orlop_client *c, const struct lock_entry *entry);
/* In the background, as far as that succeeds. Copies `ids`; `count` is not 0. */
void leases_revoke_all(struct orlop_client *c, const int64_t *ids, size_t count, size_t calls_max);
/* What a stream of run_follow holds at `revision` or later, or why it ended; NULL: nothing yet. */
struct orlop_reply *follow_view(struct orlop_stream *s, int64_t revision);

struct orlop_stream {
    struct list link; /* of the client's streams */
    struct orlop_client *client;
    struct orlop_request *request; /* owned */
    const struct runner *runner;
    void *state;
    struct transport_call *call;    /* the one under way; NULL: none */
    bool heard;                     /* it has brought a message */
    const char *call_path;          /* its RPC */
    uint64_t open_writes;           /* of the client, when it was sent */
    struct client_timer timer;      /* for the runner, and to try again */
    struct client_timer call_timer; /* see transport.overdue_ms */
    uint64_t deadline_ms;           /* 0: none */
    uint64_t retry_until_ms;        /* without a deadline: the client's call timeout, for the start of a stream */
    uint64_t attempt_ms;            /* for one attempt; 0: as long as the deadline allows */
    size_t message_bytes_max;       /* for its calls: see transport_call_options */
    unsigned failures;              /* in a row */
    unsigned refusals;              /* those of them with a rejected token or at a learner */
    uint64_t absent_ms;             /* since when nobody listens anywhere; 0: somebody did */
    uint64_t denied_ms;             /* since when its logins fail; 0: they do not */
    uint64_t failing_ms;            /* since when its attempts fail */
    uint64_t stall_timeout_ms;      /* after that long, a member with a stalled disk ends it and its parts; 0: never */
    bool seeks_leader;              /* its call skips a member without a leader, although it does not need one */
    bool skipped_login;             /* its call went without a token, because authentication was off */
    bool lasting;                   /* it was there once: without a deadline it is tried for ever */
    struct list waits_for_token;    /* in the client's list */
    uint64_t token_number;          /* of the client's, when the call was sent */
    struct list starting;           /* in the client's list */
    uint64_t ready_by_ms;           /* of orlop_wait_ready(); 0: none */
    struct list answers;            /* struct orlop_reply, not taken yet */
    size_t answer_bytes;
    bool ended;                /* its last answer is in `answers`, or was taken */
    bool halted;               /* its runner is stopped: nothing of it touches the loop or the transport */
    struct orlop_reply *error; /* a copy of the error that it ended with; NULL: none, or it has a sink */
    /* Who gets the answers: a function of the user's; or a part of the library, under the lock; or
     * orlop_next(). */
    void (*each)(void *ctx, struct orlop_reply *reply);
    void (*sink)(void *ctx, struct orlop_stream *s, struct orlop_reply *reply);
    void (*changed)(void *ctx); /* of orlop_notify(), which is called as `each` is */
    void *ctx;
    int event_fd;     /* of orlop_stream_fd(); -1: none */
    struct list owed; /* in the client's `owed`: `each` or `changed` is to be called */
    bool paused;      /* by orlop_pause() */
    bool calling;     /* `each` runs */
    bool closing;     /* orlop_close() was called: from inside `each`, unless `has_closer` */
    bool has_closer;  /* a thread waits in orlop_close() until nobody uses it */
    unsigned waiters; /* threads that wait for it */
    bool retained;    /* holds a reference to the client */
    bool told_fork;   /* in a child: the error was returned */
    /* A thread waits for any of several streams, and sleeps for this one of them; NULL: none does. */
    const struct orlop_stream *awaited_with;
};

/* takes the request */
struct orlop_stream *run_new(struct orlop_request *r, const struct runner *runner);
void run_begin(struct orlop_stream *s);
/* run_begin() for a request of the user: a write waits until the client's earlier watches exist. */
void run_begin_in_order(struct orlop_stream *s);
void run_watch_started(struct orlop_stream *s);
/* A request that is part of `s`, within its time. `sink` gets the answers, owns them, and stops
 * it. */
struct orlop_stream *run_part(struct orlop_stream *s, struct orlop_request *r, const struct runner *runner,
                              void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply));
struct orlop_reply *run_take_answer(struct orlop_stream *s); /* NULL: there is none */
void run_note_waiting(struct orlop_stream *s);               /* its reader is ready for an answer */
/* Stops its work and ends it with this error, unless it has ended. It is not freed. */
void run_abort(struct orlop_stream *s, uint32_t code, const char *why);
void run_drop_answers(struct orlop_stream *s);
/* cancels and frees; also from its sink */
void run_stop(struct orlop_stream *s);
/* Gives something back that nobody will need: a lock, a lease. Nobody waits for the answer, but
 * whoever frees the client, for a moment. */
void run_farewell(struct orlop_client *c, struct orlop_request *r);
/* For runners. */
/* Makes a running part of another stream a part of `s`. It keeps its deadline. */
void run_adopt_part(struct orlop_stream *s, struct orlop_stream *part,
                    void (*sink)(void *ctx, struct orlop_stream *part, struct orlop_reply *reply));
void run_begin_call(struct orlop_stream *s, const char *path, struct bytes message, bool last);
void run_cancel_call(struct orlop_stream *s);
/* In a runner's `message`, once: reads that message, or a part of it, as the request's answer. */
struct orlop_reply *run_read_message(struct orlop_stream *s, struct bytes message);
void run_answer(struct orlop_stream *s, struct orlop_reply *reply);
/* the last one; NULL: it has ended well */
void run_end(struct orlop_stream *s, struct orlop_reply *reply);
/* After an attempt that failed. True: it will be started again. False: nothing may be tried any
 * more. */
bool run_again(struct orlop_stream *s, const struct client_status *status, bool repeatable);
struct orlop_reply *run_failure(const struct client_status *status);
struct orlop_reply *run_too_late(void); /* the deadline has passed before the request was sent */
/* False: it waits for a token, and will be started again when there is one. */
bool run_authorise(struct orlop_stream *s);
/* True: nothing was done because of the token, and another attempt will have another one. */
bool run_token_refused(struct orlop_stream *s, enum reason reason);
uint64_t run_left_ms(const struct orlop_stream *s); /* UINT64_MAX: no deadline */

/* --- the handle ------------------------------------------------------------------------------- */

/* The keys that adds are in flight for, or recently were (add.c). */
struct counters {
    struct u64_map by_hash;
    struct list idle; /* the oldest first */
    size_t idle_count;
};
void add_free_counters(struct orlop_client *c); /* after its streams have stopped */

struct orlop_client {
    struct orlop_allocator allocator;
    struct buf wrong; /* the answer to every request; empty: nothing is */
    enum orlop_code wrong_code;
    /* A mutex goes to whoever is quickest, and threads that take it again and again are: the loop of
     * a member, which everybody waits for, would get it after seconds. It shuts the door to them. */
    pthread_mutex_t door;
    atomic_bool loop_waits; /* behind it */
    pthread_mutex_t lock;   /* over everything that follows, and every stream */
    /* what the thread between handle_enter() and handle_leave() had */
    struct orlop_allocator entered_from;
    struct transport *transport;
    struct client_loop *loop; /* NULL after the shutdown, unless `own_loop` */
    bool own_loop;
    unsigned forks; /* forks_count() when it was created */
    /* Its owner, retained streams, and an embedded server while that shuts it down. */
    atomic_uint refs;
    pthread_mutex_t shutdown_lock; /* held through a shutdown; taken before `lock` */
    /* Why it is shut down, or being shut down; NULL: it is open. Also read without the lock */
    const char *_Atomic closed;
    unsigned waiters;    /* threads that wait for one of its streams */
    bool stepping;       /* a thread is in client_loop_step() */
    uint64_t stepped_ms; /* when one was last */
    bool paying;         /* a function of the user's runs, on the thread `payer` */
    pthread_t payer;
    uint64_t called_ms; /* when somebody last waited for an answer */
    bool has_thread;
    pthread_t thread;
    struct list sleepers; /* struct sleeper: threads that wait and do not step */
    struct list streams;
    struct list owed; /* streams whose `each` is to be called */
    size_t farewells; /* streams of run_farewell() */
    /* In order: watches without a revision that are not created yet, and the writes behind them. */
    struct list starting;
    int64_t held_revision;     /* the highest create revision of a lock that it has acquired */
    uint64_t key_lease_number; /* of its next per-key lease; 0: none is chosen */
    struct counters counters;
    uint64_t call_timeout_ms, start_wait_ms;
    bool had_response;
    /* The writes that have ended without a result, and how many of them a read has waited for. Also read without the lock */
    _Atomic uint64_t open_writes, settled_writes;
    struct prng prng; /* so that clients do not all do the same at the same time */
    char *user, *password, *token;
    bool is_master; /* it was created with neither user nor token */
    /* `is_master`, and it has neither now: see transport_private.h. Also read without the lock */
    atomic_bool by_master;
    uint64_t token_number; /* grows with each */
    bool no_auth;          /* authentication was off at the last login */
    bool no_auth_refused;  /* if it is still off at the next, the server is an old etcd that accepts no placeholder */
    struct orlop_stream *login;  /* under way */
    struct list waits_for_token; /* streams */
    orlop_log_fn *log;
    void *log_ctx;
};

/* For threads of the user: pthread_mutex_lock(&c->lock), after a member's loop that waits for it. */
void handle_lock(struct orlop_client *c);
/* Something came for `s`: whoever waits for it goes on. */
void handle_wake_sleepers(struct orlop_client *c, struct orlop_stream *s);
/* With the lock held. */
void handle_sleep(struct orlop_client *c); /* until handle_wake_sleepers(c, NULL) */
void handle_step(struct orlop_client *c, int timeout_ms);
void handle_pay(struct orlop_client *c); /* calls `each` for everything owed, without the lock */
/* A call that its thread waits for. It ends with its first answer, or with the stream; NULL: it goes on. */
struct orlop_stream *handle_begin_call(struct orlop_request *r);
struct orlop_reply *handle_end_call(struct orlop_stream *s, struct orlop_reply *reply);
uint64_t handle_limit_ms(uint64_t ms);
/* `store`: NULL, unless the endpoint is the socket of a shared store */
struct transport *remote_new(struct orlop_client *c, const struct orlop_options *o, const struct shared_store *store);
void handle_log(struct orlop_client *c, enum orlop_level level, const char *message, const char *key,
                const char *value);

/* --- writes without a result (open_writes.c) -------------------------------------------------- */

/* For the call of `s`: it was cancelled, it has ended, or it has brought a message. */
void open_writes_note_abandoned(struct orlop_stream *s);
void open_writes_note_closed(struct orlop_stream *s, const struct client_status *status);
void open_writes_note_response(struct orlop_stream *s);
bool open_writes_hold(const struct orlop_request *r); /* true: this get must go to the member. Needs no lock */

/* --- fork() (forks.c) ------------------------------------------------------------------------- */

/* Differs in a child from what it was in its parent. */
unsigned forks_count(void);
/* True in a child: the handle's locks, threads and sockets are the parent's, and must not be touched. */
static inline bool handle_is_inherited(const struct orlop_client *c)
{
    return c->forks != forks_count();
}
#define FORKS_INHERITED "this handle belongs to the parent process; create a new client after fork()"
static inline struct orlop_reply *handle_inherited_error(void)
{
    return reply_unsent(ORLOP_FAILED_PRECONDITION, BYTES_LIT(FORKS_INHERITED));
}

#endif
