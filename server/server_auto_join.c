#include "server/server_auto_join.h"

#include <errno.h>
#include <stdio.h>
#include <sys/random.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/url.h"
#include "server/ignored_flags.h"
#include "server/join/join_member.h"
#include "storage/set_aside.h"

enum { TICK_MS = 50, PROPOSE_MS = 2000, REPORT_CHANGE_MS = 500, REPORT_AGAIN_MS = 30000, REPORT_BYTES = 2048 };
enum { SETTLED_TICK_MS = 1000, SPLIT_WARN_AGAIN_MS = 600000, REDIAL_EXTRA_MS = 2000 };

struct server_auto_join {
    struct server_auto_join_options o;
    struct runtime_timer *timer;
    bool stopped;
    /* without a node */
    struct data_dir *dir; /* NULL: too corrupt to be opened */
    struct disk *disk;    /* of the data directory, also then */
    enum join_state state;
    struct joiner *joiner;
    bool concluding;
    struct { /* of the source, written on a pool thread while `busy` */
        bool busy, proposed;
        uint64_t again_ms;
        struct buf proposal;
        uint64_t cluster_id;
        err_t err;
        char report[REPORT_BYTES];
    } work;
    /* with one */
    struct node *node;
    struct join_gate *gate;
    struct join_member *member;
    bool may_form, settled;
    uint64_t split_warn_at_ms;
    /* the status */
    uint64_t quiet_until_ms, reported_ms;
    char reported[REPORT_BYTES];
};

void auto_join_forget(struct auto_join *a)
{
    joiner_free(a->decided);
    a->decided = NULL;
    arena_deinit(&a->memory);
    a->memory = (struct arena){0};
}

static uint64_t now_ms(const struct server_auto_join *a)
{
    return runtime_now_ms(a->o.runtime);
}

static void end(struct server_auto_join *a, const char *error)
{
    runtime_timer_set(a->timer, UINT64_MAX);
    a->o.ended(a->o.ctx, error);
}

/* --- requests --- */

struct asked {
    struct server_auto_join *a;
    uint64_t id;
};

static void answered(void *ctx, const struct peers_response *r)
{
    const struct asked asked = *(struct asked *)ctx;
    struct server_auto_join *a = asked.a;
    const struct bytes body = r->status == 0 ? bytes_str(r->error) : r->body;

    mem_free(ctx);
    if (a->stopped)
        return;
    if (a->gate != NULL && join_gate_answered(a->gate, now_ms(a), asked.id, r->status, body))
        return;
    if (a->member != NULL)
        join_member_answered(a->member, now_ms(a), asked.id, r->status, body);
    else if (a->joiner != NULL)
        joiner_answered(a->joiner, now_ms(a), asked.id, r->status, body);
}

static void ask(void *ctx, const char *url, uint64_t ask_id, struct bytes body, uint64_t timeout_ms)
{
    struct server_auto_join *a = ctx;
    struct asked *asked = mem_alloc(sizeof *asked);

    *asked = (struct asked){a, ask_id};
    peers_request(a->o.peers, &(struct peers_request){.url = url,
                                                      .method = "POST",
                                                      .path = JOIN_PATH,
                                                      .content_type = "application/json",
                                                      .body = body,
                                                      .timeout_ms = (uint32_t)timeout_ms,
                                                      .response_bytes_max = JOIN_MESSAGE_BYTES_MAX,
                                                      .done = answered,
                                                      .ctx = asked});
}

bool server_auto_join_handle(struct server_auto_join *a, struct peer_request *r)
{
    struct buf body = {0};
    bool valid = bytes_eq(r->method, BYTES_LIT("POST"));

    if (a == NULL || a->stopped)
        return false;
    if (!bytes_eq(r->path, BYTES_LIT(JOIN_PATH))) {
        if (a->joiner != NULL && r->from != 0)
            joiner_dialled(a->joiner, now_ms(a), r->peer_urls);
        return false;
    }
    if (valid && a->gate != NULL)
        valid = join_gate_asked(a->gate, now_ms(a), r->body, &body);
    else if (valid)
        joiner_respond(a->joiner, &body);
    if (valid)
        peer_request_reply(r, 200, "application/json", "", buf_bytes(&body));
    else
        peer_request_reply(r, 400, "text/plain; charset=utf-8", "", BYTES_LIT("invalid join request\n"));
    buf_deinit(&body);
    runtime_wake(a->o.runtime);
    return true;
}

