/* calls -- gRPC helpers that both load generators share: a blocking unary call, error counting, and reading a key's
 * revision from a transaction's response. */
#ifndef ORLOP_BENCH_CALLS_H
#define ORLOP_BENCH_CALLS_H

#include "base/arena.h"
#include "client/grpc/client.h"
#include "proto/pb.h"

/* Waits for the response, which replaces the content of `reply`. Exits the program if the call fails. */
void call_unary(struct client *conn, const char *path, const ProtobufCMessage *request, struct arena *arena,
                struct buf *reply);
/* Counts failures, and prints the first one. */
bool call_succeeded(const struct client_status *status, const char *what, uint64_t *errors);
/* Decodes the response to a transaction that compares a key's revision, and then puts the key or else reads it. Sets
 * *mod_rev to the key's current revision, unless the key does not exist. False: the response cannot be decoded. */
bool call_learn(struct bytes answer, struct arena *arena, int64_t *mod_rev, int64_t *revision);

#endif
