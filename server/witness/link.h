/* witness_link -- runs the node's calls to the witness on a thread, one at a time and with a timeout.
 *
 * A network file system can block that thread for ever. Later calls then time out behind it, and the server stops
 * without it. */
#ifndef ORLOP_SERVER_WITNESS_LINK_H
#define ORLOP_SERVER_WITNESS_LINK_H

#include "raft/witness.h"
#include "server/backup/target.h"
#include "server/net/loop/runtime.h"
#include "server/witness/address.h"

struct witness_link;

struct witness_link_options {
    struct backup_access access;
    struct runtime *runtime;
    uint64_t timeout_ms;
    void (*done)(void *ctx, const struct witness_result *result, const char *error); /* on the loop */
    void *ctx;
    bool opens_late; /* the store is opened by a call, so a wrong setting fails only the calls */
};

/* ERR_CONFIG: the URL is wrong, or the store ignores the condition. A store that is away is no error. */
MUST_CHECK err_t witness_link_open(const struct witness_link_options *o, char *report, size_t size,
                                   struct witness_link **out);
void witness_link_set_variables(struct witness_link *l, const char *variables); /* as in backup_access; copies */
void witness_link_call(struct witness_link *l, const struct witness_identity *self, const struct witness_call *call);
void witness_link_close(struct witness_link *l); /* before runtime_drain(); NULL is fine */

#endif
