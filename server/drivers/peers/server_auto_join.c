#include "server/drivers/peers/server_auto_join.h"

#include "base/mem.h"
#include "base/min.h"
#include "base/period.h"
#include "server/drivers/ignored_flags.h"
#include "server/drivers/managed/server_managed.h"
#include "server/join/join_member.h"

enum { TICK_MS = 50, SETTLED_TICK_MS = 1000, WARN_AGAIN_MS = 600000 };

struct server_auto_join {
    struct server_auto_join_options o;
    struct runtime_timer *timer;
    struct join_gate *gate;
    struct join_member *member;
    bool may_form, settled;
    uint64_t quiet_until_ms, warn_at_ms;
};

static uint64_t now_ms(const struct server_auto_join *a)
{
    return runtime_now_ms(a->o.link.runtime);
}

static void answered(struct join_link *l, uint64_t ask_id, int http_status, struct bytes body)
{
    struct server_auto_join *a = LIST_ENTRY(l, struct server_auto_join, o.link);

    if (!join_gate_answered(a->gate, now_ms(a), ask_id, http_status, body))
        join_member_answered(a->member, now_ms(a), ask_id, http_status, body);
}

bool server_auto_join_handle(struct server_auto_join *a, struct peer_request *r)
{
    struct buf body = {0};
    bool may_be_client;

    if (a == NULL)
        return false;
    may_be_client = shared_ca_refuses(a->o.shared_ca, a->o.node, now_ms(a), r);
    join_link_reply(
        r, bytes_eq(r->method, BYTES_LIT("POST")) && join_gate_asked(a->gate, now_ms(a), r->body, may_be_client, &body),
        &body);
    runtime_wake(a->o.link.runtime);
    return true;
}

static const char *waits_for(const struct server_auto_join *a)
{
    if (join_member_status(a->member) != NULL && !node_has_leader(a->o.node) &&
        ignored_flags_force_names_nobody(a->o.link.config, node_cluster(a->o.node)))
        return "there is no leader, and --force-new-cluster-on names no member; correct the name, and restart";
    return join_member_status(a->member);
}

const char *server_auto_join_status(const struct server_auto_join *a)
{
    if (a == NULL || (node_is_ready(a->o.node) && !node_is_learner(a->o.node)))
        return NULL;
    return waits_for(a);
}

bool server_auto_join_urls_pending(const struct server_auto_join *a)
{
    return join_member_urls_pending(a->member);
}

bool server_auto_join_may_be_copy(const struct server_auto_join *a)
{
    return a != NULL && join_member_may_be_copy(a->member);
}

size_t server_auto_join_split_members(const struct server_auto_join *a)
{
    const struct cluster_info *c = a->may_form ? node_cluster(a->o.node) : NULL;

    for (size_t i = 0; c != NULL && i < c->member_count; i++)
        if (!c->members[i].is_learner && c->members[i].name[0] != '\0' &&
            !config_lists_member(a->o.link.config, c->members[i].name))
            return a->o.link.config->initial_member_count;
    return 0;
}

/* NULL: none. */
static const char *listed_but_removed(const struct server_auto_join *a)
{
    const struct config *c = a->o.link.config;

    for (size_t i = 0; a->may_form && c->auto_restore && i < c->initial_member_count; i++)
        if (cluster_info_bars_name(node_cluster(a->o.node), c->initial_members[i].name))
            return c->initial_members[i].name;
    return NULL;
}