/* --- the status --- */

static const char *waits_for(const struct server_auto_join *a)
{
    if (a->member != NULL && join_member_status(a->member) != NULL && !node_has_leader(a->node) &&
        ignored_flags_force_names_nobody(a->o.config, node_cluster(a->node)))
        return "there is no leader, and --force-new-cluster-on names no member; correct the name, and restart";
    if (a->member != NULL)
        return join_member_status(a->member);
    return a->concluding && a->work.busy ? "restoring the new cluster's data" : joiner_status(a->joiner);
}

const char *server_auto_join_status(const struct server_auto_join *a)
{
    if (a == NULL || a->stopped || (a->node != NULL && node_is_ready(a->node) && !node_is_learner(a->node)))
        return NULL;
    return waits_for(a);
}

bool server_auto_join_urls_pending(const struct server_auto_join *a)
{
    return !a->stopped && a->member != NULL && join_member_urls_pending(a->member);
}

size_t server_auto_join_split_members(const struct server_auto_join *a)
{
    const struct cluster_info *c = a->may_form && !a->stopped ? node_cluster(a->node) : NULL;

    for (size_t i = 0; c != NULL && i < c->member_count; i++)
        if (!c->members[i].is_learner && c->members[i].name[0] != '\0' &&
            !config_lists_member(a->o.config, c->members[i].name))
            return a->o.config->initial_member_count;
    return 0;
}

static void warn_of_split(struct server_auto_join *a)
{
    const size_t count = server_auto_join_split_members(a);

    if (count == 0 || now_ms(a) < a->split_warn_at_ms)
        return;
    a->split_warn_at_ms = now_ms(a) + SPLIT_WARN_AGAIN_MS;
    LOG_AT(a->o.logger, count == 1 ? LOG_ERROR : LOG_WARN,
           "auto-join: --initial-cluster omits voters; if the listed members start empty, they form a second cluster",
           F_STR("initial-cluster", a->o.config->initial_cluster),
           F_STR("advice", "list all members, or set --initial-cluster-state=existing, and restart this member"));
}

static void report_status(struct server_auto_join *a)
{
    const char *text = waits_for(a);
    const bool changed = strcmp(text, a->reported) != 0;

    if (now_ms(a) < a->quiet_until_ms || now_ms(a) < a->reported_ms + (changed ? REPORT_CHANGE_MS : REPORT_AGAIN_MS))
        return;
    if (a->reported[0] == '\0')
        a->o.waits(a->o.ctx);
    LOG_AT(a->o.logger, changed ? LOG_INFO : LOG_WARN, "auto-join: waiting", F_STR("reason", text));
    a->o.state->notify(a->o.state->ctx, text);
    snprintf(a->reported, sizeof a->reported, "%s", text);
    a->reported_ms = now_ms(a);
}

/* --- the source of a new cluster's data --- */

static void propose_work(void *ctx)
{
    struct server_auto_join *a = ctx;
    const struct auto_join_source *source = a->o.state->source;

    buf_clear(&a->work.proposal);
    a->work.proposed =
        source->propose(source->ctx, &a->work.proposal, &a->work.cluster_id, a->work.report, sizeof a->work.report);
}

static void propose_done(void *ctx)
{
    struct server_auto_join *a = ctx;

    a->work.busy = false;
    if (a->stopped || a->joiner == NULL)
        return;
    a->work.again_ms = now_ms(a) + PROPOSE_MS;
    joiner_propose(a->joiner, buf_bytes(&a->work.proposal), a->work.cluster_id,
                   a->work.proposed ? NULL : a->work.report);
}

static void restore_work(void *ctx)
{
    struct server_auto_join *a = ctx;
    const struct auto_join_source *source = a->o.state->source;

    a->work.err = source->restore(source->ctx, joiner_outcome(a->joiner)->proposal, a->dir, a->work.report,
                                  sizeof a->work.report);
}

static void restore_done(void *ctx)
{
    struct server_auto_join *a = ctx;

    a->work.busy = false;
    if (!a->stopped)
        end(a, a->work.err == OK ? NULL : a->work.report);
}

static void offload(struct server_auto_join *a, void (*work)(void *ctx), void (*done)(void *ctx))
{
    a->work.busy = true;
    runtime_offload(a->o.runtime, work, done, a);
}

