#include "server/server.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/url.h"
#include "server/auth/jwt.h"
#include "server/auth/password.h"
#include "server/dashboard/slow_calls.h"
#include "server/ignored_flags.h"
#include "server/io_loops.h"
#include "server/net/grpc/embedded_calls.h"
#include "server/publisher/publisher.h"
#include "server/rpc/rpc.h"
#include "server/server_auto_join.h"
#include "server/server_backup.h"
#include "server/server_boot.h"
#include "server/server_check.h"
#include "server/server_http.h"
#include "server/server_peers.h"
#include "server/server_recover.h"
#include "server/server_tls.h"
#include "server/server_usage.h"
#include "server/tracing/tracing.h"

enum {
    LISTENERS_MAX = 64,
    STOP_GRACE_MS = 1000,         /* what open calls get when a member stops */
    PREPARE_STEP_BYTES = 1 << 20, /* of zeroing ahead in the log: under a millisecond */
    PREPARE_EVERY_MS = 250,
    REMOVED_GRACE_MS = 1000, /* from its own removal to the stop, as etcd's */
    TOKEN_TTL_S = 300,       /* for --auth-token-ttl=0 */
};

struct served {
    struct listener *listener;
    const char *url, *traffic; /* "grpc+http", ... */
    bool client, secure;
    bool also_secure; /* cleartext and TLS at one address */
};

struct server {
    struct server_options o;
    const struct config *config;
    struct runtime *runtime;
    struct memory_account clients;
    struct server_tls tls;
    struct server_store store;
    struct node *node;
    struct rpc_server *rpc;
    struct jwt *jwt; /* NULL: tokens are simple ones, or none */
    struct server_http *http;
    struct io_loops *loops;      /* NULL: none */
    struct publisher *publisher; /* o.publisher or own_publisher; NULL: no other thread reads */
    struct publisher own_publisher;
    struct server_peers *peers;
    struct server_backup *backup;       /* NULL: none is wanted */
    struct server_auto_join *auto_join; /* likewise */
    struct server_check *check;         /* likewise */
    struct tracing *tracing;            /* NULL: nobody wants any */
    struct usage *usage;                /* likewise */
    struct server_usage *counting;
    struct server_recover recover;
    atomic_bool closing_pool; /* long work on pool threads should end */
    struct slow_calls *slow;  /* likewise */
    struct served served[LISTENERS_MAX];
    size_t served_count, closing;
    struct runtime_timer *timer, *prepare_timer, *stop_timer, *note_timer;
    struct runtime_task stop, adopt;
    struct server_socket adopted;
    bool serving;  /* clients */
    bool replaced; /* its tables, by those of a snapshot: not worth a flush */
    bool untrusted, handing_over, removed, stopping, preparing;
    bool ended; /* what pool threads still finish is nobody's any more */
    /* written by prepare_work() on its thread; apart, because several flags may be read at once */
    err_t prepare_err;
    bool prepare_more;
    int result; /* what server_run() returns */
    char why[512];
};

/* --- stage thread -------------------------------------------------------------------------------------------- */

static bool stage_batch(void *ctx, struct list *items, struct list *done)
{
    struct server *s = ctx;

    if (s->o.thread != NULL)
        s->o.thread(s->o.ctx);
    return stage_run(s->store.booted.stage, items, done);
}

static void answer_early(void *ctx, const struct applied_run *run)
{
    struct server *s = ctx;

    if (!node_answer_early(s->node, run))
        return;
    if (s->publisher != NULL)
        publisher_mark_behind(s->publisher);
    runtime_flush(s->runtime);
}

static bool stage_brief(void *ctx, struct list *items, struct list *done, bool *more)
{
    struct server *s = ctx;
    struct stage_listener listener = {answer_early, s};

    return stage_run_brief(s->store.booted.stage, &listener, items, done, more);
}

static void post_work(void *ctx, struct stage_work *w)
{
    struct server *s = ctx;

    if (!runtime_worker_post(s->runtime, (struct worker_item *)(void *)&w->link))
        stage_work_free(w); /* what came of the last results, when the loop has ended */
}

/* --- the loop ---------------------------------------------------------------------------------------------------- */

static void set_timer(struct server *s)
{
    runtime_timer_set(s->timer, node_deadline_ms(s->node));
}

/* Runs before any response of this iteration is sent, and before a message that could end the leadership is read. */
static void publish(void *ctx)
{
    struct server *s = ctx;

    if (s->publisher != NULL && publisher_update(s->publisher, s->stopping))
        io_loops_wake_watchers(s->loops);
}

static void works_done(void *ctx, struct list *done)
{
    struct server *s = ctx;

    LIST_EACH_SAFE(it, next, done) {
        list_remove(it);
        node_done(s->node, runtime_now_ms(s->runtime), stage_work_of(it));
    }
    publish(s);
}

