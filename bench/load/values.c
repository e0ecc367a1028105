#include "bench/load/values.h"

#include <stdlib.h>

#include "base/mem.h"

enum { VARIED_STARTS = 1 << 20, FIELD_BYTES = 64 };

/* The fixed part of each field of a compressible value. The rest of the field is random. */
static const char field_name[] = "{\"metadata\":{\"annotations\":{\"example.com/hash\":\"";

uint64_t load_seed(void)
{
    return strtoull(getenv("LOAD_SEED") ?: "1", NULL, 10);
}

void values_init(struct values *v, enum values_kind kind, size_t value_bytes_max, struct prng *random)
{
    v->starts = kind == VALUES_CONSTANT ? 1 : VARIED_STARTS;
    v->pool = mem_alloc(value_bytes_max + v->starts);
    for (size_t i = 0; i < value_bytes_max + v->starts; i++) {
        const bool fixed = kind == VALUES_COMPRESSIBLE && i % FIELD_BYTES < sizeof field_name - 1;

        v->pool[i] = fixed ? (uint8_t)field_name[i % FIELD_BYTES] : (uint8_t)prng_next(random);
    }
}

ProtobufCBinaryData values_next(const struct values *v, size_t value_bytes, struct prng *random)
{
    const size_t start = v->starts == 1 ? 0 : prng_below(random, v->starts);

    return (ProtobufCBinaryData){.len = value_bytes, .data = v->pool + start};
}
