/* offer -- what may stand at the end of a line that somebody is typing: commands, flags, what flags
 * take, and keys.
 *
 * `orlopctl --offer LINE` prints it, a word on each line, for shells and for the prompt. It asks
 * nobody for anything and waits for a server one second at most. */
#ifndef ORLOP_CLIENT_CTL_OFFER_H
#define ORLOP_CLIENT_CTL_OFFER_H

#include "client/ctl/ctl.h"

void offer_words(struct ctl *c, const char *line);

#endif
