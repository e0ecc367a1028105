/* shell -- arguments for the commands that messages tell an operator to run. */
#ifndef ORLOP_BASE_SHELL_H
#define ORLOP_BASE_SHELL_H

#include "base/arena.h"

/* `text` as one word of a POSIX shell, quoted if necessary. Control characters and invalid UTF-8 become '?', so the
 * result is also safe to print on a terminal. */
const char *shell_word(struct arena *arena, const char *text);

#endif
