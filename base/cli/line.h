/* line -- a command and its flags, as written by a person: on the command line, or line by line in
 * `txn` and `watch -i`.
 *
 * Flags may stand anywhere before "--": --name value, --name=value, -n value, -nvalue; a switch
 * takes a value only with '='. Of one that is given twice the last value counts, of a list all. One
 * that is not given has the value of the environment (only the flags that all commands know), or
 * its preset. */
#ifndef ORLOP_BASE_CLI_LINE_H
#define ORLOP_BASE_CLI_LINE_H

#include <stdint.h>

#include "base/arena.h"
#include "base/cli/program.h"

#define LINE_FLAGS_MAX 64

struct line {
    const struct command *command;
    /* the command's flags, then the global ones; NULL: not given */
    const char *values[LINE_FLAGS_MAX];
    bool of_environment[LINE_FLAGS_MAX]; /* it said so, and not the line */
    size_t args_before[LINE_FLAGS_MAX];  /* arguments in front of it, of the last of its kind */
    struct line_word *typed;             /* every value on the line, the last first */
    char **args;
    const size_t *arg_lens; /* if arguments may have zero bytes; or NULL */
    size_t arg_count;
    size_t dash;   /* arguments before "--"; arg_count when there is none */
    bool is_empty; /* no command was named, and no help asked for */
    struct arena *arena;
};

/* Reads the whole command line: finds the command among `words` and takes its name out of them. On
 * error `why` says what is wrong, and l->command is NULL if it was not found. Without any command
 * it is `help`. */
MUST_CHECK err_t line_read(struct line *l, char **words, size_t count, struct arena *arena, char *why, size_t why_size);
/* Says on stderr what is wrong with it, and where to read more. */
void line_refuse(const struct line *l, const char *why);
/* Reads the words behind the command's name. They must live as long as the line. On error `why`
 * says what is wrong. */
MUST_CHECK err_t line_parse(struct line *l, const struct command *command, char **words, size_t count,
                            struct arena *arena, char *why, size_t why_size);
/* Splits at blanks; '...' and "..." keep them, and in "..." a backslash works as in C. NULL: a
 * quote has no end, or there is no such character (0 is none). */
char **line_split(struct arena *arena, const char *text, size_t *count);

struct bytes line_arg(const struct line *l, size_t i);

/* The command must know the flag. */
/* a switch that is on, or a flag with a value */
bool line_has(const struct line *l, const char *flag);
bool line_given(const struct line *l, const char *flag);
bool line_typed(const struct line *l, const char *flag); /* given, and not by the environment */
size_t line_args_before(const struct line *l, const char *flag);
/* In place of what it has; NULL: it is not given. Returns what is wrong with the value, or NULL. */
const char *line_set(struct line *l, const char *flag, const char *value);
const char *line_text(const struct line *l, const char *flag);
/* Every value that the line gives to a repeatable flag, as it was typed, in order. Ends with NULL. */
const char **line_texts(const struct line *l, const char *flag);
int64_t line_int(const struct line *l, const char *flag);
int64_t line_ms(const struct line *l, const char *flag);

/* What the environment says of "watch-key": ORLOPCTL_WATCH_KEY, or ETCDCTL_WATCH_KEY. NULL:
 * nothing. */
const char *line_environment(const char *name);

/* The whole of `text`, in base 10 or 16; with base 0 as in C. */
bool line_read_int(const char *text, int base, int64_t *out);
bool line_read_id(const char *text, uint64_t *out); /* in hex */
bool line_is_moment(const char *text);              /* see base/moment.h */
/* "5s", "1m30s", "300ms"; not below 0 */
bool line_read_duration(const char *text, int64_t *ms);

#endif
