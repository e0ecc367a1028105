#include "server/drivers/managed/server_managed.h"

#include "base/json/write.h"
#include "base/mem.h"
#include "base/os/clock.h"
#include "base/os/file_stamp.h"
#include "base/os/host_address.h"
#include "base/period.h"
#include "server/drivers/peers/server_peers.h"
#include "server/managed/keeper.h"
#include "server/net/http/route_table.h"
#include "server/node/health/node_readiness.h"
#include "server/node/node_clocks.h"
#include "storage/kv/kv_origin.h"

enum { RETRY_MS = 5000, ADDRESS_EVERY_MS = 5000, REQUEST_MS = 4000, CALLS_MAX = 64 };

/* The pool's while it runs. */
struct upkeep {
    struct arena arena;
    struct managed now; /* without entries: the files are current */
    uint64_t generation;
    int64_t due_s;
    const char *problem, *address;
};

struct role_request {
    struct node_request request;
    struct server_managed *m;
    bool is_pending;
};

struct server_managed {
    struct server_managed_options o;
    struct keeper *keeper;
    struct peers *guest; /* dials without verifying; NULL until it is needed */
    struct runtime_timer *timer;
    atomic_bool stopped;
    bool is_ending, will_stop;
    uint64_t restored_cluster_id, applied_generation;
    struct file_stamp stamps[2]; /* of the state, and of the directory, which shows a deleted file */

    struct upkeep upkeep;
    bool upkeep_runs;
    uint64_t tried_generation, refresh_ms, address_ms;
    int64_t due_s;

    struct role_request roles[ROLE_CHANGES_MAX]; /* of certificates */
    size_t pending_roles;

    struct list waiting; /* calls, for the upkeep of their generation */
    size_t call_count;
    struct log_limit refusal_log, error_log;
};

/* A peer's request, an own one, or a check of the configuration. */
struct call {
    struct list link;
    struct server_managed *m;
    struct arena arena;
    struct peer_request *request;
    struct managed_message message;
    uint64_t generation;
    const char *url, *problem;
    struct managed_inspection inspection;
};

static void step(struct server_managed *m);

static uint64_t now_ms(const struct server_managed *m)
{
    return runtime_now_ms(m->o.runtime);
}

static struct managed started(const struct server_managed *m, struct arena *a)
{
    struct managed copy = m->o.host->started;

    copy.arena = copy.settings.arena = copy.shared.arena = a;
    return copy;
}

static struct keeper_facts facts(const struct server_managed *m)
{
    const struct node *n = m->o.node;
    struct keeper_facts f = {.now_ms = now_ms(m), .restored_cluster_id = m->restored_cluster_id};
    struct raft_status raft;

    if (n == NULL)
        return f;
    node_raft_status(n, &raft);
    f.cluster = node_cluster(n);
    f.auth = node_auth(n);
    f.cluster_id = node_header(n).cluster_id;
    f.member_id = node_header(n).member_id;
    f.term = raft.term;
    f.leaderless_ms = node_leaderless_ms(n);
    f.agreed_unix_ms = node_agreed_unix_ms(m->o.node);
    f.changes_roles = m->pending_roles > 0;
    f.cannot_store = node_cannot_store(n);
    f.has_one_copy = raft.witness.one_copy;
    f.serves = !m->is_ending && !m->will_stop && node_is_ready(n) && node_has_leader(n) && !node_is_learner(n) &&
               cluster_info_member(f.cluster, f.member_id) != NULL;
    f.leads =
        f.serves && raft.role == RAFT_LEADER && node_term(n) == raft.term &&
        (node_is_alone(n) || raft.witness.claimed || raft.confirmed_ms + m->o.config->election_timeout_ms > f.now_ms);
    return f;
}

static struct call *call_new(struct server_managed *m, struct peer_request *request)
{
    struct call *c = mem_zalloc(sizeof *c);

    *c = (struct call){.m = m, .request = request};
    m->call_count += request != NULL;
    return c;
}

static void call_free(struct call *c)
{
    c->m->call_count -= c->request != NULL;
    arena_deinit(&c->arena);
    mem_free(c);
}

/* --- ending --- */

static void restart(struct server_managed *m, const char *message)
{
    log_info0(m->o.logger, message);
    m->is_ending = true;
    m->o.host->restart(m->o.host, false);
}

static void retire(struct server_managed *m, const char *problem)
{
    if (problem != NULL)
        log_fatal(m->o.logger, "cannot record that this member has retired", F_STR("error", problem));
    m->is_ending = true;
    if (m->o.node != NULL)
        m->o.retire(m->o.ctx, problem == NULL);
    m->o.host->restart(m->o.host, problem != NULL);
}

