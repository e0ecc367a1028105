/* quote -- any bytes as a string in double quotes with Go's escapes, which etcdctl prints and reads. */
#ifndef ORLOP_BASE_ENCODING_QUOTE_H
#define ORLOP_BASE_ENCODING_QUOTE_H

#include "base/buf.h"
#include "base/err.h"

/* As Go's %q: all that is not visible (visible.h) is escaped. */
void quote_append(struct buf *out, struct bytes text);
/* Every byte as \x61, without quotes. */
void quote_append_hex(struct buf *out, struct bytes text);
/* Appends the content of the string with which `*text` begins, and advances `*text` past it. False: the string has no
 * end, or an escape that Go lacks. */
MUST_CHECK bool quote_read(const char **text, struct buf *out);

#endif