/* --- a member without a node --- */

/* An empty directory gets a new incarnation when its file is gone. */
static err_t reset_directory(struct server_auto_join *a, char *report, size_t size)
{
    const struct config *c = a->o.config;
    char kept[DATA_DIR_PATH_MAX];
    err_t err;

    if (a->state == JOIN_STATE_EMPTY)
        return data_dir_drop_incarnation(a->dir, report);
    data_dir_close(a->dir);
    a->dir = NULL;
    err = set_aside(c->data_dir, c->wal_dir, report, size, kept);
    if (err == OK)
        log_warn(a->o.logger, "auto-join: set the old data aside; delete it when you no longer need it",
                 F_STR("kept", kept));
    a->o.state->removed_id = a->o.state->removed_from = 0;
    return err;
}

static void conclude(struct server_auto_join *a)
{
    const struct join_outcome *outcome = joiner_outcome(a->joiner);
    char report[REPORT_BYTES] = "";
    err_t err;

    a->concluding = true;
    if (outcome->kind == JOINER_REFUSED) {
        end(a, joiner_status(a->joiner));
        return;
    }
    if (outcome->kind == JOINER_RESET) {
        end(a, reset_directory(a, report, sizeof report) == OK ? NULL : report);
        return;
    }
    log_info(a->o.logger,
             outcome->kind == JOINER_FORM ? "auto-join: forming a new cluster" : "auto-join: joining the cluster",
             F_ID("local-member-id", outcome->member_id), F_ID("cluster-id", outcome->cluster.cluster_id));
    err = joiner_record(a->joiner, data_dir_disk(a->dir), SERVER_PEERS_PATH, report, sizeof report);
    if (err == OK && outcome->proposal.len > 0) {
        offload(a, restore_work, restore_done);
        return;
    }
    if (err == OK) {
        a->o.state->decided = a->joiner;
        a->o.state->decided_incarnation = data_dir_incarnation(a->dir);
    }
    end(a, err == OK ? NULL : report);
}

static void tick_joiner(struct server_auto_join *a)
{
    const bool decided = joiner_outcome(a->joiner)->kind != JOINER_WAITING;

    joiner_remember(a->joiner, a->disk);
    joiner_timeout(a->joiner, now_ms(a));
    report_status(a);
    if (a->work.busy || a->concluding)
        return;
    if (decided)
        conclude(a);
    else if (a->o.state->source != NULL && a->state == JOIN_STATE_EMPTY && !joiner_sees_cluster(a->joiner) &&
             now_ms(a) >= a->work.again_ms)
        offload(a, propose_work, propose_done);
}

static struct joiner_options joiner_options_of(struct server_auto_join *a, struct join_identity self)
{
    const struct config *c = a->o.config;

    self.name = c->name;
    self.nonce = a->o.state->nonce;
    return (struct joiner_options){
        .request = {.from = self,
                    .urls = (char **)(uintptr_t)c->initial_advertise_peer_urls.items,
                    .url_count = c->initial_advertise_peer_urls.count,
                    .token = strcmp(c->initial_cluster_token, "etcd-cluster") == 0 ? "" : c->initial_cluster_token,
                    .is_listed = config_lists_member(c, c->name)},
        .election_ms = c->election_timeout_ms,
        .now_ms = runtime_fresh_ns() / 1000000,
        .transport = {ask, a}};
}

/* NULL: it may. */
static const char *why_not_form(const struct config *c, char *text, size_t size)
{
    if (strcmp(c->initial_cluster_state, "new") != 0)
        return "--initial-cluster-state is \"existing\"";
    return config_check_bootstrap(c, text, size) == OK ? NULL : text;
}

static bool is_local(const char *text)
{
    struct bytes host, port;
    struct url url;

    return url_parse(text, &url) &&
           (url.is_unix || (url_split(bytes_str(url.rest), &host, &port) &&
                            (bytes_eq(host, BYTES_LIT("localhost")) || bytes_start_with(host, BYTES_LIT("127.")) ||
                             bytes_start_with(bytes_str(url.rest), BYTES_LIT("[::1]")))));
}

/* After a host has vanished, a member first waits for its read timeout, and then perhaps for a dial that got no
 * response. On the same host, connections fail at once. */
