#include "server/drivers/health/path_check.h"

#include <stdio.h>

static void check(void *ctx)
{
    struct path_check *c = ctx;

    c->result = data_dir_check_paths(c->dir, c->report);
}

static void checked(void *ctx)
{
    struct path_check *c = ctx;

    c->is_running = false;
    if (c->result == ERR_EXISTS) {
        c->found_other_store(c->ctx, c->report);
        return;
    }
    if (c->result != OK && c->problem[0] == '\0')
        log_warn(c->logger,
                 "the member keeps running, but a restart would not find its data; move or mount the directory back",
                 F_STR("error", c->report));
    if (c->result == OK && c->problem[0] != '\0')
        log_info0(c->logger, "the member's files are at their path again");
    snprintf(c->problem, sizeof c->problem, "%s", c->result == OK ? "" : c->report);
}

void path_check_start(struct path_check *c)
{
    if (c->is_running)
        return;
    c->is_running = true;
    runtime_offload(c->runtime, check, checked, c);
}
