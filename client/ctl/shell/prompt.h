/* prompt -- `orlopctl` alone on a terminal: one command after the other, with history and
 * completion by libedit.
 *
 * Each command is a process of its own, with the flags that the prompt was started with before its
 * own: what ends a command does not end the prompt. The history is in
 * $XDG_STATE_HOME/orlopctl/history (~/.local/state), without lines that may hold a password. */
#ifndef ORLOP_CLIENT_CTL_PROMPT_H
#define ORLOP_CLIENT_CTL_PROMPT_H

#include "client/ctl/ctl.h"

bool prompt_is_possible(void); /* somebody is there */
/* `flags`: the words of the command line. */
_Noreturn void prompt(struct ctl *c, char **flags, size_t count);

#endif