/* --- the directory --- */

/* orlopctl writes there too. The upkeep reports a file that cannot be read. */
static void reload(struct server_managed *m)
{
    struct arena a = {0};
    struct managed now = started(m, &a);
    const struct file_stamp stamps[] = {file_stamp(managed_path(&now, "cluster")), file_stamp(now.dir)};

    if (!m->is_ending && !file_stamps_eq(stamps, m->stamps, ARRAY_LEN(stamps))) {
        memcpy(m->stamps, stamps, sizeof stamps);
        if (m->refresh_ms == UINT64_MAX)
            m->refresh_ms = 0;
        (void)managed_read_state(&a, managed_path(&now, "cluster"), &now.shared);
        if (managed_has_next_data(&now))
            retire(m, NULL);
        keeper_merge(m->keeper, &now.shared);
    }
    arena_deinit(&a);
}

/* A member that had to leave its configured address returns to it. */
static const char *next_address(const struct managed *now)
{
    const char *configured = variables_get(&now->settings, "ORLOP_ADDRESS");

    if (strcmp(configured, now->address) != 0 && host_address_interface(now->arena, configured) != NULL)
        return configured;
    return host_address_follow(now->arena, now->address, now->interface);
}

static void upkeep_work(void *ctx)
{
    struct server_managed *m = ctx;
    struct upkeep *u = &m->upkeep;
    const struct config_list *listeners = &m->o.config->listen_client_urls;

    u->address = next_address(&u->now);
    if (u->now.shared.entries != NULL)
        u->problem = managed_store_state(u->now.dir, &u->now.shared)
                         ?: managed_files_refresh(&u->now, clock_unix_s(), &u->due_s)
 ?: managed_store_listeners(&u->now, listeners->items, listeners->count);
}

static void take_upkeep(struct server_managed *m, const struct upkeep *u)
{
    keeper_stored(m->keeper, u->generation, u->problem);
    m->tried_generation = u->generation;
    if (u->problem != NULL) {
        m->refresh_ms = now_ms(m) + RETRY_MS;
        if (log_limit_take(&m->error_log, now_ms(m)))
            log_error(m->o.logger, "cannot store the cluster's settings, or renew the certificates",
                      F_STR("error", u->problem));
    } else if (u->due_s > m->due_s) {
        log_info(m->o.logger, "renewed the certificates", F_STR("directory", u->now.dir));
    }
    m->due_s = u->problem == NULL ? u->due_s : INT64_MAX;
}

static void upkeep_done(void *ctx)
{
    struct server_managed *m = ctx;
    struct upkeep *u = &m->upkeep;

    m->upkeep_runs = false;
    if (!m->stopped && !m->is_ending && u->now.shared.entries != NULL)
        take_upkeep(m, u);
    if (!m->stopped && !m->is_ending && strcmp(u->address, u->now.address) != 0)
        restart(m, "restarting at the host's new address");
    arena_deinit(&u->arena);
    step(m);
}

static void start_upkeep(struct server_managed *m)
{
    struct upkeep *u = &m->upkeep;
    const struct shared_state state = keeper_state(m->keeper, NULL);

    if (m->upkeep_runs || m->is_ending)
        return;
    *u = (struct upkeep){.now = started(m, &u->arena), .generation = keeper_generation(m->keeper)};
    u->now.shared = shared_new(&u->arena);
    if (u->generation != m->tried_generation || now_ms(m) >= m->refresh_ms || clock_unix_s() >= m->due_s) {
        u->now.shared = shared_copy(&u->arena, &state);
        m->refresh_ms = UINT64_MAX;
    } else if (now_ms(m) < m->address_ms && facts(m).serves) {
        return; /* a member that has lost its address soon loses its leader too */
    }
    m->address_ms = period_next_ms(now_ms(m), ADDRESS_EVERY_MS);
    m->upkeep_runs = true;
    runtime_offload(m->o.runtime, upkeep_work, upkeep_done, m);
}

static void check_work(void *ctx)
{
    struct call *c = ctx;

    c->problem = c->m->o.host->inspect(c->m->o.host, &c->arena).start_problem;
}

static void check_done(void *ctx)
{
    struct call *c = ctx;
    struct server_managed *m = c->m;

    if (!m->stopped) {
        keeper_checked(m->keeper, now_ms(m), c->problem);
        if (c->problem != NULL && log_limit_take(&m->error_log, now_ms(m)))
            log_error(m->o.logger, "not restarting, because the member would not start again",
                      F_STR("error", c->problem));
    }
    call_free(c);
    step(m);
}

