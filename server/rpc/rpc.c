#include "server/rpc/rpc.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "proto/pb_plain.h"
#include "server/apply/txn_check.h"
#include "server/rpc/caller.h"
#include "server/rpc/request_log.h"
#include "server/rpc/rpc_table.h"
#include "server/rpc/services/watch.h"
#include "server/rpc/services/watch_rights.h"

static struct rpc_server *server_of(const struct grpc_call *call)
{
    return grpc_call_server_ctx(call);
}

struct watch_hub *rpc_server_watch_hub(struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.watch.hub : node_watch_hub(s->node);
}

uint64_t rpc_server_now_ms(struct rpc_server *s)
{
    return runtime_now_ms(s->o.runtime);
}

struct kv_view *rpc_view(const struct rpc_server *s)
{
    if (!rpc_on_io_loop(s))
        return node_view(s->node);
    return s->io_loop.read_state == NULL ? NULL : s->io_loop.read_state->view;
}

const struct auth_state *rpc_auth(const struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.read_state->auth : node_auth(s->node);
}

struct wire_header rpc_view_header(const struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.read_state->header : node_header(s->node);
}

bool rpc_reads_now(const struct rpc_server *s)
{
    return rpc_on_io_loop(s) ? s->io_loop.read_state->reads_now : node_reads_now(s->node);
}

/* A learner publishes nothing. */
static bool is_learner(const struct rpc_server *s)
{
    return !rpc_on_io_loop(s) && node_is_learner(s->node);
}

void rpc_count_range(struct rpc_server *s)
{
    if (rpc_on_io_loop(s))
        __atomic_store_n(&s->io_loop.ranges, s->io_loop.ranges + 1, __ATOMIC_RELAXED);
    else
        node_count_range(s->node);
}

struct rpc_server *rpc_server_new(const struct rpc_options *o)
{
    struct rpc_server *s = mem_zalloc(sizeof *s);

    s->o = *o;
    s->writes.memory.limit = (int64_t)o->writes_bytes_max;
    list_init(&s->jobs);
    list_init(&s->leader_wishes);
    list_init(&s->change_waiters);
    list_init(&s->health_watches);
    list_init(&s->entering);
    list_init(&s->leaving);
    list_init(&s->watches);
    rpc_io_loop_open(s);
    histogram_init(&s->times.defragment_seconds, 100000000, 13, HISTOGRAM_SECONDS);
    histogram_init(&s->times.hash_seconds, 10000000, 15, HISTOGRAM_SECONDS);
    histogram_init(&s->times.hash_kv_seconds, 10000000, 15, HISTOGRAM_SECONDS);
    histogram_init(&s->times.snapshot_seconds, 10000000, 17, HISTOGRAM_SECONDS);
    return s;
}

void rpc_server_attach(struct rpc_server *s, struct node *node)
{
    s->node = node;
    known_callers_forget(&s->callers);
    if (rpc_on_io_loop(s))
        io_loop_watch_open(&s->io_loop.watch, s, node_watch_hub(node));
}

void rpc_server_detach(struct rpc_server *s)
{
    io_loop_watch_end(&s->io_loop.watch);
}

bool rpc_server_has_watchers(const struct rpc_server *io_loop)
{
    return io_loop_watch_listens(&io_loop->io_loop.watch);
}

void rpc_server_free(struct rpc_server *s)
{
    if (s == NULL)
        return;
    assert(list_empty(&s->jobs) && list_empty(&s->watches));
    rpc_io_loop_close(s);
    known_callers_forget(&s->callers);
    u64_map_deinit(&s->leases.full);
    fair_queue_deinit(&s->job_queue);
    fair_queue_deinit(&s->turns);
    arena_deinit(&s->get_arena);
    write_turns_deinit(&s->writes);
    mem_free(s);
}

void rpc_server_stats(const struct rpc_server *s, struct rpc_stats *out)
{
    *out = s->stats;
}

