#include "server/discovery/discovery.h"

#include <stdio.h>

#include "base/mem.h"

bool discovery_wanted(const struct config *c)
{
    return *c->discovery_srv != '\0' || *c->discovery_token != '\0';
}

err_t discovery_run(const struct config *c, const struct discovery_host *host, char *report, size_t report_size,
                    struct config *out)
{
    bool by_token = *c->discovery_token != '\0';
    struct discovered found = {0};
    err_t err;

    if (by_token && strcmp(c->initial_cluster_state, "existing") == 0) {
        snprintf(report, report_size, "discovery URL should not be set when joining existing initial cluster");
        return ERR_CONFIG;
    }
    err = by_token ? discovery_token(c, host, report, report_size, &found)
                   : discovery_srv(c, host->logger, report, report_size, &found);
    buf_append_byte(&found.cluster, 0);
    if (err == OK)
        err = config_use_cluster(c, (const char *)found.cluster.data,
                                 by_token ? c->discovery_token : c->initial_cluster_token, report, report_size, out);
    if (err == OK && out->initial_member_count != found.member_count) {
        snprintf(report, report_size, "two discovered members have the same name: %s", out->initial_cluster);
        err = ERR_CONFIG;
    }
    if (err == OK)
        log_info(host->logger, "discovered the initial cluster", F_STR("initial-cluster", out->initial_cluster),
                 F_STR("initial-cluster-token", out->initial_cluster_token));
    buf_deinit(&found.cluster);
    return err;
}
