/* wire_next -- wire_read_field() for loops over millions of fields: numbers and strings with a one-byte tag are read inline. */
#ifndef ORLOP_PROTO_WIRE_NEXT_H
#define ORLOP_PROTO_WIRE_NEXT_H

#include "base/encoding/varint.h"
#include "proto/wire.h"

/* Works on copies, so that the caller's variables can stay in registers. */
static inline bool wire_next_unusual(struct bytes *in, struct wire_field *f)
{
    struct bytes rest = *in;
    struct wire_field field;
    const char *why;

    if (wire_read_field(&rest, &field, &why) != OK)
        return false;
    *in = rest;
    *f = field;
    return true;
}

/* Takes the next field of a message that is not at its end. False: it is malformed. */
static inline __attribute__((always_inline)) bool wire_next(struct bytes *in, struct wire_field *f)
{
    const unsigned tag = in->data[0], number = tag >> 3, kind = tag & 7;
    struct bytes rest = bytes_of(in->data + 1, in->len - 1);
    uint64_t n;

    if (tag >= 0x80 || number == 0 || (kind != WIRE_VARINT && kind != WIRE_BYTES))
        return wire_next_unusual(in, f);
    if (rest.len > 0 && rest.data[0] < 0x80) {
        n = rest.data[0];
        rest = bytes_of(rest.data + 1, rest.len - 1);
    } else if (!varint_read(&rest, VARINT_BYTES_MAX, &n)) {
        return false;
    }
    if (kind == WIRE_VARINT) {
        *f = (struct wire_field){.number = number, .kind = kind, .value = n};
        *in = rest;
        return true;
    }
    if (n > rest.len)
        return false;
    *f = (struct wire_field){.number = number, .kind = kind, .bytes = bytes_of(rest.data, (size_t)n)};
    *in = bytes_of(rest.data + n, rest.len - (size_t)n);
    return true;
}

#endif