struct rpc_times *rpc_server_times(struct rpc_server *s)
{
    return &s->times;
}

/* --- answers --------------------------------------------------------------------------------------------------- */

void rpc_finish(struct grpc_call *call, enum status status)
{
    grpc_call_fail(call, (enum grpc_code)status_code(status), status);
}

void rpc_reply(struct grpc_call *call, struct bytes message)
{
    server_of(call)->response = message;
    grpc_call_send(call, message);
    grpc_call_finish(call, GRPC_OK, "");
    server_of(call)->response = (struct bytes){0};
}

void rpc_reply_pb(struct grpc_call *call, const ProtobufCMessage *message)
{
    rpc_reply(call, pb_encode_arena(message, grpc_call_arena(call)));
}

Etcdserverpb__ResponseHeader *rpc_header(struct grpc_call *call, struct rpc_server *s)
{
    Etcdserverpb__ResponseHeader *h = arena_alloc(grpc_call_arena(call), sizeof *h);

    *h = pb_of_header(node_header(s->node));
    return h;
}

static void refuse_message(struct grpc_call *call, bool bad_utf8)
{
    bool unary = grpc_call_method(call)->kind == GRPC_UNARY;
    char text[128];

    snprintf(text, sizeof text, "grpc: %s%s",
             unary ? "error unmarshalling request: " : "failed to unmarshal the received message: ",
             bad_utf8 ? "string field contains invalid UTF-8" : "proto: cannot parse invalid wire-format data");
    grpc_call_finish(call, GRPC_INTERNAL, text);
}

/* The limit of a flag comes first, because a larger budget would not lift it. */
static void refuse_undecodable(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    const struct rpc_server *s = server_of(call);
    const bool is_txn = kind == &etcdserverpb__txn_request__descriptor; /* no other write has a list */

    if (is_txn && txn_has_too_many_ops(message, s->o.txn_ops_max))
        rpc_finish(call, STATUS_TOO_MANY_OPS);
    else if (!is_txn || message.len > s->o.request_bytes_max)
        rpc_finish(call, STATUS_REQUEST_TOO_LARGE);
    else
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED,
                         "orlop: this transaction needs more memory than this member has for one; split it into "
                         "smaller ones, or raise --memory-budget");
}

/* A write is decoded again when it is applied, beside a response of the same shape. */
bool rpc_may_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    if (pb_decodes_within(kind, message, clamp_size(server_of(call)->o.write_bytes_max / 2)))
        return true;
    refuse_undecodable(call, kind, message);
    return false;
}

static ProtobufCMessage *decode(struct grpc_call *const call, const ProtobufCMessageDescriptor *const kind,
                                const bool in_place, struct bytes *const message)
{
    bool bad_utf8;
    ProtobufCMessage *m;

    if (!rpc_may_decode(call, kind, *message))
        return NULL;
    m = pb_decode_request(kind, &(struct pb_place){grpc_call_arena(call), in_place}, message, &bad_utf8);
    if (m == NULL)
        refuse_message(call, bad_utf8);
    return m;
}

ProtobufCMessage *rpc_decode(struct grpc_call *call, const ProtobufCMessageDescriptor *kind, struct bytes message)
{
    return decode(call, kind, false, &message);
}

ProtobufCMessage *rpc_decode_write(struct grpc_call *const call, const ProtobufCMessageDescriptor *const kind,
                                   struct bytes *const message)
{
    return decode(call, kind, true, message);
}

/* --- reads ------------------------------------------------------------------------------------------------------- */

struct read {
    struct rpc_state state;
    struct node_read read;
    uint64_t open_writes; /* client_account_open_writes() */
    struct grpc_call *call;
    void (*go)(struct grpc_call *call, struct rpc_server *s, void *q);
    void *q;
};

