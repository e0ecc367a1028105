/* witness_store -- keeps a witness (raft/witness.h) in an S3 prefix or a shared directory. Calls block.
 *
 *   witness/<cluster ID>-<witness ID>/<version>   {"format":1,"term":N,"owner":N,"index":N}
 *   witness/pulse/<cluster ID>-<member ID>        {"format":1,"term":N,"index":N,"beat":N}
 *   witness/address/<checksum of a peer URL>      {"format":1,"cluster":N,"witness":N}, which last served it
 *   witness/test/                                 fitness.h
 *
 * Records are never deleted to save space: a delayed write could then create one a second time. So versions have no
 * gaps, and the newest is found without a listing. Release 0.4.0 knows only the records. */
#ifndef ORLOP_SERVER_WITNESS_STORE_H
#define ORLOP_SERVER_WITNESS_STORE_H

#include "raft/witness.h"
#include "server/witness/fitness.h"

struct witness_store {
    struct backup_target *target; /* its report says why a call failed */
    struct fitness fitness;
    uint64_t cluster_id;
    struct witness_call noted; /* the last one that updated witness/address/ */
};

struct witness_result witness_store_call(struct witness_store *s, uint64_t now_ms, const struct witness_call *call);

#endif
