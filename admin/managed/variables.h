/* variables -- names with values, such as those of an environment file. An empty value means that a name is not set. */
#ifndef ORLOP_ADMIN_MANAGED_VARIABLES_H
#define ORLOP_ADMIN_MANAGED_VARIABLES_H

#include "base/buf.h"
#include "base/encoding/text.h"
#include "base/err.h"

struct variable {
    struct variable *next;
    const char *key, *value;
};

struct variables {
    struct arena *arena;
    struct variable *entries; /* by key; only those that are set */
};

const char *variables_get(const struct variables *v, const char *key);       /* never NULL */
void variables_set(struct variables *v, const char *key, const char *value); /* copies both */
/* Adds the NAME=VALUE lines of an environment file. Returns the first other line that is not a comment, or NULL. */
const char *variables_parse(const char *text, struct variables *v);
/* The first variable of such a file whose value seems to end in a comment, or NULL. systemd reads that as part of the value. */
const char *variables_find_comment(struct arena *a, const char *text);
/* Appends the line that variables_parse() reads back as exactly this value. False: no line does, because the value has a
 * line break or the name is invalid. */
MUST_CHECK bool variables_append(struct buf *out, const char *name, const char *value);
void variables_set_all(struct variables *v, struct variables added);
struct variables variables_of_list(struct arena *a, char *const *list, size_t count); /* of NAME=VALUE; NULL ends it */
struct variables variables_of_process(struct arena *a);
char **variables_as_environment(const struct variables *v); /* ends with NULL */

const struct variable *variables_find(const struct variable *e, const char *prefix); /* the first from `e` on */
#define VARIABLES_EACH(e, v, prefix)                                                                                   \
    for (const struct variable *e = variables_find((v)->entries, prefix); e != NULL;                                   \
         e = variables_find(e->next, prefix))

#endif
