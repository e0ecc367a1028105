/* conf_change -- the bytes of a configuration entry. */
#ifndef ORLOP_SERVER_APPLY_CONF_CHANGE_H
#define ORLOP_SERVER_APPLY_CONF_CHANGE_H

#include "proto/pb.h"

/* The type is written also when it is zero: etcd's dump tool reads it. */
void conf_change_encode(const Raftpb__ConfChange *change, struct buf *out);

/* The entry that sets up a witness (applier_witness.c). It borrows `context`. */
enum { CONF_CHANGE_WITNESS_BYTES = 8 };
Raftpb__ConfChange conf_change_of_witness(uint64_t id, uint8_t context[CONF_CHANGE_WITNESS_BYTES]);
uint64_t conf_change_witness(const Raftpb__ConfChange *change); /* 0: it is another change */

#endif
