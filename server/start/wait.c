/* A member with --auto-join and no usable data runs a joiner on a loop of its own, which also responds to probes. */
#include "server/start/start_private.h"

#include <stdio.h>

#include "admin/recovery/survivor.h"
#include "base/url.h"
#include "server/drivers/health/path_check.h"
#include "server/drivers/managed/server_managed.h"
#include "server/drivers/peers/server_peers.h"
#include "server/pages/endpoints.h"
#include "server/start/auto_restore.h"

enum { REDIAL_EXTRA_MS = 2000, PATH_CHECK_MS = 2000 };

struct waiter {
    struct start *m;
    struct join_link link;
    struct runtime_timer *timer;
    struct metrics *metrics;
    struct endpoints *endpoints;
    enum join_state state;
    struct buf claim;                   /* how far its damaged files reach, or else its local backup */
    struct server_managed *managed;     /* may be NULL */
    struct auto_restore *restore;       /* may be NULL */
    char why_not_empty[DIR_REPORT_MAX]; /* "": the directory allows a cluster without data */
    struct path_check paths;
    uint64_t path_check_ms; /* when the next one is due */
    bool is_displaced;
};

static uint64_t now_ms(const struct waiter *w)
{
    return runtime_now_ms(w->link.runtime);
}

static void answered(struct join_link *l, uint64_t ask_id, int http_status, struct bytes body)
{
    const struct waiter *w = LIST_ENTRY(l, struct waiter, link);

    joiner_answered(w->m->joiner, now_ms(w), ask_id, http_status, body);
}

static void handle_peer(void *ctx, struct peer_request *r)
{
    const struct waiter *w = ctx;
    struct buf body = {0};

    if (bytes_eq(r->path, BYTES_LIT(JOIN_PATH))) {
        joiner_respond(w->m->joiner, &body);
        join_link_reply(r, bytes_eq(r->method, BYTES_LIT("POST")), &body);
        return;
    }
    if (server_managed_handle(w->managed, r))
        return;
    if (r->from != 0)
        joiner_dialled(w->m->joiner, now_ms(w), r->peer_urls);
    buf_append_str(&body, w->state == JOIN_STATE_CORRUPT ? RECOVER_CORRUPT "\n" : RECOVER_EMPTY "\n");
    if (bytes_eq(r->path, BYTES_LIT(RECOVER_PATH)))
        buf_append_bytes(&body, buf_bytes(&w->claim));
    peer_request_reply(r, 503, "text/plain; charset=utf-8", "", buf_bytes(&body));
    buf_deinit(&body);
}

static const char *waits_for(void *ctx)
{
    return joiner_status(((const struct waiter *)ctx)->m->joiner);
}

/* The data of a new cluster: a restored backup, or none if none is known to exist. */
static void propose(struct waiter *w)
{
    const struct auto_restore_offer *offer = auto_restore_poll(w->restore, now_ms(w));
    const char *why_not = offer->state == OFFER_READY ? NULL : offer->text;

    if (why_not == NULL && offer->cluster_id == 0 && w->why_not_empty[0] != '\0')
        why_not = w->why_not_empty;
    joiner_propose(w->m->joiner, bytes_str(why_not == NULL ? offer->text : ""), offer->cluster_id, why_not);
}

/* An embedded member does not wait for an operator after its removal, because its program must learn of that. */
static bool gives_up(const struct start *m)
{
    return m->o.host.embedded != NULL && joiner_is_shut_out(m->joiner);
}

/* A member whose disk was mounted late has its data after all, and must not join as a new one. */
static void found_other_store(void *ctx, const char *report)
{
    struct waiter *w = ctx;

    snprintf(w->m->why, sizeof w->m->why, "%s", report);
    w->is_displaced = true;
}