/* Work for a thread of the pool. */
struct aside {
    struct server *s;
    struct stage_work *work;
};

static void aside_run(void *ctx)
{
    const struct aside *a = ctx;
    a->work->call(a->work->call_ctx);
}

static void aside_done(void *ctx)
{
    struct aside *a = ctx;
    struct list done;

    list_init(&done);
    list_add_tail(&done, &a->work->link);
    if (a->s->ended)
        stage_work_free(a->work);
    else
        works_done(a->s, &done);
    mem_free(a);
}

static void post_aside(void *ctx, struct stage_work *w)
{
    struct server *s = ctx;
    struct aside *a = mem_alloc(sizeof *a);

    *a = (struct aside){s, w};
    runtime_offload(s->runtime, aside_run, aside_done, a);
}

static void stop_if_handed_over(struct server *s);
static void stop_politely(struct server *s);

static void turn(void *ctx)
{
    struct server *s = ctx;
    uint64_t now_ms = runtime_now_ms(s->runtime);
    bool more;

    if (s->node == NULL)
        return;
    if (s->untrusted && server_peers_accept_us(s->peers)) {
        s->untrusted = false;
        node_trust(s->node);
    }
    more = node_idle(s->node, now_ms);
    more = rpc_server_step(s->rpc) || more;
    server_peers_turn(s->peers);
    io_loops_count_reads(s->loops, s->rpc);
    node_turn(s->node, now_ms);
    publish(s);
    set_timer(s);
    if (s->handing_over)
        stop_if_handed_over(s);
    if (more)
        runtime_wake(s->runtime);
}

static void paused(void *ctx, uint64_t late_ms)
{
    struct server *s = ctx;

    if (s->node != NULL)
        node_log_pause(s->node, runtime_now_ms(s->runtime), late_ms);
}

static void timer_fired(void *ctx)
{
    struct server *s = ctx;

    node_timeout(s->node, runtime_now_ms(s->runtime));
    set_timer(s);
    runtime_wake(s->runtime);
}

static void sample_dashboard(void *ctx)
{
    struct server *s = ctx;

    server_http_sample(s->http);
    runtime_timer_set(s->note_timer, runtime_now_ms(s->runtime) + SERVER_HTTP_SAMPLE_MS);
}

/* Where the disk is to blame, it knows the file. */
static void node_fatal(void *ctx, const char *report)
{
    struct server *s = ctx;
    char file[sizeof s->why / 2];
    err_t err = disk_why(data_dir_disk(s->store.dir), file, sizeof file);
    bool blamed = err != OK && strstr(report, err_text(err)) != NULL;

    snprintf(s->why, sizeof s->why, "%s%s%s", report, blamed ? ": " : "", blamed ? file : "");
    log_fatal(s->o.logger, "fatal error: the member is stopping and acknowledges no more requests",
              F_STR("error", s->why));
    s->result = SERVER_FATAL;
    s->stopping = true;
    runtime_stop(s->runtime, SERVER_FATAL);
}

/* --- zeroing ahead in the raft log ---------------------------------------------------------------------------------- */

static void prepare_work(void *ctx)
{
    struct server *s = ctx;
    s->prepare_err = raft_log_prepare(stage_log(s->store.booted.stage), PREPARE_STEP_BYTES, &s->prepare_more);
}

static void prepare_next(void *ctx);

static void prepare_after(void *ctx)
{
    struct server *s = ctx;

    s->preparing = false;
    if (s->stopping)
        return;
    if (s->prepare_err != OK && s->prepare_err != ERR_NO_SPACE) {
        /* Also a failed sync of a spare file: a disk that lies once is not asked twice. */
        char report[128];

        snprintf(report, sizeof report, "preallocating the WAL: %s", err_text(s->prepare_err));
        node_fatal(s, report);
        return;
    }
    if (s->prepare_err == OK && s->prepare_more)
        prepare_next(s);
    else
        runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS);
}

static void prepare_next(void *ctx)
{
    struct server *s = ctx;

    if (s->preparing || s->stopping)
        return;
    if (!raft_log_needs_prepare(stage_log(s->store.booted.stage))) { /* an idle member wakes no other thread */
        runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS);
        return;
    }
    s->preparing = true;
    runtime_offload(s->runtime, prepare_work, prepare_after, s);
}

/* --- listeners --------------------------------------------------------------------------------------------------------- */

