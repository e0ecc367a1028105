#include "server/drivers/server_managed.h"

#include "admin/managed/managed_dir.h"
#include "base/json/read.h"
#include "base/json/write.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/os/file_stamp.h"
#include "server/net/http/route_table.h"

enum { TICK_MS = 1000, SPREAD_MS = 60000, RETRY_MS = 5000, REQUEST_MS = 4000, JOBS_MAX = 64 };

struct server_managed {
    struct server_managed_options o;
    struct runtime_timer *timer;
    atomic_bool stopped;
    struct arena constants, loaded;
    const char *path, *first_digest; /* in `constants`; the digest is of the settings that the member runs with */
    struct shared_state state;       /* in `loaded` */
    struct file_stamp stamp;
    bool settings_are_current;
    uint64_t spread_ms;
    size_t jobs;
    struct log_limit refusal_log, error_log;
};

/* Blocking work, on a thread of the pool. */
struct job {
    struct server_managed *m;
    struct peer_request *request; /* may be NULL */
    struct arena arena;
    struct shared_state state;
    const char *error;
};

static uint64_t now_ms(const struct server_managed *m)
{
    return runtime_now_ms(m->o.runtime);
}

/* A file that cannot be read leaves an empty state, which accepts no token. The keeper logs the error. */
static void reload(struct server_managed *m)
{
    const struct file_stamp stamp = file_stamp(m->path);

    if (m->state.entries != NULL && file_stamps_eq(&stamp, &m->stamp, 1))
        return;
    m->stamp = stamp;
    m->spread_ms = 0;
    arena_reset(&m->loaded);
    m->state = (struct shared_state){&m->loaded, NULL};
    (void)managed_read_state(&m->loaded, m->path, &m->state);
    if (m->first_digest == NULL)
        m->first_digest = text_printf(&m->constants, "%s", shared_settings_digest(&m->state));
    m->settings_are_current = strcmp(m->first_digest, shared_settings_digest(&m->state)) == 0;
}

static void begin_message(const struct shared_state *state, struct buf *out)
{
    struct arena a = {0};

    json_begin_object(out, NULL);
    json_write_text(out, "state", shared_encode(&(struct shared_state){&a, state->entries}));
    arena_deinit(&a);
}

static void reply_message(struct peer_request *r, struct buf *message)
{
    json_end_object(message);
    peer_request_reply(r, 200, "application/json", "", buf_bytes(message));
    buf_deinit(message);
}

static void reply_error(struct peer_request *r, int status, const char *text)
{
    peer_request_reply(r, status, "text/plain; charset=utf-8", "", bytes_str(text));
}

static bool has_leader(const struct server_managed *m)
{
    return m->o.node != NULL && node_is_ready(m->o.node) && node_has_leader(m->o.node);
}

/* --- jobs --- */

static struct job *job_new(struct server_managed *m, struct peer_request *request)
{
    struct job *j = mem_zalloc(sizeof *j);

    *j = (struct job){.m = m, .request = request, .state.arena = &j->arena};
    m->jobs++;
    return j;
}

static void job_end(void *ctx)
{
    struct job *j = ctx;
    struct server_managed *m = j->m;
    struct buf message = {0};

    if (j->request != NULL && (j->error != NULL || m->stopped)) {
        reply_error(j->request, m->stopped ? 503 : 409, j->error ?: "the member is stopping");
    } else if (j->request != NULL) {
        reload(m);
        begin_message(&m->state, &message);
        json_write_text(&message, "name", m->o.config->name);
        json_write_bool(&message, "current", m->settings_are_current);
        json_write_bool(&message, "serves", has_leader(m) && !node_is_learner(m->o.node));
        reply_message(j->request, &message);
    } else if (j->error != NULL && !m->stopped && log_limit_take(&m->error_log, now_ms(m))) {
        log_error(m->o.logger, "cannot store the cluster's shared settings", F_STR("error", j->error));
    }
    m->jobs--;
    arena_deinit(&j->arena);
    mem_free(j);
}

static void store(void *ctx)
{
    struct job *j = ctx;

    j->error = managed_store_state(j->m->o.config->managed_dir, &j->state);
}

static void test_targets(void *ctx)
{
    struct job *j = ctx;

    j->error = managed_test_targets(&j->state, &j->m->stopped);
}

static void job_start(struct job *j, struct bytes message, void (*work)(void *ctx))
{
    struct json_object *json = json_read(message);

    j->error = j->m->jobs > JOBS_MAX ? "too many requests wait for the disk"
                                     : shared_decode(&j->arena, json_as_text(json_get(json, "state")) ?: "", &j->state);
    json_read_free(json);
    if (j->error != NULL)
        job_end(j);
    else
        runtime_offload(j->m->o.runtime, work, job_end, j);
}

/* --- requests --- */

