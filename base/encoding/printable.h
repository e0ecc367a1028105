/* printable -- text from a client, a peer or a file, made safe to show on a terminal.
 *
 * printable_length() is the one definition of what may be shown as it is. Everything else is escaped as \xNN, byte by
 * byte. Backslashes are left alone, so that escaped or quoted text can be part of a message that is escaped again. */
#ifndef ORLOP_BASE_ENCODING_PRINTABLE_H
#define ORLOP_BASE_ENCODING_PRINTABLE_H

#include <stdio.h>

#include "base/arena.h"

/* Whether a code point may be shown; printable_length() says which may not. */
static inline bool printable_is_point(uint32_t c)
{
    const bool is_control = c < 0x20 || (c >= 0x7f && c < 0xa0);
    const bool moves_text = (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);

    return !is_control && !moves_text;
}

/* The length of the character at `p`, where `left` bytes (at least one) are readable. 0: it is not UTF-8, or a control
 * character (C0, DEL or C1), a line or paragraph separator, or a mark that reorders the text after it. */
size_t printable_length(const uint8_t *p, size_t left);
/* `also`: the control characters that are allowed, such as "\n\t". */
bool printable_is(struct bytes text, const char *also);
/* Escaped, and so one line. */
const char *printable_text(struct arena *a, struct bytes text);
/* As fprintf(), for a message with foreign text in it. Everything but newlines and tabs is escaped. */
void printable_fprintf(FILE *out, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