static struct grpc_options grpc_of(struct server *s)
{
    const struct config *c = s->config;
    struct grpc_options o = {
        .ctx = s->rpc,
        .receive_bytes_max = clamp_size(c->max_request_bytes + 512 * 1024),
        .concurrent_streams_max = c->max_concurrent_streams,
        .keepalive_min_ms = (uint64_t)c->grpc_keepalive_min_time / 1000000,
        .keepalive_interval_ms = (uint64_t)c->grpc_keepalive_interval / 1000000,
        .keepalive_timeout_ms = (uint64_t)c->grpc_keepalive_timeout / 1000000,
        .slow_unary_ns = c->warning_unary_request_duration < 0 ? 1 : (uint64_t)c->warning_unary_request_duration,
        .histograms = strcmp(c->metrics, "extensive") == 0,
        .slow = s->slow == NULL ? NULL : slow_calls_note,
        .slow_ctx = s->slow,
        .tracer = tracing_tracer(s->tracing),
    };

    o.methods = rpc_methods(&o.method_count);
    return o;
}

struct listen_plan {
    const struct config_list *urls;
    bool client, grpc, http;
    const char *traffic;
    const int *socket; /* see struct listener_options */
};

/* Is the same address there with the other scheme? The first bytes of a connection then tell
 * cleartext from TLS. */
static bool has_twin(const struct config_list *urls, const char *url)
{
    for (size_t i = 0; i < urls->count; i++)
        if (url_is_secure(urls->items[i]) != url_is_secure(url) &&
            strcmp(strstr(urls->items[i], "://"), strstr(url, "://")) == 0)
            return true;
    return false;
}

static err_t open_one(struct server *s, const struct listen_plan *plan, const char *url, char *report, size_t size)
{
    const struct config *c = s->config;
    bool twin = has_twin(plan->urls, url);
    struct listener_options o = {
        .url = url,
        .tls = url_is_secure(url) || twin ? &s->tls.client : NULL,
        .socket = plan->socket,
        .serve_grpc = plan->grpc,
        .serve_http = plan->http,
        .reuse_port = c->socket_reuse_port,
        .reuse_address = c->socket_reuse_address,
        .grpc = grpc_of(s),
        .http = plan->client ? server_http_client(s->http) : server_http_metrics(s->http),
        .cors = c->cors.items,
        .cors_count = plan->client ? c->cors.count : 0,
        .host_whitelist = c->host_whitelist.items,
        .host_whitelist_count = c->host_whitelist.count,
    };
    struct served *served;
    err_t err;

    if (twin && url_is_secure(url))
        return OK; /* by the listener of its twin */
    if (s->served_count == LISTENERS_MAX) {
        snprintf(report, size, "more than %d listen URLs", LISTENERS_MAX);
        return ERR_CONFIG;
    }
    served = &s->served[s->served_count];
    err = listener_open(s->runtime, &o, report, size, &served->listener);
    if (err == OK && plan->client && plan->socket == NULL) /* else the I/O loops already run */
        err = io_loops_listen(s->loops, served->listener, &o, report, size);
    if (err != OK)
        return err;
    if (s->o.socket_mode != 0 && url_is_unix(url) && chmod(strstr(url, "://") + 3, s->o.socket_mode) != 0)
        log_warn(s->o.logger, "cannot set the permissions of a Unix socket", F_STR("url", url),
                 F_STR("error", strerror(errno)));
    served->url = url;
    served->traffic = plan->traffic;
    served->client = plan->client;
    served->secure = url_is_secure(url);
    served->also_secure = twin;
    s->served_count++;
    return OK;
}

static err_t open_listeners(struct server *s, char *report, size_t size)
{
    const struct config *c = s->config;
    bool split = c->listen_client_http_urls.count > 0;
    const struct listen_plan plans[] = {
        {&c->listen_client_urls, true, true, !split, split ? "grpc" : "grpc+http", NULL},
        {&c->listen_client_http_urls, true, false, true, "http", NULL},
        {&c->listen_metrics_urls, false, false, true, "metrics", NULL},
    };

    for (size_t p = 0; p < ARRAY_LEN(plans); p++) {
        for (size_t i = 0; i < plans[p].urls->count; i++) {
            err_t err = open_one(s, &plans[p], plans[p].urls->items[i], report, size);
            if (err != OK)
                return err;
        }
    }
    return OK;
}

static void serve_metrics(struct server *s)
{
    for (size_t i = 0; i < s->served_count; i++)
        if (!s->served[i].client)
            listener_serve(s->served[i].listener);
}

static void log_door(const struct server *s, const struct served *door, bool secure)
{
    log_info(s->o.logger,
             secure ? "serving client traffic securely"
                    : "serving client traffic insecurely; this is strongly discouraged!",
             F_STR("traffic", door->traffic), F_STR("address", strstr(door->url, "://") + 3));
}