/* --- requests of others --- */

static void reply_text(struct call *c, int status, const char *text)
{
    peer_request_reply(c->request, status, status == 200 ? "application/json" : "text/plain; charset=utf-8", "",
                       bytes_str(text));
    call_free(c);
}

static void reply(struct call *c, enum managed_verdict verdict)
{
    const struct server_managed *m = c->m;
    const struct keeper_facts f = facts(m);
    struct managed_message response = keeper_response(m->keeper, &f, &c->message, verdict);

    response.restore_problem = c->inspection.start_problem ?: c->inspection.data_problem;
    response.kept = c->inspection.kept;
    response.is_current &= m->applied_generation >= c->generation;
    reply_text(c, 200, managed_message_encode(&c->arena, &response));
}

/* A reply can start the next request of its connection, so the list is read again after each. */
static void reply_to_waiting(struct server_managed *m)
{
    while (!list_empty(&m->waiting)) {
        struct call *c = LIST_ENTRY(m->waiting.next, struct call, link);

        if (c->generation > m->tried_generation && !m->is_ending)
            return;
        list_remove(&c->link);
        if (m->is_ending)
            reply_text(c, 503, "the member is stopping");
        else
            reply(c, MANAGED_MERGED);
    }
}

static void test_work(void *ctx)
{
    struct call *c = ctx;

    c->inspection = c->m->o.host->inspect(c->m->o.host, &c->arena);
    c->problem = managed_test_targets(&c->message.state, c->m->o.host->started.settings, &c->m->stopped);
}

static void test_done(void *ctx)
{
    struct call *c = ctx;

    if (c->m->stopped)
        reply_text(c, 503, "the member is stopping");
    else if (c->problem != NULL)
        reply_text(c, 409, c->problem);
    else
        reply(c, MANAGED_MERGED);
}

static void merge_or_test(struct call *c, bool tests)
{
    struct server_managed *m = c->m;
    const char *why = managed_message_decode(&c->arena, c->request->body, &c->message);
    const struct keeper_facts f = facts(m);
    enum managed_verdict verdict;

    if (why != NULL) {
        reply_text(c, 409, why);
        return;
    }
    verdict = tests ? keeper_judge(m->keeper, &c->message) : keeper_asked(m->keeper, &f, &c->message);
    c->generation = keeper_generation(m->keeper);
    if (verdict != MANAGED_MERGED)
        reply(c, verdict);
    else if (tests)
        runtime_offload(m->o.runtime, test_work, test_done, c);
    else
        list_add_tail(&m->waiting, &c->link);
    step(m);
}

/* A member without a leader may have missed the revocation of the token. */
static void enroll(struct call *c)
{
    struct server_managed *m = c->m;
    const struct shared_state state = keeper_state(m->keeper, &c->arena);
    const struct enrollment e = join_token_judge(&c->arena, &state, c->request->body, clock_unix_s());
    const struct keeper_facts f = facts(m);
    char address[PEER_ADDRESS_BYTES];
    struct buf message = {0};

    peer_request_address(c->request, address);
    if (e.refusal != NULL) {
        log_warn_limited(m->o.logger, &m->refusal_log, now_ms(m), "refused a join token", F_STR("remote-addr", address),
                         F_STR("name", e.name), F_STR("token-id", e.token_id), F_STR("reason", e.refusal));
        reply_text(c, 403, e.refusal);
    } else if (!f.serves && *state.founder != '\0') {
        reply_text(c, 503, "it has no leader; run `orlopctl doctor` there");
    } else {
        log_info(m->o.logger, "accepted a join token, and sent the cluster's keys", F_STR("remote-addr", address),
                 F_STR("name", e.name), F_STR("token-id", e.token_id));
        json_begin_object(&message, NULL);
        json_write_text(&message, "state", shared_encode(&state));
        json_write_bool(&message, "barred", f.cluster != NULL && cluster_info_bars_name(f.cluster, e.name));
        json_end_object(&message);
        reply_text(c, 200, arena_take_text(&c->arena, &message));
    }
}

static void prove_succession(struct call *c)
{
    const struct shared_state state = keeper_state(c->m->keeper, &c->arena);
    const char *url = managed_url(&c->arena, c->m->o.host->started.address, MANAGED_PEER_PORT);

    peer_request_reply(c->request, 200, "text/plain", "", bytes_str(succession_proofs(&state, url)));
    call_free(c);
}