static void resume_read(struct grpc_call *call, void *arg)
{
    const struct read *r = arg;
    struct rpc_server *s = server_of(call);
    const enum status status = rpc_look(s) ? rpc_judge(call, s, (struct bytes){0}) : STATUS_STOPPED;

    if (status != STATUS_OK)
        rpc_finish(call, status);
    else
        r->go(call, s, r->q);
}

static void read_done(struct node_read *done, enum status status)
{
    struct read *r = LIST_ENTRY(done, struct read, read);
    struct rpc_server *s = server_of(r->call);

    grpc_call_set_state(r->call, NULL); /* nothing to forget any more */
    if (status != STATUS_OK && !rpc_on_io_loop(s))
        node_count_failed_read(s->node);
    if (status == STATUS_OK)
        client_account_settle_writes(grpc_call_client(r->call), r->open_writes);
    if (status == STATUS_OK) /* authentication may be on since: who was let in then is judged now */
        status = rpc_judge(r->call, s, (struct bytes){0});
    if (status != STATUS_OK)
        rpc_finish(r->call, status);
    else if (grpc_call_has_response_room(r->call))
        r->go(r->call, s, r->q);
    else
        grpc_call_wait_for_response_room(r->call, resume_read, r);
}

/* On an exhausted disk, those writes stay pending until somebody frees space, and reads must work meanwhile. That is
 * still linearizable, because a write without a result may take effect at any later time. */
static uint64_t open_writes_to_await(struct grpc_call *call, const struct rpc_server *s)
{
    return rpc_on_io_loop(s) || !disk_takes_writes(node_disk(s->node))
               ? 0
               : client_account_open_writes(grpc_call_client(call));
}

void rpc_read(struct grpc_call *call, struct rpc_server *s, bool serializable,
              void (*go)(struct grpc_call *call, struct rpc_server *s, void *q), void *q)
{
    const uint64_t open_writes = open_writes_to_await(call, s);
    const bool view_serves = serializable || (rpc_reads_now(s) && open_writes == 0);
    struct read *r;

    if (view_serves && grpc_call_has_response_room(call)) {
        go(call, s, q);
        return;
    }
    r = arena_alloc(grpc_call_arena(call), sizeof *r);
    *r = (struct read){.state = {RPC_STATE_READ},
                       .read = {.done = read_done, .after_writes = open_writes != 0},
                       .open_writes = open_writes,
                       .call = call,
                       .go = go,
                       .q = q};
    if (view_serves) {
        grpc_call_wait_for_response_room(call, resume_read, r);
        return;
    }
    grpc_call_set_state(call, &r->state);
    if (rpc_on_io_loop(s))
        rpc_io_loop_read(s, &r->read);
    else
        node_read(s->node, &r->read);
}

/* --- a step of the loop ------------------------------------------------------------------------------------------ */

static bool step_on_io_loop(struct rpc_server *s)
{
    bool more;

    if (!list_empty(&s->jobs) || fair_queue_first(&s->job_queue) != NULL || !list_empty(&s->watches))
        rpc_io_loop_refresh(s);
    if (s->io_loop.read_state != NULL)
        rpc_waiters_turn(s);
    more = rpc_jobs_step(s);
    more = rpc_io_loop_turn(s) || more;
    rpc_io_loop_release(s);
    return more;
}

void rpc_server_users_changed(struct rpc_server *const s)
{
    watch_rights_turn(s);
}

bool rpc_server_step(struct rpc_server *s)
{
    if (rpc_on_io_loop(s))
        return step_on_io_loop(s);
    rpc_waiters_turn(s);
    health_turn(s);
    write_turns_step(s);
    return rpc_jobs_step(s);
}

/* --- what every call passes ------------------------------------------------------------------------------------------ */

static bool utf8_like(struct bytes b)
{
    /* Header bytes above 0x7e that do not form UTF-8 are what etcd refuses; versions are ASCII, so
     * this is enough. */
    for (size_t i = 0; i < b.len; i++)
        if (b.data[i] >= 0x80)
            return false;
    return true;
}