static void tick(void *ctx)
{
    struct waiter *w = ctx;
    struct joiner *j = w->m->joiner;

    if (w->m->stop || w->is_displaced || joiner_outcome(j)->kind != JOINER_WAITING || gives_up(w->m)) {
        runtime_stop(w->link.runtime, 0);
        return;
    }
    if (now_ms(w) >= w->path_check_ms) {
        w->path_check_ms = now_ms(w) + PATH_CHECK_MS;
        path_check_start(&w->paths);
    }
    if (w->state == JOIN_STATE_EMPTY && !joiner_sees_cluster(j))
        propose(w);
    joiner_remember(j, data_dir_disk(w->m->dir));
    for (size_t i = 0; server_managed_url(w->managed, i) != NULL; i++)
        joiner_add_url(j, server_managed_url(w->managed, i));
    if (server_managed_may_join(w->managed))
        joiner_timeout(j, now_ms(w));
    join_link_report(&w->link, joiner_status(j));
    runtime_timer_set(w->timer, now_ms(w) + START_TICK_MS);
    runtime_wake(w->link.runtime);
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

static void new_joiner(struct waiter *w, struct join_identity self)
{
    struct start *m = w->m;
    struct joiner_options o = join_link_options(&w->link, self);
    char why[JOIN_TEXT_MAX];

    o.initial = member_initial_cluster(&m->memory, m->config);
    o.why_not_form = join_link_why_not_form(m->config, why, sizeof why);
    o.needs_proposal = w->state == JOIN_STATE_EMPTY;
    o.redial_ms = redial_ms(m->config);
    joiner_free(m->joiner);
    m->joiner = joiner_new(&o);
    joiner_recall(m->joiner, data_dir_disk(m->dir));
}

err_t start_serve_probes(struct start *m, struct runtime *r, struct endpoints *e, char *report, size_t size)
{
    err_t err = OK;

    for (size_t i = m->ports.peer_count; err == OK && i < m->ports.count; i++) {
        const struct listener_options o =
            server_port_options(&m->ports.ports[i], &m->ports.sockets[i], m->config, &m->tls);
        struct listener *l;

        err = listener_open(r, &o, report, size, &l);
        if (err == OK)
            listener_serve_probes(l, endpoints_probes(e));
    }
    return err;
}

static err_t listen_on_ports(struct waiter *w)
{
    struct start *m = w->m;
    struct peers_options peers = server_peers_transport_options(&(struct server_peers_options){
        .config = m->config, .tls = &m->tls, .ports = &m->ports, .runtime = w->link.runtime, .logger = m->logger});
    err_t err;

    peers.on.handle = handle_peer;
    peers.ctx = w;
    err = peers_open(&peers, m->why, sizeof m->why, &w->link.peers);
    if (err != OK)
        return err;
    peers_serve_unnamed(w->link.peers);
    return start_serve_probes(m, w->link.runtime, w->endpoints, m->why, sizeof m->why);
}

static err_t run_loop(struct waiter *w)
{
    err_t err = runtime_new(&(struct runtime_options){.logger = w->m->logger}, &w->link.runtime);

    if (err != OK)
        return err;
    w->paths = (struct path_check){w->link.runtime, w->m->dir, w->m->logger, found_other_store, .ctx = w};
    w->metrics = metrics_new();
    w->endpoints =
        endpoints_new(&(struct endpoint_options){.facts = {.waits_for = waits_for, .ctx = w}, .metrics = w->metrics});
    w->timer = runtime_timer_new(w->link.runtime, tick, w);
    runtime_timer_set(w->timer, now_ms(w));
    err = listen_on_ports(w);
    if (err == OK) {
        w->managed = server_managed_new(&(struct server_managed_options){w->m->o.host.managed, w->m->config, &w->m->tls,
                                                                         w->link.runtime, w->link.peers, w->m->logger,
                                                                         .node = NULL});
        runtime_run(w->link.runtime);
    }
    server_managed_stop(w->managed);
    w->link.answered = NULL;
    runtime_timer_free(w->timer);
    peers_close(w->link.peers);
    runtime_drain(w->link.runtime);
    server_managed_free(w->managed);
    runtime_free(w->link.runtime);
    endpoints_free(w->endpoints);
    metrics_free(w->metrics);
    return err;
}

static err_t conclude(struct waiter *w)
{
    struct start *m = w->m;
    const struct join_outcome *outcome = joiner_outcome(m->joiner);

    if (m->stop)
        return ERR_STOPPED;
    if (w->is_displaced)
        return ERR_CONFIG;
    if (outcome->kind == JOINER_REFUSED || outcome->kind == JOINER_WAITING) {
        snprintf(m->why, sizeof m->why, "%s", joiner_status(m->joiner));
        return ERR_CONFIG;
    }
    if (outcome->kind != JOINER_RESET)
        log_info(m->logger,
                 outcome->kind != JOINER_FORM ? "auto-join: joining the cluster"
                 : outcome->proposal.len > 0  ? "auto-join: forming a new cluster from the backup"
                                              : "auto-join: forming a new cluster",
                 F_ID("local-member-id", outcome->member_id), F_ID("cluster-id", outcome->cluster.cluster_id));
    return outcome->proposal.len > 0 ? auto_restore_install(w->restore, m->joiner, m->why) : OK;
}

err_t start_wait(struct start *m, struct join_identity self)
{
    struct waiter w = {
        .m = m,
        .link = {.config = m->config, .process = &m->auto_join, .logger = m->logger, .answered = answered},
        .state = self.state};
    err_t err;

    dir_decide(data_dir_state(m->dir), DIR_FORM, &m->installation, w.why_not_empty);
    if (w.state == JOIN_STATE_EMPTY && m->o.host.managed == NULL) /* a managed member forms no cluster */
        w.restore = auto_restore_new(m->config, m->config->auto_restore ? m->dir : NULL, m->logger);
    start_set_stoppable(m, true);
    if (w.state == JOIN_STATE_CORRUPT)
        start_claim(m, &w.claim);
    else if (m->o.host.managed != NULL)
        start_describe_local_backup(m, &w.claim);
    new_joiner(&w, self);
    m->damage = CONDITION_NONE;
    start_set_busy(m, &(struct condition){.id = CONDITION_NONE});
    err = run_loop(&w);
    start_set_busy(m, &(struct condition){.id = CONDITION_HOST_STARTING});
    if (err == OK)
        err = conclude(&w);
    auto_restore_free(w.restore);
    buf_deinit(&w.claim);
    if (err == OK)
        start_set_stoppable(m, false);
    return err;
}
