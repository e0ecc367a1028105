#include "cmd/orlop/gateway/managed_router.h"

#include <stdio.h>

#include "base/list.h"
#include "base/mem.h"
#include "base/min.h"
#include "client/grpc/client.h"
#include "clients.pb-c.h"
#include "cmd/orlop/gateway/dir_cache.h"
#include "cmd/orlop/gateway/selector.h"
#include "proto/pb.h"

#define LOOPBACK "127.0.0.1"
#define SCHEME   "https://"

enum {
    HOLD_MS = 8000, /* k3s gives its first read 10 s */
    PROBE_TIMEOUT_MS = 3000,
    DIRECTORY_MS = 5000,
    URGENT_DIRECTORY_MS = 50, /* while the selected member is in doubt */
    PROBLEM_BYTES = 512,
};

struct member {
    struct managed_router *router;
    char *url;                /* NULL: the slot is free */
    struct client *client;    /* for the probes; NULL: none */
    enum probe_result result; /* of the probe in flight */
    char problem[PROBLEM_BYTES];
};

struct managed_router {
    struct forward_router router;
    const char *dir;
    struct logger *logger;
    struct client_loop *loop;
    struct arena scratch; /* of one step */
    struct dir_cache *cache;
    char *reported_members; /* by the selected member; the directory is current only while its own member runs */
    bool is_list_outdated;
    struct selector selector;
    struct member members[SELECTOR_MEMBERS_MAX]; /* in the selector's order */
    struct log_limit hold_log;
};

static struct managed_router *router_of(struct forward_router *router)
{
    return LIST_ENTRY(router, struct managed_router, router);
}

static size_t index_of(const struct member *m)
{
    return (size_t)(m - m->router->members);
}

static const char *endpoint_of(const struct member *m)
{
    return m->url + strlen(SCHEME);
}

static void disconnect(struct member *m)
{
    struct client *client = m->client;

    m->client = NULL;
    client_close(client);
}

/* --- the member list --- */

static struct member *find_member(struct managed_router *r, const char *endpoint)
{
    for (struct member *m = r->members; m < r->members + SELECTOR_MEMBERS_MAX; m++)
        if (m->url != NULL && strcmp(endpoint_of(m), endpoint) == 0)
            return m;
    return NULL;
}

static void list_member(struct managed_router *r, const char *address)
{
    const char *url = managed_url(&r->scratch, address, MANAGED_CLIENT_PORT);
    struct member *m = find_member(r, url + strlen(SCHEME));

    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX && m == NULL; i++) {
        if (r->members[i].url == NULL) {
            m = &r->members[i];
            *m = (struct member){.router = r, .url = mem_strdup(url)};
        }
    }
    if (m != NULL)
        r->selector.members[index_of(m)].is_listed = true;
}

/* Loopback is preferred, because it outlasts a change of the host's address. */
static const char *own_url(struct arena *a, const struct managed *host)
{
    static const char *const on_loopback[] = {SCHEME "0.0.0.0:", SCHEME "[::]:", SCHEME LOOPBACK ":"};
    const char *urls = managed_expand(a, variables_get(&host->settings, "ETCD_LISTEN_CLIENT_URLS"), host->address);
    const char *first = NULL;

    for (char **url = text_split(a, urls, ", "); *url != NULL; url++) {
        for (size_t i = 0; i < ARRAY_LEN(on_loopback); i++)
            if (text_after(*url, on_loopback[i]) != NULL)
                return text_printf(a, SCHEME LOOPBACK ":%s", text_after(*url, on_loopback[i]));
        if (first == NULL && text_after(*url, SCHEME) != NULL)
            first = *url;
    }
    return first ?: managed_url(a, host->address, MANAGED_CLIENT_PORT);
}

/* The member keeps its slot when it restarts with another listener. */
static void list_own_member(struct managed_router *r, struct forward *f)
{
    struct member *m = &r->members[SELECTOR_OWN];
    const char *url = own_url(&r->scratch, dir_cache_get(r->cache));

    if (m->url != NULL && strcmp(m->url, url) != 0) {
        disconnect(m);
        r->selector.members[SELECTOR_OWN] = (struct selector_member){0};
        (void)forward_cut(f, endpoint_of(m));
        mem_free(m->url);
        m->url = NULL;
    }
    if (m->url == NULL)
        *m = (struct member){.router = r, .url = mem_strdup(url)};
    r->selector.members[SELECTOR_OWN].is_listed = true;
}

static void list_members(struct managed_router *r, struct forward *f)
{
    struct managed host = *dir_cache_get(r->cache);
    const char *all;

    host.arena = host.shared.arena = &r->scratch;
    all = text_printf(&r->scratch, "%s,%s", managed_members_with_self(&host), r->reported_members);
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        r->selector.members[i].is_listed = false;
    list_own_member(r, f);
    for (const struct managed_member *one = managed_members(&r->scratch, all); one->name != NULL; one++)
        if (strcmp(one->name, host.name) != 0 && strcmp(one->address, host.address) != 0)
            list_member(r, one->address);
    r->is_list_outdated = false;
}