static void adopt_socket(struct runtime_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, adopt);
    const struct listen_plan plan = {&(struct config_list){0}, true, true, true, "grpc+http", &s->adopted.fd};
    char report[256];
    err_t err = OK;

    if (!s->stopping && !s->ended) {
        err = open_one(s, &plan, s->adopted.url, report, sizeof report);
        if (err == OK && s->serving) {
            listener_serve(s->served[s->served_count - 1].listener);
            log_door(s, &s->served[s->served_count - 1], false);
        }
    }
    s->adopted.done(s->adopted.ctx, err == OK ? NULL : report);
}

void server_adopt_socket(struct server *s, const struct server_socket *socket)
{
    s->adopted = *socket;
    s->adopt.run = adopt_socket;
    runtime_post(s->runtime, &s->adopt);
}

static void serve_clients(struct server *s)
{
    s->serving = true;
    if (s->auto_join != NULL)
        s->o.auto_join->has_served = true;
    for (size_t i = 0; i < s->served_count; i++)
        if (s->served[i].client)
            log_info0(s->o.logger, "ready to serve client requests");
    for (size_t i = 0; i < s->served_count; i++) {
        const struct served *door = &s->served[i];
        if (!door->client)
            continue;
        listener_serve(door->listener);
        log_door(s, door, door->secure);
        if (door->also_secure)
            log_door(s, door, true);
    }
    if (s->o.embedded != NULL)
        embedded_calls_open(s->o.embedded);
    if (s->o.ready != NULL)
        s->o.ready(s->o.ctx);
    /* Not at once: whoever ends a member as soon as it is ready may be removing its directory. */
    runtime_timer_set(s->prepare_timer, runtime_now_ms(s->runtime) + PREPARE_EVERY_MS);
}

static void checked(void *ctx, bool differs)
{
    struct server *s = ctx;

    if (s->stopping) /* told to end meanwhile */
        return;
    if (differs)
        node_fatal(s, "checkInitialHashKV failed: found data inconsistency with peers");
    else
        serve_clients(s);
}

static void users_changed(void *const ctx)
{
    rpc_server_users_changed(((const struct server *)ctx)->rpc);
}

static void node_ready(void *ctx)
{
    struct server *s = ctx;

    ignored_flags_warn(s->config, node_cluster(s->node), s->store.booted.member_id, s->o.logger);
    server_check_first(s->check, checked, s);
}

/* --- other members ------------------------------------------------------------------------------------------------------- */

static void send_messages(void *ctx, struct raft_messages *messages)
{
    struct server *s = ctx;
    server_peers_send(s->peers, messages);
}

static void ask_member(void *ctx, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                       uint64_t timeout_ms)
{
    struct server *s = ctx;
    server_peers_ask(s->peers, to, ask_id, kind, body, timeout_ms);
}

static void send_database(void *ctx, uint64_t to, uint64_t ask_id, struct kv_view *view, struct bytes message)
{
    struct server *s = ctx;
    server_peers_send_db(s->peers, to, ask_id, view, message);
}

static uint64_t connected_ms(void *ctx, uint64_t peer)
{
    struct server *s = ctx;
    return server_peers_connected_ms(s->peers, peer);
}

static bool member_knows(void *ctx, uint64_t peer, const char *capability)
{
    struct server *s = ctx;
    return server_peers_knows(s->peers, peer, capability);
}

static void members_changed(void *ctx, const struct cluster_info *c)
{
    struct server *s = ctx;
    server_peers_members(s->peers, c);
}

static uint64_t wall_ms(void *ctx)
{
    (void)ctx;
    return clock_unix_ms();
}

static uint64_t fresh_ms(void *ctx)
{
    (void)ctx;
    return runtime_fresh_ns() / 1000000;
}

/* Who was told to end meanwhile does not begin again. */
static void begin_again(struct server *s)
{
    if (!s->handing_over && !s->stopping)
        s->result = SERVER_RESTART;
}

static void restored_from_snapshot(void *ctx)
{
    struct server *s = ctx;

    begin_again(s);
    s->replaced = s->stopping = true;
    runtime_stop(s->runtime, s->result);
}

/* What is damaged is closed, and set aside with that. */
static void tables_damaged(void *ctx)
{
    struct server *s = ctx;

    s->store.booted.damaged = true;
    begin_again(s);
    stop_politely(s);
}

/* Somebody removed this member from the cluster. It stays a moment, so that the others hear its
 * last acknowledgements. */
