#include "server/drivers/health/rivals.h"

#include <inttypes.h>
#include <stdio.h>

#include "admin/conditions/condition.h"
#include "base/mem.h"
#include "base/min.h"
#include "server/apply/member_json.h"
#include "server/drivers/server_installation.h"

enum {
    TIMEOUT_MS = 5000,
    PAUSE_MS_MIN = 1000, /* it doubles while a peer is absent */
    PAUSE_MS_MAX = 7000,
    RESPONSES_MIN = 3, /* in a row: a member that was just removed responds until it learns of that */
};

struct listed_peer {
    struct rivals *rivals;
    const char *name, *url;
    bool is_asked;
    uint64_t asked_ms, pause_ms;
    uint64_t responses, cluster_id;
};

struct rivals {
    struct rivals_options o;
    struct listed_peer *peers;
    size_t count;
};

static void describe(const struct listed_peer *p, char out[REPORT_REASON_BYTES])
{
    const bool is_same = p->cluster_id == p->rivals->o.cluster_id;

    snprintf(out, REPORT_REASON_BYTES, "%s at %s runs %s %" PRIx64, p->name, p->url,
             is_same ? "a copy, or another cluster with the same ID," : "another cluster,", p->cluster_id);
}

static bool is_other_member(const struct member_info *ours, const char *name, uint64_t incarnation)
{
    return (ours->incarnation != 0 && incarnation != 0 && ours->incarnation != incarnation) ||
           (ours->name[0] != '\0' && name[0] != '\0' && strcmp(ours->name, name) != 0);
}

/* The peer's member list gives one of our member IDs to another name or data directory. */
static bool lists_conflict(const struct cluster_info *cluster, struct bytes json)
{
    struct arena arena = {0};
    Etcdserverpb__Member **members;
    size_t count;
    bool conflict = false;

    if (member_json_list_decode(&arena, json, &members, &count)) {
        const uint64_t *incarnations = member_json_incarnations(&arena, json, count);

        for (size_t i = 0; i < count && !conflict; i++) {
            const struct member_info *ours = cluster_info_member(cluster, members[i]->id);

            conflict = ours != NULL && is_other_member(ours, members[i]->name, incarnations[i]);
        }
    }
    arena_deinit(&arena);
    return conflict;
}

static bool runs_separately(const struct rivals *r, const struct peers_response *response)
{
    const struct cluster_info *cluster;

    if (response->status != 200 || response->cluster_id == 0)
        return false;
    cluster = node_cluster(r->o.node);
    return cluster->member_count == 1 || response->cluster_id != r->o.cluster_id ||
           lists_conflict(cluster, response->body);
}

static void log_rival(const struct listed_peer *p)
{
    const struct installation where = server_installation(p->rivals->o.config, p->rivals->o.is_embedded);
    char text[REPORT_REASON_BYTES];
    struct arena arena = {0};

    describe(p, text);
    log_error(p->rivals->o.logger, "a listed peer runs separately", F_STR("peer", text),
              F_STR("advice", condition_step(&arena, &(struct condition){.id = CONDITION_SEPARATE_CLUSTERS}, &where)));
    arena_deinit(&arena);
}

static void responded(void *ctx, const struct peers_response *response)
{
    struct listed_peer *p = ctx;
    const bool is_rival = runs_separately(p->rivals, response);

    assert(p->is_asked);
    p->is_asked = false;
    p->cluster_id = response->cluster_id;
    p->responses = is_rival ? p->responses + 1 : 0;
    p->pause_ms = is_rival ? 0 : min_u64(max_u64(2 * p->pause_ms, PAUSE_MS_MIN), PAUSE_MS_MAX);
    if (p->responses == RESPONSES_MIN)
        log_rival(p);
}

static void ask(struct listed_peer *p, uint64_t now_ms)
{
    p->is_asked = true;
    p->asked_ms = now_ms;
    peers_request(
        p->rivals->o.peers,
        &(struct peers_request){
            .url = p->url, .method = "GET", .path = "/members", .timeout_ms = TIMEOUT_MS, .done = responded, .ctx = p});
}

static bool is_member(const struct cluster_info *cluster, const struct listed_peer *p)
{
    for (const struct member_info *m = cluster->members; m < cluster->members + cluster->member_count; m++)
        for (size_t i = 0; i < m->peer_url_count; i++)
            if (strcmp(m->name, p->name) == 0 || strcmp(m->peer_urls[i], p->url) == 0)
                return true;
    return false;
}

static bool may_be_rival(const struct node *n, const struct listed_peer *p)
{
    const struct cluster_info *cluster;

    if (!node_is_ready(n)) /* it may not know all the members yet */
        return false;
    cluster = node_cluster(n);
    return cluster->member_count == 1 || (!is_member(cluster, p) && !cluster_info_bars_name(cluster, p->name));
}

void rivals_sample(struct rivals *r, uint64_t now_ms)
{
    for (size_t i = 0; i < r->count; i++) {
        struct listed_peer *p = &r->peers[i];

        if (!may_be_rival(r->o.node, p))
            p->responses = 0;
        else if (!p->is_asked && now_ms >= p->asked_ms + p->pause_ms)
            ask(p, now_ms);
    }
}

void rivals_report(const struct rivals *r, struct report *out)
{
    for (size_t i = 0; i < r->count && out->rival[0] == '\0'; i++)
        if (r->peers[i].responses >= RESPONSES_MIN)
            describe(&r->peers[i], out->rival);
}

static bool has_url(const struct config_list *urls, const char *url)
{
    for (size_t i = 0; i < urls->count; i++)
        if (strcmp(urls->items[i], url) == 0)
            return true;
    return false;
}

/* A member that was renamed may still be listed under its old name. */
static void add_peer(struct rivals *r, const struct config_peer *listed)
{
    const struct config *c = r->o.config;

    for (size_t i = 0; i < listed->urls.count; i++) {
        const char *url = listed->urls.items[i];

        if (has_url(&c->initial_advertise_peer_urls, url) || has_url(&c->listen_peer_urls, url))
            continue;
        r->peers = mem_realloc_array(r->peers, r->count + 1, sizeof *r->peers);
        r->peers[r->count++] = (struct listed_peer){.rivals = r, .name = listed->name, .url = url};
    }
}

struct rivals *rivals_new(const struct rivals_options *o)
{
    const struct config *c = o->config;
    struct rivals *r = mem_zalloc(sizeof *r);

    r->o = *o;
    for (size_t i = 0; i < c->initial_member_count && config_given(c, "initial-cluster"); i++)
        if (strcmp(c->initial_members[i].name, c->name) != 0)
            add_peer(r, &c->initial_members[i]);
    return r;
}

void rivals_free(struct rivals *r)
{
    if (r == NULL)
        return;
    mem_free(r->peers);
    mem_free(r);
}