static void take_reported_members(struct managed_router *r, const char *members)
{
    if (*members == '\0' || strcmp(members, r->reported_members) == 0)
        return;
    log_info(r->logger, "learned the cluster's members", F_STR("members", members));
    mem_free(r->reported_members);
    r->reported_members = mem_strdup(members);
    r->is_list_outdated = true;
}

/* --- probes --- */

static void on_lost(void *ctx, struct client *client, const char *why)
{
    struct member *m = ctx;

    (void)client;
    snprintf(m->problem, sizeof m->problem, "%s", why);
    selector_lost(&m->router->selector, index_of(m));
}

static void on_response(void *ctx, struct client_call *call, struct bytes message)
{
    struct member *m = ctx;
    struct managed_router *r = m->router;
    const Orloppb__ProbeResponse *response =
        (Orloppb__ProbeResponse *)pb_decode(&orloppb__probe_response__descriptor, &r->scratch, message);

    (void)call;
    if (response == NULL || strcmp(response->managed_id, dir_cache_get(r->cache)->shared.id) != 0) {
        snprintf(m->problem, sizeof m->problem,
                 "it belongs to another cluster, or to this one before or after a restore");
        return;
    }
    snprintf(m->problem, sizeof m->problem, "%s", response->problem);
    m->result = response->is_stopping ? PROBE_STOPPING : *response->problem == '\0' ? PROBE_READY : PROBE_UNREADY;
    if (m->result == PROBE_READY && index_of(m) == r->selector.selected)
        take_reported_members(r, response->members);
}

/* A refusal shows that the member runs. */
static enum probe_result result_of_error(const struct client_status *status)
{
    if (status->foreign || status->code == GRPC_UNAVAILABLE || status->code == GRPC_DEADLINE_EXCEEDED ||
        status->code == GRPC_CANCELLED)
        return PROBE_FAILED;
    return PROBE_UNREADY;
}

static void on_probe_closed(void *ctx, struct client_call *call, const struct client_status *status)
{
    struct member *m = ctx;

    (void)call;
    if (status->code != GRPC_OK) {
        m->result = result_of_error(status);
        snprintf(m->problem, sizeof m->problem, "%.*s", (int)status->text.len, (const char *)status->text.data);
    }
    if (status->code == GRPC_DEADLINE_EXCEEDED)
        client_retire(m->client); /* TCP would take minutes to notice that the host is back */
    selector_probed(&m->router->selector, index_of(m), m->result);
}

static const char *path_of(struct managed_router *r, const char *name)
{
    return text_printf(&r->scratch, "%s/%s", r->dir, name);
}

/* The certificate must name loopback, as the gateway's clients expect. */
static void connect_for_probes(struct managed_router *r, struct member *m)
{
    disconnect(m);
    m->client = client_open(r->loop, &(struct client_options){.url = m->url,
                                                              .ca_file = path_of(r, "client-ca.crt"),
                                                              .cert_file = path_of(r, "admin.crt"),
                                                              .key_file = path_of(r, "admin.key"),
                                                              .server_name = LOOPBACK,
                                                              .lost = on_lost,
                                                              .ctx = m});
}

static void probe(struct managed_router *r, struct member *m, struct forward *f)
{
    const struct client_call_options call = {.path = "/orloppb.Clients/Probe",
                                             .timeout_ms = PROBE_TIMEOUT_MS,
                                             .message = on_response,
                                             .closed = on_probe_closed,
                                             .ctx = m};
    const size_t drain_count = selector_drain_count(&r->selector, index_of(m));
    Orloppb__ProbeRequest request = ORLOPPB__PROBE_REQUEST__INIT;

    if (m->client == NULL || client_is_retired(m->client))
        connect_for_probes(r, m);
    if (drain_count > 0) {
        request.drain_ports = arena_alloc(&r->scratch, drain_count * sizeof *request.drain_ports);
        request.n_drain_ports = forward_next_ports(f, endpoint_of(m), request.drain_ports, drain_count);
    }
    request.delays_stop = r->selector.members[index_of(m)].delays_stop;
    m->result = PROBE_FAILED;
    client_call_send(client_call_start(m->client, &call), pb_encode_arena(&request.base, &r->scratch), true);
}

/* --- the router --- */

static const char *problem_of(const struct managed_router *r, size_t member)
{
    const struct selector_member *state = &r->selector.members[member];

    if (!state->is_listed)
        return "it has left the member list";
    return state->result == PROBE_NONE || state->result == PROBE_READY ? "no response" : r->members[member].problem;
}

static void log_selection(const struct managed_router *r, size_t before, const char *problem)
{
    const char *endpoint = endpoint_of(&r->members[r->selector.selected]);

    if (r->selector.selected == SELECTOR_OWN)
        log_info(r->logger, "sending clients to this host's member again", F_STR("endpoint", endpoint));
    else
        log_warn(r->logger, "sending clients to another member", F_STR("endpoint", endpoint),
                 F_STR("instead-of", endpoint_of(&r->members[before])), F_STR("reason", problem));
}

