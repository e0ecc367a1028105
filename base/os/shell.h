/* shell -- the words of commands that orlop prints for an operator, or writes into a script. */
#ifndef ORLOP_BASE_SHELL_H
#define ORLOP_BASE_SHELL_H

#include "base/arena.h"

/* `text` as one word of a POSIX shell, with exactly its bytes. The result is safe to print on a terminal: its only
 * control characters are newlines with which `text` ends. */
const char *shell_word(struct arena *arena, const char *text);
/* The same for a key, a name or a path that is not the value of a flag. It gets "--" in front if it would be taken for a
 * flag, so no flag may follow it. */
const char *shell_operand(struct arena *arena, const char *text);

#endif
