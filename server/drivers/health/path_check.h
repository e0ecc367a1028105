/* path_check -- checks that the paths of the data directory and of the WAL still lead to the member's files
 * (server/dir/whereabouts.h). It runs on another thread, because the file system at a path may hang. */
#ifndef ORLOP_SERVER_DRIVERS_HEALTH_PATH_CHECK_H
#define ORLOP_SERVER_DRIVERS_HEALTH_PATH_CHECK_H

#include "server/dir/data_dir.h"
#include "server/net/loop/runtime.h"

struct path_check { /* the caller sets the first five, zeroes the rest, and keeps it until the runtime is freed */
    struct runtime *runtime;
    const struct data_dir *dir;
    struct logger *logger;
    void (*found_other_store)(void *ctx, const char *report); /* on the event loop */
    void *ctx;
    char problem[DIR_REPORT_MAX]; /* "": the paths lead to the member's files */
    bool is_running;
    /* While a check runs, only its thread uses the rest. */
    err_t result;
    char report[DIR_REPORT_MAX];
};

void path_check_start(struct path_check *c); /* every few seconds; does nothing while the last check runs */

#endif
