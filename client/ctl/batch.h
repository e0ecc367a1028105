/* batch -- many changes in few transactions.
 *
 * Changes gather until a transaction is full, and are copied until then. One that has a guard is
 * made only while its key is as it was when somebody looked: a batch in which a guard does not hold
 * is tried again in halves, so that the others are made, and what is left is told of. */
#ifndef ORLOP_CLIENT_CTL_BATCH_H
#define ORLOP_CLIENT_CTL_BATCH_H

#include "client/ctl/ctl.h"

enum { BATCH_ANY = -1 }; /* no guard */

struct batch_change {
    struct bytes key, value;
    bool deletes;
    int64_t guard; /* the key's mod revision; 0: there is none; or BATCH_ANY */
    uint64_t line; /* of the input that it came from, for error messages; 0: none */
};

struct batch {
    struct ctl *c;
    struct orlop_client *to;
    size_t ops_max;
    const char *refused;                       /* leads an error of the server: "cannot load FILE" */
    void (*left)(void *ctx, struct bytes key); /* a guard did not hold; NULL: there are none */
    void *ctx;
    uint64_t done;
    struct batch_change *changes; /* the rest zeroed, and its own */
    size_t count, bytes;
    struct arena arena;
};

size_t batch_ops_max(const struct line *l); /* --max-txn-ops; ends the program when it cannot be */
void batch_add(struct batch *b, const struct batch_change *change);
/* Writes nothing, but ends the program if the server would reject this put. */
void batch_rehearse(const struct batch *b, const struct batch_change *put);
void batch_flush(struct batch *b); /* ends the program when the server refuses */
void batch_deinit(struct batch *b);

#endif
