/* The cluster version: the lowest minor version that any member runs, and so the features that all of them support
 * (docs/etcd/raft-wire.md 10).
 *
 * The leader raises it once every member has reported a higher version. It lowers it when a downgrade was requested, so
 * that etcd members one minor version older may join. A downgrade ends when every member runs that version. Members are
 * polled only while the version could be raised or a downgrade could end. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/json/write.h"
#include "base/version.h"
#include "server/node/node_private.h"

enum { ASK_EVERY_MS = 4000, ASK_TIMEOUT_MS = 2000, MEMBERS_MAX = RAFT_VOTERS_MAX + RAFT_LEARNERS_MAX };

struct member_version {
    uint64_t ask_id; /* 0: no response is pending */
    uint32_t runs;   /* minor_of(); 0: unknown */
};

struct version {
    struct own_request set, end;
    uint64_t ask_ms;                            /* the earliest time for the next poll */
    struct member_version members[MEMBERS_MAX]; /* the others */
    size_t member_count;
    uint32_t own, cluster, target; /* minor_of() this program, the cluster and the downgrade target; cached */
    char seen[16];                 /* the version that was logged last */
    bool cut;                      /* the Raft log was cut for this version */
};

static struct version *version_of(const struct node *n)
{
    return n->parts[PART_VERSION];
}

/* The major and minor version (3.7 of 3.7.1) as a comparable number; 0: not a version. */
static uint32_t minor_of(const char *text)
{
    unsigned major, minor;

    if (!version_parse(text, &major, &minor) || major > 0xffff || minor > 0xffff)
        return 0;
    return major << 16 | minor;
}

static bool leads(const struct node *n)
{
    return n->status.role == RAFT_LEADER && n->life <= LIFE_READY && node_term(n) == n->status.term;
}

/* --- proposals -------------------------------------------------------------------------------- */

static void set(struct node *n, uint32_t minor)
{
    Internalpb__ClusterVersionSetRequest q = INTERNALPB__CLUSTER_VERSION_SET_REQUEST__INIT;
    char text[24];

    if (version_of(n)->set.in_flight)
        return;
    snprintf(text, sizeof text, "%u.%u.0", minor >> 16, minor & 0xffff);
    log_info(n->o.logger, "updating cluster version using v3 API", F_STR("from", n->cluster->cluster_version),
             F_STR("to", text));
    q.ver = text;
    node_propose_own(n, &version_of(n)->set, REQUEST_CLUSTER_VERSION_SET, &q.base);
}

void node_version_again(struct node *n)
{
    Internalpb__ClusterVersionSetRequest q = INTERNALPB__CLUSTER_VERSION_SET_REQUEST__INIT;

    q.ver = n->cluster->cluster_version;
    node_propose_own(n, &version_of(n)->set, REQUEST_CLUSTER_VERSION_SET, &q.base);
}

static void end_downgrade(struct node *n)
{
    Internalpb__DowngradeInfoSetRequest q = INTERNALPB__DOWNGRADE_INFO_SET_REQUEST__INIT;

    if (version_of(n)->end.in_flight)
        return;
    log_info(n->o.logger, "the cluster has been downgraded", F_STR("cluster-version", n->cluster->cluster_version));
    node_propose_own(n, &version_of(n)->end, REQUEST_DOWNGRADE_INFO_SET, &q.base);
}

/* --- the members' versions -------------------------------------------------------------------- */

void node_version_asked(struct node *n, struct node_asked *a, struct bytes body)
{
    const char *cluster = n->cluster->cluster_version;
    struct buf json = {0};

    (void)body;
    json_begin_object(&json, NULL);
    json_write_text(&json, "etcdserver", ETCD_VERSION);
    json_write_text(&json, "etcdcluster", cluster[0] == '\0' ? "not_decided" : cluster);
    json_write_text(&json, "storage", cluster);
    json_end_object(&json);
    a->done(a, 200, buf_bytes(&json));
    buf_deinit(&json);
}

static uint32_t version_in(struct bytes json)
{
    struct json_object *page = json_read(json);
    const char *text = json_as_text(json_get(page, "etcdserver"));
    const uint32_t minor = text == NULL ? 0 : minor_of(text);

    json_read_free(page);
    return minor;
}

/* A new cluster starts with the lowest version among the members that have responded. */
static void decide(struct node *n)
{
    const struct version *v = version_of(n);
    const struct cluster_info *c = n->cluster;
    uint32_t lowest = v->own, highest = v->own;
    bool all = true;

    for (size_t i = 0; i < v->member_count; i++) {
        uint32_t runs = v->members[i].runs;
        all = all && runs != 0;
        lowest = runs != 0 && runs < lowest ? runs : lowest;
        highest = runs > highest ? runs : highest;
    }
    if (c->cluster_version[0] == '\0')
        set(n, lowest);
    else if (!all)
        return;
    else if (!c->downgrade.enabled && lowest > v->cluster)
        set(n, lowest);
    else if (c->downgrade.enabled && highest == v->target)
        end_downgrade(n);
}

