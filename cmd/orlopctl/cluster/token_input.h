/* token_input -- how `join` gets its token: from a pipe, a prompt or its argument. */
#ifndef ORLOP_CMD_ORLOPCTL_CLUSTER_TOKEN_INPUT_H
#define ORLOP_CMD_ORLOPCTL_CLUSTER_TOKEN_INPUT_H

#include "admin/managed/join_token.h"
#include "cmd/orlopctl/ctl.h"

/* For a member, which needs none: whether there is an argument, or standard input begins with a token. */
bool token_is_given(const struct ctl *c);
/* Ends the program if it is incomplete. After a piped token, standard input is the terminal, if there is one. */
struct join_token token_read(struct ctl *c);

#endif