/* The row of the version the client names; "unknown" when it names none. */
static struct rpc_version *version_row(struct rpc_stats *s, struct bytes name)
{
    struct rpc_version *v;

    if (name.len == 0)
        name = BYTES_LIT("unknown");
    if (name.len >= sizeof v->name)
        name = BYTES_LIT("other");
    for (v = s->versions; v < s->versions + s->version_count; v++)
        if (bytes_eq(bytes_str(v->name), name))
            return v;
    if (s->version_count == RPC_VERSIONS_MAX)
        return &s->versions[RPC_VERSIONS_MAX - 1];
    if (s->version_count == RPC_VERSIONS_MAX - 1)
        name = BYTES_LIT("other");
    v = &s->versions[s->version_count];
    memcpy(v->name, name.data, name.len);
    __atomic_store_n(&s->version_count, s->version_count + 1, __ATOMIC_RELEASE);
    return v;
}

static void count_request(struct grpc_call *call, struct rpc_server *s)
{
    struct rpc_version *v = version_row(&s->stats, grpc_call_metadata(call, "client-api-version"));

    if (grpc_call_method(call)->kind != GRPC_BIDI)
        request_log_example(call, (struct bytes){0});
    if (grpc_call_method(call)->kind == GRPC_UNARY)
        __atomic_store_n(&v->unary, v->unary + 1, __ATOMIC_RELAXED);
    else
        __atomic_store_n(&v->stream, v->stream + 1, __ATOMIC_RELAXED);
}

void rpc_server_add_stats(const struct rpc_server *s, struct rpc_stats *sum)
{
    size_t count = __atomic_load_n(&s->stats.version_count, __ATOMIC_ACQUIRE);

    for (size_t i = 0; i < count; i++) {
        const struct rpc_version *from = &s->stats.versions[i];
        struct rpc_version *to = version_row(sum, bytes_str(from->name));

        to->unary += __atomic_load_n(&from->unary, __ATOMIC_RELAXED);
        to->stream += __atomic_load_n(&from->stream, __ATOMIC_RELAXED);
    }
}

/* Ends the call and returns false when its metadata forbids it. */
static bool metadata_allows(struct grpc_call *call, struct rpc_server *s)
{
    if (!utf8_like(grpc_call_metadata(call, "client-api-version"))) {
        rpc_finish(call, STATUS_BAD_CLIENT_API_VERSION);
        return false;
    }
    if (rpc_lacks_leader(call, s)) {
        rpc_finish(call, STATUS_NO_LEADER);
        return false;
    }
    return true;
}

static void on_message(struct grpc_call *call, struct bytes message)
{
    const struct rpc_row *row = grpc_call_method(call)->rpc;
    struct rpc_server *s = server_of(call);

    count_request(call, s);
    if (!metadata_allows(call, s))
        return;
    if (!row->learner && is_learner(s))
        rpc_finish(call, STATUS_LEARNER);
    else
        rpc_admit(call, s, message);
}

/* The reads of keys; but the member is asked about a token that is not known here, and about writes without a result. */
bool rpc_answer_on_io_loop(void *ctx, struct grpc_call *call, struct bytes message)
{
    struct rpc_server *s = ctx;
    const struct rpc_row *row = grpc_call_method(call)->rpc;

    if (row->handle != kv_range && row->handle != kv_range_stream)
        return false;
    if (client_account_open_writes(grpc_call_client(call)) != 0)
        return false;
    rpc_io_loop_refresh(s);
    if (s->io_loop.read_state == NULL || !rpc_knows_token(call, s))
        return false;
    count_request(call, s);
    if (metadata_allows(call, s))
        rpc_admit(call, s, message);
    s->admitted.call = NULL;
    return true;
}

/* Watches. */
bool rpc_open_on_io_loop(void *ctx, const struct grpc_call *call)
{
    struct rpc_server *s = ctx;

    if (strcmp(grpc_call_method(call)->name, "Watch") != 0)
        return false;
    rpc_io_loop_refresh(s);
    return s->io_loop.read_state != NULL && rpc_may_know_token(call, s);
}

