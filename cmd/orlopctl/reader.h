/* reader -- runs orloputl to read a backup, a snapshot or a directory, because orlopctl links no database.
 *
 * The output may hold Secrets. It is kept in a file without a name, which no exit can leave behind. */
#ifndef ORLOP_CMD_ORLOPCTL_READER_H
#define ORLOP_CMD_ORLOPCTL_READER_H

#include <stdio.h>

#include "cmd/orlopctl/ctl.h"

struct reader {
    const char *const *words; /* orloputl's path and its arguments; they end with NULL */
    const char *source;       /* "the backup in s3://bucket" */
    bool is_quiet;            /* only a failure shows its messages */
};
/* Returns the output, which the caller closes. Ends the program on an error. */
FILE *reader_run(struct ctl *c, const struct reader *r);
/* How an error of reading a source begins. */
const char *reader_failure(const struct ctl *c);

#endif
