#include "cmd/orloputl/new_cluster.h"

#include <string.h>

#include "server/drivers/server_boot.h"

/* The settings as the server reads them, so that they mean the same. */
static err_t read_settings(struct utl *u, struct config **out)
{
    static char *const environment[] = {NULL};
    const struct options *o = &u->options;
    const char *const flags[][2] = {{"--name", o->name},
                                    {"--initial-cluster", o->initial_cluster},
                                    {"--initial-cluster-token", o->cluster_token},
                                    {"--initial-advertise-peer-urls", o->peer_urls}};
    const char *argv[1 + 2 * ARRAY_LEN(flags)] = {"orlop"};
    struct config_exit exit;
    int argc = 1;

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (flags[i][1] == NULL)
            continue;
        argv[argc++] = flags[i][0];
        argv[argc++] = flags[i][1];
    }
    if (config_load(argc, (char *const *)argv, environment, out, &exit) == CONFIG_OK)
        return config_check_bootstrap(*out, u->task.report, sizeof u->task.report);
    if (exit.log_value != NULL)
        return utl_fail(u, ERR_CONFIG, "%s", exit.log_value);
    /* Behind its first line comes how the server is used. */
    const char *const text = exit.err ?: "";

    return utl_fail(u, ERR_CONFIG, "%.*s", (int)strcspn(text, "\n"), text);
}

err_t new_cluster_init(struct utl *u, struct new_cluster *c)
{
    struct initial_cluster initial;
    const err_t err = read_settings(u, &c->config);

    if (err != OK)
        return err;
    initial = member_initial_cluster(&c->arena, c->config);
    return bootstrap_new(&c->arena, &initial, c->config->name, u->task.report, sizeof u->task.report, &c->bootstrap);
}

void new_cluster_deinit(struct new_cluster *c)
{
    arena_deinit(&c->arena);
    config_free(c->config);
}
