/* write_work -- estimates how long the storage thread needs for a write, in microseconds, without reading a key.
 *
 * The figures are rough: they only have to tell a cheap write from a costly one, and to share time between clients. */
#ifndef ORLOP_SERVER_RPC_WRITE_WORK_H
#define ORLOP_SERVER_RPC_WRITE_WORK_H

#include "proto/pb.h"
#include "storage/kv/kv_store.h"

uint64_t write_work_of_bytes(size_t request_bytes); /* of any write; the others come on top */
uint64_t write_work_of_delete(struct kv_view *view, const Etcdserverpb__DeleteRangeRequest *q);
uint64_t write_work_of_txn(struct kv_view *view, const Etcdserverpb__TxnRequest *q); /* with its dearer branch */

#endif
