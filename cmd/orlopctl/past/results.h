/* results -- what orloputl has read from a backup, a snapshot or a directory: the pairs of a state, or changes.
 *
 * They may hold Secrets, so they are kept in a file without a name, which no exit can leave behind. One is in memory at a
 * time, and is borrowed until the next. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_PAST_RESULTS_H
#define ORLOP_CMD_ORLOPCTL_PAST_RESULTS_H

#include "cmd/orlopctl/ctl.h"
#include "cmd/orlopctl/host/call.h"

struct results { /* zeroed: none */
    FILE *file;
    uint32_t moment;    /* the bit of the state that is read */
    FILE *values;       /* the snapshot that has the values; NULL: the results have them, or they are omitted */
    const char *path;   /* of that */
    struct arena arena; /* lasts as long as the current result */
    const Orloputl__Result *current;
    const Orloputl__Change *change;
    struct orlop_kv kv;
};

struct results_call {
    const char *source;  /* "the backup in s3://bucket" */
    const char *failure; /* how an error begins */
    bool is_quiet;       /* only a failure shows orloputl's messages */
};
void results_call(struct results *r, struct ctl *c, struct results_call call, Orloputl__Request q);
void results_open_later(struct results *r,
                        const struct results *first); /* the other state of a call with two moments */
void results_close(struct results *r);
FILE *results_open_scratch(struct ctl *c, const char *mode); /* a new file without a name, in $TMPDIR */

const Orloputl__Result *results_next(struct results *r);        /* NULL: there is no more */
const Orloputl__Change *results_next_change(struct results *r); /* likewise; it is also in `change` */
const Orloputl__State *results_rewind(struct results *r);       /* to the start of its state */
bool results_next_key(struct results *r, struct bytes *key);
const struct orlop_kv *results_pair(struct results *r); /* of that key. An omitted value has its length, but no data */
/* One side of a change, without the key. If it is NULL, so is the value's data. */
struct orlop_kv results_side(const Orloputl__Pair *p);
static inline struct bytes results_value(const Orloputl__Pair *p)
{
    return ctl_from(results_side(p).value);
}

#endif
