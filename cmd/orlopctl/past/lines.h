/* lines -- the JSON lines that `orloputl backup` prints (reader.h). Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_LINES_H
#define ORLOP_CMD_ORLOPCTL_PAST_LINES_H

#include <stdio.h>

#include "base/buf.h"
#include "cmd/orlopctl/ctl.h"

struct past_lines {
    FILE *file;
    char *text;
    size_t room;
    struct buf fields;  /* of the current line */
    struct arena arena; /* lasts as long as that */
};
/* Runs `orloputl backup COMMAND` with the backup's flags and these words, which end with NULL. All commands but `list`
 * read one cluster's backup, and this history of it unless that is 0. */
void past_lines_open(struct past_lines *l, struct ctl *c, const char *command, uint64_t history,
                     const char *const *words);
bool past_lines_next(struct past_lines *l);
/* The field NAME or NAME_base64; .data is NULL if there is neither. */
struct bytes past_lines_bytes(struct past_lines *l, const char *name);
const char *past_lines_text(struct past_lines *l, const char *name); /* NULL: there is no such string */
int64_t past_lines_int(const struct past_lines *l, const char *name);
struct orlop_kv past_lines_pair(struct past_lines *l); /* of a line of `dump` or `log`; lasts as long as that */
void past_lines_close(struct past_lines *l);

#endif
