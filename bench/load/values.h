/* values -- the values that the load generators write: slices of one pool, which cost nothing to make. */
#ifndef ORLOP_BENCH_LOAD_VALUES_H
#define ORLOP_BENCH_LOAD_VALUES_H

#include "base/prng.h"
#include "proto/pb.h"

enum values_kind {
    VALUES_CONSTANT,     /* the same random bytes every time, so a database of any size compresses to a small one */
    VALUES_RANDOM,       /* values differ, and do not compress */
    VALUES_COMPRESSIBLE, /* values differ, and a quarter of each is random: they compress to about a third */
};

struct values {
    uint8_t *pool;
    size_t starts; /* the number of offsets at which a value can start */
};

/* The variable LOAD_SEED, or 1. The training of a profile sets it, so that its requests are not those that are measured. */
uint64_t load_seed(void);

/* The pool lives until the program exits. */
void values_init(struct values *v, enum values_kind kind, size_t value_bytes_max, struct prng *random);
ProtobufCBinaryData values_next(const struct values *v, size_t value_bytes, struct prng *random);

#endif
