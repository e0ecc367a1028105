/* input -- what a command reads from standard input or from a file that the user names. Input that cannot be read, or
 * that exceeds its limit, ends the program. docs/reference/limits.md states the limits. */
#ifndef ORLOP_CMD_ORLOPCTL_INPUT_H
#define ORLOP_CMD_ORLOPCTL_INPUT_H

#include "base/os/input.h"

/* Of a value, a line of a dump, or a script. It holds the largest write of a default member, 128 MiB, in base64. */
enum { CTL_INPUT_BYTES_MAX = 256 << 20 };

#define CTL_STDIN_NAME "standard input"

/* The one reader of standard input: a password may precede the command's own input. */
struct input *ctl_stdin(void);
/* As input_line(), but it never returns INPUT_FAILED. `name` is for the message. */
enum input_result ctl_input_line(struct input *in, const char *name, size_t bytes_max, struct bytes *line);
/* After a failure of input_rest() or whole_file_read() with CTL_INPUT_BYTES_MAX. */
_Noreturn void ctl_fail_value(const char *name);

#endif