bool server_managed_handle(struct server_managed *m, struct peer_request *r)
{
    const enum route_id id = route_find(ON_PEER, r->method, r->path)->id;
    struct call *c;

    if (m == NULL || m->stopped || !config_authenticates_peers(m->o.config) ||
        (id != ROUTE_ENROLL && id != ROUTE_SUCCESSOR && id != ROUTE_MANAGED_MERGE && id != ROUTE_MANAGED_TEST))
        return false;
    reload(m);
    c = call_new(m, r);
    if (m->is_ending || m->call_count > CALLS_MAX)
        reply_text(c, 503, m->is_ending ? "the member is stopping" : "too many requests wait for the disk");
    else if (id == ROUTE_ENROLL)
        enroll(c);
    else if (id == ROUTE_SUCCESSOR)
        prove_succession(c);
    else
        merge_or_test(c, id == ROUTE_MANAGED_TEST);
    return true;
}

/* --- own requests --- */

static void responded(void *ctx, const struct peers_response *r)
{
    struct call *c = ctx;
    struct server_managed *m = c->m;

    if (!m->stopped)
        keeper_answered(m->keeper, now_ms(m), c->url, r->status, r->body);
    call_free(c);
    step(m);
}

/* If it cannot be opened, the request fails on the ordinary transport. */
static struct peers *guest_transport(struct server_managed *m)
{
    struct peers_options o = server_peers_transport_options(&(struct server_peers_options){
        .config = m->o.config, .tls = m->o.tls, .runtime = m->o.runtime, .logger = m->o.logger});
    struct tls_options tls = m->o.tls->peer;
    char report[256];

    tls.skip_verify = tls.dials_as_guest = true;
    o.tls = &tls;
    return m->guest != NULL || peers_open(&o, report, sizeof report, &m->guest) == OK ? m->guest : m->o.peers;
}

/* The state has every key, so a transport without certificates gets no valid URL. */
static void ask(void *ctx, const char *url, const char *body)
{
    struct server_managed *m = ctx;
    struct call *c = call_new(m, NULL);
    const bool is_secure = config_authenticates_peers(m->o.config) && text_after(url, "https://") != NULL;

    c->url = text_printf(&c->arena, "%s", url);
    peers_request(body == NULL ? guest_transport(m) : m->o.peers,
                  &(struct peers_request){.url = is_secure ? url : "",
                                          .method = "POST",
                                          .path = body == NULL ? MANAGED_SUCCESSOR_PATH : MANAGED_MERGE_PATH,
                                          .body = bytes_str(body ?: ""),
                                          .timeout_ms = REQUEST_MS,
                                          .is_transfer = body != NULL,
                                          .done = responded,
                                          .ctx = c});
}

static bool is_connected(void *ctx, uint64_t member_id)
{
    return node_connected_ms(((const struct server_managed *)ctx)->o.node, member_id) > 0;
}

/* After a success the next changes follow at once, and after a failure at the next tick. */
static void role_changed(struct node_request *request, enum status status, struct bytes reply)
{
    struct role_request *r = LIST_ENTRY(request, struct role_request, request);

    (void)reply;
    r->is_pending = false;
    if (--r->m->pending_roles == 0 && status == STATUS_OK)
        runtime_timer_set(r->m->timer, now_ms(r->m));
}

static void change_roles(void *ctx, const struct role_changes *changes)
{
    struct server_managed *m = ctx;
    struct arena arena = {0};

    assert(m->pending_roles == 0);
    for (size_t i = 0; i < changes->count; i++) {
        const enum request_kind kind = changes->items[i].deletes ? REQUEST_AUTH_ROLE_DELETE : REQUEST_AUTH_ROLE_ADD;
        Internalpb__AuthNames names = INTERNALPB__AUTH_NAMES__INIT;
        struct role_request *r = &m->roles[i];

        names.name = pb_binary(changes->items[i].name);
        *r = (struct role_request){.request = {.by = auth_member, .done = role_changed}, .m = m};
        r->is_pending =
            node_propose_as_leader(m->o.node, &r->request, kind, pb_encode_arena(&names.base, &arena)) == STATUS_OK;
        m->pending_roles += r->is_pending;
    }
    arena_deinit(&arena);
}

/* --- a step --- */

