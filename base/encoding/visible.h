/* visible -- the code points that Go's %q leaves as they are: letters, marks, numbers, punctuation, symbols and the
 * ASCII space. It is a table, because the C library's answer depends on its version and on the installed locales. */
#ifndef ORLOP_BASE_ENCODING_VISIBLE_H
#define ORLOP_BASE_ENCODING_VISIBLE_H

#include <stdbool.h>
#include <stdint.h>

/* All of them are printable (printable.h). */
bool visible_is_point(uint32_t point);

#endif
