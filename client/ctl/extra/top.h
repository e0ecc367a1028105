/* top -- what both kinds of pages share: from counters (top.c) and from a watch (changes.c). */
#ifndef ORLOP_CLIENT_CTL_TOP_H
#define ORLOP_CLIENT_CTL_TOP_H

#include "client/ctl/ctl.h"

size_t top_rows(void);       /* that have room below a heading */
const char *top_begin(void); /* what makes a terminal empty, or "" */

/* `left` pages; 0: until a signal comes. */
void top_of_changes(struct ctl *c, struct bytes prefix, int64_t interval_ms, int64_t left);

#endif
