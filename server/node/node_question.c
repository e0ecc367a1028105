/* Dispatches the requests that members send each other outside Raft, and their cancellation. */
#include "server/node/node_private.h"

typedef void answerer(struct node *n, struct node_asked *a, struct bytes body);

static answerer *const answerers[] = {
    [ASK_LEASE_RENEW] = node_lease_asked,
    [ASK_LEASE_TTL] = node_lease_asked,
    [ASK_LEASE_BATCH] = node_lease_asked,
    [ASK_SNAPSHOT] = node_repair_asked,
    [ASK_SNAPSHOT_OFFER] = node_snapshot_offered,
    [ASK_SNAPSHOT_DB] = node_snapshot_db_received,
    [ASK_SNAPSHOT_CHUNK] = node_snapshot_chunk_asked,
    [ASK_MARKS] = node_compare_asked,
    [ASK_PROMOTE] = node_member_asked,
    [ASK_MEMBER_VERSION] = node_version_asked,
    [ASK_LINEAGE] = node_lineage_asked,
    [ASK_SOUND] = node_readiness_asked,
};

void node_asked(struct node *n, struct node_asked *a, enum node_question kind, struct bytes body)
{
    *a = (struct node_asked){.done = a->done, .kind = kind};
    list_init(&a->lease.link);
    list_init(&a->lease.queue_link);
    answerers[kind](n, a, body);
}

void node_asked_forget(struct node *n, struct node_asked *a)
{
    TELL_PARTS(forget, n, a);
}

void node_answered(struct node *n, uint64_t ask_id, int http_status, struct bytes body)
{
    for (size_t i = 0; i < PART_COUNT; i++)
        if (node_parts[i]->answered != NULL && node_parts[i]->answered(n, ask_id, http_status, body))
            return;
}

bool node_member_knows(const struct node *n, uint64_t id, const char *capability)
{
    return id == n->o.member_id || n->o.knows == NULL || n->o.knows(n->o.ctx, id, capability);
}

/* An etcd member publishes no incarnation. */
bool node_member_announces(const struct node *n, uint64_t id, const char *capability)
{
    const struct member_info *row = cluster_info_member(n->cluster, id);

    return row != NULL && row->incarnation != 0 && node_member_knows(n, id, capability);
}

bool node_members_know(const struct node *n, const char *capability)
{
    for (size_t i = 0; i < n->cluster->member_count; i++)
        if (!node_member_knows(n, n->cluster->members[i].id, capability))
            return false;
    return true;
}