static void on_writable(struct grpc_call *call)
{
    struct rpc_server *s = server_of(call);

    if (grpc_call_state(call) != NULL)
        runtime_wake(s->o.runtime);
}

static void on_closed(struct grpc_call *call)
{
    struct rpc_state *state = grpc_call_state(call);

    if (state == NULL)
        return;
    switch (state->kind) {
    case RPC_STATE_WRITE_TURN:
        write_turn_closed(state);
        break;
    case RPC_STATE_WRITE:
        rpc_propose_closed(state);
        break;
    case RPC_STATE_READ:
        node_read_forget(&LIST_ENTRY(state, struct read, state)->read);
        break;
    case RPC_STATE_LEASE:
        lease_time_to_live_closed(state);
        break;
    case RPC_STATE_TRANSFER:
        maintenance_move_leader_closed(state);
        break;
    case RPC_STATE_MEMBER:
        cluster_change_closed(state);
        break;
    case RPC_STATE_JOB:
        rpc_job_closed(state);
        break;
    case RPC_STATE_OFFLOAD:
        rpc_offload_closed(state);
        break;
    case RPC_STATE_PAGE:
        pages_get_closed(state);
        break;
    }
}

static void on_stream_start(struct grpc_call *call)
{
    struct rpc_server *s = server_of(call);

    count_request(call, s);
    if (metadata_allows(call, s) && is_learner(s))
        rpc_finish(call, STATUS_LEARNER);
}

static void watch_start(struct grpc_call *call)
{
    on_stream_start(call);
    if (!grpc_call_finished(call))
        rpc_watch_start(call);
}

static void keep_alive_start(struct grpc_call *call)
{
    on_stream_start(call);
    if (!grpc_call_finished(call))
        lease_keep_alive_start(call);
}

/* --- the table ------------------------------------------------------------------------------------------------------------ */

#define IS_KV_OR_LEASE(service)                                                                                        \
    (__builtin_strcmp(service, "etcdserverpb.KV") == 0 || __builtin_strcmp(service, "etcdserverpb.Lease") == 0 ||      \
     __builtin_strcmp(service, "orloppb.KeyLeases") == 0)

static const struct grpc_method methods[] = {
#define RPC_METHOD(service_, name_, kind_, auth_, learner_, handler)                                                   \
    {.service = service_,                                                                                              \
     .name = name_,                                                                                                    \
     .kind = GRPC_##kind_,                                                                                             \
     .is_prompt = GRPC_##kind_ == GRPC_UNARY && IS_KV_OR_LEASE(service_) && AUTH_##auth_ != AUTH_ROOT,                 \
     .message = on_message,                                                                                            \
     .writable = on_writable,                                                                                          \
     .closed = on_closed,                                                                                              \
     .rpc = &(const struct rpc_row){.auth = AUTH_##auth_, .learner = learner_, .handle = handler}},
    RPC_LIST(RPC_METHOD)
#undef RPC_METHOD
#define RPC_BIDI_METHOD(service_, name_, auth_, start_, message_, half_close_, writable_, closed_)                     \
    {.service = service_,                                                                                              \
     .name = name_,                                                                                                    \
     .kind = GRPC_BIDI,                                                                                                \
     .start = start_,                                                                                                  \
     .message = message_,                                                                                              \
     .half_close = half_close_,                                                                                        \
     .writable = writable_,                                                                                            \
     .closed = closed_,                                                                                                \
     .rpc = &(const struct rpc_row){.auth = AUTH_##auth_}},
        RPC_BIDI_LIST(RPC_BIDI_METHOD)
#undef RPC_BIDI_METHOD
};

const struct grpc_method *rpc_methods(size_t *count)
{
    *count = ARRAY_LEN(methods);
    return methods;
}