/* A member without a leader may have missed the revocation of the token. */
static void enroll(struct server_managed *m, struct peer_request *r)
{
    struct arena a = {0};
    const struct enrollment e = join_token_judge(&a, &m->state, r->body, clock_unix_s());
    char address[PEER_ADDRESS_BYTES];
    struct buf message = {0};

    peer_request_address(r, address);
    if (e.refusal != NULL) {
        log_warn_limited(m->o.logger, &m->refusal_log, now_ms(m), "refused a join token", F_STR("remote-addr", address),
                         F_STR("name", e.name), F_STR("token-id", e.token_id), F_STR("reason", e.refusal));
        reply_error(r, 403, e.refusal);
    } else if (!has_leader(m) && *shared_get(&m->state, SHARED_FOUNDER) != '\0') {
        reply_error(r, 503, "it has no leader; run `orlopctl doctor` there");
    } else {
        log_info(m->o.logger, "accepted a join token, and sent the cluster's keys", F_STR("remote-addr", address),
                 F_STR("name", e.name), F_STR("token-id", e.token_id));
        begin_message(&m->state, &message);
        json_write_bool(&message, "barred",
                        m->o.node != NULL && cluster_info_bars_name(node_cluster(m->o.node), e.name));
        reply_message(r, &message);
    }
    arena_deinit(&a);
}

bool server_managed_handle(struct server_managed *m, struct peer_request *r)
{
    const enum route_id id = route_find(ON_PEER, r->method, r->path)->id;

    if (m == NULL || m->stopped || (id != ROUTE_ENROLL && id != ROUTE_MANAGED_MERGE && id != ROUTE_MANAGED_TEST))
        return false;
    reload(m);
    if (id == ROUTE_ENROLL)
        enroll(m, r);
    else
        job_start(job_new(m, r), r->body, id == ROUTE_MANAGED_MERGE ? store : test_targets);
    return true;
}

/* --- spreading --- */

static void responded(void *ctx, const struct peers_response *r)
{
    struct server_managed *m = ctx;

    if (m->stopped)
        return;
    if (r->status == 200)
        job_start(job_new(m, NULL), r->body, store);
    else
        m->spread_ms = min_u64(m->spread_ms, now_ms(m) + RETRY_MS);
}

static void spread(struct server_managed *m, const struct managed_member *members)
{
    struct buf message = {0};

    m->spread_ms = now_ms(m) + SPREAD_MS;
    begin_message(&m->state, &message);
    json_end_object(&message);
    for (; members->name != NULL; members++)
        if (strcmp(members->name, m->o.config->name) != 0)
            peers_request(m->o.peers, &(struct peers_request){.url = members->peer_url,
                                                              .method = "POST",
                                                              .path = MANAGED_MERGE_PATH,
                                                              .body = buf_bytes(&message),
                                                              .timeout_ms = REQUEST_MS,
                                                              .done = responded,
                                                              .ctx = m});
    buf_deinit(&message);
}

static void record_members_if_leading(struct server_managed *m, struct arena *a)
{
    const struct cluster_info *c = node_cluster(m->o.node);
    struct raft_status raft;
    struct buf list = {0};
    const char *members;
    struct job *j;

    node_raft_status(m->o.node, &raft);
    for (const struct member_info *i = c->members; i < c->members + c->member_count; i++)
        if (*i->name != '\0' && i->peer_url_count > 0)
            buf_printf(&list, "%s%s=%s", list.len > 0 ? "," : "", i->name, i->peer_urls[0]);
    members = arena_take_text(a, &list);
    if (raft.role != RAFT_LEADER || strcmp(members, shared_get(&m->state, SHARED_MEMBERS)) == 0)
        return;
    j = job_new(m, NULL);
    shared_merge(&j->state, &m->state);
    shared_set(&j->state, SHARED_MEMBERS, members);
    runtime_offload(m->o.runtime, store, job_end, j);
}

static void tick(void *ctx)
{
    struct server_managed *m = ctx;
    struct arena a = {0};

    reload(m);
    if (has_leader(m) && m->jobs == 0)
        record_members_if_leading(m, &a);
    if (now_ms(m) >= m->spread_ms)
        spread(m, managed_members(&a, shared_get(&m->state, SHARED_MEMBERS)));
    arena_deinit(&a);
    runtime_timer_set(m->timer, now_ms(m) + TICK_MS);
    runtime_wake(m->o.runtime);
}

struct server_managed *server_managed_new(const struct server_managed_options *o)
{
    struct server_managed *m;

    if (*o->config->managed_dir == '\0' || !config_authenticates_peers(o->config))
        return NULL;
    m = mem_zalloc(sizeof *m);
    m->o = *o;
    m->path = text_printf(&m->constants, "%s/cluster", o->config->managed_dir);
    m->timer = runtime_timer_new(o->runtime, tick, m);
    runtime_timer_set(m->timer, now_ms(m));
    return m;
}

void server_managed_stop(struct server_managed *m)
{
    if (m == NULL)
        return;
    m->stopped = true;
    runtime_timer_free(m->timer);
}

void server_managed_free(struct server_managed *m)
{
    if (m == NULL)
        return;
    arena_deinit(&m->constants);
    arena_deinit(&m->loaded);
    mem_free(m);
}
