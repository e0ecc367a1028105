/* terminal -- what can be done on the one behind a descriptor. */
#ifndef ORLOP_BASE_CLI_TERMINAL_H
#define ORLOP_BASE_CLI_TERMINAL_H

#include <stdbool.h>
#include <stddef.h>

/* it knows the codes that move and wipe; false: a file, a pipe, or TERM=dumb */
bool terminal_draws(int fd);
bool terminal_has_colours(int fd); /* and nobody has asked for none, by NO_COLOR */
/* A terminal without a size is what `exec -t` gives a script, and also a serial console. Output for it is still escaped,
 * but it is never cut or paged, and it gets no question that a script would not expect. */
bool terminal_has_size(int fd);
/* SIZE_MAX if nothing limits them, as for a pipe or a terminal without a size. */
size_t terminal_columns(int fd);
size_t terminal_rows(int fd);

#endif
