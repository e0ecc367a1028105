/* list -- what the reader of a scan does itself (list.c). */
#ifndef ORLOP_CLIENT_LIST_H
#define ORLOP_CLIENT_LIST_H

#include "client/orlop_private.h"

/* Before the reader takes an answer of run_list: reads the next page on its thread, if the transport can. Called with the
 * client's lock, which it releases during the read. `may_block` false: the reader is an event loop. */
void list_read_here(struct orlop_stream *s, bool may_block);

#endif
