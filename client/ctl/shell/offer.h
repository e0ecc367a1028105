/* offer -- completion of commands, flags, flag values and keys.
 *
 * `orlopctl --offer LINE` prints one candidate per line, for shells and for the prompt. It never prompts, and waits
 * at most one second for a server. */
#ifndef ORLOP_CLIENT_CTL_OFFER_H
#define ORLOP_CLIENT_CTL_OFFER_H

#include "client/ctl/ctl.h"

void offer_words(struct ctl *c, const char *line);

#endif