static void ask_everybody(struct node *n)
{
    struct version *v = version_of(n);
    uint64_t pause_ms = n->cluster->downgrade.enabled ? n->o.downgrade_check_ms : ASK_EVERY_MS;

    v->ask_ms = n->now_ms + pause_ms;
    v->member_count = 0;
    for (size_t i = 0; i < n->cluster->member_count && v->member_count < MEMBERS_MAX; i++)
        if (n->cluster->members[i].id != n->o.member_id)
            v->members[v->member_count++] = (struct member_version){.ask_id = node_next_ask(n)};
    if (v->member_count == 0)
        decide(n);
    for (size_t i = 0, k = 0; k < v->member_count; i++)
        if (n->cluster->members[i].id != n->o.member_id)
            n->o.ask(n->o.ctx, n->cluster->members[i].id, v->members[k++].ask_id, ASK_MEMBER_VERSION, (struct bytes){0},
                     ASK_TIMEOUT_MS);
}

static bool answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    struct version *v = version_of(n);
    bool mine = false, waiting = false;

    for (size_t i = 0; i < v->member_count; i++) {
        struct member_version *m = &v->members[i];
        if (m->ask_id == ask_id) {
            *m = (struct member_version){.runs = http_status == 200 ? version_in(body) : 0};
            mine = true;
        }
        waiting = waiting || m->ask_id != 0;
    }
    if (mine && !waiting && leads(n))
        decide(n);
    return mine;
}

/* --- decisions -------------------------------------------------------------------------------- */

/* Never more than one minor version below this program, whichever member accepted the request. */
static bool is_to_be_lowered(const struct node *n)
{
    const struct version *v = version_of(n);

    return n->cluster->downgrade.enabled && v->target + 1 >= v->own && v->target < v->cluster;
}

/* A joining member asks this. An etcd of the older version reads "yes" as a cluster that it cannot join yet. */
bool node_awaits_downgrade(const struct node *n)
{
    return is_to_be_lowered(n);
}

/* Whether polling the members could change anything. */
static bool is_open(const struct node *n)
{
    const struct version *v = version_of(n);

    return n->cluster->downgrade.enabled ? v->target == v->own : v->cluster < v->own;
}

/* The log has entries of a newer version, which an older program that joins now must not see. Cutting the log makes
 * that member start from a snapshot. */
static void cut_log(struct node *n)
{
    struct version *v = version_of(n);

    if (v->cut || v->cluster >= v->own || n->cluster->cluster_version[0] == '\0')
        return;
    v->cut = true;
    node_step(n,
              &(struct raft_event){.type = RAFT_CUT, .now_ms = n->now_ms, .applied = kv_view_applied_index(n->view)});
}

static void go_on(struct node *n)
{
    cut_log(n);
    if (!leads(n))
        return;
    if (is_to_be_lowered(n))
        set(n, version_of(n)->target);
    else if (is_open(n) && n->now_ms >= version_of(n)->ask_ms)
        ask_everybody(n);
}

/* --- the part --------------------------------------------------------------------------------- */

static void read_versions(struct node *n)
{
    struct version *v = version_of(n);

    v->own = minor_of(ETCD_VERSION);
    v->cluster = minor_of(n->cluster->cluster_version);
    v->target = minor_of(n->cluster->downgrade.target);
}

/* Tools wait for these log lines before they replace a member's binary. */
static void note_change(struct node *n)
{
    struct version *v = version_of(n);
    const struct cluster_info *c = n->cluster;

    if (strcmp(v->seen, c->cluster_version) == 0)
        return;
    log_info(n->o.logger, "updated cluster version", F_ID("cluster-id", n->o.cluster_id),
             F_ID("local-member-id", n->o.member_id), F_STR("from", v->seen), F_STR("to", c->cluster_version));
    snprintf(v->seen, sizeof v->seen, "%s", c->cluster_version);
    v->cut = false;
    if (c->downgrade.enabled && minor_of(c->cluster_version) == minor_of(c->downgrade.target))
        log_info(n->o.logger, "The server is ready to downgrade", F_STR("target-version", c->downgrade.target),
                 F_STR("server-version", ETCD_VERSION));
}

static void init(struct node *n, const struct applied_run *first)
{
    (void)first;
    read_versions(n);
    snprintf(version_of(n)->seen, sizeof version_of(n)->seen, "%s", n->cluster->cluster_version);
}

static void applied(struct node *n, const struct applied_run *run)
{
    if (run->cluster != NULL) {
        read_versions(n);
        note_change(n);
        version_of(n)->ask_ms = 0; /* act on a new request at once */
    }
    go_on(n);
}

static uint64_t deadline_ms(const struct node *n)
{
    return leads(n) && is_open(n) ? version_of(n)->ask_ms : UINT64_MAX;
}

static void check(const struct node *n)
{
    assert(version_of(n)->member_count <= MEMBERS_MAX);
    assert(version_of(n)->cluster == minor_of(n->cluster->cluster_version));
    assert(version_of(n)->target == minor_of(n->cluster->downgrade.target));
}

const struct node_part node_version_part = {
    .bytes = sizeof(struct version),
    .init = init,
    .applied = applied,
    .timeout = go_on,
    .deadline_ms = deadline_ms,
    .answered = answered,
    .check = check,
};
