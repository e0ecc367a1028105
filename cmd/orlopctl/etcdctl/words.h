/* words -- a line of `txn` or `watch -i`, read as etcdctl reads it. That is not how a shell reads it:
 *
 *   "text"     has Go's escapes, and ends its word
 *   'text'     has no escapes, and ends its word
 *   any other  runs to the next blank; quotes and backslashes in it are ordinary characters
 *
 * There are two differences, in both of which etcdctl stores something other than the line says. A quote without an end
 * is refused, and invalid UTF-8 between double quotes keeps its bytes. */
#ifndef ORLOP_CMD_ORLOPCTL_ETCDCTL_WORDS_H
#define ORLOP_CMD_ORLOPCTL_ETCDCTL_WORDS_H

#include "cmd/orlopctl/ctl.h"

#define WORDS_BLANKS " \t\f\r"

struct words {
    char **texts; /* a zero byte follows each, and may also be inside */
    size_t *lens;
    size_t count;
};

/* These end the program on invalid input, and allocate in `a`. */
const char *words_trim(struct arena *a, struct bytes line); /* also of Unicode's white space */
struct words words_split(struct arena *a, const char *line);
/* Reads the words after the first as those of `command`. A wrong flag ends the program with `code`. */
void words_parse(struct arena *a, const struct words *w, const struct command *command, enum ctl_exit code,
                 struct line *out);

/* Takes the word with which `*text` begins. One without quotes ends before any of `ends`. .data is NULL if the word is
 * invalid. */
struct bytes words_take(struct arena *a, const char **text, const char *quotes, const char *ends);

#endif
