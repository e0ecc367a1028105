#include "server/apply/conf_change.h"

void conf_change_encode(const Raftpb__ConfChange *change, struct buf *out)
{
    Raftpb__ConfChange rest = *change;

    rest.type = RAFTPB__CONF_CHANGE__TYPE__ADD_NODE; /* the zero that pb_encode() leaves out */
    buf_append(out, (const uint8_t[]){2 << 3, (uint8_t)change->type}, 2);
    pb_encode(&rest.base, out);
}

Raftpb__ConfChange conf_change_of_witness(uint64_t id, uint8_t context[CONF_CHANGE_WITNESS_BYTES])
{
    Raftpb__ConfChange change = RAFTPB__CONF_CHANGE__INIT;

    be64_encode(context, id);
    change.type = RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE;
    change.context = pb_binary(bytes_of(context, CONF_CHANGE_WITNESS_BYTES));
    return change;
}

uint64_t conf_change_witness(const Raftpb__ConfChange *change)
{
    if (change->type != RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE || change->node_id != 0 ||
        change->context.len != CONF_CHANGE_WITNESS_BYTES)
        return 0;
    return be64_decode(change->context.data);
}
