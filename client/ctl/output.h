/* output -- a file that is there when it is whole.
 *
 * It grows without a name, so that nothing is left of one that is not finished, whatever ends the
 * program; it gets its name, and takes the place of what was there, when it is complete and on
 * disk. A FIFO, a device and standard output are written in place. */
#ifndef ORLOP_CLIENT_CTL_OUTPUT_H
#define ORLOP_CLIENT_CTL_OUTPUT_H

#include <stdio.h>

#include "client/ctl/ctl.h"

struct output {
    const char *path, *part; /* FILE, FILE.part */
    const char *folder;
    int fd;
    bool in_place;
    bool named; /* `part` exists: this file system has no files without a name */
};

/* Where the symbolic link `path` leads, even if nothing is there yet. output_open() would replace the link itself, as
 * etcdctl's `snapshot save` does. */
const char *output_follow_links(struct ctl *c, const char *path);
/* Where a command reports its result: standard error if the data goes to standard output. */
FILE *output_messages(const struct output *o);

/* What fails ends the program. */
void output_open(struct ctl *c, const char *path, struct output *o);
void output_write(const struct output *o, struct bytes b);
void output_commit(struct output *o);
void output_abandon(const struct output *o); /* before the program ends otherwise */

#endif
