/* fnv -- FNV-1a with 64 bits: a hash of short names, for tables in memory. bbolt's meta pages also store it. */
#ifndef ORLOP_BASE_FNV_H
#define ORLOP_BASE_FNV_H

#include "base/bytes.h"

static inline uint64_t fnv_hash(struct bytes data)
{
    uint64_t hash = 0xcbf29ce484222325;

    for (size_t i = 0; i < data.len; i++)
        hash = (hash ^ data.data[i]) * 0x100000001b3;
    return hash;
}

#endif
