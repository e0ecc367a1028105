/* subcommand -- what `orlop` does besides being a member: `orlop gateway start` hands
 * connections on to members, as etcd's does. */
#ifndef ORLOP_SERVER_SUBCOMMAND_H
#define ORLOP_SERVER_SUBCOMMAND_H

#include <stdbool.h>

#include "base/logger.h"

bool subcommand_given(int argc, char *const *argv);
/* Runs it. Returns the exit status, or above 1 the signal that ended it. `ready` is called once
 * clients are served. */
int subcommand_run(int argc, char **argv, struct logger *logger, void (*ready)(void *ctx));

#endif
