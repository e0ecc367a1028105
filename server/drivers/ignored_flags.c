#include "server/drivers/ignored_flags.h"

#include <string.h>

static bool has_url(const struct member_info *m, const char *url)
{
    for (size_t i = 0; i < m->peer_url_count; i++) {
        if (strcmp(m->peer_urls[i], url) == 0)
            return true;
    }
    return false;
}

void ignored_flags_warn(const struct config *c, const struct cluster_info *cluster, uint64_t member_id,
                        struct logger *logger)
{
    const struct member_info *self = cluster_info_member(cluster, member_id);

    if (c->auto_join) /* it uses both flags */
        return;
    if (cluster->member_count == 1 && c->initial_member_count > 1)
        log_warn(logger, "ignoring --initial-cluster: the data directory holds a cluster of one member",
                 F_STR("initial-cluster", c->initial_cluster), F_STR("data-dir", c->data_dir),
                 F_STR("advice", "to keep the data, add members with `orlopctl member add`; to create a new cluster, "
                                 "start every member with an empty data directory"));
    if (self == NULL || !config_given(c, "initial-advertise-peer-urls"))
        return;
    for (size_t i = 0; i < c->initial_advertise_peer_urls.count; i++) {
        const char *url = c->initial_advertise_peer_urls.items[i];

        if (!has_url(self, url))
            log_warn(logger, "ignoring --initial-advertise-peer-urls: the cluster has other peer URLs for this member",
                     F_STR("ignored-url", url), F_STR("advice", "change them with `orlopctl member update`"));
    }
}

bool ignored_flags_force_names_nobody(const struct config *c, const struct cluster_info *cluster)
{
    const char *name = c->force_new_cluster_on;
    bool known = *name == '\0' || strcmp(name, c->name) == 0;

    for (size_t i = 0; !known && i < cluster->member_count; i++)
        known = strcmp(cluster->members[i].name, name) == 0;
    return !known && !config_lists_member(c, name);
}

void ignored_flags_warn_of_force(const struct config *c, const struct cluster_info *cluster, struct logger *logger)
{
    if (ignored_flags_force_names_nobody(c, cluster))
        log_error(logger, "ignoring --force-new-cluster-on: no member has this name",
                  F_STR("force-new-cluster-on", c->force_new_cluster_on), F_STR("local-member-name", c->name),
                  F_STR("advice", "set it to the --name of the surviving member, and restart that member"));
}