static void apply(struct server_managed *m, const struct managed *now, const struct cluster_info *cluster)
{
    const uint64_t generation = keeper_generation(m->keeper);

    /* A new key is stored before it is used. The first state is from the disk. */
    if (m->applied_generation != generation && (m->tried_generation == generation || m->applied_generation == 0)) {
        const struct shared_state effective = settings_effective(now->arena, &now->shared, now->name);

        if (cluster == NULL || m->o.apply(m->o.ctx, &effective))
            m->applied_generation = generation;
    }
    for (size_t i = 0; cluster != NULL && i < cluster->member_count; i++)
        peers_set_hint(m->o.peers, cluster->members[i].id, server_url(&now->shared, cluster->members[i].name));
    if (keeper_is_vetted(m->keeper) && !m->o.host->is_vetted) {
        m->o.host->is_vetted = true;
        if (cluster != NULL)
            m->o.vetted(m->o.ctx);
    }
}

/* A member that serves has the cluster's settings. A value that is taken for a mistake is not passed on. */
static void adopt_retention(struct server_managed *m, const struct shared_state *state)
{
    const struct config *c = m->o.config;
    const char *retention = settings_retention_to_adopt(state, c->backup_retention_ms);
    struct shared_state change;

    if (retention == NULL || c->backup_retention_is_invalid || c->backup_retention_bare_minutes > 0)
        return;
    change = shared_copy(state->arena, state);
    shared_set(&change, SHARED_BACKUP_RETENTION, retention);
    keeper_merge(m->keeper, &change);
}

/* A retirement is written on the loop, so that the member serves nothing meanwhile. */
static void follow_orders(struct server_managed *m)
{
    const struct keeper_facts f = facts(m);
    const enum keeper_order order = keeper_step(m->keeper, &f);
    struct arena a = {0};
    struct managed now = started(m, &a);

    now.shared = keeper_state(m->keeper, &a);
    if (order == KEEPER_FOLLOW || order == KEEPER_DISMISS)
        retire(m, order == KEEPER_FOLLOW ? managed_store_successor(&now) : managed_dismiss(&now));
    else if (order == KEEPER_RESTART)
        restart(m, "restarting with the cluster's new settings");
    else if (order == KEEPER_CHECK)
        runtime_offload(m->o.runtime, check_work, check_done, call_new(m, NULL));
    else
        apply(m, &now, f.cluster);
    if (order == KEEPER_RUN && f.serves && keeper_is_vetted(m->keeper))
        adopt_retention(m, &now.shared);
    arena_deinit(&a);
}

static void step(struct server_managed *m)
{
    if (m->stopped)
        return;
    reload(m);
    if (!m->is_ending)
        follow_orders(m);
    if (keeper_generation(m->keeper) != m->tried_generation)
        start_upkeep(m);
    reply_to_waiting(m);
    runtime_wake(m->o.runtime);
}

static void tick(void *ctx)
{
    struct server_managed *m = ctx;

    step(m);
    start_upkeep(m);
    runtime_timer_set(m->timer, keeper_deadline_ms(m->keeper, now_ms(m)));
}

/* --- life --- */

bool server_managed_may_join(const struct server_managed *m)
{
    return m == NULL || (keeper_may_join(m->keeper) && !m->is_ending);
}

const char *server_managed_url(const struct server_managed *m, size_t i)
{
    return m == NULL ? NULL : keeper_url(m->keeper, i);
}

struct server_managed *server_managed_new(const struct server_managed_options *o)
{
    struct server_managed *m;
    struct kv_origin origin;

    if (o->host == NULL)
        return NULL;
    m = mem_zalloc(sizeof *m);
    m->o = *o;
    m->due_s = INT64_MAX;
    list_init(&m->waiting);
    if (o->node != NULL && kv_origin_get(node_view(o->node), &origin) == OK && origin.kind == KV_ORIGIN_RESTORED)
        m->restored_cluster_id = origin.cluster;
    m->keeper = keeper_new(&(struct keeper_options){&o->host->started, now_ms(m), o->config->election_timeout_ms,
                                                    o->host->is_vetted, ask, is_connected, change_roles, m});
    m->timer = runtime_timer_new(o->runtime, tick, m);
    runtime_timer_set(m->timer, now_ms(m));
    return m;
}

void server_managed_will_stop(struct server_managed *m)
{
    if (m != NULL)
        m->will_stop = true;
}

void server_managed_stop(struct server_managed *m)
{
    if (m == NULL)
        return;
    m->stopped = m->is_ending = true;
    for (struct role_request *r = m->roles; r < m->roles + ROLE_CHANGES_MAX; r++)
        if (r->is_pending)
            node_forget(m->o.node, &r->request);
    reply_to_waiting(m);
    peers_stop(m->guest);
}

void server_managed_free(struct server_managed *m)
{
    if (m == NULL)
        return;
    peers_close(m->guest);
    runtime_timer_free(m->timer);
    keeper_free(m->keeper);
    mem_free(m);
}
