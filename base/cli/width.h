/* width -- the number of terminal columns that text takes: two for a wide character, none for a combining accent. It is
 * exact only if the program's LC_CTYPE is a UTF-8 locale. */
#ifndef ORLOP_BASE_CLI_WIDTH_H
#define ORLOP_BASE_CLI_WIDTH_H

#include "base/bytes.h"

size_t width_of(struct bytes text);
/* The length in bytes of the longest prefix that fits into `columns`, including its combining accents. */
size_t width_fit(struct bytes text, size_t columns);

#endif
