#include "server/backup_owner.h"

#include "server/backup/notes.h"
#include "server/server_boot.h"

struct backup_owner backup_owner_of(const struct config *c)
{
    struct arena arena = {0};
    const struct initial_cluster initial = member_initial_cluster(&arena, c);
    struct backup_owner owner = {0};
    struct bootstrap b;
    char unused[64];

    if (initial.count > 0 && bootstrap_new(&arena, &initial, initial.members[0].name, unused, sizeof unused, &b) == OK)
        owner.cluster = b.cluster_id;
    arena_deinit(&arena);
    owner.token = strcmp(c->initial_cluster_token, "etcd-cluster") == 0 ? owner.cluster
                                                                        : backup_token_hash(c->initial_cluster_token);
    return owner;
}

static bool is_listed(const struct config *c, const struct member_info *m)
{
    for (const struct config_peer *p = c->initial_members; p < c->initial_members + c->initial_member_count; p++) {
        if (strcmp(p->name, m->name) == 0)
            return true;
        for (size_t i = 0; i < p->urls.count; i++)
            for (size_t k = 0; k < m->peer_url_count; k++)
                if (strcmp(p->urls.items[i], m->peer_urls[k]) == 0)
                    return true;
    }
    return false;
}

const struct member_info *backup_owner_unlisted_voter(const struct config *c, const struct cluster_info *cluster)
{
    for (size_t i = 0; i < cluster->member_count; i++)
        if (!cluster->members[i].is_learner && !is_listed(c, &cluster->members[i]))
            return &cluster->members[i];
    return NULL;
}
