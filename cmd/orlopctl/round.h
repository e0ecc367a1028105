/* round -- one repetition of a command that runs without end, such as a page of `top`.
 *
 * What a round allocates in the command's arena is freed when the round ends, so that the command keeps its memory.
 * The exception is a round that has connected or logged in, because `struct ctl` then points into its memory. */
#ifndef ORLOP_CMD_ORLOPCTL_ROUND_H
#define ORLOP_CMD_ORLOPCTL_ROUND_H

#include "cmd/orlopctl/ctl.h"

struct round {
    struct arena kept;
    const struct orlop_client *client;
    const struct ctl_store *stores;
    const char *user, *token;
};

struct round round_begin(struct ctl *c);
void round_end(struct ctl *c, struct round *r);

#endif