static uint64_t redial_ms(const struct config *c)
{
    for (size_t i = 0; i < c->initial_advertise_peer_urls.count; i++)
        if (!is_local(c->initial_advertise_peer_urls.items[i]))
            return (uint64_t)c->raft_read_timeout / 1000000 + REDIAL_EXTRA_MS;
    return 0;
}

static bool has_met_others(struct data_dir *dir)
{
    struct incarnations *met = NULL;
    char report[256];
    const bool any = incarnations_open(data_dir_disk(dir), SERVER_PEERS_PATH, report, sizeof report, &met) != OK ||
                     incarnations_count(met) > 0;

    incarnations_close(met);
    return any;
}

/* On error the cause of the corruption stays in `report`. */
static err_t check_replaceable(struct server_auto_join *a, char *report, size_t size)
{
    const struct config *c = a->o.config;
    const size_t len = strlen(report);
    char why[DATA_DIR_REPORT_MAX];

    if (a->state == JOIN_STATE_CORRUPT && c->initial_member_count < 2 && (a->dir == NULL || !has_met_others(a->dir)))
        return ERR_CORRUPT;
    if (set_aside_check(c->data_dir, c->wal_dir, why, sizeof why) != OK) {
        snprintf(report + len, size - len, "; %s", why);
        return ERR_CORRUPT;
    }
    log_error(a->o.logger, "auto-join: the data directory cannot be used; it is kept until the cluster replaces it",
              F_STR("error", report));
    return OK;
}

err_t server_auto_join_wait(struct server_auto_join *a, err_t unusable, char *report, size_t report_size)
{
    const struct config *c = a->o.config;
    struct auto_join *state = a->o.state;
    const struct data_dir_options dir = {.data_dir = c->data_dir, .wal_dir = c->wal_dir, .half_is_corrupt = true};
    char why[DATA_DIR_REPORT_MAX];
    struct joiner_options o;
    err_t err = data_dir_open(&dir, why, &a->dir);

    a->state = state->removed_id != 0    ? JOIN_STATE_REMOVED
               : unusable == ERR_CORRUPT ? JOIN_STATE_CORRUPT
                                         : JOIN_STATE_EMPTY;
    if (err == ERR_CORRUPT && a->state == JOIN_STATE_CORRUPT)
        err = OK;
    if (err != OK || a->state == JOIN_STATE_REMOVED)
        snprintf(report, report_size, "%s", err != OK ? why : "this member was removed from the cluster");
    if (err == OK && a->state != JOIN_STATE_EMPTY)
        err = check_replaceable(a, report, report_size);
    if (err != OK)
        return err;
    a->disk = disk_posix_new(c->data_dir);
    if (a->disk == NULL) {
        snprintf(report, report_size, "cannot open the data directory %s: %s", c->data_dir, strerror(errno));
        return ERR_IO;
    }
    auto_join_forget(state);
    o = joiner_options_of(
        a, (struct join_identity){.state = a->state,
                                  .incarnation = a->dir == NULL ? state->nonce : data_dir_incarnation(a->dir),
                                  .member_id = state->removed_id,
                                  .cluster_id = state->removed_from});
    o.initial = member_initial_cluster(&state->memory, c);
    o.why_not_form = why_not_form(c, why, sizeof why);
    o.needs_proposal = state->source != NULL;
    o.redial_ms = redial_ms(c);
    a->joiner = joiner_new(&o);
    joiner_recall(a->joiner, a->disk);
    peers_serve_unnamed(a->o.peers);
    runtime_timer_set(a->timer, now_ms(a));
    return OK;
}

/* --- a member that runs --- */

static void proposed(void *ctx, enum join_change change, uint64_t id, const char *name)
{
    static const char *const messages[] = {
        [JOIN_REMOVE] = "auto-join: removing a member that has lost its data",
        [JOIN_ADD] = "auto-join: adding a learner",
        [JOIN_BIND] = "auto-join: assigning an added member's ID",
        [JOIN_UPDATE] = "auto-join: updating a member's peer URLs",
        [JOIN_PROMOTE] = "auto-join: promoting a learner",
    };
    const struct server_auto_join *a = ctx;

    LOG_AT(a->o.logger, change == JOIN_REMOVE ? LOG_WARN : LOG_INFO, messages[change], F_STR("name", name),
           F_ID("member-id", id));
}

static size_t strangers(void *ctx)
{
    const struct server_auto_join *a = ctx;

    return peers_strangers(a->o.peers);
}

