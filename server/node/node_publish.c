/* What a member says of itself once it takes part: its name and URLs. With that, and with a
 * version of the cluster, it is ready. */
#include <string.h>

#include "base/mem.h"
#include "base/mutant.h"
#include "server/node/node_private.h"

/* On slow disks every attempt may time out before it is applied, so the earlier ones still count. */
enum { ATTEMPTS_KEPT = 16 };

struct publish {
    struct own_request attributes;
    uint64_t attempt_ids[ATTEMPTS_KEPT]; /* a ring */
    size_t attempts;
    bool published;
    char *name, **client_urls;
};

static struct publish *publish_of(const struct node *n)
{
    return n->parts[PART_PUBLISH];
}

static void publish(struct node *n)
{
    struct publish *p = publish_of(n);
    Internalpb__ClusterMemberAttrSetRequest q = INTERNALPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Internalpb__Attributes attributes = INTERNALPB__ATTRIBUTES__INIT;

    if (p->attributes.in_flight)
        return;
    attributes.name = p->name;
    attributes.client_urls = p->client_urls;
    attributes.n_client_urls = n->o.client_url_count;
    attributes.incarnation = n->o.incarnation;
    q.member_id = n->o.member_id;
    q.member_attributes = &attributes;
    node_propose_own(n, &p->attributes, REQUEST_MEMBER_ATTR_SET, &q.base);
    if (p->attributes.in_flight)
        p->attempt_ids[p->attempts++ % ATTEMPTS_KEPT] = p->attributes.request.id;
}

static bool has_result(const struct publish *p, const struct applied_run *run, enum status status)
{
    for (size_t i = 0; i < run->result_count; i++)
        for (size_t k = 0; k < p->attempts && k < ATTEMPTS_KEPT; k++)
            if (run->results[i].request_id == p->attempt_ids[k] && run->results[i].status == status)
                return true;
    return false;
}

/* A joining member hears of its own addition through the log like everybody else. */
static bool is_member(const struct node *n)
{
    for (size_t i = 0; i < n->cluster->member_count; i++)
        if (n->cluster->members[i].id == n->o.member_id)
            return true;
    return false;
}

const struct member_info *node_name_owner(const struct node *n)
{
    const struct member_info *owner = NULL;

    for (const struct member_info *m = n->cluster->members; m < n->cluster->members + n->cluster->member_count; m++) {
        if (strcmp(m->name, publish_of(n)->name) != 0)
            continue;
        if (m->id == n->o.member_id)
            return NULL;
        owner = m;
    }
    return owner;
}

/* A leader first applies its own entry (so is everything older), another member waits to hear of
 * one. Then our name and URLs; a proposal that got lost is made again. */
static void go_on(struct node *n)
{
    const struct publish *p = publish_of(n);
    bool leads = n->status.role == RAFT_LEADER;

    if (n->life >= LIFE_READY || n->o.repairing || n->status.leader == 0 || (leads && node_term(n) != n->status.term) ||
        !is_member(n) || node_may_be_replaced(n))
        return;
    if (!p->published) {
        if (!n->o.unique_name || node_name_owner(n) == NULL || MUTANT(JOIN_NAME_TAKEN))
            publish(n);
        return;
    }
    if (n->cluster->cluster_version[0] == '\0' || !node_revoke_overdue(n))
        return;
    node_set_life(n, LIFE_READY);
    node_checkpoint_start(n);
    log_info(n->o.logger, "published local member to cluster through raft", F_ID("local-member-id", n->o.member_id),
             F_STR("local-member-attributes", p->name), F_ID("cluster-id", n->o.cluster_id));
    n->o.ready(n->o.ctx);
}

/* --- the part --------------------------------------------------------------------------------- */

static void init(struct node *n, const struct applied_run *first)
{
    struct publish *p = publish_of(n);

    (void)first;
    p->name = mem_strdup(n->o.name);
    p->client_urls = mem_alloc((n->o.client_url_count + 1) * sizeof *p->client_urls);
    for (size_t i = 0; i < n->o.client_url_count; i++)
        p->client_urls[i] = mem_strdup(n->o.client_urls[i]);
}

/* The host first: it may have to reach members that are new. */
static void applied(struct node *n, const struct applied_run *run)
{
    struct publish *p = publish_of(n);

    if (has_result(p, run, STATUS_INCARNATION)) { /* every further attempt would be refused too */
        node_fail(
            n, ERR_CONFIG,
            "this member's ID belongs to another data directory, as after a copy over the old data. Move the data "
            "away. Then copy it again, or remove the member and add it again");
        return;
    }
    p->published |= MUTANT(LATE_PUBLISH_IGNORED) ? p->attributes.done : has_result(p, run, STATUS_OK);
    if (run->cluster != NULL && n->o.members != NULL)
        n->o.members(n->o.ctx, n->cluster);
    if (run->removed_self)
        node_end(n, (struct node_end){.kind = NODE_REMOVED});
    go_on(n);
}

/* A follower that has missed nothing applies nothing, and would wait for its next timeout. */
static void leader_changed(struct node *n)
{
    if (!publish_of(n)->published)
        go_on(n);
}

static void deinit(struct node *n)
{
    struct publish *p = publish_of(n);

    for (size_t i = 0; i < n->o.client_url_count; i++)
        mem_free(p->client_urls[i]);
    mem_free(p->client_urls);
    mem_free(p->name);
}

const struct node_part node_publish_part = {
    .bytes = sizeof(struct publish),
    .init = init,
    .applied = applied,
    .timeout = go_on,
    .leader_changed = leader_changed,
    .deinit = deinit,
};
