/* witness_store -- keeps a witness (raft/witness.h) in an S3 prefix or a shared directory. Calls block.
 *
 *   witness/<cluster ID>-<witness ID>/<version>   {"format":1,"term":N,"owner":N,"index":N}
 *   witness/test/exclusive                        shows that the store refuses to create an object twice
 *
 * Records are never deleted to save space: a delayed write could then create one a second time. So versions have no
 * gaps, and the newest is found without a listing. */
#ifndef ORLOP_SERVER_WITNESS_STORE_H
#define ORLOP_SERVER_WITNESS_STORE_H

#include "raft/witness.h"
#include "server/backup/target.h"

struct witness_store {
    struct backup_target *target; /* its report says why a call failed */
    uint64_t cluster_id;
    uint64_t tested_until_ms;
};

/* ERR_CONFIG: the store ignores the condition. Calls repeat this test every minute, which also notices lost write access. */
MUST_CHECK err_t witness_store_test(struct witness_store *s, uint64_t now_ms);
struct witness_result witness_store_call(struct witness_store *s, uint64_t now_ms, const struct witness_call *call);

#endif
