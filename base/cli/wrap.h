/* wrap -- prints prose on a terminal without breaking a word, or a command in backticks. */
#ifndef ORLOP_BASE_CLI_WRAP_H
#define ORLOP_BASE_CLI_WRAP_H

#include "base/buf.h"

/* Appends one line of `text`, which begins at column `indent`, as lines of at most `columns` characters that all begin
 * there. A longer word or command gets a line of its own. */
void wrap_text(struct buf *out, const char *text, size_t indent, size_t columns);
/* The same to the standard output, with a newline. Anything but a terminal gets one line, for grep. */
void wrap_print(const char *text, size_t indent);

#endif