static void removed_from_cluster(void *ctx)
{
    struct server *s = ctx;

    if (s->stopping || s->removed)
        return;
    s->removed = true;
    if (s->auto_join != NULL && !s->o.auto_join->has_served) { /* it waits until an operator adds it again */
        s->o.auto_join->removed_id = s->store.booted.member_id;
        s->o.auto_join->removed_from = s->store.booted.cluster_id;
        begin_again(s);
    }
    log_warn(s->o.logger, "server has been removed from the cluster: stopping",
             F_ID("local-member-id", s->store.booted.member_id));
    runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + REMOVED_GRACE_MS);
}

/* --- stopping ------------------------------------------------------------------------------------------------------------ */

static void backup_finished(void *ctx)
{
    struct server *s = ctx;

    runtime_stop(s->runtime, s->result);
}

static void listener_closed(void *ctx)
{
    struct server *s = ctx;

    if (--s->closing == 0)
        server_backup_finish(s->backup, backup_finished, s);
}

static void stop_now(struct server *s)
{
    if (s->stopping)
        return;
    s->stopping = true;
    s->handing_over = false;
    runtime_timer_set(s->stop_timer, UINT64_MAX);
    s->closing = s->served_count + 1; /* and the other loops */
    for (size_t i = 0; i < s->served_count; i++)
        listener_close(s->served[i].listener, STOP_GRACE_MS, listener_closed, s);
    io_loops_close(s->loops, STOP_GRACE_MS, listener_closed, s);
}

/* The next leader stands before this one goes: clients of the others hardly notice. */
static void stop_politely(struct server *s)
{
    if (s->handing_over || s->stopping)
        return;
    s->handing_over = node_hand_over(s->node);
    if (s->handing_over)
        runtime_timer_set(s->stop_timer, runtime_now_ms(s->runtime) + s->config->election_timeout_ms);
    else
        stop_now(s);
}

static void stop_if_handed_over(struct server *s)
{
    struct raft_status status;

    node_raft_status(s->node, &status);
    if (status.role != RAFT_LEADER && status.leader != 0)
        stop_now(s);
}

static void stop_timer_fired(void *ctx)
{
    stop_now(ctx);
}

static void stop_asked(struct runtime_task *t)
{
    struct server *s = LIST_ENTRY(t, struct server, stop);

    server_backup_will_stop(s->backup);
    if (s->node == NULL)
        runtime_stop(s->runtime, s->result);
    else
        stop_politely(s);
}

void server_stop(struct server *s)
{
    runtime_post(s->runtime, &s->stop);
}

/* --- auto-join ------------------------------------------------------------------------------------------------------------- */

static void serve_probes(void *ctx)
{
    struct server *s = ctx;

    for (size_t i = 0; i < s->served_count && !s->serving && !s->stopping; i++)
        if (s->served[i].client || s->node == NULL)
            listener_serve_probes(s->served[i].listener, server_http_probes(s->http));
}

static void auto_join_ended(void *ctx, const char *error)
{
    struct server *s = ctx;

    if (error != NULL) {
        snprintf(s->why, sizeof s->why, "%s", error);
        log_fatal(s->o.logger, "cannot join the cluster", F_STR("error", error));
    }
    s->result = error != NULL ? SERVER_FATAL : SERVER_RESTART;
    s->stopping = true;
    runtime_stop(s->runtime, s->result);
}

static void restart_to_recover(void *ctx)
{
    begin_again(ctx);
    stop_now(ctx);
}

static void serve_recover(struct server *s)
{
    s->recover = (struct server_recover){s->config,    s->runtime,       s->o.logger,        s->node,
                                         s->o.recover, &s->closing_pool, restart_to_recover, s};
    if (s->o.recover != NULL)
        server_peers_attach_recover(s->peers, &s->recover);
}

/* False: the store is not open, and the member is as it was. */
static bool open_recovered(struct server *s, const struct auto_join *state, char *report, size_t size)
{
    const struct recovery recovery = recover_attempt_recovery(s->o.recover);
    bool needs_join;
    const err_t err = server_store_open(s->config, &s->tls, s->o.logger, state, &recovery, &needs_join,
                                        runtime_fresh_ns, report, size, &s->store);

    recover_attempt_end(s->o.recover, err == OK ? NULL : report);
    if (err != OK)
        log_error(s->o.logger, "the recovery failed; starting as a member of the old cluster", F_STR("error", report));
    return err == OK;
}

