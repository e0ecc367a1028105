/* batch -- groups many changes into few transactions.
 *
 * Changes are copied and buffered until a transaction is full. A guarded change is made only if its key's mod
 * revision is unchanged. After a failed guard, the keys are read, the other changes are made, and the skipped keys are
 * reported. While guards fail, each transaction's keys are read first, so that a skipped key costs no write.
 * A put whose lease has expired is left out (leases.h). */
#ifndef ORLOP_CMD_ORLOPCTL_BATCH_H
#define ORLOP_CMD_ORLOPCTL_BATCH_H

#include "cmd/orlopctl/leases.h"
#include "cmd/orlopctl/lookup.h"

enum { BATCH_ANY = -1 }; /* no guard */

struct batch_change {
    struct bytes key, value;
    bool deletes;
    struct old_lease lease;
    int64_t guard; /* the key's mod revision; 0: there is none; or BATCH_ANY */
    uint64_t line; /* of the input that it came from, for error messages; 0: none */
};

struct batch {
    struct ctl *c;
    struct orlop_client *to;
    size_t ops_max;
    const char *refused;                       /* the prefix of a server error: "cannot load FILE" */
    void (*left)(void *ctx, struct bytes key); /* called when a guard fails; NULL: there are no guards */
    /* If set, nothing is written. It gets each change with the key's present pair, or NULL. */
    void (*preview)(void *ctx, const struct batch_change *change, const struct orlop_kv *now);
    void *ctx;
    bool reads_first;      /* the caller may set it for the changes that are buffered */
    struct leases *leases; /* NULL: no change has a lease */
    uint64_t done;
    uint64_t expired, dropped;    /* puts that were left out; that were made without their lease */
    struct batch_change *changes; /* private; starts zeroed */
    size_t count, bytes;
    struct bytes highest_key;
    struct lookup lookup;
    struct arena arena;
};

size_t batch_ops_max(const struct line *l); /* --max-txn-ops; ends the program if it is invalid */
void batch_add(struct batch *b, const struct batch_change *change);
/* Writes nothing, but ends the program if the server would reject this put. */
void batch_rehearse(const struct batch *b, const struct batch_change *put);
void batch_flush(struct batch *b); /* ends the program when the server refuses */
void batch_deinit(struct batch *b);

#endif
