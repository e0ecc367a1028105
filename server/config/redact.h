/* redact -- settings as they may appear in the log and in /debug/vars: passwords are replaced by asterisks. */
#ifndef ORLOP_SERVER_CONFIG_REDACT_H
#define ORLOP_SERVER_CONFIG_REDACT_H

#include "base/arena.h"

/* `name`: of the flag or the environment variable. Hides the whole value if the name says that it is a password or a
 * secret, the second half of "user:password", and the password of each URL. The result is in the arena, or `value`. */
const char *redact_value(struct arena *arena, struct bytes name, const char *value);
/* "NAME=value" */
const char *redact_assignment(struct arena *arena, const char *text);
/* A command line, with "--name=value" and "--name value". */
const char *const *redact_arguments(struct arena *arena, const char *const *arguments, size_t count);

#endif