/* With OK and without s->store.dir, the member has no node and waits for --auto-join. */
static err_t open_store(struct server *s, char *report, size_t size)
{
    const struct server_auto_join_options o = {
        s->config,   s->o.auto_join, s->runtime,      server_peers_transport(s->peers),
        s->o.logger, serve_probes,   auto_join_ended, s};
    const struct auto_join *state = s->config->auto_join ? s->o.auto_join : NULL;
    bool needs_join = false;
    err_t err = s->config->auto_join ? server_auto_join_open(&o, report, size, &s->auto_join) : OK;

    if (err != OK)
        return err;
    server_peers_attach_auto_join(s->peers, s->auto_join);
    server_http_attach_auto_join(s->http, s->auto_join);
    if (state != NULL && state->removed_id != 0)
        return server_auto_join_wait(s->auto_join, ERR_NOT_FOUND, report, size);
    if (recover_attempt_is_pending(s->o.recover) && open_recovered(s, state, report, size))
        return OK;
    err = server_store_open(s->config, &s->tls, s->o.logger, state, NULL, &needs_join, runtime_fresh_ns, report, size,
                            &s->store);
    return needs_join ? server_auto_join_wait(s->auto_join, err, report, size) : err;
}

/* --- life ------------------------------------------------------------------------------------------------------------------ */

static uint64_t token_ttl_ms(const struct config *c)
{
    return (c->auth_token_ttl == 0 ? TOKEN_TTL_S : c->auth_token_ttl) * 1000;
}

static err_t start_node(struct server *s)
{
    const struct config *c = s->config;
    bool revisions = strcmp(c->auto_compaction_mode, "revision") == 0;
    struct node_options o = {
        .member_id = s->store.booted.member_id,
        .cluster_id = s->store.booted.cluster_id,
        .incarnation = data_dir_incarnation(s->store.dir),
        .name = c->name,
        .unique_name = c->auto_join,
        .client_urls = c->advertise_client_urls.items,
        .client_url_count = c->advertise_client_urls.count,
        .unix_ms = clock_unix_ms(),
        .now_ms = runtime_now_ms(s->runtime),
        .request_bytes_max = clamp_size(c->max_request_bytes),
        .watch_fragment_bytes = clamp_size(c->max_request_bytes + 512 * 1024),
        .watch_catch_up_bytes = config_memory(c).catch_up / (size_t)c->io_threads, /* each loop has a hub */
        .inflight_bytes_max = config_memory(c).proposals,
        .quota_bytes = c->quota_backend_bytes < 0 ? INT64_MAX : c->quota_backend_bytes,
        .compact_at_quota = c->auto_compaction_at_quota,
        .lease_bytes_max = config_memory(c).leases,
        .clients = &s->clients,
        .strict_reconfig_check = c->strict_reconfig_check,
        .max_learners = c->max_learners,
        .token_ttl_ms = token_ttl_ms(c),
        .lease_checkpoints = c->gates[GATE_LEASE_CHECKPOINT],
        .downgrade_check_ms = c->downgrade_check_time < 100000000 ? 100 : (uint64_t)c->downgrade_check_time / 1000000,
        .request_timeout_ms = 5000 + 2 * c->election_timeout_ms,
        .watch_progress_ms = (uint64_t)c->watch_progress_notify_interval / 1000000,
        .compaction_batch = clamp_size((uint64_t)c->compaction_batch_limit),
        .compaction_pause_ms = (uint64_t)c->compaction_sleep_interval / 1000000,
        .auto_compact = c->auto_compaction_retention <= 0 ? AUTO_COMPACT_OFF
                        : revisions                       ? AUTO_COMPACT_REVISION
                                                          : AUTO_COMPACT_PERIODIC,
        .auto_compact_ms = (uint64_t)c->auto_compaction_retention / 1000000,
        .auto_compact_revisions = c->auto_compaction_retention,
        .raft = s->store.booted.raft,
        .untrusted = s->store.booted.untrusted,
        .stage = s->store.booted.stage,
        .post = post_work,
        .post_aside = post_aside,
        .send = send_messages,
        .ask = ask_member,
        .send_db = send_database,
        .connected_ms = connected_ms,
        .members = members_changed,
        .knows = member_knows,
        .fresh_ms = fresh_ms,
        .wall_ms = wall_ms,
        .removed = removed_from_cluster,
        .repairing = s->store.booted.repairing,
        .reopened = s->o.reopened,
        .restored = restored_from_snapshot,
        .damaged = tables_damaged,
        .users_changed = users_changed,
        .ready = node_ready,
        .fatal = node_fatal,
        .ctx = s,
        .now_ns = runtime_fresh_ns,
        .logger = s->o.logger,
    };
    err_t err;

    if (getrandom(&o.seed, sizeof o.seed, 0) != sizeof o.seed)
        return ERR_IO;
    err = node_new(&o, s->store.booted.first, &s->node);
    if (err == OK) { /* both were taken */
        s->untrusted = s->store.booted.untrusted;
        s->store.booted.first = NULL;
        s->store.booted.raft.entries = (struct raft_entries){0};
    }
    return err;
}