static void warn_of_initial_cluster(struct server_auto_join *a)
{
    const size_t count = server_auto_join_split_members(a);
    const char *removed = listed_but_removed(a);

    if ((count == 0 && removed == NULL) || now_ms(a) < a->warn_at_ms)
        return;
    a->warn_at_ms = now_ms(a) + WARN_AGAIN_MS;
    if (removed != NULL)
        log_warn(
            a->o.link.logger,
            "auto-restore: --initial-cluster lists a removed member; after a total loss, the restore would wait for it",
            F_STR("name", removed), F_STR("advice", "delete it from --initial-cluster on all members"));
    if (count > 0)
        LOG_AT(
            a->o.link.logger, count == 1 ? LOG_ERROR : LOG_WARN,
            "auto-join: --initial-cluster omits voters; if the listed members start empty, they form a second cluster",
            F_STR("initial-cluster", a->o.link.config->initial_cluster),
            F_STR("advice", "list all members, or set --initial-cluster-state=existing, and restart this member"));
}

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

    LOG_AT(a->o.link.logger, change == JOIN_REMOVE ? LOG_WARN : LOG_INFO, messages[change], F_STR("name", name),
           F_ID("member-id", id));
}

static size_t strangers(void *ctx)
{
    const struct server_auto_join *a = ctx;

    return peers_strangers(a->o.link.peers);
}

static void settle(struct server_auto_join *a)
{
    for (size_t i = 0; server_managed_url(a->o.managed, i) != NULL; i++)
        join_member_add_url(a->member, server_managed_url(a->o.managed, i));
    join_member_timeout(a->member, now_ms(a));
    if (join_member_is_duplicate(a->member)) {
        runtime_timer_set(a->timer, UINT64_MAX);
        a->o.found_original(a->o.ctx);
    } else if (waits_for(a) == NULL) {
        a->settled = true;
        a->o.link.process->notify(a->o.link.process->ctx, NULL);
        if (a->o.link.reported[0] != '\0')
            log_info0(a->o.link.logger, "auto-join: the member has joined");
    } else if (now_ms(a) >= a->quiet_until_ms && join_link_report(&a->o.link, waits_for(a))) {
        a->o.waits(a->o.ctx);
    }
}

static void tick(void *ctx)
{
    struct server_auto_join *a = ctx;

    runtime_timer_set(a->timer, period_next_ms(now_ms(a), a->settled ? SETTLED_TICK_MS : TICK_MS));
    if (a->settled)
        warn_of_initial_cluster(a);
    else
        settle(a);
    runtime_wake(a->o.link.runtime);
}

struct server_auto_join *server_auto_join_new(const struct server_auto_join_options *options)
{
    const struct config *c = options->link.config;
    const struct server_store *store = options->store;
    struct node *node = options->node;
    struct server_auto_join *a;
    struct joiner_options o;
    char why[JOIN_TEXT_MAX];

    if (!c->auto_join)
        return NULL;
    a = mem_zalloc(sizeof *a);
    a->o = *options;
    a->o.link.answered = answered;
    a->timer = runtime_timer_new(a->o.link.runtime, tick, a);
    o = join_link_options(&a->o.link, (struct join_identity){.state = JOIN_STATE_RUNNING,
                                                             .incarnation = data_dir_incarnation(store->dir),
                                                             .member_id = store->booted.member_id,
                                                             .cluster_id = store->booted.cluster_id});
    a->may_form = join_link_why_not_form(c, why, sizeof why) == NULL;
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
    a->quiet_until_ms = store->joined != NULL ? 0 : o.now_ms + min_u64(2 * c->election_timeout_ms, 5000);
    if (!config_authenticates_peers(c) && node_auth(node)->enabled)
        log_error(a->o.link.logger,
                  "--auto-join is refused: client authentication is on, and peers are not authenticated",
                  F_STR("needs", "https peer URLs with --peer-client-cert-auth"));
    runtime_timer_set(a->timer, now_ms(a));
    return a;
}

void server_auto_join_stop(struct server_auto_join *a)
{
    if (a != NULL)
        a->o.link.answered = NULL;
}

void server_auto_join_free(struct server_auto_join *a)
{
    if (a == NULL)
        return;
    runtime_timer_free(a->timer);
    join_member_free(a->member);
    join_gate_free(a->gate);
    mem_free(a);
}
