/* The cluster's witness (raft/witness.h) in the replicated state.
 *
 * Its entry is the removal of member 0, which etcd and older releases apply without effect. Its row holds the witness's ID
 * and the two voters that it serves, 8 bytes big-endian each. Any change of the voters retires the witness for good: the
 * row then names no voters. The row is outside every hash, and no entry's result depends on it. */
#include "base/mutant.h"
#include "server/apply/applier_private.h"

enum { ROW_BYTES = 3 * sizeof(uint64_t) };

static void store_row(struct applier *a)
{
    uint8_t row[ROW_BYTES];

    be64_encode(row, a->witness.id);
    be64_encode(row + 8, a->witness.voters[0]);
    be64_encode(row + 16, a->witness.voters[1]);
    if (!MUTANT(WITNESS_ROW_LOST))
        kv_run_meta_put(a->o.store, KV_META_CLUSTER, BYTES_LIT(KV_WITNESS_KEY), bytes_of(row, sizeof row));
    a->cluster_changed = true;
}

static bool serves_voters(const struct applier *a)
{
    return a->conf.voter_count == 2 && memcmp(a->conf.voters, a->witness.voters, sizeof a->witness.voters) == 0;
}

bool applier_witness_load(struct applier *a, struct bytes row)
{
    if (row.len != ROW_BYTES)
        return false;
    a->witness = (struct witness_row){be64_decode(row.data), {be64_decode(row.data + 8), be64_decode(row.data + 16)}};
    a->conf.witness = serves_voters(a) ? a->witness.id : 0;
    return true;
}

enum status applier_witness_set(struct applier *a, uint64_t id)
{
    if (a->conf.voter_count != 2)
        return STATUS_MEMBER_NOT_FOUND;
    a->witness = (struct witness_row){id, {a->conf.voters[0], a->conf.voters[1]}};
    store_row(a);
    return STATUS_OK;
}

void applier_witness_follow_voters(struct applier *a)
{
    if (serves_voters(a)) {
        a->conf.witness = a->witness.id;
    } else if (a->witness.voters[0] != 0) {
        a->witness = (struct witness_row){.id = a->witness.id};
        store_row(a);
    }
}