/* What cannot be is the default, as in etcd. */
static unsigned bcrypt_cost_of(const struct config *c)
{
    bool possible = c->bcrypt_cost >= PASSWORD_COST_MIN && c->bcrypt_cost <= PASSWORD_COST_MAX;

    return possible ? (unsigned)c->bcrypt_cost : PASSWORD_COST;
}

static struct net_memory net_memory_of(struct server *s, const struct config *c)
{
    const struct memory_shares memory = config_memory(c);

    return (struct net_memory){memory.requests, memory.responses, &s->clients};
}

/* An embedding program brings its own publisher, which outlives restarts of the member. */
static void open_publisher(struct server *s)
{
    publisher_init(&s->own_publisher);
    s->publisher = s->o.publisher;
    if (s->publisher == NULL && s->config->io_threads > 1)
        s->publisher = &s->own_publisher;
}

static err_t open_loops(struct server *s, const struct rpc_options *rpc)
{
    const struct io_loops_options o = {
        .count = (size_t)s->config->io_threads - 1,
        .main_loop = s->runtime,
        .grpc = grpc_of(s),
        .http = server_http_client(s->http),
        .rpc = *rpc,
        .jwt = s->jwt == NULL ? NULL : s->config->auth_token + 3,
        .logger = s->o.logger,
        .memory = net_memory_of(s, s->config),
        .publisher = s->publisher,
    };
    err_t err = io_loops_new(&o, &s->loops);

    server_http_attach_loops(s->http, s->loops);
    return err;
}

err_t server_start(const struct server_options *o, char *report, size_t report_size, struct server **out)
{
    struct server *s = mem_zalloc(sizeof *s);
    const struct memory_shares memory = config_memory(o->config);
    struct runtime_options runtime = {.logger = o->logger,
                                      .worker = {stage_batch, stage_brief, works_done, s},
                                      .turn = turn,
                                      .paused = paused,
                                      .turn_ctx = s,
                                      .memory = net_memory_of(s, o->config),
                                      .loops = (size_t)o->config->io_threads};
    struct rpc_options rpc = {.txn_ops_max = clamp_size(o->config->max_txn_ops),
                              .held_answer_bytes_max = memory.held_answer,
                              /* A large write is its apply batch, so it has that share too. */
                              .write_bytes_max = memory.large_write + memory.run,
                              /* The rest is for writes that do not wait, such as those of locks. */
                              .writes_bytes_max = memory.proposals / 8 * 7,
                              .key_bytes_max = memory.key_bytes,
                              .request_bytes_max = clamp_size(o->config->max_request_bytes),
                              .quota_shown = o->config->quota_backend_bytes,
                              .leaderless_ms = 3 * o->config->election_timeout_ms,
                              .unreachable = o->config->listen_peer_urls.count == 0,
                              .bcrypt_cost = bcrypt_cost_of(o->config),
                              .token_ttl_ms = token_ttl_ms(o->config),
                              .simple_tokens = strncmp(o->config->auth_token, "simple", 6) == 0,
                              .certificate_users = o->config->client_cert_auth,
                              .logger = o->logger};
    err_t err = OK;

    report[0] = '\0';
    s->o = *o;
    s->config = o->config;
    s->clients.limit = (int64_t)memory.clients;
    s->stop.run = stop_asked;
    open_publisher(s);
    if (strncmp(s->config->auth_token, "jwt", 3) == 0)
        err = jwt_open(s->config->auth_token + 3, o->logger, report, report_size, &s->jwt);
    if (err == OK)
        err = runtime_new(&runtime, &s->runtime);
    if (err == OK) {
        s->slow = s->config->enable_dashboard ? slow_calls_new() : NULL;
        s->tracing = tracing_open(s->config, o->logger);
        if (s->config->usage_prefix_depth > 0)
            s->usage = usage_new((unsigned)s->config->usage_prefix_depth);
        rpc.usage = s->usage;
        rpc.jwt = s->jwt;
        rpc.runtime = s->runtime;
        s->rpc = rpc_server_new(&rpc);
        s->http = server_http_new(&(struct server_http_options){s->config, s->runtime, o->snapshots, o->publisher,
                                                                grpc_of(s), s->tracing, s->usage, s->slow});
        err = server_tls_open(s->config, report, report_size, &s->tls);
    }
    if (err == OK) {
        struct server_peers_options peers = {
            s->config, &s->tls, s->runtime, o->logger, o->snapshots, removed_from_cluster, s};
        err = server_peers_open(&peers, report, report_size, &s->peers);
    }
    if (err == OK)
        err = server_backup_open(s->config, s->runtime, o->logger, report, report_size, &s->backup);
    if (err == OK)
        err = open_loops(s, &rpc);
    if (err == OK)
        err = open_listeners(s, report, report_size);
    if (err == OK)
        err = open_store(s, report, report_size);
    if (err == OK && s->store.dir == NULL) {
        *out = s;
        return OK;
    }
    if (err == OK) {
        if (o->reopened)
            log_info0(o->logger, "reopened the database");
        else
            config_log(s->config, o->logger, !s->store.booted.fresh);
        err = start_node(s);
    }
    if (err == OK && s->publisher != NULL)
        publisher_attach(s->publisher, &(struct publisher_source){s->node, rpc.leaderless_ms, publish, s});
    if (err == OK)
        err = io_loops_start(s->loops, s->node);
    if (err != OK) {
        if (report[0] == '\0')
            snprintf(report, report_size, "starting the member: %s", err_text(err));
        server_close(s);
        return err;
    }
    rpc_server_attach(s->rpc, s->node);
    server_http_attach(s->http, s->node, s->rpc, &s->store);
    server_http_attach_peers(s->http, server_peers_transport(s->peers));
    s->timer = runtime_timer_new(s->runtime, timer_fired, s);
    s->prepare_timer = runtime_timer_new(s->runtime, prepare_next, s);
    s->stop_timer = runtime_timer_new(s->runtime, stop_timer_fired, s);
    s->note_timer = runtime_timer_new(s->runtime, sample_dashboard, s);
    sample_dashboard(s);
    if (s->usage != NULL)
        s->counting = server_usage_start(
            &(struct server_usage_options){s->usage, s->runtime, s->node, s->store.booted.store, o->logger});
    server_peers_start(s->peers, s->node, s->rpc, &s->store);
    serve_recover(s);
    s->check = server_check_new(
        &(struct server_check_options){s->config, s->runtime, server_peers_transport(s->peers), s->node, o->logger});
    server_backup_start(s->backup, s->node, &s->store, server_peers_transport(s->peers));
    server_peers_attach_backup(s->peers, s->backup);
    server_peers_attach_report(s->peers, server_http_report, s->http);
    server_http_attach_backup(s->http, s->backup);
    if (o->embedded != NULL) {
        struct grpc_options grpc = grpc_of(s);
        embedded_calls_attach(o->embedded, s->runtime, &grpc);
    }
    ignored_flags_warn_of_force(s->config, node_cluster(s->node), s->o.logger);
    server_auto_join_start(s->auto_join, s->node, &s->store);
    serve_metrics(s);
    set_timer(s);
    *out = s;
    return OK;
}

