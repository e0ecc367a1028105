/* text -- C strings that live in an arena. */
#ifndef ORLOP_BASE_ENCODING_TEXT_H
#define ORLOP_BASE_ENCODING_TEXT_H

#include <stdarg.h>

#include "base/arena.h"

char *text_printf(struct arena *a, const char *format, ...) __attribute__((format(printf, 2, 3), returns_nonnull));
char *text_vprintf(struct arena *a, const char *format, va_list args)
    __attribute__((format(printf, 2, 0), returns_nonnull));
char *text_hex(struct arena *a, struct bytes data); /* in lower case */
char *text_sha256(struct arena *a, struct bytes data);
/* The parts between any of the `separators`, without empty ones. The list ends with NULL. */
char **text_split(struct arena *a, const char *text, const char *separators);
char *text_trim(char *text); /* removes white space at both ends, in place */

/* The rest of `text`. NULL: it does not begin with `prefix`. */
static inline const char *text_after(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

#endif
