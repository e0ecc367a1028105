/* view -- keys and values for eyes: only where standard output is a terminal.
 *
 * One key is shown whole, of several each value has one line. What is no text is quoted, so that
 * nothing stored can move a cursor; an object of Kubernetes' says what it is. What does not fit the
 * screen goes through $PAGER, or less. */
#ifndef ORLOP_CLIENT_CTL_VIEW_H
#define ORLOP_CLIENT_CTL_VIEW_H

#include "client/ctl/ctl.h"

bool view_is_wanted(const struct ctl *c);
/* The beginning of a line that does not fit, and how many bytes there are of all. */
void view_cut(struct buf *out, struct bytes line, size_t columns, size_t bytes);
void view_keys(Mvccpb__KeyValue *const *kvs, size_t count, bool with_values);

#endif