bool server_is_alone(struct server *s)
{
    return node_is_alone(s->node);
}

const char *server_why(struct server *s)
{
    return s->why;
}

bool server_reopens(const struct server *s)
{
    return s->result == SERVER_RESTART && s->node != NULL && !s->removed;
}

int server_run(struct server *s)
{
    int result = runtime_run(s->runtime);

    if (server_reopens(s))
        log_info0(s->o.logger, "closing all connections to reopen the database; the process keeps running");
    if (result == SERVER_RESTART)
        return result;
    log_info(s->o.logger, "closed etcd server", F_STR("name", s->config->name), F_STR("data-dir", s->config->data_dir));
    return result;
}

void server_close(struct server *s)
{
    bool clean;

    if (s == NULL)
        return;
    clean = s->node != NULL && s->result >= 0 && !s->replaced;
    s->ended = true;
    s->closing_pool = true;
    if (s->timer != NULL)
        runtime_timer_free(s->timer);
    if (s->prepare_timer != NULL)
        runtime_timer_free(s->prepare_timer);
    if (s->stop_timer != NULL)
        runtime_timer_free(s->stop_timer);
    if (s->note_timer != NULL)
        runtime_timer_free(s->note_timer);
    if (s->o.embedded != NULL)
        embedded_calls_detach(s->o.embedded);
    server_usage_stop(s->counting);
    io_loops_stop(s->loops);
    if (s->publisher != NULL)
        publisher_detach(s->publisher);
    server_check_stop(s->check);
    server_auto_join_stop(s->auto_join);
    server_peers_close(s->peers);
    server_backup_stop(s->backup);
    runtime_free(s->runtime); /* closes connections, so calls go before what they use */
    io_loops_free(s->loops);
    if (s->node != NULL)
        node_stop(s->node); /* answers who still waits, while there is somebody to tell */
    server_check_free(s->check);
    server_auto_join_free(s->auto_join);
    server_http_free(s->http);
    tracing_close(s->tracing);
    rpc_server_free(s->rpc);
    jwt_free(s->jwt);
    node_free(s->node);
    server_backup_free(s->backup);
    server_store_close(&s->store, clean);
    usage_free(s->usage);
    slow_calls_free(s->slow);
    server_tls_close(&s->tls);
    publisher_deinit(&s->own_publisher);
    mem_free(s);
}