static void tick_member(struct server_auto_join *a)
{
    join_member_timeout(a->member, now_ms(a));
    if (join_member_is_duplicate(a->member)) {
        end(a, join_member_status(a->member));
    } else if (join_member_status(a->member) != NULL) {
        report_status(a);
    } else {
        a->settled = true;
        a->o.state->notify(a->o.state->ctx, NULL);
        if (a->reported[0] != '\0')
            log_info0(a->o.logger, "auto-join: the member has joined");
    }
}

void server_auto_join_start(struct server_auto_join *a, struct node *node, const struct server_store *store)
{
    const struct config *c;
    struct joiner_options o;
    char why[DATA_DIR_REPORT_MAX];

    if (a == NULL)
        return;
    c = a->o.config;
    o = joiner_options_of(a, (struct join_identity){.state = JOIN_STATE_RUNNING,
                                                    .incarnation = data_dir_incarnation(store->dir),
                                                    .member_id = store->booted.member_id,
                                                    .cluster_id = store->booted.cluster_id});
    a->node = node;
    a->may_form = why_not_form(c, why, sizeof why) == NULL;
    a->gate = join_gate_new(&(struct join_gate_options){.node = node,
                                                        .met = store->booted.incarnations,
                                                        .own = o.request,
                                                        .transport = o.transport,
                                                        .forms_alone = a->may_form && c->initial_member_count == 1,
                                                        .peers_authenticated = config_authenticates_peers(c),
                                                        .election_ms = c->election_timeout_ms,
                                                        .max_learners = c->max_learners,
                                                        .proposed = proposed,
                                                        .strangers = strangers,
                                                        .ctx = a});
    a->member =
        join_member_new(&(struct join_member_options){node, a->gate, o, joiner_has_joined(data_dir_disk(store->dir)),
                                                      config_given(c, "initial-advertise-peer-urls")});
    /* During an ordinary restart, clients wait in the listen queue as they do without the flag. */
    a->quiet_until_ms = store->join.found ? 0 : o.now_ms + min_u64(2 * c->election_timeout_ms, 5000);
    if (!config_authenticates_peers(c) && node_auth(node)->enabled)
        log_error(a->o.logger, "--auto-join is refused: client authentication is on, and peers are not authenticated",
                  F_STR("needs", "https peer URLs with --peer-client-cert-auth"));
    runtime_timer_set(a->timer, now_ms(a));
}

/* --- life --- */

static void tick(void *ctx)
{
    struct server_auto_join *a = ctx;

    runtime_timer_set(a->timer, now_ms(a) + (a->settled ? SETTLED_TICK_MS : TICK_MS));
    if (a->settled)
        warn_of_split(a);
    else if (a->member != NULL)
        tick_member(a);
    else
        tick_joiner(a);
    runtime_wake(a->o.runtime);
}

err_t server_auto_join_open(const struct server_auto_join_options *o, char *report, size_t report_size,
                            struct server_auto_join **out)
{
    struct auto_join *state = o->state;
    struct server_auto_join *a;
    err_t err;

    if (state == NULL) {
        snprintf(report, report_size, "--auto-join is not available in an embedded server");
        return ERR_CONFIG;
    }
    if (state->nonce == 0 && getrandom(&state->nonce, sizeof state->nonce, 0) != sizeof state->nonce)
        return ERR_IO;
    err = set_aside_resume(o->config->data_dir, o->config->wal_dir, report, report_size);
    if (err != OK)
        return err;
    a = mem_zalloc(sizeof *a);
    a->o = *o;
    a->timer = runtime_timer_new(o->runtime, tick, a);
    *out = a;
    return OK;
}

void server_auto_join_stop(struct server_auto_join *a)
{
    if (a == NULL)
        return;
    a->stopped = true;
    runtime_timer_free(a->timer);
    join_member_free(a->member);
    join_gate_free(a->gate);
}

void server_auto_join_free(struct server_auto_join *a)
{
    if (a == NULL)
        return;
    if (a->joiner != a->o.state->decided)
        joiner_free(a->joiner);
    if (a->dir != NULL && a->o.state->source != NULL)
        a->o.state->source->abandon(a->o.state->source->ctx, a->dir);
    data_dir_close(a->dir);
    disk_destroy(a->disk);
    buf_deinit(&a->work.proposal);
    mem_free(a);
}