static void carry_out(struct managed_router *r, struct member *m, struct forward *f)
{
    const struct selector_member *state = &r->selector.members[index_of(m)];
    const size_t cut_count = state->must_cut ? forward_cut(f, endpoint_of(m)) : 0;

    if (cut_count > 0)
        log_warn(r->logger, "closed the connections to a member that does not respond",
                 F_STR("endpoint", endpoint_of(m)), F_UINT("connections", cut_count));
    if (state->must_probe)
        probe(r, m, f);
    if (state->is_asked || state->result != PROBE_NONE)
        return;
    disconnect(m);
    if (!state->is_listed && index_of(m) != r->selector.selected && index_of(m) != SELECTOR_OWN) {
        mem_free(m->url);
        m->url = NULL;
    }
}

static void count_connections(struct managed_router *r, size_t member, const struct forward *f)
{
    const struct member *m = &r->members[member];
    struct selector_member *state = &r->selector.members[member];
    const struct forward_counts counts = m->url == NULL ? (struct forward_counts){0} : forward_count(f, endpoint_of(m));

    state->has_connections = counts.connections > 0;
    state->has_undrained = counts.unlisted > 0;
    state->handshakes = counts.handshakes;
}

static uint64_t step(struct forward_router *router, struct forward *f)
{
    struct managed_router *r = router_of(router);
    const size_t before = r->selector.selected;
    const char *problem;
    uint64_t timeout_ms;

    client_loop_step(r->loop, 0);
    if (dir_cache_step(r->cache, client_now_ms(), r->selector.doubted_ms != 0 ? URGENT_DIRECTORY_MS : DIRECTORY_MS) ||
        r->is_list_outdated)
        list_members(r, f);
    for (size_t i = 0; i < SELECTOR_MEMBERS_MAX; i++)
        count_connections(r, i, f);
    problem = problem_of(r, before);
    timeout_ms = selector_step(&r->selector, client_now_ms());
    if (r->selector.selected != before)
        log_selection(r, before, problem);
    for (struct member *m = r->members; m < r->members + SELECTOR_MEMBERS_MAX; m++)
        if (m->url != NULL)
            carry_out(r, m, f);
    client_loop_flush(r->loop);
    arena_reset(&r->scratch);
    return min_u64(timeout_ms, (uint32_t)client_loop_timeout_ms(r->loop));
}

/* A fault may affect only the probes, such as a corrupt admin.crt. So the last resort is what the client would do without
 * a gateway. */
static struct forward_choice choose(struct forward_router *router, size_t failures, uint64_t waited_ms)
{
    struct managed_router *r = router_of(router);

    if (waited_ms >= HOLD_MS && failures > 0)
        return (struct forward_choice){0};
    if (!selector_holds(&r->selector))
        return (struct forward_choice){.endpoint = endpoint_of(&r->members[r->selector.selected])};
    if (waited_ms < HOLD_MS)
        return (struct forward_choice){.holds = true};
    log_warn_limited(r->logger, &r->hold_log, client_now_ms(), "no member is ready; run `orlopctl doctor`",
                     F_STR("own-member", problem_of(r, SELECTOR_OWN)));
    return (struct forward_choice){.endpoint = endpoint_of(&r->members[SELECTOR_OWN])};
}

static void dialled(struct forward_router *router, const char *endpoint, const char *error)
{
    struct member *m = find_member(router_of(router), endpoint);

    if (m != NULL && error != NULL)
        on_lost(m, NULL, error);
}

static void free_router(struct forward_router *router)
{
    struct managed_router *r = router_of(router);

    for (struct member *m = r->members; m < r->members + SELECTOR_MEMBERS_MAX; m++) {
        disconnect(m);
        mem_free(m->url);
    }
    client_loop_free(r->loop);
    dir_cache_close(r->cache);
    mem_free(r->reported_members);
    arena_deinit(&r->scratch);
    mem_free(r);
}

err_t managed_router_open(const char *dir, struct logger *logger, char *report, size_t report_size,
                          struct forward_router **out)
{
    struct managed_router *r = mem_zalloc(sizeof *r);
    err_t err = ERR_CONFIG;

    r->dir = dir;
    r->logger = logger;
    r->reported_members = mem_strdup("");
    r->is_list_outdated = true;
    r->loop = client_loop_new();
    if (!client_loop_open(r->loop))
        snprintf(report, report_size, "--managed-dir: too many open files");
    else
        err = dir_cache_open(dir, logger, report, report_size, &r->cache);
    r->router = (struct forward_router){
        .choose = choose, .dialled = dialled, .step = step, .free = free_router, .fd = client_loop_fd(r->loop)};
    if (err != OK) {
        free_router(&r->router);
        return err;
    }
    *out = &r->router;
    return OK;
}
